/**
 * Ranges of bars in the chart on the Timeline of `walnut open`. The user points at bars, but what
 * gets listed and undone is a range of write requests, and each bar stands for any number of those.
 * These functions convert between the two, and use no DOM.
 */
import type { BarView, Range } from "../../timeline/views.ts";
import { countsText } from "./summary.ts";

/**
 * The bars between two positions, including both. As in a selection of text, `anchor` stays while
 * `head` moves, so either of them can be the left end.
 */
export interface BarRange {
  readonly anchor: number;
  readonly head: number;
}

/** Page Up and Page Down move by this many bars. */
const BARS_PER_PAGE = 10;

/** Returns the positions of the leftmost and the rightmost bar. */
export function endsOf({ anchor, head }: BarRange): [first: number, last: number] {
  return [Math.min(anchor, head), Math.max(anchor, head)];
}

/** Returns the bars, from left to right, that have requests of a range. Undefined if none has. */
export function maybeBarsOfRequests(
  bars: readonly BarView[],
  { from, to }: Range,
): BarRange | undefined {
  const overlaps = ({ range }: BarView): boolean =>
    range !== null && range.to >= from && range.from <= to;
  const anchor = bars.findIndex(overlaps);
  return anchor < 0 ? undefined : { anchor, head: bars.findLastIndex(overlaps) };
}

/** Returns the range of the requests in some bars. Undefined if all these bars are empty. */
export function maybeRequestsOfBars(
  bars: readonly BarView[],
  barRange: BarRange,
): Range | undefined {
  const ranges = barsIn(bars, barRange).flatMap(({ range }) => range ?? []);
  return ranges.length === 0 ? undefined : { from: ranges[0]!.from, to: ranges.at(-1)!.to };
}

/** Describes some bars in words, such as `3 bars from 14:02: 5 created, 120 deleted`. */
export function describeBars(bars: readonly BarView[], barRange: BarRange): string {
  const describedBars = barsIn(bars, barRange);
  const counts = { creates: 0, updates: 0, puts: 0, deletes: 0, openRequests: 0 };
  for (const { creates, updates, puts, deletes, openRequests } of describedBars) {
    counts.creates += creates;
    counts.updates += updates;
    counts.puts += puts;
    counts.deletes += deletes;
    counts.openRequests += openRequests;
  }

  const firstLabel = describedBars[0]?.label ?? "";
  const extent = describedBars.length > 1 ? `${describedBars.length} bars from ` : "";
  return `${extent}${firstLabel}: ${countsText(counts)}`;
}

/**
 * Returns the bar to which a key of the keyboard moves the head of the selection. It skips bars
 * without requests. Returns undefined for any other key, and if all bars are empty.
 *
 * @param head Undefined if nothing is selected. A move then enters the chart from the opposite
 *   side.
 */
export function maybeTargetOfKey(
  bars: readonly BarView[],
  head: number | undefined,
  key: string,
): number | undefined {
  const usedBars = bars.flatMap(({ range }, position) => (range === null ? [] : [position]));
  const first = usedBars[0];
  const last = usedBars.at(-1);

  const moveLeft = (distance: number): number | undefined => {
    if (head === undefined) return last;
    return usedBars.findLast((position) => position <= head - distance) ?? first;
  };
  const moveRight = (distance: number): number | undefined => {
    if (head === undefined) return first;
    return usedBars.find((position) => position >= head + distance) ?? last;
  };

  switch (key) {
    case "ArrowLeft":
      return moveLeft(1);
    case "ArrowRight":
      return moveRight(1);
    case "PageUp":
      return moveLeft(BARS_PER_PAGE);
    case "PageDown":
      return moveRight(BARS_PER_PAGE);
    case "Home":
      return first;
    case "End":
      return last;
    default:
      return undefined;
  }
}

function barsIn(bars: readonly BarView[], barRange: BarRange): readonly BarView[] {
  const [first, last] = endsOf(barRange);
  return bars.slice(first, last + 1);
}
