/**
 * Opens a member's database file so that it does not change while a command such as `walnut export`
 * reads it.
 *
 * The file of a stopped member is read in place. A shared lock keeps a server from opening it
 * meanwhile. A running member holds the lock itself and keeps writing, so its file is duplicated:
 *
 * 1. If the file system supports it, by a copy-on-write clone, which takes no time and no space.
 * 2. Otherwise by a copy (`storage/data-directory/copy.ts`).
 */
import { constants, copyFile } from "node:fs/promises";
import { copyRunningDatabase } from "../../storage/data-directory/copy.ts";
import { dataDirOfDb } from "../../storage/data-directory/layout.ts";
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import { parentPath } from "../../base/platform/paths.ts";
import { ViewError } from "./errors.ts";
import { createTemporaryFile, temporaryPath } from "./temporary-file.ts";

/** Makes a copy-on-write clone of a file. It rejects if the file system cannot do that. */
export type CloneFile = (from: string, to: string) => Promise<void>;

export const cloneFile: CloneFile = (from, to) =>
  copyFile(from, to, constants.COPYFILE_FICLONE_FORCE);

export interface StableFileOptions {
  readonly disk: Disk;
  /** The directory for a clone or a copy. */
  readonly temporaryDirectory: string;
  readonly clone: CloneFile;
  /** Called during a copy, with the bytes copied so far and the size of the file. */
  readonly onProgress?: ((done: number, total: number) => void) | undefined;
}

/** An open file that does not change. */
export interface StableFile {
  /** Close it to release the lock, or to free the copy. */
  readonly file: DiskFile;
  /** Whether a running server has the original open. */
  readonly isInUse: boolean;
}

/**
 * Opens the file itself if no server has it open, and otherwise a clone or a copy of it.
 *
 * @throws ViewError `VIEW_IN_USE` or `VIEW_NO_SPACE`, or DiskError.
 */
export async function openStableFile(
  path: string,
  options: StableFileOptions,
): Promise<StableFile> {
  const original = await options.disk.open(path, "read");
  try {
    if (original.tryLock("database-shared")) return { file: original, isInUse: false };

    const clone = await maybeOpenClone(path, options);
    const file = clone ?? (await copyToTemporaryFile(original, options));
    await original.close();
    return { file, isInUse: true };
  } catch (error) {
    await original.close();
    throw error;
  }
}

/**
 * Clones the file, and opens and unlinks the clone. A clone must be on the same file system as the
 * original. The temporary directory may be on another, so the parent of the data directory is tried
 * next.
 */
async function maybeOpenClone(
  path: string,
  { disk, temporaryDirectory, clone }: StableFileOptions,
): Promise<DiskFile | undefined> {
  const directories = [temporaryDirectory];
  const dataDir = dataDirOfDb(path);
  if (dataDir !== undefined) directories.push(parentPath(dataDir));

  for (const directory of directories) {
    const clonePath = temporaryPath(directory);
    try {
      await clone(path, clonePath);
      return await disk.open(clonePath, "read");
    } catch {
      // The file system cannot clone, or the directory is not writable. A copy can still succeed.
    } finally {
      // The file does not exist if cloning has failed.
      await disk.removeFile(clonePath).catch(() => undefined);
    }
  }
  return undefined;
}

async function copyToTemporaryFile(file: DiskFile, options: StableFileOptions): Promise<DiskFile> {
  const copy = await createTemporaryFile(options.disk, options.temporaryDirectory);
  try {
    const isConsistent = await copyRunningDatabase(file, copy, options.onProgress);
    if (!isConsistent) throw changedTooFastError(file.path);
    return copy;
  } catch (error) {
    await copy.close();
    const isDiskFull = error instanceof DiskError && error.code === "DISK_FULL";
    if (!isDiskFull) throw error;

    const detail =
      `${file.path} is in use by a running server, and ${options.temporaryDirectory} has no space for a copy of ${await file.size()} ` +
      "bytes: set TMPDIR to a directory with enough space";
    throw new ViewError("VIEW_NO_SPACE", detail, { cause: error });
  }
}

/** Returns the error for a running server's `db` that has changed during every attempt to copy it. */
export function changedTooFastError(path: string): ViewError {
  return new ViewError(
    "VIEW_IN_USE",
    `${path} is in use by a running server, which changes it faster than it can be copied: use the server's client URL ` +
      "instead of the directory, for example --endpoints http://127.0.0.1:2379",
  );
}
