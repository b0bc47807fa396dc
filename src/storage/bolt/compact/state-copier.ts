/**
 * Copies the buckets of one state into new, densely filled trees, for a defragmentation. It is the
 * inner part of `compactBolt`, which decides when the copy pauses, and waits for its writes.
 *
 * The copier also adds up the checksums of the pages that it reads, so that the tree sum that the
 * source stores (`../format/tree-sum.ts`) is checked without a second pass.
 */
import { compareBytes } from "../../../base/binary/bytes.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import type { Bucket } from "../bucket.ts";
import { BoltError, LEAVES_OUT_OF_ORDER } from "../errors.ts";
import { sequenceFromNumber } from "../format/format.ts";
import { hasNestedBuckets, Page, type TreePage } from "../format/page.ts";
import type { PageAppender } from "./page-appender.ts";
import { untilRead } from "../page-miss.ts";
import type { ReadTransaction } from "../transaction.ts";
import { TreeBuilder } from "./tree-builder.ts";
import { addUp, type PageChecksum } from "../format/tree-sum.ts";

/**
 * Keys that were appended to a top-level bucket after the state that is copied. Adding them to the
 * new tree costs a fraction of putting them into the finished copy.
 */
export interface AppendedKeys {
  /** The name of the bucket. */
  readonly bucket: Uint8Array;
  /**
   * Passes the next few keys to `add`. They must ascend, and be greater than all keys that the copy
   * has. Returns whether it should be called again. It is also called again if it has stopped at a
   * page that must first be read from the disk (`../page-miss.ts`).
   */
  readonly next: (add: (key: Uint8Array, value: Uint8Array) => void) => boolean;
}

export class StateCopier {
  copiedKeyCount = 0;
  readonly #target: PageAppender;
  /** The sum of the checksums of the source's pages so far, without `#pendingChecksums`. */
  #knownSum = 0;
  /**
   * The checksums that had no value yet when their pages were read. Such a page was still a `Node`,
   * the changed copy of a page, because its commit had not encoded it.
   */
  readonly #pendingChecksums: PageChecksum[] = [];

  constructor(target: PageAppender) {
    this.#target = target;
  }

  /**
   * The tree sum that the source's pages really have. It may be read only when all of them are
   * copied and durable.
   */
  get sourceSum(): number {
    return (this.#knownSum + addUp(this.#pendingChecksums)) | 0;
  }

  /** Copies all buckets, and yields after each leaf. Returns the id of the copy's root page. */
  *run(source: ReadTransaction, appended: AppendedKeys | undefined): CooperativeTask<number> {
    // The root bucket is copied by the names in it, so its pages are read here only for the sum.
    for (const item of this.#borrowLeaves(source.root, source.root.rootPage(), 0)) {
      if (item instanceof Promise) yield item;
    }

    const rootTree = new TreeBuilder(this.#target);
    for (const name of source.buckets()) {
      const hasAppended = appended !== undefined && compareBytes(name, appended.bucket) === 0;
      const value = yield* this.#copyBucket(
        source.bucket(name)!,
        hasAppended ? appended : undefined,
      );
      rootTree.addBucket(name, value);
    }
    return rootTree.finish();
  }

  /** Copies a bucket with its nested buckets. Returns the value of its key in the parent. */
  *#copyBucket(bucket: Bucket, appended?: AppendedKeys): CooperativeTask<Uint8Array> {
    const tree = new TreeBuilder(this.#target);
    let lastKey: Uint8Array | undefined;
    for (const item of this.#borrowLeaves(bucket, bucket.rootPage(), 0)) {
      // An item that is not a leaf is a wait for the disk, and is passed on to the caller.
      if (item === undefined || item instanceof Promise) {
        yield item;
        continue;
      }

      const leaf = item;
      if (lastKey !== undefined && compareBytes(leaf.keyAt(0), lastKey) <= 0) {
        throw new BoltError("BOLT_PAGE_ORDER", bucket.pages, LEAVES_OUT_OF_ORDER);
      }
      lastKey = leaf.keyAt(leaf.count - 1).slice();

      if (!(leaf instanceof Page)) {
        // The leaf is a `Node` of a recent commit, and has no encoded bytes to copy from.
        yield* this.#copyElements(bucket, leaf, tree);
      } else if (hasNestedBuckets(leaf)) {
        yield* this.#copyElements(bucket, leaf.copy(), tree);
      } else {
        // Nearly all leaves take this faster way, which copies their keys straight from the page.
        this.copiedKeyCount += leaf.visitFrom(0, tree.add);
      }
      yield;
      assertStillOpen(bucket);
    }

    if (appended !== undefined) yield* this.#copyAppended(bucket, appended, tree);
    return tree.finishNested(sequenceFromNumber(bucket.sequence));
  }

  /**
   * Copies the keys and nested buckets of a leaf one by one. The leaf must not be borrowed, because
   * other pages are read meanwhile.
   */
  *#copyElements(bucket: Bucket, leaf: TreePage, tree: TreeBuilder): CooperativeTask<void> {
    for (let index = 0; index < leaf.count; index++) {
      const key = leaf.keyAt(index);
      if (leaf.isBucketAt(index)) {
        const value = yield* this.#copyBucket(bucket.bucket(key)!);
        tree.addBucket(key, value);
      } else {
        this.#addKey(tree, key, leaf.valueAt(index));
      }
    }
  }

  *#copyAppended(bucket: Bucket, appended: AppendedKeys, tree: TreeBuilder): CooperativeTask<void> {
    const add = (key: Uint8Array, value: Uint8Array): void => this.#addKey(tree, key, value);
    for (;;) {
      const hasMore = yield* untilRead(() => appended.next(add));
      if (!hasMore) return;
      yield;
      assertStillOpen(bucket);
    }
  }

  #addKey(tree: TreeBuilder, key: Uint8Array, value: Uint8Array): void {
    tree.add(key, 0, key.length, value, 0, value.length);
    this.copiedKeyCount++;
  }

  /**
   * Yields the leaves below a page in order, except empty leaves, and adds every page to the sum.
   * Each leaf is borrowed: its bytes are valid only until the next leaf is read. In between, it
   * yields the promise of any fetch that it has to wait for.
   */
  *#borrowLeaves(
    bucket: Bucket,
    page: TreePage,
    depth: number,
  ): Generator<TreePage | Promise<void> | void, void, void> {
    this.#addToSum(page.checksum);
    if (page.leaf) {
      if (page.count > 0) yield page;
      return;
    }

    bucket.pages.checkDepth(depth, page);
    for (let index = 0; index < page.count; index++) {
      const child = yield* untilRead(() => {
        assertStillOpen(bucket);
        return bucket.pages.borrowChildOf(page, index);
      });
      yield* this.#borrowLeaves(bucket, child, depth + 1);
    }
  }

  #addToSum(checksum: PageChecksum): void {
    if (checksum.value === undefined) this.#pendingChecksums.push(checksum);
    else this.#knownSum = (this.#knownSum + checksum.value) | 0;
  }
}

/** Throws if the bucket's transaction has ended during a pause, since its pages may be reused then. */
function assertStillOpen(bucket: Bucket): void {
  bucket.rootPage();
}
