/**
 * Computes the key count and `HashKV` of a `db` or a snapshot that no member is running on.
 *
 * A `Store` writes to its file when it opens it, and resumes an interrupted compaction. A
 * `ClosedStore` only needs a read transaction, and gives the results that such a `Store` would
 * give.
 */
import { bytesFromLatin1 } from "../../../base/binary/text.ts";
import type { Allocate } from "../../../base/collections/allocate.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import { runInSlices } from "../../../base/platform/slices.ts";
import { StoredKeyValue } from "../../../base/proto/fast/stored-key-value.ts";
import { BUCKETS } from "../backend/backend.ts";
import type { BoltRead, KeyValueVisitor } from "../backend/bolt-interface.ts";
import { scanBucket } from "../backend/bucket-scan.ts";
import { readCompactionMarks } from "../compaction/compaction-marks.ts";
import { checkHashedRevision, HistoryHasher } from "./history-hash.ts";
import { KeyIndex, type ScanPosition } from "../key-index/key-index.ts";
import { RevisionSet } from "../revisions/revision-set.ts";
import { FIRST_REVISION, isTombstoneKey, mainOf, subOf } from "../revisions/revision.ts";
import { readStoredRevision } from "../revisions/stored-revision.ts";

/** The result of `HashKV` on a closed store. */
export interface HistoryHash {
  readonly hash: number;
  /** The last revision that the hash covers. */
  readonly revision: number;
  /** The compact revision, or -1 if there has been no compaction. */
  readonly compactRevision: number;
}

export class ClosedStore {
  readonly #clock: Clock;
  readonly #read: BoltRead;
  readonly #index: KeyIndex;
  #revision = FIRST_REVISION;
  #compactRevision = -1;

  private constructor(clock: Clock, read: BoltRead, allocate: Allocate | undefined) {
    this.#clock = clock;
    this.#read = read;
    this.#index = new KeyIndex(allocate);
  }

  /**
   * Builds the key index from a read transaction, which must stay open while the store is used.
   *
   * @param path the file's path, for error messages
   * @param allocate provides the memory of the key index
   * @throws MvccError `MVCC_CORRUPT`
   */
  static async read(
    clock: Clock,
    read: BoltRead,
    path: string,
    allocate?: Allocate,
  ): Promise<ClosedStore> {
    const store = new ClosedStore(clock, read, allocate);
    await store.#restore(path);
    return store;
  }

  /** The number of keys that exist at the newest revision. */
  get keyCount(): number {
    return this.#index.liveCount;
  }

  /**
   * Computes the hash that a member would report after starting on this file.
   *
   * @param requested 0 means the current revision
   * @throws MvccError `MVCC_COMPACTED`, `MVCC_FUTURE_REVISION`
   */
  async hashKv(requested: number): Promise<HistoryHash> {
    const compactRevision = this.#compactRevision;
    checkHashedRevision(requested, { revision: this.#revision, compactRevision });

    const revision = requested === 0 ? this.#revision : requested;
    const keep = this.#collectCoveredRevisions(revision);
    const hasher = new HistoryHasher(compactRevision, revision, keep);
    await this.#scanKeyBucket(hasher.add, hasher.flush);
    return { hash: hasher.hash, revision, compactRevision };
  }

  /**
   * Returns the `keep` set for a `HistoryHasher`, by the same rule as a running store
   * (`history-hash.ts`). Up to the compact revision, the hash covers only the revisions in that
   * set. Returns undefined if nothing has been compacted.
   */
  #collectCoveredRevisions(revision: number): RevisionSet | undefined {
    if (this.#compactRevision <= 0) return undefined;
    const keep = new RevisionSet();
    this.#collectVisible(revision, keep);
    if (keep.size === 0) this.#collectVisible(this.#compactRevision, keep);
    return keep;
  }

  /** Adds to `keep` the revisions that a read at `revision` sees. */
  #collectVisible(revision: number, keep: RevisionSet): void {
    // The index is scanned in slices, and the empty string is the position of the first slice.
    let position: ScanPosition | undefined = "";
    while (position !== undefined) position = this.#index.keepSlice(position, revision, keep);
  }

  async #restore(path: string): Promise<void> {
    const keyValue = new StoredKeyValue();
    await this.#scanKeyBucket((rowKey, start, end, value, valueStart, valueEnd) => {
      readStoredRevision(path, rowKey, start, end, value, valueStart, valueEnd, keyValue);
      const { bytes, keyStart, keyEnd, createRevision, version } = keyValue;
      const main = mainOf(rowKey, start);
      const sub = subOf(rowKey, start);
      if (isTombstoneKey(rowKey, start, end)) {
        this.#index.restoreTombstone(bytes, keyStart, keyEnd, main, sub);
      } else {
        this.#index.restorePut(bytes, keyStart, keyEnd, main, sub, createRevision, version);
      }
      this.#revision = main;
      return true;
    });

    const marks = readCompactionMarks({
      path,
      get: (bucket, key) => this.#read.bucket(bytesFromLatin1(bucket))?.get(key),
    });
    // A compaction that is only scheduled counts, too, because a member would finish it.
    this.#compactRevision = Math.max(marks.finished ?? -1, marks.scheduled ?? -1);
    // A compaction may have deleted the newest rows, and the revision must not go back with them.
    this.#revision = Math.max(this.#revision, this.#compactRevision);
  }

  /** Scans the bucket `key` in time slices, if the file has that bucket. See `scanBucket`. */
  async #scanKeyBucket(visit: KeyValueVisitor, onLeafEnd?: () => void): Promise<void> {
    const bucket = this.#read.bucket(bytesFromLatin1(BUCKETS.key));
    if (bucket === undefined) return;
    await runInSlices(scanBucket(bucket, visit, undefined, onLeafEnd), this.#clock);
  }
}
