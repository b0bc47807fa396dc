/**
 * Runs a server in this process, until a signal or a failure ends it.
 *
 * The settings pass through three steps on their way to the member:
 *
 * 1. `config/server/arguments.ts` parses the command line, with the help of the table in
 *    `config/server/flag-table.ts`.
 * 2. `config/gather-flags.ts` merges it with the environment, a configuration file (`config/`) and
 *    a cluster directory into one map of texts. `mistakes/` finds the settings that have no
 *    effect.
 * 3. `settings/` converts that map to the options of `MemberServer`. For a new member, `discovery/`
 *    may then look up the other members.
 *
 * `process/` has what concerns the whole process: signals, systemd and the terminal. A program that
 * embeds a member uses none of this directory.
 */
import { describeError } from "../../base/errors.ts";
import type { Log } from "../../base/platform/log.ts";
import { nodeLog } from "../../base/platform/node/log.ts";
import { isStderrJournal } from "../../base/platform/node/logging/journal.ts";
import { offerDataDir } from "../../base/platform/node/own-files.ts";
import { SERVERS } from "../../base/versions/server.ts";
import type { SwitchWarning } from "../../base/versions/switch-warnings.ts";
import type { HostControl } from "../../host/host-control.ts";
import { startWhenUnlocked } from "../../host/locked-start.ts";
import type { MemberServer } from "../../host/member-server.ts";
import type { MemoryGuard } from "../../host/memory/guard.ts";
import type { ServerOptions } from "../../host/options.ts";
import type { MemberOptions } from "../../server/member/options.ts";
import { layoutOf } from "../../storage/data-directory/layout.ts";
import { ignoreOutputFailures } from "../../cli/io/output.ts";
import { IS_FIRST_PROCESS } from "../../cli/process/first-process.ts";
import { ignoreStraySignals } from "../../cli/process/ignored-signals.ts";
import { fitThreadPool } from "../../cli/process/thread-limit.ts";
import { standsInFor } from "../../config/environment/program-name.ts";
import { rawEnvironment } from "../../config/environment/raw-text.ts";
import { ArgumentError } from "../../config/environment/argument-error.ts";
import type { CommandLine } from "../../config/server/arguments.ts";
import { withDiscoveredCluster } from "./discovered-cluster.ts";
import { EXIT_BUG, exitCodeOfFailedStart, exitCodeOfFailure, wasRemoved } from "./exit-codes.ts";
import { gatherFlags } from "../../config/gather-flags.ts";
import type { GivenFlags, Warning } from "../../config/server/given-flags.ts";
import {
  warningsOfJournal,
  warningsOfVersion,
} from "../../config/server/mistakes/ignored-settings.ts";
import { rejectMisnamedDirectories } from "../../config/server/mistakes/misnamed-directories.ts";
import type { BootProgressBar } from "./boot-progress-bar.ts";
import { Reporter } from "./reporter.ts";
import { ServiceStart } from "./service-start.ts";
import { deferStopSignals, handleSignalsDuringStart, stopOnSignals } from "./stop-signals.ts";
import { maybeTerminalFormat } from "./terminal-log.ts";
import { tuneAfterStart, tuneBeforeStart } from "./tuning.ts";
import { readInitialRootPassword } from "../../config/server/settings/initial-root-password.ts";
import type { LogSettings } from "../../config/server/settings/log-settings.ts";
import { memoryLimitOf } from "../../config/server/settings/memory-limit.ts";
import { type ServerSettings, settingsOf } from "../../config/server/settings/settings.ts";

type ProcessLog = ReturnType<typeof nodeLog>;

/**
 * Starts a member, and resolves when it serves clients. The process then runs until a signal or a
 * failure ends it. If the start fails, this function ends the process.
 */
export async function runServer(commandLine: CommandLine): Promise<void> {
  ignoreOutputFailures();
  ignoreStraySignals();
  handleSignalsDuringStart();

  const reporter = new Reporter();
  try {
    await startServer(commandLine, reporter);
  } catch (error) {
    if (wasRemoved(error)) exitAfterFailure(reporter, error);
    reporter.failure("failed to start", error);
    process.exit(exitCodeOfFailedStart(error));
  }
}

