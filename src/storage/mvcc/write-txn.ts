/**
 * A write transaction of the store: a group of changes that share one main revision. It is the
 * counterpart of etcd's `TxnWrite`.
 *
 * Each change goes into the key index and the backend at once, at the revision after the store's
 * current revision. `end` then raises the current revision. There is no rollback, so a caller makes
 * all its checks before the first change.
 */
import { invariant } from "../../base/errors.ts";
import type { RangeRequest } from "../../base/proto/generated/etcdserverpb/kv.ts";
import { runToCompletion, type CooperativeTask } from "../../base/cooperative-task.ts";
import { type KeyIndex, type TextKeyRange, NO_ROW } from "./key-index/key-index.ts";
import { type KeyValueWriter, tombstoneOf } from "./key-value-writer.ts";
import type { OperationCounts } from "./operation-counts.ts";
import type { EncodedRange } from "./range/range-query.ts";
import type { RangeOptions, RangeResult, ReadView } from "./read-view.ts";
import { type Change, KEPT_CHANGES_MAX } from "./store-observer.ts";

/** The parts and methods of the `Store` that its write transactions use. */
export interface WriteTxnOwner {
  readonly index: KeyIndex;
  readonly writer: KeyValueWriter;
  readonly counts: OperationCounts;
  compactRevision(): number;
  /** Like `ReadView.range`, with `currentRevision` in place of the store's revision. */
  range(range: TextKeyRange, options: RangeOptions, currentRevision: number): RangeResult;
  /** Like `ReadView.read`, with `currentRevision` in place of the store's revision. */
  read(
    range: TextKeyRange,
    request: RangeRequest,
    currentRevision: number,
  ): CooperativeTask<EncodedRange>;
  /**
   * Whether a watcher will read the key's previous key-value as soon as the transaction ends. It is
   * false if this deletion leaves the transaction large, because the watchers then read it later.
   */
  deletionReadsPrevious(key: Uint8Array): boolean;
  /** Waits until the newest key-value of a key can be read without the disk. */
  fetchNewest(key: Uint8Array): CooperativeTask<void>;
  /**
   * Tells the watchers about one changed key of a large transaction, whose changes are not kept in
   * memory.
   */
  onLargeChange(key: Uint8Array): void;
  /**
   * Publishes the transaction, and returns the store's new revision.
   *
   * @param changes undefined if the transaction is large
   */
  onEnd(changeCount: number, changes: readonly Change[] | undefined): number;
}

export interface DeleteRangeResult {
  /** The number of deleted keys. */
  readonly deleted: number;
  /** The transaction's `currentRevision` after the deletion. */
  readonly revision: number;
}

/** One step of a range's deletion visits this many keys. Deleting a key takes about 5 us. */
const DELETED_KEYS_PER_STEP = 64;

export class WriteTxn implements ReadView {
  /** The revision at which the transaction began. Its changes have the main revision after it. */
  readonly revision: number;

  readonly #owner: WriteTxnOwner;
  /** The value of `OperationCounts.operations` when the transaction began. */
  readonly #operationsBefore: number;
  /**
   * The changes so far, for the store's observer, which notifies the watchers. It is undefined once
   * the transaction is large: it then has more than `KEPT_CHANGES_MAX` changes.
   */
  #changes: Change[] | undefined = [];
  #changeCount = 0;
  #hasEnded = false;

  constructor(revision: number, owner: WriteTxnOwner) {
    this.revision = revision;
    this.#owner = owner;
    this.#operationsBefore = owner.counts.operations;
  }

  get compactRevision(): number {
    return this.#owner.compactRevision();
  }

  /** The number of changes so far, which is also the sub revision of the next change. */
  get changeCount(): number {
    return this.#changeCount;
  }

  /** The revision that the store would have if the transaction ended now. */
  get currentRevision(): number {
    return this.#changeCount > 0 ? this.revision + 1 : this.revision;
  }

  /** Whether the transaction has too many changes to keep them in memory. */
  get isLarge(): boolean {
    return this.#changeCount > KEPT_CHANGES_MAX;
  }

  range(range: TextKeyRange, options: RangeOptions = {}): RangeResult {
    const result = this.#owner.range(range, options, this.currentRevision);
    this.#owner.counts.ranges++;
    return result;
  }

