/**
 * The Timeline of `walnut open` keeps a table with a change for each write request (`change.ts`,
 * `change-table.ts`). A page of that table holds a fixed number of changes in one buffer. So
 * millions of changes need no objects on the heap, and a page can be written to a file as it is.
 *
 * The buffer has three areas:
 *
 * 1. `NUMBERS_PER_ROW` doubles for each row;
 * 2. `WORDS_PER_ROW` 32-bit integers for each row;
 * 3. the texts of the rows, which are keys and user names. This area grows.
 *
 * A row refers to a text by a word that has the text's offset in the third area in its upper 22
 * bits, and the text's length in its lower 10 bits.
 */
import { EMPTY_BYTES } from "../../../../base/binary/bytes.ts";
import { Change, CHANGE_KINDS, type Counts, EFFECTS, TEXT_BYTES_MAX } from "./change.ts";

/**
 * The fields of a `Change` that never decrease from one row to the next, so that a binary search
 * works on them. For `revision` that holds only if all changes have a revision.
 */
export type SortedColumn = "index" | "revision" | "axisTime";

/** The most rows that a page may have. Even with the longest texts, offsets then fit into 22 bits. */
export const PAGE_ROWS_MAX = 1024;

// The doubles of a row.
const SORTED_COLUMNS = { index: 0, revision: 1, axisTime: 2 } as const;
const AFTER = 3;
const BEFORE = 4;
const NUMBERS_PER_ROW = 5;

// The words of a row. `LOW`, `HIGH`, `KEY` and `USER` refer to texts.
const CREATES = 0;
const UPDATES = 1;
const DELETES = 2;
const FLAGS = 3;
const MEMBER = 4;
const LOW = 5;
const HIGH = 6;
const KEY = 7;
const USER = 8;
const VALUE_HASH = 9;
const WORDS_PER_ROW = 10;

const ROW_BYTES = NUMBERS_PER_ROW * 8 + WORDS_PER_ROW * 4;
/** A new page has space for this many bytes of text for each row. */
const INITIAL_TEXT_BYTES_PER_ROW = 64;

// The bits of the word `FLAGS`. The kind and the effect are positions in their lists.
const KIND_MASK = 0b111;
const FOUND_NO_KEY_FLAG = 1 << 3;
const LOWER_BOUND_FLAG = 1 << 4;
const EFFECT_SHIFT = 5;

// The bits of a reference to a text.
const LENGTH_BITS = 10;
const LENGTH_MASK = (1 << LENGTH_BITS) - 1;
const EMPTY_TEXT = 0;

export class ChangePage {
  /** The buffer. It is replaced when the texts outgrow it. */
  bytes: Uint8Array;
  /** The length of the part of `bytes` that is in use. */
  usedBytes: number;
  /** Whether the page has changed since it was created or loaded. */
  isDirty = false;

  readonly #rowCount: number;
  /** Views of the first and the second area of `bytes`. */
  #numbers: Float64Array;
  #words: Int32Array;

  /** @param usedBytes the size of a saved page, which the caller then reads into `bytes` */
  constructor(rowCount: number, usedBytes = rowCount * ROW_BYTES) {
    const initialBytes = rowCount * (ROW_BYTES + INITIAL_TEXT_BYTES_PER_ROW);
    this.#rowCount = rowCount;
    this.usedBytes = usedBytes;
    this.bytes = new Uint8Array(Math.max(usedBytes, initialBytes));
    this.#numbers = numbersOf(this.bytes, rowCount);
    this.#words = wordsOf(this.bytes, rowCount);
  }

  /** Returns the change in a row. Its texts are views of the buffer, and are never overwritten. */
  read(row: number): Change {
    const numbers = this.#numbers;
    const words = this.#words;
    const firstNumber = row * NUMBERS_PER_ROW;
    const firstWord = row * WORDS_PER_ROW;

    const change = new Change(numbers[firstNumber + SORTED_COLUMNS.index]!);
    change.revision = numbers[firstNumber + SORTED_COLUMNS.revision]!;
    change.after = numbers[firstNumber + AFTER]!;
    change.before = numbers[firstNumber + BEFORE]!;
    change.axisTime = numbers[firstNumber + SORTED_COLUMNS.axisTime]!;

    change.creates = words[firstWord + CREATES]!;
    change.updates = words[firstWord + UPDATES]!;
    change.deletes = words[firstWord + DELETES]!;
    change.valueHash = words[firstWord + VALUE_HASH]!;
    change.member = words[firstWord + MEMBER]!;

    const flags = words[firstWord + FLAGS]!;
    change.kind = CHANGE_KINDS[flags & KIND_MASK]!;
    change.effect = EFFECTS[flags >> EFFECT_SHIFT]!;
    change.foundNoKey = (flags & FOUND_NO_KEY_FLAG) !== 0;
    change.isLowerBound = (flags & LOWER_BOUND_FLAG) !== 0;

    // For a request that names one key, `key` equals `low`. Sharing the view saves an allocation.
    const lowReference = words[firstWord + LOW]!;
    const keyReference = words[firstWord + KEY]!;
    change.low = this.#text(lowReference);
    change.key = keyReference === lowReference ? change.low : this.#text(keyReference);
    change.high = this.#text(words[firstWord + HIGH]!);
    change.user = this.#text(words[firstWord + USER]!);
    return change;
  }

  /** Returns one number of a row, without creating a `Change`. */
  readColumn(row: number, column: SortedColumn): number {
    return this.#numbers[row * NUMBERS_PER_ROW + SORTED_COLUMNS[column]]!;
  }

