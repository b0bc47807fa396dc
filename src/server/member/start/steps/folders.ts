/** Creates the folders of a data directory so that they survive a power loss. */
import { parentPath, DiskError, type Disk } from "../../../../base/platform/index.js";
import type { Layout } from "../../../../storage/data-directory/index.js";
import { MemberError } from "../../errors.js";

/** Creates the folders with durable names, from the data directory down. */
export async function makeFolders(disk: Disk, layout: Layout): Promise<void> {
  const folders = [layout.dataDir, layout.memberDir, layout.snapDir, parentPath(layout.walDir)];
  for (const folder of folders) await makeFolderWithParents(disk, folder);
  // Folders left by a first start that crashed may not have durable names: a power loss would delete them with their content.
  for (const parent of new Set(folders.map((folder) => parentPath(folder)))) await syncUnlessDenied(disk, parent);
}

/** A folder may belong to another user, who created what it contains and is responsible for the names. */
export async function syncUnlessDenied(disk: Disk, folder: string): Promise<void> {
  await disk.syncFolder(folder).catch((error: unknown) => {
    if (!(error instanceof DiskError) || error.code !== "DISK_DENIED") throw error;
  });
}

/** Creates a folder and its missing parents, with durable names. @throws MemberError `DATA_DIR_UNUSABLE` if the path is not a folder */
export async function makeFolderWithParents(disk: Disk, folder: string): Promise<void> {
  const found = await disk.stat(folder);
  if (found?.kind === "folder") return;
  if (found !== undefined) {
    throw new MemberError(
      "DATA_DIR_UNUSABLE",
      `${folder} is a ${found.kind}, not a folder: move it away or choose another --data-dir`,
    );
  }
  const parent = parentPath(folder);
  if (parent !== folder) await makeFolderWithParents(disk, parent);
  await disk.makeFolder(folder);
  await disk.syncFolder(parent);
}
