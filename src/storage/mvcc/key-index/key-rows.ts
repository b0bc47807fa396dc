/**
 * The data of each key of the key index, as a row of numbers outside the garbage-collected heap. A
 * row is identified by its number, which stays the same for as long as the row exists.
 *
 * A row has 40 bytes:
 *
 *     64 bits each   main and sub of the newest revision, create revision, version
 *     32 bits each   address of the key in a `ByteHeap`, list of earlier revisions
 *
 * Rows are stored in blocks of 8,192 that never move. When all rows are in use, a block is added,
 * and nothing is copied. A removed row is reused by the next new key, and blocks are never freed.
 *
 * This class only stores the fields. `key-index.ts` explains them and keeps their invariants.
 */
import { allocateInMemory, type Allocate } from "../../../base/collections/allocate.ts";
import { ByteHeap } from "../../../base/collections/byte-heap.ts";
import type { OrderedRows } from "../../../base/collections/row-order.ts";
import { invariant } from "../../../base/errors.ts";
import { NO_LIST } from "./revision-lists.ts";

const BLOCK_BITS = 13;
const ROWS_PER_BLOCK = 1 << BLOCK_BITS;

/** The size of a row, counted in 64-bit numbers and in 32-bit words. */
const NUMBERS_PER_ROW = 5;
const WORDS_PER_ROW = NUMBERS_PER_ROW * 2;

// These fields are offsets within a row, counted in numbers.
const MAIN = 0;
const SUB = 1;
const CREATE_REVISION = 2;
const VERSION = 3;

// These fields are offsets within a row, counted in words.
const KEY_ADDRESS = 8;
const LIST = 9;

/** A free row has this value in `MAIN`, and the number of the next free row in `LIST`. */
const FREE_ROW_MARK = -1;
const NO_FREE_ROW = -1;

/** Two views of the same memory, for the 64-bit fields and for the 32-bit fields. */
interface RowBlock {
  readonly numbers: Float64Array;
  readonly words: Int32Array;
}

export class KeyRows implements OrderedRows {
  readonly #allocate: Allocate;
  readonly #keys: ByteHeap;
  readonly #blocks: RowBlock[] = [];
  #end = 0;
  #size = 0;
  /** The head of the linked list of free rows. */
  #firstFreeRow = NO_FREE_ROW;

  constructor(allocate: Allocate = allocateInMemory) {
    this.#allocate = allocate;
    // The heap moves the keys out of a block that has become sparse, and reports each new address.
    const onKeyMoved = (row: number, address: number): void => {
      this.#blockOf(row).words[wordOffsetOf(row) + KEY_ADDRESS] = address;
    };
    this.#keys = new ByteHeap(onKeyMoved, allocate);
  }

  /** The number of rows in use. */
  get size(): number {
    return this.#size;
  }

  /** The first row number that has never been used. Each row below it is in use or free. */
  get end(): number {
    return this.#end;
  }

  /** The size of the blocks that hold the keys. */
  get keyBytes(): number {
    return this.#keys.blockBytes;
  }

  /** Adds a row without earlier revisions for the key `bytes[start, end)`, and returns the row. */
  add(
    bytes: Uint8Array,
    start: number,
    end: number,
    main: number,
    sub: number,
    createRevision: number,
    version: number,
  ): number {
    const row = this.#allocateRow();
    const { numbers, words } = this.#blockOf(row);
    const offset = numberOffsetOf(row);
    numbers[offset + MAIN] = main;
    numbers[offset + SUB] = sub;
    numbers[offset + CREATE_REVISION] = createRevision;
    numbers[offset + VERSION] = version;
    words[wordOffsetOf(row) + KEY_ADDRESS] = this.#keys.add(row, bytes, start, end);
    words[wordOffsetOf(row) + LIST] = NO_LIST;
    this.#size++;
    return row;
  }

  /** Frees a row and its key. The caller frees the row's list of earlier revisions. */
  remove(row: number): void {
    this.#keys.remove(this.#keyAddressOf(row));
    const { numbers, words } = this.#blockOf(row);
    numbers[numberOffsetOf(row) + MAIN] = FREE_ROW_MARK;
    words[wordOffsetOf(row) + LIST] = this.#firstFreeRow;
    this.#firstFreeRow = row;
    this.#size--;
  }

  mainOf(row: number): number {
    return this.#blockOf(row).numbers[numberOffsetOf(row) + MAIN]!;
  }

  subOf(row: number): number {
    return this.#blockOf(row).numbers[numberOffsetOf(row) + SUB]!;
  }

  createRevisionOf(row: number): number {
    return this.#blockOf(row).numbers[numberOffsetOf(row) + CREATE_REVISION]!;
  }

