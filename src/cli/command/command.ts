/**
 * The types of the entries in the command table, and of the arguments that the code of a command is
 * called with.
 *
 * An entry is a command, or a `Group` of commands with a common first word. There are three kinds
 * of command, which are told apart by their fields:
 *
 * - A `ClientCommand` has `usage` and `load`. It behaves like a command of etcdctl or etcdutl.
 * - An `OwnCommand` has `arguments` and `load`. It follows Walnut's own conventions.
 * - A `TextCommand` has `usage` and `loadText`. It only prints a text.
 */
import type { nodePlatform } from "../../base/platform/node/node-platform.ts";
import type { FileMemory } from "../../base/platform/file-memory.ts";
import type { Client } from "../../client/client.ts";
import { GLOBAL_FLAGS, type GlobalFlag } from "../../config/environment/global-flag-table.ts";
import type { Globals } from "../connection/global-flags.ts";
import type { Printer } from "../print/responses/printer.ts";
import type { CommandIo } from "../io/command-io.ts";

/**
 * The flags of a command, by their form in the help: `--json`, `-y, --yes` or `--wal-dir <dir>`. A
 * plain string is the help text of a flag that needs no other field.
 *
 * The code of the command gets each value under the flag's name in camel case, such as `walDir`. A
 * flag without a value is called a switch, and is false if it is not given.
 */
export type Flags = Readonly<Record<string, string | Flag>>;

export interface Flag {
  readonly help: string;
  /**
   * Checks and converts the value. Most such functions are in `flag-values.ts`. If the flag is
   * repeated, the function also gets its previous result.
   */
  readonly parse?: (text: string, previous: never) => unknown;
  readonly default?: string | number;
  /**
   * Whether a switch is on unless `--NAME=false` is given. That form reaches the code as the hidden
   * switch `--not-NAME`, which the code must read instead of `--NAME`.
   */
  readonly isOnByDefault?: boolean;
  /** The valid values. The parser rejects any other value. */
  readonly choices?: readonly string[];
  /** The values that completion offers, for a flag whose value the code checks itself. */
  readonly suggestions?: readonly string[];
  readonly isRequired?: boolean;
  /** The flags that cannot be given together with this flag. */
  readonly conflicts?: readonly string[];
  /** The section of the help that lists the flag. The default is `Options:`. */
  readonly heading?: string;
}

/** The fields that commands and groups share. The entry for `help` has only these fields. */
interface BaseEntry {
  /** The description in the help: one line, without a full stop. */
  readonly summary: string;
  /**
   * One or two command lines for the help. By default, a group shows the first example of each of
   * its first two commands.
   */
  readonly examples?: readonly string[];
  /** A second name. */
  readonly alias?: string;
  /**
   * Whether the entry is only a short name for another command, as `status` is for `endpoint
   * status`. It is then not listed in the help, and cannot be abbreviated.
   */
  readonly isShortName?: boolean;
}

/** The fields that all three kinds of command share. */
interface BaseCommand extends BaseEntry {
  readonly examples: readonly string[];
  readonly flags?: Flags;
  /** A text for the end of the help, such as the exit codes. */
  readonly notes?: string;
}

/**
 * One of Walnut's own commands. Before its code runs, the number of its arguments is checked, and a
 * URL is rejected for each flag that takes a local path.
 */
export interface OwnCommand extends BaseCommand {
  /** The help of each argument, by its form: `<required>`, `[optional]` or `[several...]`. */
  readonly arguments: Readonly<Record<string, string>>;
  /**
   * What the command reads if its optional argument is left out
   * (`main/dispatch/default-source.ts`):
   *
   * - `backup`: the backup of `--cluster-dir`. Its URL becomes the argument.
   * - `backup or cluster`: the same if there is such a backup. Otherwise the code gets no argument.
   * - `log`: the same, but otherwise, or with `--endpoints` or `--follow`, the word `cluster:`.
   * - `cluster`: the cluster that the flags and variables name. Its URLs become `--endpoints`.
   */
  readonly withoutSource?: "backup" | "backup or cluster" | "log" | "cluster";
  /** The exit code if the command line is wrong or the code throws. The default is 1. */
  readonly exitCodeOfFailure?: number;
  /**
   * Imports the code of the command. That function resolves to the exit code, or to nothing for 0.
   * The type `never` admits any function here. `main/dispatch/flag-types.ts` checks its flags
   * against this entry.
   */
  readonly load: () => Promise<
    (context: OwnContext, args: never, flags: never) => Promise<number | void>
  >;
}

