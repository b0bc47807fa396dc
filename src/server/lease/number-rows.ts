/**
 * A table for millions of records of one kind, in typed arrays, so that the garbage collector never
 * has to visit them. Each record is a row of numeric fields, and is identified by its row number
 * for as long as it is in use. A row has this layout:
 *
 *     numbers (64-bit floats) | words (signed 32-bit integers) | link: the next free row, or IN_USE
 *
 * The rows are in blocks of 8,192, which never move. When all rows are in use, another block is
 * added, and nothing is copied. A released row is the next to be reused, and its block stays
 * allocated.
 *
 * The owner defines the fields, and must initialize them: a reused row still has its old values.
 */
import { invariant } from "../../base/errors.ts";

/** The row number that stands for no row. */
export const NONE = -1;

const BLOCK_BITS = 13;
const BLOCK_ROWS = 1 << BLOCK_BITS;
/** The link of a row that is in use. */
const IN_USE = -2;

/** Two views of the same memory. */
interface Block {
  readonly numbers: Float64Array;
  readonly words: Int32Array;
}

export class NumberRows {
  /** The size of a row, in units of 64 bits. */
  readonly #numbersPerRow: number;
  /** The offsets of the owner's first word and of the link within a row, in units of 32 bits. */
  readonly #firstWordOffset: number;
  readonly #linkOffset: number;

  readonly #blocks: Block[] = [];
  #end = 0;
  /** The head of the list of released rows. */
  #firstFreeRow = NONE;
  #size = 0;

  /**
   * @param numberCount the number of 64-bit fields in each row
   * @param wordCount the number of 32-bit fields in each row
   */
  constructor(numberCount: number, wordCount: number) {
    this.#numbersPerRow = numberCount + Math.ceil((wordCount + 1) / 2);
    this.#firstWordOffset = numberCount * 2;
    this.#linkOffset = this.#firstWordOffset + wordCount;
  }

  /** The number of rows in use. */
  get size(): number {
    return this.#size;
  }

  /** All rows that were ever in use are below this number. */
  get end(): number {
    return this.#end;
  }

  /** Returns a row that is not in use, and marks it as used. */
  allocate(): number {
    let row = this.#firstFreeRow;
    if (row === NONE) {
      if (this.#end === this.#blocks.length * BLOCK_ROWS) this.#addBlock();
      row = this.#end;
      this.#end++;
    } else {
      this.#firstFreeRow = this.#linkOf(row);
    }
    this.#setLink(row, IN_USE);
    this.#size++;
    return row;
  }

  /** Makes a row available for reuse. */
  release(row: number): void {
    invariant(this.isUsed(row), "a row is released once");
    this.#setLink(row, this.#firstFreeRow);
    this.#firstFreeRow = row;
    this.#size--;
  }

  /** Whether a row is in use. The row must be below `end`. */
  isUsed(row: number): boolean {
    return this.#linkOf(row) === IN_USE;
  }

  /** Returns a 64-bit field. Numbers and words are counted separately, each from 0. */
  number(row: number, field: number): number {
    const { numbers } = this.#blocks[row >>> BLOCK_BITS]!;
    return numbers[(row & (BLOCK_ROWS - 1)) * this.#numbersPerRow + field]!;
  }

  setNumber(row: number, field: number, value: number): void {
    const { numbers } = this.#blocks[row >>> BLOCK_BITS]!;
    numbers[(row & (BLOCK_ROWS - 1)) * this.#numbersPerRow + field] = value;
  }

  /** Returns a 32-bit field. */
  word(row: number, field: number): number {
    const { words } = this.#blocks[row >>> BLOCK_BITS]!;
    return words[this.#wordOffsetOf(row) + this.#firstWordOffset + field]!;
  }

  setWord(row: number, field: number, value: number): void {
    const { words } = this.#blocks[row >>> BLOCK_BITS]!;
    words[this.#wordOffsetOf(row) + this.#firstWordOffset + field] = value;
  }

  /** Yields all rows that are in use. */
  *all(): Generator<number> {
    for (let row = 0; row < this.#end; row++) if (this.isUsed(row)) yield row;
  }

  /** Checks that each row is in use or in the list of free rows; for tests. */
  check(): void {
    let freeCount = 0;
    for (let row = this.#firstFreeRow; row !== NONE; row = this.#linkOf(row)) {
      invariant(!this.isUsed(row), "a free row is marked as free");
      freeCount++;
    }
    invariant(freeCount + this.#size === this.#end, "a row is in use or free");
  }

  #addBlock(): void {
    const numbers = new Float64Array(BLOCK_ROWS * this.#numbersPerRow);
    this.#blocks.push({ numbers, words: new Int32Array(numbers.buffer) });
  }

  /** Returns where a row begins in the `words` of its block. */
  #wordOffsetOf(row: number): number {
    return (row & (BLOCK_ROWS - 1)) * this.#numbersPerRow * 2;
  }

  #linkOf(row: number): number {
    const { words } = this.#blocks[row >>> BLOCK_BITS]!;
    return words[this.#wordOffsetOf(row) + this.#linkOffset]!;
  }

  #setLink(row: number, link: number): void {
    const { words } = this.#blocks[row >>> BLOCK_BITS]!;
    words[this.#wordOffsetOf(row) + this.#linkOffset] = link;
  }
}
