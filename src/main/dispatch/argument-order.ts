/**
 * Finds the command in a command line, and rewrites the line into the form that the parser accepts.
 *
 * etcdctl and etcdutl accept a command's flags anywhere, even before its name and between its two
 * words: `-w json endpoint --cluster=true health`. The parser wants the command's words first, and
 * knows no switch with a value. (A switch is a boolean flag.) So that line becomes `endpoint health
 * -w json --cluster`.
 *
 * The difficulty is to tell a command from the value of a flag. In `--name get`, the word `get` is
 * the name of a member, but in `--prefix get` it is a command. So the search has to know which
 * flags take a value.
 */
import { parseGoBoolean } from "../../base/go/go-values.ts";
import { parseOnOff } from "../../base/input/typed-values.ts";
import { SWITCH_FLAGS, VALUE_FLAGS } from "../../config/environment/global-flag-table.ts";
import { mayStandAlone } from "../../config/server/flag-description.ts";
import { flagDescription, isFlagName } from "../../config/server/flags.ts";
import {
  commandsIn,
  type Entry,
  type Group,
  isOwn,
  listFlags,
  type NamedFlag,
  negatedName,
} from "../../cli/command/command.ts";
import {
  allCommands,
  commandAt,
  entryOf,
  resolveCommand,
  resolveInGroup,
} from "./command-names.ts";

/** Decides whether a flag of a command, such as `--prefix`, takes the next word as its value. */
type TakesValue = (flag: string) => boolean;

/** The flags of all commands, with their dashes. A name can be in both sets. */
interface KnownFlags {
  readonly switches: ReadonlySet<string>;
  readonly valueFlags: ReadonlySet<string>;
}

/** The cached result of `knownFlags`. */
let cachedKnownFlags: KnownFlags | undefined;

/**
 * Returns the arguments from the first word on that is neither a flag nor a flag's value. Returns
 * no words for the command line of a server.
 */
export function commandWords(args: readonly string[]): readonly string[] {
  const words = args.slice(commandPosition(args));
  return words[0]?.startsWith("-") === true ? [] : words;
}

/**
 * Returns the first word after any global flags. Only a command can stand there, so if the word is
 * not in the table, it is an unknown command. Returns undefined for the command line of a server.
 */
export function unknownCommand(args: readonly string[]): string | undefined {
  const [word = ""] = commandWords(args);
  if (word === "" || firstLocalFlag(args) !== undefined) return undefined;
  return word;
}

/** Returns the first flag before the command that is not a global flag, without its value. */
export function firstLocalFlag(args: readonly string[]): string | undefined {
  let position = 0;
  while (args[position]?.startsWith("-") === true) {
    const word = args[position]!;
    const name = withoutValue(word);
    if (!isGlobalFlag(name)) return name;
    position += Math.max(1, flagWordCount(word, isNeverSwitch));
  }
  return undefined;
}

/**
 * Returns the command line as the parser needs it: first the command's words, with abbreviations
 * expanded, and then the other arguments in their order, with their flags normalized.
 */
export function arrangeArguments(args: readonly string[]): string[] {
  const firstPosition = commandPosition(args);
  const firstWord = args[firstPosition];
  const path = firstWord === undefined ? [] : [resolveCommand(firstWord) ?? firstWord];
  const otherArgs = args.toSpliced(firstPosition, 1);

  // A group needs a second word, which may stand after further flags.
  const entry = entryOf(path[0]);
  if (entry !== undefined && "commands" in entry) {
    const skippedWords = firstNonFlagPosition(otherArgs.slice(firstPosition), takesValueIn(entry));
    const secondPosition = firstPosition + skippedWords;
    const secondWord = maybeSecondWord(entry, otherArgs[secondPosition]);
    if (secondWord !== undefined) {
      path.push(secondWord);
      otherArgs.splice(secondPosition, 1);
    }
  }

  return [...path, ...normalizeFlags(otherArgs, commandAt(path) ?? entry)];
}

