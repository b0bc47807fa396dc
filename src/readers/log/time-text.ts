/**
 * Formats the times of log entries for `walnut log` and `walnut history`. For etcd's entries, only
 * bounds are known. A time that is known only within bounds never looks exact.
 */
import { MINUTE_MS, SECOND_MS } from "../../base/units.ts";

/** The lengths of `2026-12-21`, `2026-12-21 14:02` and `2026-12-21 14:02:11`. */
const DATE_LENGTH = 10;
const MINUTES_LENGTH = 16;
const SECONDS_LENGTH = 19;

/** Formats milliseconds since 1970. */
export interface TimeText {
  /** Returns the time in this machine's zone, such as `2026-12-21 14:02:11`. */
  readonly local: (ms: number) => string;
  /** Returns the time in UTC for programs, such as `2026-12-21T13:02:11.000Z`. */
  readonly iso: (ms: number) => string;
}

/** The bounds of a time, in milliseconds since 1970. They are equal for an exact time. */
export interface TimeBounds {
  /** The lower bound, or 0 if there is none. */
  readonly after: number;
  /** The upper bound, or Infinity if there is none. */
  readonly before: number;
}

/**
 * Returns a text such as `2026-12-21 14:02:11` or `2026-12-21 between 14:02 and 14:07`. Bounds are
 * rounded outwards to minutes, or to seconds if they are less than a minute apart.
 */
export function describeTime({ after, before }: TimeBounds, { local }: TimeText): string {
  if (after === before) return local(after);
  if (after === 0 && before === Infinity) return "unknown";
  if (after === 0) return `before ${local(roundUp(before, MINUTE_MS)).slice(0, MINUTES_LENGTH)}`;
  if (before === Infinity) return `after ${local(after).slice(0, MINUTES_LENGTH)}`;

  const showsSeconds = before - after < MINUTE_MS;
  const length = showsSeconds ? SECONDS_LENGTH : MINUTES_LENGTH;
  const low = local(after).slice(0, length);
  const high = local(roundUp(before, showsSeconds ? SECOND_MS : MINUTE_MS)).slice(0, length);

  const date = low.slice(0, DATE_LENGTH);
  if (!high.startsWith(date)) return `between ${low} and ${high}`;
  return `${date} between ${low.slice(DATE_LENGTH + 1)} and ${high.slice(DATE_LENGTH + 1)}`;
}

/** Returns the fields for a JSON line: `time`, or `after` and `before` as far as they are known. */
export function timeJson({ after, before }: TimeBounds, { iso }: TimeText): object {
  if (after === before) return { time: iso(after) };
  return {
    after: after === 0 ? undefined : iso(after),
    before: before === Infinity ? undefined : iso(before),
  };
}

function roundUp(ms: number, unitMs: number): number {
  return Math.ceil(ms / unitMs) * unitMs;
}
