/**
 * Searches for a member's files where a wrong flag, a move or a mount usually leaves them.
 *
 * A data directory that seems to be empty, or to lack its log, is often only a wrong path. These
 * searches let a start or a command say where the files probably are. They only list directories,
 * and change nothing.
 */
import type { Disk } from "../../base/platform/disk.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import { baseName, joinPath, parentPath } from "../../base/platform/paths.ts";
import { segmentsAmong } from "../wal/segment-names.ts";
import { layoutOf, layoutOfMember, PART_NAMES, type Layout } from "./layout.ts";

type DirectoryLister = Pick<Disk, "list">;

/** The most subdirectories of one directory that are examined. A parent may be as large as /tmp. */
const SUBDIRECTORIES_MAX = 1000;

/**
 * Matches the name of a directory that a server or a repair has not finished, or that autopilot has
 * moved aside because it had no data. Autopilot is Walnut's automatic management of a cluster, and
 * renames such a directory to `NAME.unused-TIME` (`autopilot/set-aside.ts`).
 */
const LEFTOVER_NAME = /\.(?:tmp|repair\w*|unused-\w+)$/;

/**
 * Matches the path of a log that has been replaced. A repair renames the old directory to
 * `NAME.broken`, and autopilot renames it to `NAME.CAUSE-TIME`.
 */
const REPLACED_LOG_PATH = /\.(?:broken|[a-z]+-\d{8}T\d{6}Z)(?:\/wal)?$/;

/**
 * Finds directories other than the layout's `memberDir` that contain `snap/db`. It examines the
 * data directory, the two levels below it, and the `member` inside each of those directories. It
 * also examines the `member` beside the data directory.
 *
 * @param includesSiblings whether to examine the `member` inside each sibling of the data directory
 *   as well. Those directories may well belong to other members.
 */
export async function memberDirsNear(
  disk: DirectoryLister,
  { dataDir, memberDir }: Layout,
  includesSiblings = false,
): Promise<string[]> {
  const inside = await walkDirectories(disk, dataDir, 2);
  const outside = await walkDirectories(disk, parentPath(dataDir), includesSiblings ? 1 : 0);
  const memberDirs = [...inside, ...outside].map((directory) => layoutOf(directory).memberDir);

  const found: string[] = [];
  for (const candidate of new Set([...inside, ...memberDirs])) {
    if (candidate === memberDir) continue;
    const namesInSnap = await listNames(disk, layoutOfMember(candidate).snapDir);
    if (namesInSnap.includes(PART_NAMES.db)) found.push(candidate);
  }
  return found;
}

/**
 * Finds directories other than the layout's `walDir` that contain segments. It searches in, beside
 * and above both the data directory and `walDir`. It leaves out a log that has been replaced, and a
 * log that belongs to another `db` or to an archive, which is a directory with the snapshots and
 * segments of a backup (`backup/archive/layout.ts`).
 */
export async function walDirsNear(
  disk: DirectoryLister,
  { dataDir, memberDir, walDir }: Layout,
): Promise<string[]> {
  const directories = [memberDir];
  for (const path of [dataDir, walDir]) {
    const inside = await walkDirectories(disk, path, 2);
    const outside = await walkDirectories(disk, parentPath(path), 1);
    directories.push(...inside, ...outside);
  }
  const candidates = directories.flatMap((path) => [path, joinPath(path, PART_NAMES.wal)]);

  const found: string[] = [];
  for (const candidate of new Set(candidates)) {
    if (candidate === walDir || REPLACED_LOG_PATH.test(candidate)) continue;
    const segments = segmentsAmong(await listNames(disk, candidate));
    if (segments.length === 0) continue;

    // A `wal` beside `snap` belongs to another member, and a `wal` beside `snapshots` to an
    // archive.
    const parent = parentPath(candidate);
    const mayHaveOtherOwner = baseName(candidate) === PART_NAMES.wal && parent !== memberDir;
    const siblings = mayHaveOtherOwner ? await listNames(disk, parent) : [];
    const hasOtherOwner = siblings.includes(PART_NAMES.snap) || siblings.includes("snapshots");
    if (!hasOtherOwner) found.push(candidate);
  }
  return found;
}

/**
 * Finds the data directories that a user may have meant by a path that is not a data directory.
 *
 * It returns the data directories directly inside the path. If there are none, and the path's
 * parent is a data directory, it returns the parent and all data directories inside the parent,
 * because the path may be a misspelling of one of them.
 *
 * @param isDataDir decides what counts as a data directory. By default it needs a log or a `db`.
 */
export async function dataDirsNear(
  disk: DirectoryLister,
  path: string,
  isDataDir = (directory: string): Promise<boolean> => hasLogOrDatabase(disk, directory),
): Promise<string[]> {
  const dataDirsAt = async (directory: string): Promise<string[]> => {
    const found: string[] = [];
    for (const candidate of await walkDirectories(disk, directory, 1)) {
      if (await isDataDir(candidate)) found.push(candidate);
    }
    return found;
  };

  const inside = await dataDirsAt(path);
  if (inside.length > 0) return inside;

  const parent = parentPath(path);
  if (await isDataDir(parent)) return dataDirsAt(parent);
  return [];
}

async function hasLogOrDatabase(disk: DirectoryLister, dataDir: string): Promise<boolean> {
  const { snapDir, walDir } = layoutOf(dataDir);
  const namesInSnap = await listNames(disk, snapDir);
  if (namesInSnap.includes(PART_NAMES.db)) return true;
  const namesInWal = await listNames(disk, walDir);
  return segmentsAmong(namesInWal).length > 0;
}

/** Returns a directory and the directories up to `depth` levels below it, except for leftovers. */
async function walkDirectories(
  disk: DirectoryLister,
  directory: string,
  depth: number,
): Promise<string[]> {
  const found = [directory];
  if (depth === 0) return found;

  const entries = await listEntries(disk, directory);
  const names = entries
    .filter(({ kind, name }) => kind !== "file" && !LEFTOVER_NAME.test(name))
    .map(({ name }) => name)
    .sort();
  for (const name of names.slice(0, SUBDIRECTORIES_MAX)) {
    const subtree = await walkDirectories(disk, joinPath(directory, name), depth - 1);
    found.push(...subtree);
  }
  return found;
}

async function listNames(disk: DirectoryLister, directory: string): Promise<string[]> {
  const entries = await listEntries(disk, directory);
  return entries.map(({ name }) => name);
}

/** Lists a directory. The search only guesses its paths, so an unreadable path counts as empty. */
async function listEntries(disk: DirectoryLister, directory: string): ReturnType<Disk["list"]> {
  try {
    return await disk.list(directory);
  } catch (error) {
    if (error instanceof DiskError) return [];
    throw error;
  }
}