/** Returns the name of the command that a word selects in a group, or undefined if it selects none. */
function maybeSecondWord(group: Group, word: string | undefined): string | undefined {
  if (word === undefined) return undefined;
  const name = resolveInGroup(group, word);
  if (name !== undefined) return name;

  // In a group of Walnut's own, an unknown word may be an argument of the default command. In a
  // group of etcdctl, it is an unknown command, which is reported later.
  return isOwn(group) ? undefined : word;
}

/**
 * Returns the position of the command's first word.
 *
 * A flag such as `--prefix` is a switch of some commands, and takes a value in others. It is first
 * read as taking a value. That reading holds if the command that it leads to reads its flags in the
 * same way. Otherwise the flag is read as a switch.
 */
function commandPosition(args: readonly string[]): number {
  const position = firstNonFlagPosition(args, mayTakeValue);
  if (position === 0) return 0;

  const entry = entryOf(resolveCommand(args[position] ?? ""));
  const doesCommandAgree = firstNonFlagPosition(args, takesValueIn(entry)) === position;
  return doesCommandAgree ? position : firstNonFlagPosition(args, isNeverSwitch);
}

/** Returns the position of the first word that is neither a command's flag nor its value. */
function firstNonFlagPosition(args: readonly string[], takesValue: TakesValue): number {
  let position = 0;
  while (position < args.length) {
    const wordCount = flagWordCount(args[position]!, takesValue);
    if (wordCount === 0) break;
    position += wordCount;
  }
  return position;
}

/**
 * Returns how many words a flag occupies together with its value. Returns 0 if the word cannot be
 * the flag of a command.
 */
function flagWordCount(word: string, takesValue: TakesValue): 0 | 1 | 2 {
  const looksLikeFlag = /^--?[^-]/.test(word);
  if (!looksLikeFlag || isServerOnlyFlag(withoutValue(word))) return 0;

  // The value is part of the word in `--write-out=json` and in `-wjson`.
  const hasAttachedValue = word.includes("=") || /^-[^-]./.test(word);
  if (hasAttachedValue) return 1;
  return VALUE_FLAGS.has(word) || takesValue(word) ? 2 : 1;
}

/** Whether no command has this flag as a switch. That is also true of an unknown flag. */
function isNeverSwitch(flag: string): boolean {
  return !knownFlags().switches.has(flag);
}

/** Whether the flag is unknown, or takes a value in at least one command. */
function mayTakeValue(flag: string): boolean {
  return isNeverSwitch(flag) || knownFlags().valueFlags.has(flag);
}

/**
 * Returns how the commands of one entry read their flags. A flag that they lack is read as the
 * other commands would read it, so that the parser's error names that flag.
 */
function takesValueIn(entry: Entry | undefined): TakesValue {
  const flags = declaredFlags(entry);
  return (name) => {
    const flag = flags.find(({ long, short }) => name === long || name === short);
    return flag === undefined ? isNeverSwitch(name) : !isSwitch(flag);
  };
}

/**
 * Collects the flags of all commands. That is done at the first use, because most command lines
 * begin with their command and do not need it.
 */
function knownFlags(): KnownFlags {
  if (cachedKnownFlags === undefined) {
    const flags = allCommands().flatMap(([, command]) => listFlags(command.flags));
    const switchNames = flags.filter(isSwitch).flatMap(namesOf);
    cachedKnownFlags = {
      switches: new Set(["--help", "-h", ...SWITCH_FLAGS, ...switchNames]),
      valueFlags: new Set(flags.filter((flag) => !isSwitch(flag)).flatMap(namesOf)),
    };
  }
  return cachedKnownFlags;
}

function isGlobalFlag(name: string): boolean {
  // `--timeout` is a global flag of etcdutl, although here only the commands for files have it.
  if (VALUE_FLAGS.has(name) || SWITCH_FLAGS.has(name) || name === "--timeout") return true;
  // The two short flags may have their value attached, as in `-wjson`. But `-wal-dir` is a
  // server's.
  return /^-[wd]/.test(name) && !isServerOnlyFlag(name);
}

