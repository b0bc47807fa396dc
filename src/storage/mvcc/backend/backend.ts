/**
 * The backend is the member's access to `db`, its bbolt file. It is the counterpart of etcd's
 * `backend.Backend`.
 *
 * A bolt commit is expensive, and the write-ahead log has already made each change durable. So the
 * backend collects many changes in one bolt transaction, the open batch. It commits the batch after
 * 100 ms to 1 s, 10,000 writes or 4 MiB. Bolt writes a commit in the background while the next
 * batch is already open, so neither reads nor writes wait for a commit.
 *
 * Reads use the open batch, too, and therefore see changes that are not on the disk yet. etcd keeps
 * a separate read buffer for that purpose.
 *
 * The danger of batching is a commit that contains half of a log entry, or an entry without the
 * consistent index that marks it as applied. After a crash, the member would then skip a part of
 * the entry, or apply the entry twice. These invariants prevent that:
 *
 * - Writes that are made synchronously, with no `await` between them, go into the same commit.
 * - So do all writes between `beginLongChange` and its end, though they take several event loop
 *   iterations. No commit, snapshot or hash includes only a part of them.
 * - The hook of `setBeforeCommit` runs right before each commit, and writes into the same batch.
 * - Only one commit runs at a time. Changes made meanwhile are part of the next commit. Their
 *   number is limited only if the writer waits for `whenWritable` between its writes.
 * - After a failed commit, all writes are rejected. `failed` has the reason, and `onFailure` has
 *   been called once.
 *
 * The backend connects four parts: the `OpenBatch` is the transaction, the `Committer` decides when
 * it is committed, `PinnedReads` tracks the read transactions of snapshots and hashes, and the
 * `Defragmenter` rewrites the file while reads and writes continue.
 */
import type { BucketTable } from "../../../base/collections/bucket-table.ts";
import { describeError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { Disk, DiskFile } from "../../../base/platform/disk.ts";
import type { Log } from "../../../base/platform/log.ts";
import type { KeyPositionCache } from "../../bolt/key-position-cache.ts";
import type { KnownDamage } from "../../bolt/known-damage.ts";
import type {
  BoltBucket,
  BoltDatabase,
  BoltEngine,
  BoltRead,
  PruneDecider,
  KeyValueVisitor,
} from "./bolt-interface.ts";
import { type CommitOptions, Committer, type CommitterOwner } from "./committer.ts";
import { hashDatabase } from "../hashes/database-hash.ts";
import type { DefragmentationLimits } from "./defragmentation.ts";
import { defragmentationPath, Defragmenter, type RecordedRead } from "./defragmenter.ts";
import { BackendError } from "../errors.ts";
import { META_BUCKET } from "./meta-keys.ts";
import { MissedChanges } from "./missed-changes.ts";
import { OpenBatch, SEQUENTIAL_FILL } from "./open-batch.ts";
import { PinnedReads } from "./pinned-reads.ts";

/** The buckets of etcd's `db`. `docs/internals/formats/db.md` describes what they contain. */
export const BUCKETS = {
  key: "key",
  meta: META_BUCKET,
  lease: "lease",
  alarm: "alarm",
  cluster: "cluster",
  members: "members",
  membersRemoved: "members_removed",
  auth: "auth",
  authUsers: "authUsers",
  authRoles: "authRoles",
} as const;

/** Reads and writes the buckets of the open batch. */
export interface BucketWriter extends BucketTable {
  createBucket(bucket: string): void;
}

export interface BackendDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
}

export interface BackendOptions extends CommitOptions {
  /** Opens and copies bolt files. */
  readonly engine: BoltEngine;
  readonly defragmentation?: DefragmentationLimits;
  /** The initial value of `Backend.onFailure`. */
  readonly onFailure?: (error: BackendError) => void;
}

/** Encodes a value into memory that the caller has reserved after asking for the value's size. */
export interface InPlaceEncoder<Value> {
  size(value: Value): number;
  /**
   * Writes the value into `bytes` from `start` on, where `size(value)` bytes are free. The backend
   * ignores the result.
   */
  write(bytes: Uint8Array, start: number, value: Value): number;
}

