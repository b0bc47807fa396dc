/**
 * Writes a set of keys and certificates into a directory.
 *
 * All files are first written and synced under temporary names, and only then renamed. So each file
 * appears complete, and no file appears before all of them are on the disk. The renames are not
 * atomic as a group: after a crash, only the first files of a set may have appeared.
 */
import { mkdir, open, readdir, rename, rm, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { describeError } from "../../base/errors.ts";
import { NodeDisk } from "../../base/platform/node/disk.ts";
import { withRemovalAtExit } from "../../cli/process/temporary-directories.ts";
import { FILES, rejectCommand } from "../../config/cluster-dir/layout.ts";

/** The contents of files by name, in the order in which the files are to appear. */
export type Files = Readonly<Record<string, string>>;

const PRIVATE_DIRECTORY_MODE = 0o700;
const PRIVATE_FILE_MODE = 0o600;
const PUBLIC_FILE_MODE = 0o644;

/**
 * Returns a `.gitignore` that covers a whole directory of keys, so that `git add -A` stages none of
 * them. Returns no file if the directory is not empty, because it may have files that belong in the
 * repository.
 *
 * @throws ClusterDirError
 */
export async function gitIgnoreFor(directory: string): Promise<Files> {
  const names = await namesIn(directory);
  if (names.length > 0) return {};
  return {
    ".gitignore": "# This folder has private keys, which must not get into a repository.\n*\n",
  };
}

/**
 * Returns the names in a directory. The list is empty if the directory does not exist.
 *
 * @throws ClusterDirError
 */
export async function namesIn(directory: string): Promise<string[]> {
  try {
    return await readdir(directory);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    return rejectUnwritable(directory, error);
  }
}

/**
 * Creates a directory that only its owner can read, unless it exists.
 *
 * @throws ClusterDirError
 */
export async function makePrivateDirectory(directory: string): Promise<void> {
  try {
    await mkdir(directory, { recursive: true, mode: PRIVATE_DIRECTORY_MODE });
  } catch (error) {
    rejectUnwritable(directory, error);
  }
}

/**
 * Writes or replaces files, and creates their directory if necessary.
 *
 * Only the owner can read a new file, except for a revocation list. A replaced file keeps its owner
 * and its mode, so that its service can still read it.
 *
 * @param beforeRename runs when the files are known to be writable. If it throws, no file changes.
 * @throws ClusterDirError, or the error of `beforeRename`
 */
export async function writeFiles(
  directory: string,
  files: Readonly<Record<string, string | Uint8Array>>,
  beforeRename?: () => Promise<void>,
): Promise<void> {
  const names = Object.keys(files);
  const temporaryPathOf = (name: string): string => join(directory, `.${name}.tmp`);
  const rejectWrite = (error: unknown): never => rejectUnwritable(directory, error);

  await makePrivateDirectory(directory);
  await withRemovalAtExit(async (removeAtExit) => {
    for (const name of names) removeAtExit(temporaryPathOf(name));
    try {
      // 1. Write and sync all files under their temporary names.
      for (const [name, content] of Object.entries(files)) {
        await writeTemporary(temporaryPathOf(name), join(directory, name), content).catch(
          rejectWrite,
        );
      }

      // 2. Let the caller make its change in the cluster, now that the files can hardly fail.
      await beforeRename?.();

      // 3. Rename the files in order. The parent is synced too, because the directory may be new.
      for (const name of names) {
        await rename(temporaryPathOf(name), join(directory, name)).catch(rejectWrite);
      }
      for (const path of [directory, dirname(directory)]) await new NodeDisk().syncFolder(path);
    } finally {
      await Promise.allSettled(names.map((name) => rm(temporaryPathOf(name), { force: true })));
    }
  });
}

/** Writes and syncs a temporary file, with the owner and the mode that `finalPath` is to have. */
async function writeTemporary(
  temporaryPath: string,
  finalPath: string,
  content: string | Uint8Array,
): Promise<void> {
  // A file whose status cannot be read is treated as new.
  const replacedFile = await stat(finalPath).catch(() => undefined);
  await rm(temporaryPath, { force: true });

  const file = await open(temporaryPath, "wx", PRIVATE_FILE_MODE);
  try {
    await file.writeFile(content);
    if (replacedFile !== undefined) {
      await file.chown(replacedFile.uid, replacedFile.gid);
      await file.chmod(replacedFile.mode);
    } else if (basename(finalPath) === FILES.revoked) {
      // The revocation list is no secret, and a member that cannot read it rejects all clients.
      await file.chmod(PUBLIC_FILE_MODE);
    }
    await file.sync();
  } finally {
    await file.close();
  }
}

function rejectUnwritable(directory: string, error: unknown): never {
  rejectCommand(`the directory ${directory} cannot be written: ${describeError(error)}`);
}