/**
 * Whether a flag shows that the command line is a server's, so that no word after it may be taken
 * for a command. These are `--version`, the server's switches, and all its flags in Go's form with
 * one dash.
 */
function isServerOnlyFlag(flag: string): boolean {
  const name = flag.replace(/^--?/, "");
  if (name === "version") return true;
  if (!isFlagName(name)) return false;
  if (!flag.startsWith("--")) return true;
  if (!mayStandAlone(flagDescription(name))) return false;

  // A command may have a switch of the same name, such as `--force`.
  const isSwitchOfCommand = !SWITCH_FLAGS.has(flag) && knownFlags().switches.has(flag);
  return !isSwitchOfCommand;
}

/**
 * Rewrites each flag with `normalizeWord`. If a switch is repeated, only its last occurrence
 * counts. The values of flags, and all words from `--` on, stay as they are.
 */
function normalizeFlags(args: readonly string[], entry: Entry | undefined): string[] {
  const takesValue = takesValueIn(entry);
  const switches = declaredFlags(entry).filter(isSwitch);
  const parseBoolean = isOwn(entry) ? parseOnOff : parseGoBoolean;

  // Each item has the words of one argument, or of one flag with its value.
  const items: string[][] = [];
  let position = 0;
  while (position < args.length && args[position] !== "--") {
    const word = args[position]!;
    const flag = switches.find(({ long, short }) => withoutValue(word) === long || word === short);
    if (flag !== undefined) removeLastOccurrence(items, flag);

    if (flagWordCount(word, takesValue) === 2) {
      items.push(args.slice(position, position + 2));
      position += 2;
    } else {
      items.push(normalizeWord(word, switches, parseBoolean));
      position++;
    }
  }
  return [...items.flat(), ...args.slice(position)];
}

/**
 * Returns the words that the parser needs in place of one word:
 *
 * - `-w=json` becomes `-w json`.
 * - A global switch such as `--hex` becomes `--hex=true`. Its value is optional, so the parser
 *   would otherwise take the next word for that value.
 * - A command's switch loses its value. `--prefix=true` becomes `--prefix`, and `--prefix=false` is
 *   dropped. If the switch is on by default, `--NAME=false` becomes `--not-NAME`.
 * - Any other word stays, also a switch with an invalid value, which the parser then rejects.
 */
function normalizeWord(
  word: string,
  switches: readonly NamedFlag[],
  parseBoolean: (text: string) => boolean | undefined,
): string[] {
  if (/^-[a-z]=/.test(word)) return [word.slice(0, 2), word.slice(3)];
  if (SWITCH_FLAGS.has(word)) return [`${word}=true`];

  const [name, value = ""] = word.split("=", 2) as [string, string?];
  const flag = switches.find(({ long }) => long === name);
  if (flag === undefined || SWITCH_FLAGS.has(name)) return [word];

  const isOn = parseBoolean(value);
  if (isOn === undefined) return [word];
  if (isOn) return [name];
  return flag.isOnByDefault === true ? [negatedName(flag)] : [];
}

/** Empties the last item that is this switch, in any of its forms. */
function removeLastOccurrence(items: readonly string[][], flag: NamedFlag): void {
  const forms = [flag.long, flag.short, negatedName(flag)];
  const occurrence = items.findLast((words) => words.length === 1 && forms.includes(words[0]));
  occurrence?.pop();
}

/** Returns the flags of a command, or of all commands of a group, without the global flags. */
function declaredFlags(entry: Entry | undefined): NamedFlag[] {
  return commandsIn(entry).flatMap((command) => listFlags(command.flags));
}

function isSwitch({ value }: NamedFlag): boolean {
  return value === undefined;
}

function namesOf({ long, short }: NamedFlag): string[] {
  return short === undefined ? [long] : [long, short];
}

/** Returns `--name` for `--name=value`. */
function withoutValue(word: string): string {
  return word.split("=", 1)[0]!;
}
