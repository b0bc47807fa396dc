/** Finds the files that `log` and `history` read, in a data directory or an archive. */
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import { ArrivalNotes, readArrivals } from "../../archive/arrival-times.js";
import { listSnapshots, listTimes, SNAPSHOTS_FOLDER } from "../../archive/layout.js";
import type { DbSource, DbView, LogSource } from "../../history/index.js";
import { findWal } from "../../inspect/data-files.js";
import { joinPath, parentPath, type Disk } from "../../platform/disk.js";

/** For the help of `--wal-dir`. */
export const WAL_DIR_HELP = "the directory of the log, if it is not in the data directory";

/** @throws InspectError if there is no log */
export async function findLogSource(disk: Disk, dir: string, walDir: string | undefined): Promise<LogSource> {
  const walFolder = await findWal(disk, resolve(walDir ?? dir));
  const around = parentPath(walFolder);
  const snapFolder = (walDir === undefined ? undefined : await snapFolderIn(disk, dir)) ?? joinPath(around, "snap");
  const source = { walFolder, snapFolder, ...dbSource(disk, joinPath(snapFolder, "db")) };
  return { ...source, ...(await archiveFiles(disk, around)) };
}

/** A database that a running member may have open. */
export function dbSource(disk: Disk, db: string): DbSource {
  return { db, viewOf: (path) => openView(disk, path) };
}

async function snapFolderIn(disk: Disk, dir: string): Promise<string | undefined> {
  for (const folder of [joinPath(dir, "member", "snap"), joinPath(dir, "snap")]) {
    if ((await disk.stat(folder))?.kind === "folder") return folder;
  }
  return undefined;
}

/** Nothing for a folder that is not an archive. */
async function archiveFiles(disk: Disk, archive: string): Promise<Partial<LogSource>> {
  const hasTimes = (await listTimes(disk, archive)).length > 0;
  const snapshots = await listSnapshots(disk, archive);
  // Versions are matched to requests from the newest one back, so the log must have all entries up to the snapshot.
  const lastIndex = (hasTimes ? await new ArrivalNotes(disk, archive).last() : undefined)?.last ?? Infinity;
  const newest = snapshots.findLast(({ index }) => index <= lastIndex);
  const [oldest] = snapshots;
  return {
    ...(hasTimes ? { arrivalsOf: (segment) => readArrivals(disk, archive, segment) } : {}),
    ...(newest === undefined ? {} : { db: joinPath(archive, SNAPSHOTS_FOLDER, newest.name) }),
    ...(oldest === undefined ? {} : { base: joinPath(archive, SNAPSHOTS_FOLDER, oldest.name) }),
  };
}

async function openView(disk: Disk, path: string): Promise<DbView> {
  const { cloneFile, openStable } = await import("../../database-view/stable-file.js");
  const { oneFileDisk } = await import("../../database-view/one-file-disk.js");
  const { file } = await openStable(path, { disk, temporaryFolder: tmpdir(), clone: cloneFile });
  return { disk: oneFileDisk(file), close: () => file.close() };
}
