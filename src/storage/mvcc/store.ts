/**
 * The multi-version store keeps every change of every key since the last compaction. It is the
 * counterpart of etcd's `mvcc.store`, and has the same two halves:
 *
 * - The bucket `key` of `db` has one row for each change, with the key and its value. The row's own
 *   key is the change's revision (`revisions/revision.ts`).
 * - The key index, which is only in memory, has the revisions of each key. A start rebuilds it from
 *   the bucket. The index has rows, too, one for each key. A variable named `row` is the number of
 *   such an index row.
 *
 * All changes of one write transaction share a main revision. A transaction that changes nothing
 * uses no revision.
 *
 * etcd isolates readers from writers with locks and bolt read transactions. Walnut has one thread,
 * and needs no locks. Rows never change, so a long read simply keeps reading at its revision while
 * writes add newer rows. Only a compaction can disturb such a read, and `hold` makes it wait.
 *
 * Invariants:
 *
 * - `compactRevision <= revision`, and both only grow.
 * - The index knows exactly the revisions that `db` holds, except for the rows that a running
 *   compaction has yet to delete.
 * - There is one write transaction at a time. Either it ends synchronously after its first change,
 *   or its owner blocks commits (`Backend.beginLongChange`) and new reads until it ends. A long
 *   read that began earlier continues, and does not see the transaction's changes.
 * - A read sees every transaction that ended before the read began.
 *
 * A synchronous read that needs an uncached page blocks the event loop. To avoid that, a caller
 * runs it as a non-blocking read, which stops with a `PageMiss` instead (`bolt/page-miss.ts`).
 *
 * This class owns the current revision and connects the parts that do the work: `KeyValueReader`
 * and `range/range-reader.ts` read, `WriteTxn` and `KeyValueWriter` write, `IndexRestorer` rebuilds
 * the index, `Compactor` removes old revisions, and `HistoryHashes` serves `HashKV`.
 *
 * The files beside this file have the store's write path and its interfaces. The directories are:
 *
 *     backend/          the buckets of `db`: batched commits, pinned reads, defragmentation
 *     revisions/        revisions, and their form in `db`
 *     key-index/        the revisions of each key, in memory
 *     range/            reads of single keys and of ranges
 *     requests/         etcd's requests, including `Txn`, applied to the store
 *     compaction/       the removal of old revisions, and the readers that it waits for
 *     watch/            watchers, and the delivery of new events
 *     watch/catch-up/   scans of the history for watchers that are behind
 *     hashes/           the checksums of `Hash` and `HashKV`
 *     sizes/            the sizes of the live keys and of the history
 */
