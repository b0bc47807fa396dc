/**
 * Gives a command the files of its source. Those of a backup are fetched; the code for that is
 * loaded only then.
 */
import { resolve } from "node:path";
import type { FetchNeed } from "../../backup/continuous/reading/fetch.ts";
import type { BackupPoint } from "../../backup/continuous/reading/backup-point.ts";
import {
  SourceError,
  maybeDatabaseFile,
  maybeLogOf,
  noLogError,
} from "../../tools/inspect/source-parts.ts";
import type { Source } from "../../tools/inspect/source.ts";
import { SNAPSHOTS_DIRECTORY } from "../../backup/archive/layout.ts";
import { type Layout, layoutOfMember } from "../../storage/data-directory/layout.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { joinPath } from "../../base/platform/paths.ts";
import type { Sources } from "../../recovery/replay/base-files.ts";
import type { NodePlatform } from "../command-line/command.ts";
import { type BackupFlags, type Local, maybeSourceAt } from "./source.ts";
import type { Point } from "../command-line/flag-values.ts";
import { noteWholeLog } from "./scope-notes.ts";

/** @param local the values of flags that only apply to files, by their names @throws SourceError */
export function checkBackupFlags(
  sources: readonly Source[],
  { timeline, walDir }: BackupFlags & { readonly walDir?: string | undefined },
  local: Readonly<Record<string, unknown>> = {},
): void {
  const backup = sources.find(({ kind }) => kind === "backup");
  if (backup === undefined) {
    if (timeline === undefined) return;
    throw new SourceError(
      "INSPECT_NOT_FOUND",
      "--timeline needs the URL of a backup as the source: leave it out",
    );
  }
  const [flag] =
    Object.entries({ ...local, "--wal-dir": walDir }).find(([, value]) => value !== undefined) ??
    [];
  if (flag === undefined) return;
  const detail = `${backup.given} is the URL of a backup, and ${flag} applies only to local files: leave it out`;
  throw new SourceError("INSPECT_NOT_FOUND", detail);
}

/** For a command that reads a log. @throws BackupError, SourceError */
export async function withLog<Value>(
  platform: NodePlatform,
  source: Source,
  flags: BackupFlags,
  need: FetchNeed,
  work: (local: Local) => Promise<Value>,
): Promise<Value> {
  checkBackupFlags([source], flags);
  noteWholeLog(source);
  if (source.kind !== "backup") return work({ source, hasGap: false, shown: (text) => text });
  return (await import("./fetched-backup.ts")).withFetchedLog(
    platform,
    source.given,
    flags,
    need,
    work,
  );
}

/**
 * The same for a command that tells of the running cluster: the backup of a cluster directory is
 * compared with it.
 */
export async function withCurrentLog<Value>(
  platform: NodePlatform,
  source: Source,
  flags: BackupFlags,
  need: FetchNeed,
  work: (local: Local) => Promise<Value>,
): Promise<Value> {
  if (flags.ownBackup === undefined || source.kind !== "backup") {
    return withLog(platform, source, flags, need, work);
  }
  checkBackupFlags([source], flags);
  return (await import("./own-backup.ts")).withOwnLog(platform, source.given, flags, need, work);
}

/** The flags of a command that can read an earlier state of a backup. */
export interface DatabaseFlags extends BackupFlags {
  readonly to?: Point | "end" | undefined;
}

/** @throws SourceError for `--to` without a backup */
export function checkDatabaseFlags(sources: readonly Source[], flags: DatabaseFlags): void {
  checkBackupFlags(sources, flags);
  if (flags.to === undefined || sources.some(({ kind }) => kind === "backup")) return;
  const detail =
    "--to needs the URL of a backup as the source: for a data directory or an archive, use `walnut recover --to` first";
  throw new SourceError("INSPECT_NOT_FOUND", detail);
}

/**
 * For a command that reads a database. A backup becomes a file with its state at `to`, by default
 * the newest. @throws BackupError
 */
export async function withDatabase<Value>(
  platform: NodePlatform,
  source: Source,
  flags: DatabaseFlags,
  work: (source: Source) => Promise<Value>,
): Promise<Value> {
  if (source.kind !== "backup") return work(source);
  return (await import("./fetched-backup.ts")).withFetchedDatabase(
    platform,
    source.given,
    flags,
    backupPointOf(flags.to),
    work,
  );
}

/** For a backup. @param end which end of a time such as `14:02` is meant */
export function backupPointOf(
  point: Point | "end" | undefined,
  end: "first" | "last" = "first",
): BackupPoint | undefined {
  if (point === undefined || point === "end") return undefined;
  if (point.kind === "time") return { time: point[end] };
  return point.kind === "index" ? { index: point.index } : { revision: point.revision };
}

/** The flags with which `recover` and `undo` find the files that they replay. */
export interface ReplayFlags extends BackupFlags {
  readonly base?: string;
  readonly walDir?: string;
}

/** @throws SourceError if there is neither a log nor a folder with databases */
export async function replaySources(
  disk: Disk,
  source: Source,
  { base, walDir }: ReplayFlags,
): Promise<Omit<Sources, "onProgress">> {
  const file = maybeDatabaseFile(source);
  if (file !== undefined) return { walDir: undefined, snapDir: undefined, base: file };
  const separate = await maybeSourceAt(disk, walDir);
  const log = await maybeLogOf(disk, source, separate);
  let own;
  if (source.kind === "unknown") own = layoutOfMember(source.path);
  else if ("layout" in source) own = source.layout;
  const layouts = [own, log?.layout].filter((layout) => layout !== undefined);
  const snapDir = await folderOfDatabases(disk, layouts);
  // Without a log, db may still have the history.
  if (log === undefined && snapDir === undefined) throw noLogError(separate ?? source);
  return {
    walDir: log?.layout.walDir,
    snapDir,
    ...(base === undefined ? {} : { base: resolve(base) }),
  };
}

async function folderOfDatabases(
  disk: Disk,
  layouts: readonly Layout[],
): Promise<string | undefined> {
  for (const path of layouts.flatMap(({ snapDir, memberDir }) => [
    snapDir,
    joinPath(memberDir, SNAPSHOTS_DIRECTORY),
  ])) {
    if ((await disk.stat(path))?.kind === "folder") return path;
  }
  return undefined;
}
