/**
 * `walnut archive run` backs up a running etcd or Walnut until SIGTERM or SIGINT. It runs the same
 * `Backup` as a member with `--backup-url`, but in a process of its own, which reads the member's
 * log from its files (`server-source.ts`).
 */
import type { Server } from "node:http";
import { constants, setPriority } from "node:os";
import { setTimeout as pause } from "node:timers/promises";
import { Backup } from "../../backup/continuous/backup.ts";
import type { BackupDependencies } from "../../backup/continuous/dependencies.ts";
import { choosesPlain } from "../../backup/continuous/node/codec/recipients.ts";
import { openWriterDependencies } from "../../backup/continuous/node/dependencies.ts";
import { chooseScratchDirectory } from "../../backup/continuous/node/scratch-directory.ts";
import { parseBackupUrl } from "../../backup/continuous/node/url.ts";
import { type BackupTiming, DEFAULT_TIMING } from "../../backup/continuous/writing/options.ts";
import type { BackupState } from "../../backup/service/contract.ts";
import { BackupError, type BackupErrorCode } from "../../backup/service/errors.ts";
import { BACKUP_METRICS, backupSamples } from "../../backup/service/metrics.ts";
import { parseTime } from "../../base/input/typed-values.ts";
import { nodePlatform } from "../../base/platform/node/node-platform.ts";
import { samplesText } from "../../server/api/metrics/text-format.ts";
import { logOf } from "../../readers/source/source-parts.ts";
import type { OwnContext } from "../../cli/command/command.ts";
import { parseRate } from "../../cli/command/flag-values.ts";
import { clientsOf } from "../../cli/connection/client-flags.ts";
import { identityFileOf } from "../../cli/sources/backup-flags.ts";
import { sourceAt } from "../../cli/sources/source.ts";
import { withTemporaryDirectory } from "../../cli/process/temporary-directories.ts";
import { type ArchiveFlags, finiteTime } from "./flags.ts";
import { serveMetrics } from "./serve-metrics.ts";
import { ownerOfLog, ServerSource } from "./server-source.ts";

/** How often the command checks whether it must end. */
const POLL_INTERVAL_MS = 100;
/** How long the command tries to upload the last entries after a signal. */
const STOP_MS = 3000;

/**
 * Runs until a signal arrives, or until the backup has a problem that needs other flags.
 *
 * @throws BackupError, ArchiveError, SourceError, CommandFailure
 */
export async function archiveRun(
  _context: OwnContext,
  [dataDir]: [string],
  flags: ArchiveFlags,
): Promise<void> {
  // An invalid URL is reported before any other fault.
  parseBackupUrl(flags.to);
  // The server runs on the same machine, and must get the CPU first.
  setPriority(constants.priority.PRIORITY_BELOW_NORMAL);
  const platform = nodePlatform({ log: { level: "info" } });
  const { disk, clock, log } = platform;

  // If the user asks for no encryption, only `--backup-identity-file` gives a key. A key from a
  // cluster directory (made by `walnut init`) or an environment variable may be meant for reading.
  const identityFile = choosesPlain(flags.backupRecipient)
    ? flags.backupIdentityFile
    : identityFileOf(flags);
  const settings = { url: flags.to, recipients: flags.backupRecipient, identityFile };

  const { layout } = await logOf(disk, await sourceAt(disk, dataDir));
  const { walDir, memberDir } = layout;
  const owner = await ownerOfLog(disk, walDir);
  const clients = await clientsOf(flags);
  const dependencies = await openWriterDependencies(settings, platform);
  const { store } = dependencies;

  const runWithScratchIn = async (parent: string): Promise<void> => {
    const isLogInMemberDir = walDir.startsWith(`${memberDir}/`) && memberDir.endsWith("/member");
    const scratch = chooseScratchDirectory({
      ...settings,
      parent,
      owner: `${walDir} ${store.url}`,
      serverDirectories: [isLogInMemberDir ? memberDir : walDir],
    });
    const { endpoints } = clients;
    const servers = endpoints.map((endpoint) => ({ endpoint, client: clients.open(endpoint) }));
    const source = new ServerSource({ walDir, memberDir, owner, servers, clock });

    log.info("archiving", { log: walDir, to: store.url, endpoints });
    await backUpUntilSignal(dependencies, source, scratch, flags);
  };
  try {
    // By default the scratch files go into a private directory, since anybody can create files in
    // the system's temporary directory.
    if (flags.scratch === undefined) await withTemporaryDirectory(runWithScratchIn);
    else await runWithScratchIn(flags.scratch);
  } finally {
    store.close();
    clients.close();
  }
}

