/**
 * The salvage of a damaged `db` scans the file for leaves that its tree no longer reaches
 * (`scan.ts`). Such a leaf may be current, or an outdated copy. This file uses the root pages of
 * earlier bbolt transactions to recognize current leaves.
 *
 * Free pages often still hold the root pages of the last few transactions. Between two compactions,
 * only the last leaf of the bucket `key` changes. So if a root is from after the last compaction, a
 * leaf below it has no compacted row, and covers all revisions up to the next key of its branch.
 */
import { readBucketHeader } from "../../../storage/bolt/format/format.ts";
import { isRevisionKey, type Revision } from "../../../storage/mvcc/revisions/revision.ts";
import type { Pace } from "../pace.ts";
import { revisionOf } from "../row.ts";
import { isRoot, readRoot, type Root } from "./root.ts";
import type { State } from "./state.ts";

/**
 * Finds the leaves outside the tree of `state` that belong to a root from after its last
 * compaction. Maps the ID of each such leaf to the revision at which the next page of that old tree
 * begins, or to undefined if that is unknown.
 *
 * @param rootIds the pages that look like root pages
 */
export async function findLeavesOfOldRoots(
  state: State,
  rootIds: readonly number[],
  pace: Pace,
): Promise<Map<number, Revision | undefined>> {
  const { file } = state;
  const roots = rootIds
    .map((id) => readRoot(file, id))
    .filter(isRoot)
    .filter((root) => isSinceLastCompaction(root, state))
    .sort((a, b) => b.appliedIndex - a.appliedIndex);

  const leafEnds = new Map<number, Revision | undefined>();
  // The walks share this set, so a page that several trees have is visited only in the newest.
  const usedPages = state.usedPages.copy();
  for (const { keyBucket } of roots) {
    const parts = file.walk(readBucketHeader(keyBucket).root, usedPages, (key) =>
      isRevisionKey(key),
    );
    let previousLeafId: number | undefined;
    for (const { id, low, leaf } of parts) {
      if (previousLeafId !== undefined && low !== undefined) {
        leafEnds.set(previousLeafId, revisionOf(low));
      }
      if (leaf === undefined) {
        previousLeafId = undefined;
      } else {
        previousLeafId = id;
        leafEnds.set(id, undefined);
      }
      if (pace.isDue()) await pace.pause("scan", usedPages.count, file.pages);
    }
  }
  return leafEnds;
}

/** Whether a root was written after the state's last compaction had finished, and is not newer. */
function isSinceLastCompaction(root: Root, state: State): boolean {
  return (
    root.finishedCompaction === state.scheduledCompaction &&
    root.scheduledCompaction === state.scheduledCompaction &&
    root.appliedIndex <= state.appliedIndex
  );
}
