/**
 * The ranges of keys of `walnut/etcd3`, with the conventions of etcd's requests: an empty end
 * selects the single key `start`, and an end of one zero byte selects all keys from `start` on.
 */
import { hasKey } from "../../base/key-ranges.ts";
import { checkOptions } from "../options.ts";
import { EMPTY, NO_END, prefixEndOf, toBuffer } from "./keys.ts";

/** What `Range.from` accepts. A string or a buffer is a single key. */
export type Rangable =
  | Range
  | string
  | Buffer
  | { start: string | Buffer; end: string | Buffer }
  | { prefix: string | Buffer };

/**
 * The keys from `start` up to but not including `end`. Without an end, the range is the single key
 * `start`.
 */
export class Range {
  readonly start: Buffer;
  readonly end: Buffer;

  constructor(start: Buffer | string, end: Buffer | string = EMPTY) {
    this.start = toBuffer(start);
    this.end = toBuffer(end);
  }

  /** Returns the range of all keys that begin with `prefix`. An empty prefix selects every key. */
  static prefix(prefix: string | Buffer): Range {
    // An empty array would be converted to an empty prefix, and so select every key.
    if (Array.isArray(prefix) && prefix.length === 0) {
      throw new TypeError("expected a prefix, found an empty array");
    }
    const bytes = toBuffer(prefix);
    return new Range(bytes.length === 0 ? NO_END : bytes, prefixEndOf(bytes));
  }

  /** Returns the range that `value` describes. */
  static from(value: Rangable): Range {
    if (value instanceof Range) return value;
    if (typeof value === "string" || value instanceof Uint8Array) return new Range(value);
    return "prefix" in value ? Range.prefix(value.prefix) : new Range(value.start, value.end);
  }

  /** Whether a key is in the range. */
  includes(value: string | Buffer): boolean {
    return hasKey({ key: this.start, rangeEnd: this.end }, toBuffer(value));
  }

  /** Returns -1 if this range is before `other`, 1 if it is after `other`, and 0 if they overlap. */
  compare(other: Range): number {
    if (compareBounds(exclusiveEndOf(this), other.start) <= 0) return -1;
    if (compareBounds(exclusiveEndOf(other), this.start) <= 0) return 1;
    return 0;
  }
}

/**
 * Does the same as `Range.from`, for the range of a deletion or a permission. In such a range, a
 * misspelt field must not select other keys than the program intends.
 *
 * @throws TypeError for a field that `Range.from` would ignore
 */
export function strictRange(value: Rangable): Range {
  if (typeof value === "object" && !ArrayBuffer.isView(value)) {
    checkOptions(value, "prefix" in value ? ["prefix"] : ["start", "end"], "a range");
  }
  return Range.from(value);
}

/** Returns the first key after a range, or an empty buffer if the range has no upper bound. */
function exclusiveEndOf({ start, end }: Range): Buffer {
  const isSingleKey = end.length === 0;
  if (isSingleKey) return Buffer.concat([start, NO_END]);
  return end.equals(NO_END) ? EMPTY : end;
}

/** Compares two bounds as `Buffer.compare` does, except that an empty bound is after every key. */
function compareBounds(a: Buffer, b: Buffer): number {
  if (a.length === 0) return b.length === 0 ? 0 : 1;
  if (b.length === 0) return -1;
  return Buffer.compare(a, b);
}
