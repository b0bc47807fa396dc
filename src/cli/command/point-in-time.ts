/**
 * Parses a point in time as people type it, or copy it from a log: `14:02`, `2h ago`, `2026-12-21`,
 * `Dec 21 14:02:11` or `2026-12-21T13:02:11Z`.
 *
 * Such a time selects the state that a restore brings back, so it must not be misread. A local time
 * is rejected if a change to or from summer time has skipped or repeated it, and if Node does not
 * understand the machine's time zone.
 */
import { InvalidArgumentError } from "commander";
import { DAY_MS, MINUTE_MS } from "../../base/units.ts";
import { zoneText } from "../../base/display/utc-time.ts";
import { parseTime } from "../../base/input/typed-values.ts";
import { LOCAL_TIME, zoneFault } from "../print/local-time.ts";

/**
 * The first and the last millisecond that a text means, counted from the Unix epoch. `14:02` means
 * a whole minute, and a date means a whole day.
 */
export interface PointInTime {
  readonly first: number;
  readonly last: number;
}

/** The named groups of a match of `TIMESTAMP`. */
type TimestampParts = Readonly<Record<string, string | undefined>>;

const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
const MONTH = `(?:${MONTHS.join("|")})`;

const WEEKDAY = /^(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun),? /;

/** Matches `2026-12-21`, journalctl's `Dec 21`, and `21 Dec 2026` of `kubectl describe`. */
const DATE = String.raw`(?<isoDate>\d{4}-\d\d-\d\d)|(?<namedDate>${MONTH} +\d\d?|\d\d? ${MONTH} \d{4})`;

/** Matches `14:02`, `14:02:11` and `14:02:11.123456789`. */
const TIME_OF_DAY = String.raw`(?<hourAndMinute>\d\d?:\d\d)(?::(?<second>\d\d)(?:[.,](?<fraction>\d{1,9}))?)?`;

/**
 * Matches UTC or an offset from it. An abbreviation may follow the offset, as in Go's `+0100 CET`.
 * An abbreviation alone does not match, because several time zones may share it.
 */
const ZONE = String.raw` ?(?:(?:UTC)?(?<offsetHours>[+-]\d\d)(?::?(?<offsetMinutes>\d\d))?(?: [A-Z]{3,5})?|(?<utc>Z|UTC|GMT))`;

const TIMESTAMP = new RegExp(`^(?:(?:${DATE})[ T])?${TIME_OF_DAY}(?:${ZONE})?$`);

/**
 * Parses a point in time. A time without a zone is local. If the date or the year is missing, the
 * text means the last such time before `now`.
 *
 * @returns undefined if the text has none of the known forms
 * @throws InvalidArgumentError if the time does not exist, exists twice, or is local while the
 *   machine's time zone is not known
 */
export function maybePointInTime(typedText: string, now: number): PointInTime | undefined {
  const text = typedText.trim().replace(WEEKDAY, "");
  if (text === "now") return { first: now, last: now };
  if (text.endsWith(" ago")) return maybeTimeAgo(text.slice(0, -" ago".length), now);
  if (/^\d{4}-\d\d-\d\d$/.test(text)) return wholeDay(text);

  const parts = TIMESTAMP.exec(text)?.groups;
  return parts === undefined ? undefined : maybeTimestamp(parts, now);
}

/**
 * Formats a time in the local zone and in UTC: `2026-12-21 14:02:00 UTC+01:00, which is
 * 2026-12-21T13:02:00.000Z`. If the local zone is UTC or not known, only the UTC form is shown.
 */
export function describePointInTime(ms: number): string {
  const utcText = LOCAL_TIME.iso(ms);
  if (zoneFault() !== undefined || utcOffsetAt(ms) === 0) return utcText;
  return `${LOCAL_TIME.local(ms)} ${zoneText(utcOffsetAt(ms))}, which is ${utcText}`;
}

/** Returns undefined if the duration is invalid, or reaches back before the Unix epoch. */
function maybeTimeAgo(duration: string, now: number): PointInTime | undefined {
  const durationMs = parseTime(duration);
  if (durationMs === undefined) return undefined;
  const ms = Math.floor(now - durationMs);
  return ms >= 0 ? { first: ms, last: ms } : undefined;
}

/**
 * Returns a whole local day. In some zones the clocks change at midnight, so that 00:00 is skipped
 * or repeated. `Date` then takes the first instant of the day, which is what is needed here.
 */
function wholeDay(date: string): PointInTime {
  rejectInvalidDate(`${date}T00:00:00.000`);
  rejectUnknownZone();
  const nextDate = addDays(date, 1);
  return { first: Date.parse(`${date}T00:00`), last: Date.parse(`${nextDate}T00:00`) - 1 };
}

