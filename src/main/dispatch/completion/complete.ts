/**
 * Finds the candidates for completion in a shell, from the command table and the server's flags.
 *
 * The scripts in `scripts.ts` run the hidden command `__complete WORDS... LAST`, where `LAST` is
 * the word that is being typed. It prints a line `TEXT<tab>DESCRIPTION` for each candidate. Its
 * last line is `:files` if the shell should also offer file names, or else `:none`.
 */
import { ETCD_VERSIONS } from "../../../base/versions/server.ts";
import { mayStandAlone } from "../../../config/server/flag-description.ts";
import { SERVER_FLAGS } from "../../../config/server/flag-table.ts";
import { flagDescription, type FlagName } from "../../../config/server/flags.ts";
import { arrangeArguments } from "../argument-order.ts";
import { commandNames, commandAt, entryOf } from "../command-names.ts";
import {
  type Command,
  flagsOf,
  GLOBALS,
  listFlags,
  type NamedFlag,
  takesPath,
} from "../../../cli/command/command.ts";

/** A word that the shell may insert. */
export interface Candidate {
  readonly text: string;
  /** The description that some shells show beside the word. It may be empty. */
  readonly help: string;
}

/** Everything that the shell may offer for the word that is being typed. */
export interface Completion {
  readonly candidates: readonly Candidate[];
  /** Whether the shell should also offer file names. */
  readonly files: boolean;
}

/** A command line, split at the cursor in the same way for all shells. */
interface TypedLine {
  /** The complete words. If `--flag=value` is being typed, the last of them is `--flag`. */
  readonly previousWords: readonly string[];
  /** What has been typed of the current word, or of the value in `--flag=value`. */
  readonly partialWord: string;
  /** Whether the last of `previousWords` is a flag, so that `partialWord` may be its value. */
  readonly followsFlag: boolean;
  /** The text `--flag=` if the shell takes it for a part of the current word, or else empty. */
  readonly valuePrefix: string;
}

/** The values of the global flags that have a fixed set of them. */
const GLOBAL_FLAG_VALUES: Readonly<Record<string, readonly string[]>> = {
  "--write-out": ["simple", "json", "fields", "table", "protobuf"],
  "--emulate": ETCD_VERSIONS,
};

/**
 * Matches the global flags and the server's flags that take a path. `takesPath` cannot recognize
 * them, because they all have the placeholder `<value>`.
 */
const PATH_FLAGS = /^--(?:cert|key|cacert|cluster-dir|data-dir|wal-dir|log-outputs)$|-file$/;

/**
 * Finds the candidates for the last word.
 *
 * @param words the words after `walnut`. The last word is being typed, and may be empty.
 */
export function complete(words: readonly string[]): Completion {
  const line = splitAtCursor(words);
  const path = commandPathIn(line.previousWords);
  const command = commandAt(path);
  const flags = flagsAfter(path);

  // The word is the value of a flag.
  if (line.followsFlag) {
    const flagName = line.previousWords.at(-1);
    const flag = flags.find(({ long, short }) => flagName === long || flagName === short);
    if (flag?.value !== undefined) return completeValue(flag, line);
  }

  // The word is a flag.
  if (line.partialWord.startsWith("-")) {
    const candidates = flags.map(({ long, help }) => ({ text: long, help }));
    return { candidates: startingWith(candidates, line.partialWord), files: false };
  }

  // The word is an argument of the command.
  if (command !== undefined) return { candidates: [], files: takesFiles(command) };

  // The word is the name of a command.
  return { candidates: startingWith(commandsAfter(path), line.partialWord), files: false };
}

/** Returns the output of `__complete`. */
export function describeCompletion({ candidates, files }: Completion): string {
  const lines = candidates.map(({ text, help }) => `${text}\t${help.replace(/\s+/g, " ")}`);
  return [...lines, files ? ":files" : ":none", ""].join("\n");
}

