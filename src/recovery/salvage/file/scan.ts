/**
 * Scans a damaged `db` for pages that cannot be reached from its root, so that a salvage
 * (`../salvage.ts`) can recover their keys. An unreachable leaf of the bucket `key` is an orphan.
 *
 * bbolt never overwrites a page that is in use: it writes a copy, and frees the original. So the
 * pages outside the tree are of two kinds, which look alike. Some are current, and are unreachable
 * only because a branch above them is damaged. The others are old copies in free pages.
 */
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { ELEMENT_BYTES } from "../../../storage/bolt/format/format.ts";
import { PageSet } from "../../../storage/bolt/format/page-set.ts";
import type { Page } from "../../../storage/bolt/format/page.ts";
import type { DamagedFile } from "../../../storage/bolt/salvage/damaged-file.ts";
import { BUCKETS } from "../../../storage/mvcc/backend/backend.ts";
import type { Revision } from "../../../storage/mvcc/revisions/revision.ts";
import { hasOnlyValidRows } from "../../../storage/mvcc/revisions/stored-revision.ts";
import type { Pace } from "../pace.ts";
import { revisionAfter, revisionOf, type RevisionRange } from "../row.ts";
import { findLeavesOfOldRoots } from "./old-roots.ts";
import { isRoot, readRoot, type Root } from "./root.ts";
import { isRowOfBucket } from "./small-buckets.ts";
import type { State } from "./state.ts";

/** A leaf of the bucket `key` that only a scan finds, with the range of revisions that it covers. */
export interface Orphan extends RevisionRange {
  readonly page: number;
  /** The space that its rows take in a page. */
  readonly rowBytes: number;
  /** Set if an old root shows that the leaf is from after the last compaction. */
  readonly isCurrent?: boolean;
  /** Set if the free list has the page. The leaf is then an old copy. */
  readonly isFree?: boolean;
}

/** What a scan has found outside the tree of a state. */
export interface ScanResult {
  readonly orphans: readonly Orphan[];
  /**
   * Whether every page that may be a leaf below a damaged branch was readable. All such leaves are
   * then among the orphans.
   */
  readonly areOrphansComplete: boolean;
  /** Leaves that look intact, except that a value has a whole page of zeros. They are no orphans. */
  readonly partlyZeroedLeaves: readonly Orphan[];
  /** The rows of the bucket `lease` in unreachable leaves. Collected only if it is incomplete. */
  readonly unreachableLeases: ReadonlyMap<string, Uint8Array>;
}

/** The result for a state that needs no scan, because it is the newest and is intact. */
export const NOTHING_SCANNED: ScanResult = {
  orphans: [],
  areOrphansComplete: true,
  partlyZeroedLeaves: [],
  unreachableLeases: new Map(),
};

/**
 * Reads every page that the tree of `state` does not use.
 *
 * @param freePages the state's free list, if it has a readable one
 */
export async function scanOutsideTree(
  state: State,
  freePages: PageSet | undefined,
  pace: Pace,
): Promise<ScanResult> {
  const { file } = state;
  const needsLeases = state.smallBuckets.get(BUCKETS.lease)?.isComplete !== true;
  const knownDamagedIds = new Set(state.damage.map(({ page }) => page));

  const rootIds: number[] = [];
  const orphans: Orphan[] = [];
  const partlyZeroedLeaves: Orphan[] = [];
  const unreachableLeases = new Map<string, Uint8Array>();
  // Only a meta page says how many pages the file should have.
  let areOrphansComplete = file.metas.length > 0;

  for (const { id, page, hasBlankPart } of file.scan(state.usedPages)) {
    if (pace.isDue()) await pace.pause("scan", id, file.pages);
    if (page !== undefined && looksLikeRoot(page)) {
      rootIds.push(id);
      continue;
    }
    const isBranchOrEmpty = page !== undefined && (!page.leaf || page.count === 0);
    if (isBranchOrEmpty) continue;

    const isKeyLeaf = page !== undefined && hasOnlyValidRows(page);
    if (freePages?.has(id) === true) {
      // The tree does not need a free page, so damage to it is no loss.
      if (isKeyLeaf && !hasBlankPart) orphans.push({ ...orphanOf(page), isFree: true });
    } else if (isKeyLeaf && hasBlankPart) {
      partlyZeroedLeaves.push(orphanOf(page));
      areOrphansComplete = false;
    } else if (isKeyLeaf) {
      orphans.push(orphanOf(page));
    } else if (page !== undefined && isLeafOfSmallBucket(page)) {
      if (needsLeases) copyLeases(page, unreachableLeases);
    } else if (!knownDamagedIds.has(id)) {
      // This unreadable page may have been a leaf below a damaged branch.
      areOrphansComplete = false;
    }
  }

  const leafEnds = await findLeavesOfOldRoots(state, state.gaps.length > 0 ? rootIds : [], pace);
  return {
    orphans: orphans.map((orphan) => confirmByOldRoots(orphan, leafEnds, state)),
    areOrphansComplete,
    partlyZeroedLeaves,
    unreachableLeases,
  };
}

