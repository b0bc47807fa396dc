/**
 * Runs a `ClientCommand` or a `TextCommand`. These commands have the syntax, the output and the
 * exit codes of etcdctl and etcdutl. `base/versions/commands.ts` lists what differs between their
 * versions.
 */
import { type Command as Parser, CommanderError } from "commander";
import { COMMANDS } from "../../base/versions/commands.ts";
import {
  type Globals,
  openClient,
  resolveGlobals,
  resolveOfflineGlobals,
  withPassword,
} from "../../cli/connection/global-flags.ts";
import { commandVersion, emulateFlagIn } from "../../config/environment/emulated-version.ts";
import { closeStandardInput } from "../../cli/io/hidden-input.ts";
import { createPrinter } from "../../cli/print/responses/create-printer.ts";
import { hasRawBytes } from "../../config/environment/raw-text.ts";
import { arrangeArguments } from "./argument-order.ts";
import {
  type ClientCommand,
  type Group,
  listFlags,
  type ParseLine,
} from "../../cli/command/command.ts";
import { type CommandIo, processIo, promptingOnStderr } from "../../cli/io/command-io.ts";
import { commandAt, entryOf, mainName, similarCommands } from "./command-names.ts";
import { CommandFailure, ExitCode, failureLines } from "../../cli/io/failure.ts";
import { describeFlagError } from "./flag-errors.ts";
import { quoteText } from "../../cli/io/go-text.ts";
import { addEntry, addFlags, emptyProgram, examplesText } from "./parser.ts";

/**
 * Runs a command line, prints its error if it fails, and returns its exit code. It never rejects.
 * As in etcdctl, flags may stand before the command.
 */
export async function runClientCommand(
  args: readonly string[],
  io: CommandIo = processIo(),
): Promise<number> {
  try {
    return await parseAndRun(args, io);
  } catch (error) {
    // The parser has already printed its error, or the help.
    if (error instanceof CommanderError) return error.exitCode;

    const { lines, exitCode } = failureLines(error);
    for (const line of lines) io.err(`${line}\n`);
    return exitCode;
  } finally {
    closeStandardInput();
  }
}

async function parseAndRun(args: readonly string[], io: CommandIo): Promise<number> {
  const words = arrangeArguments(args);
  const [firstWord = "", secondWord] = words;
  const entry = entryOf(firstWord);
  if (entry === undefined) {
    throw new CommandFailure(ExitCode.error, `unknown command ${quoteText(firstWord)}`);
  }

  // For `watch`, all words after `--` belong to the program that it runs for each event.
  const separator = firstWord === "watch" ? words.indexOf("--") : -1;
  const ownWords = separator < 0 ? words : words.slice(0, separator);
  const execWords = separator < 0 ? undefined : words.slice(separator + 1);

  const program = emptyProgram()
    .showSuggestionAfterError(false)
    .configureOutput({
      writeOut: (text) => io.out(text),
      writeErr: (text) => io.err(text),
      outputError: (text, write) => write(describeFlagError(text, words, args.at(-1))),
    });
  const entryParser = addEntry(program, mainName(firstWord), entry, async (command, parser) => {
    if ("loadText" in command) {
      const createText = await command.loadText();
      io.out(createText(parser.opts<never>()));
    } else {
      await runParsedCommand(command as ClientCommand, parser, execWords, io);
    }
  });

  if ("commands" in entry && commandAt(words) === undefined) {
    if (firstWord === "completion") rejectMissingShell(words, io);
    return printGroupHelp(entryParser, entry, secondWord, io);
  }

  await program.parseAsync(ownWords, { from: "user" });
  return 0;
}

/** Reads the global flags, and calls the code of the command with a client and a printer. */
async function runParsedCommand(
  command: ClientCommand,
  parser: Parser,
  execWords: readonly string[] | undefined,
  io: CommandIo,
): Promise<void> {
  const { args } = parser;
  const flags = parser.opts();
  rejectRawBytes(command, args, execWords ?? [], flags);

  const globals = await globalsOfCommand(command, args, flags, io);
  const printer = createPrinter(globals, io);
  const client = openClient(globals);
  try {
    const run = await command.load();
    await run({ io, globals, printer, client, execWords, parseLine }, args, flags as never);
  } finally {
    client.close();
  }
}

