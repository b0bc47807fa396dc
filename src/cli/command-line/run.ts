/**
 * The client's commands, with the syntax, output and exit codes of etcdctl and etcdutl (`base/versions/commands.ts` has what differs by version).
 *
 * `runClientCommand` runs a command line and returns its exit code. Global flags may precede the command, as in etcdctl.
 */
import { Command, CommanderError } from "commander";
import { COMMANDS } from "../../base/versions/index.js";
import { hasRawBytes } from "../raw-text.js";
import { clientVersions } from "../versions.js";
import { arrangeArguments } from "./argument-order.js";
import { registerAuthCommands, withPassword } from "../auth/auth.js";
import { addCheckFlags, checkDatascale, checkPerf } from "../check/check.js";
import { complete, describeCompletion, registerCompletion } from "../completion/completion.js";
import { commandVersion, emulateFlagIn } from "./command-version.js";
import { downgradeCancel, downgradeEnable, downgradeValidate } from "../cluster/downgrade.js";
import { describeCommand, examplesText, HELP_FORMAT } from "./descriptions.js";
import type { CommandContext, Run } from "./command-context.js";
import { CommandFailure, ExitCode, failureLines } from "./failure.js";
import { flagFault, flagHint } from "./flag-faults.js";
import { quoteText } from "./go-text.js";
import { addGlobalFlags, openClient, resolveGlobals } from "../connection/global-flags.js";
import { addElectFlags, addLockFlags, elect, lock } from "../lock/lock.js";
import { addLeaseFlags, leaseGrant, leaseKeepAlive, leaseList, leaseRevoke, leaseTimeToLive } from "../lease/lease.js";
import { addMirrorFlags, makeMirror } from "../make-mirror/mirror.js";
import { GROUPS, similarCommands } from "./command-names.js";
import { createPrinter } from "../print/printer.js";
import { addDelFlags, addGetFlags, addPutFlags, consistencyOption, parseInteger } from "../keys/requests.js";
import {
  alarmDisarm,
  alarmList,
  compaction,
  defrag,
  del,
  endpointHashKv,
  endpointHealth,
  endpointStatus,
  get,
  memberAdd,
  memberList,
  memberPromote,
  memberRemove,
  memberUpdate,
  moveLeader,
  put,
  snapshotSave,
  txn,
} from "../cluster/cluster.js";
import { addWatchFlags, watch } from "../keys/watch.js";
import { addHashKvFlags, addMigrateFlags, addTimeoutFlag, addV2StoreFlags, NEVER_WAITS, WAITS } from "./file-flags.js";
import { addRestoreFlags } from "../snapshot/restore-flags.js";
import { addSwitchFlags } from "../switch/flags.js";
import { processIo, type CommandIo } from "./command-io.js";

export { isClientCommand, unknownCommand } from "./argument-order.js";
export { processIo, type CommandIo } from "./command-io.js";

/** Runs a client's command line and returns its exit code. Never rejects. */
export async function runClientCommand(args: readonly string[], io: CommandIo = processIo()): Promise<number> {
  const words = arrangeArguments(args);
  const program = clientProgram(io, words, args.at(-1));
  // Words after `--` belong to the command that is run for each event, even flags.
  const cut = words[0] === "watch" ? words.indexOf("--") : -1;
  const execWords = cut < 0 ? undefined : words.slice(cut + 1);
  const [first = "", second = ""] = words;
  try {
    if (first in GROUPS && !GROUPS[first]!.includes(second)) {
      if (first === "completion") checkShell(words, io);
      registerClientCommands(program, io, execWords);
      return describeGroup(program, first, words[1], io);
    }
    registerClientCommands(program, io, execWords, first in GROUPS ? `${first} ${second}` : first);
    await program.parseAsync(cut < 0 ? words : words.slice(0, cut), { from: "user" });
    return 0;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode;
    const { lines, exitCode } = failureLines(error);
    for (const line of lines) io.err(`${line}\n`);
    return exitCode;
  }
}

