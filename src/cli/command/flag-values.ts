/**
 * The functions that the command table names as `parse` of a flag. A `parse…` function converts the
 * value. A `check…` function returns the text unchanged, and the command converts it later. A
 * `collect…` function gathers the values of a repeated flag.
 *
 * For an invalid value they throw `InvalidArgumentError`. The parser prints its sentence after the
 * flag and the value, so "It" in that sentence is the value.
 */
import { existsSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { InvalidArgumentError } from "commander";
import { parseDuration } from "../../base/go/go-values.ts";
import { parseTime, parseSize, parseInterval } from "../../base/input/typed-values.ts";
import { USAGE_SECONDS_MAX } from "../../server/usage/report.ts";
import { quoteText, goInteger, clampInteger, quoteAscii } from "../io/go-text.ts";
import { describePointInTime, maybePointInTime, type PointInTime } from "./point-in-time.ts";

const MEGABYTE = 1e6;

// ---- Numbers and IDs ----

/**
 * Parses a 64-bit integer as Go's flags do, in decimal or with `0x`, `0o` or `0b`. The result is
 * limited to 2^53-1, which is above every revision.
 */
export function parseInteger(text: string): number {
  const value = goInteger(text);
  if (value === undefined) {
    throw new InvalidArgumentError(`strconv.ParseInt: parsing ${quoteText(text)}: invalid syntax`);
  }
  return clampInteger(value);
}

/**
 * Returns a parser for the decimal integers in `[min, max]`.
 *
 * @param description completes the error message "It must be …"
 */
function integerParser(min: number, max: number, description: string): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (/^\d+$/.test(text) && value >= min && value <= max) return value;
    throw new InvalidArgumentError(`It must be ${description}.`);
  };
}

export const parseIndex = integerParser(0, Number.MAX_SAFE_INTEGER, "the index of an entry");
export const parseRevision = integerParser(1, Number.MAX_SAFE_INTEGER, "a revision, from 1 on");
export const parseRevisionOrZero = integerParser(0, Number.MAX_SAFE_INTEGER, "a revision, or 0");
export const parseTimeline = integerParser(0, 999_999, "the number of a timeline");
export const parseSeconds = integerParser(0, 999_999, "a whole number of seconds");
export const parseFileCount = integerParser(0, Number.MAX_SAFE_INTEGER, "a number of files");
export const parseDepth = integerParser(1, 16, "a number from 1 to 16");
export const parseOperations = integerParser(1, 1_000_000, "a number of operations, from 1 on");
export const parsePort = integerParser(0, 65_535, "a number up to 65535");
export const parsePid = integerParser(1, 9_999_999_999, "the ID of a process");

/** Parses a lease ID in hexadecimal, as etcdctl prints it. */
export function parseLeaseId(text: string): bigint {
  if (!/^[0-9a-f]{1,16}$/i.test(text)) {
    throw new InvalidArgumentError("It must be the ID of a lease, in hexadecimal.");
  }
  return BigInt.asIntN(64, BigInt(`0x${text}`));
}

/**
 * Parses a cluster ID, and returns it in hexadecimal without leading zeros.
 *
 * Logs print the ID in hexadecimal, and JSON output has it in decimal. A text counts as decimal if
 * it has more digits than the 16 that a hexadecimal ID can have.
 */
export function parseClusterId(text: string): string {
  const hexDigits = /^(?:0x)?([\da-f]{1,16})$/i.exec(text)?.[1];
  let id: bigint | undefined;
  if (hexDigits !== undefined) {
    id = BigInt(`0x${hexDigits}`);
  } else if (/^\d{17,20}$/.test(text)) {
    id = BigInt(text);
  }

  if (id === undefined || id === 0n || id >= 2n ** 64n) {
    throw new InvalidArgumentError(
      "It must be the ID of a cluster, as its log prints it, such as cdf818194e3a8c32.",
    );
  }
  return id.toString(16);
}

// ---- Durations and rates ----

/** Parses etcdutl's `--timeout`, which is a duration in Go's form, into milliseconds. */
export function parseTimeout(text: string): number {
  const timeoutMs = parseDuration(text);
  if (timeoutMs === undefined) {
    throw new InvalidArgumentError(`time: invalid duration ${quoteAscii(text)}`);
  }
  return timeoutMs;
}

/** Parses the validity period of a certificate into milliseconds. */
export function parseValidity(text: string): number {
  const validityMs = parseTime(text);
  if (validityMs === undefined) {
    throw new InvalidArgumentError("It must be a time such as 12h or 90d.");
  }
  return validityMs;
}

/** Parses the time over which `top` averages, such as `5` or `5s`, into seconds. */
export function parseUsageSeconds(text: string): number {
  const seconds = /^\d+$/.test(text) ? Number(text) : (parseTime(text) ?? 0) / 1000;
  if (!Number.isInteger(seconds) || seconds < 1 || seconds > USAGE_SECONDS_MAX) {
    throw new InvalidArgumentError(`It must be a number from 1 to ${USAGE_SECONDS_MAX}.`);
  }
  return seconds;
}

/** Accepts a duration above 0, or `forever`. */
export function checkDuration(text: string): string {
  if (parseTime(text) === undefined) {
    throw new InvalidArgumentError("It must be a time such as 30s, 1h or 7d.");
  }
  return text;
}

/** Accepts a duration above 0, but not `forever`. */
export function checkFiniteDuration(text: string): string {
  if (parseTime(text) === Infinity) {
    throw new InvalidArgumentError("It must be a time such as 100ms or 1s.");
  }
  return checkDuration(text);
}

/** Accepts what `checkDuration` accepts, and also `0`, `off` and `never`. */
export function checkDurationOrOff(text: string): string {
  return parseInterval(text) === 0 ? text : checkDuration(text);
}

