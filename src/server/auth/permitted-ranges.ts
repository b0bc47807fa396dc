/**
 * The keys that a user may read, or may write: the ranges of all the user's roles, as one sorted
 * set of disjoint half-open ranges. A lookup is a binary search that allocates nothing. Keys are
 * latin1 text, which sorts like its bytes.
 *
 * Invariants:
 *
 * - Ranges that overlap or touch are merged, so a requested range is covered exactly if a single
 *   merged range covers it. etcd's interval tree gives the same result.
 * - A range end of one zero byte means "no upper bound", in permissions and in requests. Callers
 *   must not convert it to an empty range end, which means a single key. A watch of all keys from
 *   one key on would then be checked as a watch of that key alone (fixed in etcd 3.5.33).
 * - A permission whose end is not after its key covers nothing. Old versions of etcd stored such
 *   permissions.
 */
import { isOpenEnd, type KeyRange } from "../../base/key-ranges.ts";
import { isBefore, KeySet, OPEN } from "../../base/collections/key-set.ts";
import { latin1FromBytes } from "../../base/binary/text.ts";
import { PermissionTree, type TextRange } from "./permission-tree.ts";

export class PermittedRanges {
  readonly #keys = new KeySet();
  /** The ranges in their original order, from which `#tree` is built. */
  readonly #ranges: readonly KeyRange[];
  /** Built for the first request whose range is reversed. */
  #tree: PermissionTree | undefined;

  /**
   * @param ranges in the order of the user's roles, and within a role in its stored order.
   *   `permission-tree.ts` explains why the order matters
   */
  constructor(ranges: readonly KeyRange[]) {
    this.#ranges = ranges;
    // `KeySet` is filled fastest in the order of the beginnings.
    for (const { begin, end } of ranges.map(textRangeOf).sort(compareBeginnings)) {
      if (begin !== "") this.#keys.add(begin, end);
    }
  }

  hasKey(key: string): boolean {
    return this.#keys.has(key);
  }

  /** Like `hasKey`, for the key `bytes[start, end)`. */
  hasKeyIn(bytes: Uint8Array, start: number, end: number): boolean {
    return this.#keys.hasBytes(bytes, start, end);
  }

  /**
   * Whether every key of `[key, rangeEnd)` is permitted.
   *
   * @param rangeEnd as in a request: empty for a single key, and one zero byte for all keys from
   *   `key` on
   */
  covers(key: string, rangeEnd: string): boolean {
    if (rangeEnd === "") return this.hasKey(key);
    if (rangeEnd === "\0") return this.#keys.covers(key, OPEN);
    if (rangeEnd <= key) return this.#allowsReversed(key, rangeEnd);
    return this.#keys.covers(key, rangeEnd);
  }

  /** Whether any key of `[key, rangeEnd)` is permitted. */
  overlaps(key: string, rangeEnd: string): boolean {
    if (rangeEnd === "") return this.hasKey(key);
    return this.#keys.overlaps(key, rangeEnd === "\0" ? OPEN : rangeEnd);
  }

  #allowsReversed(begin: string, end: string): boolean {
    this.#tree ??= new PermissionTree(this.#ranges.map(textRangeOf));
    return this.#tree.allows({ begin, end });
  }
}

/**
 * Whether a role may get a permission for this range. Its key must not be empty, and it must
 * contain at least one key.
 */
export function isValidPermissionRange({ key, rangeEnd }: KeyRange): boolean {
  const { begin, end } = textRangeOf({ key, rangeEnd });
  return begin !== "" && isBefore(begin, end);
}

/** Converts the range of a permission. A single key becomes the range that contains only that key. */
function textRangeOf({ key, rangeEnd }: KeyRange): TextRange {
  const begin = latin1FromBytes(key);
  if (rangeEnd.length === 0) return { begin, end: `${begin}\0` };
  return { begin, end: isOpenEnd(rangeEnd) ? OPEN : latin1FromBytes(rangeEnd) };
}

function compareBeginnings(a: TextRange, b: TextRange): number {
  if (a.begin === b.begin) return 0;
  return a.begin < b.begin ? -1 : 1;
}
