/**
 * The sweep is the part of a compaction that deletes old revisions from `db`, where each revision
 * is one row. It walks the bucket `key` from its first row up to the compact revision, in batches,
 * and deletes every row whose revision is gone from the key index, which was compacted first. On
 * the way it hashes the rows for `HashKV`.
 */
import { COMPACTION_BATCH_BYTES_MAX } from "../../../base/limits.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import { tryNonBlocking, PageMiss } from "../../bolt/page-miss.ts";
import { BUCKETS, type Backend } from "../backend/backend.ts";
import type { PruneDecider } from "../backend/bolt-interface.ts";
import { HistoryHasher } from "../hashes/history-hash.ts";
import type { RevisionSet } from "../revisions/revision-set.ts";
import { mainOf, mainRevisionBytes, revisionBytes, subOf } from "../revisions/revision.ts";

export interface SweepOptions {
  /** The revision to compact at. */
  readonly revision: number;
  /** The revision of the compaction before, or -1 if there was none. The hash depends on it. */
  readonly previousRevision: number;
  /** The revisions up to `revision` that stay. */
  readonly keep: RevisionSet;
  /** The most rows that one batch scans. */
  readonly batchRowsMax: number;
}

export class CompactionSweep {
  /** For how long each batch so far has blocked the event loop. */
  readonly batchMs: number[] = [];

  readonly #backend: Backend;
  readonly #clock: Clock;
  readonly #options: SweepOptions;
  readonly #hasher: HistoryHasher;

  /** The key at which the next batch begins. */
  #nextKey = revisionBytes(0, 0);
  /**
   * How often in a row the next batch has stopped at an uncached page. After too many such stops,
   * `tryNonBlocking` lets the batch block on the disk, so that it is certain to make progress.
   */
  #missCount = 0;
  #scannedRowCount = 0;
  #scannedBytes = 0;

  constructor(backend: Backend, clock: Clock, options: SweepOptions) {
    this.#backend = backend;
    this.#clock = clock;
    this.#options = options;

    // Members compare this hash, so it must equal etcd's. Up to `previousRevision`, the hash
    // normally covers only the rows in `keep`. But if `keep` is empty, etcd's hash also covers the
    // rows that are deleted, and undefined tells the hasher to do the same.
    const { previousRevision, revision, keep } = options;
    this.#hasher = new HistoryHasher(previousRevision, revision, keep.size > 0 ? keep : undefined);
  }

  /** The bytes of the keys and values that have been scanned, whether or not they were deleted. */
  get scannedBytes(): number {
    return this.#scannedBytes;
  }

  /** The number of deleted rows. It is valid only after the last batch. */
  get deletedRowCount(): number {
    return this.#scannedRowCount - this.#options.keep.size;
  }

  /** The `HashKV` checksum at the compact revision. It is valid only after the last batch. */
  get hash(): number {
    return this.#hasher.hash;
  }

  /**
   * Runs the next batch, and returns whether more batches follow. A `PageMiss` means that the batch
   * needs a page from the disk. The caller then waits for the page and calls this again.
   */
  runBatch(): "more" | "finished" | PageMiss {
    const startedAt = this.#clock.now();
    const nextKey = tryNonBlocking(() => this.#deleteRows(), this.#missCount);
    if (nextKey instanceof PageMiss) {
      this.#missCount++;
      return nextKey;
    }
    this.#missCount = 0;
    this.batchMs.push(this.#clock.now() - startedAt);

    if (nextKey === undefined) return "finished";
    this.#nextKey = nextKey;
    return "more";
  }

  /** Prunes one batch. Returns the first key of the next batch, or undefined at the end. */
  #deleteRows(): Uint8Array | undefined {
    const { revision, keep, batchRowsMax } = this.#options;
    const hasher = this.#hasher;
    let rowCount = 0;
    let valueBytes = 0;

    const decide: PruneDecider = (key, keyStart, keyEnd, value, valueStart, valueEnd) => {
      if (rowCount === batchRowsMax || valueBytes >= COMPACTION_BATCH_BYTES_MAX) return "stop";
      rowCount++;
      valueBytes += valueEnd - valueStart;
      this.#scannedRowCount++;
      this.#scannedBytes += keyEnd - keyStart + (valueEnd - valueStart);

      hasher.add(key, keyStart, keyEnd, value, valueStart, valueEnd);
      return keep.has(mainOf(key, keyStart), subOf(key, keyStart)) ? "keep" : "delete";
    };
    const endKey = mainRevisionBytes(revision + 1);
    return this.#backend.prune(BUCKETS.key, this.#nextKey, endKey, decide, hasher.flush);
  }
}
