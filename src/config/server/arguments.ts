/**
 * Reads the server's flags from the command line and from the environment, by etcd's rules. The
 * third source, the configuration file, is read in `config/`.
 *
 * The command line has the syntax of Go's package `flag`, which no library parses:
 *
 * - A flag begins with one dash or with two.
 * - Its value follows as `--flag=value` or as `--flag value`.
 * - A boolean flag may stand alone, so its value can only follow a `=`.
 * - `--` ends the flags. The server takes no other arguments, so nothing may follow it.
 *
 * The variable of a flag is `ETCD_` and the flag's name in capitals. Most of Walnut's own flags
 * also have a variable with `WALNUT_`. A variable and its flag together are rejected, because
 * either could be meant.
 */
import { closestWord } from "../../base/display/closest-word.ts";
import { GLOBAL_FLAGS } from "../environment/global-flag-table.ts";
import { type Environment, withoutEditorMarks } from "../environment/environment.ts";
import { ArgumentError, rejectFlag } from "../environment/argument-error.ts";
import { canonicalValue, mustParseBoolean, type ValueSource } from "./canonical-value.ts";
import { mayStandAlone } from "./flag-description.ts";
import {
  FLAG_NAMES,
  flagDescription,
  type FlagName,
  flagOfVariable,
  isFlagName,
  variablesOf,
} from "./flags.ts";
import type { GivenFlags } from "./given-flags.ts";
import { meantFlag } from "./mistakes/meant-flag.ts";

/** Matches a flag, and captures its name and the value after a `=`, if there is one. */
const FLAG_ARGUMENT = /^--?([^-=][^=]*)(?:=(.*))?$/s;

/** A parsed command line. */
export interface CommandLine {
  readonly given: GivenFlags;
  /** What the user has asked to see. If it is set, no server is started. */
  readonly asked: "help" | "version" | undefined;
}

/**
 * Parses the server's command line. It stops at `--help`, without checking the later arguments.
 *
 * @throws ArgumentError that names the flag and what to write instead
 */
export function parseArguments(args: readonly string[]): CommandLine {
  const given = new Map<FlagName, string>();
  let asked: CommandLine["asked"];

  for (let position = 0; position < args.length; position++) {
    const argument = args[position]!;
    if (argument === "--") {
      if (position === args.length - 1) break;
      throw unexpectedArgument(args[position + 1]!);
    }

    const match = FLAG_ARGUMENT.exec(argument);
    if (match === null) throw unexpectedArgument(argument);
    const [, name, attachedValue] = match as unknown as [string, string, string | undefined];
    const source: ValueSource = { where: `--${name}`, exitCode: 2 };

    if (name === "help" || name === "h") return { given, asked: "help" };
    if (name === "version") {
      asked = mustParseBoolean(attachedValue ?? "true", source) ? "version" : undefined;
      continue;
    }
    if (!isFlagName(name)) {
      throw new ArgumentError("FLAG_UNKNOWN", describeUnknownFlag(name), source);
    }

    let value: string | undefined;
    if (attachedValue !== undefined) {
      value = attachedValue;
    } else if (mayStandAlone(flagDescription(name))) {
      value = "true";
    } else {
      position++;
      value = args[position];
    }
    if (value === undefined) {
      throw new ArgumentError("FLAG_INVALID", `--${name} needs a value: --${name}=…`, source);
    }

    const combinedValue = combineValues(name, given.get(name), withoutEditorMarks(value));
    given.set(name, canonicalValue(name, combinedValue, source));
  }
  return { given, asked };
}

/**
 * Returns the value of a flag that may have occurred earlier on the command line. For most flags,
 * the last value counts.
 */
function combineValues(name: FlagName, earlierValue: string | undefined, value: string): string {
  const { kind, isRepeatable } = flagDescription(name);
  if (kind === "gates") return `${earlierValue ?? ""},${value}`;
  if (earlierValue === undefined) return value;
  if (isRepeatable === true) return `${earlierValue},${value}`;

  // An empty list of URLs does not replace an earlier list.
  return kind === "urls" && value === "" ? earlierValue : value;
}

function unexpectedArgument(argument: string): ArgumentError {
  const looksLikeFlag = /^-./.test(argument);
  return new ArgumentError(
    "ARGUMENT_UNEXPECTED",
    `"${argument}" is not a flag: write --name=value, with the "=" for a boolean; \`walnut --help\` lists the commands, and \`walnut help server\` the flags`,
    looksLikeFlag ? { exitCode: 2 } : {},
  );
}

/**
 * Returns the error text for a flag that the server does not have. The user may have misspelt a
 * flag, or written a flag of the client commands without a command.
 */
function describeUnknownFlag(name: string): string {
  const clientFlags = GLOBAL_FLAGS.map((flag) => flag.name);
  if (clientFlags.includes(name)) {
    return `--${name} is not a flag of the server but of client commands: add a command, such as \`walnut --${name}=… get KEY\``;
  }

  const suggestion = closestWord(name, [...FLAG_NAMES, ...clientFlags]) ?? meantFlag(name);
  const hint = suggestion === undefined ? ":" : `; did you mean --${suggestion}?`;
  return `--${name} is not a flag of etcd${hint} \`walnut help server\` lists all flags`;
}

/**
 * Reads the flags from the environment, like etcd's `SetFlagsFromEnv`. It skips unknown and empty
 * variables, which `warningsOfVariables` reports.
 *
 * @throws ArgumentError for an invalid value, and for a flag that is also set on the command line
 *   or by a second variable
 */
export function parseEnvironment(
  environment: Environment,
  onCommandLine: GivenFlags = new Map(),
): GivenFlags {
  const given = new Map<FlagName, string>();
  for (const [variable, value = ""] of Object.entries(environment)) {
    const name = flagOfVariable(variable);
    if (name === undefined || value === "") continue;

    if (onCommandLine.has(name)) {
      rejectFlag(
        `${variable} is set and --${name} is given: unset the variable or leave out the flag`,
      );
    }
    if (given.has(name)) {
      rejectFlag(`${variablesOf(name).join(" and ")} are both set: unset one of them`);
    }
    given.set(name, canonicalValue(name, value, { where: variable }));
  }
  return given;
}
