/**
 * Converts a value of the configuration file to the text that its flag would have on the command
 * line.
 *
 * Unlike a command line, YAML has types. etcd rejects a value of the wrong type, such as `"true"`
 * in quotes for a boolean, and so does Walnut.
 */
import { parseDuration } from "../../../base/go/go-values.ts";
import { rejectFlag } from "../../environment/argument-error.ts";
import { flagDescription, type FlagName } from "../flags.ts";

/** The milliseconds in each unit of the flags whose number is a time. */
const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1000 };

/** Walnut's flags whose text is a size, a time or a version, which YAML may read as a number. */
const QUANTITY_FLAGS: readonly FlagName[] = [
  "memory-limit",
  "backup-retention",
  "backup-rehearsal-interval",
  "emulate",
];

/** Matches the flags whose values may be secrets, and which an error must not show. */
const SECRET_FLAG = /password|^discovery-user$|^backup-/;

/**
 * Returns a value of the file as the text of a flag.
 *
 * @param where names the key and the file in an error
 * @throws ArgumentError if the value does not have the type that etcd expects
 */
export function flagTextOf(name: FlagName, value: unknown, where: string): string {
  const isScalar = typeof value !== "object";
  if (isScalar && acceptsAnyScalar(name)) {
    if (typeof value === "string") return value;
    return maybeIntegerText(value) ?? showYamlValue(value);
  }

  const rejectType = (expectedType: string): never => {
    const shownText = SECRET_FLAG.test(name) ? "of another type" : showYamlValue(value);
    rejectFlag(`${where} is ${shownText}: it must be ${expectedType}`);
  };

  const { kind, unit = "", isRepeatable } = flagDescription(name);
  switch (kind) {
    case "list":
      if (isRepeatable === true && typeof value === "string") return value;
      if (isStringList(value)) return value.join(",");
      return rejectType("a list of strings, such as [a, b]");

    case "boolean":
      if (typeof value === "boolean") return String(value);
      return rejectType("true or false, without quotes");

    case "parts":
      // An empty list enables no part.
      if (isStringList(value)) return value.join(",") || "false";
      return rejectType("true, false or a list of parts, such as [space, repair]");

    case "number":
    case "integer": {
      const unitMs = UNIT_MS[unit];
      const text = unitMs === undefined ? maybeIntegerText(value) : maybeTimeText(value, unitMs);
      if (text !== undefined) return text;
      if (unitMs === undefined) return rejectType("a whole number, without quotes");
      return rejectType(`a whole number of ${unit} without quotes, or a duration such as 5s`);
    }

    case "duration": {
      if (typeof value === "string" && parseDuration(value) !== undefined) return value;
      const nanoseconds = maybeIntegerText(value);
      if (nanoseconds !== undefined) return `${nanoseconds}ns`;
      return rejectType("a duration such as 5s, or a whole number of nanoseconds without quotes");
    }

    case "text":
    case "gates":
    case "origins":
    case "urls":
      if (typeof value === "string") return value;
      return rejectType("a string; put it in quotes");

    case "ignored":
      return "";
  }
}

/** Formats a value of the file as JSON. */
export function showYamlValue(value: unknown): string {
  return JSON.stringify(value, (_key, part: unknown) =>
    typeof part === "bigint" ? Number(part) : part,
  );
}

/**
 * Whether the type of a flag's value need not be exact. To YAML, `off` is a boolean and `3.5` is a
 * number. Walnut can accept that for its own keys, because etcd does not read them.
 */
function acceptsAnyScalar(name: FlagName): boolean {
  if (QUANTITY_FLAGS.includes(name)) return true;
  const { kind, isOwn } = flagDescription(name);
  return isOwn === true && (kind === "boolean" || kind === "parts" || kind === "number");
}

function isStringList(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((item) => typeof item === "string");
}

/**
 * Returns a time as a whole number of the flag's unit. The value is either that number, or a
 * duration such as `5s`. Returns undefined for any other value.
 */
function maybeTimeText(value: unknown, unitMs: number): string | undefined {
  if (typeof value !== "string") return maybeIntegerText(value);
  const durationMs = parseDuration(value);
  return durationMs === undefined ? undefined : maybeIntegerText(durationMs / unitMs);
}

/** Returns the digits of a whole number, such as `1e9` or `5.0`, and undefined for other values. */
function maybeIntegerText(value: unknown): string | undefined {
  if (typeof value === "bigint") return String(value);
  return typeof value === "number" && Number.isInteger(value) ? String(BigInt(value)) : undefined;
}
