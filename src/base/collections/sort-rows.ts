/**
 * Sorts millions of row numbers by their keys, as a cooperative task.
 *
 * Comparing two keys means reading both from memory that is not in the processor's cache, so this
 * sort compares no keys. It reads four bytes of each key into a number, called a _word_, and sorts
 * the words. Each group of rows with equal words is then sorted by the next four bytes:
 *
 * ```text
 * unsorted        pods/a2   pods/b1   nodes/x   pods/a1
 * by bytes 0-3    nodes/x | pods/a2   pods/b1   pods/a1
 * by bytes 4-7    nodes/x | pods/a1 | pods/a2 | pods/b1
 * ```
 *
 * A group that is too large to be sorted without a pause is first distributed into buckets by the
 * values of its words. That takes linear time, whatever the order of the rows.
 */
import type { CooperativeTask } from "../cooperative-task.ts";

/** The number of rows that are processed between two pauses. Sorting them takes a few milliseconds. */
const STEP_ROWS = 1 << 13;

/** The number of buckets into which a large group is distributed. */
const BUCKET_COUNT = 1 << 10;

/** The number of key bytes in one word. */
const WORD_BYTES = 4;
/**
 * A word is `bytes * LENGTH_FACTOR + length`. Its low three bits say how many of its bytes exist in
 * the key.
 */
const LENGTH_FACTOR = 8;

/**
 * The rows at the positions `[from, to)`, which are not sorted yet. The first `keyOffset` bytes of
 * their keys are equal.
 */
interface Group {
  readonly from: number;
  readonly to: number;
  readonly keyOffset: number;
  /** Whether `#words` already holds the words at `keyOffset` for these rows. */
  readonly hasWords: boolean;
}

/** Returns the `keyWord` at an offset of a row's key. */
export type WordOf = (row: number, keyOffset: number) => number;

/**
 * Returns the first four bytes of `bytes[offset, end)` as a word, or all bytes if there are fewer.
 * Words sort like the bytes, and a key sorts before a longer key with the same beginning.
 */
export function keyWord(bytes: Uint8Array, offset: number, end: number): number {
  if (offset + WORD_BYTES <= end) {
    const word =
      (bytes[offset]! << 24) |
      (bytes[offset + 1]! << 16) |
      (bytes[offset + 2]! << 8) |
      bytes[offset + 3]!;
    return (word >>> 0) * LENGTH_FACTOR + WORD_BYTES;
  }
  let word = 0;
  for (let i = 0; i < WORD_BYTES; i++) {
    const byte = offset + i < end ? bytes[offset + i]! : 0;
    word = word * 256 + byte;
  }
  return word * LENGTH_FACTOR + Math.max(0, end - offset);
}

/** Sorts `rows` in place. Their keys must not change until the task has finished. */
export function sortRows(rows: Int32Array, wordOf: WordOf): CooperativeTask<void> {
  return new RowSorter(rows, wordOf).run();
}

/** Whether a word has all four bytes, so that its key may have more bytes. */
function mayContinue(word: number): boolean {
  return word % LENGTH_FACTOR === WORD_BYTES;
}

/**
 * Divides the words `[low, high]` of a large group into buckets of equal width. Call `include` for
 * all words, then `count` for all words, and then `assignPositions`.
 */
class Buckets {
  low = Infinity;
  high = -Infinity;
  /** The number of rows that belong to each bucket. */
  readonly sizes = new Int32Array(BUCKET_COUNT);
  /** For each bucket, the position to which its next row moves. */
  readonly nextPositions = new Int32Array(BUCKET_COUNT);

  /** Widens `[low, high]` so that it includes the words. */
  include(words: Float64Array): void {
    for (let i = 0; i < words.length; i++) {
      if (words[i]! < this.low) this.low = words[i]!;
      if (words[i]! > this.high) this.high = words[i]!;
    }
  }

  /** Adds the words to the sizes of their buckets. */
  count(words: Float64Array): void {
    for (let i = 0; i < words.length; i++) this.sizes[this.bucketOf(words[i]!)]!++;
  }

  /** Lays the buckets out one after another, from the position `start` on. */
  assignPositions(start: number): void {
    this.nextPositions[0] = start;
    for (let bucket = 1; bucket < BUCKET_COUNT; bucket++) {
      this.nextPositions[bucket] = this.nextPositions[bucket - 1]! + this.sizes[bucket - 1]!;
    }
  }

  bucketOf(word: number): number {
    return Math.floor(((word - this.low) * BUCKET_COUNT) / (this.high - this.low + 1));
  }
}

class RowSorter {
  readonly #rows: Int32Array;
  readonly #wordOf: WordOf;
  /**
   * The current word of each row, at the row's position. Reading it from the key again would take
   * longer than all other work.
   */
  readonly #words: Float64Array;
  /**
   * Scratch space for a small group. It holds `word * STEP_ROWS + position` for each row. The
   * position in the group then survives the native sort, which needs no callback.
   */
  readonly #taggedWords: Float64Array;
  /** Scratch space for the rows of a small group in their previous order. */
  readonly #unsortedRows: Int32Array;
  readonly #pendingGroups: Group[];

