/**
 * Ranges of keys as half-open intervals. Unlike etcd's `key` and `rangeEnd`, they need no special
 * cases for a single key or an open end, so that they are easy to compare.
 */
import { isOpenEnd, type KeyRange, prefixEnd } from "../../base/key-ranges.ts";
import { compareBytes } from "../../base/binary/bytes.ts";
import { isPut, type Write } from "../../base/proto/txn-walk.ts";

/** The keys in `[low, high)`. If `high` is undefined, the range has all keys from `low` on. */
export interface Span {
  readonly low: Uint8Array;
  readonly high: Uint8Array | undefined;
}

/** Returns the range that has only this key. It ends at the key with a zero byte appended. */
export function spanOfKey(key: Uint8Array): Span {
  const high = new Uint8Array(key.length + 1);
  high.set(key);
  return { low: key, high };
}

/** Returns the range of all keys that begin with `prefix`. */
export function spanOfPrefix(prefix: Uint8Array): Span {
  const end = prefixEnd(prefix);
  return { low: prefix, high: isOpenEnd(end) ? undefined : end };
}

/**
 * Converts the range of a request. Its `rangeEnd` is empty for a single key, and is one zero byte
 * for all keys from `key` on.
 */
export function spanOfRange({ key, rangeEnd }: KeyRange): Span {
  if (rangeEnd.length === 0) return spanOfKey(key);
  return { low: key, high: isOpenEnd(rangeEnd) ? undefined : rangeEnd };
}

/** Returns the range of the keys that a put or a deletion can change. */
export function spanOfWrite(write: Write): Span {
  return isPut(write) ? spanOfKey(write.key) : spanOfRange(write);
}

/** Whether two ranges have a key in common. */
export function overlaps(a: Span, b: Span): boolean {
  return startsBeforeEndOf(a, b) && startsBeforeEndOf(b, a);
}

function startsBeforeEndOf(a: Span, b: Span): boolean {
  return b.high === undefined || compareBytes(a.low, b.high) < 0;
}
