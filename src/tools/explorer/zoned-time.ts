/**
 * Formats times in the zone of `walnut open`, and names that zone, because the browser may be in
 * another one.
 */
import { zoneText } from "../../base/display/utc-time.ts";
import { SECOND_MS } from "../../base/units.ts";
import { describeTime, type TimeBounds, type TimeText } from "../../readers/log/time-text.ts";

/** Returns a text such as `2026-12-21 14:02:11 UTC+01:00`. */
export function zonedTime(ms: number, timeText: TimeText): string {
  return `${timeText.local(ms)} ${zoneName(ms, timeText)}`;
}

/**
 * Formats a time of which only bounds may be known. The zone is named once at the end, unless its
 * offset changes between the bounds.
 */
export function zonedBounds(bounds: TimeBounds, timeText: TimeText): string {
  // A lower bound of 0 and an upper bound of Infinity mean that the bound is not known.
  const knownBounds = [bounds.after, bounds.before].filter((ms) => ms > 0 && ms < Infinity);
  const [firstZone, lastZone = firstZone] = knownBounds.map((ms) => zoneName(ms, timeText));

  if (firstZone === undefined) return describeTime(bounds, timeText);
  if (firstZone === lastZone) return `${describeTime(bounds, timeText)} ${firstZone}`;
  return `between ${zonedTime(bounds.after, timeText)} and ${zonedTime(bounds.before, timeText)}`;
}

/** Returns the name of the local zone at a time, such as `UTC+01:00`. */
export function zoneName(ms: number, timeText: TimeText): string {
  return zoneText(zoneOffset(ms, timeText));
}

/** Returns the milliseconds by which the local zone is ahead of UTC at a time. */
export function zoneOffset(ms: number, { local }: TimeText): number {
  // The local text has whole seconds. Read as UTC, it is ahead of the true time by the offset.
  const localAsUtc = Date.parse(`${local(ms).replace(" ", "T")}Z`);
  return localAsUtc - Math.floor(ms / SECOND_MS) * SECOND_MS;
}
