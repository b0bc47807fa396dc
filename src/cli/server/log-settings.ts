/**
 * Interprets the flags of the log: its outputs and the rotation of its file. Invalid values are
 * rejected as in etcd.
 */
import { DAY_MS } from "../../base/units.ts";
import { isObject, maybeJson } from "../../base/input/json.ts";
import type { LogRotation } from "../../base/platform/node/logging/rotating-file.ts";
import { JOURNAL_OUTPUT } from "../../base/platform/node/logging/journal.ts";
import { ArgumentError, rejectFlag } from "./arguments.ts";

const MEBIBYTE = 1024 * 1024;
/** Used where `maxsize` is 0, as by etcd's logger. */
const MEBIBYTES_DEFAULT = 100;

const STREAMS: readonly string[] = ["default", "stderr", "stdout"];

/** @throws ArgumentError for outputs that exclude each other */
export function logOutputsOf(text: string): readonly string[] {
  const outputs = [...new Set(text.split(","))];
  if (outputs.length > 1 && outputs.includes("default")) {
    rejectFlag(
      `--log-outputs: "default" cannot be combined with other outputs; use stderr instead`,
    );
  }
  if (outputs.length > 1 && outputs.includes(JOURNAL_OUTPUT)) {
    rejectFlag(`--log-outputs: "${JOURNAL_OUTPUT}" cannot be combined with other outputs`);
  }
  return outputs;
}

/** Whether the log is written to standard output or standard error, and not only to files. */
export function isLogOnStream(outputs: readonly string[]): boolean {
  return outputs.some((output) => output === JOURNAL_OUTPUT || STREAMS.includes(output));
}

/**
 * @throws ArgumentError for an invalid configuration, or where the outputs do not include exactly
 *   one file
 */
export function logRotationOf(outputs: readonly string[], json: string): LogRotation {
  const files = outputs.filter((output) => !STREAMS.includes(output));
  if (files.length !== 1) {
    rejectFlag(
      `--log-outputs requires a single file path when --enable-log-rotation is set, and has ${files.length === 0 ? "none" : files.join(" and ")}`,
    );
  }
  const fields = fieldsOf(json);
  const number = (name: string): number => {
    const value = fields.get(name) ?? 0;
    if (typeof value === "number" && Number.isInteger(value)) return value;
    throw invalid(json, `${name} must be a whole number`);
  };
  const toggle = (name: string): boolean => {
    const value = fields.get(name) ?? false;
    if (typeof value === "boolean") return value;
    throw invalid(json, `${name} must be true or false`);
  };
  const positive = (value: number): number => Math.max(0, value);
  return {
    bytesMax: (positive(number("maxsize")) || MEBIBYTES_DEFAULT) * MEBIBYTE,
    ageMsMax: positive(number("maxage")) * DAY_MS,
    backupsMax: positive(number("maxbackups")),
    localTime: toggle("localtime"),
    compress: toggle("compress"),
  };
}

/** The fields by their names in lower case, since Go ignores the case. Unknown ones are ignored. */
function fieldsOf(json: string): ReadonlyMap<string, unknown> {
  const parsed = maybeJson(json);
  if (parsed === undefined) throw invalid(json, "it is not JSON");
  if (parsed === null) return new Map();
  if (!isObject(parsed)) throw invalid(json, "it is not a JSON object");
  return new Map(Object.entries(parsed).map(([name, value]) => [name.toLowerCase(), value]));
}

function invalid(json: string, why: string): ArgumentError {
  const detail = `--log-rotation-config-json: ${why} in ${json}; write it as {"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}`;
  return new ArgumentError("FLAG_INVALID", detail);
}
