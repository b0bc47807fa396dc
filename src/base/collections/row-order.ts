/**
 * Keeps millions of rows sorted by their keys, without an object for each row. A row is only a
 * number here. The caller stores the keys, and compares them on request (`OrderedRows`).
 *
 * The rows lie in a sequence of sorted _chunks_ of at most `CHUNK_MAX` rows. The caller can mark
 * rows, and each chunk knows how many of its rows are marked, so a range can be counted without a
 * scan. Four parallel arrays describe the chunks:
 *
 * ```text
 * firstRows      12   907    31 ...   the search for a chunk needs only this array
 * lengths       256   130   201 ...
 * markedCounts  256   129     0 ...
 * slots           0     2     1 ...   where the rows are stored
 * ```
 *
 * A _slot_ is space for `CHUNK_MAX` rows in one of the large blocks. Inserting a chunk shifts the
 * ends of the four arrays, but moves no rows. With two million keys that is 200 KB and takes a few
 * microseconds, once for every 128 new keys. When the arrays are full, their size is doubled.
 *
 * Invariants:
 *
 * - No chunk is empty.
 * - Each chunk is sorted, and its last key is below the first key of the next chunk.
 * - Each slot belongs to one chunk, or is free.
 */
import { allocateInMemory, type Allocate } from "./allocate.ts";
import { invariant } from "../errors.ts";

const CHUNK_BITS = 8;
const CHUNK_MAX = 1 << CHUNK_BITS;
/**
 * Two adjacent chunks are merged when they have at most this many rows together. It is well below
 * `CHUNK_MAX`, so that the merged chunk is not split again soon.
 */
const CHUNK_MERGED_MAX = CHUNK_MAX / 2;
/** A block has 2^6 slots, which is 64 KiB. */
const BLOCK_BITS = 6;
/** The initial capacity of the arrays that describe the chunks. */
const CHUNKS_MIN = 64;

/** What `RowOrder` needs to know from the owner of the rows. */
export interface OrderedRows {
  /**
   * Compares the key of a row with `bytes[start, end)`. The result is negative if the row sorts
   * first, and 0 if the keys are equal.
   */
  compare(row: number, bytes: Uint8Array, start: number, end: number): number;
  /**
   * Whether `countMarked` counts a row. The owner must call `markChanged` when this changes for a
   * row that has been added.
   */
  isMarked(row: number): boolean;
}

export class RowOrder {
  readonly #rows: OrderedRows;
  readonly #allocate: Allocate;

  #chunkCount = 0;
  #firstRows: Int32Array = new Int32Array(CHUNKS_MIN);
  #lengths: Int32Array = new Int32Array(CHUNKS_MIN);
  #markedCounts: Int32Array = new Int32Array(CHUNKS_MIN);
  #slots: Int32Array = new Int32Array(CHUNKS_MIN);

  readonly #blocks: Int32Array[] = [];
  readonly #freeSlots: number[] = [];
  /** The number of slots that have ever been used, including the free slots. */
  #slotCount = 0;

  /**
   * The chunk of the last row that was added, removed or marked. The next change is likely to be in
   * the same chunk.
   */
  #recentChunk = 0;
  #size = 0;
  #markedCount = 0;

  constructor(rows: OrderedRows, allocate = allocateInMemory) {
    this.#rows = rows;
    this.#allocate = allocate;
  }

  get size(): number {
    return this.#size;
  }

  /** The number of marked rows. */
  get marked(): number {
    return this.#markedCount;
  }