async function startServer(commandLine: CommandLine, reporter: Reporter): Promise<void> {
  // 1. Read and check the settings. `fitThreadPool` and `tuneBeforeStart` must come before the
  //    thread pool is used.
  const smallPoolFields = fitThreadPool();
  const { given, warnings, isDrill } = await gatherFlags(commandLine.given, rawEnvironment());
  const clusterDir = given.has("cluster-dir")
    ? await import("../../config/cluster-dir/server.ts")
    : undefined;
  const describeClusterDir = clusterDir?.trackClusterDir(given);
  const settings = settingsOf(given);
  const { dataDir, electionMs } = settings.member;
  const memoryLimit = memoryLimitOf(given);
  tuneBeforeStart();
  offerDataDir(dataDir);
  const initialRootPassword = await readInitialRootPassword(given);
  rejectMisnamedDirectories(settings.member);

  // 2. Open the log, and write the warnings that have waited for it.
  const log = openLog(settings.log, given, reporter);
  const serviceStart = new ServiceStart(log);
  serviceStart.keepExtending();
  logWarnings(log, [...warnings, ...warningsOfJournal(settings.log.outputs, isStderrJournal())]);
  if (smallPoolFields !== undefined) {
    log.warn("the limit of threads is low, so slow work may delay other work", smallPoolFields);
  }
  logStart(log, settings.member);
  exitOnUncaughtErrors(reporter);

  // 3. Load the member's code only now, so that an invalid flag is reported at once.
  const host = await import("../../host/member-server.ts");
  let memoryGuard: MemoryGuard | undefined;
  if (memoryLimit !== undefined) {
    const { guardMemory } = await import("../../host/memory/guard-memory.ts");
    memoryGuard = guardMemory(memoryLimit, electionMs, log);
  }

  // 4. Start the member.
  const control: HostControl = {
    checkMember: (member) => {
      clusterDir?.rejectHttpCluster(member, given, dataDir);
      memoryGuard?.onBooted();
    },
    onMember: (member) => {
      if (member !== undefined) deferStopSignals();
    },
    describeClusterDir,
    ownsProcess: true,
    initialRootPassword,
    settingWarnings: () => switchWarningsOf(warnings, memoryGuard),
  };
  const prepared: PreparedStart = { settings, given, log, reporter, memoryGuard };
  const server = await startMember(prepared, (options) =>
    host.MemberServer.start(options, control),
  );

  // 5. Announce that the member serves.
  logWarnings(log, warningsOfVersion(given, server.member.ownVersion.version));
  reporter.ready(server.clientUrls, dataDir, given.get("cluster-dir"), isDrill);
  stopOnSignals(server, log);
  await serviceStart.ready();
  tuneAfterStart(() => server.member.observe());
}

/** What the earlier steps of `startServer` have prepared for the start of the member. */
interface PreparedStart {
  readonly settings: ServerSettings;
  readonly given: GivenFlags;
  readonly log: ProcessLog;
  readonly reporter: Reporter;
  readonly memoryGuard: MemoryGuard | undefined;
}

/**
 * Discovers the member's cluster if necessary, and starts the member. A terminal shows the progress
 * meanwhile.
 *
 * @param start starts a member. It is called again if another process had locked the database.
 */
async function startMember(
  { settings, given, log, reporter, memoryGuard }: PreparedStart,
  start: (options: ServerOptions) => Promise<MemberServer>,
): Promise<MemberServer> {
  const progressBar = await maybeProgressBarOn(reporter.textStream("stderr"));
  log.beforeEachLine(() => progressBar?.close());

  try {
    const { member, ...otherOptions } = await withDiscoveredCluster(settings, given, log);
    const { dataDir, advertiseClientUrls, ...memberOptions } = member;
    const startOnce = (): Promise<MemberServer> =>
      start({
        ...otherOptions,
        dataDir,
        advertiseClientUrls,
        member: { ...memberOptions, ...memoryGuard?.sizes.member },
        log: { custom: log },
        processMetrics: true,
        onBootProgress: (progress) => progressBar?.show(progress),
        onFailure: (error) => {
          if (wasRemoved(error)) {
            void exitAfterRemoval(starting, reporter, error);
          } else {
            exitAfterFailure(reporter, error);
          }
        },
      });

    const { nodePlatform } = await import("../../base/platform/node/node-platform.ts");
    const layout = layoutOf(dataDir, settings.member.walDir);
    const starting = startWhenUnlocked({ ...nodePlatform(), log }, layout, startOnce);
    return await starting;
  } finally {
    progressBar?.close();
  }
}