/**
 * A command in the style of etcdctl. It has etcdctl's global flags and error messages, and its name
 * can be abbreviated. Its code checks the arguments itself.
 */
export interface ClientCommand extends BaseCommand {
  /** The text after the command's name in the usage line of the help. */
  readonly usage: string;
  /**
   * The positions `[first, end)` of the arguments that are keys or values. They may contain any
   * bytes, whereas the other arguments must be UTF-8.
   */
  readonly keyArguments?: readonly [first: number, end: number];
  /**
   * Returns whether standard output will be a snapshot or a report. A prompt for a password would
   * spoil that output, so it goes to standard error.
   */
  readonly printsData?: (args: readonly string[]) => boolean;
  /**
   * Returns whether the command makes no connection with these flags. The settings for a connection
   * are then ignored, and the code must not use its client.
   */
  readonly isOffline?: (flags: Readonly<Record<string, unknown>>) => boolean;
  /** Imports the code of the command. */
  readonly load: () => Promise<Run<never>>;
}

/** A command that only prints a text. It has no arguments and no global flags. */
export interface TextCommand extends BaseCommand {
  readonly usage: string;
  /** Imports the function that returns the text. */
  readonly loadText: () => Promise<(flags: never) => string>;
}

export type Command = OwnCommand | ClientCommand | TextCommand;

/**
 * Commands with a common first word, such as `member`. A group of etcdctl may also contain Walnut's
 * own commands, as `auth` does. A group of Walnut's own contains no other kind.
 */
export interface Group extends BaseEntry {
  /** The commands by their second word. */
  readonly commands: Readonly<Record<string, Command>>;
  /** The command that runs if the second word is not the name of a command. */
  readonly defaultCommand?: string;
}

/** What the first word of a command line names. */
export type Entry = Command | Group | BaseEntry;

/** Commands and groups by their first word. */
export type Entries = Readonly<Record<string, Entry>>;

/** The real disk, clock and network, together with the memory that `large-memory.ts` provides. */
export type NodePlatform = ReturnType<typeof nodePlatform> & {
  readonly openFileMemory: (path: string) => FileMemory;
  readonly openLargeMemory: () => FileMemory;
  readonly memoryLimitBytes: () => number;
};

/** The first argument for the code of an `OwnCommand`. */
export interface OwnContext {
  readonly platform: NodePlatform;
  /** The long names of the flags that are on the command line, such as `--json`. */
  readonly givenFlags: readonly string[];
  /** Ends the command with an error about its command line. */
  readonly reject: (sentence: string) => never;
  /**
   * Calls `reject` if `path` is a URL.
   *
   * @param label the flag or the argument, as the help names it
   * @param advice what the error recommends instead
   */
  readonly rejectUrl: (label: string, path: string, advice?: string) => void;
}

/**
 * Parses the words after a command's name, as in a line that `txn` reads. It knows the flags of
 * that command, but not the global flags.
 *
 * @throws CommanderError
 */
export type ParseLine = <Options>(
  commandName: string,
  words: readonly string[],
) => { args: string[]; flags: Options };

/** The first argument for the code of a `ClientCommand`. */
export interface CommandContext {
  readonly io: CommandIo;
  readonly globals: Globals;
  /** Prints responses in the format of `--write-out`. */
  readonly printer: Printer;
  /** A client for the endpoints of `globals`. It is closed when the command ends. */
  readonly client: Client;
  /** The program that `watch` runs, which is the words after `--`. Otherwise it is undefined. */
  readonly execWords: readonly string[] | undefined;
  readonly parseLine: ParseLine;
}