/** A consistent image of the whole file. Bolt does not reuse its pages until `end` is called. */
export interface BackendSnapshot {
  readonly sizeBytes: number;
  /**
   * Streams the image in chunks.
   *
   * @param scratch a buffer to reuse. A chunk is then valid only until the next chunk is requested
   */
  pages(scratch?: Uint8Array): AsyncIterable<Uint8Array>;
  end(): void;
}

/**
 * The heap memory that a row (a key of a bucket with its value) of a changed page occupies until
 * the commit, for the views of its key and of its value. For a tiny row, that is several times the
 * row's own size.
 */
const ROW_HEAP_BYTES = 256;

/** The value of `diskWrite` while commits wait for the final writes of a defragmentation. */
const DEFRAGMENTATION_WRITE = -1;

export class Backend implements BucketWriter {
  readonly path: string;
  /** Called once, when a commit fails. */
  onFailure: (error: BackendError) => void;

  readonly #dependencies: BackendDependencies;
  readonly #batch: OpenBatch;
  readonly #committer: Committer;
  readonly #pinnedReads: PinnedReads;
  readonly #defragmenter: Defragmenter;

  #beforeCommit: (write: BucketWriter) => void = () => undefined;
  /** While a defragmentation runs, this records the changes that its copy does not have yet. */
  #missedChanges: MissedChanges | undefined;
  #isClosed = false;
  #putCount = 0;
  #putBytes = 0;

  private constructor(
    dependencies: BackendDependencies,
    path: string,
    options: BackendOptions,
    database: BoltDatabase,
  ) {
    this.path = path;
    this.onFailure = options.onFailure ?? (() => undefined);
    this.#dependencies = dependencies;
    this.#batch = new OpenBatch(database, BUCKETS.key);
    const owner: CommitterOwner = {
      path,
      beforeCommit: () => this.#beforeCommit(this),
      onFailure: (error) => this.onFailure(error),
    };
    this.#committer = new Committer(dependencies.clock, this.#batch, owner, options);
    this.#pinnedReads = new PinnedReads(dependencies.log);
    this.#defragmenter = new Defragmenter(dependencies, options);
  }

  /**
   * Opens `db`, or creates it if it is missing. Also removes the temporary file that an interrupted
   * defragmentation may have left.
   *
   * @param firstEngine opens the file now, and may have options that must apply only once. The
   *   files that defragmentations create later are always opened by `options.engine`
   */
  static async open(
    dependencies: BackendDependencies,
    path: string,
    options: BackendOptions,
    firstEngine: Pick<BoltEngine, "open"> = options.engine,
  ): Promise<Backend> {
    const { disk } = dependencies;
    const temporaryPath = defragmentationPath(path);
    const leftover = await disk.stat(temporaryPath);
    if (leftover !== undefined) await disk.removeFile(temporaryPath);

    const database = await firstEngine.open(dependencies, path);
    return new Backend(dependencies, path, options, database);
  }

  /**
   * Resolves when the state that `open` has found is durable. An earlier process may have left that
   * state only in the kernel's cache, so until then nothing may depend on it or send it to others.
   */
  makeDurable(): Promise<void> {
    return this.#batch.database.makeDurable();
  }

  // ---- sizes and statistics ----

  /** The size of the file. */
  get sizeBytes(): number {
    return this.#batch.database.sizeBytes;
  }

  /** The bytes of the file that are in use. The rest is free for new pages. */
  get sizeInUseBytes(): number {
    const { database } = this.#batch;
    return database.sizeBytes - database.freeBytes;
  }

