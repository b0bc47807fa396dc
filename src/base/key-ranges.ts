/**
 * Ranges of keys, as etcd's requests express them, and as half-open intervals. An interval needs no
 * special cases for a single key or an open end, so intervals are easy to compare.
 */
import { compareBytes, equalBytes } from "./binary/bytes.ts";

/** The keys in `[key, rangeEnd)`. */
export interface KeyRange {
  readonly key: Uint8Array;
  /**
   * The end of the range. If it is empty, the range has only `key`. If it is one zero byte, the
   * range has all keys from `key` on.
   */
  readonly rangeEnd: Uint8Array;
}

/**
 * As `rangeEnd`, this zero byte means that a range has no upper bound. As `key`, it is the smallest
 * key.
 */
export const EVERYTHING_FROM: Uint8Array<ArrayBuffer> = Uint8Array.of(0);

/** Whether the end of a range means "no upper bound". */
export function isOpenEnd(rangeEnd: Uint8Array): boolean {
  return rangeEnd.length === 1 && rangeEnd[0] === 0;
}

export function hasKey({ key: low, rangeEnd: end }: KeyRange, key: Uint8Array): boolean {
  if (end.length === 0) return equalBytes(low, key);
  return compareBytes(key, low) >= 0 && (isOpenEnd(end) || compareBytes(key, end) < 0);
}

/**
 * Returns the first key after all keys with a prefix. If there is no such key, the result is
 * `EVERYTHING_FROM`.
 */
export function prefixEnd(prefix: Uint8Array): Uint8Array {
  for (let position = prefix.length - 1; position >= 0; position--) {
    const byte = prefix[position]!;
    if (byte === 0xff) continue;
    // Copy explicitly: Buffer's `slice` would share the memory.
    const end = Uint8Array.from(prefix.subarray(0, position + 1));
    end[position] = byte + 1;
    return end;
  }
  return EVERYTHING_FROM;
}

/**
 * Like `prefixEnd`, for a latin1 string. The server keeps its keys in that form, and must not
 * convert them for each write. An empty result means that there is no upper bound.
 */
export function latin1PrefixEnd(prefix: string): string {
  for (let position = prefix.length - 1; position >= 0; position--) {
    const byte = prefix.charCodeAt(position);
    if (byte !== 0xff) return prefix.slice(0, position) + String.fromCharCode(byte + 1);
  }
  return "";
}

/** Returns the range of all keys that begin with `prefix`. An empty prefix gives all keys. */
export function prefixRange(prefix: Uint8Array): {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
} {
  return { key: prefix.length === 0 ? EVERYTHING_FROM : prefix, rangeEnd: prefixEnd(prefix) };
}

/** Whether the key `bytes[start, end)` begins with the prefix. Without a prefix, every key does. */
export function hasPrefix(
  bytes: Uint8Array,
  prefix: Uint8Array | undefined,
  start = 0,
  end: number = bytes.length,
): boolean {
  if (prefix === undefined) return true;
  if (end - start < prefix.length) return false;
  for (let i = 0; i < prefix.length; i++) {
    if (bytes[start + i] !== prefix[i]) return false;
  }
  return true;
}

/** Like `hasPrefix`, for a prefix that is a latin1 string. */
export function hasLatin1Prefix(key: Uint8Array, prefix: string): boolean {
  if (key.length < prefix.length) return false;
  for (let offset = 0; offset < prefix.length; offset++) {
    if (key[offset] !== prefix.charCodeAt(offset)) return false;
  }
  return true;
}

/** The keys in `[low, high)`. If `high` is undefined, the interval has all keys from `low` on. */
export interface KeyInterval {
  readonly low: Uint8Array;
  readonly high: Uint8Array | undefined;
}

/** Returns the interval that has only this key. It ends at the key with a zero byte appended. */
export function intervalOfKey(key: Uint8Array): KeyInterval {
  const high = new Uint8Array(key.length + 1);
  high.set(key);
  return { low: key, high };
}

/** Returns the interval of all keys that begin with `prefix`. */
export function intervalOfPrefix(prefix: Uint8Array): KeyInterval {
  const end = prefixEnd(prefix);
  return { low: prefix, high: isOpenEnd(end) ? undefined : end };
}

/**
 * Converts the range of a request. Its `rangeEnd` is empty for a single key, and is one zero byte
 * for all keys from `key` on.
 */
export function intervalOfRange({ key, rangeEnd }: KeyRange): KeyInterval {
  if (rangeEnd.length === 0) return intervalOfKey(key);
  return { low: key, high: isOpenEnd(rangeEnd) ? undefined : rangeEnd };
}

/** Whether two intervals have a key in common. */
export function overlaps(a: KeyInterval, b: KeyInterval): boolean {
  return startsBeforeEndOf(a, b) && startsBeforeEndOf(b, a);
}

function startsBeforeEndOf(a: KeyInterval, b: KeyInterval): boolean {
  return b.high === undefined || compareBytes(a.low, b.high) < 0;
}
