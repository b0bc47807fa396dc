/**
 * What the backend needs from a bolt database. `src/storage/bolt` implements these interfaces, and
 * so does a simple model in memory that tests use (`test-support/memory-bolt.ts`). The model may
 * leave out the optional members.
 *
 * A row is one key of a bucket together with its value.
 *
 * All reads are synchronous. A read that needs an uncached page blocks the event loop, unless it
 * runs as a non-blocking read, which stops with a `PageMiss` instead (`bolt/page-miss.ts`).
 */
import type { Clock } from "../../../base/platform/clock.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import type { Log } from "../../../base/platform/log.ts";
import type { KeyPositionCache } from "../../bolt/key-position-cache.ts";
import type { KnownDamage } from "../../bolt/known-damage.ts";

export interface BoltDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
}

/** Opens and copies database files. */
export interface BoltEngine {
  /** Opens a database file, or creates it if it is missing. */
  open(dependencies: BoltDependencies, path: string): Promise<BoltDatabase>;
  /**
   * Writes the state that `read` sees into a new file without free pages, and syncs that file. This
   * is bbolt's `Compact`, which has nothing to do with the compaction of revisions.
   */
  compact(
    read: BoltRead,
    dependencies: BoltDependencies,
    path: string,
    live?: LiveSource,
  ): Promise<void>;
}

/** Connects the copy of a defragmentation to its source, which is still being written to. */
export interface LiveSource {
  /** Returns the number of writes to the source so far. The copy pauses to leave time for them. */
  readonly writes: () => number;
  /**
   * The rows that have been appended to one bucket since the read began. The copy may include them.
   * `next` passes some of these rows to `add`, and returns whether it should be called again.
   */
  readonly appended: {
    readonly bucket: Uint8Array;
    readonly next: (add: (key: Uint8Array, value: Uint8Array) => void) => boolean;
  };
}

/** An open database file. */
export interface BoltDatabase {
  readonly sizeBytes: number;
  /** The size of the pages that are free for reuse. */
  readonly freeBytes: number;
  /** The size of the pages that have been freed, but cannot be reused yet. */
  readonly pendingBytes?: number;
  /**
   * Identifies the disk write that a commit is waiting for, or is undefined if no commit waits. The
   * number changes whenever a write completes.
   */
  readonly pendingWrite?: number | undefined;
  /**
   * Identifies the oldest disk read that runs in the background, or is undefined if there is none.
   * The number changes when that read completes.
   */
  readonly pendingRead?: number | undefined;
  /** Whether a read of the file has had to wait for the disk lately. */
  readonly isCold?: boolean;
  /** The damage that has been seen in the file since it was opened. */
  readonly damage: KnownDamage;

  beginWrite(): BoltWrite;
  /**
   * Begins a read that sees the last transaction whose `commit` has been called. With `durable`, it
   * sees the last transaction whose commit has become durable.
   */
  beginRead(options?: { readonly durable?: boolean }): BoltRead;
  /**
   * Resolves when the state in which the file was opened is durable, even if an earlier process had
   * failed to sync it. The first commit ensures this as well.
   */
  makeDurable(): Promise<void>;
  close(): Promise<void>;
}

/** A write transaction. */
export interface BoltWrite {
  bucket(name: Uint8Array): BoltBucket | undefined;
  createBucketIfNotExists(name: Uint8Array): BoltBucket;
  /**
   * Commits the transaction, and resolves when it is durable. Unlike in bbolt, the next write
   * transaction may begin as soon as this call returns.
   *
   * @param options with `freeList`, the commit also writes the list of free pages, so that the next
   *   `open` need not search for them. That is meant for the last commit before a file is closed
   */
  commit(options?: { readonly freeList?: boolean }): Promise<void>;
  rollback(): void;
}

/** A read transaction. It sees the same state until `end`, whatever is committed meanwhile. */
export interface BoltRead {
  /** The size of the file in that state. */
  readonly sizeBytes: number;
  bucket(name: Uint8Array): BoltBucket | undefined;
  /** Returns the names of the top-level buckets, in order. */
  buckets(): Iterable<Uint8Array>;
  /**
   * Streams the whole file as this read sees it, in chunks that add up to `sizeBytes`.
   *
   * @param scratch a buffer to reuse. A chunk is then valid only until the next chunk is requested
   */
  copy(scratch?: Uint8Array): AsyncIterable<Uint8Array>;
  end(): void;
}

/** A bucket within one transaction: a map from keys to values, sorted by key. */
export interface BoltBucket {
  /** bbolt's counter for each bucket, which etcd neither uses nor hashes. */
  readonly sequence?: number;
  /** How full a page is made when it is split, from 0 to 1. */
  fillPercent: number;

