/**
 * Interprets the flags of the log: its level, its format, its outputs and the rotation of its file.
 * Invalid values are rejected as in etcd.
 */
import { isObject, maybeJson } from "../../../base/input/json.ts";
import { JOURNAL_OUTPUT } from "../../../base/platform/node/logging/journal.ts";
import type { LogRotation } from "../../../base/platform/node/logging/rotating-file.ts";
import { DAY_MS, mebibytes } from "../../../base/units.ts";
import { rejectFlag } from "../../environment/argument-error.ts";
import { type GivenFlags, valuesOf } from "../given-flags.ts";

/** The size at which a log file is rotated if `maxsize` is 0, as in etcd's logger. */
const FILE_MEBIBYTES_DEFAULT = 100;

/** The values of `--log-outputs` that name a standard stream. */
const STREAM_OUTPUTS: readonly string[] = ["default", "stderr", "stdout"];

export interface LogSettings {
  readonly level: "debug" | "info" | "warn" | "error";
  readonly format: "json" | "console";
  /** The names of streams and the paths of files, as `--log-outputs` lists them. */
  readonly outputs: readonly string[];
  /** Undefined without `--enable-log-rotation`. */
  readonly rotation: LogRotation | undefined;
}

/**
 * Returns the settings of the log.
 *
 * @throws ArgumentError
 */
export function logSettingsOf(given: GivenFlags): LogSettings {
  const { text, toggle } = valuesOf(given);
  const level = parseLevel(text("log-level"));
  const format = parseFormat(text("log-format"));
  const outputs = parseOutputs(text("log-outputs"));
  const rotation = toggle("enable-log-rotation")
    ? parseRotation(text("log-rotation-config-json"), outputs)
    : undefined;
  return { level, format, outputs, rotation };
}

/** Whether the log is written to standard output or standard error, and not only to files. */
export function isLogOnStream(outputs: readonly string[]): boolean {
  return outputs.some((output) => output === JOURNAL_OUTPUT || STREAM_OUTPUTS.includes(output));
}

/** Parses a level in any letter case. An empty text selects the default. */
function parseLevel(text: string): LogSettings["level"] {
  const level = text.toLowerCase();
  switch (level) {
    case "":
      return "info";
    case "debug":
    case "info":
    case "warn":
    case "error":
      return level;
    case "panic":
    case "fatal":
    case "dpanic":
      // Walnut logs nothing above this level.
      return "error";
    default:
      return rejectFlag(`--log-level: "${text}" is none of debug, info, warn, error, panic, fatal`);
  }
}

function parseFormat(format: string): LogSettings["format"] {
  if (format === "") return "json";
  if (format === "json" || format === "console") return format;
  return rejectFlag(`--log-format: "${format}" is neither json nor console`);
}

/** Returns each output once, and rejects outputs that exclude each other. */
function parseOutputs(list: string): readonly string[] {
  const outputs = [...new Set(list.split(","))];
  if (outputs.length === 1) return outputs;

  if (outputs.includes("default")) {
    rejectFlag(
      `--log-outputs: "default" cannot be combined with other outputs; use stderr instead`,
    );
  }
  if (outputs.includes(JOURNAL_OUTPUT)) {
    rejectFlag(`--log-outputs: "${JOURNAL_OUTPUT}" cannot be combined with other outputs`);
  }
  return outputs;
}

/**
 * Parses `--log-rotation-config-json`. A missing or negative number counts as 0, and unknown fields
 * are ignored. The outputs must include exactly one file.
 */
function parseRotation(json: string, outputs: readonly string[]): LogRotation {
  const files = outputs.filter((output) => !STREAM_OUTPUTS.includes(output));
  if (files.length !== 1) {
    const fileList = files.length === 0 ? "none" : files.join(" and ");
    rejectFlag(
      `--log-outputs requires a single file path when --enable-log-rotation is set, and has ${fileList}`,
    );
  }

  const fields = parseRotationFields(json);
  const countField = (name: string): number => {
    const value = fields.get(name) ?? 0;
    if (typeof value === "number" && Number.isInteger(value)) return Math.max(0, value);
    return rejectRotation(json, `${name} must be a whole number`);
  };
  const booleanField = (name: string): boolean => {
    const value = fields.get(name) ?? false;
    if (typeof value === "boolean") return value;
    return rejectRotation(json, `${name} must be true or false`);
  };

  const fileMebibytes = countField("maxsize");
  return {
    bytesMax: mebibytes(fileMebibytes === 0 ? FILE_MEBIBYTES_DEFAULT : fileMebibytes),
    ageMsMax: countField("maxage") * DAY_MS,
    backupsMax: countField("maxbackups"),
    localTime: booleanField("localtime"),
    compress: booleanField("compress"),
  };
}

/** Returns the fields of a JSON object by their names in lower case, since Go ignores the case. */
function parseRotationFields(json: string): ReadonlyMap<string, unknown> {
  const parsed = maybeJson(json);
  if (parsed === undefined) rejectRotation(json, "it is not JSON");
  if (parsed === null) return new Map();
  if (!isObject(parsed)) rejectRotation(json, "it is not a JSON object");
  return new Map(Object.entries(parsed).map(([name, value]) => [name.toLowerCase(), value]));
}

function rejectRotation(json: string, problem: string): never {
  rejectFlag(
    `--log-rotation-config-json: ${problem} in ${json}; write it as {"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}`,
  );
}
