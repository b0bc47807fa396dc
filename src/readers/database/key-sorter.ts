/**
 * An external merge sort, with which commands such as `walnut export` list the keys of a database
 * file in order. A database stores its versions in the order of their revisions, and the sorter
 * turns them into one item for each key, in the order of the keys. It keeps only keys and a few
 * numbers, never values, and its memory is bounded.
 *
 * 1. Versions are collected in a buffer, until it has 16 MiB of keys or `SORTED_KEYS_MAX` versions.
 * 2. The buffer is sorted, and packed into a run, a compact sorted list (`key-run.ts`). When the
 *    runs take more than 24 MiB, they are spilled to a temporary file.
 * 3. At the end, all runs are merged.
 */
import { mebibytes } from "../../base/units.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { addLaterVersions, compareKeyBytes, type KeySummary, KeyRun } from "./key-run.ts";
import { RunFile } from "./run-file.ts";
import { RunReaderHeap } from "./run-reader-heap.ts";
import { SORTED_KEYS_MAX, sortKeys } from "./sort-keys.ts";

/** The memory limits of a sorter. */
export interface SorterLimits {
  /** The size of the buffer for the keys that are sorted at once. */
  readonly collectedBytes: number;
  /** The memory that all sorted runs may take before they are spilled to the disk. */
  readonly runBytes: number;
}

/** With these limits `walnut diff`, which has two sorters, stays below 300 MB. */
const DEFAULT_LIMITS: SorterLimits = { collectedBytes: mebibytes(16), runBytes: mebibytes(24) };

/** The positions of a collected version's numbers in its record in `#records`. */
const MAIN = 0;
const SUB = 1;
const IS_DELETION = 2;
const STORED_BYTES = 3;
const VALUE_BYTES = 4;
const OFFSET = 5;
const RECORD_LENGTH = 6;

/** Batches are small, so that few objects are still in use when the garbage collector copies them. */
const BATCH_KEYS_MAX = 128;

/** A key with a summary of its stored versions. */
export interface KeyHistory extends Readonly<KeySummary> {
  readonly key: Uint8Array;
}

export class KeySorter {
  /** The sorted runs, the oldest first. A later run has later versions. */
  readonly #runs: KeyRun[] = [];
  readonly #runFile: RunFile;

  /**
   * The keys of the collected versions, one after another. Version `n` has the key
   * `#keys[#keyStarts[n], #keyStarts[n + 1])`. Typed arrays avoid an object for each version.
   */
  #keys: Uint8Array;
  #keyStarts = new Uint32Array(SORTED_KEYS_MAX + 1);
  /** A record of `RECORD_LENGTH` numbers for each collected version. */
  #records = new Float64Array(SORTED_KEYS_MAX * RECORD_LENGTH);
  #collectedCount = 0;

  /** @param directory Where the unlinked temporary file is created, if the keys need one. */
  constructor(disk: Disk, directory: string, limits: SorterLimits = DEFAULT_LIMITS) {
    this.#runFile = new RunFile(disk, directory, limits.runBytes);
    this.#keys = new Uint8Array(limits.collectedBytes);
  }

