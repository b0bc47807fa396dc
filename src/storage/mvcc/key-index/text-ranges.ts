/**
 * Compares the key ranges of the index with keys and prefixes. A range without an `end` is a single
 * key, and a range with an empty `end` has all keys from its `key` on.
 */
import { isBefore } from "../../../base/collections/key-set.ts";
import { latin1PrefixEnd } from "../../../base/key-ranges.ts";
import type { TextKeyRange } from "./key-index.ts";

/** The keys in `[key, end)`. An empty `end` means that there is no upper bound. */
export interface KeyRange extends TextKeyRange {
  readonly end: string;
}

/** Returns the range of all keys that have the prefix. */
export function rangeOfPrefix(prefix: string): KeyRange {
  return { key: prefix, end: latin1PrefixEnd(prefix) };
}

/**
 * Returns the part of `keys` that has a prefix, or undefined if there is no such part.
 *
 * @param prefixRange a result of `rangeOfPrefix`
 */
export function intersection(prefixRange: KeyRange, keys: TextKeyRange): TextKeyRange | undefined {
  const { key: prefix, end: prefixEnd } = prefixRange;
  if (keys.end === undefined) return keys.key.startsWith(prefix) ? keys : undefined;

  const key = keys.key > prefix ? keys.key : prefix;
  const prefixEndsFirst = keys.end === "" || (prefixEnd !== "" && prefixEnd < keys.end);
  const end = prefixEndsFirst ? prefixEnd : keys.end;
  const hasKeys = end === "" || key < end;
  return hasKeys ? { key, end } : undefined;
}

/** Whether some key of the range begins with the prefix. */
export function overlapsPrefix({ key: start, end }: TextKeyRange, prefix: string): boolean {
  if (end === undefined) return start.startsWith(prefix);
  const startsEarlyEnough = start < prefix || start.startsWith(prefix);
  return startsEarlyEnough && isBefore(prefix, end);
}
