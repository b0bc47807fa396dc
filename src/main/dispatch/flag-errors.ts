/**
 * Translates the parser's errors about flags into etcdctl's, which are those of the Go package
 * `pflag`. Scripts may match these texts.
 */
import { closestWord } from "../../base/display/closest-word.ts";
import { flagsOf, type NamedFlag } from "../../cli/command/command.ts";
import { commandAt, entryOf } from "./command-names.ts";
import { quoteText } from "../../cli/io/go-text.ts";

/**
 * Returns the lines to print for an error of the parser: etcdctl's message, and then a hint with
 * the flag that was probably meant.
 *
 * @param words the command line as `arrangeArguments` returns it
 * @param lastTypedWord the last argument as it was typed. If a flag lacks its value, this is that
 *   flag.
 */
export function describeFlagError(
  parserError: string,
  words: readonly string[],
  lastTypedWord = "",
): string {
  const flags = flagsOf(commandAt(words)!);
  const parserMessage = parserError.replace(/^error: /, "").trimEnd();
  const message = translateMessage(parserMessage, flags, lastTypedWord);

  const intendedFlag = maybeIntendedFlag(parserError, flags);
  const suggestion = intendedFlag === undefined ? "" : `did you mean --${intendedFlag}? `;
  const isInGroup = "commands" in entryOf(words[0])!;
  const command = words.slice(0, isInGroup ? 2 : 1).join(" ");
  return `Error: ${message}\nwalnut: ${suggestion}\`walnut ${command} --help\` lists the flags\n`;
}

/** If the error is about an unknown long flag, returns the name of the most similar flag. */
function maybeIntendedFlag(parserError: string, flags: readonly NamedFlag[]): string | undefined {
  const typedName = /^error: unknown option '--([^'=]*)/.exec(parserError)?.[1];
  const names = flags.map(({ long }) => long.slice("--".length));
  if (typedName === undefined || names.includes(typedName)) return undefined;
  return closestWord(typedName, names);
}

/** Returns etcdctl's form of a message of the parser. A message without such a form is unchanged. */
function translateMessage(
  message: string,
  flags: readonly NamedFlag[],
  lastTypedWord: string,
): string {
  // A short flag lacks its value. The parser's message does not show which form was typed.
  if (message.endsWith("argument missing") && /^-\w$/.test(lastTypedWord)) {
    return `flag needs an argument: '${lastTypedWord[1]!}' in ${lastTypedWord}`;
  }

  // A long flag lacks its value.
  const [, flagWithoutValue] =
    /^option '(?:-\w, )?(--[\w-]+)[^']*' argument missing$/.exec(message) ?? [];
  if (flagWithoutValue !== undefined) return `flag needs an argument: ${flagWithoutValue}`;

  // The parser does not know `--NAME=VALUE`. If the flag exists, it is a switch whose value is not
  // a boolean, because `arrangeArguments` has removed all valid values.
  const [, name, switchValue = ""] = /^unknown option '(--[\w-]+)=(.*)'$/.exec(message) ?? [];
  if (name !== undefined) {
    if (!flags.some(({ long }) => long === name)) return `unknown flag: ${name}`;
    const quotedValue = quoteText(switchValue);
    return `invalid argument ${quotedValue} for "${name}" flag: strconv.ParseBool: parsing ${quotedValue}: invalid syntax`;
  }

  // The parser of the flag has rejected its value.
  const [, short = "", long, value = "", reason] =
    /^option '(-\w, )?(--[\w-]+)[^']*' argument '(.*)' is invalid\. (.*)$/s.exec(message) ?? [];
  if (long !== undefined) {
    return `invalid argument ${quoteText(value)} for "${short}${long}" flag: ${reason}`;
  }

  return message
    .replace(/^unknown option '(--[^']*)'$/, "unknown flag: $1")
    .replace(/^unknown option '-((.).*)'$/, "unknown shorthand flag: '$2' in -$1");
}