  /**
   * Adds a version of the key `bytes[start, end)`, and copies that key. Versions of the same key
   * must be added in the order of their revisions. The other parameters are described in
   * `KeySummary`, where `storedBytes` is called `newestBytes`.
   */
  add(
    bytes: Uint8Array,
    start: number,
    end: number,
    main: number,
    sub: number,
    isDeletion: boolean,
    storedBytes: number,
    valueBytes: number,
    offset: number | undefined,
  ): void {
    const keyLength = end - start;
    let at = this.#keyStarts[this.#collectedCount]!;
    const isFull = this.#collectedCount === SORTED_KEYS_MAX || at + keyLength > this.#keys.length;
    if (isFull) {
      this.#packCollectedIntoRun();
      at = 0;
      if (keyLength > this.#keys.length) this.#keys = new Uint8Array(keyLength);
    }
    for (let i = start; i < end; i++) this.#keys[at++] = bytes[i]!;

    const records = this.#records;
    const record = this.#collectedCount * RECORD_LENGTH;
    records[record + MAIN] = main;
    records[record + SUB] = sub;
    records[record + IS_DELETION] = isDeletion ? 1 : 0;
    records[record + STORED_BYTES] = storedBytes;
    records[record + VALUE_BYTES] = valueBytes;
    // No version is at offset 0 of the file, so 0 stands for an unknown offset.
    records[record + OFFSET] = offset ?? 0;

    this.#collectedCount++;
    this.#keyStarts[this.#collectedCount] = at;
  }

  /**
   * Moves the runs to the temporary file if they take too much memory. `add` is synchronous and
   * cannot do that, so call this after each batch of versions.
   */
  spillIfNeeded(): Promise<void> {
    return this.#runFile.spillIfNeeded(this.#runs);
  }

  /** Yields all keys in ascending order, in batches. Call it once, after the last `add`. */
  async *sorted(): AsyncGenerator<readonly KeyHistory[]> {
    this.#packCollectedIntoRun();
    // Release the buffers, because the caller needs that memory for the results.
    this.#keys = new Uint8Array(0);
    this.#keyStarts = new Uint32Array(0);
    this.#records = new Float64Array(0);

    const heap = new RunReaderHeap();
    for (const [order, run] of this.#runs.entries()) {
      const reader = run.reader(order);
      if (await reader.load()) heap.add(reader);
    }

    let batch: KeyHistory[] = [];
    for (let top = heap.top; top !== undefined; top = heap.top) {
      const history = copyKeyHistory(top.key.slice(0, top.keyLength), top.summary);
      let loading = heap.advance();
      if (loading !== undefined) await loading;

      // Later runs may have further versions of the same key.
      for (let next = heap.top; next?.hasKey(history.key) === true; next = heap.top) {
        addLaterVersions(history, next.summary);
        loading = heap.advance();
        if (loading !== undefined) await loading;
      }

      batch.push(history);
      if (batch.length === BATCH_KEYS_MAX) {
        yield batch;
        batch = [];
      }
    }
    if (batch.length > 0) yield batch;
  }

  /** Frees the temporary file. */
  close(): Promise<void> {
    return this.#runFile.close();
  }

  /** Sorts the collected versions, writes one item for each key into a new run, and starts afresh. */
  #packCollectedIntoRun(): void {
    if (this.#collectedCount === 0) return;
    const keys = new DataView(this.#keys.buffer);
    const order = sortKeys(keys, this.#keyStarts, this.#collectedCount);

    // The sort is stable, so the versions of a key are adjacent and in the order of their
    // revisions.
    const run = new KeyRun();
    let previousVersion = order[0]!;
    let keySummary = this.#summaryOf(previousVersion);
    for (let i = 1; i < order.length; i++) {
      const version = order[i]!;
      const versionSummary = this.#summaryOf(version);
      if (this.#haveSameKey(keys, previousVersion, version)) {
        addLaterVersions(keySummary, versionSummary);
      } else {
        run.add(this.#keyOf(previousVersion), keySummary);
        keySummary = versionSummary;
      }
      previousVersion = version;
    }
    run.add(this.#keyOf(previousVersion), keySummary);
    run.seal();

    this.#runs.push(run);
    this.#collectedCount = 0;
  }

  #haveSameKey(keys: DataView, versionA: number, versionB: number): boolean {
    const starts = this.#keyStarts;
    const startA = starts[versionA]!;
    const startB = starts[versionB]!;
    const lengthA = starts[versionA + 1]! - startA;
    const lengthB = starts[versionB + 1]! - startB;
    return compareKeyBytes(keys, startA, lengthA, keys, startB, lengthB) === 0;
  }

  #keyOf(version: number): Uint8Array {
    return this.#keys.subarray(this.#keyStarts[version], this.#keyStarts[version + 1]);
  }

  /** Returns the summary of a key that has only this one collected version. */
  #summaryOf(version: number): KeySummary {
    const records = this.#records;
    const record = version * RECORD_LENGTH;
    return {
      main: records[record + MAIN]!,
      sub: records[record + SUB]!,
      isDeletion: records[record + IS_DELETION] === 1,
      newestBytes: records[record + STORED_BYTES]!,
      valueBytes: records[record + VALUE_BYTES]!,
      versions: 1,
      totalBytes: records[record + STORED_BYTES]!,
      offset: records[record + OFFSET]! || undefined,
    };
  }
}

/** Copies a reader's summary of a key field by field, which is several times as fast as a spread. */
function copyKeyHistory(
  key: Uint8Array,
  summary: KeySummary,
): KeySummary & { readonly key: Uint8Array } {
  const { main, sub, isDeletion, newestBytes, valueBytes, versions, totalBytes, offset } = summary;
  return { key, main, sub, isDeletion, newestBytes, valueBytes, versions, totalBytes, offset };
}
