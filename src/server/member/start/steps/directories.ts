/**
 * Creates the directories of a member so that they survive a power loss.
 *
 * The name of a directory is durable only when its parent has been synced. Without that sync, a
 * power loss could delete the directory together with a WAL that has acknowledged writes.
 */
import { DiskError } from "../../../../base/platform/disk-error.ts";
import type { Disk } from "../../../../base/platform/disk.ts";
import { parentPath } from "../../../../base/platform/paths.ts";
import type { Layout } from "../../../../storage/data-directory/layout.ts";
import { MemberError } from "../../errors.ts";

/** Creates the data directory, the directories below it, and the parent of the WAL's directory. */
export async function makeDataDirectories(disk: Disk, layout: Layout): Promise<void> {
  const paths = [layout.dataDir, layout.memberDir, layout.snapDir, parentPath(layout.walDir)];
  for (const path of paths) await makeDirectoryWithParents(disk, path);

  // A first start that crashed may have left directories whose names are not durable yet.
  const parents = new Set(paths.map((path) => parentPath(path)));
  for (const parent of parents) {
    await disk.syncFolder(parent).catch((error: unknown) => {
      // The parent of the data directory may belong to another user. That user has then created the
      // data directory, and is responsible for its name.
      const isDenied = error instanceof DiskError && error.code === "DISK_DENIED";
      if (!isDenied) throw error;
    });
  }
}

/** Makes the name `member` durable. A restore may have been killed before it synced that name. */
export async function syncMemberDirectoryName(disk: Disk, { dataDir }: Layout): Promise<void> {
  await disk.syncFolder(dataDir).catch((error: unknown) => {
    // In a directory that cannot be synced, a restore fails before it creates that name.
    const cannotBeSynced =
      error instanceof DiskError &&
      (error.code === "DISK_DENIED" || error.code === "DISK_UNSUPPORTED");
    if (!cannotBeSynced) throw error;
  });
}

/**
 * Creates a directory and its missing parents, with durable names.
 *
 * @throws MemberError `DATA_DIR_UNUSABLE` if the path exists, but is not a directory
 */
export async function makeDirectoryWithParents(disk: Disk, path: string): Promise<void> {
  const existing = await disk.stat(path);
  if (existing?.kind === "folder") return;
  if (existing !== undefined) {
    throw new MemberError(
      "DATA_DIR_UNUSABLE",
      `${path} is a ${existing.kind}, not a directory: move it away or choose another --data-dir`,
    );
  }

  const parent = parentPath(path);
  const isRoot = parent === path;
  if (!isRoot) await makeDirectoryWithParents(disk, parent);
  await disk.makeFolder(path);
  await disk.syncFolder(parent);
}