  read(range: TextKeyRange, request: RangeRequest): CooperativeTask<EncodedRange> {
    return this.#owner.read(range, request, this.currentRevision);
  }

  /**
   * Puts a key, and returns the main revision of the change. The caller must not modify `key` and
   * `value` afterwards.
   *
   * @param lease an existing lease, or 0n for none
   */
  put(key: Uint8Array, value: Uint8Array, lease: bigint): number {
    this.#assertOpen();
    this.#owner.counts.addPut(key, value);
    const main = this.revision + 1;
    const kv = this.#owner.writer.put(key, value, lease, main, this.#changeCount);
    this.#recordChange({ deleted: false, kv });
    return main;
  }

  /** Deletes all keys of a range synchronously. */
  deleteRange(range: TextKeyRange): DeleteRangeResult {
    return runToCompletion(this.deleteRangeInSteps(range));
  }

  /** Deletes all keys of a range, as a cooperative task. */
  *deleteRangeInSteps(range: TextKeyRange): CooperativeTask<DeleteRangeResult> {
    this.#assertOpen();
    const owner = this.#owner;
    const { index } = owner;
    owner.counts.deletes++;
    const changeCountBefore = this.#changeCount;
    const revision = this.currentRevision;

    let from = range.key;
    for (;;) {
      const rows: number[] = [];
      const nextKey = this.#collectRows(range, from, revision, rows);
      for (const row of rows) {
        // A large transaction keeps no changes and reads no key-values, so a view of the key is
        // enough, and no copy is made.
        const key = this.isLarge ? index.viewOf(row) : index.keyOf(row);
        if (owner.deletionReadsPrevious(key)) yield* owner.fetchNewest(key);
        this.#delete(row, key);
        if (range.end !== undefined) owner.writer.trace?.addDeletedKey(key);
      }
      if (nextKey === undefined) break;
      from = nextKey;
      yield;
    }
    const deleted = this.#changeCount - changeCountBefore;
    owner.writer.trace?.foundCounts.push(deleted);
    return { deleted, revision: this.currentRevision };
  }

  /**
   * Deletes one key, if it exists. The caller must not modify `key` afterwards. This method cannot
   * wait for the disk, so call `Store.fetchKeyValue` first if `Store.deletionReadsPreviousKeyValue`
   * says so.
   */
  deleteKey(key: Uint8Array): void {
    this.#assertOpen();
    const { index, counts, writer } = this.#owner;
    counts.deletes++;
    const row = index.find(key);
    if (row === NO_ROW || !index.isLive(row)) return;
    this.#delete(row, key);
    writer.trace?.addDeletedKey(key);
  }

  /** Ends the transaction, notifies the observer, and returns the store's new revision. */
  end(): number {
    this.#assertOpen();
    this.#hasEnded = true;
    this.#owner.counts.endGroup(this.#operationsBefore);
    return this.#owner.onEnd(this.#changeCount, this.#changes);
  }

  /**
   * Adds to `rows` the index rows for one step of a deletion: those of the next keys from `from` on
   * that exist at `revision`. Returns the first key of the next step, or undefined at the end.
   */
  #collectRows(
    range: TextKeyRange,
    from: string,
    revision: number,
    rows: number[],
  ): string | undefined {
    const { index } = this.#owner;
    const addRow = (row: number): boolean => {
      rows.push(row);
      return true;
    };
    if (range.end !== undefined) {
      return index.visitSliceAt(from, range, revision, DELETED_KEYS_PER_STEP, addRow);
    }
    index.visitAt(range, revision, addRow);
    return undefined;
  }

  #delete(row: number, key: Uint8Array): void {
    const main = this.revision + 1;
    this.#owner.writer.delete(row, key, main, this.#changeCount);
    this.#recordChange({ deleted: true, kv: tombstoneOf(key, main) });
  }

  /** Counts a change, and keeps it for the observer unless the transaction is large. */
  #recordChange(change: Change): void {
    this.#changeCount++;
    if (this.#changes === undefined) {
      this.#owner.onLargeChange(change.kv.key);
      return;
    }
    this.#changes.push(change);
    if (!this.isLarge) return;

    // This change has made the transaction large, so the observer gets all keys so far.
    for (const { kv } of this.#changes) this.#owner.onLargeChange(kv.key);
    this.#changes = undefined;
  }

  #assertOpen(): void {
    invariant(!this.#hasEnded, "a write transaction is not used after its end");
  }
}