/** Prints the completions of a command line. @param words after `walnut`, the last one as far as it is typed */
export function runCompletion(words: readonly string[], io: CommandIo = processIo()): void {
  const program = clientProgram(io);
  registerClientCommands(program, io);
  io.out(describeCompletion(complete(program, words)));
}

/** A program without commands yet, which writes its output to `io`. */
function clientProgram(io: CommandIo, words: readonly string[] = [], lastWord?: string): Command {
  const program = new Command("walnut").description("etcd's commands for a running member").exitOverride();
  return program
    .showSuggestionAfterError(false)
    .configureHelp(HELP_FORMAT)
    .configureOutput({
      writeOut: (text) => io.out(text),
      writeErr: (text) => io.err(text),
      outputError: (text, write) => {
        write(`Error: ${flagFault(text, lastWord)}\nwalnut: ${flagHint(text, program, words)}\n`);
      },
    });
}

/** Rejects `completion` without a known shell, in the versions where the shell is an argument and not a command. */
function checkShell(words: readonly string[], io: CommandIo): void {
  const { completionNeedsShell } = COMMANDS[commandVersion(emulateFlagIn(words), io.env)];
  if (!completionNeedsShell || words.includes("--help") || words.includes("-h")) return;
  const [, shell = "-"] = words;
  const invalid = `invalid argument ${quoteText(shell)} for "walnut completion"`;
  throw new CommandFailure(ExitCode.error, shell.startsWith("-") ? "accepts 1 arg(s), received 0" : invalid);
}

/** Shows the help of a group that is given without a command or with an unknown one. The exit code is 0, as in etcdctl. */
function describeGroup(program: Command, group: string, word: string | undefined, io: CommandIo): number {
  const command = program.commands.find((each) => each.name() === group)!;
  io.out(`${command.helpInformation()}${examplesText(group)}\n`);
  if (word === undefined || word.startsWith("-")) return 0;
  const similar = similarCommands(word, GROUPS[group]).map((name) => `\`walnut ${group} ${name}\``);
  const guess = similar.length === 0 ? "" : `; did you mean ${similar.join(" or ")}?`;
  io.err(`walnut: ${group} has no command ${quoteText(word)}${guess}\n`);
  return 0;
}

/**
 * Adds all commands to a program.
 *
 * @param execWords the words after `--`, for a command that runs another one
 * @param only the command that runs: the others get no flags, because there are hundreds of them
 */