  /** Adds a row with the key `bytes[start, end)`. No other row may have that key. */
  add(row: number, bytes: Uint8Array, start: number, end: number): void {
    if (this.#chunkCount === 0) {
      this.#insertChunk(0, 0);
      // The search below reads the first row, although the chunk is still empty.
      this.#firstRows[0] = row;
    }

    // Find the position. Keys are often added in ascending order, so try the end of the chunk
    // first.
    let chunk = this.#chunkForChange(bytes, start, end);
    let position = this.#lengths[chunk]!;
    const isBeforeLastRow =
      position > 0 && this.#rows.compare(this.#rowAt(chunk, position - 1), bytes, start, end) > 0;
    if (isBeforeLastRow) position = this.#lowerBound(chunk, bytes, start, end);

    // Split a full chunk in the middle. But ascending keys would then leave all chunks half empty,
    // so a row after all other rows begins a new chunk instead.
    if (this.#lengths[chunk] === CHUNK_MAX) {
      const isAfterAllRows = position === CHUNK_MAX && chunk === this.#chunkCount - 1;
      const cut = isAfterAllRows ? CHUNK_MAX : CHUNK_MAX / 2;
      this.#split(chunk, cut);
      if (isAfterAllRows || position > cut) {
        chunk++;
        position -= cut;
      }
    }

    this.#insertRow(chunk, position, row);
    this.#recentChunk = chunk;
  }

  /**
   * Adds a row whose key is above all other keys. It compares no keys, and fills each chunk
   * completely.
   */
  append(row: number): void {
    if (this.#chunkCount === 0 || this.#lengths[this.#chunkCount - 1] === CHUNK_MAX) {
      this.#insertChunk(this.#chunkCount, 0);
    }
    this.#recentChunk = this.#chunkCount - 1;
    this.#insertRow(this.#recentChunk, this.#lengths[this.#recentChunk]!, row);
  }

