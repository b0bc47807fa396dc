/** Looks up commands in the command table: by their full names, abbreviated, or mistyped. */
import leven from "leven";
import { COMMANDS_BY_TASK } from "./command-table.ts";
import {
  type Command,
  commandsIn,
  type Entry,
  type Group,
  isOwn,
} from "../../cli/command/command.ts";

/** The largest edit distance at which a command is suggested for a mistyped word. */
const EDITS_MAX = 2;

/** The entries of all tasks, by their first word. */
const ENTRIES: ReadonlyMap<string, Entry> = new Map(
  Object.values(COMMANDS_BY_TASK).flatMap(Object.entries<Entry>),
);

/** Returns the name that an alias stands for. Any other word is returned unchanged. */
export function mainName(word: string): string {
  if (ENTRIES.has(word)) return word;
  for (const [name, { alias }] of ENTRIES) {
    if (alias === word) return name;
  }
  return word;
}

/** Returns the command or the group that has this full name or alias. */
export function entryOf(word: string | undefined): Entry | undefined {
  return word === undefined ? undefined : ENTRIES.get(mainName(word));
}

/** Returns the command whose full name these words begin with, such as `get` or `member add`. */
export function commandAt([firstWord, secondWord = ""]: readonly string[]): Command | undefined {
  const entry = entryOf(firstWord);
  if (entry === undefined || !("commands" in entry)) return commandsIn(entry)[0];
  return Object.hasOwn(entry.commands, secondWord) ? entry.commands[secondWord] : undefined;
}

/** Returns every command with its path, which is its one or two words, such as `member add`. */
export function allCommands(): (readonly [path: string, command: Command])[] {
  return [...ENTRIES].flatMap(([firstWord, entry]) => {
    if ("commands" in entry) {
      return Object.entries(entry.commands).map(
        ([secondWord, command]) => [`${firstWord} ${secondWord}`, command] as const,
      );
    }
    return commandsIn(entry).map((command) => [firstWord, command] as const);
  });
}

/** Returns the first words that the help lists, sorted. */
export function commandNames(): string[] {
  const listedEntries = [...ENTRIES].filter(([, { isShortName }]) => isShortName !== true);
  return listedEntries.map(([name]) => name).sort();
}

/**
 * Returns the name or alias of the command or group that a first word selects. As in etcdctl, the
 * word may be an unambiguous prefix of a name. Walnut's own commands cannot be abbreviated.
 */
export function resolveCommand(word: string): string | undefined {
  if (commandsIn(entryOf(word)).length > 0) return word;
  const etcdctlNames = commandNames().filter((name) =>
    commandsIn(entryOf(name)).some((command) => "usage" in command),
  );
  return maybeExpandPrefix(word, etcdctlNames);
}

/** Like `resolveCommand`, for the second word, which selects a command of a group. */
export function resolveInGroup(group: Group, word: string): string | undefined {
  if (Object.hasOwn(group.commands, word)) return word;
  const etcdctlNames = Object.keys(group.commands).filter((name) => !isOwn(group.commands[name]));
  return maybeExpandPrefix(word, etcdctlNames);
}

/** Returns the names that a mistyped word may have meant: those that it begins or is close to. */
export function similarCommands(word: string, names: readonly string[] = commandNames()): string[] {
  const lowerCase = word.toLowerCase();
  return names.filter((name) => name.startsWith(lowerCase) || leven(lowerCase, name) <= EDITS_MAX);
}

/** Returns the name that begins with the prefix, if there is exactly one. */
function maybeExpandPrefix(prefix: string, names: readonly string[]): string | undefined {
  if (prefix === "") return undefined;
  const matches = names.filter((name) => name.startsWith(prefix));
  return matches.length === 1 ? matches[0] : undefined;
}
