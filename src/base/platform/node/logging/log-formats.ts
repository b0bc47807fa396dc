/**
 * Formats log lines as etcd does. Both formats escape control characters and the journal's priority
 * prefixes, because a field may contain text from a client.
 */
import { escapeLine } from "../../../display/control-characters.ts";
import type { LogFields, LogLevel } from "../../log.ts";
import { withoutPriorities } from "./journal.ts";
import { monotonicNow, TIME_ORIGIN, wallNow } from "../real-time.ts";

/** The precise clock is used for timestamps only while it is this close to the wall clock. */
const CLOCK_DIFFERENCE_MS_MAX = 2;

/**
 * Returns a line in the default format: JSON with `level`, `ts`, `caller`, `msg`, and then the
 * fields.
 */
export function jsonLine(
  level: LogLevel,
  caller: unknown,
  message: string,
  fields: LogFields,
): string {
  const json = jsonText({ level, ts: timestamp(), caller, msg: message, ...fields });
  return withoutPriorities(escapeLine(json));
}

/**
 * Returns a line for `--log-format console`: time, level, caller, message and fields, separated by
 * tabs.
 */
export function consoleLine(
  level: LogLevel,
  caller: unknown,
  message: string,
  fields: LogFields,
): string {
  const parts = [timestamp(), level];
  if (typeof caller === "string") parts.push(caller);
  parts.push(message);
  if (Object.keys(fields).length > 0) parts.push(jsonText(fields));
  return withoutPriorities(parts.map(escapeLine).join("\t"));
}

/**
 * Returns the fields as JSON, with IDs in hexadecimal, errors as text, and bytes in base64. If JSON
 * cannot represent a value, all fields are written as strings, so that the line is not lost.
 */
export function jsonText(fields: LogFields): string {
  try {
    return JSON.stringify(fields, (_key, value: unknown) => {
      if (typeof value === "bigint") return value.toString(16);
      if (value instanceof Error) return value.message;
      if (value instanceof Uint8Array) return Buffer.from(value).toString("base64");
      return value;
    });
  } catch (error) {
    return JSON.stringify({ ...stringFields(fields), "log-error": String(error) });
  }
}

function stringFields(fields: LogFields): Record<string, string> {
  return Object.fromEntries(Object.entries(fields).map(([key, value]) => [key, String(value)]));
}

/** Returns the current time in ISO 8601, in UTC and with microseconds, as in the log of etcd 3.5. */
function timestamp(): string {
  // The wall clock has only whole milliseconds. The precise clock counts from the start of the
  // process, and does not follow changes of the wall clock.
  const wallMs = wallNow();
  const preciseMs = TIME_ORIGIN + monotonicNow();
  const now = Math.abs(preciseMs - wallMs) < CLOCK_DIFFERENCE_MS_MAX ? preciseMs : wallMs;

  const wholeMs = Math.floor(now);
  const microseconds = Math.floor((now - wholeMs) * 1000);
  return `${new Date(wholeMs).toISOString().slice(0, -1)}${String(microseconds).padStart(3, "0")}Z`;
}
