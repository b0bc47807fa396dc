/**
 * Gives the salvage of a damaged `db` (`../salvage.ts`) all rows that intact pages still have, in
 * the order of their revisions. A row is one put or deletion in the bucket `key`.
 *
 * Most rows come from the file's B+tree. A damaged page leaves a gap in that tree. Substitutes fill
 * the gap: leaves from unreachable pages, or from a donor, which is another copy of the database. A
 * range of revisions that is still missing is a hole, and appears as such in the sequence.
 *
 * A salvage reads this sequence several times. Each time it comes from the files, so the rows are
 * never all in memory.
 */
import type { Revision } from "../../../storage/mvcc/revisions/revision.ts";
import { isValidRow } from "../../../storage/mvcc/revisions/stored-revision.ts";
import {
  compareRevisions,
  contains,
  isBefore,
  laterOf,
  OPEN_END,
  overlaps,
  rowOf,
  rowsOf,
  transactionAfter,
  type RevisionRange,
  type Row,
} from "../row.ts";
import { INLINE_PAGE_ID } from "./root.ts";
import { borrowLeaf, countLeavesUpTo, hasLostEnd, type Gap, type State } from "./state.ts";
import {
  findSubstitutes,
  hasAllLeaves,
  isHole,
  mergeSubstitutes,
  type Hole,
  type Substitute,
} from "./substitutes.ts";
import type { Survey } from "./survey.ts";

/** A gap of the tree, and the leaves that fill it. */
interface FilledGap {
  readonly gap: Gap;
  readonly substitutes: readonly Substitute[];
  /** Whether the substitutes are known to have all rows of the gap, so that it has no holes. */
  readonly isComplete: boolean;
}

export class KnownRows {
  readonly #survey: Survey;
  readonly #filledGaps: readonly FilledGap[];

  /**
   * @param donors other states of the same history
   * @param firstUncommitted from this revision on, the rows in a lost end of the tree may be from a
   *   transaction that was never committed, and are left out
   */
  constructor(survey: Survey, donors: readonly State[], firstUncommitted: Revision = OPEN_END) {
    this.#survey = survey;
    this.#filledGaps = survey.state.gaps.map((gap) => {
      if (gap.to === OPEN_END) return fillLostEnd(gap, survey, donors, firstUncommitted);
      const substitutes = findSubstitutes(gap, survey, donors);
      return { gap, substitutes, isComplete: hasAllLeaves(gap, survey) };
    });
  }

  /**
   * Yields the rows and holes in order. The bytes of a row of the tree are a borrowed view, which
   * is valid only until the next item is requested.
   *
   * @param from rows before this revision may be left out
   */
  *read(from: Revision = { main: 0, sub: 0 }): Generator<Row | Hole> {
    const { state } = this.#survey;
    const { file, leaves } = state;
    const gapsByPosition = new Map(this.#filledGaps.map((filled) => [filled.gap.position, filled]));

    // The last position has no leaf, but it may have a gap.
    const firstPosition = Math.max(0, countLeavesUpTo(state, from) - 1);
    for (let position = firstPosition; position <= leaves.length; position++) {
      const gapBeforeLeaf = gapsByPosition.get(position);
      if (gapBeforeLeaf !== undefined) yield* this.#readGap(gapBeforeLeaf, from);
      if (position < leaves.length) yield* rowsOf(borrowLeaf(file, leaves[position]!), "stored");
    }
  }

  /** Returns all holes in order, without reading the leaves of the tree. */
  holes(): Hole[] {
    const holes: Hole[] = [];
    for (const filledGap of this.#filledGaps) {
      for (const item of this.#readGap(filledGap, filledGap.gap.from)) {
        if (isHole(item)) holes.push(item);
      }
    }
    return holes;
  }

  /** Returns the rows of a hole that can still be decoded from damaged pages, in order. */
  remnantsIn(hole: RevisionRange): Row[] {
    const { state, partlyZeroedLeaves } = this.#survey;
    const { file, gaps } = state;
    const remnants: Row[] = [];

    const damagedPages = gaps.filter((gap) => contains(gap, hole.from)).flatMap((gap) => gap.pages);
    for (const { id } of damagedPages) {
      if (id === INLINE_PAGE_ID) continue;
      for (const { key, value } of file.remnants(id)) {
        if (value.length === 0 || !isValidRow(key, value)) continue;
        remnants.push(rowOf(key, value.slice(), "remnant"));
      }
    }
    for (const leaf of partlyZeroedLeaves) {
      if (overlaps(leaf, hole)) remnants.push(...rowsOf(borrowLeaf(file, leaf).copy(), "remnant"));
    }

    // Of several rows with the same revision, keep the first.
    const sorted = remnants.filter((row) => contains(hole, row)).sort(compareRevisions);
    return sorted.filter((row, i) => i === 0 || isBefore(sorted[i - 1]!, row));
  }

  *#readGap({ gap, substitutes, isComplete }: FilledGap, from: Revision): Generator<Row | Hole> {
    if (!isBefore(from, gap.to)) return;
    const remainingRange = { from: laterOf(gap.from, from), to: gap.to };
    const remainingSubstitutes = substitutes.filter(({ to }) => isBefore(from, to));
    const { scheduledCompaction } = this.#survey.state;
    for (const item of mergeSubstitutes(
      remainingRange,
      remainingSubstitutes,
      scheduledCompaction,
    )) {
      if (!isComplete || !isHole(item)) yield item;
    }
  }
}

/**
 * If the tree's last leaves are damaged, it is unknown where their rows ended. This function
 * chooses the substitutes for such a gap. They must add no row of an entry that the file had not
 * applied, because the member would apply that entry a second time when it starts.
 */
function fillLostEnd(
  gap: Gap,
  survey: Survey,
  donors: readonly State[],
  firstUncommitted: Revision,
): FilledGap {
  const { appliedIndex } = survey.state;

  // A donor that has applied the same entries shows where the rows end.
  const donorAtSameIndex = donors.find(
    (donor) => appliedIndex > 0 && donor.appliedIndex === appliedIndex && !hasLostEnd(donor),
  );
  if (donorAtSameIndex !== undefined) {
    const boundedGap = { ...gap, to: transactionAfter(donorAtSameIndex.revision) };
    const substitutes = findSubstitutes(boundedGap, survey, donors);
    return { gap: boundedGap, substitutes, isComplete: hasAllLeaves(gap, survey) };
  }

  // The end stays unknown, so a donor that is ahead of the state cannot be used.
  const usableDonors = donors.filter(
    (donor) => donor.appliedIndex <= appliedIndex || appliedIndex === 0,
  );
  const committedPart = { ...gap, to: laterOf(gap.from, firstUncommitted) };
  return {
    gap,
    substitutes: findSubstitutes(committedPart, survey, usableDonors),
    isComplete: firstUncommitted === OPEN_END && hasAllLeaves(gap, survey),
  };
}
