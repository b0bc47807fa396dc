/** Formats numbers, times and errors for the web page of `walnut open`. */
import { nounFor } from "../../../base/display/counted.ts";
import { durationText } from "../../../base/display/durations.ts";
import { zoneText } from "../../../base/display/utc-time.ts";
import { now } from "./real-time.ts";

/** Returns a number with separators, such as `1,200`. */
export function numberText(number: number): string {
  return number.toLocaleString("en");
}

/** Returns a count with its noun, such as `1,200 keys`. Only an irregular plural must be given. */
export function countText(count: number, singular: string, plural?: string): string {
  return `${numberText(count)} ${nounFor(count, singular, plural)}`;
}

/** Converts a share from 0 to 1 to a CSS percentage. */
export function cssPercent(share: number): string {
  return `${share * 100}%`;
}

/** Returns a time such as `14:02:11 UTC+01:00` in the browser's zone, after its date unless today. */
export function timeText(time: number): string {
  const date = new Date(time);
  const zone = zoneText(-date.getTimezoneOffset() * 60_000);
  const clock = [date.getHours(), date.getMinutes(), date.getSeconds()].map(padToTwo).join(":");

  const isToday = date.toDateString() === new Date(now()).toDateString();
  if (isToday) return `${clock} ${zone}`;

  const day = [date.getFullYear(), date.getMonth() + 1, date.getDate()].map(padToTwo).join("-");
  return `${day} ${clock} ${zone}`;
}

/** Returns the age of a time, such as `3 min ago`. */
export function agoText(time: number): string {
  return `${durationText(now() - time, 1)} ago`;
}

/** Returns the message of anything that was thrown. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

function padToTwo(number: number): string {
  return String(number).padStart(2, "0");
}
