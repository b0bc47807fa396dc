#!/usr/bin/env node
/**
 * The entry point of the `walnut` command. One program takes the place of `etcd`, `etcdctl` and
 * `etcdutl`, and adds commands of its own. If the arguments name a command, it runs that command.
 * Otherwise it starts a server, except under the names `etcdctl` and `etcdutl`.
 *
 * - `dispatch/command-table.ts` declares every command, with its flags and its help.
 * - `command-line/` finds the command in the arguments, parses its flags, and runs it.
 * - `connection/` turns etcdctl's global flags into a client.
 * - `process/` makes the process behave like a Go program: its signals, its streams and its exit.
 * - `start/` runs before this file in the package. It sets V8's flags and loads cached code.
 * - `server/` runs a server. Most other directories are named after the command that they contain.
 *
 * A module is loaded only when the command line needs it. So commands start fast, and `wal verify`
 * of any log takes less than 100 MB of memory. Every start pays for the static imports below.
 */
import { escapeLines } from "../base/display/control-characters.ts";
import { describeFailure } from "../base/errors.ts";
import { asErrorLines } from "../base/platform/node/logging/journal.ts";
import { withoutPasswords } from "../config/environment/given-passwords.ts";
import {
  commandVersion,
  clientVersions,
  serverVersions,
} from "../config/environment/emulated-version.ts";
import { cleanEnvironment } from "../config/environment/environment.ts";
import { skipLookupsAtExit } from "../cli/process/exit.ts";
import { endFirstProcessOnSignals } from "../cli/process/first-process.ts";
import { keepIgnoredSignals, keepTracedHangup } from "../cli/process/ignored-signals.ts";
import { noteInheritedDescriptors } from "../cli/process/job-descriptors.ts";
import { isGuardCommandLine } from "../cli/etcdctl/lock/guard-arguments.ts";
import { endOnOutputFailure, writeOutput } from "../cli/io/output.ts";
import { standsInFor } from "../config/environment/program-name.ts";
import { rawArguments } from "../config/environment/raw-text.ts";
import { parseArguments } from "../config/server/arguments.ts";
import { EXIT_BUG, exitCodeOfFailedStart } from "./serve/exit-codes.ts";
import { isFlagName, flagDescription } from "../config/server/flags.ts";
import { keepModesOfStandardStreams } from "../cli/process/standard-streams.ts";

async function main(args: readonly string[]): Promise<void> {
  // `walnut lock` starts this program a second time, as the guard of its job.
  if (isGuardCommandLine(args)) {
    const { runGuard } = await import("../cli/etcdctl/lock/job-guard.ts");
    return runGuard();
  }

  if (isPlainVersion(args)) {
    endOnOutputFailure(0);
    writeOutput(clientVersions(commandVersion(undefined, cleanEnvironment())));
    return;
  }

  const mayBeCommand = standsInFor() === "client" || !hasOnlyServerFlags(args);
  if (mayBeCommand) {
    const { dispatch } = await import("./dispatch/dispatch.ts");
    const wasHandled = await dispatch(args);
    if (wasHandled) return;
  }

  await actAsServer(args);
}

/** Does what `etcd` does with these arguments: prints its help or its version, or serves. */
async function actAsServer(args: readonly string[]): Promise<void> {
  endOnOutputFailure(0);
  const commandLine = parseArguments(args);
  if (commandLine.asked === "help") {
    const { printHelp } = await import("./dispatch/help/pages.ts");
    printHelp();
  } else if (commandLine.asked === "version") {
    writeOutput(serverVersions(commandLine.given.get("emulate")));
  } else {
    keepTracedHangup();
    const { runServer } = await import("./serve/run.ts");
    await runServer(commandLine);
  }
}

/**
 * Whether each word is a flag of the server, or the value of such a flag. No word can then be a
 * command, so the server starts without loading the command table.
 */
function hasOnlyServerFlags(args: readonly string[]): boolean {
  return args.every((word, position) =>
    word.startsWith("-")
      ? isFlagName(word.replace(/^--?|=.*/gs, ""))
      : isServerFlagWithValue(args[position - 1] ?? ""),
  );
}

/** Whether the word is a flag of the server that takes the next word as its value. */
function isServerFlagWithValue(word: string): boolean {
  const name = word.replace(/^--?/, "");
  if (name === word || !isFlagName(name)) return false;
  const { kind } = flagDescription(name);
  return kind !== "boolean" && kind !== "ignored";
}

/**
 * Whether the command is `version`, without a flag or a variable that would have to be checked. It
 * can then be served without loading the command table.
 */
function isPlainVersion(args: readonly string[]): boolean {
  if (args.length !== 1 || args[0] !== "version") return false;
  return !Object.keys(cleanEnvironment()).some((name) => name.startsWith("ETCDCTL_"));
}

/**
 * Reports that the event loop has become empty while `main` is still pending. Node would exit with
 * 0 in that case, and a script would take the unfinished work for a success.
 */
function exitAsUnfinished(): void {
  process.stderr.write(
    "walnut: the process ended before its work was done, which is a bug of Walnut. The outcome is unknown: check it before you run the " +
      "command again, and please report the bug with the command line\n",
  );
  process.exit(EXIT_BUG);
}

function exitWithFailure(error: unknown): void {
  const message = escapeLines(withoutPasswords(describeFailure(error)));
  process.stderr.write(asErrorLines(`walnut: ${message}\n`));
  process.exit(exitCodeOfFailedStart(error));
}

// These calls come before any file is opened, any standard stream is used, any worker thread is
// started, and any other listener for a signal is added.
noteInheritedDescriptors();
keepModesOfStandardStreams();
process.once("beforeExit", exitAsUnfinished);
skipLookupsAtExit();
endFirstProcessOnSignals();
keepIgnoredSignals();

main(rawArguments()).then(() => process.off("beforeExit", exitAsUnfinished), exitWithFailure);
