/** The text of `walnut --help`: the commands, then the flags of the server by subject. */
import { commandNames } from "../commands/command-names.js";
import { describeCommand } from "../commands/descriptions.js";
import { wrapped } from "../wrapped-text.js";
import { defaultText, flagNames, type FlagDescription } from "./flag-description.js";
import { FLAG_GROUPS, IGNORED_FLAGS, UNSUPPORTED_FLAGS, UNSUPPORTED_FLAGS_TEXT } from "./flag-table.js";

const WIDTH_DEFAULT = 80;
/** Where the text beside a name begins. A longer name has a line of its own. */
const TEXT_COLUMN = 34;
/** In a terminal narrower than this, every text is on the lines below its name. */
const WIDTH_MIN = 60;
const INDENT = 6;

/** Where to begin. These commands also work on the data directory of an etcd server. */
const MISHAPS = [
  ["a member does not start", "walnut doctor DIR"],
  ["no quorum, or a slow cluster", "walnut doctor --endpoints URL"],
  ["a key is gone, or was changed", "walnut history DIR KEY, then walnut undo"],
  ["who did this?", "walnut log DIR"],
  ["the database is full", "walnut sizes --endpoints URL"],
  ["restore to a point in time", "walnut recover DIR --to 14:02 -o before.db"],
] as const;

/** @param columns the terminal's width; 0 or undefined where there is no terminal */
export function serverHelp(columns?: number): string {
  const width = columns === undefined || columns === 0 ? WIDTH_DEFAULT : columns;
  const item = (name: string, text: string): string => helpItem(name, text, width);
  const paragraph = (text: string, indent = 0): string =>
    wrapped(text, width - indent)
      .map((line) => " ".repeat(indent) + line)
      .join("\n");
  const groups = Object.entries(FLAG_GROUPS).flatMap(([title, flags]) => [
    "",
    paragraph(`${title}:`),
    ...Object.entries(flags).map(([name, flag]) => item(`--${name}`, describeFlag(flag))),
  ]);
  return [
    "Usage:",
    item("walnut [flags]", "Start a server, which is a member of a cluster."),
    item("walnut COMMAND [flags]", "Run a command."),
    item("walnut COMMAND --help", "Show the flags of a command, with examples."),
    item("walnut --version", "Show the versions of Walnut and of etcd's API."),
    "",
    paragraph("When something is wrong (DIR is the data directory):"),
    ...MISHAPS.map(([mishap, command]) => item(mishap, command)),
    "",
    "Commands:",
    ...commandNames().map((name) => item(name, describeCommand(name).summary)),
    "",
    "Flags of the server:",
    paragraph(
      "Each flag can also be set by an environment variable: for example, ETCD_DATA_DIR sets --data-dir. Defaults are in brackets; a flag without brackets is empty by default.",
      2,
    ),
    ...groups,
    "",
    "Accepted and ignored:",
    paragraph(
      "Walnut ignores the flags below. If one of them would have had an effect in etcd, Walnut logs a warning that says what to use instead.",
      2,
    ),
    paragraph(flagNames(IGNORED_FLAGS), 2),
    "",
    "Not supported:",
    item(flagNames(UNSUPPORTED_FLAGS), UNSUPPORTED_FLAGS_TEXT),
    "",
  ].join("\n");
}

function describeFlag(flag: FlagDescription): string {
  const usual = defaultText(flag);
  return `${flag.help ?? ""}${usual === "" ? "" : ` [${usual}]`}`;
}

/** A name, and its text beside it where there is room, else below it. */
function helpItem(name: string, text: string, width: number): string {
  const left = `  ${name}`;
  const column = width < WIDTH_MIN ? INDENT : TEXT_COLUMN;
  const lines = wrapped(text, width - column).map((line) => " ".repeat(column) + line);
  if (left.length + 2 > column) return [left, ...lines].join("\n");
  return [left + lines[0]!.slice(left.length), ...lines.slice(1)].join("\n");
}
