/** Ranges of keys, as etcd's requests express them. */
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
