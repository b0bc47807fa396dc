/**
 * Ranges of keys as half-open intervals, with which `walnut log`, `walnut history` and `walnut
 * open` select requests and keys. Unlike etcd's `key` and `rangeEnd`, they need no special cases
 * for a single key or an open end, so that they are easy to compare.
 */
import { isOpenEnd, type KeyRange, prefixEnd } from "../../base/key-ranges.ts";
import { compareBytes } from "../../base/binary/bytes.ts";
import { isPut, type Write } from "../../base/proto/txn-walk.ts";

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

/** Returns the interval of the keys that a put or a deletion can change. */
export function intervalOfWrite(write: Write): KeyInterval {
  return isPut(write) ? intervalOfKey(write.key) : intervalOfRange(write);
}

/** Whether two intervals have a key in common. */
export function overlaps(a: KeyInterval, b: KeyInterval): boolean {
  return startsBeforeEndOf(a, b) && startsBeforeEndOf(b, a);
}

function startsBeforeEndOf(a: KeyInterval, b: KeyInterval): boolean {
  return b.high === undefined || compareBytes(a.low, b.high) < 0;
}
