/**
 * Builds the parser for one entry of the command table. The parser is a `Command` of the package
 * `commander`, which also writes the entry's help. A process builds it only for the entry that it
 * runs.
 */
import { Command as Parser, Help, Option } from "commander";
import { ETCD_VERSIONS } from "../../base/versions/server.ts";
import {
  type Command,
  type Entry,
  flagsOf,
  GLOBALS,
  listFlags,
  type NamedFlag,
  negatedName,
  type Run,
} from "../../cli/command/command.ts";
import { rejectArguments } from "../../cli/io/failure.ts";

/** The heading under which the parser lists the flags that have no `heading` of their own. */
const DEFAULT_HEADING = "Options:";

/** A group without examples shows the first example of this many of its commands. */
const GROUP_EXAMPLE_COUNT = 2;

/** The parts of the parser's help format that Walnut overrides. */
const HELP_FORMAT = {
  /** Appends the default to the help of a flag, unless the default is empty or false. */
  optionDescription: ({ description, defaultValue }: Option): string => {
    const hasDefault = defaultValue !== undefined && defaultValue !== false && defaultValue !== "";
    return hasDefault ? `${description} (default ${String(defaultValue)})` : description;
  },

  /** Lists the commands of a group by their names, without their arguments. */
  subcommandTerm: (command: Parser): string => command.name(),

  /** Puts the section with the command's own flags first, even if it has only `--help`. */
  groupItems: <Item extends Parser | Option>(
    allItems: Item[],
    visibleItems: Item[],
    headingOf: (item: Item) => string,
  ): Map<string, Item[]> => {
    const sections = new Help().groupItems(allItems, visibleItems, headingOf);
    const ownFlags = sections.get(DEFAULT_HEADING);
    return ownFlags === undefined ? sections : new Map([[DEFAULT_HEADING, ownFlags], ...sections]);
  },
};

/** Runs a command after its line has been parsed. `parser` has the arguments and the flags. */
export type Action = (command: Command, parser: Parser) => Promise<void>;

/**
 * Creates the parser for `walnut` itself, without any command. It throws a `CommanderError` instead
 * of ending the process. Configure it before adding commands, because they copy its settings.
 */
export function emptyProgram(): Parser {
  return new Parser("walnut").exitOverride().configureHelp(HELP_FORMAT);
}

/**
 * Adds a command, or a group with its commands, and returns the parser for it.
 *
 * @param isDefault whether the command runs when the command line names no command of `parent`
 */
export function addEntry(
  parent: Parser,
  name: string,
  entry: Entry,
  action: Action,
  isDefault = false,
): Parser {
  const parser = parent.command(name, { isDefault }).description(entry.summary);
  parser.addHelpText("after", () => examplesText(entry));
  if (entry.alias !== undefined) parser.alias(entry.alias);

  if ("commands" in entry) {
    for (const [word, command] of Object.entries(entry.commands)) {
      addEntry(parser, word, command, action, word === entry.defaultCommand);
    }
  } else if ("usage" in entry || "arguments" in entry) {
    configureCommand(parser, entry);
    parser.action(() => action(entry, parser));
  }
  return parser;
}

/** Declares the arguments, the notes and the flags of a command. */
function configureCommand(parser: Parser, command: Command): void {
  if ("arguments" in command) {
    addArguments(parser, command.arguments);
  } else if ("loadText" in command) {
    parser.usage(command.usage).addOption(emulateOption());
  } else {
    // A command in the style of etcdctl checks its arguments itself.
    parser.usage(command.usage).argument("[arguments...]");
  }

  if (command.notes !== undefined) parser.addHelpText("after", `\n${command.notes}`);
  addFlags(parser, flagsOf(command));
}

/**
 * Declares the arguments of one of Walnut's own commands.
 *
 * The parser assigns arguments from the left, so it cannot handle `[dir] <key>`, where the first
 * argument is the optional one. In that case all arguments are declared optional, and
 * `default-source.ts` counts them.
 */
function addArguments(parser: Parser, helpByForm: Readonly<Record<string, string>>): void {
  const forms = Object.keys(helpByForm);
  const isFirstOptional = forms.length > 1 && forms[0]!.startsWith("[");
  if (isFirstOptional) parser.usage(["[options]", ...forms].join(" "));

  for (const [form, help] of Object.entries(helpByForm)) {
    parser.argument(isFirstOptional ? `[${form.slice(1, -1)}]` : form, help);
  }
}

/** Declares flags of the table, and returns the same parser. */
export function addFlags(parser: Parser, flags: readonly NamedFlag[]): Parser {
  for (const flag of flags) {
    parser.addOption(optionOfFlag(flag));
    if (flag.isOnByDefault === true) parser.addOption(new Option(negatedName(flag)).hideHelp());
  }
  return parser;
}

function optionOfFlag(flag: NamedFlag): Option {
  const { parse, choices, conflicts, heading } = flag;
  const option = createOption(flag.form, flag.help);
  option.makeOptionMandatory(flag.isRequired === true);
  option.default(option.isBoolean() ? false : flag.default);

  if (parse !== undefined) option.argParser((text, previous) => parse(text, previous as never));
  if (choices !== undefined) option.choices(choices);
  if (conflicts !== undefined) {
    option.conflicts(conflicts.map((name) => createOption(name).attributeName()));
  }
  if (heading !== undefined) option.helpGroup(heading);
  return option;
}

function createOption(form: string, help?: string): Option {
  const option = new Option(form, help);
  // The parser would take `--no-password` for the opposite of `--password`, which it is not.
  option.negate = false;
  return option;
}

/**
 * Creates a hidden `--emulate` for the commands without the global flags, so that a script can pass
 * that flag to every command. Their output is the same in all versions.
 */
export function emulateOption(): Option {
  return new Option("--emulate <version>").choices(ETCD_VERSIONS).hideHelp();
}

/** Returns the section of the help with the examples. It has no final line break. */
export function examplesText(entry: Entry): string {
  const commands = "commands" in entry ? Object.values(entry.commands) : [];
  const examples =
    entry.examples ?? commands.slice(0, GROUP_EXAMPLE_COUNT).map((command) => command.examples[0]);
  const heading = examples.length === 1 ? "Example:" : "Examples:";
  return ["", heading, ...examples.map((line) => `  ${line}`)].join("\n");
}

/** Runs the command `options`, which prints the section of the help with the global flags. */
export const printGlobalFlags: Run<object> = ({ io }, args) => {
  rejectArguments(args, "options command accepts no arguments");
  const parser = addFlags(emptyProgram().helpOption(false), listFlags(GLOBALS));
  const flagLines = parser.helpInformation().replace(/^.*?Global Options:\n/s, "");
  io.out(`The following options can be passed to any command:\n\n${flagLines}`);
  return Promise.resolve();
};
