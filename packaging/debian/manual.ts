/**
 * The manual pages, in roff: `walnut(8)` from the table of the server's flags, `walnut(1)` from the
 * commands.
 */
import { GLOBAL_FLAGS } from "../../src/config/environment/global-flag-table.ts";
import { defaultText, flagNames, type Flags } from "../../src/config/server/flag-description.ts";
import {
  FLAG_GROUPS,
  IGNORED_FLAGS,
  UNSUPPORTED_FLAGS,
  UNSUPPORTED_FLAGS_TEXT,
} from "../../src/config/server/flag-table.ts";
import { type FlagName, variableOf } from "../../src/config/server/flags.ts";
import { VERSION } from "../release.ts";
import { allCommands } from "../../src/main/dispatch/command-names.ts";
import { type Command, documentedFlags, usageOf } from "../../src/cli/command/command.ts";

/** The page of the server. */
export function serverPage(date: Date): string {
  const groups = Object.entries<Flags>(FLAG_GROUPS).flatMap(([title, flags]) => [
    `.SS ${text(title)}`,
    ...Object.entries(flags).map(([name, flag]) =>
      item(
        `--${name}, ${variableOf(name as FlagName)}`,
        withDefault(flag.help ?? "", defaultText(flag)),
      ),
    ),
  ]);
  return page(8, date, "an etcd v3 server", "[flags]", [
    ".SH DESCRIPTION",
    text(
      "Starts a member of an etcd cluster. Each flag can also be set by its environment variable.",
    ),
    text("The command etcd is the same program, and the systemd unit etcd.service runs it."),
    ".SH OPTIONS",
    ...groups,
    ".SS Accepted and ignored",
    text(flagNames(IGNORED_FLAGS)),
    ".SS Not supported",
    item(flagNames(UNSUPPORTED_FLAGS), UNSUPPORTED_FLAGS_TEXT),
    ".SH FILES",
    item("/etc/default/etcd", "Variables for the unit, shared with the package etcd-server."),
    item("/etc/default/walnut", "Variables that override those."),
    item(
      "/var/lib/etcd/default",
      "The data directory of the unit. It is kept when the package is removed or purged.",
    ),
    ".SH SEE ALSO",
    ".BR walnut (1)",
  ]);
}

/** The page of the client's commands and of those for data directories. */
export function commandsPage(date: Date): string {
  return page(
    1,
    date,
    "client of etcd and Walnut, and tools for their data directories",
    "COMMAND [flags]",
    [
      ".SH DESCRIPTION",
      text(
        "Has the commands of etcdctl and etcdutl, and commands that inspect, repair and recover a data directory.",
      ),
      text("Without a command, it starts a server."),
      ".SH OPTIONS",
      text("Commands that connect to a server have these flags."),
      ...GLOBAL_FLAGS.map(({ name, short, help, initial }) =>
        item(
          short === undefined ? `--${name}` : `-${short}, --${name}`,
          withDefault(help, initial),
        ),
      ),
      ".SH COMMANDS",
      ...allCommands()
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .flatMap(([path, command]) => commandSection(path, command)),
      ".SH SEE ALSO",
      ".BR walnut (8)",
    ],
  );
}

function commandSection(path: string, command: Command): string[] {
  const { summary, examples } = command;
  return [
    `.SS ${text(`walnut ${path} ${usageOf(command)}`)}`,
    text(`${summary}.`),
    ...documentedFlags(command).map(({ form, help, default: usual = "" }) =>
      item(form, withDefault(help, String(usual))),
    ),
    ...examples.map((example) => `.PP\n${text(`$ ${example}`)}`),
  ];
}

function page(
  section: number,
  date: Date,
  summary: string,
  usage: string,
  body: readonly string[],
): string {
  return [
    `.TH WALNUT ${section} ${date.toISOString().slice(0, 10)} "Walnut ${VERSION}"`,
    // Flags and paths must not be hyphenated or stretched.
    ".nh",
    ".ad l",
    ".SH NAME",
    `walnut \\- ${summary}`,
    ".SH SYNOPSIS",
    ".B walnut",
    usage,
    ...body,
    "",
  ].join("\n");
}

const item = (name: string, description: string): string =>
  `.TP\n\\fB${text(name)}\\fR\n${text(description).replaceAll("\n", "\n.br\n")}`;

const withDefault = (help: string, usual: string): string =>
  usual === "" ? help : `${help} [${usual}]`;

/**
 * Escapes what roff would read as a request, or would print as another character than the shell
 * needs.
 */
function text(plain: string): string {
  return plain
    .replaceAll("\\", "\\e")
    .replaceAll("-", "\\-")
    .replaceAll("'", "\\(aq")
    .replace(/^\./gm, "\\&.");
}
