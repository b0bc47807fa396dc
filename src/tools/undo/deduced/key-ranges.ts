/**
 * Predicates on the key range of a deletion, with which `walnut undo` infers which keys a request
 * may have deleted (`deduce.ts`). A range without an `end` is a single key. A range with an empty
 * `end` has all keys from its `key` on.
 */
import { isBefore } from "../../../base/collections/key-set.ts";
import type { TextKeyRange } from "../../../storage/mvcc/key-index/key-index.ts";

export function containsKey({ key: start, end }: TextKeyRange, key: string): boolean {
  if (end === undefined) return key === start;
  return start <= key && isBefore(key, end);
}

/** Whether some key of the range begins with the prefix. */
export function overlapsPrefix({ key: start, end }: TextKeyRange, prefix: string): boolean {
  if (end === undefined) return start.startsWith(prefix);
  const startsEarlyEnough = start < prefix || start.startsWith(prefix);
  return startsEarlyEnough && isBefore(prefix, end);
}