/** Runs the backup and its metrics. After a signal, it still uploads what was applied until then. */
async function backUpUntilSignal(
  dependencies: BackupDependencies,
  source: ServerSource,
  scratch: string,
  flags: ArchiveFlags,
): Promise<void> {
  const { clock, log } = dependencies;
  const timing = timingOf(flags);
  const backup = new Backup(dependencies, { ...timing, scratch });

  let signalledAt: number | undefined;
  const onSignal = (signal: NodeJS.Signals): void => {
    log.info("stopping", { signal });
    signalledAt ??= clock.wallNow();
  };
  process.once("SIGTERM", onSignal).once("SIGINT", onSignal);

  // `backup.close` waits only for three upload intervals, which may be too short for the backup
  // storage. So the command waits for the rest of `STOP_MS` before it calls `backup.close`.
  const graceMs = STOP_MS - 3 * timing.uploadMs;
  const mayClose = (): boolean => {
    if (signalledAt === undefined) return false;
    return backup.state.completeAt >= signalledAt || clock.wallNow() >= signalledAt + graceMs;
  };

  let metricsServer: Server | undefined;
  try {
    if (flags.listenMetricsUrl !== undefined) {
      metricsServer = await serveMetrics(flags.listenMetricsUrl, () =>
        samplesText(BACKUP_METRICS, backupSamples(backup.state, clock.wallNow())),
      );
    }
    backup.follow(source);
    while (!mayClose()) {
      const error = source.mismatch ?? maybePermanentError(backup.state);
      if (error !== undefined) throw error;
      await pause(POLL_INTERVAL_MS);
    }
  } finally {
    await backup.close();
    metricsServer?.close();
    metricsServer?.closeAllConnections();
  }
}

/**
 * Returns the backup's timing for the flags. No flag changes `confirmedMsMax`, which limits how
 * long a writer relies on its last check of the backup. Other writers to the same URL count on that
 * limit.
 */
function timingOf(flags: ArchiveFlags): BackupTiming {
  const uploadMs = parseTime(flags.copyInterval)!;
  const snapshotMsMax = parseTime(flags.snapshotInterval)!;
  return {
    ...DEFAULT_TIMING,
    uploadMs,
    upkeepMs: Math.max(DEFAULT_TIMING.upkeepMs, uploadMs),
    snapshotMsMax,
    snapshotMsMin: Math.min(DEFAULT_TIMING.snapshotMsMin, snapshotMsMax),
    rehearsalMs: finiteTime(flags.backupRehearsalInterval),
    keepMs: finiteTime(flags.keep),
    bytesPerSecondMax: parseRate(flags.maxReadRate)!,
  };
}

/** Returns the error for a problem that no retry cures, because it needs other flags. */
function maybePermanentError({ problems, isConditional }: BackupState): BackupError | undefined {
  const codes: BackupErrorCode[] = ["BACKUP_OTHER_CLUSTER", "BACKUP_SETTING_INVALID"];

  // Credentials that have worked once may only have expired. They have worked if the storage was
  // tested for conditional writes.
  const hasEverWritten = isConditional !== undefined;
  if (!hasEverWritten) codes.push("BACKUP_DENIED");

  const problem = problems.find(({ code }) => codes.includes(code as BackupErrorCode));
  return problem && new BackupError(problem.code as BackupErrorCode, problem.reason);
}