import type { Allocate } from "../../base/collections/allocate.ts";
import { invariant } from "../../base/errors.ts";
import { RESPONSE_BYTES_MAX, SLICE_MS_MAX } from "../../base/limits.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Log } from "../../base/platform/log.ts";
import { runInSlices } from "../../base/platform/slices.ts";
import type { RangeRequest } from "../../base/proto/generated/etcdserverpb/kv.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import type { CooperativeTask } from "../../base/cooperative-task.ts";
import { BUCKETS, type Backend } from "./backend/backend.ts";
import type { KeyValueVisitor } from "./backend/bolt-interface.ts";
import { readCompactionMarks } from "./compaction/compaction-marks.ts";
import type { NeedsHistory } from "./compaction/compaction-waits.ts";
import { type CompactionOptions, Compactor } from "./compaction/compaction.ts";
import { compactedError, futureRevisionError, MvccError } from "./errors.ts";
import { FixedReservation } from "./range/fixed-reservation.ts";
import { HistoryHashes, type KeyValueHash, type StoredHash } from "./hashes/history-hash.ts";
import type { RevisionPin } from "./compaction/revision-pins.ts";
import {
  type HistoryQuery,
  type HistorySizes,
  type LiveKeyVisitor,
  type MeasuredStore,
  measureHistory,
  visitLiveKeys,
} from "./sizes/history-sizes.ts";
import { IndexRestorer, type RestoreProgress } from "./key-index/index-restorer.ts";
import { IndexScans } from "./compaction/index-scans.ts";
import { KeyIndex, type TextKeyRange, NO_ROW } from "./key-index/key-index.ts";
import { KeyValueReader, type StoredKeyValues } from "./range/key-value-reader.ts";
import { KeyValueWriter } from "./key-value-writer.ts";
import { type LeaseAttacher, noLeases } from "./lease-attacher.ts";
import { LiveSizes, type ResizeListener } from "./sizes/live-sizes.ts";
import { OperationCounts } from "./operation-counts.ts";
import { SPARE_BLOCK_BYTES } from "./range/key-value-blocks.ts";
import type {
  EncodedRange,
  KeyValueReservation,
  RangeQuery,
  RangeSource,
  ReadOptions,
} from "./range/range-query.ts";
import { readRange } from "./range/range-reader.ts";
import type { CooperativeView, RangeOptions, RangeResult, ReadView } from "./read-view.ts";
import {
  FIRST_REVISION,
  isTombstoneKey,
  mainOf,
  type Revision,
  revisionBytes,
  subOf,
} from "./revisions/revision.ts";
import { type Change, KEPT_CHANGES_MAX, type Observer } from "./store-observer.ts";
import type { WriteTrace } from "./write-trace.ts";
import { WriteTxn, type WriteTxnOwner } from "./write-txn.ts";

export interface StoreDependencies {
  readonly clock: Clock;
  readonly log: Log;
}

export interface StoreOptions extends CompactionOptions {
  /** The leases that keys are attached to. By default, no lease exists. */
  readonly leases?: LeaseAttacher;
  /** Called every few milliseconds while the index is rebuilt, and once at the end of that scan. */
  readonly onProgress?: (progress: RestoreProgress) => void;
  /**
   * Is notified of each write transaction. The watchers get their events in this way
   * (`store-observer.ts`).
   */
  readonly observer?: Observer;
  /** Existing counters that the store should continue. By default, it starts its own at 0. */
  readonly counts?: OperationCounts;
  /** Provides the memory of the key index. */
  readonly allocate?: Allocate;
  /**
   * How many new keys may be collected and then sorted into the index together. That is faster, but
   * blocks the event loop. By default, each key is sorted in at once.
   */
  readonly unsortedKeysMax?: number;
  /**
   * Whether to sort the keys only when a range of keys is first used, and not at the start. Sorting
   * then blocks the event loop, so this is for commands, and not for a server.
   */
  readonly defersOrder?: boolean;
  /**
   * Whether a large result stays in `db` until it is used. This applies only to reads whose caller
   * has reserved no memory, such as a read inside a write.
   */
  readonly savesMemory?: boolean;
}

/**
 * Called for one change in the history. `value[start, end)` is the change's encoded `KeyValue`,
 * which has only the key if the change is a deletion. `sub` is the change's sub revision. Returning
 * false ends the scan.
 */
export type HistoryVisitor = (
  revision: number,
  deleted: boolean,
  value: Uint8Array,
  start: number,
  end: number,
  sub: number,
) => boolean;

/** The fields of a key's newest key-value that the index knows without reading `db`. */
export type KeyRevisions = Pick<KeyValue, "createRevision" | "modRevision" | "version">;

/** `maybeKeyRevisionsIn` visits at most this many keys of the index. */
const COMPARED_KEYS_MAX = 256;

export class Store implements ReadView {
  /** Counts the operations on this store, for the metrics. */
  readonly counts: OperationCounts;
  /**
   * The number of keys that named a lease that did not exist at the start. Only the stored
   * key-value knows the lease ID of such a key. It is undefined until the index has been rebuilt.
   */
  keysWithoutLease: number | undefined;

