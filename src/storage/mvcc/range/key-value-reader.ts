/**
 * Reads a few key-values from the store synchronously. Each read finds a key's revision in the key
 * index, and then gets the row of that revision from the bucket `key`. `range-reader.ts` reads
 * ranges of any size. A parameter or variable named `row` is a row of the key index, not of the
 * bucket.
 *
 * Most methods return a key-value as `db` stores it, which is an encoded `KeyValue`. A response has
 * the same encoding, so those bytes can be sent without being decoded.
 */
import { SLICE_MS_MAX } from "../../../base/limits.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import { DiskError } from "../../../base/platform/disk-error.ts";
import { decodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import { KeyPositionCache } from "../../bolt/key-position-cache.ts";
import { tryNonBlocking, PageMiss, untilRead } from "../../bolt/page-miss.ts";
import { BUCKETS, type Backend } from "../backend/backend.ts";
import { corruptRowError } from "../errors.ts";
import { type KeyIndex, type TextKeyRange, NO_ROW } from "../key-index/key-index.ts";
import { isKeyValueOf } from "./checked-key-value.ts";
import type { RangeOptions, RangeResult } from "../read-view.ts";
import { REVISION_BYTES, writeRevision } from "../revisions/revision.ts";

/** The key-values of a range, in the form in which `db` stores them. */
export interface StoredKeyValues {
  /**
   * Encoded `KeyValue`s, in the order of their keys. The views stay valid for as long as they are
   * referenced.
   */
  readonly keyValues: readonly Uint8Array[];
  /** The number of keys in the range, regardless of the limit. */
  readonly count: number;
}

/**
 * `readSmallRange` returns at most this many keys and bytes, which take a few milliseconds to
 * encode. `small-range.ts` is a different shortcut, with lower limits.
 */
const SMALL_RANGE_KEYS_MAX = 2_000;
const SMALL_RANGE_BYTES_MAX = 1024 * 1024;

/** The clock is read this often, because each key may be on a page that has to be loaded. */
const KEYS_PER_CLOCK_READING = 2;

/** After this many keys, the size of the whole range is estimated from the keys read so far. */
const SAMPLE_KEYS = 16;

export class KeyValueReader {
  readonly #index: KeyIndex;
  readonly #backend: Backend;
  readonly #clock: Clock;
  /** Remembers, by the key's row in the index, where `db` has the newest key-value of a key. */
  readonly #keyPositions = new KeyPositionCache();
  /** The buffer for the revision that is looked up, reused so that a read allocates no key. */
  readonly #revisionScratch = new Uint8Array(REVISION_BYTES);

  constructor(index: KeyIndex, backend: Backend, clock: Clock) {
    this.#index = index;
    this.#backend = backend;
    this.#clock = clock;
  }

  /** Returns the newest key-value of the key `bytes[start, end)`, if that key exists. */
  readNewest(bytes: Uint8Array, start: number, end: number): Uint8Array | undefined {
    const index = this.#index;
    const row = index.find(bytes, start, end);
    if (row === NO_ROW || !index.isLive(row)) return undefined;

    const main = index.mainOf(row);
    const sub = index.subOf(row);
    const revisionKey = this.#revisionScratch;
    writeRevision(revisionKey, main, sub);
    const stored = this.#backend.getUnchanging(BUCKETS.key, revisionKey, row, this.#keyPositions);
    if (stored === undefined) throw this.#missingRowError(main, sub);
    this.#checkKey(stored, row, main, sub);
    return stored;
  }

  /**
   * Returns the key-value that a key had just before `revision`, if the key existed then.
   *
   * @param isReadOnce whether the row's page is unlikely to be needed again
   */
  readBefore(key: string, revision: number, isReadOnce: boolean): Uint8Array | undefined {
    let stored: Uint8Array | undefined;
    this.#index.visitAt({ key, end: undefined }, revision - 1, (row, main, sub) => {
      stored = this.#readRow(main, sub, isReadOnce);
      this.#checkKey(stored, row, main, sub);
      return false;
    });
    return stored;
  }

  /**
   * Reads the newest key-values of a range, if that is quick. It gives up and returns undefined if
   * the range has too many keys or bytes, takes half of `SLICE_MS_MAX`, or needs an uncached page.
   *
   * @param limit the most key-values to return, or 0 for all
   */
  readSmallRange(
    range: TextKeyRange,
    currentRevision: number,
    limit: number,
  ): StoredKeyValues | undefined {
    const count = this.#index.countAt(range, currentRevision, true);
    const wantedCount = limit > 0 && limit < count ? limit : count;
    if (wantedCount > SMALL_RANGE_KEYS_MAX) return undefined;

    const keyValues: Uint8Array[] = [];
    let bytes = 0;
    const deadline = this.#clock.now() + SLICE_MS_MAX / 2;
    const collect = (row: number, main: number, sub: number): boolean => {
      const stored = this.#readRow(main, sub, false);
      this.#checkKey(stored, row, main, sub);
      bytes += stored.length;
      if (bytes > SMALL_RANGE_BYTES_MAX) return false;

      // At this point, `bytes` includes one key-value more than `keyValues` has.
      const isEstimateTooLarge =
        keyValues.length === SAMPLE_KEYS &&
        bytes * wantedCount > SMALL_RANGE_BYTES_MAX * (SAMPLE_KEYS + 1);
      if (isEstimateTooLarge) return false;

      keyValues.push(stored);
      if (keyValues.length >= wantedCount) return false;
      return keyValues.length % KEYS_PER_CLOCK_READING !== 0 || this.#clock.now() < deadline;
    };

    if (wantedCount > 0) {
      const result = tryNonBlocking(() => this.#index.visitAt(range, currentRevision, collect));
      if (result instanceof PageMiss) return undefined;
    }
    if (keyValues.length < wantedCount) return undefined;
    return { keyValues, count };
  }

  /**
   * Reads and decodes a range at `revision`, which the caller has checked. `options.revision` is
   * ignored. It is the counterpart of etcd's `rangeKeys`.
   */
  decodeRange(
    range: TextKeyRange,
    revision: number,
    currentRevision: number,
    options: RangeOptions,
  ): RangeResult {
    const index = this.#index;
    const isNewest = revision === currentRevision;
    if (options.countOnly === true) {
      const count = index.countAt(range, revision, isNewest);
      return { kvs: [], count, revision: currentRevision };
    }

    // A limit of 0 means no limit, because `kvs.length` never equals it after a push.
    const limit = options.limit ?? 0;
    const kvs: KeyValue[] = [];
    index.visitAt(range, revision, (_row, main, sub) => {
      kvs.push(decodeKeyValue(this.#readRow(main, sub, false)));
      return kvs.length !== limit;
    });

    const mayHaveMoreKeys = limit > 0 && kvs.length === limit && range.end !== undefined;
    const count = mayHaveMoreKeys ? index.countAt(range, revision, isNewest) : kvs.length;
    return { kvs, count, revision: currentRevision };
  }

  /**
   * Waits until the newest key-value of a key can be read without the disk. `untilRead` pauses the
   * task while an uncached page is fetched (`bolt/page-miss.ts`). `Store.fetchKeyValue` says when
   * this is needed.
   */
  *fetchNewest(key: Uint8Array): CooperativeTask<void> {
    const index = this.#index;
    const row = index.find(key);
    if (row === NO_ROW || !index.isLive(row)) return;

    const main = index.mainOf(row);
    const sub = index.subOf(row);
    try {
      yield* untilRead(() => this.#readRow(main, sub, true));
    } catch (error) {
      // A disk error is thrown now, because a second read could succeed and hide it. Corruption can
      // be ignored here: whoever reads the key-value finds it again.
      if (error instanceof DiskError) throw error;
    }
    yield;
  }

  /**
   * Reads the row of a revision. This is fastest if the row is near the row that was read last.
   *
   * @param isReadOnce whether the row's page is unlikely to be needed again, and so not worth
   *   caching
   */
  #readRow(main: number, sub: number, isReadOnce: boolean): Uint8Array {
    writeRevision(this.#revisionScratch, main, sub);
    const stored = this.#backend.getNear(BUCKETS.key, this.#revisionScratch, isReadOnce);
    if (stored === undefined) throw this.#missingRowError(main, sub);
    return stored;
  }

  /** A key-value is sent without being decoded, so this checks at least that it has the right key. */
  #checkKey(stored: Uint8Array, row: number, main: number, sub: number): void {
    if (isKeyValueOf(this.#index, row, stored)) return;
    const finding = "does not belong to the key that the index has for it";
    throw corruptRowError(this.#backend.path, main, sub, finding);
  }

  #missingRowError(main: number, sub: number): Error {
    return corruptRowError(this.#backend.path, main, sub, "is missing");
  }
}
