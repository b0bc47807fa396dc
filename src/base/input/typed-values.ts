/**
 * Parses switches, sizes and durations as people type them, for the settings that only Walnut has.
 * etcd's settings keep Go's stricter rules (`go/go-values.ts`). Each parser returns undefined for a
 * text that it does not understand.
 */
import { DAY_MS } from "../units.ts";
import { parseDuration } from "../go/go-values.ts";

/**
 * Parses a switch. It accepts the booleans of Go and of YAML, and `enabled` and `disabled`, in any
 * letter case.
 */
export function parseOnOff(text: string): boolean | undefined {
  if (/^(1|t|true|y|yes|on|enabled?)$/i.test(text.trim())) return true;
  return /^(0|f|false|n|no|off|disabled?)$/i.test(text.trim()) ? false : undefined;
}

/**
 * Parses a size, and returns bytes. `MB` is a power of 1000, and `Mi` and `MiB` are powers of 1024.
 * A bare `M` is a power of 1024, too, as for systemd and Docker.
 */
export function parseSize(text: string): number | undefined {
  const match = /^(\d+(?:\.\d+)?)\s*(?:([kmgt])(i?b?)|b)?$/.exec(text.trim().toLowerCase());
  if (match === null) return undefined;
  const [, count, prefix, suffix] = match;
  const power = prefix === undefined ? 0 : "kmgt".indexOf(prefix) + 1;
  const base = suffix === "b" ? 1000 : 1024;
  const bytes = Math.floor(Number(count) * base ** power);
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}

/**
 * The names of the units of time, each with its milliseconds. A capital `M` is left out, because it
 * may mean months: a retention of `6M` must not keep only six minutes.
 */
const TIME_UNITS: readonly (readonly [RegExp, number])[] = [
  [/^(ms|milliseconds?)$/i, 1],
  [/^(s|secs?|seconds?)$/i, 1000],
  [/^m$/, 60_000],
  [/^(mins?|minutes?)$/i, 60_000],
  [/^(h|hrs?|hours?)$/i, 3_600_000],
  [/^(d|days?)$/i, DAY_MS],
  [/^(w|weeks?)$/i, 7 * DAY_MS],
  [/^(y|years?)$/i, 365 * DAY_MS],
];

/** Matches a number with its unit. */
const TIME_PART = /(\d+(?:\.\d+)?)\s*([a-z]+)\s*/gi;

/**
 * Parses a positive duration such as `90s`, `1d12h` or `2 weeks`, and returns milliseconds.
 * `forever` gives Infinity.
 */
export function parseTime(text: string): number | undefined {
  const ms = parseInterval(text);
  return ms === 0 ? undefined : ms;
}

/** Like `parseTime`, for work that can be disabled. `0`, `off` and `never` give 0. */
export function parseInterval(typed: string): number | undefined {
  const text = typed.trim();
  if (/^forever$/i.test(text)) return Number.POSITIVE_INFINITY;
  if (/^never$/i.test(text) || parseOnOff(text) === false) return 0;

  const ms = parseDuration(text) ?? parseTimeParts(text);
  const isValid = ms !== undefined && Number.isFinite(ms) && ms >= 0;
  return isValid ? ms : undefined;
}

/**
 * Adds up the parts of a text such as `1d 12h`. Returns undefined unless the whole text consists of
 * numbers with known units.
 */
function parseTimeParts(text: string): number | undefined {
  if (text === "" || text.replaceAll(TIME_PART, "") !== "") return undefined;
  let totalMs = 0;
  for (const [, count, unitName] of text.matchAll(TIME_PART)) {
    const unit = TIME_UNITS.find(([names]) => names.test(unitName!));
    if (unit === undefined) return undefined;
    const [, unitMs] = unit;
    totalMs += Number(count) * unitMs;
  }
  return totalMs;
}
