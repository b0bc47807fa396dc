#!/usr/bin/env node
/**
 * The `walnut` command: it runs the command in its arguments, or else starts a server. Under the
 * names `etcdctl` and `etcdutl` it never starts one.
 *
 * Modules are loaded only when a command needs them. So commands start fast, and `wal verify` of
 * any log takes less than 100 MB of memory. In the package, `start/launcher.ts` runs first.
 */
import { escapeLines } from "../base/display/control-characters.ts";
import { describeFailure } from "../base/errors.ts";
import { asErrorLines } from "../base/platform/node/logging/journal.ts";
import { withoutPasswords } from "./given-passwords.ts";
import { commandVersion, clientVersions, serverVersions } from "./emulated-version.ts";
import { cleanEnvironment } from "./environment.ts";
import { skipLookupsAtExit } from "./exit.ts";
import { endFirstProcessOnSignals } from "./first-process.ts";
import { keepIgnoredSignals, keepTracedHangup } from "./ignored-signals.ts";
import { noteInheritedDescriptors } from "./job-descriptors.ts";
import { isGuardCommandLine } from "./lock/guard-arguments.ts";
import { endOnOutputFailure, writeOutput } from "./output.ts";
import { standsInFor } from "./program-name.ts";
import { rawArguments } from "./raw-text.ts";
import { parseArguments } from "./server/arguments.ts";
import { EXIT_BUG, exitCodeOfFailedStart } from "./server/exit-codes.ts";
import { isFlagName, flagDescription } from "./server/flags.ts";
import { keepModesOfStandardStreams } from "./standard-streams.ts";

async function main(args: readonly string[]): Promise<void> {
  if (isGuardCommandLine(args)) return (await import("./lock/job-guard.ts")).runGuard();
  const mayBeCommand =
    !isPlainVersion(args) && (standsInFor() === "client" || !hasOnlyServerFlags(args));
  if (mayBeCommand && (await (await import("./command-line/dispatch.ts")).dispatch(args))) return;
  endOnOutputFailure(0);
  if (isPlainVersion(args)) {
    return void writeOutput(clientVersions(commandVersion(undefined, cleanEnvironment())));
  }
  const commandLine = parseArguments(args);
  if (commandLine.asked === "help") (await import("./help/pages.ts")).printHelp();
  else if (commandLine.asked === "version") {
    writeOutput(serverVersions(commandLine.given.get("emulate")));
  } else {
    keepTracedHangup();
    await (await import("./server/run.ts")).runServer(commandLine);
  }
}

/**
 * Whether each word is a flag of the server or its value, so that the table of commands need not be
 * loaded.
 */
function hasOnlyServerFlags(args: readonly string[]): boolean {
  const takesValue = (word = ""): boolean => {
    const name = word.replace(/^--?/, "");
    return (
      name !== word &&
      isFlagName(name) &&
      !["boolean", "ignored"].includes(flagDescription(name).kind)
    );
  };
  return args.every((word, at) =>
    word.startsWith("-") ? isFlagName(word.replace(/^--?|=.*/gs, "")) : takesValue(args[at - 1]),
  );
}

/** Whether only the version is asked for, without flags that would have to be checked. */
function isPlainVersion(args: readonly string[]): boolean {
  return (
    args.length === 1 &&
    args[0] === "version" &&
    !Object.keys(cleanEnvironment()).some((name) => name.startsWith("ETCDCTL_"))
  );
}

// Node exits with success when no timer or I/O is left, even if a promise is still pending. That
// must not look like success.
function unfinished(): void {
  process.stderr.write(
    "walnut: the process ended before its work was done, which is a bug of Walnut. The outcome is unknown: check it before you run the " +
      "command again, and please report the bug with the command line\n",
  );
  process.exit(EXIT_BUG);
}
noteInheritedDescriptors();
keepModesOfStandardStreams();
process.once("beforeExit", unfinished);
skipLookupsAtExit();
endFirstProcessOnSignals();
keepIgnoredSignals();

main(rawArguments()).then(
  () => process.off("beforeExit", unfinished),
  (error: unknown) => {
    process.stderr.write(
      asErrorLines(`walnut: ${escapeLines(withoutPasswords(describeFailure(error)))}\n`),
    );
    process.exit(exitCodeOfFailedStart(error));
  },
);
