/**
 * Finds the signs that a member with an empty data directory does have data: its files are one
 * level off, or a restore was killed.
 *
 * Such a member must not bootstrap a cluster. It would serve without keys and without
 * authentication, and clients would act on that. A sibling of the data directory is no sign,
 * because several members often share a parent directory.
 */
import { DiskError } from "../../base/platform/disk-error.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { baseName, joinPath } from "../../base/platform/paths.ts";
import { layoutOf, PART_NAMES, type Layout } from "./layout.ts";
import { memberDirsNear } from "./nearby.ts";

/** The suffix of a directory that a restore is still writing. */
export const RESTORING = ".restoring";

/** The suffix of a directory that autopilot has restored, but has not put in place yet. */
export const RESTORED = ".restored";

/**
 * A file server such as NetApp's shows the earlier states of a volume in this directory at its
 * root. They are read-only, so nobody can move them away.
 */
const VOLUME_SNAPSHOTS = ".snapshot";

/** A reason not to bootstrap, as two clauses for the operator. */
export interface SignOfData {
  readonly finding: string;
  readonly advice: string;
}

/**
 * Returns the first sign of data around a data directory that has no member.
 *
 * @param doesAutopilotRestore whether autopilot itself completes or discards its own restores
 */
export async function maybeSignOfData(
  disk: Disk,
  dataDir: string,
  doesAutopilotRestore: boolean,
): Promise<SignOfData | undefined> {
  const layout = layoutOf(dataDir);

  const unfinished = await maybeUnfinishedRestore(disk, layout, doesAutopilotRestore);
  if (unfinished !== undefined) {
    return {
      finding: `the data directory is empty, but ${unfinished} shows that a restore was interrupted, or is running`,
      advice:
        "If none is running, remove that directory, and run the restore again. To begin an empty cluster, only remove it",
    };
  }

  const nearby = await maybeNearbyMemberDir(disk, layout);
  if (nearby === undefined) return undefined;
  return {
    finding: `the data directory is empty, but ${nearby} has the files of a member`,
    advice:
      'To use them, give --data-dir the directory that contains the directory "member". ' +
      "To go on without them, move them away, or choose a data directory that is neither above nor below them",
  };
}

/**
 * Whether `member.restoring` is the work of `snapshot restore` with a file. That command writes
 * `member` directly into it, while autopilot writes `data/member`.
 */
export function hasUnfinishedFileRestore(disk: Disk, { memberDir }: Layout): Promise<boolean> {
  return exists(disk, layoutOf(memberDir + RESTORING).memberDir);
}

async function maybeUnfinishedRestore(
  disk: Disk,
  layout: Layout,
  doesAutopilotRestore: boolean,
): Promise<string | undefined> {
  const { dataDir, memberDir } = layout;
  if (await exists(disk, dataDir + RESTORING)) return dataDir + RESTORING;
  if (doesAutopilotRestore) {
    return (await hasUnfinishedFileRestore(disk, layout)) ? memberDir + RESTORING : undefined;
  }

  for (const path of [memberDir + RESTORING, memberDir + RESTORED]) {
    if (await exists(disk, path)) return path;
  }
  return undefined;
}

/**
 * Returns a directory with a member's files just above or below the expected path. Directories with
 * a suffix do not count, because autopilot or a person has moved them aside on purpose.
 */
async function maybeNearbyMemberDir(disk: Disk, layout: Layout): Promise<string | undefined> {
  const directories = await memberDirsNear(disk, layout);
  return directories.find(
    (directory) =>
      (directory === layout.dataDir || baseName(directory) === PART_NAMES.member) &&
      !directory.startsWith(`${layout.memberDir}.`) &&
      !directory.startsWith(`${joinPath(layout.dataDir, VOLUME_SNAPSHOTS)}/`),
  );
}

/** The paths are only guessed, so a path that cannot be examined counts as missing. */
async function exists(disk: Disk, path: string): Promise<boolean> {
  try {
    return (await disk.stat(path)) !== undefined;
  } catch (error) {
    if (error instanceof DiskError) return false;
    throw error;
  }
}
