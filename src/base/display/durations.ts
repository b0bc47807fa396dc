/** Formats durations for people. `go/go-values.ts` has Go's format, such as `1h2m3.5s`. */
import { formatDuration } from "../go/go-values.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../units.ts";
import { counted } from "./counted.ts";

/** The units, largest first. */
const UNITS = [
  { word: "day", symbol: "d", ms: DAY_MS },
  { word: "hour", symbol: "h", ms: HOUR_MS },
  { word: "minute", symbol: "min", ms: MINUTE_MS },
  { word: "second", symbol: "s", ms: SECOND_MS },
] as const;

/** Formats a duration in the largest unit that fits, rounded down: `5 minutes`. */
export function durationInWords(ms: number): string {
  const unit = UNITS.find((candidate) => ms >= candidate.ms) ?? { word: "millisecond", ms: 1 };
  return counted(Math.floor(ms / unit.ms), unit.word);
}

/**
 * Formats a duration as `45 s`, `3 min 20 s` or `2 h 5 min`. It uses up to `unitCountMax` adjacent
 * units, and rounds down.
 */
export function durationText(ms: number, unitCountMax = 2): string {
  const largestUnit = UNITS.findIndex((candidate) => ms >= candidate.ms);
  if (largestUnit < 0) return "0 s";
  const parts: string[] = [];
  let restMs = ms;
  for (const unit of UNITS.slice(largestUnit, largestUnit + unitCountMax)) {
    if (restMs >= unit.ms) parts.push(`${Math.floor(restMs / unit.ms)} ${unit.symbol}`);
    restMs %= unit.ms;
  }
  return parts.join(" ");
}

/** Formats a duration in seconds, with one decimal below ten seconds: `1.4 s`, `95 s`. */
export function secondsText(ms: number): string {
  return `${(ms / SECOND_MS).toFixed(ms < 9_950 ? 1 : 0)} s`;
}

/** Formats seconds as Go does, rounded to whole seconds: `2h0m5s`. */
export function wholeSecondsText(seconds: number): string {
  return formatDuration(Math.round(seconds) * SECOND_MS);
}
