/**
 * The keys that a user may read, or write: the ranges of all roles of the user as one sorted set of disjoint half-open ranges. A lookup is a
 * binary search without allocations.
 *
 * Invariants:
 * - ranges that overlap or touch are merged, so a span is covered exactly when ONE range covers it (the same result as in etcd, whose tree
 *   merges adjacent ranges);
 * - a range end of one zero byte means "no upper bound", in permissions and in requests. It must not be converted to an empty range end
 *   before it gets here, because that means a single key: a watch "from the key on" would be checked as a watch of the key (fixed in
 *   etcd 3.5.33);
 * - a permission whose end is not after its key covers nothing: old versions of etcd stored such permissions.
 *
 * Keys are latin1 text, which sorts like its bytes.
 */
import { latin1FromBytes } from "../../base/binary/text.js";
import { PermissionTree } from "./permission-tree.js";

/** The end of a range without an upper bound. */
const OPEN = "";

export interface KeyRange {
  readonly key: Uint8Array;
  /** Empty: the single key. One zero byte: all keys from `key` on. */
  readonly rangeEnd: Uint8Array;
}

interface Span {
  readonly begin: string;
  /** `OPEN` without an upper bound. */
  readonly end: string;
}

export class PermittedRanges {
  readonly #begins: readonly string[];
  readonly #ends: readonly string[];
  readonly #ranges: readonly KeyRange[];
  #tree: PermissionTree | undefined;

  /** @param ranges in the order of the roles and, within a role, in its order: `permission-tree.ts` explains why it matters */
  constructor(ranges: readonly KeyRange[]) {
    this.#ranges = ranges;
    const spans = joined(ranges.map(spanOf).filter(({ begin, end }) => begin !== "" && isBefore(begin, end)));
    this.#begins = spans.map(({ begin }) => begin);
    this.#ends = spans.map(({ end }) => end);
  }

  hasKey(key: string): boolean {
    const at = this.#lastBeginningUpTo(key);
    return at >= 0 && isBefore(key, this.#ends[at]!);
  }

  /** Like `hasKey`, for the key `bytes[start, end)`. */
  hasKeyIn(bytes: Uint8Array, start: number, end: number): boolean {
    let low = 0;
    let high = this.#begins.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareToText(bytes, start, end, this.#begins[middle]!) >= 0) low = middle + 1;
      else high = middle;
    }
    if (low === 0) return false;
    const limit = this.#ends[low - 1]!;
    return limit === OPEN || compareToText(bytes, start, end, limit) < 0;
  }

  /**
   * Whether all of `[key, rangeEnd)` is covered.
   *
   * @param rangeEnd as in a request: empty for the single key, one zero byte for all keys from `key` on
   */
  covers(key: string, rangeEnd: string): boolean {
    if (rangeEnd === "") return this.hasKey(key);
    if (rangeEnd !== "\0" && rangeEnd <= key) return this.#allowsReversed(key, rangeEnd);
    const at = this.#lastBeginningUpTo(key);
    if (at < 0 || !isBefore(key, this.#ends[at]!)) return false;
    const limit = this.#ends[at]!;
    return limit === OPEN || (rangeEnd !== "\0" && rangeEnd <= limit);
  }

  /** Whether any key of the given range is permitted. */
  overlaps(key: string, rangeEnd: string): boolean {
    const next = this.#begins[this.#lastBeginningUpTo(key) + 1];
    return this.hasKey(key) || (next !== undefined && (rangeEnd === "\0" || next < rangeEnd));
  }

  #allowsReversed(begin: string, end: string): boolean {
    this.#tree ??= new PermissionTree(this.#ranges.map(spanOf));
    return this.#tree.allows({ begin, end });
  }

  /** Index of the last range that begins at or before the key; -1 for none. */
  #lastBeginningUpTo(key: string): number {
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

/** Whether a role may have a permission for this range: a key, a range with at least one key, or all keys from one on. */
export function isValidPermissionRange({ key, rangeEnd }: KeyRange): boolean {
  const { begin, end } = spanOf({ key, rangeEnd });
  return begin !== "" && isBefore(begin, end);
}

function spanOf({ key, rangeEnd }: KeyRange): Span {
  const begin = latin1FromBytes(key);
  if (rangeEnd.length === 0) return { begin, end: `${begin}\0` };
  const isOpen = rangeEnd.length === 1 && rangeEnd[0] === 0;
  return { begin, end: isOpen ? OPEN : latin1FromBytes(rangeEnd) };
}

function joined(spans: Span[]): Span[] {
  spans.sort((a, b) => (a.begin < b.begin ? -1 : a.begin > b.begin ? 1 : 0));
  const result: Span[] = [];
  for (const span of spans) {
    const last = result.at(-1);
    if (last === undefined || (last.end !== OPEN && last.end < span.begin)) result.push(span);
    else if (last.end !== OPEN && isBefore(last.end, span.end)) {
      result[result.length - 1] = { begin: last.begin, end: span.end };
    }
  }
  return result;
}

function isBefore(key: string, end: string): boolean {
  return end === OPEN || key < end;
}

function compareToText(bytes: Uint8Array, start: number, end: number, text: string): number {
  const size = Math.min(end - start, text.length);
  for (let i = 0; i < size; i++) {
    const difference = bytes[start + i]! - text.charCodeAt(i);
    if (difference !== 0) return difference;
  }
  return end - start - text.length;
}
