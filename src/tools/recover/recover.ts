/**
 * `walnut recover` writes the database as it was at a point of the log, as a snapshot from which a
 * new cluster can be started (docs/reference/history.md#walnut-recover). The source is never
 * changed.
 *
 * Exit codes: 0 if the file was written; 4 if it was written, but from a member's `db` in which
 * corruption is suspected; and 1 if the point cannot be recovered, or the command has failed.
 */
import { dirname, resolve } from "node:path";
import type { BackupPoint } from "../../backup/continuous/reading/backup-point.ts";
import { Catalog } from "../../backup/continuous/reading/catalog.ts";
import { rebuildForRestore } from "../../backup/continuous/reading/rebuild-for-restore.ts";
import { SNAPSHOT_OF_BACKUP } from "../../base/addresses/url-as-path.ts";
import { ReplayError } from "../../recovery/replay/errors.ts";
import { appendDigest, recover, type Recovered } from "../../recovery/replay/recover.ts";
import type { ReplayTarget } from "../../recovery/replay/replay.ts";
import type { Findings } from "../../recovery/restore/findings.ts";
import type { Source } from "../../readers/source/source.ts";
import type { NodePlatform, OwnContext } from "../../cli/command/command.ts";
import type { Point } from "../../cli/command/flag-values.ts";
import { describeLaterAccess } from "../../cli/print/later-access.ts";
import { note, print } from "../../cli/print/print.ts";
import { withBar } from "../../cli/print/progress.ts";
import { restoreAdvice } from "../../cli/print/restore-advice.ts";
import { checkBackupFlags } from "../../cli/sources/backup-flags.ts";
import { withBackupStorage, withPhaseBars } from "../../cli/sources/backup-storage.ts";
import { entryUpTo, maybeRevisionForEntry } from "../history/command/entry-up-to.ts";
import { type ReplayFlags, replaySources } from "../../cli/sources/local-source.ts";
import { noteWholeLog } from "../../cli/sources/scope-notes.ts";
import { sourceAt } from "../../cli/sources/source.ts";
import { withSha256 } from "../../cli/sources/with-sha256.ts";
import { withUnfinishedFile } from "../../cli/process/temporary-directories.ts";
import { recoveredLines } from "./report.ts";

const EXIT_DOUBTFUL = 4;

interface RecoverFlags extends ReplayFlags {
  /** The last entry, revision or time to include. */
  readonly to?: Point | "end";
  /** The index of the first entry to leave out. */
  readonly before?: number;
  readonly output: string;
  readonly acceptLoss: boolean;
  readonly restoreAccess: boolean;
  readonly json: boolean;
}

/** The point to recover, or undefined for the end of the log. */
type Target = ReplayTarget | { readonly time: number } | undefined;

/** Runs the command, and returns its exit code. */
export async function recoverPoint(
  { platform, reject }: OwnContext,
  [given]: [string],
  flags: RecoverFlags,
): Promise<number> {
  if ((flags.to === undefined) === (flags.before === undefined)) {
    reject("give the point to recover, with either --to or --before");
  }
  const source = await sourceAt(platform.disk, given);
  checkBackupFlags([source], flags, { "--base": flags.base, "--wal-dir": flags.walDir });
  if (flags.base !== undefined && (await platform.disk.stat(flags.base))?.kind === "folder") {
    reject(`--base takes a snapshot, not a directory. ${SNAPSHOT_OF_BACKUP}`);
  }
  noteWholeLog(source);

  const output = resolve(flags.output);
  const target = targetOf(flags);
  const recovered = await withUnfinishedFile(unfinishedPath(output), () =>
    source.kind === "backup"
      ? recoverFromBackup(platform, source.given, target, output, flags)
      : recoverFromFiles(platform, source, target, output, flags),
  );
  printResult(recovered, output, flags);

  // Suspected corruption of a backup is only a warning, so that the commands after this one in a
  // script still run.
  const isFromMember = source.kind === "directory" && flags.base === undefined;
  return isFromMember && recovered.warnings !== undefined ? EXIT_DOUBTFUL : 0;
}

function targetOf({ to, before }: RecoverFlags): Target {
  if (before !== undefined) return { index: before - 1 };
  if (to === undefined || to === "end") return undefined;
  return to.kind === "time" ? { time: to.first } : to;
}

/** Returns the name that the snapshot has until it is complete. */
function unfinishedPath(output: string): string {
  return `${output}.tmp`;
}

