#!/usr/bin/env node
/**
 * The `walnut` command: it runs the command in its arguments, or else starts a server. Under the names `etcdctl` and `etcdutl` it never starts one.
 *
 * Modules are loaded only when a command needs them. So commands start fast, and `wal verify` of any log takes less than 100 MB of memory. In the
 * package, `start/launcher.ts` runs first.
 */
import { withoutPasswords } from "./given-passwords.js";
import { escapeLines } from "../base/control-characters.js";
import { describeFailure } from "../base/errors.js";
import {
  arrangeArguments,
  commandWords,
  firstLocalFlag,
  isClientCommand,
  unknownCommand,
} from "./command-line/argument-order.js";
import { describeUnknown, resolveCommand } from "./command-line/command-names.js";
import { commandVersion, emulateFlagIn } from "./command-line/command-version.js";
import { cleanEnvironment } from "./environment.js";
import { exitDespiteLookups, skipLookupsAtExit } from "./exit.js";
import { endFirstProcessOnSignals } from "./first-process.js";
import { keepIgnoredSignals } from "./ignored-signals.js";
import { isOfflineCommand } from "./command-line/is-offline-command.js";
import { endOnOutputFailure, writeOutput } from "./output.js";
import { standsInFor } from "./program-name.js";
import { hasRawBytes, rawArguments } from "./raw-text.js";
import { ArgumentError, parseArguments } from "./server/arguments.js";
import { EXIT_BUG, exitCodeOfFailedStart } from "./server/exit-codes.js";
import { fitThreadPool } from "./thread-limit.js";
import { clientVersions, serverVersions } from "./versions.js";

/** Exit codes where the output could not be written: an offline command has failed then, but a client's request was carried out. */
const EXIT_OUTPUT_LOST = { offline: 1, client: 0 } as const;
/** How long the last output may take where the process is ended although work is pending. */
const LAST_OUTPUT_MS = 100;

async function main(args: readonly string[]): Promise<void> {
  const [first, ...rest] = commandWords(args);
  endOnOutputFailure(isOfflineCommand(first) ? EXIT_OUTPUT_LOST.offline : EXIT_OUTPUT_LOST.client);
  if (first === "help") {
    await help(rest);
  } else if (isPlainVersion(args)) {
    writeOutput(clientVersions(commandVersion(undefined, cleanEnvironment())));
  } else if (first === "__complete") {
    const { runCompletion } = await import("./command-line/run.js");
    runCompletion(rest);
  } else if (isOfflineCommand(first)) {
    rejectRawBytes(args);
    fitThreadPool();
    const { runOfflineCommand } = await import("./command-line/program.js");
    process.exitCode = await runOfflineCommand(arrangeArguments(args));
    exitDespiteLookups();
    // The page's questions to a member that hangs or is down would keep the process until their timeouts. They only read.
    if (first === "open") setTimeout(() => process.exit(), LAST_OUTPUT_MS).unref();
  } else if (isClientCommand(args)) {
    // Node warns of every TLS connection to an IP address.
    process.noDeprecation = true;
    fitThreadPool();
    const { runClientCommand } = await import("./command-line/run.js");
    process.exitCode = await runClientCommand(args);
    exitDespiteLookups();
  } else if (unknownCommand(args) !== undefined) {
    process.stderr.write(withoutPasswords(describeUnknown(unknownCommand(args)!)));
    process.exitCode = 1;
  } else if (standsInFor() === "client") {
    await answerWithoutCommand(args);
  } else {
    const commandLine = parseArguments(args);
    if (commandLine.asked === "help") return printHelp();
    if (commandLine.asked === "version") {
      writeOutput(serverVersions(commandLine.given.get("emulate")));
      return;
    }
    const { runServer } = await import("./server/run.js");
    await runServer(commandLine);
  }
}

/** What etcdctl and etcdutl do without a command. */
async function answerWithoutCommand(args: readonly string[]): Promise<void> {
  const [word] = commandWords(args);
  const flag = firstLocalFlag(args);
  if (word !== undefined) {
    process.stderr.write(withoutPasswords(describeUnknown(word)));
    process.exitCode = 1;
  } else if (flag === undefined || ["--help", "-h", "--"].includes(flag)) {
    await printHelp();
  } else if (flag === "--version") {
    writeOutput(clientVersions(commandVersion(emulateFlagIn(args), cleanEnvironment())));
  } else {
    process.stderr.write(
      withoutPasswords(
        `Error: unknown flag: ${flag}\nwalnut: a command is missing; \`walnut --help\` lists them. Only \`walnut\` and \`etcd\` start a server\n`,
      ),
    );
    process.exitCode = 1;
  }
}

/** Node would replace bytes that are not UTF-8, and so open another path. */
function rejectRawBytes(args: readonly string[]): void {
  const bad = args.find(hasRawBytes);
  if (bad !== undefined)
    throw new ArgumentError("FLAG_INVALID", `"${bad}" is not UTF-8: rename the file or the folder`);
}

/** The command `help`, with or without the name of a command or a page. */
async function help(topic: readonly string[]): Promise<void> {
  const [first] = topic;
  const { helpPage, isHelpTopic } = await import("./help/pages.js");
  if (first !== undefined && isHelpTopic(first)) {
    writeOutput(helpPage(first, process.stdout.columns));
  } else if (isOfflineCommand(first)) {
    const { runOfflineCommand } = await import("./command-line/program.js");
    process.exitCode = await runOfflineCommand([...topic, "--help"]);
  } else if (first !== undefined && resolveCommand(first) !== undefined) {
    const { runClientCommand } = await import("./command-line/run.js");
    process.exitCode = await runClientCommand([...topic, "--help"]);
  } else {
    const isKnown = first === undefined || ["help", "--help", "-h"].includes(first);
    const words = topic.join(" ").replace(/ -.*/s, ""); // the flags may have a password
    if (!isKnown) process.stderr.write(withoutPasswords(`Unknown help topic [\`${words}\`]\n`));
    await printHelp();
  }
}

/** Whether only the version is asked for, without flags that would have to be checked. */
function isPlainVersion(args: readonly string[]): boolean {
  return (
    args.length === 1 &&
    args[0] === "version" &&
    !Object.keys(cleanEnvironment()).some((name) => name.startsWith("ETCDCTL_"))
  );
}

/** Scripts search the help for the server's flags, and etcd's users expect them there. */
async function printHelp(): Promise<void> {
  const { helpPage } = await import("./help/pages.js");
  const isShort = process.stdout.isTTY && standsInFor() !== "server";
  writeOutput(helpPage(isShort ? "overview" : "all", process.stdout.columns));
}

// Node exits with success when no timer or I/O is left, even if a promise is still pending. That must not look like success.
function unfinished(): void {
  process.stderr.write(
    "walnut: the process ended before its work was done, which is a bug of Walnut. The outcome is unknown: check it before you run the " +
      "command again, and please report the bug with the command line\n",
  );
  process.exit(EXIT_BUG);
}
process.once("beforeExit", unfinished);
skipLookupsAtExit();
endFirstProcessOnSignals();
keepIgnoredSignals();

main(rawArguments()).then(
  () => process.off("beforeExit", unfinished),
  (error: unknown) => {
    process.stderr.write(`walnut: ${escapeLines(withoutPasswords(describeFailure(error)))}\n`);
    process.exit(exitCodeOfFailedStart(error));
  },
);