/** Splits the words at the cursor. bash passes `--flag=value` as three words, other shells as one. */
function splitAtCursor(words: readonly string[]): TypedLine {
  const previousWords = words.slice(0, -1);
  const previousWord = previousWords.at(-1) ?? "";
  // A shell that cannot pass an empty word passes two quotes instead.
  const lastWord = words.at(-1) ?? "";
  const partialWord = lastWord === '""' ? "" : lastWord;

  // bash, with the cursor after `--flag=`.
  if (partialWord === "=" && previousWord.startsWith("--")) {
    return { previousWords, partialWord: "", followsFlag: true, valuePrefix: "" };
  }

  // bash, with the cursor after `--flag=val`.
  if (previousWord === "=") {
    return {
      previousWords: previousWords.slice(0, -1),
      partialWord,
      followsFlag: true,
      valuePrefix: "",
    };
  }

  // Any other shell, with the cursor after `--flag=val`.
  const [, flag, value = ""] = /^(--[\w-]+)=(.*)$/s.exec(partialWord) ?? [];
  if (flag !== undefined) {
    return {
      previousWords: [...previousWords, flag],
      partialWord: value,
      followsFlag: true,
      valuePrefix: `${flag}=`,
    };
  }

  return { previousWords, partialWord, followsFlag: previousWord.startsWith("-"), valuePrefix: "" };
}

/** Returns the words of the command's name that have been typed so far: none, one or two. */
function commandPathIn(words: readonly string[]): string[] {
  const arrangedWords = arrangeArguments(words);
  const entry = entryOf(arrangedWords[0]);
  const isGroup = entry !== undefined && "commands" in entry;
  return arrangedWords.slice(0, isGroup ? 2 : 1).filter((word) => !word.startsWith("-"));
}

/** Returns the flags to offer after these words of a command's name. */
function flagsAfter(path: readonly string[]): NamedFlag[] {
  const command = commandAt(path);
  if (command !== undefined) return flagsOf(command);
  if (path.length > 0) return [];

  // Without a command, the line may become a client's or a server's. A flag that both have is
  // offered once, with the server's help.
  const flags = [...listFlags(GLOBALS), ...serverFlags()];
  return [...new Map(flags.map((flag) => [flag.long, flag])).values()];
}

/** Returns the server's flags that have a help text. */
function serverFlags(): NamedFlag[] {
  return (Object.keys(SERVER_FLAGS) as FlagName[]).flatMap((name) => {
    const flag = flagDescription(name);
    if (flag.help === undefined) return [];
    const form = mayStandAlone(flag) ? `--${name}` : `--${name} <value>`;
    return listFlags({ [form]: flag.help });
  });
}

/** Returns the words that can continue an incomplete name of a command. */
function commandsAfter(path: readonly string[]): Candidate[] {
  if (path.length === 0) {
    return commandNames().map((name) => ({ text: name, help: entryOf(name)!.summary }));
  }

  const entry = entryOf(path[0]);
  if (path.length > 1 || entry === undefined || !("commands" in entry)) return [];
  return Object.entries(entry.commands).map(([name, { summary }]) => ({
    text: name,
    help: summary,
  }));
}

function completeValue(flag: NamedFlag, { partialWord, valuePrefix }: TypedLine): Completion {
  const values = flag.choices ?? flag.suggestions ?? GLOBAL_FLAG_VALUES[flag.long] ?? [];
  const candidates = values.map((value) => ({ text: valuePrefix + value, help: "" }));
  const files = takesPath(flag) || (flag.value === "value" && PATH_FLAGS.test(flag.long));
  return { candidates: startingWith(candidates, valuePrefix + partialWord), files };
}

/** Whether an argument of the command may be a file. That is assumed for Walnut's own commands. */
function takesFiles(command: Command): boolean {
  if ("usage" in command) return command.usage.includes("<filename");
  return Object.keys(command.arguments).length > 0;
}

function startingWith(candidates: readonly Candidate[], prefix: string): Candidate[] {
  return candidates.filter(({ text }) => text.startsWith(prefix));
}
