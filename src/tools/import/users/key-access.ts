/**
 * What a set of permissions allows: the keys that may be read, and the keys that may be written.
 * Different permissions can allow the same, so `order-steps.ts` compares them in this form.
 */
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { isOpenEnd } from "../../../base/key-ranges.ts";
import type { Permission } from "./access.ts";

/**
 * The range `[low, high)` of actions. An action is `r` or `w`, followed by the key in Latin-1. So
 * reads and writes fit in one sorted list.
 */
interface ActionRange {
  readonly low: string;
  readonly high: string;
}

const ACTION_LETTERS = { read: ["r"], write: ["w"], readwrite: ["r", "w"] } as const;

/** This text sorts after each key, because Latin-1 has no such character. */
const AFTER_ALL_KEYS = "\u0100";

export class KeyAccess {
  /** The ranges are sorted, and have gaps between them. */
  readonly #ranges: readonly ActionRange[];

  private constructor(ranges: readonly ActionRange[]) {
    this.#ranges = ranges;
  }

  static of(permissions: readonly Permission[]): KeyAccess {
    const sorted = permissions.flatMap(actionRangesOf).sort((a, b) => (a.low < b.low ? -1 : 1));
    const ranges: ActionRange[] = [];
    for (const range of sorted) {
      const last = ranges.at(-1);
      if (last === undefined || last.high < range.low) ranges.push(range);
      else if (last.high < range.high) ranges[ranges.length - 1] = { ...last, high: range.high };
    }
    return new KeyAccess(ranges);
  }

  /** Whether this allows everything that `other` allows. */
  covers(other: KeyAccess): boolean {
    return other.#ranges.every((range) =>
      this.#rangesWithin(range).some(({ low, high }) => low === range.low && high === range.high),
    );
  }

  /** Returns what both allow. It is fastest if `other` has few ranges. */
  intersection(other: KeyAccess): KeyAccess {
    return new KeyAccess(other.#ranges.flatMap((range) => this.#rangesWithin(range)));
  }

  /** Returns the ranges that overlap `[low, high)`, cut to these bounds. */
  #rangesWithin({ low, high }: ActionRange): ActionRange[] {
    const found: ActionRange[] = [];
    for (let index = this.#firstEndingAfter(low); index < this.#ranges.length; index++) {
      const range = this.#ranges[index]!;
      if (range.low >= high) break;
      found.push({
        low: range.low < low ? low : range.low,
        high: range.high > high ? high : range.high,
      });
    }
    return found;
  }

  /** Returns the index of the first range that ends after the action, by a binary search. */
  #firstEndingAfter(action: string): number {
    let low = 0;
    let high = this.#ranges.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#ranges[middle]!.high > action) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}

function actionRangesOf({ type, key, rangeEnd }: Permission): ActionRange[] {
  const low = latin1FromBytes(key);
  let high = latin1FromBytes(rangeEnd);
  if (rangeEnd.length === 0) high = `${low}\0`;
  if (isOpenEnd(rangeEnd)) high = AFTER_ALL_KEYS;
  return ACTION_LETTERS[type].map((letter) => ({ low: letter + low, high: letter + high }));
}
