/**
 * A set of keys, stored as sorted half-open ranges `[begin, end)`. A lookup is a binary search, and
 * allocates nothing. Keys are latin1 strings, which sort like their bytes.
 *
 * Invariant: ranges that overlap or touch are merged. So the set covers a range exactly if one
 * stored range covers it.
 */

/** The end of a range without an upper bound. */
export const OPEN = "";

export class KeySet {
  /** Range i is `[#begins[i], #ends[i])`. */
  readonly #begins: string[] = [];
  readonly #ends: string[] = [];

  /**
   * Adds the keys of a range. If `end` is not after `begin`, the range is empty. Adding ranges in
   * ascending order is fastest, because no stored range has to move.
   */
  add(begin: string, end: string): void {
    if (!isBefore(begin, end)) return;

    // Find the stored ranges `[low, high)` that overlap or touch the new range.
    let low = this.#lastRangeBeginningUpTo(begin);
    if (low < 0 || !reaches(this.#ends[low]!, begin)) low++;
    let high = low;
    let mergedBegin = begin;
    let mergedEnd = end;
    while (high < this.#begins.length && reaches(mergedEnd, this.#begins[high]!)) {
      const storedBegin = this.#begins[high]!;
      const storedEnd = this.#ends[high]!;
      if (storedBegin < mergedBegin) mergedBegin = storedBegin;
      if (mergedEnd !== OPEN && isBefore(mergedEnd, storedEnd)) mergedEnd = storedEnd;
      high++;
    }

    // Replace those ranges with the merged range.
    this.#begins.splice(low, high - low, mergedBegin);
    this.#ends.splice(low, high - low, mergedEnd);
  }

  addAll(other: KeySet): void {
    for (let i = 0; i < other.#begins.length; i++) this.add(other.#begins[i]!, other.#ends[i]!);
  }

  has(key: string): boolean {
    const position = this.#lastRangeBeginningUpTo(key);
    return position >= 0 && isBefore(key, this.#ends[position]!);
  }

  /** Like `has`, for the key `bytes[start, end)`. */
  hasBytes(bytes: Uint8Array, start: number, end: number): boolean {
    let low = 0;
    let high = this.#begins.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareToText(bytes, start, end, this.#begins[middle]!) >= 0) low = middle + 1;
      else high = middle;
    }
    if (low === 0) return false;
    const rangeEnd = this.#ends[low - 1]!;
    return rangeEnd === OPEN || compareToText(bytes, start, end, rangeEnd) < 0;
  }

  /** Whether the set has every key of a range. That is true for an empty range. */
  covers(begin: string, end: string): boolean {
    if (!isBefore(begin, end)) return true;
    const position = this.#lastRangeBeginningUpTo(begin);
    if (position < 0) return false;
    const rangeEnd = this.#ends[position]!;
    return rangeEnd === OPEN || (end !== OPEN && end <= rangeEnd);
  }

  /** Whether the set has `begin`, or a later key before `end`. */
  overlaps(begin: string, end: string): boolean {
    const nextBegin = this.#begins[this.#lastRangeBeginningUpTo(begin) + 1];
    return this.has(begin) || (nextBegin !== undefined && isBefore(nextBegin, end));
  }

  /**
   * Returns the position of the last range that begins at or before a key, or -1 if there is no
   * such range.
   */
  #lastRangeBeginningUpTo(key: string): number {
    let low = 0;
    let high = this.#begins.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#begins[middle]! <= key) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }
}

/** Whether a key is before the end of a range, which may be `OPEN`. */
export function isBefore(key: string, end: string): boolean {
  return end === OPEN || key < end;
}

/** Whether a range with this end overlaps or touches a later range that begins at `key`. */
function reaches(end: string, key: string): boolean {
  return end === OPEN || key <= end;
}

/**
 * Compares `bytes[start, end)` with a latin1 string. The result is negative if the bytes sort
 * first.
 */
function compareToText(bytes: Uint8Array, start: number, end: number, text: string): number {
  const size = Math.min(end - start, text.length);
  for (let i = 0; i < size; i++) {
    const difference = bytes[start + i]! - text.charCodeAt(i);
    if (difference !== 0) return difference;
  }
  return end - start - text.length;
}