  readonly #dependencies: StoreDependencies;
  readonly #backend: Backend;
  readonly #leases: LeaseAttacher;
  readonly #savesMemory: boolean;
  readonly #index: KeyIndex;
  readonly #reader: KeyValueReader;
  readonly #writer: KeyValueWriter;
  readonly #hashes: HistoryHashes;
  readonly #compactor: Compactor;
  readonly #transactionOwner: WriteTxnOwner;

  #revision = FIRST_REVISION;
  #observer: Observer | undefined;
  /** The write transaction that has begun and not ended. */
  #transaction: WriteTxn | undefined;
  /** The memory reservation that all reads of `#transaction` share. Its first read creates it. */
  #transactionReservation: KeyValueReservation | undefined;

  private constructor(dependencies: StoreDependencies, backend: Backend, options: StoreOptions) {
    const { clock, log } = dependencies;
    this.counts = options.counts ?? new OperationCounts();
    this.#dependencies = dependencies;
    this.#backend = backend;
    this.#leases = options.leases ?? noLeases;
    this.#savesMemory = options.savesMemory === true;
    this.#observer = options.observer;

    this.#index = new KeyIndex(options.allocate, options.unsortedKeysMax);
    this.#reader = new KeyValueReader(this.#index, backend, clock);
    this.#writer = new KeyValueWriter(this.#index, backend, this.#leases);
    this.#transactionOwner = this.#createTransactionOwner();

    const indexScans = new IndexScans(this.#index, clock);
    const hashes = new HistoryHashes({ clock, backend, indexScans });
    this.#hashes = hashes;
    this.#compactor = new Compactor({ clock, log, backend, indexScans, hashes }, options);
  }

  /**
   * Opens the store on a backend, like etcd's `NewStore`. It rebuilds the index in time slices, and
   * resumes a compaction that was interrupted.
   *
   * @throws MvccError `MVCC_CORRUPT`
   */
  static async open(
    dependencies: StoreDependencies,
    backend: Backend,
    options: StoreOptions = {},
  ): Promise<Store> {
    backend.createBucket(BUCKETS.key);
    backend.createBucket(BUCKETS.meta);
    await backend.commitNow();

    const store = new Store(dependencies, backend, options);
    await store.#restore(options);
    return store;
  }

  async #restore({ onProgress, defersOrder = false }: StoreOptions): Promise<void> {
    const { clock, log } = this.#dependencies;
    const marks = readCompactionMarks(this.#backend);
    const compactRevision = Math.max(marks.finished ?? 0, marks.scheduled ?? 0);

    // 1. Scan the rows. The scan pauses for each uncached page, and after half a time slice.
    const restorer = new IndexRestorer(this.#index, this.#backend, this.#leases, compactRevision);
    let sliceStartedAt = clock.now();
    for (const pageRead of restorer.scan()) {
      const mustPause = pageRead !== undefined || clock.now() - sliceStartedAt >= SLICE_MS_MAX / 2;
      if (!mustPause) continue;
      onProgress?.(restorer.progress);
      const resumed = pageRead ?? clock.yield();
      await resumed;
      sliceStartedAt = clock.now();
    }
    onProgress?.(restorer.progress);

    // 2. Sort the keys.
    if (!defersOrder) await runInSlices(this.#index.buildOrder(), clock);

    // 3. Take over the results. A compaction may have deleted the newest rows, and the revision
    //    must not go back because of that.
    this.#revision = Math.max(restorer.lastRevision, compactRevision);
    this.#writer.largestKeyValueBytes = restorer.largestKeyValueBytes;
    this.keysWithoutLease = restorer.missingLeaseKeyCount;
    restorer.logFindings(log);
    log.info("kvstore restored", { "current-rev": this.#revision });

    // 4. Restore the compact revision, and resume an interrupted compaction.
    this.#compactor.restore(marks, this.#revision);
  }

  /**
   * Stops compactions before their next batch; the next start resumes them. It does not close the
   * backend.
   */
  async close(): Promise<void> {
    await this.#compactor.close();
  }

  // ---- state ----

  /** The current revision: that of the last write transaction that has changed something. */
  get revision(): number {
    return this.#revision;
  }

  get compactRevision(): number {
    return this.#compactor.revision;
  }

  /**
   * `db` still has the complete history from this revision on. This is below `compactRevision`
   * while a compaction is queued, or waits for watchers.
   */
  get completeFrom(): number {
    return this.#compactor.completeFrom;
  }

  /** The number of keys that exist at the newest revision. */
  get keyCount(): number {
    return this.#index.liveCount;
  }

  /** The memory that a response needs while its key-values are read from `db` part by part. */
  get sendingBytes(): number {
    // The three buffers hold a part, its copy in the order of the response, and the output.
    return 3 * SPARE_BLOCK_BYTES + this.#writer.largestKeyValueBytes;
  }

  /** Whether a lease exists. */
  hasLease(lease: bigint): boolean {
    return this.#leases.has(lease);
  }

  // ---- reads of the index alone, which never wait for the disk ----

  /**
   * Estimates the number of keys in a range. The estimate is never too low, and includes deleted
   * keys that are not compacted yet.
   */
  estimateCount(range: TextKeyRange): number {
    return this.#index.estimateCount(range);
  }

  /** Returns a key's revisions and version, as compares need them, if the key exists. */
  keyRevisionsOf(key: Uint8Array): KeyRevisions | undefined {
    const index = this.#index;
    const row = index.find(key);
    if (row === NO_ROW || !index.isLive(row)) return undefined;
    return this.#keyRevisionsOfRow(row);
  }

  /**
   * Returns the revisions and the version of each key in a range, or undefined if the range has too
   * many keys to visit at once. There must be no `pendingChanges`.
   */
  maybeKeyRevisionsIn(range: TextKeyRange): KeyRevisions[] | undefined {
    const found: KeyRevisions[] = [];
    const isComplete = this.#index.visitFewAt(range, this.#revision, COMPARED_KEYS_MAX, (row) => {
      found.push(this.#keyRevisionsOfRow(row));
    });
    return isComplete ? found : undefined;
  }

  /**
   * Returns the main revision of a key's newest change, which may be its deletion. Returns
   * undefined for a key without any history.
   */
  newestChangeOf(key: Uint8Array): number | undefined {
    const row = this.#index.find(key);
    return row === NO_ROW ? undefined : this.#index.mainOf(row);
  }

  /**
   * Returns the revision of the key-value that a key had just before `revision`, if the key existed
   * then. Unlike `keyValueBefore`, it does not check the compact revision.
   */
  revisionBefore(key: string, revision: number): Revision | undefined {
    let found: Revision | undefined;
    this.#index.visitAt({ key, end: undefined }, revision - 1, (_row, main, sub) => {
      found = { main, sub };
      return false;
    });
    return found;
  }

  #keyRevisionsOfRow(row: number): KeyRevisions {
    const index = this.#index;
    return {
      createRevision: index.createRevisionOf(row),
      modRevision: index.mainOf(row),
      version: index.versionOf(row),
    };
  }

  // ---- synchronous reads ----

  range(range: TextKeyRange, options: RangeOptions = {}): RangeResult {
    const result = this.#decodeRange(range, options, this.#revision);
    this.counts.ranges++;
    return result;
  }

  /**
   * Returns the newest key-value of the key `bytes[start, end)` as an encoded `KeyValue`, if the
   * key exists. It is the fast path of a get.
   *
   * @throws MvccError `MVCC_CORRUPT`
   */
  find(bytes: Uint8Array, start = 0, end = bytes.length): Uint8Array | undefined {
    const keyValue = this.#reader.readNewest(bytes, start, end);
    this.counts.ranges++;
    return keyValue;
  }

  /**
   * Returns the newest key-values of a range, still encoded. It is the fast path of a short list.
   * If the range is too large to read at once, or needs an uncached page, it returns undefined; use
   * `readRangeInSlices` then.
   *
   * @param limit the most key-values to return, or 0 for all
   * @throws MvccError `MVCC_CORRUPT`
   */
  maybeReadSmallRange(range: TextKeyRange, limit: number): StoredKeyValues | undefined {
    const result = this.#reader.readSmallRange(range, this.#revision, limit);
    if (result !== undefined) this.counts.ranges++;
    return result;
  }

  /**
   * Returns the key-value that a key had just before `revision`, as an encoded `KeyValue`. Returns
   * undefined if the key did not exist then, or if that revision is compacted.
   *
   * @param key one character for each byte
   * @param compactRevision a caller with a `hold` passes the compact revision at which it took the
   *   hold, since later compactions have not removed anything yet
   * @param isOneOfMany whether other rows of the same page are likely to be read soon
   * @throws MvccError `MVCC_CORRUPT`
   */
  keyValueBefore(
    key: string,
    revision: number,
    compactRevision = this.#compactor.revision,
    isOneOfMany = false,
  ): Uint8Array | undefined {
    if (revision - 1 < compactRevision) return undefined;
    return this.#reader.readBefore(key, revision, !isOneOfMany);
  }

  /**
   * Calls `visit` for each change from the revision `fromMain`/`fromSub` on, in order, until it
   * returns false. Below the compact revision, some changes may be missing. The bytes that `visit`
   * gets stay valid for as long as they are referenced.
   */
  visitHistory(fromMain: number, visit: HistoryVisitor, fromSub = 0): void {
    const visitRow: KeyValueVisitor = (key, keyStart, keyEnd, value, valueStart, valueEnd) => {
      // Rows above the current revision belong to a transaction that has not ended.
      const main = mainOf(key, keyStart);
      if (main > this.#revision) return false;
      // A row without a value is no change. It only records a revision bump: a jump of the
      // revision, which a restore or a repair makes.
      if (valueStart === valueEnd) return true;

      const deleted = isTombstoneKey(key, keyStart, keyEnd);
      return visit(main, deleted, value, valueStart, valueEnd, subOf(key, keyStart));
    };
    this.#backend.forEachInPlace(BUCKETS.key, revisionBytes(fromMain, fromSub), visitRow);
  }

  #decodeRange(range: TextKeyRange, options: RangeOptions, currentRevision: number): RangeResult {
    const revision = this.#resolveRevision(options.revision ?? 0, currentRevision);
    return this.#reader.decodeRange(range, revision, currentRevision, options);
  }

  /** Returns the revision that a request reads at, and throws if that revision is not available. */
  #resolveRevision(requested: number, currentRevision: number): number {
    if (requested > currentRevision) throw futureRevisionError(requested, currentRevision);
    const revision = requested <= 0 ? currentRevision : requested;
    if (revision < this.compactRevision) throw compactedError(revision, this.compactRevision);
    return revision;
  }

