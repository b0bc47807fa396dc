/**
 * A cursor walks the keys of a bucket in order. It is the counterpart of bbolt's `Cursor`, but its
 * moves return only whether there is a key, and the caller then reads `key` and `value`.
 *
 * Unlike bbolt's cursor, it stays usable when the bucket changes, through its own `delete` or
 * otherwise. It notices the change, and finds its position again by searching for its current key.
 * `next` then moves to the first key that is greater than that key.
 */
import { checkBytes, compareBytes } from "../../base/binary/bytes.ts";
import { invariant } from "../../base/errors.ts";
import { BoltError, LEAVES_OUT_OF_ORDER } from "./errors.ts";
import { branchIndex, Page, type PairVisitor, type TreePage } from "./format/page.ts";
import type { PageStore, PageUse } from "./cache/page-store.ts";

/** The part of a bucket that a cursor uses. */
export interface CursorTarget {
  readonly pages: PageStore;
  /** Incremented by each change to the bucket's tree. */
  readonly changes: number;
  /** @throws BoltError when the transaction has ended */
  rootPage(): TreePage;
  delete(key: Uint8Array): boolean;
}

/** A value for `#changes` that never equals the bucket's, so that the cursor searches for its key. */
const POSITION_LOST = -1;

/** A position among the keys of a bucket. */
export class Cursor {
  readonly #bucket: CursorTarget;
  readonly #pageUse: PageUse;

  /** The pages from the root to the current leaf. Entries after `#depth` are left over. */
  readonly #path: TreePage[] = [];
  /** The position in each page of `#path`: the index of a child, or in the leaf that of the key. */
  readonly #indexes: number[] = [];
  /** The depth of the current leaf; -1 if there is no path. */
  #depth = -1;
  /** The bucket's `changes` when the path was found. If they differ now, the path is out of date. */
  #changes = 0;
  /** The current key; undefined before the first move, and after a move past either end. */
  #key: Uint8Array | undefined;

  /**
   * Use `Bucket.cursor`.
   *
   * @param pageUse how pages that are not cached are read (`cache/page-store.ts`). With `borrowed`,
   *   each leaf overwrites the previous leaf in a shared buffer, and only `seek` and `visitPage`
   *   may be called
   */
  constructor(bucket: CursorTarget, pageUse: PageUse = "cached") {
    this.#bucket = bucket;
    this.#pageUse = pageUse;
  }

  /** Whether the cursor is at a key. */
  get valid(): boolean {
    return this.#key !== undefined;
  }