  /** Adds the counts of the rows `[start, end)` to `totals`. */
  addCountsTo(totals: Counts, start: number, end: number): void {
    const words = this.#words;
    for (let word = start * WORDS_PER_ROW; word < end * WORDS_PER_ROW; word += WORDS_PER_ROW) {
      totals.creates += words[word + CREATES]!;
      totals.updates += words[word + UPDATES]!;
      totals.deletes += words[word + DELETES]!;
    }
  }

  /** Stores the fields of a change that come from its log entry. `writeResult` must follow. */
  writeRequest(row: number, change: Change): void {
    const firstNumber = row * NUMBERS_PER_ROW;
    const firstWord = row * WORDS_PER_ROW;

    // Add the texts first, because that can replace `#numbers` and `#words`. Consecutive requests
    // often have the same user, and then share the text.
    const previousUser = row === 0 ? EMPTY_TEXT : this.#words[firstWord - WORDS_PER_ROW + USER]!;
    const low = this.#addText(change.low, EMPTY_TEXT);
    const high = this.#addText(change.high, EMPTY_TEXT);
    const user = this.#addText(change.user, previousUser);

    const numbers = this.#numbers;
    numbers[firstNumber + SORTED_COLUMNS.index] = change.index;
    numbers[firstNumber + SORTED_COLUMNS.axisTime] = change.axisTime;
    numbers[firstNumber + AFTER] = change.after;
    numbers[firstNumber + BEFORE] = change.before;

    const words = this.#words;
    words[firstWord + MEMBER] = change.member;
    words[firstWord + VALUE_HASH] = change.valueHash;
    words[firstWord + LOW] = low;
    words[firstWord + HIGH] = high;
    words[firstWord + USER] = user;
    // `writeResult` keeps this reference if the change's `key` equals `low`.
    words[firstWord + KEY] = low;
  }

  /**
   * Stores the revision, the counts, the key and the flags of a change.
   *
   * @param pageTotals the sums of all rows of this page, which this method keeps current
   */
  writeResult(row: number, change: Change, pageTotals: Counts): void {
    const firstWord = row * WORDS_PER_ROW;
    // Add the text first, because that can replace `#numbers` and `#words`.
    const key = this.#addText(change.key, this.#words[firstWord + KEY]!);
    const words = this.#words;

    pageTotals.creates += change.creates - words[firstWord + CREATES]!;
    pageTotals.updates += change.updates - words[firstWord + UPDATES]!;
    pageTotals.deletes += change.deletes - words[firstWord + DELETES]!;

    words[firstWord + CREATES] = change.creates;
    words[firstWord + UPDATES] = change.updates;
    words[firstWord + DELETES] = change.deletes;
    words[firstWord + KEY] = key;
    words[firstWord + FLAGS] =
      CHANGE_KINDS.indexOf(change.kind) |
      (change.foundNoKey ? FOUND_NO_KEY_FLAG : 0) |
      (change.isLowerBound ? LOWER_BOUND_FLAG : 0) |
      (EFFECTS.indexOf(change.effect) << EFFECT_SHIFT);
    this.#numbers[row * NUMBERS_PER_ROW + SORTED_COLUMNS.revision] = change.revision;
    this.isDirty = true;
  }

  #text(reference: number): Uint8Array {
    if (reference === EMPTY_TEXT) return EMPTY_BYTES;
    const start = this.#textStart(reference);
    return this.bytes.subarray(start, start + (reference & LENGTH_MASK));
  }

  #textStart(reference: number): number {
    return this.#rowCount * ROW_BYTES + (reference >>> LENGTH_BITS);
  }

  /**
   * Appends up to `TEXT_BYTES_MAX` bytes of a text, and returns the reference to them.
   *
   * @param candidate an existing reference, which is returned instead if it has the same bytes
   */
  #addText(text: Uint8Array, candidate: number): number {
    const length = Math.min(text.length, TEXT_BYTES_MAX);
    if (length === 0) return EMPTY_TEXT;
    if (this.#refersTo(candidate, text, length)) return candidate;

    if (this.usedBytes + length > this.bytes.length) this.#grow();
    const offset = this.usedBytes - this.#rowCount * ROW_BYTES;
    this.bytes.set(length === text.length ? text : text.subarray(0, length), this.usedBytes);
    this.usedBytes += length;
    return (offset << LENGTH_BITS) | length;
  }

  /** Returns whether a reference stands for the first `length` bytes of `text`. */
  #refersTo(reference: number, text: Uint8Array, length: number): boolean {
    if ((reference & LENGTH_MASK) !== length) return false;
    const start = this.#textStart(reference);
    for (let i = length - 1; i >= 0; i--) {
      if (this.bytes[start + i] !== text[i]) return false;
    }
    return true;
  }

  #grow(): void {
    const bytes = new Uint8Array(2 * this.bytes.length + TEXT_BYTES_MAX);
    bytes.set(this.bytes);
    this.bytes = bytes;
    this.#numbers = numbersOf(bytes, this.#rowCount);
    this.#words = wordsOf(bytes, this.#rowCount);
  }
}

function numbersOf(bytes: Uint8Array, rowCount: number): Float64Array {
  return new Float64Array(bytes.buffer, 0, rowCount * NUMBERS_PER_ROW);
}

function wordsOf(bytes: Uint8Array, rowCount: number): Int32Array {
  const start = rowCount * NUMBERS_PER_ROW * Float64Array.BYTES_PER_ELEMENT;
  return new Int32Array(bytes.buffer, start, rowCount * WORDS_PER_ROW);
}
