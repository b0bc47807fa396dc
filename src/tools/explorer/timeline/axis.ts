/**
 * The horizontal axis of the chart on the Timeline of `walnut open`. It divides a range of times or
 * numbers into bars of equal width, and labels it. Bars and labels begin at round values.
 */
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../base/units.ts";
import type { TimeText } from "../../../readers/log/time-text.ts";
import { zoneOffset } from "../zoned-time.ts";
import type { TickView } from "./views.ts";

/** An axis has up to about this many bars and labels. Rounding its start can add a bar. */
const BARS_MAX = 100;
const TICKS_MAX = 7;

const ROUND_MILLISECONDS = [1, 2, 5, 10, 20, 50, 100, 200, 500];

/** The durations below a day that count as round, in ascending order. */
const ROUND_DURATIONS_MS = [
  ...ROUND_MILLISECONDS,
  ...[1, 2, 3, 5, 10, 15, 20, 30].map((seconds) => seconds * SECOND_MS),
  ...[1, 2, 3, 5, 10, 15, 20, 30].map((minutes) => minutes * MINUTE_MS),
  ...[1, 2, 3, 6, 12].map((hours) => hours * HOUR_MS),
];

/** Bar `i` covers the values `[start + i * step, start + (i + 1) * step)`. */
export interface Axis {
  readonly start: number;
  readonly step: number;
  readonly bars: number;
  readonly ticks: readonly TickView[];
}

/** Returns the axis for the integers from `first` to `last`, both included. */
export function numberAxis(first: number, last: number): Axis {
  const step = roundUpNumber((last - first + 1) / BARS_MAX);
  const start = Math.floor(first / step) * step;
  const bars = Math.floor((last - start) / step) + 1;

  const length = step * bars;
  const tickStep = roundUpNumber(length / TICKS_MAX);
  const ticks = tickValues(start, length, tickStep, 0).map((value) => ({
    // Each integer is one unit wide, and its label stands in the middle of that unit.
    at: (value - start + 0.5) / length,
    text: value.toLocaleString("en"),
    date: "",
  }));
  return { start, step, bars, ticks };
}

/**
 * Returns the axis for the times from `first` to `last`, in milliseconds since 1970. Its values are
 * round in the local zone.
 *
 * @param stepMin the least width of a bar. Narrower bars would suggest more accuracy than the times
 *   have.
 */
export function timeAxis(first: number, last: number, stepMin: number, timeText: TimeText): Axis {
  const offset = zoneOffset(first, timeText);
  const step = roundUpDuration(Math.max(stepMin, (last - first + 1) / BARS_MAX));
  const start = Math.floor((first + offset) / step) * step - offset;
  const bars = Math.floor((last - start) / step) + 1;

  const length = step * bars;
  const tickStep = roundUpDuration(length / TICKS_MAX);
  const ticks: TickView[] = [];
  let previousDate = "";
  for (const ms of tickValues(start, length, tickStep, offset)) {
    const at = (ms - start) / length;
    const [date = "", time = ""] = timeLabel(ms, tickStep, timeText).split(" ");
    if (time === "") {
      ticks.push({ at, text: date, date: "" });
    } else {
      ticks.push({ at, text: time, date: date === previousDate ? "" : date });
    }
    previousDate = date;
  }
  return { start, step, bars, ticks };
}

/** Formats a local time with just enough digits to tell it from the time `stepMs` later. */
export function timeLabel(ms: number, stepMs: number, { local }: TimeText): string {
  const text = local(ms);
  if (stepMs < SECOND_MS) return `${text}.${String(ms % SECOND_MS).padStart(3, "0")}`;
  if (stepMs < MINUTE_MS) return text.slice(0, "YYYY-MM-DD hh:mm:ss".length);
  if (stepMs < DAY_MS) return text.slice(0, "YYYY-MM-DD hh:mm".length);
  return text.slice(0, "YYYY-MM-DD".length);
}

/** Returns the shortest round duration of at least `ms`. */
function roundUpDuration(ms: number): number {
  const belowDay = ROUND_DURATIONS_MS.find((duration) => duration >= ms);
  return belowDay ?? roundUpNumber(ms / DAY_MS) * DAY_MS;
}

/** Returns the first of 1, 2, 5, 10, 20, 50 and so on that is at least `value`. */
function roundUpNumber(value: number): number {
  for (let power = 1; ; power *= 10) {
    for (const digit of [1, 2, 5]) {
      if (digit * power >= value) return digit * power;
    }
  }
}

/** Returns the values in `[start, start + length)` for which `step` divides `value + offset`. */
function tickValues(start: number, length: number, step: number, offset: number): number[] {
  const firstValue = Math.ceil((start + offset) / step) * step - offset;
  const values: number[] = [];
  for (let value = firstValue; value < start + length; value += step) values.push(value);
  return values;
}
