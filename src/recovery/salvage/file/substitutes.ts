/**
 * A damaged page in `db` leaves a gap: a range of revisions whose rows (puts and deletions) cannot
 * be reached. A salvage (`../salvage.ts`) fills the gap from substitutes, which are other leaves
 * with rows of these revisions. A substitute is either an orphan, which is an unreachable leaf of
 * the same file, or a leaf of a donor, which is another copy of the database, such as a backup.
 *
 * Rows are only appended, and only compactions remove them. So a leaf also shows which rows do not
 * exist: between two of its rows there is no other row, in its own state or in any later state. The
 * leaf is said to cover that range. The parts of a gap that no leaf covers are its holes.
 */
import { equalBytes } from "../../../base/binary/bytes.ts";
import type { DamagedFile } from "../../../storage/bolt/salvage/damaged-file.ts";
import type { Revision } from "../../../storage/mvcc/revisions/revision.ts";
import {
  compareRevisions,
  contains,
  earlierOf,
  FIRST_CHANGE,
  isBefore,
  laterOf,
  OPEN_END,
  overlaps,
  revisionAfter,
  rowsOf,
  transactionAfter,
  type RevisionRange,
  type Row,
  type Trust,
} from "../row.ts";
import type { Orphan } from "./scan.ts";
import {
  borrowLeaf,
  countLeavesUpTo,
  hasLostBeginning,
  hasTree,
  type Gap,
  type Leaf,
  type State,
} from "./state.ts";
import type { Survey } from "./survey.ts";

/** A leaf outside the damaged tree, of which the rows in `[from, to)` are used. */
export interface Substitute extends RevisionRange, Pick<Leaf, "page"> {
  readonly file: DamagedFile;
  /** The trust in its rows up to the last compaction. Later rows cannot have been compacted. */
  readonly trust: Trust;
  /**
   * Whether the damaged state had no other rows in this range. That is not known if the leaf may
   * have been through a later compaction than the state.
   */
  readonly coversRange: boolean;
}

/** A part of a gap that no substitute covers, so that rows may be missing in it. */
export interface Hole extends RevisionRange {
  readonly isHole: true;
}

export function isHole(item: Row | Hole): item is Hole {
  return "isHole" in item;
}

/**
 * Returns the substitutes for a gap, cut to its range, and sorted by where they begin.
 *
 * @param donors other states of the same history
 */
export function findSubstitutes(gap: Gap, survey: Survey, donors: readonly State[]): Substitute[] {
  const fromOrphans = orphanSubstitutes(gap, survey);
  const fromDonors = donors.flatMap((donor) => donorSubstitutes(gap, survey.state, donor));
  return [...fromOrphans, ...fromDonors]
    .map((substitute) => ({
      ...substitute,
      from: laterOf(substitute.from, gap.from),
      to: earlierOf(substitute.to, gap.to),
    }))
    .filter(({ from, to }) => isBefore(from, to))
    .sort((a, b) => compareRevisions(a.from, b.from));
}

function orphanSubstitutes(gap: Gap, survey: Survey): Substitute[] {
  const { state, orphans, hasFreeList, age } = survey;
  // Old copies add nothing if all current leaves of the gap have been found.
  const needsOldCopies = !hasFreeList || !hasAllLeaves(gap, survey);
  // If the salvage uses an earlier transaction, an orphan may have been written after a later
  // compaction. It may then lack rows that the earlier transaction had.
  const coversRange = !hasTree(state) || (age !== "earlier" && age !== "outdated");

  const substitutes: Substitute[] = [];
  for (const orphan of orphans) {
    const { page, from, to, isFree = false } = orphan;
    if (!overlaps(orphan, gap) || (isFree && !needsOldCopies)) continue;
    const isCurrent = orphan.isCurrent ?? (hasFreeList && !isFree);
    const trust = isCurrent ? "certain" : "copy";
    substitutes.push({ file: state.file, page, from, to, trust, coversRange });
  }
  return substitutes;
}

