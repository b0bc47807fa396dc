/**
 * The Timeline of `walnut open` keeps a table with a change for each write request (`change.ts`,
 * `change-table.ts`). A page of that table holds a fixed number of changes in one buffer. So
 * millions of changes need no objects on the heap, and a page can be written to a file as it is.
 *
 * The buffer has three areas:
 *
 * 1. `NUMBERS_PER_ROW` doubles for each row;
 * 2. `WORDS_PER_ROW` 32-bit integers for each row;
 * 3. the keys of the rows. This area grows.
 */
import type { OutcomeView } from "../../views.ts";
import { Change, CHANGE_KINDS, type Counts, KEY_BYTES_MAX } from "./change.ts";

/**
 * The fields of a `Change` that never decrease from one row to the next, so that a binary search
 * works on them. For `revision` that holds only if all changes have a revision.
 */
export type SortedColumn = "index" | "revision" | "axisTime";

// The doubles of a row.
const SORTED_COLUMNS = { index: 0, revision: 1, axisTime: 2 } as const;
const AFTER = 3;
const BEFORE = 4;
const NUMBERS_PER_ROW = 5;

// The words of a row. `OUTCOME`, `MEMBER` and `USER` are numbers in `SharedValues`.
const CREATES = 0;
const UPDATES = 1;
const PUTS = 2;
const DELETES = 3;
const PRESUMED_CREATES = 4;
const PRESUMED_DELETES = 5;
const FLAGS = 6;
const KEY_START = 7;
const KEY_END = 8;
const OUTCOME = 9;
const MEMBER = 10;
const USER = 11;
const WORDS_PER_ROW = 12;

const ROW_BYTES = NUMBERS_PER_ROW * 8 + WORDS_PER_ROW * 4;
/** A new page has space for this many bytes of each row's key. */
const INITIAL_KEY_BYTES = 64;

// The bits of the word `FLAGS`. The kind is a position in its list.
const KIND_MASK = 0b111;
const IS_OPEN = 1 << 3;
const MAY_DELETE_MORE = 1 << 4;
const IS_UNBOUNDED = 1 << 5;
const HAS_CHANGES = 1 << 6;
const IS_PREFIX = 1 << 7;

/** Numbers the few values that many rows share. */
class Numbering<Value> {
  readonly #values: Value[] = [];
  readonly #numbers = new Map<Value, number>();

  numberOf(value: Value): number {
    return this.#numbers.get(value) ?? this.#add(value);
  }

  at(number: number): Value {
    return this.#values[number]!;
  }

  #add(value: Value): number {
    const number = this.#values.length;
    this.#values.push(value);
    this.#numbers.set(value, number);
    return number;
  }
}

/** What all pages of a table refer to by number. */
export class SharedValues {
  readonly names = new Numbering<string>();
  readonly outcomes = new Numbering<OutcomeView>();
}

export class ChangePage {
  /** The buffer. It is replaced when the keys outgrow it. */
  bytes: Uint8Array;
  /** The length of the part of `bytes` that is in use. */
  usedBytes: number;
  /** Whether the page has changed since it was created or loaded. */
  isDirty = false;

  readonly #rowCount: number;
  readonly #shared: SharedValues;
  /** Views of the first and the second area of `bytes`. */
  #numbers: Float64Array;
  #words: Int32Array;

  /** @param usedBytes the size of a saved page, which the caller then reads into `bytes` */
  constructor(rowCount: number, shared: SharedValues, usedBytes = rowCount * ROW_BYTES) {
    const initialBytes = rowCount * (ROW_BYTES + INITIAL_KEY_BYTES);
    this.#rowCount = rowCount;
    this.#shared = shared;
    this.usedBytes = usedBytes;
    this.bytes = new Uint8Array(Math.max(usedBytes, initialBytes));
    this.#numbers = numbersOf(this.bytes, rowCount);
    this.#words = wordsOf(this.bytes, rowCount);
  }

