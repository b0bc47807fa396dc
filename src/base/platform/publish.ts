/**
 * Creates files and directories atomically, so that after a crash they are either complete or
 * absent.
 *
 * A file is written under a temporary name, synced and renamed, and then its directory is synced.
 * Every file that Walnut relies on after a crash gets its name in this way.
 */
import { utf8FromText } from "../binary/text.ts";
import type { Disk, DiskFile, LockKind } from "./disk.ts";
import { DiskError, type DiskErrorCode } from "./disk-error.ts";
import { parentPath } from "./paths.ts";

/**
 * Creates or replaces the file `final` atomically and durably. If a step up to the rename fails,
 * the temporary file is removed where the disk still allows it, and the step's error is thrown.
 *
 * @param temporary a path in the same directory. A crash may leave a file there, which the caller
 *   should remove at startup.
 * @param write writes the contents to the temporary file. It need not sync them.
 */
export async function publishFile(
  disk: Disk,
  temporary: string,
  final: string,
  write: (file: DiskFile) => Promise<void>,
): Promise<void> {
  const file = await disk.open(temporary, "replace");
  try {
    try {
      await write(file);
      await file.sync();
    } finally {
      await file.close();
    }
    await disk.rename(temporary, final);
  } catch (error) {
    // A failure of the cleanup must not hide the original error.
    await disk.removeFile(temporary).catch(() => undefined);
    throw error;
  }
  await disk.syncFolder(parentPath(final));
}

/**
 * Opens and locks a temporary file, which it creates if necessary. The file may be left over from a
 * crash, or another process may be trying to create the same file.
 *
 * That process may have finished, and renamed the opened file, before the lock is taken. So before
 * its first write, the caller must check that the final name is still free.
 *
 * @returns undefined if another process holds the lock, or has renamed the file before it could be
 *   opened
 */
export async function claimFile(
  disk: Disk,
  path: string,
  kind: LockKind,
): Promise<DiskFile | undefined> {
  let file: DiskFile | undefined;
  try {
    file = await disk.open(path, "create");
  } catch (error) {
    if (!hasCode(error, "DISK_EXISTS")) throw error;
    file = await disk.open(path, "write").catch((openError: Error) => {
      const wasRenamed = hasCode(openError, "DISK_NOT_FOUND");
      return wasRenamed ? undefined : Promise.reject(openError);
    });
  }

  if (file?.tryLock(kind) === true) return file;
  await file?.close();
  return undefined;
}

/**
 * Renames a directory in which the caller holds locked files, and keeps the locks if possible.
 *
 * Some file systems deny the rename while any process has a file in the directory open: SMB shares,
 * and Windows directories in WSL or a container. Only after such a denial are the files closed, and
 * the rename repeated. The locks are then not needed: if another process opens a file in the
 * directory meanwhile, the same rule denies the second rename.
 */
export async function renameLockedDirectory<Result>(
  rename: () => Promise<Result>,
  closeFiles: () => Promise<void>,
): Promise<Result> {
  try {
    return await rename();
  } catch (error) {
    if (!hasCode(error, "DISK_DENIED")) throw error;
    await closeFiles();
    return rename();
  }
}

function hasCode(error: unknown, code: DiskErrorCode): boolean {
  return error instanceof DiskError && error.code === code;
}

/**
 * Replaces a JSON file atomically and durably.
 *
 * @throws DiskError
 */
export function writeJson(disk: Disk, path: string, value: object): Promise<void> {
  return publishFile(disk, `${path}.tmp`, path, (file) =>
    file.write([utf8FromText(`${JSON.stringify(value)}\n`)], 0),
  );
}
