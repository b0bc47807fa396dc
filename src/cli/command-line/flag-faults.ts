/** Errors in the flags of a client command: the parser's errors in etcdctl's words, and the flag that was probably meant. */
import type { Command } from "commander";
import { closestWord } from "../../base/closest-word.js";
import { isKnownSwitch } from "./argument-order.js";
import { GROUPS } from "./command-names.js";
import { quoteText } from "./go-text.js";

/** The parser's error as etcdctl words it. @param lastWord of the command line, whose value may be missing */
export function flagFault(text: string, lastWord = ""): string {
  const fault = text.replace(/^error: /, "").trimEnd();
  if (fault.endsWith("argument missing") && /^-\w$/.test(lastWord)) {
    return `flag needs an argument: '${lastWord[1]!}' in ${lastWord}`;
  }
  return fault
    .replace(/^unknown option '(--[\w-]+)=(.*)'$/, (_whole, flag: string, value: string) => {
      if (!isKnownSwitch(flag)) return `unknown flag: ${flag}`;
      const quoted = quoteText(value);
      return `invalid argument ${quoted} for "${flag}" flag: strconv.ParseBool: parsing ${quoted}: invalid syntax`;
    })
    .replace(/^unknown option '(--[^']*)'$/, "unknown flag: $1")
    .replace(/^unknown option '-((.).*)'$/, "unknown shorthand flag: '$2' in -$1")
    .replace(/^option '(?:-(\w), )?(--[\w-]+)[^']*' argument missing$/, "flag needs an argument: $2")
    .replace(
      /^option '(-\w, )?(--[\w-]+)[^']*' argument '(.*)' is invalid\. (.*)$/s,
      (_whole, short: string | undefined, long: string, value: string, why: string) =>
        `invalid argument ${quoteText(value)} for "${short ?? ""}${long}" flag: ${why}`,
    );
}

/** What to do about the parser's error. @param words of the command line, the command first */
export function flagHint(text: string, program: Command, words: readonly string[]): string {
  const path = words.slice(0, (words[0] ?? "") in GROUPS ? 2 : 1);
  const command = commandAt(program, path);
  const unknown = /^error: unknown option '--([^'=]*)/.exec(text)?.[1];
  const flags = (command?.options ?? []).filter(({ hidden }) => !hidden).map(({ long }) => (long ?? "").slice(2));
  const meant = unknown === undefined || isKnownSwitch(`--${unknown}`) ? undefined : closestWord(unknown, flags);
  const guess = meant === undefined ? "" : `did you mean --${meant}? `;
  return `${guess}\`walnut ${path.join(" ")} --help\` lists the flags`;
}

/** The command with these words. */
export function commandAt(program: Command, path: readonly string[]): Command | undefined {
  const [first = "", second] = path;
  const found = program.commands.find((each) => each.name() === first || each.aliases().includes(first));
  if (found === undefined || !(first in GROUPS)) return found;
  return found.commands.find((each) => each.name() === second);
}
