/** Numbers for people. */
import { nounFor } from "../../../base/display/counted.js";
import { zoneText } from "../../../base/display/utc-time.js";
import { now } from "./real-time.js";

const UNITS = ["B", "kB", "MB", "GB", "TB"];

/** Three digits, in decimal units as in the commands' output. */
export function sizeText(bytes: number): string {
  let value = bytes;
  let unit = 0;
  while (value >= 999.5 && unit < UNITS.length - 1) {
    value /= 1000;
    unit++;
  }
  return `${unit > 0 && value < 9.95 ? value.toFixed(1) : Math.round(value)} ${UNITS[unit]}`;
}

export function countText(number: number, one: string, many?: string): string {
  return `${number.toLocaleString("en")} ${nounFor(number, one, many)}`;
}

/** `14:02:11 UTC+01:00` in the zone of the browser, with the date unless it is today. */
export function timeText(time: number): string {
  const date = new Date(time);
  const two = (...parts: number[]): string[] => parts.map((part) => String(part).padStart(2, "0"));
  const zone = zoneText(-date.getTimezoneOffset() * 60_000);
  const clock = `${two(date.getHours(), date.getMinutes(), date.getSeconds()).join(":")} ${zone}`;
  if (date.toDateString() === new Date(now()).toDateString()) return clock;
  return `${two(date.getFullYear(), date.getMonth() + 1, date.getDate()).join("-")} ${clock}`;
}

const TIME_UNITS = [
  ["d", 86_400],
  ["h", 3_600],
  ["min", 60],
  ["s", 1],
] as const;

/** `45 s`, `3 min 20 s`, `2 h 5 min`. @param units how many units at most */
export function durationText(ms: number, units = 2): string {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  const first = TIME_UNITS.findIndex(([, size]) => seconds >= size || size === 1);
  const parts = TIME_UNITS.slice(first, first + units).map(([name, size], i) => {
    const rest = i === 0 ? seconds : seconds % TIME_UNITS[first + i - 1]![1];
    return [Math.floor(rest / size), name] as const;
  });
  return parts.flatMap(([count, name], i) => (i > 0 && count === 0 ? [] : `${count} ${name}`)).join(" ");
}

/** `3 min ago`. */
export function agoText(time: number): string {
  return `${durationText(now() - time, 1)} ago`;
}
