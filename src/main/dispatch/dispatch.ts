/**
 * Decides what a command line asks for, and carries it out unless it is a server's command line.
 *
 * A command gets from the arguments to its code in these steps:
 *
 * 1. `argument-order.ts` finds the command's words among the flags, and moves them to the front.
 * 2. `command-names.ts` looks these words up in the command table.
 * 3. `parser.ts` builds a parser from that one entry of the table.
 * 4. `run-client.ts` runs a command in the style of etcdctl, and `run-own.ts` one of Walnut's own.
 *    Only now is the code of the command loaded.
 */
import { tmpdir } from "node:os";
import { removeAbandonedDirectories } from "../../cli/process/abandoned-directories.ts";
import {
  commandVersion,
  emulateFlagIn,
  clientVersions,
} from "../../config/environment/emulated-version.ts";
import { cleanEnvironment } from "../../config/environment/environment.ts";
import { exitDespiteLookups } from "../../cli/process/exit.ts";
import { withoutPasswords } from "../../config/environment/given-passwords.ts";
import { keepTracedHangup } from "../../cli/process/ignored-signals.ts";
import { endOnOutputFailure, writeOutput } from "../../cli/io/output.ts";
import { standsInFor } from "../../config/environment/program-name.ts";
import { hasRawBytes } from "../../config/environment/raw-text.ts";
import { ArgumentError } from "../../config/environment/argument-error.ts";
import { fitThreadPool } from "../../cli/process/thread-limit.ts";
import {
  arrangeArguments,
  commandWords,
  firstLocalFlag,
  unknownCommand,
} from "./argument-order.ts";
import { isOwn } from "../../cli/command/command.ts";
import { commandAt, entryOf, resolveCommand } from "./command-names.ts";
import { describeUnknown } from "./unknown-command.ts";

/**
 * The exit codes of a command that has succeeded but could not write its output. One of Walnut's
 * own commands has then failed. A command of etcdctl has not, because its request was carried out.
 */
const EXIT_OUTPUT_LOST = { own: 1, client: 0 } as const;

/** The time that `open` gets to write its last output, before the process is ended. */
const LAST_OUTPUT_MS = 100;

/** The commands that end after a few requests. They skip the costly `keepTracedHangup`. */
const BRIEF_COMMANDS = new Set([
  "alarm",
  "auth",
  "completion",
  "del",
  "endpoint",
  "get",
  "member",
  "move-leader",
  "options",
  "put",
  "role",
  "status",
  "txn",
  "user",
  "version",
]);

/**
 * Carries out a command line, and sets the exit code of the process.
 *
 * @returns false, without having done anything, for the command line of a server
 * @throws ArgumentError
 */
export async function dispatch(args: readonly string[]): Promise<boolean> {
  const [firstWord, ...otherWords] = commandWords(args);
  const commandName = resolveCommand(firstWord ?? "");
  if (commandName !== undefined) {
    await runCommandInProcess(commandName, args);
    return true;
  }

  const hasCommandWord =
    firstWord === "help" || firstWord === "__complete" || unknownCommand(args) !== undefined;
  if (!hasCommandWord && standsInFor() !== "client") return false;

  endOnOutputFailure(EXIT_OUTPUT_LOST.client);
  if (firstWord === "help") {
    await runHelp(otherWords);
  } else if (firstWord === "__complete") {
    const { complete, describeCompletion } = await import("./completion/complete.ts");
    writeOutput(describeCompletion(complete(otherWords)));
  } else if (firstWord !== undefined) {
    reportFailure(describeUnknown(firstWord));
  } else {
    await runWithoutCommand(args);
  }
  return true;
}

/**
 * Runs a command line that names a command, and returns its exit code. It never rejects. Unlike
 * `dispatch`, it neither prepares nor ends the process, so tests can call it.
 */
export async function runCommand(args: readonly string[]): Promise<number> {
  if (namesOwnCommand(args)) {
    const { runOwnCommand } = await import("./run-own.ts");
    return runOwnCommand(arrangeArguments(args));
  }
  const { runClientCommand } = await import("./run-client.ts");
  return runClientCommand(args);
}

/** Prepares the process for a command, runs the command, and sees to it that the process ends. */
async function runCommandInProcess(commandName: string, args: readonly string[]): Promise<void> {
  if (namesOwnCommand(args)) {
    endOnOutputFailure(EXIT_OUTPUT_LOST.own);
    rejectRawBytes(args);
  } else {
    endOnOutputFailure(EXIT_OUTPUT_LOST.client);
  }

  // Node would print a deprecation warning for every TLS connection to an IP address.
  process.noDeprecation = true;
  fitThreadPool();
  if (!BRIEF_COMMANDS.has(commandName)) keepTracedHangup();
  removeAbandonedDirectories(tmpdir());

  process.exitCode = await runCommand(args);

  exitDespiteLookups();
  // The page of `open` may still have requests to a member that hangs or is down. They only read,
  // so the process need not wait for their timeouts.
  if (commandName === "open") setTimeout(() => process.exit(), LAST_OUTPUT_MS).unref();
}

/**
 * Whether the command is one of Walnut's own. The second word may decide, because the group `auth`
 * has commands of both kinds.
 */
function namesOwnCommand(args: readonly string[]): boolean {
  const words = arrangeArguments(args);
  return isOwn(commandAt(words) ?? entryOf(words[0]));
}

/** Rejects bytes that are not UTF-8. Node would replace them, and so open another path. */
function rejectRawBytes(args: readonly string[]): void {
  const invalidArgument = args.find(hasRawBytes);
  if (invalidArgument === undefined) return;
  throw new ArgumentError(
    "FLAG_INVALID",
    `"${invalidArgument}" is not UTF-8: rename the file or the directory`,
  );
}

function reportFailure(message: string): void {
  process.stderr.write(withoutPasswords(message));
  process.exitCode = 1;
}

/** Does what etcdctl and etcdutl do without a command: prints the help, the version or an error. */
async function runWithoutCommand(args: readonly string[]): Promise<void> {
  const flag = firstLocalFlag(args);
  if (flag === undefined || ["--help", "-h", "--"].includes(flag)) {
    await runHelp([]);
  } else if (flag === "--version") {
    writeOutput(clientVersions(commandVersion(emulateFlagIn(args), cleanEnvironment())));
  } else {
    reportFailure(
      `Error: unknown flag: ${flag}\nwalnut: a command is missing; \`walnut --help\` lists them. Only \`walnut\` and \`etcd\` start a server\n`,
    );
  }
}

/**
 * Runs the command `help`.
 *
 * @param words the words after `help`, which may name a page or a command
 */
async function runHelp(words: readonly string[]): Promise<void> {
  const [topic] = words;
  const { helpPage, isHelpTopic, printHelp } = await import("./help/pages.ts");
  if (topic === undefined || ["help", "--help", "-h"].includes(topic)) {
    printHelp();
  } else if (isHelpTopic(topic)) {
    writeOutput(helpPage(topic, process.stdout.columns));
  } else if (resolveCommand(topic) !== undefined) {
    process.exitCode = await runCommand([...words, "--help"]);
  } else {
    // The flags are left out of the message, because they may contain a password.
    const unknownTopic = words.join(" ").replace(/ -.*/s, "");
    process.stderr.write(withoutPasswords(`Unknown help topic [\`${unknownTopic}\`]\n`));
    printHelp();
  }
}
