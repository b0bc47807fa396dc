/**
 * Autopilot never deletes a member's current files. It _sets them aside_ by renaming them, so that
 * the member can start again without data:
 *
 *     DIR/member   →  DIR/member.CAUSE-TIME
 *     WAL_DIR      →  WAL_DIR.CAUSE-TIME        only with --wal-dir
 *
 * They stay inside the data directory, which is often a mount point. The times in the names also
 * show how often files were moved, which autopilot limits.
 *
 * Invariant: `member` is renamed first, and the next start completes a move that was interrupted
 * after that.
 */
import type { Disk } from "../base/platform/disk.ts";
import { parentPath } from "../base/platform/paths.ts";
import { utcText } from "../base/display/utc-time.ts";
import { type Layout, PART_NAMES } from "../storage/data-directory/layout.ts";

/**
 * Why files were moved aside. The cause is part of the directory's name.
 *
 * - `removed`: the member was removed from the cluster.
 * - `outdated`: the files are an old copy, or the cluster has continued without the member after
 *   `--force-new-cluster`.
 * - `damaged`: the part `repair` has replaced the files.
 * - `unused`: the log has no entries, so there is no data.
 * - `kept`: a person has given the files up. They may be the only copy of a write, and are never
 *   deleted.
 */
export type AsideCause = "removed" | "outdated" | "damaged" | "unused" | "kept";

/**
 * The number of directories with data that are kept. It is also the number of moves within an hour
 * after which autopilot waits.
 */
export const DIRECTORIES_KEPT = 3;

/** A directory `member.CAUSE-TIME`. */
export interface DirectoryAside {
  readonly cause: AsideCause;
  /** The time in its name, in milliseconds since 1970. */
  readonly at: number;
  /** The part of its name after `member`. */
  readonly suffix: string;
}

const ASIDE_NAME = new RegExp(
  `^${PART_NAMES.member}(\\.(removed|outdated|damaged|unused|kept)-(\\d{4})(\\d\\d)(\\d\\dT\\d\\d)(\\d\\d)(\\d\\d)Z)$`,
);

/** Lists the directories that were moved aside, the oldest first. */
export async function listDirectoriesAside(
  disk: Disk,
  { dataDir }: Layout,
): Promise<DirectoryAside[]> {
  if ((await disk.stat(dataDir))?.kind !== "folder") return [];
  const directories = (await disk.list(dataDir)).flatMap(({ name }) => {
    const [, suffix, cause, year, month, dayAndHour, minute, second] = ASIDE_NAME.exec(name) ?? [];
    const at = Date.parse(`${year}-${month}-${dayAndHour}:${minute}:${second}Z`);
    if (suffix === undefined || Number.isNaN(at)) return [];
    return [{ cause: cause as AsideCause, at, suffix }];
  });
  return directories.sort((a, b) => a.at - b.at);
}

/**
 * Returns the suffix for the next move. Its time is later than that of all directories in `before`,
 * even if the clock went back, so that the newest directory is never deleted.
 */
export function nextSuffix(
  cause: AsideCause,
  wallNow: number,
  before: readonly DirectoryAside[],
): string {
  const at = Math.max(wallNow, ...before.map((directory) => directory.at + 1000));
  return `.${cause}-${utcText(Math.floor(at / 1000))!.replaceAll(/[-:]/g, "")}Z`;
}

/** Moves all files of the member aside, and then deletes the oldest directories beyond the limit. */
export async function setAside(disk: Disk, layout: Layout, suffix: string): Promise<void> {
  if ((await disk.stat(layout.memberDir)) === undefined) {
    // Even an empty directory records the move, and tells `completeSetAside` its suffix.
    await disk.makeFolder(layout.memberDir + suffix);
  } else {
    await disk.rename(layout.memberDir, layout.memberDir + suffix);
  }
  await disk.syncFolder(layout.dataDir);
  await completeSetAside(disk, layout);
  await deleteOldestAside(disk, layout);
}

/**
 * Moves one file of `snap`, or the log, to where it would be after a move of all files. The
 * directory `member.SUFFIX` must exist.
 */
export async function moveOneAside(
  disk: Disk,
  { memberDir }: Layout,
  suffix: string,
  path: string,
): Promise<void> {
  const isInside = path.startsWith(`${memberDir}/`);
  const to = isInside ? memberDir + suffix + path.slice(memberDir.length) : path + suffix;
  if (isInside) {
    const isCreated = await disk.makeFolder(parentPath(to));
    if (isCreated) await disk.syncFolder(parentPath(parentPath(to)));
  }
  await disk.rename(path, to);
  for (const directory of new Set([parentPath(to), parentPath(path)])) {
    await disk.syncFolder(directory);
  }
}

/**
 * Deletes all but the newest `DIRECTORIES_KEPT` directories with data, and all but the newest
 * `unused` directory. Directories with the cause `kept` neither count nor are deleted.
 */
export async function deleteOldestAside(disk: Disk, layout: Layout): Promise<void> {
  const directories = await listDirectoriesAside(disk, layout);
  const withData = directories.filter(({ cause }) => cause !== "unused" && cause !== "kept");
  const unused = directories.filter(({ cause }) => cause === "unused");
  for (const directory of [...withData.slice(0, -DIRECTORIES_KEPT), ...unused.slice(0, -1)]) {
    for (const path of [layout.walDir, layout.memberDir].map((each) => each + directory.suffix)) {
      if ((await disk.stat(path)) !== undefined) await disk.removeTree(path);
    }
  }
}

/**
 * Moves a separate WAL directory aside if `member` has been moved without it. Call it at each
 * start, because a crash may have come between the two moves.
 */
export async function completeSetAside(disk: Disk, layout: Layout): Promise<void> {
  const { memberDir, walDir } = layout;
  if ((await disk.stat(memberDir)) !== undefined || (await disk.stat(walDir)) === undefined) return;
  const newest = (await listDirectoriesAside(disk, layout)).at(-1);
  if (newest === undefined || (await disk.stat(walDir + newest.suffix)) !== undefined) return;

  // The process that moved `member` may have been killed before its sync.
  await disk.syncFolder(layout.dataDir);
  await disk.rename(walDir, walDir + newest.suffix);
  await disk.syncFolder(parentPath(walDir));
}
