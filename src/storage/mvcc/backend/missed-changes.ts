/**
 * Brings the copy of a defragmentation up to date. Unlike etcd, Walnut goes on writing to `db`
 * while it copies the file. The copy has only what a pinned read transaction sees, so it misses
 * every change that is made after that transaction began.
 *
 * These changes may be too many to keep in memory. But the bucket `key` is a log of revisions, so
 * nearly every change is a put after the last key of that bucket. Such puts are not recorded,
 * because they can be read from `db` later. All other changes are recorded in order: changes of
 * other buckets, and changes up to the last key that the copy has.
 *
 *     db      ══════════════ last copied key ──── is read from db later ────▶
 *     copy    ══════════════ last copied key      + the recorded changes
 *
 * Invariant: the copy with the recorded changes applied equals `db`, except for the keys of the
 * bucket `key` after the last copied key. So memory grows with what compactions delete in the
 * meantime, and not with what clients put.
 */
import { compareBytes } from "../../../base/binary/bytes.ts";
import { bytesFromLatin1 } from "../../../base/binary/text.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import { kibibytes } from "../../../base/units.ts";
import { untilRead } from "../../bolt/page-miss.ts";
import type { BoltBucket, BoltWrite, LiveSource } from "./bolt-interface.ts";

/** A put, a deletion, or the creation of a bucket. */
interface RecordedChange {
  readonly bucket: string;
  /** Undefined for the creation of a bucket. */
  readonly key: Uint8Array | undefined;
  /** Undefined unless the change is a put. */
  readonly value: Uint8Array | undefined;
}

/** Reads the current content of `db`, including changes that are not committed yet. */
export interface CurrentBuckets {
  /** Visits the keys in `[from, to)` until `visit` returns false. An undefined bound is open. */
  forEach(
    bucket: string,
    from: Uint8Array | undefined,
    to: Uint8Array | undefined,
    visit: (key: Uint8Array, value: Uint8Array) => boolean | void,
  ): void;
}

/** A step of `appendedKeySource` ends with the key that brings it to this size. */
const STEP_BYTES = kibibytes(64);

/**
 * `appendedKeySource` goes on only while it copies keys this many times as fast as clients put
 * them, so that it is certain to end.
 */
const COPY_SPEEDUP_MIN = 2;
/**
 * Clients may make this many more puts than `COPY_SPEEDUP_MIN` allows, so that a few slow first
 * steps do not end `appendedKeySource`.
 */
const TOLERATED_PUTS = 10_000;

export class MissedChanges {
  readonly #appendOnlyBucket: string;
  readonly #fillPercent: number;
  /** The last key of the append-only bucket that the copy has. Undefined if it has no key. */
  #lastCopiedKey: Uint8Array | undefined;
  /** The recorded changes, oldest first. */
  #changes: RecordedChange[] = [];
  /** How many of `#changes` have been applied to the copy. */
  #appliedCount = 0;

  /**
   * @param appendOnlyBucket the bucket whose new keys sort after all its existing keys, which is
   *   `key`
   * @param fillPercent how full the pages of that bucket become in the copy
   */
  constructor(appendOnlyBucket: string, fillPercent: number) {
    this.#appendOnlyBucket = appendOnlyBucket;
    this.#fillPercent = fillPercent;
  }

  /**
   * Marks where the copy ends. Call it in the event loop iteration that pins the read transaction.
   *
   * @param lastKey the last key of the append-only bucket at that time
   */
  begin(lastKey: Uint8Array | undefined): void {
    this.#lastCopiedKey = lastKey?.slice();
  }

  /** Records that a bucket was created in `db`. */
  recordNewBucket(bucket: string): void {
    this.#changes.push({ bucket, key: undefined, value: undefined });
  }