/** Returns a bar if the stream is a terminal. A service has none, and so does not load its code. */
async function maybeProgressBarOn(
  stream: NodeJS.WriteStream | undefined,
): Promise<BootProgressBar | undefined> {
  if (stream?.isTTY !== true) return undefined;
  const { BootProgressBar } = await import("./boot-progress-bar.ts");
  return new BootProgressBar(stream);
}

/**
 * Opens the log, and directs the reporter and Node's warnings to it.
 *
 * @throws ArgumentError for a file that cannot be written
 */
function openLog(options: LogSettings, given: GivenFlags, reporter: Reporter): ProcessLog {
  const terminalFormat = maybeTerminalFormat({
    given,
    isTerminal: process.stderr.isTTY,
    isNamedEtcd: standsInFor() === "server",
    isSupervised: IS_FIRST_PROCESS || process.ppid === 1 || Boolean(process.env["NOTIFY_SOCKET"]),
  });

  let log: ProcessLog;
  try {
    log = nodeLog(options, terminalFormat);
  } catch (cause) {
    const detail = `--log-outputs: "${options.outputs.join(",")}" cannot be written (${describeError(cause)}); give stderr, stdout or files`;
    throw new ArgumentError("FLAG_INVALID", detail, { cause });
  }
  reporter.useLog(log, options.outputs, terminalFormat !== undefined);

  // By default, Node writes its warnings as text to standard error, where the JSON log may be.
  process.removeAllListeners("warning");
  process.on("warning", (warning) => log.warn(warning.message, { name: warning.name }));
  return log;
}

function logWarnings(log: Log, warnings: readonly Warning[]): void {
  for (const { message, fields } of warnings) log.warn(message, fields);
}

function logStart(log: Log, { emulate, name, dataDir }: MemberOptions): void {
  // Without `--emulate`, the cluster decides the version. The member then logs it when it has read
  // its data directory.
  const versionField = emulate === undefined ? {} : { "etcd-version": SERVERS[emulate].release };
  log.info("starting an etcd server", {
    ...versionField,
    "node-version": process.version,
    name,
    "data-dir": dataDir,
  });
}

/** Returns the problems of the settings that matter to an operator who switches from etcd. */
function switchWarningsOf(
  warnings: readonly Warning[],
  memoryGuard: MemoryGuard | undefined,
): SwitchWarning[] {
  const switchWarnings: SwitchWarning[] = [];
  if (warnings.some(({ kind }) => kind === "ignored")) switchWarnings.push("setting-ignored");
  if (memoryGuard?.hasWarned === true) switchWarnings.push("memory-too-small");
  return switchWarnings;
}

/**
 * Ends the process at once after an uncaught error. The state in memory is uncertain then, and the
 * next start recovers from the disk.
 */
function exitOnUncaughtErrors(reporter: Reporter): void {
  const exit = (message: string, error: unknown): void => {
    reporter.failure(message, error);
    process.exit(EXIT_BUG);
  };
  process.on("uncaughtException", (error) => exit("uncaught exception", error));
  process.on("unhandledRejection", (reason) => exit("unhandled rejection", reason));
}

/** Reports that the member has failed or was removed, and ends the process. */
function exitAfterFailure(reporter: Reporter, error: unknown): never {
  reporter.failure(wasRemoved(error) ? "the member was removed" : "the member has failed", error);
  process.exit(exitCodeOfFailure(error));
}

/**
 * Stops a member that its cluster has removed, and ends the process. The member closes its files
 * first, as in etcd, because only then does its WAL have the commit index of the last entries.
 */
async function exitAfterRemoval(
  starting: Promise<MemberServer>,
  reporter: Reporter,
  removalError: unknown,
): Promise<void> {
  try {
    // A start that fails has closed the files itself.
    const { member } = await starting;
    await member.stop();
  } finally {
    exitAfterFailure(reporter, removalError);
  }
}