  /**
   * The bytes that hold the data of the last commit. Unlike `sizeInUseBytes`, this leaves out freed
   * pages that cannot be reused yet because an earlier state still refers to them.
   */
  get dataBytes(): number {
    return this.sizeInUseBytes - (this.#batch.database.pendingBytes ?? 0);
  }

  /** The damage that has been seen in `db`. After a defragmentation, this is another object. */
  get damage(): KnownDamage {
    return this.#batch.database.damage;
  }

  get isDefragmenting(): boolean {
    return this.#defragmenter.isRunning;
  }

  /**
   * The number of open read transactions. Each running snapshot or hash has its own transaction,
   * and the open batch, which all reads of keys share, counts as one more.
   */
  get openReadCount(): number {
    return 1 + this.#pinnedReads.count;
  }

  /** Why writes are rejected, after a failed commit or `abandon`. Otherwise it is undefined. */
  get failed(): BackendError | undefined {
    return this.#committer.failure;
  }

  /** The number of writes since the last commit began. */
  get pendingWrites(): number {
    return this.#batch.writeCount;
  }

  /** The bytes of the keys and values that were put since the last commit began. */
  get pendingBytes(): number {
    return this.#batch.putBytes;
  }

  /**
   * Identifies the disk write that commits are waiting for, or is undefined if they wait for none.
   * The number changes whenever a write completes, so an unchanged number reveals a stalled disk.
   * All final writes of a defragmentation count as one write, `DEFRAGMENTATION_WRITE`.
   */
  get diskWrite(): number | undefined {
    return this.#committer.isSuspended ? DEFRAGMENTATION_WRITE : this.#batch.database.pendingWrite;
  }

  /** Like `diskWrite`, but identifies the oldest disk read that runs in the background. */
  get diskRead(): number | undefined {
    return this.#batch.database.pendingRead;
  }

  /** The number of durable commits since `open`. */
  get commits(): number {
    return this.#committer.commitCount;
  }

  /** The number of puts since `open`, in all buckets. */
  get puts(): number {
    return this.#putCount;
  }

  /** The bytes of the keys and values of all puts since `open`. */
  get putBytes(): number {
    return this.#putBytes;
  }

  // ---- reads: they see the open batch, and treat a missing bucket as empty ----

  get(bucket: string, key: Uint8Array): Uint8Array | undefined {
    return this.#batch.bucket(bucket)?.get(key);
  }

  /**
   * Like `get`, but faster for keys that are read in ascending order.
   *
   * @param isReadOnce whether the value is unlikely to be read again, and so not worth caching
   */
  getNear(bucket: string, key: Uint8Array, isReadOnce = false): Uint8Array | undefined {
    return this.#batch.bucket(bucket)?.getNear(key, isReadOnce);
  }

  /**
   * Like `get`, for a key that exists and whose value never changes. It is faster if the key has
   * been read before with the same `cacheSlot`. See `BoltBucket.getUnchanging`.
   */
  getUnchanging(
    bucket: string,
    key: Uint8Array,
    cacheSlot: number,
    positions: KeyPositionCache,
  ): Uint8Array | undefined {
    return this.#batch.bucket(bucket)?.getUnchanging(key, cacheSlot, positions);
  }

  /**
   * Reads the values of many keys; see `BoltBucket.visitValues`. If the bucket is missing, neither
   * callback is called.
   */
  visitValues(
    bucket: string,
    nextKey: () => Uint8Array | undefined,
    visit: (value: Uint8Array | undefined) => void,
  ): void {
    this.#batch.bucket(bucket)?.visitValues(nextKey, visit);
  }

  /**
   * The term in which a restored cluster holds its first election, or 0 if it simply uses the next
   * term. Some clients reject a cluster whose term has fallen, so a restored cluster that may have
   * its old ID continues above its old term. A restore stores the term as the sequence number of
   * the bucket `meta`, so that the log, the keys and the hash are the same as after a restore by
   * etcdutl.
   */
  get restoredTerm(): number {
    return this.#batch.bucket(BUCKETS.meta)?.sequence ?? 0;
  }

  /**
   * Whether reads of the file have been slow lately. If so, a reader of many values should `fetch`
   * them first.
   */
  get isCold(): boolean {
    return this.#batch.database.isCold === true;
  }

  /** Loads pages in the background that reads of these keys will need. See `BoltBucket.fetch`. */
  fetch(bucket: string, keys: Iterable<Uint8Array>): Promise<void> | undefined {
    return this.#batch.bucket(bucket)?.fetch?.(keys);
  }

  /**
   * Reads the pages that a put or a deletion of this key will need. A writer runs this as a
   * non-blocking read (`bolt/page-miss.ts`), so that it waits for the disk before its first change.
   * Small buckets and appended keys need no such call, because their pages stay in memory.
   */
  prepare(bucket: string, key: Uint8Array): void {
    this.#batch.bucket(bucket)?.prepare?.(key);
  }

  /** Returns all keys of a bucket, in order. */
  keys(bucket: string): Uint8Array[] {
    const keys: Uint8Array[] = [];
    this.forEach(bucket, undefined, undefined, (key) => {
      keys.push(key);
    });
    return keys;
  }

  /**
   * Calls `visit` for each key in `[from, to)`, in order, until it returns false. The bucket must
   * not be changed meanwhile.
   */
  forEach(
    bucket: string,
    from: Uint8Array | undefined,
    to: Uint8Array | undefined,
    visit: (key: Uint8Array, value: Uint8Array) => boolean | void,
  ): void {
    this.#batch.bucket(bucket)?.forEach(from, to, visit);
  }

  /** Like `forEach` without an end, but passes offsets instead of creating views. */
  forEachInPlace(bucket: string, from: Uint8Array, visit: KeyValueVisitor): void {
    this.#batch.bucket(bucket)?.forEachInPlace(from, visit);
  }

  /**
   * Like `forEachInPlace`, but the bytes are only borrowed, so `visit` must copy what it keeps. See
   * `BoltBucket.forEachLent`.
   */
  forEachLent(
    bucket: string,
    from: Uint8Array,
    visit: KeyValueVisitor,
    onLeafEnd?: () => void,
  ): void {
    this.#batch.bucket(bucket)?.forEachLent(from, visit, onLeafEnd);
  }

  /**
   * Returns a bucket for `scanBucket` that stays usable across commits. Each step of the scan sees
   * what has been written until then.
   */
  reader(bucket: string): Pick<BoltBucket, "forEachLent"> {
    return {
      forEachLent: (from, visit, onLeafEnd) => this.forEachLent(bucket, from, visit, onLeafEnd),
    };
  }

  // ---- writes ----

  /** Copies a key and its value into the open batch. Creates the bucket if it is missing. */
  put(bucket: string, key: Uint8Array, value: Uint8Array): void {
    this.#assertUsable();
    this.#ensureBucket(bucket).put(key, value);
    this.#missedChanges?.recordPut(bucket, key, value);
    this.#recordPut(key.length + value.length);
  }

  /** Like `put`, but encodes the value directly into the batch's memory, which saves a copy. */
  putEncoded<Value>(
    bucket: string,
    key: Uint8Array,
    value: Value,
    encoder: InPlaceEncoder<Value>,
  ): void {
    this.#assertUsable();
    const bytes = this.#ensureBucket(bucket).reserve(key, encoder.size(value));
    encoder.write(bytes, 0, value);
    this.#missedChanges?.recordPut(bucket, key, bytes);
    this.#recordPut(key.length + bytes.length);
  }

  /** Deletes a key, and returns whether it existed. */
  delete(bucket: string, key: Uint8Array): boolean {
    this.#assertUsable();
    const existed = this.#batch.bucket(bucket)?.delete(key) ?? false;
    this.#missedChanges?.recordDelete(bucket, key);
    this.#recordWrite();
    return existed;
  }

  /**
   * Walks the keys in `[from, to)` in order, and deletes the keys for which `decide` says so.
   *
   * @param onLeafEnd called after the keys of each leaf. Their bytes are valid only until it
   *   returns
   * @returns the key at which `decide` or an uncached page has stopped the walk, or undefined if
   *   the walk has reached its end
   */
  prune(
    bucket: string,
    from: Uint8Array,
    to: Uint8Array,
    decide: PruneDecider,
    onLeafEnd?: () => void,
  ): Uint8Array | undefined {
    this.#assertUsable();
    const batch = this.#batch;
    const writeCountBefore = batch.writeCount;
    let walkedBytes = 0;

    const decideAndCount: PruneDecider = (key, keyStart, keyEnd, value, valueStart, valueEnd) => {
      const action = decide(key, keyStart, keyEnd, value, valueStart, valueEnd);
      if (action !== "stop") {
        walkedBytes += keyEnd - keyStart + (valueEnd - valueStart) + ROW_HEAP_BYTES;
      }
      if (action === "delete") {
        this.#missedChanges?.recordDelete(bucket, key.subarray(keyStart, keyEnd));
        batch.writeCount++;
      }
      return action;
    };
    const nextKey = batch.bucket(bucket)?.pruneLent(from, to, decideAndCount, onLeafEnd);

    if (batch.writeCount > writeCountBefore) {
      // The size of the kept rows is included. Deleting even a small row keeps its whole page in
      // memory until the commit, and that page may also hold large rows.
      batch.prunedBytes += walkedBytes;
      this.#committer.schedule();
    }
    return nextKey;
  }

  /** Creates a bucket, unless it exists. */
  createBucket(bucket: string): void {
    this.#assertUsable();
    if (this.#batch.bucket(bucket) !== undefined) return;
    this.#ensureBucket(bucket);
    this.#recordWrite();
  }

  /** Returns a bucket of the open batch, and creates the bucket first if it is missing. */
  #ensureBucket(name: string): BoltBucket {
    const existing = this.#batch.bucket(name);
    if (existing !== undefined) return existing;
    this.#missedChanges?.recordNewBucket(name);
    return this.#batch.createBucket(name);
  }

  #assertUsable(): void {
    const { failure } = this.#committer;
    if (failure !== undefined) throw failure;
    if (this.#isClosed) throw new BackendError("BACKEND_CLOSED", `${this.path} is closed`);
  }

  #recordPut(bytes: number): void {
    this.#putCount++;
    this.#putBytes += bytes;
    this.#batch.putBytes += bytes;
    this.#recordWrite();
  }