/** Returns the leaves of a donor that overlap a gap of `state`. Some ranges may be empty. */
function donorSubstitutes(gap: Gap, state: State, donor: State): Substitute[] {
  const { file, leaves } = donor;
  const isCompactedFurther = donor.scheduledCompaction > state.scheduledCompaction;
  const firstUncompacted = transactionAfter(donor.scheduledCompaction);

  const substitutes: Substitute[] = [];
  const firstPosition = Math.max(0, countLeavesUpTo(donor, gap.from) - 1);
  for (let position = firstPosition; position < leaves.length; position++) {
    const leaf = leaves[position]!;
    if (!isBefore(leaf, gap.to)) break;
    const { page } = leaf;
    const { from, to } = rangeOfLeaf(donor, position);

    if (isCompactedFurther) {
      // Up to its compaction, the donor may lack rows that the damaged state still had.
      const compacted = { from, to: earlierOf(to, firstUncompacted) };
      const uncompacted = { from: laterOf(from, firstUncompacted), to };
      substitutes.push(
        { file, page, ...compacted, trust: "vouched", coversRange: false },
        { file, page, ...uncompacted, trust: "certain", coversRange: true },
      );
    } else {
      const trust = trustInDonor(state, donor, from);
      substitutes.push({ file, page, from, to, trust, coversRange: true });
    }
  }
  return substitutes;
}

/** Returns the range in which a state has no rows except those of its leaf at `position`. */
function rangeOfLeaf(state: State, position: number): RevisionRange {
  const { main, sub } = state.leaves[position]!;
  const isFirstOfBucket = position === 0 && !hasLostBeginning(state);
  const nextGap = state.gaps.find((gap) => gap.position === position + 1);
  return {
    from: isFirstOfBucket ? FIRST_CHANGE : { main, sub },
    to: nextGap?.from ?? state.leaves[position + 1] ?? transactionAfter(state.revision),
  };
}

/** Returns the trust in the rows from `from` on of a donor that is not compacted further. */
function trustInDonor(state: State, donor: State, from: Revision): Trust {
  if (donor.finishedCompaction === state.scheduledCompaction) return "certain";

  // The donor may still have rows that the damaged file's last compaction removed. But if it has
  // all rows from `from` up to that compaction, they show which rows were removed.
  const upToCompaction = { from, to: transactionAfter(state.scheduledCompaction) };
  const hasAllLaterRows =
    donor.revision >= state.scheduledCompaction &&
    !donor.gaps.some((gap) => overlaps(gap, upToCompaction));
  return hasAllLaterRows ? "vouched" : "copy";
}

/**
 * Whether only branches of a gap are damaged, and the scan has found all leaves below them. Such a
 * gap has no holes, even where no leaf covers a range.
 */
export function hasAllLeaves({ pages }: Gap, survey: Survey): boolean {
  const { state, orphans } = survey;
  if (!survey.areOrphansComplete || pages.length === 0) return false;

  // All leaves of a B+tree have the same depth, so any page above that depth was a branch.
  const { leafDepth } = state;
  if (leafDepth !== undefined) return pages.every(({ depth }) => depth < leafDepth);
  if (pages.some(({ depth }) => depth > 0)) return false;

  // The bucket's root is damaged. It was a branch if another current leaf exists, or if the rows
  // that no compaction has removed do not fit into one page.
  if (survey.hasFreeList) return orphans.some(({ isFree }) => isFree !== true);
  return uncompactedBytes(orphans, state) > state.file.pageSize;
}

/** Adds up the sizes of orphans that begin after the last compaction, and do not overlap. */
function uncompactedBytes(orphans: readonly Orphan[], { scheduledCompaction }: State): number {
  let bytes = 0;
  let countedUntil = transactionAfter(scheduledCompaction);
  for (const orphan of orphans.toSorted((a, b) => compareRevisions(a.to, b.to))) {
    if (isBefore(orphan.from, countedUntil)) continue;
    bytes += orphan.rowBytes;
    countedUntil = orphan.to;
  }
  return bytes;
}

/** A substitute that the merge has read into memory. */
interface LoadedLeaf {
  readonly substitute: Substitute;
  /** The rows that are not merged yet, in reverse order, so that `pop` takes the next row. */
  readonly rows: Row[];
}