export function registerClientCommands(
  program: Command,
  io: CommandIo = processIo(),
  execWords?: readonly string[],
  only?: string,
): void {
  const add = <Options>(parent: Command, name: string, run: Run<Options>, setUp?: (c: Command) => Command): Command => {
    const path = parent === program ? name : `${parent.name()} ${name}`;
    const command = parent.command(name).description(describeCommand(path).summary).copyInheritedSettings(program);
    if (only !== undefined && only !== path && !(only === "compact" && path === "compaction")) return command;
    (setUp ?? ((c) => c.argument("[arguments...]").usage("[options]")))(command);
    addGlobalFlags(command);
    command.addHelpText("after", () => examplesText(path));
    command.action(async (words: string[], options: Options) => {
      rejectRawBytes(name, words, execWords, options as Record<string, unknown>);
      // etcdctl prompts on standard output, where that would spoil a snapshot or a report in JSON.
      const isData = path === "check switch" || (path === "snapshot save" && words[0] === "-");
      const promptIo: CommandIo = isData ? { ...io, out: (prompt) => io.err(String(prompt)) } : io;
      await withContext(io, promptIo, options as Record<string, unknown>, execWords, (context) =>
        run(context, words, options),
      );
    });
    return command;
  };
  add(program, "put", put, addPutFlags);
  add(program, "get", get, addGetFlags);
  add(program, "del", del, addDelFlags);
  add(program, "watch", watch, addWatchFlags);
  add(program, "txn", txn, (command) =>
    command
      .argument("[arguments...]")
      .usage("[options]")
      .option("-i, --interactive", "prompt for each part of the transaction"),
  );
  add(program, "compaction", compaction, (command) =>
    command
      .alias("compact")
      .argument("[arguments...]")
      .usage("[options] <revision>")
      .option("--physical", "wait until the old revisions are removed from the database file"),
  );
  const withCluster = (command: Command): Command =>
    command
      .argument("[arguments...]")
      .usage("[options]")
      .option("--cluster", "use the client URLs of all members as endpoints");
  add(program, "lock", lock, addLockFlags);
  add(program, "elect", elect, addElectFlags);
  add(program, "make-mirror", makeMirror, addMirrorFlags);
  add(program, "status", endpointStatus, withCluster);
  add(program, "defrag", defrag, (command) =>
    addTimeoutFlag(withCluster(command), `with --data-dir: ${WAITS}`).option(
      "--data-dir <dir>",
      "defragment the database file of a stopped member instead",
      "",
    ),
  );
  const group = (name: string): Command =>
    program.command(name).description(describeCommand(name).summary).copyInheritedSettings(program);
  const check = group("check");
  add(check, "perf", checkPerf, (command) => addCheckFlags(command, "/etcdctl-check-perf/"));
  add(check, "datascale", checkDatascale, (command) => addCheckFlags(command, "/etcdctl-check-datascale/"));
  add(
    check,
    "v2store",
    loaded(async () => (await import("../migrate/migrate.js")).checkV2Store),
    addV2StoreFlags,
  );
  add(
    check,
    "switch",
    loaded(async () => (await import("../switch/run.js")).checkSwitch),
    addSwitchFlags,
  );
  const downgrade = group("downgrade");
  const withTarget = (command: Command): Command =>
    command.argument("[arguments...]").usage("<TARGET_VERSION> [options]");
  add(downgrade, "validate", downgradeValidate, withTarget);
  add(downgrade, "enable", downgradeEnable, withTarget);
  add(downgrade, "cancel", downgradeCancel);
  const endpoint = group("endpoint");
  add(endpoint, "health", endpointHealth, withCluster);
  add(endpoint, "status", endpointStatus, withCluster);
  add(endpoint, "hashkv", endpointHashKv, (command) =>
    withCluster(command).option(
      "--rev <revision>",
      "hash the history up to this revision; 0 selects the current one",
      parseInteger,
      0,
    ),
  );
  const lease = group("lease");
  add(lease, "grant", leaseGrant, (command) => command.argument("[arguments...]").usage("<ttl> [options]"));
  add(lease, "revoke", leaseRevoke, addLeaseFlags);
  add(lease, "timetolive", leaseTimeToLive, (command) =>
    addLeaseFlags(command).option("--keys", "show the keys that are attached to the lease"),
  );
  add(lease, "list", leaseList);
  add(lease, "keep-alive", leaseKeepAlive, (command) =>
    addLeaseFlags(command).option("--once", "renew the lease once and exit"),
  );
  const member = group("member");
  const withId = (command: Command): Command => command.argument("[arguments...]").usage("<memberID> [options]");
  const withUrls = (command: Command): Command =>
    command.option("--peer-urls <urls>", "comma-separated peer URLs of the member");
  add(member, "list", memberList, (command) =>
    command.argument("[arguments...]").usage("[options]").addOption(consistencyOption()),
  );
  add(member, "add", memberAdd, (command) =>
    withUrls(command)
      .argument("[arguments...]")
      .usage("<memberName> [options]")
      .option("--learner", "add the member as a learner, which has no vote"),
  );
  add(member, "remove", memberRemove, withId);
  add(member, "update", memberUpdate, (command) => withUrls(withId(command)));
  add(member, "promote", memberPromote, withId);
  add(program, "move-leader", moveLeader, (command) =>
    command.argument("[arguments...]").usage("<transferee-member-id> [options]"),
  );
  const alarm = group("alarm");
  add(alarm, "list", alarmList);
  add(alarm, "disarm", alarmDisarm);
  registerAuthCommands(add, group);
  const snapshot = group("snapshot");
  add(snapshot, "save", snapshotSave, (command) => command.argument("[arguments...]").usage("[options] <filename>"));
  add(
    snapshot,
    "restore",
    loaded(async () => (await import("../snapshot/snapshot.js")).snapshotRestore),
    (command) => addTimeoutFlag(addRestoreFlags(command), NEVER_WAITS),
  );
  add(
    snapshot,
    "status",
    loaded(async () => (await import("../snapshot/snapshot.js")).snapshotStatusOf),
    (command) => addTimeoutFlag(command, NEVER_WAITS).argument("[arguments...]").usage("<filename> [options]"),
  );
  add(
    program,
    "hashkv",
    loaded(async () => (await import("../hashkv/hashkv.js")).hashKv),
    addHashKvFlags,
  );
  add(
    program,
    "migrate",
    loaded(async () => (await import("../migrate/migrate.js")).migrate),
    addMigrateFlags,
  );
  registerCompletion(program, group("completion"), io);
  add(program, "options", ({ io: { out } }) => {
    out(describeGlobalFlags());
    return Promise.resolve();
  });
  const version: Run<{ readonly cluster?: boolean }> = async (context, _words, { cluster }) => {
    context.io.out(clientVersions(context.globals.version));
    if (cluster === true) await (await import("../cluster/version.js")).printMemberVersions(context);
  };
  add(program, "version", version, (command) =>
    command.argument("[arguments...]").usage("[options]").option("--cluster", "also show the version of each member"),
  );
}