  // ---- cooperative reads ----

  read(
    range: TextKeyRange,
    request: RangeRequest,
    options?: ReadOptions,
  ): CooperativeTask<EncodedRange> {
    return this.#readAt(range, request, this.#revision, options);
  }

  /**
   * Returns a view whose reads all treat the store's present revision as the current revision,
   * whatever is written meanwhile. Its reads share one memory reservation, unless they bring their
   * own. The view does not check revisions: the caller must check each one, and `hold` the oldest.
   */
  frozenView(): CooperativeView {
    const currentRevision = this.#revision;
    const sharedReservation = this.#newReservation();
    return {
      read: (range, request, options) => {
        const revision = request.revision > 0 ? request.revision : currentRevision;
        const isNewest = revision === this.#revision && this.#transaction === undefined;
        const reservation = options?.reservation ?? sharedReservation;
        return this.#startRead({
          range,
          revision,
          isNewest,
          currentRevision,
          request,
          reservation,
        });
      },
    };
  }

  /**
   * Keeps compactions from removing what a cooperative read still needs, until the returned
   * function is called. A compaction is still accepted meanwhile, but waits with its work.
   *
   * @param revision the oldest revision that is read. 0 or less means the current revision
   */
  hold(revision: number): () => void {
    return this.#compactor.waits.hold(revision > 0 ? revision : this.#revision);
  }

  /** Checks the request's revision against `currentRevision`, and starts the read. */
  #readAt(
    range: TextKeyRange,
    request: RangeRequest,
    currentRevision: number,
    {
      isPiece = false,
      reservation = this.#newReservation(),
      belongsToWrite = false,
    }: ReadOptions = {},
  ): CooperativeTask<EncodedRange> {
    const revision = this.#resolveRevision(request.revision, currentRevision);
    const isNewest = revision === currentRevision;
    return this.#startRead({
      range,
      revision,
      isNewest,
      currentRevision,
      request,
      isPiece,
      reservation,
      belongsToWrite,
    });
  }

  #startRead(query: RangeQuery): CooperativeTask<EncodedRange> {
    this.counts.ranges++;
    // If the leases know the lease of every key, a read of keys alone can do without `db`.
    const leases = this.keysWithoutLease === 0 ? this.#leases : undefined;
    const source: RangeSource = {
      index: this.#index,
      backend: this.#backend,
      clock: this.#dependencies.clock,
      leases,
      pinRevision: this.#pinRevision,
    };
    return readRange(source, query);
  }

  /**
   * Returns the memory that the reads of one response may use, if it has no reservation of its own.
   * Key-values beyond a reservation stay in `db`, and are read again while the response is sent.
   * With `savesMemory` nothing is reserved, so that happens to every large result.
   */
  #newReservation(): KeyValueReservation {
    return new FixedReservation(this.#savesMemory ? 0 : RESPONSE_BYTES_MAX);
  }

  /**
   * Asks compactions to wait for a response that is read from `db` while it is sent
   * (`compaction/revision-pins.ts`). A write transaction may replace what it has read, so its pin
   * is at the revision before the transaction.
   */
  readonly #pinRevision = (revision: number, belongsToWrite: boolean): RevisionPin => {
    const { readPins, writePins } = this.#compactor.waits;
    const pins = belongsToWrite ? writePins : readPins;
    return pins.pin(Math.min(revision, this.#revision));
  };

  // ---- writes ----

  /**
   * Begins a write transaction. For as long as there are `pendingChanges`, the caller must let no
   * new read begin. It must also block commits, unless `db` is only a scratch file.
   */
  write(): WriteTxn {
    invariant(this.#transaction === undefined, "one write transaction at a time");
    this.#transaction = new WriteTxn(this.#revision, this.#transactionOwner);
    return this.#transaction;
  }

  /**
   * Runs a whole transaction that consists of one put, and returns its revision. This is the most
   * frequent write, so it does without a `WriteTxn` object. The rules of `WriteTxn.put` apply.
   */
  putSingle(key: Uint8Array, value: Uint8Array, lease: bigint): number {
    invariant(this.#transaction === undefined, "one write transaction at a time");
    this.counts.addPut(key, value);
    const kv = this.#writer.put(key, value, lease, this.#revision + 1, 0);
    this.#revision++;
    this.#observer?.onPut(kv);
    return this.#revision;
  }

  /** The number of changes in the open write transaction, or 0 if none is open. */
  get pendingChanges(): number {
    return this.#transaction?.changeCount ?? 0;
  }

  /** Whether the open write transaction has too many changes to keep them in memory. */
  get isInLargeTransaction(): boolean {
    return this.pendingChanges > KEPT_CHANGES_MAX;
  }

  /** Receives what the writes do, from the call of `setTrace` on. Its owner must reset it. */
  get trace(): WriteTrace | undefined {
    return this.#writer.trace;
  }

  setTrace(trace: WriteTrace): void {
    this.#writer.trace = trace;
  }

  setObserver(observer: Observer | undefined): void {
    this.#observer = observer;
  }

  /** Whether a change of this key makes the observer read the key's previous key-value. */
  isPreviousObserved(key: Uint8Array): boolean {
    return this.#observer?.needsPrevious?.(key) === true;
  }

  /**
   * Like `isPreviousObserved`, for a deletion in the open transaction. It is false if the
   * transaction has more than `KEPT_CHANGES_MAX` changes with this deletion, because the observer
   * then reads the changes later.
   */
  deletionReadsPreviousKeyValue(key: Uint8Array): boolean {
    return this.pendingChanges < KEPT_CHANGES_MAX && this.isPreviousObserved(key);
  }

  /**
   * Waits until the newest key-value of a key can be read without the disk. A write calls this
   * before it changes the key, because it cannot pause for a page once the change is made.
   *
   * @throws DiskError if the page cannot be read
   */
  fetchKeyValue(key: Uint8Array): CooperativeTask<void> {
    return this.#reader.fetchNewest(key);
  }

  /** Creates the object through which all write transactions reach the store's private parts. */
  #createTransactionOwner(): WriteTxnOwner {
    return {
      index: this.#index,
      writer: this.#writer,
      counts: this.counts,
      compactRevision: () => this.compactRevision,
      range: (range, options, currentRevision) =>
        this.#decodeRange(range, options, currentRevision),
      read: (range, request, currentRevision) =>
        this.#readInTransaction(range, request, currentRevision),
      deletionReadsPrevious: (key) => this.deletionReadsPreviousKeyValue(key),
      fetchNewest: (key) => this.fetchKeyValue(key),
      onLargeChange: (key) => this.#observer?.onLargeChange?.(key),
      onEnd: (changeCount, changes) => this.#endTransaction(changeCount, changes),
    };
  }

  #readInTransaction(
    range: TextKeyRange,
    request: RangeRequest,
    currentRevision: number,
  ): CooperativeTask<EncodedRange> {
    this.#transactionReservation ??= this.#newReservation();
    const options: ReadOptions = {
      belongsToWrite: true,
      reservation: this.#transactionReservation,
    };
    return this.#readAt(range, request, currentRevision, options);
  }

  #endTransaction(changeCount: number, changes: readonly Change[] | undefined): number {
    this.#transaction = undefined;
    this.#transactionReservation = undefined;
    if (changeCount > 0) {
      this.#revision++;
      this.#observer?.onTransaction(this.#revision, changes);
    }
    return this.#revision;
  }

  // ---- compaction ----

  /**
   * Compacts the history up to a revision. Reads below that revision are rejected from now on. The
   * index and `db` are compacted in the background.
   *
   * @returns `finished` resolves when the last superseded revision has been deleted in the open
   *   batch, which is not durable yet
   * @throws MvccError `MVCC_COMPACTED`, `MVCC_FUTURE_REVISION`
   */
  compact(revision: number): { readonly finished: Promise<void> } {
    return this.#compactor.compact(revision, this.#revision);
  }

  /** Whether a compaction is queued or running. */
  get isCompacting(): boolean {
    return this.#compactor.unfinishedCount > 0;
  }

  /** Sets the callback by which watchers that are behind make a compaction wait for some time. */
  delayCompactions(needsHistory: NeedsHistory | undefined): void {
    this.#compactor.waits.needsHistory = needsHistory;
  }

  /**
   * Resolves when the compactions that have been requested so far have ended.
   *
   * @param isUrgent while it returns true, compactions make no pauses between their batches, and do
   *   not wait for watchers with a full stream. They still yield to the event loop
   */
  finishCompactions(isUrgent: () => boolean): Promise<void> {
    return this.#compactor.finish(isUrgent);
  }

  /**
   * Finishes the requested compactions urgently, and lets them wait only 2 s for the unsent
   * responses of reads. Such a response then fails if one of its keys has changed since it began.
   * The wait for the response to a write is not shortened.
   */
  forceCompactions(): Promise<void> {
    return this.#compactor.force();
  }

  // ---- hashes ----

  /** The hashes of the last compactions, by ascending revision. */
  get compactionHashes(): readonly StoredHash[] {
    return this.#hashes.stored;
  }

  /** Computes the checksum of the whole `db` for etcd's `Hash` call, with the revision it covers. */
  async hash(): Promise<{ readonly hash: number; readonly revision: number }> {
    let revision = 0;
    const hash = await this.#backend.hash(() => {
      revision = this.#revision;
    });
    return { hash, revision };
  }

  /**
   * Computes the checksum of the history up to a revision for etcd's `HashKV` call. Members with
   * the same compact revision get the same checksum.
   *
   * @param revision 0 means the current revision
   * @throws MvccError `MVCC_COMPACTED`, `MVCC_FUTURE_REVISION`
   */
  hashKv(revision: number): Promise<KeyValueHash> {
    return this.#hashes.hashKv(revision, this);
  }

  // ---- sizes ----

  /**
   * Measures how much space compactions at various revisions would free. No compaction may be
   * running at the call, and new compactions wait until the measurement has ended.
   *
   * @throws MvccError `MVCC_CLOSED`, `MVCC_CORRUPT`
   */
  measureHistory(query: HistoryQuery): Promise<HistorySizes> {
    return this.#measure((store) => measureHistory(store, query));
  }

  /** Visits the existing keys with their sizes, under the same conditions as `measureHistory`. */
  visitLiveKeys(visit: LiveKeyVisitor): Promise<void> {
    return this.#measure((store) => visitLiveKeys(store, visit));
  }

  /**
   * Starts to track the size of each key that is written, until `dropSizes` or the next call of
   * this method. `countSizes` adds the keys that already exist.
   */
  keepSizes(onResize: ResizeListener): LiveSizes {
    const sizes = new LiveSizes(this.#index, onResize);
    this.#writer.liveSizes = sizes;
    return sizes;
  }

  /**
   * Reads the sizes of the existing keys from `db` into the result of `keepSizes`. It ends early if
   * those sizes are dropped or replaced.
   *
   * @throws MvccError `MVCC_CLOSED`
   */
  countSizes(): Promise<void> {
    const steps = this.#countSizes(this.#writer.liveSizes);
    return runInSlices(this.#failWhenClosed(steps), this.#dependencies.clock);
  }

  dropSizes(): void {
    this.#writer.liveSizes = undefined;
  }

  *#countSizes(sizes: LiveSizes | undefined): CooperativeTask<void> {
    if (sizes === undefined) return;
    // A long transaction may already have written a part of the next revision.
    for (const pageRead of sizes.count(this.#backend, this.#revision + 1)) {
      yield pageRead;
      if (this.#writer.liveSizes !== sizes) return;
    }
  }

  /** Runs a scan of the whole history in time slices, and makes all compactions wait for it. */
  async #measure<Result>(scan: (store: MeasuredStore) => CooperativeTask<Result>): Promise<Result> {
    // Unlike in `Store.hold`, 0 is a plain revision here. It is below all rows, so every compaction
    // that would delete a row waits.
    const release = this.#compactor.waits.hold(0);
    try {
      const steps = scan({ backend: this.#backend, index: this.#index, revision: this.#revision });
      return await runInSlices(this.#failWhenClosed(steps), this.#dependencies.clock);
    } finally {
      release();
    }
  }

  /** Wraps a cooperative task so that it fails before its next step once the store is closed. */
  *#failWhenClosed<Result>(steps: CooperativeTask<Result>): CooperativeTask<Result> {
    while (!this.#compactor.isClosed) {
      const step = steps.next();
      if (step.done === true) return step.value;
      yield step.value;
    }
    throw new MvccError("MVCC_CLOSED", "the store was closed while it was measured");
  }
}