  /** Returns the change in a row. Its key is a view of the buffer, and is never overwritten. */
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

    this.addCountsTo(change, row, row + 1);
    change.presumedCreates = words[firstWord + PRESUMED_CREATES]!;
    change.presumedDeletes = words[firstWord + PRESUMED_DELETES]!;
    change.key = this.bytes.subarray(words[firstWord + KEY_START], words[firstWord + KEY_END]);
    change.outcome = this.#shared.outcomes.at(words[firstWord + OUTCOME]!);
    change.member = this.#shared.names.at(words[firstWord + MEMBER]!);
    change.user = this.#shared.names.at(words[firstWord + USER]!);

    const flags = words[firstWord + FLAGS]!;
    change.kind = CHANGE_KINDS[flags & KIND_MASK]!;
    change.mayDeleteMore = (flags & MAY_DELETE_MORE) !== 0;
    change.isUnbounded = (flags & IS_UNBOUNDED) !== 0;
    change.hasChanges = (flags & HAS_CHANGES) !== 0;
    change.isPrefix = (flags & IS_PREFIX) !== 0;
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
      totals.puts += words[word + PUTS]!;
      totals.deletes += words[word + DELETES]!;
      if ((words[word + FLAGS]! & IS_OPEN) !== 0) totals.openRequests++;
    }
  }

  /** Stores a change, with up to `KEY_BYTES_MAX` bytes of its key. */
  write(row: number, change: Change): void {
    // Add the key first, because that can replace `#numbers` and `#words`.
    const keyStart = this.usedBytes;
    this.#appendKey(change.key);

    const numbers = this.#numbers;
    const firstNumber = row * NUMBERS_PER_ROW;
    numbers[firstNumber + SORTED_COLUMNS.index] = change.index;
    numbers[firstNumber + SORTED_COLUMNS.revision] = change.revision;
    numbers[firstNumber + SORTED_COLUMNS.axisTime] = change.axisTime;
    numbers[firstNumber + AFTER] = change.after;
    numbers[firstNumber + BEFORE] = change.before;

    const words = this.#words;
    const firstWord = row * WORDS_PER_ROW;
    words[firstWord + CREATES] = change.creates;
    words[firstWord + UPDATES] = change.updates;
    words[firstWord + PUTS] = change.puts;
    words[firstWord + DELETES] = change.deletes;
    words[firstWord + PRESUMED_CREATES] = change.presumedCreates;
    words[firstWord + PRESUMED_DELETES] = change.presumedDeletes;
    words[firstWord + KEY_START] = keyStart;
    words[firstWord + KEY_END] = this.usedBytes;
    words[firstWord + OUTCOME] = this.#shared.outcomes.numberOf(change.outcome);
    words[firstWord + MEMBER] = this.#shared.names.numberOf(change.member);
    words[firstWord + USER] = this.#shared.names.numberOf(change.user);
    words[firstWord + FLAGS] =
      CHANGE_KINDS.indexOf(change.kind) |
      (change.openRequests > 0 ? IS_OPEN : 0) |
      (change.mayDeleteMore ? MAY_DELETE_MORE : 0) |
      (change.isUnbounded ? IS_UNBOUNDED : 0) |
      (change.hasChanges ? HAS_CHANGES : 0) |
      (change.isPrefix ? IS_PREFIX : 0);
    this.isDirty = true;
  }

  #appendKey(key: Uint8Array): void {
    const storedKey = key.length > KEY_BYTES_MAX ? key.subarray(0, KEY_BYTES_MAX) : key;
    if (this.usedBytes + storedKey.length > this.bytes.length) this.#grow();
    this.bytes.set(storedKey, this.usedBytes);
    this.usedBytes += storedKey.length;
  }

  #grow(): void {
    const bytes = new Uint8Array(2 * this.bytes.length + KEY_BYTES_MAX);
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
