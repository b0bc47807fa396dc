/**
 * Builds the elements that make up the chart on the Timeline of `walnut open`. Created and updated
 * keys are drawn above the zero line, and deleted keys below it. A mass deletion, by which many
 * keys vanished at once, gets a band behind its bars, and a flag.
 *
 * All positions are percentages, so the chart needs no script when the window is resized.
 */
import type {
  ActivityView,
  BarView,
  DeletionView,
  ProgressView,
  TickView,
} from "../../timeline/views.ts";
import { element, type MaybeElement, on, setStyle } from "../dom.ts";
import { cssPercent, numberText } from "../format.ts";
import { type BarRange, endsOf, maybeBarsOfRequests } from "./bar-range.ts";
import { deletionTitle } from "./summary.ts";

/**
 * The height above the zero line, as a multiple of the height below it. `timeline.css` must use the
 * same ratio.
 */
const UPPER_HEIGHT_RATIO = 1.5;

/** The flags of two deletions are at least this share of the chart's width apart. */
const FLAG_DISTANCE_MIN = 0.14;

/** The numbers of keys that fill the whole height above and below the zero line. */
interface Scale {
  readonly upper: number;
  readonly lower: number;
}

/** Returns the grid, the bands of the mass deletions and the bars, from the back to the front. */
export function plotLayers(activity: ActivityView): HTMLElement[] {
  const { bars, deletions, progress, awaitsOutcomes } = activity;
  const scale = scaleOf(bars, awaitsOutcomes);
  const layers = bars.length === 0 ? [] : gridLines(scale);

  for (const { range } of deletions) {
    const band = element("div", { class: "tl-band" });
    positionOverBars(band, maybeBarsOfRequests(bars, range), bars.length);
    layers.push(band);
  }

  const barElements = bars.map((bar) => barElement(bar, scale, awaitsOutcomes));
  layers.push(element("div", { class: "tl-bars" }, ...barElements));
  // `progress` is null once the whole source is read. Until then, bars may still appear.
  if (bars.length === 0 && progress === null) {
    layers.push(element("p", { class: "tl-empty" }, "No changes are known here."));
  }
  return layers;
}

/** Stretches a box over a range of bars, or hides it if there is no range. */
export function positionOverBars(
  box: HTMLElement,
  barRange: BarRange | undefined,
  barCount: number,
): void {
  box.hidden = barRange === undefined;
  if (barRange === undefined) return;
  const [first, last] = endsOf(barRange);
  setStyle(box, {
    left: cssPercent(first / barCount),
    width: cssPercent((last - first + 1) / barCount),
  });
}

/**
 * Returns the flags of the mass deletions. The largest deletion gets a callout with its name. Each
 * of the others gets only its count, and only if it is not too close to a larger deletion.
 */
export function deletionFlags(
  { bars, deletions }: ActivityView,
  onClick: (deletion: DeletionView) => void,
): HTMLElement[] {
  const flags: HTMLElement[] = [];
  const takenPositions: number[] = [];
  for (const deletion of deletions.toSorted((a, b) => b.keys - a.keys)) {
    const barRange = maybeBarsOfRequests(bars, deletion.range);
    if (barRange === undefined) continue;

    const left = barRange.anchor / bars.length;
    const right = (barRange.head + 1) / bars.length;
    const middle = (left + right) / 2;
    if (takenPositions.some((taken) => Math.abs(taken - middle) < FLAG_DISTANCE_MIN)) continue;

    const flag = flags.length === 0 ? callout(deletion, left, right) : countFlag(deletion, middle);
    flags.push(on(flag, "click", () => onClick(deletion)));
    takenPositions.push(middle);
  }
  return flags;
}

/** Creates a label of the horizontal axis. */
export function tickLabel({ at, text, date }: TickView): HTMLElement {
  const label = element("span", {}, text, element("small", {}, date));
  return setStyle(label, { left: cssPercent(at) });
}

/** Tells the user that the chart is incomplete, because the source is still being read. */
export function progressNote({ step, done, total }: ProgressView): HTMLElement {
  const value = total > 0 ? done / total : undefined;
  const bar = element("progress", { "aria-label": step, value });
  return element("span", { class: "tl-progress" }, `Incomplete. ${step}`, bar);
}

