/**
 * Gives a command the files of its source on this machine.
 *
 * A backup is first fetched into a temporary directory, where it looks like an archive or a
 * database file. So a command needs no code of its own for backups. The code that fetches is loaded
 * only when the source is a backup.
 */
import { resolve } from "node:path";
import { SNAPSHOTS_DIRECTORY } from "../../backup/archive/layout.ts";
import type { FetchNeed } from "../../backup/continuous/reading/fetch.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { joinPath } from "../../base/platform/paths.ts";
import type { Sources } from "../../recovery/replay/base-files.ts";
import { type Layout, layoutOfMember } from "../../storage/data-directory/layout.ts";
import { maybeDatabaseFile, maybeLogOf, noLogError } from "../../readers/source/source-parts.ts";
import type { Source } from "../../readers/source/source.ts";
import type { NodePlatform } from "../command/command.ts";
import {
  type BackupFlags,
  backupPointOf,
  checkBackupFlags,
  type DatabaseFlags,
} from "./backup-flags.ts";
import type { LocalSource } from "./fetched-backup.ts";
import { noteWholeLog } from "./scope-notes.ts";
import { maybeSourceAt } from "./source.ts";

/** The flags with which `recover` and `undo` find the files that they replay. */
export interface ReplayFlags extends BackupFlags {
  readonly base?: string;
  readonly walDir?: string;
}

/**
 * Runs `work` with the files of a log.
 *
 * @param need the part to fetch if the source is a backup
 * @throws BackupError, SourceError
 */
export async function withLog<Value>(
  platform: NodePlatform,
  source: Source,
  flags: BackupFlags,
  need: FetchNeed,
  work: (local: LocalSource) => Promise<Value>,
): Promise<Value> {
  checkBackupFlags([source], flags);
  noteWholeLog(source);
  if (source.kind !== "backup") return work({ source, hasGap: false, shown: (text) => text });

  const { withFetchedLog } = await import("./fetched-backup.ts");
  return withFetchedLog(platform, source.given, flags, need, work);
}

/**
 * Works like `withLog`, for a command whose user expects the log of the running cluster. The source
 * may be that cluster's own backup, whose URL is in the directory of `--cluster-dir`. The members
 * are then asked how far they are, and a note says how far the backup reaches (`own-backup.ts`).
 */
export async function withCurrentLog<Value>(
  platform: NodePlatform,
  source: Source,
  flags: BackupFlags,
  need: FetchNeed,
  work: (local: LocalSource) => Promise<Value>,
): Promise<Value> {
  const isOwnBackup = source.kind === "backup" && flags.ownBackup !== undefined;
  if (!isOwnBackup) return withLog(platform, source, flags, need, work);

  checkBackupFlags([source], flags);
  const { withOwnLog } = await import("./own-backup.ts");
  return withOwnLog(platform, source.given, flags, need, work);
}

/**
 * Runs `work` with a source that has a database. A backup becomes a temporary file with its state
 * at `--to`, or by default with its newest state. Any other source is passed on as it is.
 *
 * @throws BackupError
 */
export async function withDatabase<Value>(
  platform: NodePlatform,
  source: Source,
  flags: DatabaseFlags,
  work: (source: Source) => Promise<Value>,
): Promise<Value> {
  if (source.kind !== "backup") return work(source);

  const { withFetchedDatabase } = await import("./fetched-backup.ts");
  return withFetchedDatabase(platform, source.given, flags, backupPointOf(flags.to), work);
}

/**
 * Finds the log of a local source, and the databases from which a replay of that log can start.
 *
 * @throws SourceError if there is neither a log nor a directory with databases
 */
export async function replaySources(
  disk: Disk,
  source: Source,
  { base, walDir }: ReplayFlags,
): Promise<Omit<Sources, "onProgress">> {
  const file = maybeDatabaseFile(source);
  if (file !== undefined) return { walDir: undefined, snapDir: undefined, base: file };

  const separateLog = await maybeSourceAt(disk, walDir);
  const log = await maybeLogOf(disk, source, separateLog);
  const layouts = [maybeLayoutOf(source), log?.layout].filter((layout) => layout !== undefined);
  const snapDir = await maybeDatabaseDirectory(disk, layouts);

  // A missing log alone is no error, because `db` may still have the history of the keys.
  if (log === undefined && snapDir === undefined) throw noLogError(separateLog ?? source);
  return {
    walDir: log?.layout.walDir,
    snapDir,
    ...(base === undefined ? {} : { base: resolve(base) }),
  };
}

/** Returns the layout of a source. A path of unknown kind is treated as a `member` directory. */
function maybeLayoutOf(source: Source): Layout | undefined {
  if (source.kind === "unknown") return layoutOfMember(source.path);
  return "layout" in source ? source.layout : undefined;
}

/** Returns the first directory that exists among a member's `snap` and an archive's `snapshots`. */
async function maybeDatabaseDirectory(
  disk: Disk,
  layouts: readonly Layout[],
): Promise<string | undefined> {
  for (const { snapDir, memberDir } of layouts) {
    for (const path of [snapDir, joinPath(memberDir, SNAPSHOTS_DIRECTORY)]) {
      if ((await disk.stat(path))?.kind === "folder") return path;
    }
  }
  return undefined;
}