/** Reads the global flags, and prompts for a missing password if the command connects. */
async function globalsOfCommand(
  command: ClientCommand,
  args: readonly string[],
  flags: Readonly<Record<string, unknown>>,
  io: CommandIo,
): Promise<Globals> {
  if (command.isOffline?.(flags) === true) return resolveOfflineGlobals(flags, io);

  // etcdctl prompts on standard output. Walnut does so, too, unless that would spoil the output.
  const promptIo = command.printsData?.(args) === true ? promptingOnStderr(io) : io;
  return withPassword(await resolveGlobals(flags, io), promptIo);
}

/**
 * Rejects names, paths and addresses that are not UTF-8. Node would replace the invalid bytes, and
 * so select something else. Only keys, values and prefixes may contain any bytes.
 */
function rejectRawBytes(
  command: ClientCommand,
  args: readonly string[],
  execWords: readonly string[],
  flags: Readonly<Record<string, unknown>>,
): void {
  const [keysStart, keysEnd] = command.keyArguments ?? [0, 0];
  const otherArgs = args.toSpliced(keysStart, keysEnd - keysStart);
  const { prefix: _prefix, destPrefix: _destPrefix, ...otherFlags } = flags;

  for (const value of [...otherArgs, ...execWords, ...Object.values(otherFlags)]) {
    if (typeof value === "string" && hasRawBytes(value)) {
      throw new CommandFailure(ExitCode.badArguments, `${quoteText(value)} is not UTF-8`);
    }
  }
}

/** Parses a command that `txn` or `watch` has read from its input. It prints nothing. */
export const parseLine: ParseLine = (commandName, words) => {
  const parser = emptyProgram().configureOutput({
    writeOut: () => undefined,
    writeErr: () => undefined,
  });
  parser.argument("[arguments...]");
  addFlags(parser, listFlags(commandAt([commandName])!.flags));
  parser.parse(words, { from: "user" });
  return { args: parser.args, flags: parser.opts<never>() };
};

/**
 * Rejects `completion` without a known shell. It does so only for the versions of etcdctl in which
 * the shell is an argument, and not a command of a group.
 */
function rejectMissingShell(words: readonly string[], io: CommandIo): void {
  const { completionNeedsShell } = COMMANDS[commandVersion(emulateFlagIn(words), io.env)];
  const asksForHelp = words.includes("--help") || words.includes("-h");
  if (!completionNeedsShell || asksForHelp) return;

  const [, shell] = words;
  if (shell === undefined || shell.startsWith("-")) {
    throw new CommandFailure(ExitCode.error, "accepts 1 arg(s), received 0");
  }
  throw new CommandFailure(
    ExitCode.error,
    `invalid argument ${quoteText(shell)} for "walnut completion"`,
  );
}

/**
 * Prints the help of a group whose command is missing or unknown, and returns the exit code.
 *
 * etcdctl exits with 0 in both cases. Walnut fails for an unknown command, because a script would
 * otherwise take `auth enabel` for a success.
 */
function printGroupHelp(
  parser: Parser,
  group: Group,
  secondWord: string | undefined,
  io: CommandIo,
): number {
  io.out(`${parser.helpInformation()}${examplesText(group)}\n`);
  if (secondWord === undefined || secondWord.startsWith("-")) return 0;

  const candidates = similarCommands(secondWord, Object.keys(group.commands)).map(
    (name) => `\`walnut ${parser.name()} ${name}\``,
  );
  const suggestion = candidates.length === 0 ? "" : `; did you mean ${candidates.join(" or ")}?`;
  io.err(`walnut: ${parser.name()} has no command ${quoteText(secondWord)}${suggestion}\n`);
  return ExitCode.error;
}
