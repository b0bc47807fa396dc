/**
 * Reads what the file system says about a data directory: the free space, the owners of the files,
 * and the names that are in use. A member with intact files still cannot serve if its disk is full,
 * or if a command that was run as root has left files that the server may not write.
 */
import { dbGrowthBytes } from "../../../base/disk-space.ts";
import { SEGMENT_BYTES } from "../../../base/limits.ts";
import { DiskError } from "../../../base/platform/disk-error.ts";
import type { Disk, DiskSpace } from "../../../base/platform/disk.ts";
import { joinPath, parentPath } from "../../../base/platform/paths.ts";
import { type Layout, PART_NAMES } from "../../../storage/data-directory/layout.ts";
import { listSegments } from "../../../storage/wal/segment-files.ts";

/** The IDs of a user and a group. */
export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/** The free space of the file system on which a directory is. */
export interface DirectorySpace extends DiskSpace {
  /** The directory that was measured. `doctor --json` prints this field. */
  readonly folder: string;
  /** The free space that a member needs there to go on writing. */
  readonly neededBytes: number;
}

export interface FileSystemFacts {
  /** The space for the log, and the space for `db`. It is empty if the disk does not report it. */
  readonly space: readonly DirectorySpace[];
  /** The temporary copies of `db` that a stopped server has left. Its next start removes them. */
  readonly leftovers: readonly string[];
  /** The user as whom the server runs, as far as the directories show it. Undefined means root. */
  readonly owner: Owner | undefined;
  /** The paths that a start must write, but that `owner` may not write. */
  readonly unwritable: readonly string[];
  /** The paths that exist in the data directory, and beside a separate directory of the log. */
  readonly usedPaths: readonly string[];
}

const ROOT_UID = 0;
/** Users from this ID on are people, and not system users. The exception is `nobody`. */
const FIRST_PERSON_UID = 1000;
const NOBODY_UID = 65_534;

const GROUP_WRITE_BIT = 0o020;
const OTHERS_WRITE_BIT = 0o002;

export async function readFileSystem(
  disk: Disk,
  layout: Layout,
  segmentBytes = SEGMENT_BYTES,
): Promise<FileSystemFacts> {
  const { dataDir, memberDir, walDir, snapDir } = layout;

  // The log and `db` may be on different file systems.
  const needs = [
    { path: walDir, neededBytes: segmentBytes },
    { path: snapDir, neededBytes: dbGrowthBytes(segmentBytes) },
  ];
  const space: DirectorySpace[] = [];
  for (const { path, neededBytes } of needs) {
    const directory = (await disk.stat(path)) === undefined ? dataDir : path;
    const diskSpace = await disk.space?.(directory);
    if (diskSpace !== undefined) space.push({ ...diskSpace, folder: directory, neededBytes });
  }

  const owner = await findServerUser(disk, layout);
  const isLogSeparate = parentPath(walDir) !== memberDir;
  const pathsBesideLog = isLogSeparate ? await listPaths(disk, parentPath(walDir)) : [];
  const leftoverPrefix = joinPath(snapDir, `${PART_NAMES.db}.tmp`);
  const pathsInSnapDir = await listPaths(disk, snapDir);
  return {
    space,
    leftovers: pathsInSnapDir.filter((path) => path.startsWith(leftoverPrefix)),
    owner,
    unwritable: owner === undefined ? [] : await findUnwritablePaths(disk, layout, owner),
    usedPaths: [...(await listPaths(disk, dataDir)), ...pathsBesideLog],
  };
}

/** Guesses the user as whom the server runs. Returns undefined for root. */
async function findServerUser(
  disk: Disk,
  { dataDir, memberDir }: Layout,
): Promise<Owner | undefined> {
  // Usually it is the owner of `member`.
  const hasMemberDir = (await disk.stat(memberDir)) !== undefined;
  const memberDirOwner = hasMemberDir ? await disk.ownership?.(memberDir) : undefined;
  if (memberDirOwner !== undefined && memberDirOwner.uid !== ROOT_UID) {
    return { uid: memberDirOwner.uid, gid: memberDirOwner.gid };
  }

  // If `member` is missing, or belongs to root as after a restore with sudo, it is the owner of the
  // data directory.
  const { uid = ROOT_UID, gid = 0 } = (await disk.ownership?.(dataDir)) ?? {};
  if (uid === ROOT_UID) return undefined;

  // But a person has probably created that directory for a server that does run as root, for
  // example in a container.
  return hasMemberDir && isPerson(uid) ? undefined : { uid, gid };
}

/** Whether a user ID is that of a person, and not that of a system user. */
export function isPerson(uid: number): boolean {
  return uid >= FIRST_PERSON_UID && uid !== NOBODY_UID;
}

/** Returns the paths that a start writes, that belong to another user, and that deny `owner`. */
async function findUnwritablePaths(disk: Disk, layout: Layout, owner: Owner): Promise<string[]> {
  const { memberDir, walDir, snapDir, dbPath } = layout;
  const writtenPaths = [memberDir, snapDir, dbPath, walDir];
  const lastSegment = (await listSegments(disk, walDir)).at(-1);
  if (lastSegment !== undefined) writtenPaths.push(joinPath(walDir, lastSegment.name));

  const unwritablePaths: string[] = [];
  for (const path of writtenPaths) {
    if ((await disk.stat(path)) === undefined) continue;
    const { uid, gid, mode } = await disk.ownership!(path);
    const writeBit = gid === owner.gid ? GROUP_WRITE_BIT : OTHERS_WRITE_BIT;
    const mayWrite = uid === owner.uid || (mode & writeBit) !== 0;
    if (!mayWrite) unwritablePaths.push(path);
  }
  return unwritablePaths;
}

/** Lists the paths in a directory. A directory that is missing or may not be read has none. */
async function listPaths(disk: Disk, directory: string): Promise<string[]> {
  try {
    const entries = await disk.list(directory);
    return entries.map(({ name }) => joinPath(directory, name));
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    if (error.code === "DISK_NOT_FOUND" || error.code === "DISK_DENIED") return [];
    throw error;
  }
}
