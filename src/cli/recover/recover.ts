/**
 * `walnut recover`: writes the database as it was at a point of the log, as a snapshot from which a
 * new cluster can be started. The data directory stays as it is. Exit codes: 0; 1 the point cannot
 * be recovered, or the command failed; 4 the file was written, but from a member's `db` that has a
 * sign of damage.
 */
import { createHash } from "node:crypto";
import { resolve, dirname } from "node:path";
import { SNAPSHOT_OF_BACKUP } from "../../base/addresses/url-as-path.ts";
import type { Source } from "../../tools/inspect/source.ts";
import { ReplayError } from "../../recovery/replay/errors.ts";
import { appendDigest, recover, type Recovered } from "../../recovery/replay/recover.ts";
import type { ReplayProgress, ReplayTarget } from "../../recovery/replay/replay.ts";
import { Catalog } from "../../backup/continuous/reading/catalog.ts";
import type { BackupPoint } from "../../backup/continuous/reading/backup-point.ts";
import { recoverPoint as recoverBackupPoint } from "../../backup/continuous/reading/recover-point.ts";
import { checkBackupFlags, replaySources, type ReplayFlags } from "../sources/sources.ts";
import { entryUpTo, revisionInstead } from "../sources/entry-up-to.ts";
import type { NodePlatform, OwnContext } from "../command-line/command.ts";
import { describeLaterAccess } from "../print/later-access.ts";
import { print, note } from "../print/print.ts";
import { restoreAdvice } from "../print/restore-advice.ts";
import { withBar } from "../print/progress.ts";
import { sourceAt } from "../sources/source.ts";
import { maybeFutureTimeWarning, type Point } from "../command-line/flag-values.ts";
import { withPhases, withStore } from "../sources/backup-store.ts";
import type { Findings } from "../../recovery/restore/findings.ts";
import { noteWholeLog } from "../sources/scope-notes.ts";
import { withUnfinishedFile } from "../process/temporary-directories.ts";

const EXIT_DOUBTFUL = 4;

interface RecoverFlags extends ReplayFlags {
  readonly to?: Point | "end";
  readonly before?: number;
  readonly output: string;
  readonly acceptLoss: boolean;
  readonly restoreAccess: boolean;
  readonly json: boolean;
}

export async function recoverPoint(
  { platform, reject }: OwnContext,
  [dir]: [string],
  flags: RecoverFlags,
): Promise<number> {
  if ((flags.to === undefined) === (flags.before === undefined)) {
    reject("give the point to recover, with either --to or --before");
  }
  const source = await sourceAt(platform.disk, dir);
  checkBackupFlags([source], flags, { "--base": flags.base, "--wal-dir": flags.walDir });
  if (flags.base !== undefined && (await platform.disk.stat(flags.base))?.kind === "folder") {
    reject(`--base takes a snapshot, not a folder. ${SNAPSHOT_OF_BACKUP}`);
  }
  noteWholeLog(source);
  const output = resolve(flags.output);
  const { access, ...recovered } = await withUnfinishedFile(`${output}.tmp`, () =>
    recoverTo(platform, source, output, flags),
  );
  const later =
    access === undefined ? { lines: [], commands: [] } : describeLaterAccess(access, "");
  if (flags.json) print(JSON.stringify({ output, ...recovered, withdrawals: access?.withdrawals }));
  else {
    print(
      ...describeRecovered(flags.output, recovered),
      "",
      ...restoreAdvice(flags.output, recovered.revision, platform.clock),
    );
  }
  if (later.lines.length > 0) {
    note([...later.lines, ...later.commands.map((line) => `  ${line}`)].join("\n"));
  }
  const doubt = maybeFutureTimeWarning(flags.to ?? "end");
  if (doubt !== undefined) note(`the time in --to ${doubt} before you restore ${flags.output}`);
  // A sign in a backup is only a warning, so that the commands after this one still run.
  const isOfBackup = source.kind !== "directory" || flags.base !== undefined;
  return recovered.warnings === undefined || isOfBackup ? 0 : EXIT_DOUBTFUL;
}

async function recoverTo(
  platform: NodePlatform,
  source: Source,
  output: string,
  flags: RecoverFlags,
): Promise<Recovered> {
  const point = flags.to === "end" ? undefined : flags.to;
  const time = point?.kind === "time" ? point.first : undefined;
  const position = point?.kind === "time" ? undefined : point;
  const target = flags.before === undefined ? position : { index: flags.before - 1 };
  if (source.kind === "backup") {
    return recoverFromUrl(
      platform,
      source.given,
      flags,
      time === undefined ? target : { time },
      output,
    );
  }
  const sources = await replaySources(platform.disk, source, flags);
  const path = source.kind === "archive" ? source.directory : resolve(source.given);
  const write = (to: ReplayTarget | undefined): Promise<Recovered> =>
    withBar("Recovering", (show) => {
      const onProgress = ({ bytesDone, bytesTotal }: ReplayProgress): void =>
        show(bytesDone, bytesTotal);
      return recover(
        { ...platform, sha256: () => createHash("sha256") },
        {
          ...sources,
          to,
          output,
          onProgress,
          onFindings: noteUnused,
          onPassedOver: (reason) => note(`${reason}; another source is tried`),
          isOfMember: source.kind !== "archive",
          acceptLoss: flags.acceptLoss,
          restoreAccess: flags.restoreAccess,
        },
      );
    });
  const writeAt = async (ms: number): Promise<Recovered> => {
    const index = await entryUpTo(platform, path, sources.walDir, ms);
    try {
      return await write({ index });
    } catch (error) {
      if (!(error instanceof ReplayError) || error.code !== "REPLAY_NOT_REACHED") throw error;
      const revision = await revisionInstead(platform, source, flags.walDir, index);
      if (revision === undefined) throw error;
      return write({ revision });
    }
  };
  return time === undefined ? write(target) : writeAt(time);
}

