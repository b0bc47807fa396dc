/**
 * Descends a B+tree from its root to the leaf of a key, as bbolt's `Cursor.search` does.
 *
 * The functions differ in how they read a page, and in what they note on the way. Each has its own
 * copy of the loop, because every get runs through one of them, and a shared loop would need a
 * callback for each page.
 */
import type { BucketTree } from "./bucket-tree.ts";
import type { KeyPositionCache } from "../key-position-cache.ts";
import { branchIndex, type TreePage } from "../format/page.ts";

/**
 * Returns the leaf in which a key belongs, whether or not the key exists.
 *
 * @param isReadOnce whether to keep the leaf out of the cache. Branches are always cached
 */
export function findLeaf(tree: BucketTree, key: Uint8Array, isReadOnce: boolean): TreePage {
  const { pages } = tree;
  let page = tree.rootPage();
  for (let depth = 0; !page.leaf; depth++) {
    pages.checkDepth(depth, page);
    const index = branchIndex(page.search(key));
    page = isReadOnce ? pages.childOnceOf(page, index) : pages.childOf(page, index);
  }
  return page;
}

/**
 * Like `findLeaf`, but the bytes of the leaf are valid only until the next leaf is read into the
 * same shared buffer.
 */
export function borrowLeaf(tree: BucketTree, key: Uint8Array): TreePage {
  const { pages } = tree;
  let page = tree.rootPage();
  for (let depth = 0; !page.leaf; depth++) {
    pages.checkDepth(depth, page);
    page = pages.borrowChildOf(page, branchIndex(page.search(key)));
  }
  return page;
}

/** Returns the value of a key, if it has one, and records in `positions` where it was found. */
export function findValueAndRecordPosition(
  tree: BucketTree,
  key: Uint8Array,
  keyNumber: number,
  positions: KeyPositionCache,
): Uint8Array | undefined {
  const { pages } = tree;
  let page = tree.rootPage();
  let pageId = tree.rootId;
  for (let depth = 0; !page.leaf; depth++) {
    pages.checkDepth(depth, page);
    const index = branchIndex(page.search(key));
    const child = page.childAt(index);
    pageId = typeof child === "number" ? child : 0;
    page = pages.childOf(page, index);
  }

  const index = page.search(key);
  if (index < 0 || page.isBucketAt(index)) return undefined;
  // A leaf that is inline, or not committed yet, cannot be found by an id.
  if (pageId !== 0) positions.set(keyNumber, pageId, page.serial, index);
  return page.valueAt(index);
}

/**
 * Returns the id of the first page below the root that `borrowLeaf` would have to read from the
 * file for this key; undefined if all of them are in memory.
 */
export function findMissingPage(tree: BucketTree, key: Uint8Array): number | undefined {
  const { pages } = tree;
  let page = tree.rootPage();
  for (let depth = 0; !page.leaf; depth++) {
    pages.checkDepth(depth, page);
    const index = branchIndex(page.search(key));
    const child = page.childAt(index);
    if (typeof child === "number") {
      // The path ends at a leaf, so there is no need to parse it here.
      if (pages.isFetchedLeaf(child)) return undefined;
      if (!pages.has(child)) return child;
    }
    page = pages.borrowChildOf(page, index);
  }
  return undefined;
}