  /** The current key, as a read-only view. It may be read only while the cursor is `valid`. */
  get key(): Uint8Array {
    invariant(this.#key !== undefined, "the cursor is at a key");
    return this.#key;
  }

  /** Whether the key is the name of a nested bucket. */
  get isBucket(): boolean {
    this.#restorePosition();
    return this.#leaf.isBucketAt(this.#indexes[this.#depth]!);
  }

  /**
   * The current value, as a read-only view; undefined for a nested bucket. It may be read only
   * while the cursor is `valid`.
   */
  get value(): Uint8Array | undefined {
    this.#restorePosition();
    const index = this.#indexes[this.#depth]!;
    return this.#leaf.isBucketAt(index) ? undefined : this.#leaf.valueAt(index);
  }

  /** Moves to the first key; false when the bucket is empty. */
  first(): boolean {
    this.#reset();
    this.#descendToEdge(this.#bucket.rootPage(), "first");
    if (this.#leaf.count === 0) return this.#moveToNearestLeaf(1);
    return this.#readKey();
  }

  /** Moves to the last key; false when the bucket is empty. */
  last(): boolean {
    this.#reset();
    this.#descendToEdge(this.#bucket.rootPage(), "last");
    if (this.#leaf.count === 0) return this.#moveToNearestLeaf(-1);
    return this.#readKey();
  }

  /** Moves to the first key that is greater than or equal to `key`; false when there is none. */
  seek(key: Uint8Array): boolean {
    checkBytes(key, "a key");
    this.#reset();
    let page = this.#bucket.rootPage();
    for (;;) {
      this.#depth++;
      this.#bucket.pages.checkDepth(this.#depth, page);
      const found = page.search(key);
      this.#path[this.#depth] = page;
      if (page.leaf) {
        this.#indexes[this.#depth] = found < 0 ? ~found : found;
        break;
      }
      const index = branchIndex(found);
      this.#indexes[this.#depth] = index;
      page = this.#childOf(page, index);
    }

    // If all keys of the leaf are smaller, the wanted key begins the next leaf.
    if (this.#indexes[this.#depth]! < this.#leaf.count) return this.#readKey();
    return this.#moveToNearestLeaf(1);
  }

  /** Moves to the next key; at the end returns false, and the cursor is no longer valid. */
  next(): boolean {
    const key = this.#key;
    if (key === undefined) return false;
    if (this.#changes !== this.#bucket.changes) {
      if (!this.seek(key)) return false;
      // If the key was deleted, the search has already reached the next key.
      if (compareBytes(this.key, key) > 0) return true;
    }
    const index = this.#indexes[this.#depth]! + 1;
    this.#indexes[this.#depth] = index;
    if (index < this.#leaf.count) return this.#readKey();
    if (!this.#moveToNearestLeaf(1)) return false;
    this.#assertOrder(key, 1);
    return true;
  }

  /**
   * Visits the rest of the leaf in place, from the current key on, and moves to the first key of
   * the next leaf. Nested buckets are skipped. In a leaf that is still a `Node` (the changed copy
   * of a page, which is not encoded), it visits only the current key, and moves to the next key.
   *
   * @param onVisited called after the visits, before the next leaf is read
   * @returns false if `visit` has returned false, or at the end of the bucket
   */
  visitPage(visit: PairVisitor, onVisited?: () => void): boolean {
    this.#restorePosition();
    const leaf = this.#leaf;
    if (!(leaf instanceof Page)) return this.#visitCurrentKey(visit, onVisited);

    const stopIndex = leaf.visitFrom(this.#indexes[this.#depth]!, visit);
    onVisited?.();
    if (stopIndex < leaf.count) return false;

    // `next` compares the next leaf with this key. Copy it, since that leaf may overwrite its
    // bytes.
    this.#indexes[this.#depth] = leaf.count - 1;
    this.#key = leaf.keyAt(leaf.count - 1).slice();
    return this.next();
  }

  #visitCurrentKey(visit: PairVisitor, onVisited: (() => void) | undefined): boolean {
    const { value, key } = this;
    let isStopped = false;
    if (value !== undefined) {
      isStopped = visit(key, 0, key.length, value, 0, value.length) === false;
    }
    onVisited?.();
    if (isStopped) return false;
    return this.next();
  }

  /** Moves to the previous key; at the beginning returns false, and the cursor is no longer valid. */
  prev(): boolean {
    const key = this.#key;
    if (key === undefined) return false;
    if (this.#changes !== this.#bucket.changes) {
      // If no key is left at or after the current key, the previous key is the last of the bucket.
      if (!this.seek(key)) return this.last();
    }
    const index = this.#indexes[this.#depth]! - 1;
    this.#indexes[this.#depth] = index;
    if (index >= 0) return this.#readKey();
    if (!this.#moveToNearestLeaf(-1)) return false;
    this.#assertOrder(key, -1);
    return true;
  }

  /** Deletes the current key. `next` and `prev` then continue from its position. */
  delete(): void {
    const deleted = this.#bucket.delete(this.key);
    invariant(deleted, "the current key exists");
  }

  get #leaf(): TreePage {
    return this.#path[this.#depth]!;
  }

  /** Forgets the position, before a new descent from the root. */
  #reset(): void {
    this.#depth = -1;
    this.#key = undefined;
    this.#changes = this.#bucket.changes;
  }

  /**
   * Makes sure that the path leads to the current key, before its value is read.
   *
   * @throws BoltError if the key was deleted, or the transaction has ended
   */
  #restorePosition(): void {
    const key = this.key;
    if (this.#changes === this.#bucket.changes) {
      // This call throws if the transaction has ended.
      this.#bucket.rootPage();
      return;
    }
    const isAtKey = this.seek(key);
    if (isAtKey && compareBytes(this.key, key) === 0) return;

    // Keep the deleted key, so that `next` and `prev` continue from there.
    this.#key = key;
    this.#changes = POSITION_LOST;
    throw new BoltError("BOLT_OUT_OF_RANGE", this.#bucket.pages, "the current key was deleted");
  }

  /** Ends a successful move: makes the key at the end of the path the current key. Returns true. */
  #readKey(): boolean {
    this.#key = this.#leaf.keyAt(this.#indexes[this.#depth]!);
    return true;
  }

  /** Extends the path from a page down to the first or the last position below it. */
  #descendToEdge(from: TreePage, side: "first" | "last"): void {
    let page = from;
    for (;;) {
      this.#depth++;
      this.#bucket.pages.checkDepth(this.#depth, page);
      const index = side === "first" ? 0 : page.count - 1;
      this.#path[this.#depth] = page;
      this.#indexes[this.#depth] = index;
      if (page.leaf) return;
      page = this.#childOf(page, index);
    }
  }

  #childOf(page: TreePage, index: number): TreePage {
    return this.#bucket.pages.childFor(this.#pageUse, page, index);
  }

  /**
   * Leaves the current leaf, and moves to the nearest key of another leaf: forwards for 1,
   * backwards for -1. It skips empty leaves, which exist until a write transaction commits. Returns
   * false if there is no such key.
   */
  #moveToNearestLeaf(direction: 1 | -1): boolean {
    for (;;) {
      // Climb to the nearest branch that has another child in this direction.
      this.#depth--;
      while (this.#depth >= 0) {
        const index = this.#indexes[this.#depth]! + direction;
        if (index >= 0 && index < this.#path[this.#depth]!.count) break;
        this.#depth--;
      }
      if (this.#depth < 0) {
        this.#key = undefined;
        return false;
      }

      // Descend into that child.
      const index = this.#indexes[this.#depth]! + direction;
      this.#indexes[this.#depth] = index;
      const child = this.#childOf(this.#path[this.#depth]!, index);
      this.#descendToEdge(child, direction === 1 ? "first" : "last");
      if (this.#leaf.count > 0) return this.#readKey();
    }
  }

  /**
   * Checks that a move to another leaf has made progress. In a corrupt tree, a traversal could
   * otherwise loop forever.
   */
  #assertOrder(previousKey: Uint8Array, direction: 1 | -1): void {
    if (compareBytes(this.key, previousKey) * direction > 0) return;
    const { pages } = this.#bucket;
    pages.failRead(new BoltError("BOLT_PAGE_ORDER", pages, LEAVES_OUT_OF_ORDER));
  }
}
