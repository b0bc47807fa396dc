/**
 * New keys that wait to be inserted into the sorted order of the key index (see `key-order.ts`).
 * Each key is represented by the number of its row in the index.
 *
 * Inserting a single row among millions reads memory all over the index. If a batch is sorted
 * first, each search finds most of what it reads in the processor's cache.
 */
import { sortRows, type WordOf } from "../../../base/collections/sort-rows.ts";
import { runToCompletion } from "../../../base/cooperative-task.ts";

/** A smaller batch is not sorted, because that would cost more than it saves. */
const SORTED_ROWS_MIN = 1_024;

export class UnsortedRows {
  /** The first `#count` elements are the waiting rows, in the order in which they were added. */
  readonly #rows: Int32Array;
  #count = 0;
  /** Has one bit for each row number. The bit is set while that row waits. */
  #bitmap = new Uint8Array(0);

  constructor(rowsMax: number) {
    this.#rows = new Int32Array(rowsMax);
  }

  get isEmpty(): boolean {
    return this.#count === 0;
  }

  get isFull(): boolean {
    return this.#count === this.#rows.length;
  }

  has(row: number): boolean {
    const byte = this.#bitmap[row >>> 3] ?? 0;
    return (byte & (1 << (row & 7))) !== 0;
  }

  /** Adds a row. The batch must not be full. */
  add(row: number): void {
    const byteOffset = row >>> 3;
    if (byteOffset >= this.#bitmap.length) {
      const grownBitmap = new Uint8Array(2 * (byteOffset + 1));
      grownBitmap.set(this.#bitmap);
      this.#bitmap = grownBitmap;
    }
    this.#bitmap[byteOffset]! |= 1 << (row & 7);

    this.#rows[this.#count] = row;
    this.#count++;
  }

  /**
   * Removes all rows and returns them, sorted by key unless they are few. The result is valid until
   * the next `add`.
   *
   * @param wordOf reads a part of a row's key for the sort
   */
  takeAll(wordOf: WordOf): Int32Array {
    const rows = this.#rows.subarray(0, this.#count);
    this.#count = 0;
    for (const row of rows) this.#bitmap[row >>> 3] = 0;

    if (rows.length >= SORTED_ROWS_MIN) runToCompletion(sortRows(rows, wordOf));
    return rows;
  }
}