  versionOf(row: number): number {
    return this.#blockOf(row).numbers[numberOffsetOf(row) + VERSION]!;
  }

  /** The row's list of earlier revisions in `RevisionLists`, or `NO_LIST`. */
  listOf(row: number): number {
    return this.#blockOf(row).words[wordOffsetOf(row) + LIST]!;
  }

  /** Sets the newest revision of the key. */
  setRevision(row: number, main: number, sub: number): void {
    const { numbers } = this.#blockOf(row);
    numbers[numberOffsetOf(row) + MAIN] = main;
    numbers[numberOffsetOf(row) + SUB] = sub;
  }

  setGeneration(row: number, createRevision: number, version: number): void {
    const { numbers } = this.#blockOf(row);
    numbers[numberOffsetOf(row) + CREATE_REVISION] = createRevision;
    numbers[numberOffsetOf(row) + VERSION] = version;
  }

  setList(row: number, list: number): void {
    this.#blockOf(row).words[wordOffsetOf(row) + LIST] = list;
  }

  /** Returns a copy of the key. */
  keyOf(row: number): Uint8Array {
    return this.#keys.copyAt(this.#keyAddressOf(row));
  }

  /** Returns a view of the key, which is valid until any row is added or removed. */
  viewOf(row: number): Uint8Array {
    return this.#keys.viewAt(this.#keyAddressOf(row));
  }

  keyLength(row: number): number {
    return this.#keys.lengthAt(this.#keyAddressOf(row));
  }

  /** Whether the row's key is `bytes[start, end)`. */
  hasKey(row: number, bytes: Uint8Array, start: number, end: number): boolean {
    return this.#keys.equals(this.#keyAddressOf(row), bytes, start, end);
  }

  /** Compares the row's key with `bytes[start, end)`. A negative result means that it is less. */
  compare(row: number, bytes: Uint8Array, start: number, end: number): number {
    return this.#keys.compare(this.#keyAddressOf(row), bytes, start, end);
  }

  /** Returns a few bytes of the key, from `offset` on, as the number that `sortRows` compares. */
  wordOf(row: number, offset: number): number {
    return this.#keys.wordAt(this.#keyAddressOf(row), offset);
  }

  /**
   * Whether the key exists at the newest revision, which it does unless its stored sub revision is
   * negative, as that of a tombstone is. `RowOrder` calls the rows of existing keys marked, and
   * keeps a count of them.
   */
  isMarked(row: number): boolean {
    return this.#blockOf(row).numbers[numberOffsetOf(row) + SUB]! >= 0;
  }

  /** Whether a row below `end` has a key, and is not free. */
  isInUse(row: number): boolean {
    return this.mainOf(row) !== FREE_ROW_MARK;
  }

  /** Yields all rows that are in use. */
  *all(): Generator<number> {
    for (let row = 0; row < this.#end; row++) {
      if (this.isInUse(row)) yield row;
    }
  }

  /** Checks the invariants of the rows and their keys. Only tests call it. */
  check(): void {
    this.#keys.check((row) => this.#keyAddressOf(row));
    invariant(this.#keys.size === this.#size, "each row has the bytes of one key");

    let freeCount = 0;
    for (let row = this.#firstFreeRow; row !== NO_FREE_ROW; row = this.listOf(row)) {
      invariant(!this.isInUse(row), "a free row is marked as free");
      freeCount++;
    }
    invariant(freeCount + this.#size === this.#end, "a row is in use or free");
  }

  #blockOf(row: number): RowBlock {
    return this.#blocks[row >>> BLOCK_BITS]!;
  }

  #keyAddressOf(row: number): number {
    return this.#blockOf(row).words[wordOffsetOf(row) + KEY_ADDRESS]!;
  }

  /** Returns a free row if there is any, and otherwise a row that has never been used. */
  #allocateRow(): number {
    const freeRow = this.#firstFreeRow;
    if (freeRow !== NO_FREE_ROW) {
      this.#firstFreeRow = this.listOf(freeRow);
      return freeRow;
    }

    const newRow = this.#end;
    if (newRow === this.#blocks.length * ROWS_PER_BLOCK) {
      const numbers = new Float64Array(this.#allocate(ROWS_PER_BLOCK * NUMBERS_PER_ROW * 8));
      this.#blocks.push({ numbers, words: new Int32Array(numbers.buffer) });
    }
    this.#end++;
    return newRow;
  }
}

/** The offset at which a row begins in the `numbers` of its block. */
function numberOffsetOf(row: number): number {
  return (row & (ROWS_PER_BLOCK - 1)) * NUMBERS_PER_ROW;
}

/** The offset at which a row begins in the `words` of its block. */
function wordOffsetOf(row: number): number {
  return (row & (ROWS_PER_BLOCK - 1)) * WORDS_PER_ROW;
}
