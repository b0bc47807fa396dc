/** From which files `recover` and `undo` replay a log: their common flags. */
import { resolve } from "node:path";
import type { Command } from "commander";
import { SNAPSHOTS_FOLDER } from "../../backup/archive/layout.js";
import { layoutOfMember, type Layout } from "../../storage/data-directory/index.js";
import { maybeDatabaseFile, maybeLogOf, noLog } from "../../tools/inspect/source-parts.js";
import type { Source } from "../../tools/inspect/source.js";
import { joinPath, type Disk } from "../../base/platform/disk.js";
import type { Sources } from "../../recovery/replay/index.js";
import { addBackupFlags, type BackupFlags } from "./backup-flags.js";
import { maybeSourceAt, SOURCE_HELP, WAL_DIR_HELP } from "./source.js";

export interface SourceFlags extends BackupFlags {
  readonly base?: string;
  readonly walDir?: string;
}

/** Adds the argument and the flags. */
export function addSourceFlags(command: Command): Command {
  command
    .argument("<dir>", SOURCE_HELP.filesOrBackup)
    .option("--base <file>", "a snapshot from which the log continues, if the log does not begin at entry 1")
    .option("--wal-dir <dir>", WAL_DIR_HELP);
  return addBackupFlags(command);
}

/** @throws SourceError if there is neither a log nor a folder with databases */
export async function replaySources(
  disk: Disk,
  source: Source,
  { base, walDir }: SourceFlags,
): Promise<Omit<Sources, "onProgress">> {
  const file = maybeDatabaseFile(source);
  if (file !== undefined) return { walFolder: undefined, snapFolder: undefined, base: file };
  const separate = await maybeSourceAt(disk, walDir);
  const log = await maybeLogOf(disk, source, separate);
  const own = source.kind === "unknown" ? layoutOfMember(source.path) : "layout" in source ? source.layout : undefined;
  const layouts = [own, log?.layout].filter((layout) => layout !== undefined);
  const snapFolder = await folderOfDatabases(disk, layouts);
  // Without a log, db may still have the history.
  if (log === undefined && snapFolder === undefined) throw noLog(separate ?? source);
  return { walFolder: log?.layout.walDir, snapFolder, ...(base === undefined ? {} : { base: resolve(base) }) };
}

async function folderOfDatabases(disk: Disk, layouts: readonly Layout[]): Promise<string | undefined> {
  for (const path of layouts.flatMap(({ snapDir, memberDir }) => [snapDir, joinPath(memberDir, SNAPSHOTS_FOLDER)])) {
    if ((await disk.stat(path))?.kind === "folder") return path;
  }
  return undefined;
}