  #recordWrite(): void {
    this.#batch.writeCount++;
    this.#committer.schedule();
  }

  // ---- commits ----

  /**
   * Sets the hook that writes what must reach the disk together with each batch: the consistent
   * index, the term and the conf state. etcd calls this hook `OnPreCommitUnsafe`.
   */
  setBeforeCommit(hook: (write: BucketWriter) => void): void {
    this.#beforeCommit = hook;
  }

  /**
   * Commits everything that has been written so far, and resolves when it is durable. It is the
   * counterpart of etcd's `ForceCommit`. An empty batch is not committed, but the promise still
   * waits for a commit that is running.
   *
   * @throws BackendError `BACKEND_FAILED`, or `BACKEND_CLOSED` after `abandon`, as a rejection
   */
  commitNow(): Promise<void> {
    return this.#committer.commitNow();
  }

  /**
   * Begins a change that takes several event loop iterations. No commit starts until the returned
   * function is called, so the open batch and the whole change reach the disk together. There may
   * be only one long change at a time.
   */
  beginLongChange(): () => void {
    return this.#committer.beginLongChange();
  }

  /**
   * Stops all commits because the member has failed, and the open batch may contain half of a
   * change. From now on, writes, commits and snapshots fail. A running commit may still become
   * durable. The caller must still call `close`.
   */
  abandon(): void {
    this.#committer.abandon();
  }

  /**
   * Returns undefined if more may be written. Otherwise the writes of `BATCHES_QUEUED_MAX` full
   * batches are waiting for their commit, and the promise resolves when whatever blocks that commit
   * has ended, successfully or not.
   */
  whenWritable(): Promise<void> | undefined {
    return this.#committer.whenBelowLimit(this.#batch.putBytes);
  }

  /**
   * Like `whenWritable`, for a caller of `prune`. The pages that pruning has changed count only
   * here: on a slow disk, they would otherwise hold up every write.
   */
  whenPrunable(): Promise<void> | undefined {
    return this.#committer.whenBelowLimit(this.#batch.memoryBytes);
  }

  // ---- read transactions ----

  /**
   * Starts a commit, and returns an image of the file as of that commit. Its first page is
   * available when the commit is durable.
   *
   * @param prepare called right before the commit starts. The snapshot includes what `prepare`
   *   writes, and matches any state that `prepare` records
   */
  async snapshot(prepare: () => void = () => undefined): Promise<BackendSnapshot> {
    const untrackedRead = await this.#commitAndBeginRead(() => undefined, prepare);
    const read = this.#pinnedReads.track(this.#batch.database, untrackedRead);
    return {
      sizeBytes: read.sizeBytes,
      pages: (scratch) => read.copy(scratch),
      end: () => read.end(),
    };
  }

  /**
   * Starts a commit, and returns a read transaction that sees that commit, even before it is
   * durable. The caller must end the transaction.
   *
   * @param onPinned called right before the read begins. A revision that it records is exactly the
   *   revision that the read sees
   */
  async pin(onPinned: () => void): Promise<BoltRead> {
    const read = await this.#commitAndBeginRead(onPinned);
    return this.#pinnedReads.track(this.#batch.database, read);
  }

  /**
   * Computes the checksum of etcd's `Hash` call; see `hashes/database-hash.ts`.
   *
   * @param onPinned as for `pin`
   */
  hash(onPinned: () => void = () => undefined): Promise<number> {
    return hashDatabase(this.pin(onPinned), this.#dependencies.clock);
  }

  /**
   * Lets `work` check what is stored on the disk. It gets a new handle of `db`, opened by its name,
   * and a read transaction of the last durable commit. Both stay open until `work` ends.
   *
   * @returns undefined, without calling `work`, if the backend has failed or is closed, or if a
   *   defragmentation is replacing the file
   */
  async withStoredFile<Result>(
    work: (file: DiskFile, read: BoltRead) => Promise<Result>,
  ): Promise<Result | undefined> {
    const { database } = this.#batch;
    const file = await this.#dependencies.disk.open(this.path, "read");

    const mayBeAnotherFile =
      this.#isClosed || this.#committer.isSuspended || database !== this.#batch.database;
    const isReadable = !mayBeAnotherFile && this.failed === undefined;
    const read = isReadable ? database.beginRead({ durable: true }) : undefined;
    try {
      if (read === undefined) return undefined;
      return await work(file, read);
    } finally {
      read?.end();
      await file.close();
    }
  }

  /**
   * Waits until a commit may start. Then, without a pause, it calls `prepare`, starts the commit,
   * calls `onPinned` and begins the read.
   */
  async #commitAndBeginRead(
    onPinned: () => void,
    prepare: () => void = () => undefined,
  ): Promise<BoltRead> {
    const committer = this.#committer;
    while (committer.blocker !== undefined) await committer.blocker;

    prepare();
    // A failure is reported through `onFailure`.
    void committer.startCommit().catch(() => undefined);
    this.#assertUsable();
    onPinned();
    return this.#batch.database.beginRead();
  }

  // ---- defragmentation ----

  /**
   * Rewrites `db` without its free pages. Unlike etcd's `Defrag`, it lets reads and writes
   * continue.
   *
   * @throws BackendError `DEFRAGMENT_BUSY` if a defragmentation is already running.
   *   `DEFRAGMENT_FAILED` if the copy could not be made, for example on a full disk; `db` is then
   *   unchanged and stays in use. `BACKEND_FAILED` if the switch to the copy has failed
   */
  async defragment(): Promise<void> {
    this.#assertUsable();
    const committer = this.#committer;
    let endSuspension: (() => void) | undefined;
    const resume = (): void => {
      this.#missedChanges = undefined;
      endSuspension?.();
    };

    await this.#defragmenter.run(this, {
      pinAndRecord: () => this.#pinAndRecord(),
      suspendCommits: async () => {
        while (committer.blocker !== undefined) await committer.blocker;
        this.#assertUsable();
        endSuspension = committer.suspend();
      },
      longChange: () => committer.longChange,
      beforeCommit: () => this.#beforeCommit(this),
      switchTo: (database, missed) => {
        const oldDatabase = this.#batch.database;
        this.#moveBatchTo(database, missed);
        // Commits resume first, because closing a large file frees its space, which takes seconds.
        resume();
        return this.#pinnedReads.retire(oldDatabase);
      },
      fail: (cause) => committer.fail(cause),
      resume,
    });
  }

  /** Begins the read that a defragmentation copies, and records all changes from then on. */
  async #pinAndRecord(): Promise<RecordedRead> {
    const missed = new MissedChanges(BUCKETS.key, SEQUENTIAL_FILL);
    const read = await this.#commitAndBeginRead(() => {
      missed.begin(this.#batch.bucket(BUCKETS.key)?.lastKey());
      this.#missedChanges = missed;
    });
    return { read, missed };
  }

  /** Continues the open batch in a defragmented file, which lacks only the `missed` changes. */
  #moveBatchTo(database: BoltDatabase, missed: MissedChanges): void {
    // The copy has no damaged page, but it inherits a wrong page checksum.
    const damage = this.damage.current;
    if (damage?.code === "BOLT_PAGE_SUM") database.damage.suspect(damage);

    const transaction = database.beginWrite();
    missed.applyTo(transaction, this, Infinity);
    this.#batch.moveTo(database, transaction);
    if (this.#batch.writeCount > 0) this.#committer.startTimer();
  }

  // ---- closing ----

  /**
   * Commits the pending writes and then the list of free pages, and closes the file. A failed
   * backend closes without a commit.
   */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    const committer = this.#committer;
    try {
      const defragmentation = this.#defragmenter.whenEnded();
      if (defragmentation !== undefined) await defragmentation;

      while (committer.failure === undefined && this.#hasWritesToSync) await committer.commitNow();
      // After `abandon`, a commit may still be running. It does not matter whether it succeeds.
      await committer.runningCommit?.catch(() => undefined);
    } finally {
      this.#isClosed = true;
      committer.cancelTimer();
      // Writing the free list takes a commit. A backend that has committed nothing skips that, so
      // that its file stays unchanged.
      if (committer.failure === undefined && committer.commitCount > 0) await this.#writeFreeList();
      this.#batch.rollback();
      await this.#batch.database.close();
      await this.#pinnedReads.closeRetired();
    }
  }

  /**
   * Stops using the file without a commit, because another file is about to replace it. Pinned
   * reads continue, and the file is closed when the last of them ends. Writes and new pinned reads
   * fail with `BACKEND_CLOSED`.
   */
  async closeAfterReads(): Promise<void> {
    if (this.#isClosed) return;
    const defragmentation = this.#defragmenter.whenEnded();
    if (defragmentation !== undefined) await defragmentation;

    this.#isClosed = true;
    this.#committer.cancelTimer();
    this.#batch.forgetWrites();
    // A failure is reported through `onFailure`.
    await this.#committer.runningCommit?.catch(() => undefined);
    this.#batch.rollback();
    await this.#pinnedReads.retire(this.#batch.database);
  }

  /** Whether the open batch or a running commit has writes that are not durable yet. */
  get #hasWritesToSync(): boolean {
    return this.#batch.writeCount > 0 || this.#committer.runningCommit !== undefined;
  }

  /**
   * Stores the list of free pages, so that the next `open` need not search for them. All data is
   * durable by now, so a failure is only logged.
   */
  async #writeFreeList(): Promise<void> {
    try {
      await this.#batch.commitWithFreeList();
    } catch (error) {
      this.#dependencies.log.warn("failed to write the list of free pages", {
        path: this.path,
        error: describeError(error),
      });
    }
  }
}