/**
 * Merges the substitutes of a gap into its rows and holes, in the order of their revisions. Only
 * the leaves around the current revision are in memory.
 *
 * @param substitutes sorted by where they begin
 * @param compactRevision the last compaction of the damaged state
 */
export function* mergeSubstitutes(
  gap: RevisionRange,
  substitutes: readonly Substitute[],
  compactRevision: number,
): Generator<Row | Hole> {
  let loadedLeaves: LoadedLeaf[] = [];
  let nextPosition = 0;
  // Everything before this revision is covered, or has been yielded as a hole.
  let coveredUntil = gap.from;

  for (;;) {
    const revision = nextRevisionIn(loadedLeaves);

    // Load every substitute that begins at or before the next row, since it may have that row, too.
    const substitute = substitutes[nextPosition];
    if (substitute !== undefined && !isBefore(revision, substitute.from)) {
      nextPosition++;
      loadedLeaves = loadedLeaves.filter((leaf) => isBefore(substitute.from, leaf.substitute.to));
      loadedLeaves.push(loadLeaf(substitute));
      if (substitute.coversRange) {
        if (isBefore(coveredUntil, substitute.from)) yield holeOf(coveredUntil, substitute.from);
        coveredUntil = laterOf(coveredUntil, substitute.to);
      }
      continue;
    }
    if (revision === OPEN_END) break;

    const row = takeRow(loadedLeaves, revision, compactRevision);
    if (row === undefined) continue;
    if (isBefore(coveredUntil, row)) yield holeOf(coveredUntil, { main: row.main, sub: row.sub });
    coveredUntil = laterOf(coveredUntil, revisionAfter(row));
    yield row;
  }

  if (isBefore(coveredUntil, gap.to)) yield holeOf(coveredUntil, gap.to);
}

function holeOf(from: Revision, to: Revision): Hole {
  return { isHole: true, from, to };
}

function loadLeaf(substitute: Substitute): LoadedLeaf {
  const page = borrowLeaf(substitute.file, substitute).copy();
  const rows = rowsOf(page, substitute.trust).filter((row) => contains(substitute, row));
  return { substitute, rows: rows.reverse() };
}

/** Returns the revision of the earliest row that is not merged yet, or `OPEN_END` without one. */
function nextRevisionIn(leaves: readonly LoadedLeaf[]): Revision {
  let earliest = OPEN_END;
  for (const { rows } of leaves) earliest = earlierOf(earliest, rows.at(-1) ?? OPEN_END);
  return earliest;
}

/** The levels of trust that a substitute can have, the highest first. */
const TRUST_ORDER: readonly Trust[] = ["certain", "vouched", "copy"];

/**
 * Takes all copies of the row at `revision` out of the leaves, and returns the most trusted copy.
 * Returns undefined if a leaf shows that a compaction has removed the row.
 */
function takeRow(
  leaves: readonly LoadedLeaf[],
  revision: Revision,
  compactRevision: number,
): Row | undefined {
  const copies: Row[] = [];
  // Whether some leaf covers the revision, but does not have the row.
  let isMissingInLeaf = false;
  for (const { substitute, rows } of leaves) {
    const hasRow = rows.length > 0 && !isBefore(revision, rows.at(-1)!);
    if (hasRow) {
      copies.push(rows.pop()!);
    } else if (substitute.coversRange && contains(substitute, revision)) {
      isMissingInLeaf = true;
    }
  }
  const mayBeCompacted = revision.main <= compactRevision;
  if (isMissingInLeaf && mayBeCompacted) return undefined;

  copies.sort((a, b) => TRUST_ORDER.indexOf(a.trust) - TRUST_ORDER.indexOf(b.trust));
  const best = copies[0]!;
  const doLeavesDisagree =
    isMissingInLeaf || copies.some(({ stored }) => !equalBytes(stored, best.stored));
  if (doLeavesDisagree) return { ...best, trust: "remnant" };
  return { ...best, trust: mayBeCompacted ? best.trust : "certain" };
}