/** Returns undefined for a zone without a date, and for an invalid offset. */
function maybeTimestamp(parts: TimestampParts, now: number): PointInTime | undefined {
  const { isoDate, namedDate, hourAndMinute, second = "00", fraction = "" } = parts;
  const zone = maybeIsoZone(parts);
  const hasDate = isoDate !== undefined || namedDate !== undefined;
  if (zone !== undefined && !hasDate) return undefined;

  // Take the latest date on which the time is not in the future, or else the earliest date.
  const milliseconds = fraction.padEnd(3, "0").slice(0, 3);
  const timeOfDay = `${hourAndMinute!.padStart(5, "0")}:${second}.${milliseconds}`;
  const wallTimes = candidateDates(parts, now).map((date) => `${date}T${timeOfDay}`);
  const wallTime =
    wallTimes.find((time) => Date.parse(`${time}${zone ?? ""}`) <= now) ?? wallTimes.at(-1)!;
  rejectInvalidDate(wallTime);

  const first = zone === undefined ? parseLocalTime(wallTime) : Date.parse(`${wallTime}${zone}`);
  if (Number.isNaN(first)) return undefined;
  return { first, last: first + precisionMsOf(parts) - 1 };
}

/** Returns the zone as ISO 8601 writes it, such as `Z` or `+01:00`, or undefined for a local time. */
function maybeIsoZone({ utc, offsetHours, offsetMinutes }: TimestampParts): string | undefined {
  if (utc !== undefined) return "Z";
  if (offsetHours === undefined) return undefined;
  return `${offsetHours}:${offsetMinutes ?? "00"}`;
}

function precisionMsOf({ second, fraction }: TimestampParts): number {
  if (second === undefined) return MINUTE_MS;
  if (fraction === undefined) return 1000;
  return 1;
}

/** Returns the dates that a timestamp can have, as `YYYY-MM-DD`, with the latest date first. */
function candidateDates({ isoDate, namedDate }: TimestampParts, now: number): string[] {
  if (isoDate !== undefined) return [isoDate];

  if (namedDate === undefined) {
    const today = LOCAL_TIME.local(now).slice(0, 10);
    return [today, addDays(today, -1)];
  }

  const month = MONTHS.findIndex((name) => namedDate.includes(name)) + 1;
  const [day, givenYear] = namedDate.match(/\d+/g)!;
  const monthAndDay = `${String(month).padStart(2, "0")}-${day.padStart(2, "0")}`;
  const thisYear = new Date(now).getFullYear();
  const years = givenYear === undefined ? [thisYear, thisYear - 1] : [givenYear];
  return years.map((year) => `${year}-${monthAndDay}`);
}

/** Adds days to a date of the form `YYYY-MM-DD`. */
function addDays(date: string, days: number): string {
  return LOCAL_TIME.iso(Date.parse(date) + days * DAY_MS).slice(0, 10);
}

/**
 * Returns the one instant at which this machine's clocks show a time.
 *
 * @param wallTime a date and a time of day in ISO 8601, without a zone
 */
function parseLocalTime(wallTime: string): number {
  rejectUnknownZone();

  // Around a change of the clocks, the offsets a day earlier and a day later differ. An offset is
  // valid if it is in effect at the instant that it leads to.
  const msIfUtc = Date.parse(`${wallTime}Z`);
  const offsets = [...new Set([msIfUtc - DAY_MS, msIfUtc + DAY_MS].map(utcOffsetAt))];
  const validOffsets = offsets.filter((offset) => utcOffsetAt(msIfUtc - offset) === offset);
  if (validOffsets.length === 1) return msIfUtc - validOffsets[0]!;

  const problem = validOffsets.length === 0 ? "skipped that time" : "showed that time twice";
  const alternatives = offsets.map((offset) => {
    const zone = zoneText(offset).slice("UTC".length) || "Z";
    return `${wallTime.slice(0, 19)}${zone}`;
  });
  throw new InvalidArgumentError(
    `The clocks of this zone ${problem}: give ${alternatives.join(" or ")}.`,
  );
}

/** Returns the milliseconds by which this machine's zone is ahead of UTC at an instant. */
function utcOffsetAt(ms: number): number {
  return -new Date(ms).getTimezoneOffset() * MINUTE_MS;
}

/**
 * Rejects a date or time that is not in the calendar. `Date` would take February 30 for a day in
 * March.
 *
 * @param wallTime a date and a time of day in ISO 8601, with milliseconds and without a zone
 */
function rejectInvalidDate(wallTime: string): void {
  if (new Date(`${wallTime}Z`).toJSON() !== `${wallTime}Z`) {
    throw new InvalidArgumentError("There is no such date or time.");
  }
}

function rejectUnknownZone(): void {
  const fault = zoneFault();
  if (fault === undefined) return;
  throw new InvalidArgumentError(
    `It has no zone, and ${fault}. Or add the zone, as in 2026-12-21T14:02+01:00.`,
  );
}
