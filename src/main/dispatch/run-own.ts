/**
 * Runs an `OwnCommand`, which is a command that etcdctl and etcdutl do not have. This file does
 * what all such commands share: it checks their paths, shows how their times were understood, fills
 * in a missing source, and reports their errors.
 */
import { type Command as Parser, CommanderError, type Option } from "commander";
import { escapeLines } from "../../base/display/control-characters.ts";
import { describeFailure } from "../../base/errors.ts";
import {
  isBackupUrl,
  SNAPSHOT_OF_BACKUP,
  urlAsPathFault,
} from "../../base/addresses/url-as-path.ts";
import { withoutPasswords } from "../../config/environment/given-passwords.ts";
import { note } from "../../cli/print/print.ts";
import {
  flagsOf,
  type NamedFlag,
  type OwnCommand,
  type OwnContext,
  takesPath,
} from "../../cli/command/command.ts";
import { commandAt, entryOf } from "./command-names.ts";
import { fillInSource } from "./default-source.ts";
import { type Point, understoodTime } from "../../cli/command/flag-values.ts";
import { outputFileFault } from "../../cli/command/output-file.ts";
import { addEntry, emptyProgram, emulateOption } from "./parser.ts";
import { writeError } from "../../cli/io/output.ts";
import { offlinePlatform } from "../../cli/sources/offline-platform.ts";

const EXIT_FAILED = 1;

/**
 * Runs a command line, prints its error if it fails, and returns its exit code. It never rejects.
 *
 * @param words the command line as `arrangeArguments` returns it
 */
export async function runOwnCommand(words: readonly string[]): Promise<number> {
  const namedCommand = commandAt(words) as OwnCommand | undefined;
  const exitCodeOfFailure = namedCommand?.exitCodeOfFailure ?? EXIT_FAILED;

  let exitCode = 0;
  const program = emptyProgram()
    .addOption(emulateOption())
    .configureOutput({ outputError: printError });
  addEntry(program, words[0]!, entryOf(words[0])!, async (command, parser) => {
    exitCode = (await runParsedCommand(command as OwnCommand, parser)) ?? 0;
  });

  try {
    await program.parseAsync(words, { from: "user" });
    return exitCode;
  } catch (error) {
    // The parser has already printed its error, or the help.
    if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : exitCodeOfFailure;

    await reportError(error);
    return exitCodeOfFailure;
  }
}

async function runParsedCommand(command: OwnCommand, parser: Parser): Promise<number | void> {
  const flags = parser.optsWithGlobals();
  const givenOptions = parser.options.filter(
    (option) => parser.getOptionValueSource(option.attributeName()) === "cli",
  );
  const context = createContext(parser, givenOptions);

  for (const flag of flagsOf(command).filter(takesPath)) {
    const option = givenOptions.find(({ long }) => long === flag.long);
    if (option !== undefined) checkPath(flag, String(flags[option.attributeName()]), context);
  }
  noteTimes(command, flags);
  const args = await fillInSource(command, parser.args, flags, context);

  const run = await command.load();
  return run(context, args as never, flags as never);
}

function createContext(parser: Parser, givenOptions: readonly Option[]): OwnContext {
  const reject = (sentence: string): never => parser.error(`error: ${sentence}`);
  return {
    platform: offlinePlatform(),
    givenFlags: givenOptions.map(({ long }) => long!),
    reject,
    rejectUrl: (label, path, advice) => {
      const fault = urlAsPathFault(path, advice);
      if (fault !== undefined) reject(`${label}: ${fault}`);
    },
  };
}

/** Rejects a URL where a flag needs a local path, and an output file that cannot be written. */
function checkPath({ long, value }: NamedFlag, path: string, context: OwnContext): void {
  const isOutputFile = long === "--output" && value === "file";
  const fault = urlAsPathFault(path) ?? (isOutputFile ? outputFileFault(path) : undefined);
  if (fault === undefined) return;

  const hint = long === "--base" && isBackupUrl(path) ? `. ${SNAPSHOT_OF_BACKUP}` : "";
  context.reject(`${long}: ${fault}${hint}`);
}

/**
 * Tells the user how each time in a flag was understood. Otherwise a time that was meant in another
 * time zone would go unnoticed.
 */
function noteTimes(command: OwnCommand, flags: Readonly<Record<string, unknown>>): void {
  const pointFlags = flagsOf(command).filter(({ value }) => value === "point");
  for (const { long } of pointFlags) {
    const point = flags[long.slice("--".length)] as Point | undefined;
    // A range that ends at `14:05` includes that whole minute.
    const isRangeEnd = long === "--to" && pointFlags.length > 1;
    const text = understoodTime(long, point, isRangeEnd ? "last" : "first");
    if (text !== undefined) note(text);
  }
}

/**
 * Prints an error. Errors of a connection or of its flags are printed as etcdctl's commands print
 * them. Their classes are loaded only now, because many commands never connect.
 */
async function reportError(error: unknown): Promise<void> {
  const { CommandFailure, failureLines } = await import("../../cli/io/failure.ts");
  const { RpcError } = await import("../../client/errors.ts");
  const { UnreachableError } = await import("../../client/unreachable.ts");

  const isClientError =
    error instanceof CommandFailure ||
    error instanceof RpcError ||
    error instanceof UnreachableError;
  if (isClientError) {
    printError(`${failureLines(error).lines.join("\n")}\n`);
  } else {
    note(describeFailure(error));
  }
}

function printError(text: string): void {
  writeError(escapeLines(withoutPasswords(text)));
}
