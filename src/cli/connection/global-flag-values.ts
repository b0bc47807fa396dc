/**
 * Collects the values of etcdctl's global flags as texts, and converts them with the error messages
 * of etcdctl.
 */
import { formatDuration, parseDuration, parseGoBoolean } from "../../base/go/go-values.ts";
import type { CommandBehaviour } from "../../base/versions/commands.ts";
import type { CommandIo } from "../io/command-io.ts";
import { CommandFailure, ExitCode } from "../io/failure.ts";
import { clampInteger, goInteger, quoteAscii, quoteText } from "../io/go-text.ts";
import { shownValue } from "../../config/environment/given-passwords.ts";
import { COMMENT_ADVICE, variablesWithComments } from "../../config/environment/inline-comments.ts";
import { GLOBAL_FLAGS, type GlobalFlag } from "../../config/environment/global-flag-table.ts";

/** The flags as the parser returns them, by their names in camel case. */
export type ParsedFlags = Readonly<Record<string, unknown>>;

/** Values that replace the defaults of some flags, by the flags' names. */
export type DefaultValues = Readonly<Record<string, string | undefined>>;

/** The global flags that etcdctl has, too. Each has an `ETCDCTL_*` variable. */
export const ETCDCTL_FLAGS = GLOBAL_FLAGS.filter(({ variable }) => variable === undefined);

/** The variables that were warned of. A command may read its flags several times, but warns once. */
const warnedVariables = new Set<string>();

/**
 * The value of each flag in `ETCDCTL_FLAGS`. It comes from the command line, or else from a
 * variable that is not empty, or else from a default.
 *
 * The methods take the name of a flag without its dashes. Those that convert a value throw a
 * `CommandFailure` if it is invalid.
 */
export class GlobalFlagValues {
  /** The flags that are on the command line. */
  readonly #givenValues: ReadonlyMap<string, string>;
  /** The flags whose variable is set, even to an empty value. */
  readonly #variableValues: ReadonlyMap<string, string>;
  readonly #defaults: DefaultValues;

  /**
   * Reads the values, and warns of variables that seem to end with a comment.
   *
   * @param flagsWithVariables the flags whose variables are read. Other variables are ignored.
   */
  constructor(
    options: ParsedFlags,
    flagsWithVariables: readonly string[],
    defaults: DefaultValues,
    io: CommandIo,
  ) {
    warnOfComments(flagsWithVariables.map(variableOf), io);
    this.#givenValues = readGivenValues(options);
    this.#variableValues = readVariables(flagsWithVariables, io);
    this.#defaults = defaults;
  }

  /** Whether the flag is on the command line. */
  isGiven(name: string): boolean {
    return this.#givenValues.has(name);
  }

  text(name: string): string {
    const givenValue = this.#givenValues.get(name);
    if (givenValue !== undefined) return givenValue;
    return this.#variableValues.get(name) || this.#defaults[name] || builtInDefault(name);
  }

  isOn(name: string): boolean {
    return parseSwitch(name, this.text(name));
  }

  integer(name: string): number {
    return parseInteger(name, this.text(name));
  }

  durationMs(name: string): number {
    return parseDurationMs(name, this.text(name));
  }

  /** Rejects a flag that is both on the command line and in the environment, as etcdctl does. */
  rejectConflicts(): void {
    const name = this.#givenValues.keys().find((each) => this.#variableValues.has(each));
    if (name === undefined) return;
    throw new CommandFailure(
      ExitCode.error,
      `conflicting environment variable "${variableOf(name)}" is shadowed by corresponding command-line flag (either unset environment variable or disable flag)`,
    );
  }

  /**
   * Returns the output of `--debug`: a sorted line `ETCDCTL_NAME=VALUE` for each flag. Unlike
   * etcdctl, it masks secrets. It converts each value that it shows, and so throws if any of them
   * is invalid.
   */
  describe({ flagsOmittedFromDebug }: CommandBehaviour): string {
    const flags = ETCDCTL_FLAGS.filter(({ name }) => !flagsOmittedFromDebug.includes(name));
    const lines = flags.map((flag) => {
      const maskedValue = shownValue(`--${flag.name}`, this.text(flag.name));
      return `${variableOf(flag.name)}=${formatLikeGo(flag, maskedValue)}\n`;
    });
    return lines.sort().join("");
  }
}

/** Returns the default that the table of global flags has for a flag. */
export function builtInDefault(name: string): string {
  return ETCDCTL_FLAGS.find((flag) => flag.name === name)!.initial;
}

function variableOf(flagName: string): string {
  return `ETCDCTL_${flagName.toUpperCase().replaceAll("-", "_")}`;
}

function readGivenValues(options: ParsedFlags): Map<string, string> {
  const values = new Map<string, string>();
  for (const { name } of ETCDCTL_FLAGS) {
    const camelCaseName = name.replace(/-(\w)/g, (_match, letter: string) => letter.toUpperCase());
    // The parser returns a text, or true for a switch without a value.
    const value = options[camelCaseName] as string | true | undefined;
    if (value !== undefined) values.set(name, String(value));
  }
  return values;
}

function readVariables(flagNames: readonly string[], { env }: CommandIo): Map<string, string> {
  const values = new Map<string, string>();
  for (const name of flagNames) {
    const value = env[variableOf(name)];
    if (value !== undefined) values.set(name, value);
  }
  return values;
}

function warnOfComments(variables: readonly string[], { env, err }: CommandIo): void {
  for (const variable of variablesWithComments(env, (name) => variables.includes(name))) {
    if (warnedVariables.has(variable)) continue;
    warnedVariables.add(variable);
    err(
      `walnut: ${variable} seems to end with a comment, which is used as part of its value; ${COMMENT_ADVICE}\n`,
    );
  }
}

/** Returns a value in the form in which Go prints a flag of its type. */
function formatLikeGo({ name, kind }: GlobalFlag, value: string): string {
  switch (kind) {
    case "switch":
      return String(parseSwitch(name, value));
    case "duration":
      return formatDuration(parseDurationMs(name, value));
    case "integer":
      return String(parseInteger(name, value));
    case "text":
      return name === "endpoints" ? `[${value.split(",").map(csvField).join(",")}]` : value;
  }
}

/** Quotes an element of a list if it begins with white space or contains a quote, as Go's CSV does. */
function csvField(text: string): string {
  return /^\s|"/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

function parseSwitch(name: string, text: string): boolean {
  const value = parseGoBoolean(text);
  if (value !== undefined) return value;
  throw invalidValue(name, text, `strconv.ParseBool: parsing ${quoteText(text)}: invalid syntax`);
}

function parseInteger(name: string, text: string): number {
  const value = goInteger(text);
  if (value !== undefined) return clampInteger(value);
  throw invalidValue(name, text, `strconv.ParseInt: parsing ${quoteText(text)}: invalid syntax`);
}

function parseDurationMs(name: string, text: string): number {
  const durationMs = parseDuration(text);
  if (durationMs !== undefined) return durationMs;
  throw invalidValue(name, text, `time: invalid duration ${quoteAscii(text)}`);
}

function invalidValue(name: string, text: string, goError: string): CommandFailure {
  return new CommandFailure(
    ExitCode.error,
    `invalid argument ${quoteText(text)} for "--${name}" flag: ${goError}`,
  );
}