/** A key has the same height on both sides of the zero line, unless the deletions would not fit. */
function scaleOf(bars: readonly BarView[], awaitsOutcomes: boolean): Scale {
  const upperCounts = bars.map(
    (bar) => bar.creates + bar.updates + bar.puts + (awaitsOutcomes ? bar.openRequests : 0),
  );
  const mostDeletes = Math.max(0, ...bars.map(({ deletes }) => deletes));
  const upper = roundUpForGrid(Math.max(0, ...upperCounts));
  return { upper, lower: Math.max(upper / UPPER_HEIGHT_RATIO, roundUpForGrid(mostDeletes)) };
}

/** Rounds up to a number that is divisible by 2 and 3, since the grid marks halves and thirds. */
function roundUpForGrid(count: number): number {
  for (let power = 1; ; power *= 10) {
    for (const digits of [6, 12, 18, 24, 30, 36, 48]) {
      if (digits * power >= count) return digits * power;
    }
  }
}

/** Returns three lines above the zero line, that line itself, and two lines below it. */
function gridLines({ upper, lower }: Scale): HTMLElement[] {
  const zeroTop = UPPER_HEIGHT_RATIO / (UPPER_HEIGHT_RATIO + 1);
  const upperLines = [3, 2, 1, 0].map((thirds) =>
    gridLine((upper * thirds) / 3, zeroTop * (1 - thirds / 3)),
  );
  const lowerLines = [1, 2].map((halves) =>
    gridLine((lower * halves) / 2, zeroTop + ((1 - zeroTop) * halves) / 2),
  );
  return [...upperLines, ...lowerLines];
}

/** Creates the line for a number of keys. `top` is its distance from the top, from 0 to 1. */
function gridLine(keyCount: number, top: number): HTMLElement {
  const text = keyCount.toLocaleString("en", { notation: "compact", maximumFractionDigits: 1 });
  const className = keyCount === 0 ? "tl-line tl-zero" : "tl-line";
  const line = element("div", { class: className }, element("span", {}, text));
  return setStyle(line, { top: cssPercent(top) });
}

function barElement(bar: BarView, scale: Scale, awaitsOutcomes: boolean): HTMLElement {
  const { creates, updates, puts, deletes, openRequests } = bar;
  const created = barSegment("tl-created", creates / scale.upper);
  const updated = barSegment("tl-updated", updates / scale.upper);
  const written = barSegment("tl-written", puts / scale.upper);
  const awaited = awaitsOutcomes ? barSegment("tl-awaited", openRequests / scale.upper) : undefined;
  const deleted = barSegment("tl-deleted", deletes / scale.lower);
  return element(
    "div",
    { class: openRequests > 0 ? "tl-open" : undefined },
    element("div", { class: "tl-upper" }, awaited, created, updated, written),
    element("div", { class: "tl-lower" }, deleted),
  );
}

function barSegment(className: string, heightShare: number): MaybeElement {
  if (heightShare === 0) return undefined;
  return setStyle(element("i", { class: className }), { height: cssPercent(heightShare) });
}

/**
 * Creates the label of a deletion whose band reaches from `left` to `right`, as shares of the
 * width. The label stands on the side with more free space. It gets at least half of the width, so
 * it overlaps a band that leaves less.
 */
function callout(deletion: DeletionView, left: number, right: number): HTMLElement {
  const label = element(
    "div",
    { class: "tl-callout" },
    element("strong", {}, deletionTitle(deletion)),
    element("span", { class: "tl-what" }, deletion.what),
  );

  const standsLeftOfBand = left > 1 - right;
  const width = Math.max(0.5, standsLeftOfBand ? left : 1 - right);
  const sideAtBand = standsLeftOfBand ? "right" : "left";
  return setStyle(label, {
    [sideAtBand]: cssPercent(1 - width),
    "max-width": `calc(${cssPercent(width)} - 1rem)`,
  });
}

/** Creates a flag with the number of deleted keys. That number is 0 if it is not known. */
function countFlag({ keys }: DeletionView, middle: number): HTMLElement {
  const text = keys === 0 ? "?" : `−${numberText(keys)}`;
  return setStyle(element("div", { class: "tl-flag" }, text), { left: cssPercent(middle) });
}
