/**
 * Deletes chosen keys from a range of a bucket's B+tree. It is the inner loop of an MVCC
 * compaction.
 *
 * With bbolt, etcd deletes the keys one by one, and each deletion descends the tree. Here the
 * caller's `judge` first decides about all keys of a leaf. The leaf is then replaced by a copy that
 * has only the keys that stay.
 */
import type { BucketTree } from "./bucket-tree.ts";
import { branchIndex, type KeyValueReader, type TreePage } from "../format/page.ts";
import { tryNonBlocking, isNonBlocking, PageMiss, runBlocking } from "../page-miss.ts";
import type { PageUse } from "../cache/page-store.ts";

/** What happens to a key: it is kept, it is deleted, or the traversal stops before it. */
export type PruneAction = "keep" | "delete" | "stop";

/** Pruning reads each of many leaves once, so it never adds them to the cache. */
type PrunePageUse = Exclude<PageUse, "cached">;

interface LeafToPrune {
  readonly leaf: TreePage;
  /** The key that leads to the next leaf; undefined for the last leaf of the tree. */
  readonly nextLeafKey: Uint8Array | undefined;
}

/** Does the work of `Bucket.prune` and `Bucket.pruneLent`, and returns the key at which to continue. */
export function pruneRange(
  tree: BucketTree,
  from: Uint8Array,
  to: Uint8Array | undefined,
  pageUse: PrunePageUse,
  judge: KeyValueReader<PruneAction>,
  onJudged: (() => void) | undefined,
): Uint8Array | undefined {
  let nextKey: Uint8Array | undefined = from;
  while (nextKey !== undefined) {
    const startKey: Uint8Array = nextKey;

    // 1. Read the leaf. A `PageMiss`, which a non-blocking read throws at an uncached page, makes
    //    the caller repeat the whole call, which is right only for the first leaf. After that, keys
    //    may have been deleted, so tell the caller where to continue.
    const readLeaf = (): LeafToPrune => findLeafToPrune(tree, startKey, pageUse);
    const mustCatchMiss: boolean = startKey !== from && isNonBlocking();
    const found: LeafToPrune | PageMiss = mustCatchMiss ? tryNonBlocking(readLeaf) : readLeaf();
    if (found instanceof PageMiss) return startKey.slice();
    const { leaf } = found;

    // 2. Judge the leaf's keys that are in the range.
    const endIndex = to === undefined ? leaf.count : lowerBound(leaf, to);
    const deletedIndexes: number[] = [];
    let stopKey: Uint8Array | undefined;
    for (let index = lowerBound(leaf, startKey); index < endIndex; index++) {
      if (leaf.isBucketAt(index)) continue;
      const action = leaf.readKeyValueAt(index, judge);
      if (action === "delete") deletedIndexes.push(index);
      if (action === "stop") {
        stopKey = leaf.keyAt(index).slice();
        break;
      }
    }
    onJudged?.();

    // 3. Delete the chosen keys. That may shrink `leaf`, so first see whether the range ends in it.
    const isLastLeaf: boolean = stopKey !== undefined || endIndex < leaf.count;
    if (deletedIndexes.length > 0) {
      // A change cannot be repeated after a miss, so any read that it still needs must block.
      runBlocking(() => tree.removeFromLeaf(startKey, leaf, deletedIndexes));
    }
    if (isLastLeaf) return stopKey;
    nextKey = found.nextLeafKey;
  }
  return undefined;
}

/**
 * Descends to the leaf of a key. A non-blocking read also keeps the siblings of the branches on the
 * way, so that the commit need not block either when it merges a branch that has shrunk.
 */
function findLeafToPrune(tree: BucketTree, key: Uint8Array, pageUse: PrunePageUse): LeafToPrune {
  const { pages } = tree;
  let page = tree.rootPage();
  let nextLeafKey: Uint8Array | undefined;
  for (let depth = 0; !page.leaf; depth++) {
    pages.checkDepth(depth, page);
    const index = branchIndex(page.search(key));
    if (index + 1 < page.count) nextLeafKey = page.keyAt(index + 1);
    const child = pages.childFor(pageUse, page, index);
    if (!child.leaf && isNonBlocking()) tree.keepSiblings(page, index);
    page = child;
  }
  return { leaf: page, nextLeafKey };
}

/** Returns the index of the first key of a page that is not below `key`. */
function lowerBound(page: TreePage, key: Uint8Array): number {
  const found = page.search(key);
  return found < 0 ? ~found : found;
}