/** A command that is loaded when it runs, since it needs the modules that open files. */
function loaded<Options>(load: () => Promise<Run<Options>>): Run<Options> {
  return async (context, words, options) => (await load())(context, words, options);
}

/** The output of `options`: the part of a command's help with the global flags. */
function describeGlobalFlags(): string {
  const command = new Command().helpOption(false).configureHelp(HELP_FORMAT);
  addGlobalFlags(command);
  const flags = command.helpInformation().replace(/^.*?Global Options:\n/s, "");
  return `The following options can be passed to any command:\n\n${flags}`;
}

/** The positions at which a command's words are keys or values, which may contain any bytes. */
const KEY_WORDS: Readonly<Record<string, readonly [first: number, end: number]>> = {
  put: [0, Infinity],
  get: [0, Infinity],
  del: [0, Infinity],
  watch: [0, Infinity],
  elect: [0, Infinity],
  lock: [0, 1],
  "grant-permission": [2, Infinity],
  "revoke-permission": [1, Infinity],
};
const KEY_OPTIONS: readonly string[] = ["prefix", "destPrefix"];

/** Rejects names, paths and addresses that are not UTF-8. Node would replace such bytes, and so select something else. */
function rejectRawBytes(
  command: string,
  words: readonly string[],
  execWords: readonly string[] = [],
  options: Readonly<Record<string, unknown>> = {},
): void {
  const [first, end] = KEY_WORDS[command] ?? [0, 0];
  const texts = [
    ...words.filter((_word, position) => position < first || position >= end),
    ...execWords,
    ...Object.entries(options).flatMap(([name, value]) => (KEY_OPTIONS.includes(name) ? [] : [value])),
  ];
  const bad = texts.find((text) => typeof text === "string" && hasRawBytes(text)) as string | undefined;
  if (bad === undefined) return;
  throw new CommandFailure(ExitCode.badArguments, `${quoteText(bad)} is not UTF-8`);
}

async function withContext(
  io: CommandIo,
  promptIo: CommandIo,
  options: Readonly<Record<string, unknown>>,
  execWords: readonly string[] | undefined,
  run: (context: CommandContext) => Promise<void>,
): Promise<void> {
  const globals = await withPassword(await resolveGlobals(options, io), promptIo);
  const printer = createPrinter(globals, io);
  const client = openClient(globals);
  try {
    await run({ io, globals, printer, client, execWords });
  } finally {
    client.close();
  }
}