  /** Removes a row, whose key is `bytes[start, end)`. Returns whether the row existed. */
  delete(row: number, bytes: Uint8Array, start: number, end: number): boolean {
    if (this.#chunkCount === 0) return false;
    const chunk = this.#chunkForChange(bytes, start, end);
    const position = this.#positionOf(chunk, row);
    if (position < 0) return false;
    this.#recentChunk = chunk;

    const markedCount = this.#rows.isMarked(row) ? 1 : 0;
    const block = this.#blockOf(chunk);
    const offset = this.#offsetOf(chunk);
    const length = this.#lengths[chunk]!;
    block.copyWithin(offset + position, offset + position + 1, offset + length);
    this.#lengths[chunk] = length - 1;
    this.#markedCounts[chunk]! -= markedCount;
    this.#markedCount -= markedCount;
    this.#size--;

    if (length === 1) {
      this.#removeChunk(chunk);
    } else {
      if (position === 0) this.#firstRows[chunk] = block[offset]!;
      this.#mergeIfSmall(chunk);
    }
    return true;
  }

  /**
   * Updates the counts of marked rows. Call it right after `isMarked` has changed for the row with
   * the key `bytes[start, end)`.
   */
  markChanged(bytes: Uint8Array, start: number, end: number, marked: boolean): void {
    const change = marked ? 1 : -1;
    this.#recentChunk = this.#chunkForChange(bytes, start, end);
    this.#markedCounts[this.#recentChunk]! += change;
    this.#markedCount += change;
  }

  /**
   * Calls `callback` for each row with a key in `[low, high)`, in ascending order, until the
   * callback returns false. If `high` is undefined, the range has no upper bound.
   *
   * No row may be added or removed before this method returns. A scan that must pause uses
   * `chunkFrom`.
   */
  visit(low: Uint8Array, high: Uint8Array | undefined, callback: (row: number) => boolean): void {
    if (this.#chunkCount === 0) return;
    const lastChunk =
      high === undefined ? this.#chunkCount - 1 : this.#chunkFor(high, 0, high.length);
    const endInLastChunk =
      high === undefined
        ? this.#lengths[lastChunk]!
        : this.#lowerBound(lastChunk, high, 0, high.length);

    let chunk = this.#chunkFor(low, 0, low.length);
    let position = this.#lowerBound(chunk, low, 0, low.length);
    for (; chunk <= lastChunk; chunk++) {
      const block = this.#blockOf(chunk);
      const offset = this.#offsetOf(chunk);
      const end = chunk === lastChunk ? endInLastChunk : this.#lengths[chunk]!;
      for (; position < end; position++) {
        if (!callback(block[offset + position]!)) return;
      }
      position = 0;
    }
  }

  /**
   * Returns a copy of the next rows from the key `low` on, up to the end of their chunk. The result
   * is empty if there are no such rows.
   *
   * To continue a scan, call this method again with the last key plus a zero byte. Rows may be
   * added and removed between two calls.
   */
  chunkFrom(low: Uint8Array): Int32Array {
    if (this.#chunkCount === 0) return new Int32Array(0);
    let chunk = this.#chunkFor(low, 0, low.length);
    let position = this.#lowerBound(chunk, low, 0, low.length);
    if (position === this.#lengths[chunk]) {
      chunk++;
      position = 0;
    }
    if (chunk === this.#chunkCount) return new Int32Array(0);
    const offset = this.#offsetOf(chunk);
    return this.#blockOf(chunk).slice(offset + position, offset + this.#lengths[chunk]!);
  }

  /**
   * Counts the marked rows with a key in `[low, high)`. It scans at most the first and the last
   * chunk, and uses the stored counts of the chunks between them.
   */
  countMarked(low: Uint8Array, high: Uint8Array | undefined): number {
    if (this.#chunkCount === 0) return 0;
    const firstChunk = this.#chunkFor(low, 0, low.length);
    const startInFirstChunk = this.#lowerBound(firstChunk, low, 0, low.length);
    const lastChunk =
      high === undefined ? this.#chunkCount - 1 : this.#chunkFor(high, 0, high.length);
    const endInLastChunk =
      high === undefined
        ? this.#lengths[lastChunk]!
        : this.#lowerBound(lastChunk, high, 0, high.length);
    if (lastChunk < firstChunk) return 0;
    if (firstChunk === lastChunk) {
      return this.#countMarkedIn(firstChunk, startInFirstChunk, endInLastChunk);
    }
    let count =
      this.#countMarkedIn(firstChunk, startInFirstChunk, this.#lengths[firstChunk]!) +
      this.#countMarkedIn(lastChunk, 0, endInLastChunk);
    for (let chunk = firstChunk + 1; chunk < lastChunk; chunk++) {
      count += this.#markedCounts[chunk]!;
    }
    return count;
  }

  /**
   * Estimates the number of rows with a key in `[low, high)`. The result is never too low, and at
   * most two chunks too high.
   */
  estimateCount(low: Uint8Array, high: Uint8Array | undefined): number {
    if (this.#chunkCount === 0) return 0;
    const lastChunk =
      high === undefined ? this.#chunkCount - 1 : this.#chunkFor(high, 0, high.length);
    let count = 0;
    for (let chunk = this.#chunkFor(low, 0, low.length); chunk <= lastChunk; chunk++) {
      count += this.#lengths[chunk]!;
    }
    return count;
  }

  /** Checks the invariants. Only tests call this. */
  check(keyOf: (row: number) => Uint8Array): void {
    let size = 0;
    let marked = 0;
    let previous: number | undefined;
    const slots = new Set<number>(this.#freeSlots);
    for (let chunk = 0; chunk < this.#chunkCount; chunk++) {
      const length = this.#lengths[chunk]!;
      invariant(length > 0, "a chunk is never empty");
      invariant(length <= CHUNK_MAX, "a chunk is never too long");
      invariant(
        this.#firstRows[chunk] === this.#rowAt(chunk, 0),
        "`firstRows` has the first row of each chunk",
      );
      for (let position = 0; position < length; position++) {
        const row = this.#rowAt(chunk, position);
        const key = keyOf(row);
        invariant(
          previous === undefined || this.#rows.compare(previous, key, 0, key.length) < 0,
          "keys ascend",
        );
        previous = row;
      }
      invariant(
        this.#scanMarked(chunk, 0, length) === this.#markedCounts[chunk],
        "`markedCounts` has the number of marked rows of each chunk",
      );
      invariant(!slots.has(this.#slots[chunk]!), "a slot belongs to one chunk");
      slots.add(this.#slots[chunk]!);
      size += length;
      marked += this.#markedCounts[chunk]!;
    }
    invariant(slots.size === this.#slotCount, "a slot belongs to a chunk or is free");
    invariant(size === this.#size, "the size is right");
    invariant(marked === this.#markedCount, "the number of marked rows is right");
  }

  /** Returns the block that stores the rows of a chunk. */
  #blockOf(chunk: number): Int32Array {
    return this.#blocks[this.#slots[chunk]! >>> BLOCK_BITS]!;
  }

  /** Returns where the rows of a chunk begin in its block. */
  #offsetOf(chunk: number): number {
    return (this.#slots[chunk]! & ((1 << BLOCK_BITS) - 1)) << CHUNK_BITS;
  }

  #rowAt(chunk: number, position: number): number {
    return this.#blockOf(chunk)[this.#offsetOf(chunk) + position]!;
  }

  /** Returns the position of a row in a chunk, or -1. It compares no keys. */
  #positionOf(chunk: number, row: number): number {
    const block = this.#blockOf(chunk);
    const offset = this.#offsetOf(chunk);
    const length = this.#lengths[chunk]!;
    for (let position = 0; position < length; position++) {
      if (block[offset + position] === row) return position;
    }
    return -1;
  }

  /** Counts the marked rows at the positions `[from, to)` of a chunk. */
  #countMarkedIn(chunk: number, from: number, to: number): number {
    const isWholeChunk = from === 0 && to === this.#lengths[chunk];
    return isWholeChunk ? this.#markedCounts[chunk]! : this.#scanMarked(chunk, from, to);
  }

  /** Like `#countMarkedIn`, but it never relies on the chunk's stored count. */
  #scanMarked(chunk: number, from: number, to: number): number {
    const block = this.#blockOf(chunk);
    const offset = this.#offsetOf(chunk);
    let count = 0;
    for (let i = from; i < to; i++) if (this.#rows.isMarked(block[offset + i]!)) count++;
    return count;
  }

  /**
   * Returns the chunk to which a key belongs: the last chunk whose first key is not above that key.
   * A key below all other keys belongs to the first chunk.
   */
  #chunkFor(bytes: Uint8Array, start: number, end: number): number {
    let low = 0;
    let high = this.#chunkCount;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#rows.compare(this.#firstRows[middle]!, bytes, start, end) <= 0) low = middle + 1;
      else high = middle;
    }
    return Math.max(0, low - 1);
  }

  /** Like `#chunkFor`, but it tries the chunk of the last change first. */
  #chunkForChange(bytes: Uint8Array, start: number, end: number): number {
    const recent = this.#recentChunk;
    const hasRows = recent < this.#chunkCount && this.#lengths[recent] !== 0;
    if (!hasRows) return this.#chunkFor(bytes, start, end);

    const isBeforeChunk = this.#rows.compare(this.#firstRows[recent]!, bytes, start, end) > 0;
    if (isBeforeChunk) return this.#chunkFor(bytes, start, end);

    const isBeforeNextChunk =
      recent + 1 === this.#chunkCount ||
      this.#rows.compare(this.#firstRows[recent + 1]!, bytes, start, end) > 0;
    return isBeforeNextChunk ? recent : this.#chunkFor(bytes, start, end);
  }

  /** Returns the position of the first row in a chunk whose key is not below `bytes[start, end)`. */
  #lowerBound(chunk: number, bytes: Uint8Array, start: number, end: number): number {
    const block = this.#blockOf(chunk);
    const offset = this.#offsetOf(chunk);
    let low = 0;
    let high = this.#lengths[chunk]!;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#rows.compare(block[offset + middle]!, bytes, start, end) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Inserts a row into a chunk that is not full. */
  #insertRow(chunk: number, position: number, row: number): void {
    const block = this.#blockOf(chunk);
    const offset = this.#offsetOf(chunk);
    const length = this.#lengths[chunk]!;
    if (position < length) {
      block.copyWithin(offset + position + 1, offset + position, offset + length);
    }
    block[offset + position] = row;
    if (position === 0) this.#firstRows[chunk] = row;
    const markedCount = this.#rows.isMarked(row) ? 1 : 0;
    this.#lengths[chunk] = length + 1;
    this.#markedCounts[chunk]! += markedCount;
    this.#markedCount += markedCount;
    this.#size++;
  }

  /**
   * Moves the rows from the position `cut` on into a new chunk. If `cut` is the length of the
   * chunk, the new chunk is empty, and the caller must add a row to it.
   */
  #split(chunk: number, cut: number): void {
    const movedCount = this.#lengths[chunk]! - cut;
    this.#insertChunk(chunk + 1, movedCount);
    const from = this.#offsetOf(chunk) + cut;
    this.#blockOf(chunk + 1).set(
      this.#blockOf(chunk).subarray(from, from + movedCount),
      this.#offsetOf(chunk + 1),
    );
    if (movedCount === 0) return;
    this.#firstRows[chunk + 1] = this.#rowAt(chunk + 1, 0);
    this.#markedCounts[chunk + 1] = this.#scanMarked(chunk + 1, 0, movedCount);
    this.#lengths[chunk] = cut;
    this.#markedCounts[chunk]! -= this.#markedCounts[chunk + 1]!;
  }

  /**
   * Merges a chunk with the chunk before it if both together are small. The first chunk is merged
   * with the second instead.
   */
  #mergeIfSmall(chunk: number): void {
    const left = chunk > 0 ? chunk - 1 : chunk;
    const right = left + 1;
    if (right >= this.#chunkCount) return;
    if (this.#lengths[left]! + this.#lengths[right]! > CHUNK_MERGED_MAX) return;

    const offset = this.#offsetOf(right);
    const movedRows = this.#blockOf(right).subarray(offset, offset + this.#lengths[right]!);
    this.#blockOf(left).set(movedRows, this.#offsetOf(left) + this.#lengths[left]!);
    this.#lengths[left]! += this.#lengths[right]!;
    this.#markedCounts[left]! += this.#markedCounts[right]!;
    this.#removeChunk(right);
  }

  /**
   * Inserts a chunk with `length` rows. The caller must write those rows, and set the chunk's first
   * row and its count of marked rows.
   */
  #insertChunk(chunk: number, length: number): void {
    if (this.#chunkCount === this.#firstRows.length) {
      this.#firstRows = doubled(this.#firstRows);
      this.#lengths = doubled(this.#lengths);
      this.#markedCounts = doubled(this.#markedCounts);
      this.#slots = doubled(this.#slots);
    }
    for (const column of [this.#firstRows, this.#lengths, this.#markedCounts, this.#slots]) {
      column.copyWithin(chunk + 1, chunk, this.#chunkCount);
    }
    this.#chunkCount++;
    this.#lengths[chunk] = length;
    this.#markedCounts[chunk] = 0;
    this.#slots[chunk] = this.#freeSlots.pop() ?? this.#newSlot();
  }

  #removeChunk(chunk: number): void {
    this.#freeSlots.push(this.#slots[chunk]!);
    for (const column of [this.#firstRows, this.#lengths, this.#markedCounts, this.#slots]) {
      column.copyWithin(chunk, chunk + 1, this.#chunkCount);
    }
    this.#chunkCount--;
  }

  /** Returns a slot that has never been used, and allocates its block if necessary. */
  #newSlot(): number {
    const slot = this.#slotCount;
    this.#slotCount++;
    if (slot >>> BLOCK_BITS === this.#blocks.length) {
      const blockBytes = Int32Array.BYTES_PER_ELEMENT << (BLOCK_BITS + CHUNK_BITS);
      this.#blocks.push(new Int32Array(this.#allocate(blockBytes, "scattered")));
    }
    return slot;
  }
}

function doubled(column: Int32Array): Int32Array {
  const grown = new Int32Array(column.length * 2);
  grown.set(column);
  return grown;
}