/** The signs of the database that is used are a part of the result. */
function noteUnused(path: string, { wrongSum }: Findings): void {
  if (wrongSum !== undefined) {
    note(`${path} is not used: one of its pages is not the one that was written (BOLT_PAGE_SUM)`);
  }
}

function describeRecovered(output: string, recovered: Recovered): string[] {
  const {
    revision,
    index,
    term,
    base,
    keysWithoutLease,
    logEnd,
    logFault,
    damagedEnd,
    isBaseInDoubt,
    warnings,
  } = recovered;
  // A base from etcd can lack a write without any sign, so only a replay of the whole log is known
  // to have all entries.
  const covered =
    base === undefined ? "Includes all log entries" : `Made from ${base} and the log entries`;
  let source: string[];
  if (index === undefined) {
    source = [
      `The keys are from the history in ${base}. Users, roles, alarms and leases are the newest ones in that file.`,
    ];
  } else if (logEnd !== undefined) {
    source = [
      `This is only ${base}: it ends at entry ${index}, and the log before that, at entry ${logEnd}.`,
      "If the cluster was restored from a backup after that file was saved, all writes since the restore are missing.",
    ];
  } else {
    source = [`${covered} up to index ${index}${term === undefined ? "" : ` (term ${term})`}.`];
  }
  const leases = keysWithoutLease === 0 ? [] : [describeKeysWithoutLease(keysWithoutLease)];
  return [
    `${output}: the database at revision ${revision}`,
    ...(warnings ?? []),
    ...source,
    ...(isBaseInDoubt === true
      ? [
          `Warning: this cluster was restored from a backup, and ${base} has none of the writes that were requested since.`,
          "If that file is from before the restore, those writes are missing: use a snapshot that was taken after the restore.",
        ]
      : []),
    ...(logFault === undefined ? [] : [`Later entries are left out, because ${logFault}.`]),
    ...(damagedEnd === undefined ? [] : [`The end of the log is not whole: ${damagedEnd}.`]),
    ...leases,
  ];
}

function describeKeysWithoutLease(count: number): string {
  return count === 1
    ? "1 key belongs to a lease that does not exist any more: it stays until it is deleted."
    : `${count} keys belong to leases that do not exist any more: they stay until they are deleted.`;
}

/** @throws BackupError, DiskError, ReplayError `REPLAY_OUTPUT_EXISTS` */
async function recoverFromUrl(
  platform: NodePlatform,
  url: string,
  flags: RecoverFlags,
  point: BackupPoint | undefined,
  output: string,
): Promise<Recovered & { readonly timeline: number }> {
  const { disk } = platform;
  if ((await disk.stat(output)) !== undefined) {
    throw new ReplayError(
      "REPLAY_OUTPUT_EXISTS",
      `${output} exists: remove it, or choose another name`,
    );
  }
  const database = `${output}.tmp`;
  return withStore(platform, url, flags, async (d) => {
    const catalog = await Catalog.open(d);
    try {
      const { acceptLoss, restoreAccess } = flags;
      const { index, term, revision, compactRevision, timeline, warnings, findings, access } =
        await withPhases((onProgress) =>
          recoverBackupPoint(d, catalog, {
            database,
            point,
            timeline: flags.timeline,
            acceptLoss,
            restoreAccess,
            onProgress,
          }),
        );
      await appendDigest(d, database);
      await disk.rename(database, output);
      await disk.syncFolder(dirname(output));
      for (const warning of warnings) if (!findings.includes(warning)) note(warning);
      if (flags.timeline === undefined && timeline !== catalog.newest.timeline.number) {
        note(
          `that time is in timeline ${timeline}; the newest one is ${catalog.newest.timeline.number}`,
        );
      }
      return {
        index,
        term: term || undefined,
        revision,
        compactRevision,
        base: url,
        keysWithoutLease: 0,
        timeline,
        access,
        ...(findings.length === 0 ? {} : { warnings: findings }),
      };
    } catch (error) {
      // The first failure is the one to report.
      await disk.removeFile(database).catch(() => undefined);
      throw error;
    }
  });
}