  /** Records a put to `db`, unless the key will be read from `db` later. */
  recordPut(bucket: string, key: Uint8Array, value: Uint8Array): void {
    if (this.#isReadLater(bucket, key)) return;
    this.#changes.push({ bucket, key: key.slice(), value: value.slice() });
  }

  /** Records a deletion from `db`, unless the copy has not reached the key yet. */
  recordDelete(bucket: string, key: Uint8Array): void {
    if (this.#isReadLater(bucket, key)) return;
    this.#changes.push({ bucket, key: key.slice(), value: undefined });
  }

  /**
   * Returns a source of the appended keys, from which the copy can take them while its file is
   * still being written. The source ends when the copy has all keys, or is too slow to catch up.
   *
   * @param countPuts returns the number of puts to `db` so far
   */
  appendedKeySource(current: CurrentBuckets, countPuts: () => number): LiveSource["appended"] {
    let putCountAtStart: number | undefined;
    let copiedCount = 0;
    return {
      bucket: bytesFromLatin1(this.#appendOnlyBucket),
      next: (add) => {
        putCountAtStart ??= countPuts();
        let bytes = 0;
        copiedCount += this.#takeAppendedKeys(current, (key, value) => {
          add(key, value);
          bytes += key.length + value.length;
          return bytes < STEP_BYTES;
        });

        const hasCopiedAll = bytes < STEP_BYTES;
        if (hasCopiedAll) return false;
        const newPutCount = countPuts() - putCountAtStart;
        return newPutCount <= copiedCount / COPY_SPEEDUP_MIN + TOLERATED_PUTS;
      },
    };
  }

  /**
   * Fetches the pages that applying the next `changesMax` changes needs: pages of the copy for the
   * recorded changes, and pages of `db` for the appended keys. At an uncached page, `untilRead`
   * waits for the disk without blocking, and then calls its function again (`bolt/page-miss.ts`).
   */
  *prefetch(copy: BoltWrite, current: CurrentBuckets, changesMax: number): CooperativeTask<void> {
    const nextChanges = this.#changes.slice(this.#appliedCount, this.#appliedCount + changesMax);
    for (const { bucket, key } of nextChanges) {
      if (key === undefined) continue;
      yield* untilRead(() => copy.bucket(bytesFromLatin1(bucket))?.prepare?.(key));
    }

    // After a wait for a page, the traversal continues behind the last key that it has visited.
    let lastVisitedKey = this.#lastCopiedKey;
    let keysLeft = changesMax;
    const visit = (key: Uint8Array): boolean => {
      lastVisitedKey = key;
      keysLeft--;
      return keysLeft > 0;
    };
    yield* untilRead(() =>
      current.forEach(this.#appendOnlyBucket, keyAfter(lastVisitedKey), undefined, visit),
    );
  }

  /**
   * Applies at most `changesMax` changes to the copy: first recorded changes, then appended keys.
   *
   * @returns the number of applied changes. Fewer than `changesMax` mean that the copy is complete.
   */
  applyTo(copy: BoltWrite, current: CurrentBuckets, changesMax: number): number {
    let count = 0;
    while (count < changesMax && this.#appliedCount < this.#changes.length) {
      const change = this.#changes[this.#appliedCount]!;
      this.#appliedCount++;
      this.#applyRecordedChange(copy, change);
      count++;
    }
    if (this.#appliedCount === this.#changes.length) {
      this.#changes = [];
      this.#appliedCount = 0;
    }

    if (count === changesMax) return count;
    return count + this.#copyAppendedKeys(copy, current, changesMax - count);
  }

  #applyRecordedChange(copy: BoltWrite, { bucket, key, value }: RecordedChange): void {
    const target = this.#openOrCreateBucket(copy, bucket);
    if (key === undefined) return;
    if (value === undefined) {
      target.delete(key);
    } else {
      target.put(key, value);
    }
  }

  /** Copies at most `keysMax` appended keys from `db`, and returns their number. */
  #copyAppendedKeys(copy: BoltWrite, current: CurrentBuckets, keysMax: number): number {
    const target = this.#openOrCreateBucket(copy, this.#appendOnlyBucket);
    let keysLeft = keysMax;
    return this.#takeAppendedKeys(current, (key, value) => {
      target.put(key, value);
      keysLeft--;
      return keysLeft > 0;
    });
  }

  /**
   * Passes the keys after `#lastCopiedKey` to `take` until it returns false, and counts them as
   * copied. Returns their number.
   */
  #takeAppendedKeys(
    current: CurrentBuckets,
    take: (key: Uint8Array, value: Uint8Array) => boolean,
  ): number {
    let count = 0;
    const firstKey = keyAfter(this.#lastCopiedKey);
    current.forEach(this.#appendOnlyBucket, firstKey, undefined, (key, value) => {
      this.#lastCopiedKey = key;
      count++;
      return take(key, value);
    });
    return count;
  }

  #openOrCreateBucket(copy: BoltWrite, bucket: string): BoltBucket {
    const target = copy.createBucketIfNotExists(bytesFromLatin1(bucket));
    if (bucket === this.#appendOnlyBucket) target.fillPercent = this.#fillPercent;
    return target;
  }

  /** Whether a key is in the part of the append-only bucket that the copy has not reached yet. */
  #isReadLater(bucket: string, key: Uint8Array): boolean {
    if (bucket !== this.#appendOnlyBucket) return false;
    return this.#lastCopiedKey === undefined || compareBytes(key, this.#lastCopiedKey) > 0;
  }
}

/** Returns the smallest key after `key`, by appending a zero byte. Passes undefined through. */
function keyAfter(key: Uint8Array | undefined): Uint8Array | undefined {
  if (key === undefined) return undefined;
  const nextKey = new Uint8Array(key.length + 1);
  nextKey.set(key);
  return nextKey;
}
