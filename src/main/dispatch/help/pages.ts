/**
 * Lays out the pages of `walnut --help` and `walnut help TOPIC` for the width of the terminal. The
 * help of a single command is not here: the parser writes it (`main/dispatch/parser.ts`).
 */
import { wrapText } from "../../../cli/print/wrapped-text.ts";
import {
  defaultText,
  flagNames,
  type FlagDescription,
} from "../../../config/server/flag-description.ts";
import {
  FLAG_GROUPS,
  IGNORED_FLAGS,
  UNSUPPORTED_FLAGS,
  UNSUPPORTED_FLAGS_TEXT,
} from "../../../config/server/flag-table.ts";
import { BACKUP, MISHAPS, RESTORE, SET_UP, type Task } from "./tasks.ts";
import { COMMANDS_BY_TASK } from "../command-table.ts";
import { writeOutput } from "../../../cli/io/output.ts";
import { standsInFor } from "../../../config/environment/program-name.ts";
import type { Entry } from "../../../cli/command/command.ts";

/** The width of the pages if the output is not a terminal. */
const WIDTH_DEFAULT = 80;

// An item of a list has a name, and a text beside it. These are the columns where the text begins.
const TEXT_COLUMN = 34;
const COMMAND_LIST_COLUMN = 12;
const SUMMARY_COLUMN = 15;

/** In a terminal narrower than this, all texts begin at `NARROW_TEXT_COLUMN`, below their names. */
const TWO_COLUMN_WIDTH_MIN = 60;
const NARROW_TEXT_COLUMN = 6;

/** For each topic, the function that returns the blocks of lines of its page. */
const PAGES = {
  overview: overviewPage,
  commands: commandsPage,
  server: serverPage,
  backup: (width: number): string[] => tasksPage(BACKUP, width),
  restore: (width: number): string[] => tasksPage(RESTORE, width),
  all: (width: number): string[] => [
    ...overviewPage(width),
    ...commandsPage(width),
    ...serverPage(width),
  ],
} as const;

/** The name of a page. */
export type HelpTopic = keyof typeof PAGES;

/** Whether `walnut help WORD` names a page. */
export function isHelpTopic(word: string): word is HelpTopic {
  return Object.hasOwn(PAGES, word);
}

/**
 * Returns the text of a page.
 *
 * @param columns the width of the terminal. It is 0 or undefined if there is no terminal.
 */
export function helpPage(topic: HelpTopic, columns?: number): string {
  const width = columns === undefined || columns === 0 ? WIDTH_DEFAULT : columns;
  return PAGES[topic](width).join("\n");
}

/**
 * Prints `walnut --help`. On a terminal, that is the overview. A pipe gets all pages, because
 * scripts search the help for the server's flags. So does the name `etcd`, whose users expect those
 * flags.
 */
export function printHelp(): void {
  const isOverviewEnough = process.stdout.isTTY && standsInFor() !== "server";
  writeOutput(helpPage(isOverviewEnough ? "overview" : "all", process.stdout.columns));
}

function overviewPage(width: number): string[] {
  const taskItem = ([task, command]: Task): string => listItem(task, command, width);
  const commandLists = listedEntriesByTask().map(([task, entries]) => {
    const names = entries.map(([name]) => name);
    return listItem(task, names.join(", "), width, COMMAND_LIST_COLUMN);
  });
  return [
    "Usage:",
    listItem("walnut [flags]", "Start a server for etcd's v3 API.", width),
    listItem("walnut COMMAND --help", "Show the flags of a command, with examples.", width),
    listItem("walnut help server", "List the flags of the server.", width),
    listItem("walnut help commands", "Describe each command in a line.", width),
    "",
    "To set up:",
    ...SET_UP.map(taskItem),
    "",
    paragraph("When something is wrong (DIR is the data directory, URL a client URL):", width),
    ...MISHAPS.map(taskItem),
    "",
    "Commands:",
    ...commandLists,
    "",
  ];
}

function commandsPage(width: number): string[] {
  return listedEntriesByTask().flatMap(([task, entries]) => [
    `${task}:`,
    ...entries.map(([name, { summary }]) => listItem(name, summary, width, SUMMARY_COLUMN)),
    "",
  ]);
}

function serverPage(width: number): string[] {
  return [
    "Flags of the server:",
    paragraph(
      "Each flag can also be set by an environment variable: for example, ETCD_DATA_DIR sets --data-dir. Defaults are in brackets; a flag without brackets is empty by default.",
      width,
      2,
    ),
    listItem("--version", "Show the versions of Walnut and of etcd's API.", width),
    ...Object.entries(FLAG_GROUPS).flatMap(([title, flags]) => [
      "",
      paragraph(`${title}:`, width),
      ...Object.entries(flags).map(([name, flag]) =>
        listItem(`--${name}`, describeFlag(flag), width),
      ),
    ]),
    "",
    "Accepted and ignored:",
    paragraph(
      "Walnut ignores the flags below. If one of them would have had an effect in etcd, Walnut logs a warning that says what to use instead.",
      width,
      2,
    ),
    paragraph(flagNames(IGNORED_FLAGS), width, 2),
    "",
    "Not supported:",
    listItem(flagNames(UNSUPPORTED_FLAGS), UNSUPPORTED_FLAGS_TEXT, width),
    "",
  ];
}

/** Lists tasks with their commands. The commands are not wrapped, so that they can be pasted. */
function tasksPage(tasks: readonly Task[], width: number): string[] {
  return tasks.flatMap(([task, command]) => [paragraph(`${task}:`, width), `  ${command}`, ""]);
}

/** Returns the command table without the short names, which the help does not list. */
function listedEntriesByTask(): [task: string, entries: [name: string, entry: Entry][]][] {
  return Object.entries(COMMANDS_BY_TASK).map(([task, entries]) => [
    task,
    Object.entries(entries).filter(([, { isShortName }]) => isShortName !== true),
  ]);
}

/** Returns the help of a server's flag, followed by its default in brackets. */
function describeFlag(flag: FlagDescription): string {
  const help = flag.help ?? "";
  const defaultValue = defaultText(flag);
  return defaultValue === "" ? help : `${help} [${defaultValue}]`;
}

/** Wraps a text, and indents all its lines. */
function paragraph(text: string, width: number, indent = 0): string {
  return wrapText(text, width - indent)
    .map((line) => " ".repeat(indent) + line)
    .join("\n");
}

/** Formats a name with its text beside it. If the name is too long for that, the text goes below. */
function listItem(name: string, text: string, width: number, textColumn = TEXT_COLUMN): string {
  const column = width < TWO_COLUMN_WIDTH_MIN ? NARROW_TEXT_COLUMN : textColumn;
  const label = `  ${name}`;
  const indentedText = paragraph(text, width, column);

  // Beside the text, the name takes the place of a part of the first line's indentation.
  const fitsBeside = label.length + 2 <= column;
  return fitsBeside ? label + indentedText.slice(label.length) : `${label}\n${indentedText}`;
}
