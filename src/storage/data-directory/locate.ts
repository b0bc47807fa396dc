/**
 * Finds a data directory from the path that a user gives to a command.
 *
 * The user may name any part of it, such as `member`, the log's directory or a single segment. The
 * part may also have been copied alone, or under another name. Nothing here changes the disk.
 */
import type { Disk } from "../../base/platform/disk.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import { baseName, joinPath, parentPath } from "../../base/platform/paths.ts";
import { parseSnapshotName } from "../snap/format.ts";
import { parseSegmentName, segmentsAmong } from "../wal/segment-names.ts";
import { layoutOf, layoutOfMember, PART_NAMES, type Layout } from "./layout.ts";

/**
 * Returns the layout around a path. Some of its parts may not exist. If segments were found, its
 * `walDir` is their directory, whatever that is called.
 *
 * @param path the absolute path of a data directory, of `member`, of a directory with segments or
 *   with `db`, of a segment, or of `db` or a `.snap` file inside `snap`
 * @returns undefined if the path is none of these
 * @throws DiskError if `path` itself cannot be examined
 */
export async function locateLayout(disk: Disk, path: string): Promise<Layout | undefined> {
  const stat = await disk.stat(path);
  if (stat === undefined) return undefined;
  if (stat.kind === "folder") return locateFromDirectory(disk, path);
  return locateFromFile(path);
}

/**
 * Returns the path that a server would get as `--data-dir`, for commands that judge or change a
 * member. Unlike `locateLayout`, it accepts a part only at its usual path: a copy such as
 * `member/wal.old` must not be taken for the member's log.
 *
 * @throws DiskError if `path` itself cannot be examined
 */
export async function maybeDataDirAround(disk: Disk, path: string): Promise<string | undefined> {
  const found = await locateLayout(disk, path);
  if (found === undefined) return undefined;

  const usualLayout = layoutOf(found.dataDir);
  if (found.memberDir !== usualLayout.memberDir) return undefined;
  if (path === usualLayout.dataDir || path === usualLayout.memberDir) return usualLayout.dataDir;

  const hasUsualParts =
    found.walDir === usualLayout.walDir && found.snapDir === usualLayout.snapDir;
  return hasUsualParts ? usualLayout.dataDir : undefined;
}

/** Returns the layout around a segment, a `db` or a `.snap` file. Only the path decides. */
function locateFromFile(path: string): Layout | undefined {
  const name = baseName(path);
  const directory = parentPath(path);
  const memberDir = parentPath(directory);
  if (parseSegmentName(name) !== undefined) return layoutOfMember(memberDir, directory);

  const belongsInSnap = name === PART_NAMES.db || parseSnapshotName(name) !== undefined;
  const isInSnap = baseName(directory) === PART_NAMES.snap;
  return belongsInSnap && isInSnap ? layoutOfMember(memberDir) : undefined;
}

/** Returns the layout around a directory, whose role follows from its contents and its name. */
async function locateFromDirectory(disk: Disk, directory: string): Promise<Layout | undefined> {
  // The directory can have three roles, and each role implies a layout.
  const asDataDir = layoutOf(directory);
  const asMemberDir = layoutOfMember(directory);
  const asWalOrSnapDir = layoutOfMember(parentPath(directory));

  // 1. Search for the segments and for `db` wherever one of these roles would have them.
  const containsMemberDir = (await disk.stat(asDataDir.memberDir))?.kind === "folder";
  const walCandidates = [asDataDir.walDir, asMemberDir.walDir, directory];
  const snapCandidates = [asDataDir.snapDir, asMemberDir.snapDir, directory];
  const walDir = await findFirstDirectory(disk, walCandidates, hasSegments);
  const snapDir = await findFirstDirectory(disk, snapCandidates, hasDatabase);

  // 2. Choose the role. The strongest evidence comes first.
  const name = baseName(directory);
  const isMemberDir =
    name === PART_NAMES.member || walDir === asMemberDir.walDir || snapDir === asMemberDir.snapDir;
  const isWalOrSnapDir =
    walDir === directory || name === PART_NAMES.wal || name === PART_NAMES.snap;
  let layout: Layout;
  if (containsMemberDir) {
    layout = asDataDir;
  } else if (isMemberDir) {
    layout = asMemberDir;
  } else if (isWalOrSnapDir) {
    layout = asWalOrSnapDir;
  } else if (snapDir === directory) {
    // The directory has a `db`, and no other sign of its role.
    layout = asMemberDir;
  } else {
    // A copy of `member` that has lost its `db` and its segments may still have `snap`.
    const containsSnapDir = (await disk.stat(asMemberDir.snapDir))?.kind === "folder";
    if (!containsSnapDir) return undefined;
    layout = asMemberDir;
  }

  // 3. The parts that were found replace the paths that the role implies.
  if (walDir !== undefined) layout = { ...layout, walDir };
  if (snapDir !== undefined) {
    layout = { ...layout, snapDir, dbPath: joinPath(snapDir, PART_NAMES.db) };
  }
  return layout;
}

async function hasSegments(disk: Disk, directory: string): Promise<boolean> {
  const stat = await disk.stat(directory);
  if (stat?.kind !== "folder") return false;
  const entries = await disk.list(directory);
  return segmentsAmong(entries.map(({ name }) => name)).length > 0;
}

async function hasDatabase(disk: Disk, directory: string): Promise<boolean> {
  const stat = await disk.stat(directory);
  if (stat?.kind !== "folder") return false;
  const databaseStat = await disk.stat(joinPath(directory, PART_NAMES.db));
  return databaseStat?.kind === "file";
}

/** Returns the first of the candidates that matches. It skips a directory that it may not read. */
async function findFirstDirectory(
  disk: Disk,
  candidates: readonly string[],
  matches: (disk: Disk, directory: string) => Promise<boolean>,
): Promise<string | undefined> {
  for (const directory of candidates) {
    try {
      if (await matches(disk, directory)) return directory;
    } catch (error) {
      // A command that needs this directory reports the denial. Other commands must work without
      // it.
      const isDenied = error instanceof DiskError && error.code === "DISK_DENIED";
      if (!isDenied) throw error;
    }
  }
  return undefined;
}