  constructor(rows: Int32Array, wordOf: WordOf) {
    this.#rows = rows;
    this.#wordOf = wordOf;
    this.#words = new Float64Array(rows.length);
    this.#taggedWords = new Float64Array(Math.min(rows.length, STEP_ROWS));
    this.#unsortedRows = new Int32Array(this.#taggedWords.length);
    this.#pendingGroups = [{ from: 0, to: rows.length, keyOffset: 0, hasWords: false }];
  }

  *run(): CooperativeTask<void> {
    let rowsSincePause = 0;
    while (this.#pendingGroups.length > 0) {
      const group = this.#pendingGroups.pop()!;
      const { from, to, keyOffset, hasWords } = group;

      if (!hasWords) {
        for (let next = from; next < to; next += STEP_ROWS) {
          if (next > from) yield;
          this.#readWords(next, Math.min(next + STEP_ROWS, to), keyOffset);
        }
      }

      if (to - from > STEP_ROWS) {
        yield* this.#distribute(group);
        continue;
      }

      this.#sortSmallGroup(group);
      rowsSincePause += to - from;
      if (rowsSincePause >= STEP_ROWS) {
        rowsSincePause = 0;
        yield;
      }
    }
  }

  #readWords(from: number, to: number, keyOffset: number): void {
    for (let i = from; i < to; i++) this.#words[i] = this.#wordOf(this.#rows[i]!, keyOffset);
  }

  /** Distributes a large group into buckets, each of which becomes a new group. */
  *#distribute({ from, to, keyOffset }: Group): CooperativeTask<void> {
    // 1. Find the lowest and the highest word. If all words are equal, the next bytes decide.
    const buckets = new Buckets();
    for (let next = from; next < to; next += STEP_ROWS) {
      buckets.include(this.#words.subarray(next, Math.min(next + STEP_ROWS, to)));
      yield;
    }
    if (buckets.low === buckets.high) {
      if (mayContinue(buckets.low)) this.#pushGroup(from, to, keyOffset + WORD_BYTES, false);
      return;
    }

    // 2. Count the rows of each bucket, which gives the buckets their positions.
    for (let next = from; next < to; next += STEP_ROWS) {
      buckets.count(this.#words.subarray(next, Math.min(next + STEP_ROWS, to)));
      yield;
    }
    buckets.assignPositions(from);

    // 3. Fill the buckets one after another.
    let start = from;
    for (let bucket = 0; bucket < BUCKET_COUNT; bucket++) {
      const end = start + buckets.sizes[bucket]!;
      while (buckets.nextPositions[bucket]! < end) {
        this.#moveRows(buckets, bucket, end);
        yield;
      }
      this.#pushGroup(start, end, keyOffset, true);
      start = end;
    }
  }

  /**
   * Swaps the row at a bucket's next position into the bucket where that row belongs. It repeats
   * this until the bucket is filled up to `end`, or a pause is due.
   */
  #moveRows(buckets: Buckets, bucket: number, end: number): void {
    const { nextPositions } = buckets;
    for (let moved = 0; moved < STEP_ROWS && nextPositions[bucket]! < end; moved++) {
      const position = nextPositions[bucket]!;
      const targetBucket = buckets.bucketOf(this.#words[position]!);
      this.#swap(position, nextPositions[targetBucket]!);
      nextPositions[targetBucket]!++;
    }
  }

  #swap(a: number, b: number): void {
    const row = this.#rows[a]!;
    const word = this.#words[a]!;
    this.#rows[a] = this.#rows[b]!;
    this.#words[a] = this.#words[b]!;
    this.#rows[b] = row;
    this.#words[b] = word;
  }

  /** Queues a group for sorting, unless it has fewer than two rows. */
  #pushGroup(from: number, to: number, keyOffset: number, hasWords: boolean): void {
    if (to - from > 1) this.#pendingGroups.push({ from, to, keyOffset, hasWords });
  }

  /**
   * Sorts a group by its words. Each run of rows with equal words becomes a new group, unless their
   * keys have ended.
   */
  #sortSmallGroup({ from, to, keyOffset }: Group): void {
    const rows = this.#rows;
    const size = to - from;
    for (let i = 0; i < size; i++) {
      this.#unsortedRows[i] = rows[from + i]!;
      this.#taggedWords[i] = this.#words[from + i]! * STEP_ROWS + i;
    }
    const taggedWords = this.#taggedWords.subarray(0, size).sort();

    let runStart = from;
    let previousWord = -1;
    for (let i = 0; i < size; i++) {
      const word = Math.floor(taggedWords[i]! / STEP_ROWS);
      rows[from + i] = this.#unsortedRows[taggedWords[i]! - word * STEP_ROWS]!;
      if (word === previousWord) continue;
      if (mayContinue(previousWord)) {
        this.#pushGroup(runStart, from + i, keyOffset + WORD_BYTES, false);
      }
      runStart = from + i;
      previousWord = word;
    }
    if (mayContinue(previousWord)) this.#pushGroup(runStart, to, keyOffset + WORD_BYTES, false);
  }
}