/** The code of a `ClientCommand`. To fail with a certain exit code, it throws a `CommandFailure`. */
export type Run<Options> = (
  context: CommandContext,
  args: string[],
  options: Options,
) => Promise<void>;

/** A flag together with its form, and the parts of that form. */
export interface NamedFlag extends Flag {
  /** The flag as the help shows it, such as `-o, --output <file>`. */
  readonly form: string;
  /** The long name with its dashes, such as `--output`. */
  readonly long: string;
  /** The short name with its dash, such as `-o`. */
  readonly short: string | undefined;
  /** The placeholder of the value, such as `file`. It is undefined for a switch. */
  readonly value: string | undefined;
}

/** The global flags, which every `ClientCommand` has. */
export const GLOBALS: Flags = asFlags(GLOBAL_FLAGS, "Global Options:");

/** Returns the flags with their parsed forms, in the order of the help. */
export function listFlags(flags: Flags = {}): NamedFlag[] {
  return Object.entries(flags).map(([form, flag]) => {
    const [, short, long, value] = /^(?:(-\w), )?(\S+)(?: <(.*)>)?/.exec(form)!;
    const fields = typeof flag === "string" ? { help: flag } : flag;
    return { ...fields, form, long: long!, short, value };
  });
}

/** Whether the value of a flag is a local path. The placeholder in its form decides that. */
export function takesPath({ value = "" }: NamedFlag): boolean {
  return ["dir", "file", "path"].includes(value);
}

/** Returns `--not-NAME`, the hidden switch that turns off a switch with `isOnByDefault`. */
export function negatedName({ long }: NamedFlag): string {
  return long.replace("--", "--not-");
}

/**
 * Converts global flags into the form of the command table. Their defaults appear only in the help
 * text. The parser must not fill them in, because an environment variable takes precedence over a
 * default.
 */
export function asFlags(globalFlags: readonly GlobalFlag[], heading: string): Flags {
  const flags: Record<string, Flag> = {};
  for (const { name, short, kind, initial, help, parse } of globalFlags) {
    const names = short === undefined ? `--${name}` : `-${short}, --${name}`;
    const placeholder = kind === "switch" ? "[boolean]" : "<value>";
    const showsDefault = initial !== "" && initial !== "false";
    flags[`${names} ${placeholder}`] = {
      help: showsDefault ? `${help} (default ${initial})` : help,
      heading,
      ...(parse === undefined ? {} : { parse }),
    };
  }
  return flags;
}

/** Returns all flags that a command accepts, including the global flags of a `ClientCommand`. */
export function flagsOf(command: Command): NamedFlag[] {
  const isClientCommand = "usage" in command && "load" in command;
  return listFlags(isClientCommand ? { ...command.flags, ...GLOBALS } : command.flags);
}

/** Returns the commands of a group, or the command itself. The entry for `help` has none. */
export function commandsIn(entry: Entry | undefined): Command[] {
  if (entry === undefined) return [];
  if ("commands" in entry) return Object.values(entry.commands);
  return "usage" in entry || "arguments" in entry ? [entry] : [];
}

/** Whether an entry is one of Walnut's own commands, or a group of only such commands. */
export function isOwn(entry: Entry | undefined): boolean {
  const commands = commandsIn(entry);
  return commands.length > 0 && commands.every((command) => "arguments" in command);
}

/** Returns the text after the command's name in the usage line of its help. */
export function usageOf(command: Command): string {
  if ("usage" in command) return command.usage;
  return ["[options]", ...Object.keys(command.arguments)].join(" ");
}

/**
 * Returns the flags that the manual lists under a command. The global flags are left out, because
 * the manual describes them once for all commands.
 */
export function documentedFlags(command: Command): NamedFlag[] {
  return listFlags(command.flags).filter(
    ({ form, long }) => !(form in GLOBALS) && long !== "--cluster-dir",
  );
}
