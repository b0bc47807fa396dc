/**
 * The keys of the key index in sorted order, which only ranges of keys need. Each key is
 * represented by the number of its row in the index (`key-rows.ts`).
 *
 * A server builds the order when it starts, and then inserts each new key at once. An offline
 * command, such as a replay of the log, may keep the rows in a file that does not fit into memory.
 * Sorting is slow there, because it reads the rows at random offsets, and most commands never use a
 * range. So the work is put off in three ways:
 *
 * - Nothing is sorted until somebody calls `build` or needs the order.
 * - Until then, each of the first few ranges that `KeyIndex.visitSliceAt` reads gets a small order
 *   that holds only its own keys.
 * - Once the order is built, new rows may wait in `UnsortedRows`, and are inserted as a sorted
 *   batch.
 */
import { bytesFromLatin1 } from "../../../base/binary/text.ts";
import { allocateInMemory, type Allocate } from "../../../base/collections/allocate.ts";
import { RowOrder } from "../../../base/collections/row-order.ts";
import { sortRows } from "../../../base/collections/sort-rows.ts";
import { runToCompletion, type CooperativeTask } from "../../../base/cooperative-task.ts";
import type { KeyRows } from "./key-rows.ts";
import { type TextKeyRange, upperBoundOf } from "./text-key-range.ts";
import { UnsortedRows } from "./unsorted-rows.ts";

const ROWS_PER_STEP = 1_024;

/**
 * Building the order of a single range takes a scan of all rows. After this many such scans, it is
 * cheaper to sort all rows once.
 */
const RANGE_SCANS_MAX = 8;

/** An order that can be visited but not counted, because its counts of live keys may be stale. */
type VisitableOrder = Pick<RowOrder, "visit">;

/** A range, with an order that holds only the rows of this range. */
interface SortedRange extends TextKeyRange {
  readonly order: VisitableOrder;
}

export class KeyOrder {
  readonly #rows: KeyRows;
  readonly #allocate: Allocate;
  /** All rows except those in `#unsortedRows`. Undefined until the order is built. */
  #order: RowOrder | undefined;
  /** The new rows that wait to be inserted. Undefined if each new row is inserted at once. */
  readonly #unsortedRows: UnsortedRows | undefined;
  /** The last range that got an order of its own. Adding or removing any row invalidates it. */
  #lastSortedRange: SortedRange | undefined;
  #rangeScanCount = 0;

  /** @param unsortedRowsMax how many new rows may wait to be inserted together */
  constructor(rows: KeyRows, allocate: Allocate, unsortedRowsMax: number) {
    this.#rows = rows;
    this.#allocate = allocate;
    this.#unsortedRows = unsortedRowsMax === 0 ? undefined : new UnsortedRows(unsortedRowsMax);
  }

  get isBuilt(): boolean {
    return this.#order !== undefined;
  }

  /** Sorts all rows. No row may be added or removed between the steps. */
  *build(): CooperativeTask<RowOrder> {
    this.#order = yield* buildRowOrder(this.#rows, () => true, this.#allocate);
    this.#lastSortedRange = undefined;
    return this.#order;
  }

  /** Returns the order of all rows. Any sorting that was put off is done now, without a pause. */
  allRows(): RowOrder {
    if (this.#order === undefined) return runToCompletion(this.build());
    if (this.#unsortedRows !== undefined && !this.#unsortedRows.isEmpty) {
      this.#insertUnsortedRows(this.#order, this.#unsortedRows);
    }
    return this.#order;
  }

  /**
   * Returns an order that holds at least the rows of a range. A command that only deletes a few
   * ranges therefore never sorts all keys.
   */
  rowsCovering(range: TextKeyRange): VisitableOrder {
    const lastRange = this.#lastSortedRange;
    if (lastRange?.key === range.key && lastRange.end === range.end) return lastRange.order;
    if (this.isBuilt || this.#rangeScanCount === RANGE_SCANS_MAX) return this.allRows();

    const low = bytesFromLatin1(range.key);
    const high = upperBoundOf(range);
    const isInRange = (row: number): boolean =>
      this.#rows.compare(row, low, 0, low.length) >= 0 &&
      (high === undefined || this.#rows.compare(row, high, 0, high.length) < 0);
    const order = runToCompletion(buildRowOrder(this.#rows, isInRange, allocateInMemory));

    this.#lastSortedRange = { key: range.key, end: range.end, order };
    this.#rangeScanCount++;
    return order;
  }

  /** Adds a new row, whose key is `bytes[start, end)`. */
  add(row: number, bytes: Uint8Array, start: number, end: number): void {
    this.#lastSortedRange = undefined;
    if (this.#order === undefined) return;

    if (this.#unsortedRows === undefined) {
      this.#order.add(row, bytes, start, end);
    } else {
      this.#unsortedRows.add(row);
      if (this.#unsortedRows.isFull) this.#insertUnsortedRows(this.#order, this.#unsortedRows);
    }
  }

  /** Removes a row. Returns false if the order is built and lacks the row, which is a bug. */
  delete(row: number, key: Uint8Array): boolean {
    this.#lastSortedRange = undefined;
    if (this.#order === undefined) return true;
    return this.allRows().delete(row, key, 0, key.length);
  }

  /** Updates the counts of live keys, after the key `bytes[start, end)` was deleted or recreated. */
  onLivenessChanged(
    row: number,
    bytes: Uint8Array,
    start: number,
    end: number,
    isLive: boolean,
  ): void {
    // A row that still waits is counted when it is inserted.
    if (this.#unsortedRows?.has(row) === true) return;
    this.#order?.markChanged(bytes, start, end, isLive);
  }

  #insertUnsortedRows(order: RowOrder, unsortedRows: UnsortedRows): void {
    const rows = unsortedRows.takeAll((row, offset) => this.#rows.wordOf(row, offset));
    for (const row of rows) {
      const key = this.#rows.keyOf(row);
      order.add(row, key, 0, key.length);
    }
  }
}

/**
 * Builds the order of the wanted rows with one sort, which is several times faster than inserting
 * each row. No row may be added or removed between the steps.
 */
function* buildRowOrder(
  rows: KeyRows,
  isWanted: (row: number) => boolean,
  allocate: Allocate,
): CooperativeTask<RowOrder> {
  const wantedRows = new Int32Array(rows.size);
  let count = 0;
  for (let row = 0; row < rows.end; row++) {
    if (row % ROWS_PER_STEP === 0) yield;
    if (!rows.isInUse(row) || !isWanted(row)) continue;
    wantedRows[count] = row;
    count++;
  }

  yield* sortRows(wantedRows.subarray(0, count), (row, offset) => rows.wordOf(row, offset));

  const order = new RowOrder(rows, allocate);
  for (let position = 0; position < count; position++) {
    if (position % ROWS_PER_STEP === 0) yield;
    order.append(wantedRows[position]!);
  }
  return order;
}