function printResult(
  // `access` has the hashes of passwords, so it must not get into the JSON.
  { access, ...recovered }: Recovered,
  output: string,
  flags: RecoverFlags,
): void {
  if (flags.json) {
    print(JSON.stringify({ output, ...recovered, withdrawals: access?.withdrawals }));
  } else {
    print(...recoveredLines(flags.output, recovered), "", ...restoreAdvice(flags.output));
  }

  if (access !== undefined) {
    const { lines, commands } = describeLaterAccess(access, "");
    if (lines.length > 0) note([...lines, ...commands.map((command) => `  ${command}`)].join("\n"));
  }
}

/** Writes the snapshot from a data directory, an archive or a database file. */
async function recoverFromFiles(
  platform: NodePlatform,
  source: Source,
  target: Target,
  output: string,
  flags: RecoverFlags,
): Promise<Recovered> {
  const sources = await replaySources(platform.disk, source, flags);
  const recoverTo = (to: ReplayTarget | undefined): Promise<Recovered> =>
    withBar("Recovering", (show) =>
      recover(withSha256(platform), {
        ...sources,
        to,
        output,
        onProgress: ({ bytesDone, bytesTotal }) => show(bytesDone, bytesTotal),
        onFindings: noteUnusedDatabase,
        onPassedOver: (reason) => note(`${reason}; another source is tried`),
        isOfMember: source.kind !== "archive",
        acceptLoss: flags.acceptLoss,
        restoreAccess: flags.restoreAccess,
      }),
    );
  if (target === undefined || !("time" in target)) return recoverTo(target);

  const path = source.kind === "archive" ? source.directory : resolve(source.given);
  const index = await entryUpTo(platform, path, sources.walDir, target.time);
  try {
    return await recoverTo({ index });
  } catch (error) {
    const isOutOfReach = error instanceof ReplayError && error.code === "REPLAY_NOT_REACHED";
    if (!isOutOfReach) throw error;

    // No replay reaches that entry, but the history in `db` may still have its revision.
    const revision = await maybeRevisionForEntry(platform, source, flags.walDir, index);
    if (revision === undefined) throw error;
    return recoverTo({ revision });
  }
}

/**
 * Prints a note if a database is passed over for a wrong page checksum. The findings about the
 * database that is used need no note, because they are part of the result.
 */
function noteUnusedDatabase(path: string, { wrongSum }: Findings): void {
  if (wrongSum === undefined) return;
  note(`${path} is not used: one of its pages is not the one that was written (BOLT_PAGE_SUM)`);
}

/**
 * Writes the snapshot from the continuous backup at a URL.
 *
 * @throws BackupError, DiskError, or ReplayError `REPLAY_OUTPUT_EXISTS`
 */
async function recoverFromBackup(
  platform: NodePlatform,
  url: string,
  point: BackupPoint | undefined,
  output: string,
  flags: RecoverFlags,
): Promise<Recovered & { readonly timeline: number }> {
  const { disk } = platform;
  if ((await disk.stat(output)) !== undefined) {
    const detail = `${output} exists: remove it, or choose another name`;
    throw new ReplayError("REPLAY_OUTPUT_EXISTS", detail);
  }

  const database = unfinishedPath(output);
  const { acceptLoss, restoreAccess } = flags;
  const options = { database, point, timeline: flags.timeline, acceptLoss, restoreAccess };
  return withBackupStorage(platform, url, flags, async (dependencies) => {
    const catalog = await Catalog.open(dependencies);
    try {
      const rebuilt = await withPhaseBars((onProgress) =>
        rebuildForRestore(dependencies, catalog, { ...options, onProgress }),
      );
      await appendDigest(dependencies, database);
      await disk.rename(database, output);
      await disk.syncFolder(dirname(output));

      // The findings are printed with the result, so only the other warnings become notes.
      const { timeline, findings } = rebuilt;
      for (const warning of rebuilt.warnings) {
        if (!findings.includes(warning)) note(warning);
      }
      const newestTimeline = catalog.newest.timeline.number;
      if (flags.timeline === undefined && timeline !== newestTimeline) {
        note(`that time is in timeline ${timeline}; the newest one is ${newestTimeline}`);
      }

      return {
        index: rebuilt.index,
        term: rebuilt.term === 0 ? undefined : rebuilt.term,
        revision: rebuilt.revision,
        compactRevision: rebuilt.compactRevision,
        base: url,
        keysWithoutLease: 0,
        timeline,
        access: rebuilt.access,
        ...(findings.length === 0 ? {} : { warnings: findings }),
      };
    } catch (error) {
      // A failure of the removal is ignored, so that the first failure is reported.
      await disk.removeFile(database).catch(() => undefined);
      throw error;
    }
  });
}