  /** Returns a view of a key's value. The view stays valid for as long as it is referenced. */
  get(key: Uint8Array): Uint8Array | undefined;
  /**
   * Like `get`, but faster for keys that are read in ascending order.
   *
   * @param isReadOnce whether the value is unlikely to be read again, and so not worth caching
   */
  getNear(key: Uint8Array, isReadOnce?: boolean): Uint8Array | undefined;
  /**
   * Like `get`, for a key that exists and whose value never changes. It is faster for a key that
   * has been read before, because `positions` remembers where the key was found.
   *
   * @param cacheSlot the key's number in `positions`. It is 0 or more, and always the same for one
   *   key. Different keys should preferably have different numbers
   * @param positions a cache that is used only for this bucket
   */
  getUnchanging(
    key: Uint8Array,
    cacheSlot: number,
    positions: KeyPositionCache,
  ): Uint8Array | undefined;
  /**
   * Calls `visit` with the value of each key that `nextKey` returns, until `nextKey` returns
   * undefined. The value of a missing key is undefined. A value is valid only until `visit`
   * returns. If the keys ascend, each page is read only once.
   */
  visitValues(
    nextKey: () => Uint8Array | undefined,
    visit: (value: Uint8Array | undefined) => void,
  ): void;
  /**
   * Prepares `visitValues`: for each key, it loads the first uncached page on the way to that key
   * in the background. Returns undefined if all pages are cached. The promise never rejects,
   * because the later read meets the same failure.
   */
  fetch?(keys: Iterable<Uint8Array>): Promise<void> | undefined;
  /** Reads the pages that a put or a deletion of this key will need. */
  prepare?(key: Uint8Array): void;

  /** Stores copies of the key and the value. */
  put(key: Uint8Array, value: Uint8Array): void;
  /** Puts a value of `size` bytes, and returns it. The caller must fill it in synchronously. */
  reserve(key: Uint8Array, size: number): Uint8Array;
  /** Deletes a key, and returns whether it existed. */
  delete(key: Uint8Array): boolean;
  /**
   * Walks the keys in `[from, to)` in order, and deletes the keys for which `decide` says so. The
   * bytes are only lent to `decide`, as in `forEachLent`.
   *
   * @param onLeafEnd called after the keys of each leaf. Their bytes are valid only until it
   *   returns
   * @returns the key at which `decide` or an uncached page has stopped the walk, or undefined if
   *   the walk has reached its end
   */
  pruneLent(
    from: Uint8Array,
    to: Uint8Array | undefined,
    decide: PruneDecider,
    onLeafEnd?: () => void,
  ): Uint8Array | undefined;

  /** Returns a nested bucket. etcd creates none, so only a damaged `db` has any. */
  bucket?(name: Uint8Array): BoltBucket | undefined;
  /** Returns the greatest key, or undefined if the bucket is empty. */
  lastKey(): Uint8Array | undefined;
  /** Calls `visit` for each key in `[from, to)`, in order, until it returns false. */
  forEach(
    from: Uint8Array | undefined,
    to: Uint8Array | undefined,
    visit: (key: Uint8Array, value: Uint8Array) => boolean | void,
  ): void;
  /** Like `forEach` without an end, but passes offsets instead of creating views. */
  forEachInPlace(from: Uint8Array, visit: KeyValueVisitor): void;
  /**
   * Like `forEachInPlace`, but the bytes are only borrowed: the next leaf may be read into the same
   * buffer. So `visit` must copy any bytes that it needs after the next call of `onLeafEnd`.
   *
   * @param onLeafEnd called after the keys of each leaf. Their bytes are valid until it returns
   */
  forEachLent(from: Uint8Array, visit: KeyValueVisitor, onLeafEnd?: () => void): void;
}

/** What `pruneLent` does with a key: keep it, delete it, or stop the walk before it. */
export type PruneAction = "keep" | "delete" | "stop";

/** Chooses the `PruneAction` for a key. It gets the same arguments as a `KeyValueVisitor`. */
export type PruneDecider = (...keyValue: Parameters<KeyValueVisitor>) => PruneAction;

/**
 * Called with the key `keyBytes[keyStart, keyEnd)` and the value `valueBytes[valueStart,
 * valueEnd)`. It must not change these bytes. Returning false ends the walk.
 *
 * The bytes are passed with offsets because two views for each row would slow down long scans.
 */
export type KeyValueVisitor = (
  keyBytes: Uint8Array,
  keyStart: number,
  keyEnd: number,
  valueBytes: Uint8Array,
  valueStart: number,
  valueEnd: number,
) => boolean | void;