/**
 * Converts a number of MB per second, or a rate such as `20MiB/s`, into bytes per second. It does
 * not throw, but returns undefined for 0 and for any other text.
 */
export function parseRate(text: string): number | undefined {
  const size = text.trim().replace(/\/s$/i, "");
  const megabytes = Number(size);
  if (megabytes > 0) return megabytes * MEGABYTE;

  const bytes = parseSize(size);
  return bytes === 0 ? undefined : bytes;
}

/** Accepts what `parseRate` can convert. */
export function checkRate(text: string): string {
  if (parseRate(text) === undefined) {
    throw new InvalidArgumentError(
      "It must be a number of MB per second, or a rate such as 20MiB/s.",
    );
  }
  return text;
}

// ---- Names and lists ----

/**
 * Rejects a local path for `archive run --to`, which needs a URL. The URL itself is checked later,
 * because the parser's error would repeat any secret in it.
 */
export function checkNoPath(text: string): string {
  const mayBeUrl = text === "" || /:\/\/|@/.test(text);
  if (mayBeUrl) return text;

  if (existsSync(`${text}/archive.json`)) {
    throw new InvalidArgumentError(
      "Make a new, empty directory, and give --to file:///NEW/DIRECTORY. " +
        "This directory has an archive in the older format, which is no longer written: keep it for recoveries.",
    );
  }
  throw new InvalidArgumentError(
    `It is a path, and the older archive format is no longer written: give --to ${pathToFileURL(text).href}.`,
  );
}

/** Accepts the name of a Kubernetes namespace. */
export function checkNamespace(text: string): string {
  if (/^[a-z\d]([a-z\d-]*[a-z\d])?$/.test(text)) return text;
  throw new InvalidArgumentError("It must be the name of a namespace, such as shop.");
}

/** Gathers the values of a flag that can be repeated. */
export function collect(text: string, previous: readonly string[] = []): string[] {
  return [...previous, text];
}

/**
 * Gathers the prefixes or roles that `certificate` grants. An empty value is rejected, because an
 * unset variable of the shell must not grant access to all keys.
 */
export function collectGrants(text: string, previous: readonly string[] = []): string[] {
  if (text === "") throw new InvalidArgumentError("It is empty. For all keys, use --role root.");
  return [...previous, text];
}

/**
 * Gathers the comma-separated public keys for which a backup is encrypted. They are checked later,
 * because the parser's error would repeat a private key that was given by mistake.
 */
export function collectRecipients(text: string, previous: readonly string[] = []): string[] {
  return [...previous, ...text.split(",").map((recipient) => recipient.trim())];
}

// ---- Points in a log ----

/** A point in a log, as a user names it: the index of an entry, a revision, or a time. */
export type Point =
  | { readonly kind: "index"; readonly index: number }
  | { readonly kind: "revision"; readonly revision: number }
  | ({ readonly kind: "time" } & PointInTime);

const TIME_HELP = 'a time (14:02, 2026-12-21 14:02:11, 2026-12-21T13:02:11Z, "2h ago")';

/** The forms of a point, for the help and the error message of a flag. */
export const POINT_HELP = `an index (1419), a revision (rev:1200) or ${TIME_HELP}`;

/** The forms that `--to` accepts in a recovery, for its help and its error message. */
export const RECOVERY_POINT_HELP = `the index of an entry (1234), a revision (rev:880), ${TIME_HELP}, or end for everything`;

/** A time may be this far in the future, because the clocks of two machines can differ by as much. */
const CLOCK_TOLERANCE_MS = 5 * 60_000;

/** Parses a point. A plain number is an index. */
export function parsePoint(text: string): Point {
  const point = maybePoint(text);
  if (point === undefined) throw new InvalidArgumentError(`It must be ${POINT_HELP}.`);
  return point;
}

/** Parses a point, or the word `end` for the end of the log. */
export function parsePointOrEnd(text: string): Point | "end" {
  return text === "end" ? text : parsePoint(text);
}

/**
 * Like `parsePointOrEnd`, but rejects a time in the future, which was probably meant in another
 * time zone. A restore to such a time would silently include the mistake that it is meant to undo.
 */
export function parseRestorePoint(text: string): Point | "end" {
  if (text === "end") return text;
  const point = maybePoint(text);
  if (point === undefined) throw new InvalidArgumentError(`It must be ${RECOVERY_POINT_HELP}.`);

  const isInFuture = point.kind === "time" && point.first > Date.now() + CLOCK_TOLERANCE_MS;
  if (!isInFuture) return point;
  throw new InvalidArgumentError(
    `It is in the future: this machine's time is ${new Date().toISOString()}. ` +
      "Check the time zone, or give an index, or end for the newest state.",
  );
}

/**
 * Returns a sentence that shows how the time in a flag was understood. Returns undefined if the
 * point is not a time.
 *
 * @param edge whether the command uses the first or the last millisecond of a typed minute or day
 */
export function understoodTime(
  flag: string,
  point: Point | "end" | undefined,
  edge: keyof PointInTime = "first",
): string | undefined {
  if (point === undefined || point === "end" || point.kind !== "time") return undefined;
  return `${flag} is ${describePointInTime(point[edge])}`;
}

/** Returns undefined if the text has none of the forms of a point. */
function maybePoint(text: string): Point | undefined {
  const [, unit = "index", digits] = /^(?:(index|revision|rev)[:=])?(\d+)$/.exec(text) ?? [];
  const number = Number(digits);
  if (Number.isSafeInteger(number)) {
    return unit === "index"
      ? { kind: "index", index: number }
      : { kind: "revision", revision: number };
  }

  const time = maybePointInTime(text, Date.now());
  return time === undefined ? undefined : { kind: "time", ...time };
}
