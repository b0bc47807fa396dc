/**
 * Checks the value of one flag, and converts it to its canonical form.
 *
 * Go accepts several spellings of a number or a boolean. In the canonical form, `0x10` is `16` and
 * `T` is `true`, so later code can compare such values as text. A duration keeps its spelling.
 */
import { urlAsPathFault } from "../../base/addresses/url-as-path.ts";
import { parseDuration, parseGoBoolean, parseGoInteger } from "../../base/go/go-values.ts";
import { parseOnOff } from "../../base/input/typed-values.ts";
import { hasRawBytes } from "../environment/raw-text.ts";
import { ArgumentError } from "../environment/argument-error.ts";
import { formatGates, parseGates } from "./feature-gates.ts";
import type { FlagDescription, FlagKind } from "./flag-description.ts";
import { flagDescription, type FlagName } from "./flags.ts";
import { maybeUrlProblem, splitUrls } from "./urls.ts";

/** Matches the names of the flags whose whole value is a path. */
const PATH_FLAG = /-(dir|file)$|^discovery-(cert|key|cacert)$|^request-log$/;

/** Where a value was written. It determines the text and the exit code of an error. */
export interface ValueSource {
  /** The flag, the variable or the key of a file, as an error names it. */
  readonly where: string;
  /** Set for the command line, where etcd exits with 2 at an invalid value. */
  readonly exitCode?: 2;
}

/**
 * Returns the canonical form of a flag's value.
 *
 * @throws ArgumentError if the flag does not accept the value
 */
export function canonicalValue(name: FlagName, value: string, source: ValueSource): string {
  const flag = flagDescription(name);
  if (hasRawBytes(value)) {
    const detail = `${source.where} contains bytes that are not UTF-8: write it in UTF-8`;
    throw new ArgumentError("FLAG_INVALID", detail, source);
  }

  const goValue = flag.isOwn === true ? inGoSpelling(flag.kind, value) : value;
  const canonical = canonicalOfKind(flag.kind, goValue, source);
  for (const path of pathsIn(name, canonical)) mustBeLocalPath(path, source);

  const problem = maybeRangeProblem(flag, canonical);
  if (problem !== undefined) rejectValue(source, `"${value}" is ${problem}`);
  return canonical;
}

/**
 * Returns the path unchanged.
 *
 * @throws ArgumentError if it is a URL
 */
export function mustBeLocalPath(path: string, source: ValueSource): string {
  const problem = urlAsPathFault(path, "give a path on this machine");
  if (problem !== undefined) rejectValue(source, problem);
  return path;
}

/**
 * Parses a boolean as Go does.
 *
 * @throws ArgumentError for any other text
 */
export function mustParseBoolean(value: string, source: ValueSource): boolean {
  const boolean = parseGoBoolean(value);
  if (boolean === undefined) rejectValue(source, `"${value}" is not true or false`);
  return boolean;
}

/**
 * Converts the additional spellings that Walnut's own flags accept, such as `on` or a number with
 * spaces around it, to a spelling that Go accepts.
 */
function inGoSpelling(kind: FlagKind, value: string): string {
  if (kind === "boolean" || kind === "parts") return String(parseOnOff(value) ?? value);
  return kind === "number" ? value.trim() : value;
}

/** Checks the syntax that all flags of one kind share, and returns the canonical form. */
function canonicalOfKind(kind: FlagKind, value: string, source: ValueSource): string {
  switch (kind) {
    case "boolean":
      return String(mustParseBoolean(value, source));
    case "parts":
      return value.replaceAll(" ", "").toLowerCase();
    case "number":
      return String(mustParseUnsigned(value, source));
    case "integer":
      return String(mustParseSigned(value, source));
    case "duration":
      if (parseDuration(value) !== undefined) return value;
      return rejectValue(source, `"${value}" is not a duration such as 100ms or 5s`);
    case "origins":
      if (value !== "*") checkUrls(value, source);
      return value;
    case "urls":
      // An empty list selects the default, as in etcd.
      if (value !== "") checkUrls(value, source);
      return value;
    case "gates": {
      const parsed = parseGates(value);
      if (parsed.kind === "invalid") rejectValue(source, parsed.why);
      return formatGates(parsed.gates);
    }
    case "text":
    case "list":
    case "ignored":
      return value;
  }
}

function mustParseUnsigned(value: string, source: ValueSource): bigint {
  const hasSign = /^[+-]/.test(value);
  const number = hasSign ? undefined : parseGoInteger(value);
  if (number === undefined) rejectValue(source, `"${value}" is not a whole number, 0 or more`);
  if (BigInt.asUintN(64, number) !== number) {
    rejectValue(source, `"${value}" is not a number of 64 bits`);
  }
  return number;
}

function mustParseSigned(value: string, source: ValueSource): bigint {
  const number = parseGoInteger(value);
  if (number === undefined) rejectValue(source, `"${value}" is not a whole number`);
  if (BigInt.asIntN(64, number) !== number) {
    rejectValue(source, `"${value}" is not a signed number of 64 bits`);
  }
  return number;
}

function checkUrls(list: string, source: ValueSource): void {
  for (const url of splitUrls(list)) {
    const problem = maybeUrlProblem(url);
    if (problem !== undefined) rejectValue(source, `"${url}" ${problem}`);
  }
}

/** Returns the paths of files and directories that the value of a flag contains. */
function pathsIn(name: FlagName, value: string): string[] {
  if (name === "log-outputs") {
    // etcd's logger accepts a `file://` URL, so such an output is no mistake.
    return value.split(",").filter((output) => !output.startsWith("file://"));
  }
  if (name === "auth-token") return value.match(/(?<=,(?:pub|priv)-key=)[^,]*/g) ?? [];
  return PATH_FLAG.test(name) ? [value] : [];
}

/**
 * Checks a canonical value against the flag's `choices` and `max`. Returns words that complete "the
 * value is …", or undefined if the value is allowed.
 */
function maybeRangeProblem(flag: FlagDescription, value: string): string | undefined {
  const { kind, choices, isSeveral, max } = flag;
  if (kind === "parts" && (value === "true" || value === "false")) return undefined;

  const words = isSeveral === true ? value.split(",") : [value];
  if (choices !== undefined && !words.every((word) => choices.includes(word))) {
    const allowedWords = kind === "parts" ? [...choices, "on", "off"] : choices;
    return `neither ${allowedWords.join(" nor ")}`;
  }

  if (max !== undefined && Number(value) > max) return `over ${max}`;
  return undefined;
}

function rejectValue(source: ValueSource, problem: string): never {
  throw new ArgumentError("FLAG_INVALID", `${source.where}: ${problem}`, source);
}
