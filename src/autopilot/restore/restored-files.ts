/**
 * Moves the files of a restore by autopilot (`restorer.ts`) into place, so that a crash at any step
 * leaves a usable directory. They are prepared inside the data directory, because that is often a
 * mount point.
 *
 * ```text
 * beginRestored                       keepRestored            installRestored
 * DIR/member.restoring/data/member →  DIR/member.restored  →  DIR/member
 * WAL_DIR.restored                                         →  WAL_DIR   (only with --wal-dir)
 * ```
 *
 * Invariant: `member.restored` exists only once the restore is final: the restored cluster has
 * taken over the right to write the backup, or a person has supplied the files
 * (`restore-receiver.ts`). From then on, `installRestored` completes the restore. Before that, it
 * discards the files.
 */
import type { Disk } from "../../base/platform/disk.ts";
import { joinPath, parentPath } from "../../base/platform/paths.ts";
import { type Layout, layoutOf } from "../../storage/data-directory/layout.ts";
import {
  hasUnfinishedFileRestore,
  RESTORED,
  RESTORING,
} from "../../storage/data-directory/signs-of-data.ts";
import type { RestoreOrder } from "../../backup/service/contract.ts";
import { makeDirectoryWithParents } from "../../server/member/start/steps/directories.ts";
import { listDirectoriesAside, nextSuffix, setAside } from "../set-aside.ts";

/** Whether the member has a `--wal-dir`. */
export function hasSeparateLog({ dataDir, walDir }: Layout): boolean {
  return walDir !== layoutOf(dataDir).walDir;
}

function stagedDataDir({ memberDir }: Layout): string {
  return joinPath(memberDir + RESTORING, "data");
}

/** Removes what an earlier restore has left, and returns the paths for the files of a new restore. */
export async function beginRestored(
  disk: Disk,
  layout: Layout,
): Promise<Pick<RestoreOrder, "dataDir" | "walDir">> {
  await discardRestored(disk, layout);
  await makeDirectoryWithParents(disk, layout.memberDir + RESTORING);
  return {
    dataDir: stagedDataDir(layout),
    walDir: hasSeparateLog(layout) ? layout.walDir + RESTORED : undefined,
  };
}

/** Removes the files of a restore that was not completed. The backup has all that is in them. */
export async function discardRestored(disk: Disk, layout: Layout): Promise<void> {
  const stagedWalDirs = hasSeparateLog(layout)
    ? [layout.walDir + RESTORED, layout.walDir + RESTORED + RESTORING]
    : [];
  // `member.restored` can be left over if the member was started without its backup, because such a
  // start ignores it. Delete it, or it would be installed later, when `member` is moved aside.
  if ((await disk.stat(layout.memberDir + RESTORED)) !== undefined) {
    await disk.removeTree(layout.memberDir + RESTORED);
    await disk.syncFolder(layout.dataDir);
  }

  for (const path of [layout.memberDir + RESTORING, ...stagedWalDirs]) {
    if ((await disk.stat(path)) === undefined) continue;
    // A person's restore may still run. If it was killed, it must keep the member from starting empty.
    const isOfPerson =
      path === layout.memberDir + RESTORING && (await hasUnfinishedFileRestore(disk, layout));
    if (isOfPerson) continue;
    // The process that installed the files may have been killed before its sync.
    await disk.syncFolder(parentPath(path));
    await disk.removeTree(path);
  }
}

/**
 * Commits the restore, so that the next start uses its files. Call it only for a member whose own
 * files, if it has any, were never used. Those files are moved aside.
 */
export async function keepRestored(disk: Disk, layout: Layout, wallNow: number): Promise<void> {
  if ((await disk.stat(layout.memberDir)) !== undefined) {
    await setAside(
      disk,
      layout,
      nextSuffix("unused", wallNow, await listDirectoriesAside(disk, layout)),
    );
  }
  await disk.rename(layoutOf(stagedDataDir(layout)).memberDir, layout.memberDir + RESTORED);
  await disk.syncFolder(layout.dataDir);
}

/**
 * Completes a restore that was committed, unless the member has a `member` directory by now. It
 * discards the files of any other restore. Call it at each start, before anything else reads the
 * directory.
 */
export async function installRestored(disk: Disk, layout: Layout): Promise<void> {
  const { dataDir, memberDir, walDir } = layout;
  const mustInstall =
    (await disk.stat(memberDir + RESTORED)) !== undefined &&
    (await disk.stat(memberDir)) === undefined;
  if (mustInstall) {
    // The process that ran `keepRestored` may have been killed before its sync.
    await disk.syncFolder(dataDir);

    // Move the WAL first, because the rename of `member.restored` marks the restore as complete.
    if (hasSeparateLog(layout)) {
      if ((await disk.stat(walDir + RESTORED)) !== undefined) {
        await disk.rename(walDir + RESTORED, walDir);
      }
      await disk.syncFolder(parentPath(walDir));
    }
    await disk.rename(memberDir + RESTORED, memberDir);
    await disk.syncFolder(dataDir);
  }
  await discardRestored(disk, layout);
}