/**
 * Marks an orphan as current if an old root leads to it. Also extends its range up to the next page
 * of that root's tree, unless rows must be missing in between.
 */
function confirmByOldRoots(
  orphan: Orphan,
  leafEnds: ReadonlyMap<number, Revision | undefined>,
  { scheduledCompaction }: State,
): Orphan {
  if (!leafEnds.has(orphan.page)) return orphan;
  const end = leafEnds.get(orphan.page);
  // Only a compaction leaves revisions without a row.
  const isAdjacent =
    end !== undefined && end.main <= Math.max(orphan.to.main, scheduledCompaction) + 1;
  return { ...orphan, isCurrent: true, to: isAdjacent ? end : orphan.to };
}

/**
 * Returns the newest readable root in the whole file, for a file whose meta pages lead to none.
 * Every transaction writes a new root page, and the old root pages stay until they are reused.
 */
export async function scanForRoot(file: DamagedFile, pace: Pace): Promise<Root | undefined> {
  let newest: Root | undefined;
  for (const { id, page } of file.scan(new PageSet(0))) {
    if (pace.isDue()) await pace.pause("scan", id, file.pages);
    if (page === undefined || !looksLikeRoot(page)) continue;
    const root = readRoot(file, id);
    if (!isRoot(root)) continue;
    if (newest === undefined || isNewer(root, newest)) newest = root;
  }
  return newest;
}

/** Orders roots by their progress, because a root page does not have its transaction's ID. */
function isNewer(a: Root, b: Root): boolean {
  if (a.appliedIndex !== b.appliedIndex) return a.appliedIndex > b.appliedIndex;
  if (a.scheduledCompaction !== b.scheduledCompaction) {
    return a.scheduledCompaction > b.scheduledCompaction;
  }
  return a.finishedCompaction > b.finishedCompaction;
}

/** Whether a page lists buckets. etcd nests no buckets, so only a root page does. */
function looksLikeRoot(page: Page): boolean {
  return page.leaf && page.count > 0 && page.isBucketAt(0);
}

function orphanOf(page: Page): Orphan {
  let rowBytes = 0;
  for (let i = 0; i < page.count; i++) {
    rowBytes += ELEMENT_BYTES + page.keyAt(i).length + page.valueAt(i).length;
  }
  return {
    page: page.id,
    from: revisionOf(page.keyAt(0)),
    to: revisionAfter(revisionOf(page.keyAt(page.count - 1))),
    rowBytes,
  };
}

/** Whether the first row of a leaf would be valid in some small bucket. */
function isLeafOfSmallBucket(page: Page): boolean {
  return Object.values(BUCKETS).some((name) => isRowOfBucket(name, page.keyAt(0), page.valueAt(0)));
}

/** Adds the rows of a leaf that are leases to `leases`. */
function copyLeases(page: Page, leases: Map<string, Uint8Array>): void {
  for (let i = 0; i < page.count; i++) {
    const key = page.keyAt(i);
    const value = page.valueAt(i);
    if (isRowOfBucket(BUCKETS.lease, key, value)) leases.set(latin1FromBytes(key), value.slice());
  }
}
