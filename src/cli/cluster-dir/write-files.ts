/**
 * Writes keys and certificates. Each file appears complete, and none appears before all are on the
 * disk.
 */
import { mkdir, open, readdir, rename, rm, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { describeError } from "../../base/errors.ts";
import { NodeDisk } from "../../base/platform/node/disk.ts";
import { withRemovalAtExit } from "../process/temporary-directories.ts";
import { FILES, refuse } from "./layout.ts";

/** Contents by name, in the order in which the files appear. */
export type Files = Readonly<Record<string, string>>;

/**
 * The file with which git ignores a whole folder of keys, so that `git add -A` stages none. A
 * folder that is not empty gets none, because it may have files that belong into the repository.
 *
 * @throws ClusterDirError
 */
export async function gitIgnoreFor(folder: string): Promise<Files> {
  if ((await namesIn(folder)).length > 0) return {};
  return {
    ".gitignore": "# This folder has private keys, which must not get into a repository.\n*\n",
  };
}

/** The names in a folder; none if it does not exist. @throws ClusterDirError */
export function namesIn(folder: string): Promise<string[]> {
  return readdir(folder).catch((error: NodeJS.ErrnoException) =>
    error.code === "ENOENT" ? [] : fail(folder, error),
  );
}

/** Creates a folder that only its owner can read, unless it exists. @throws ClusterDirError */
export async function makeFolder(folder: string): Promise<void> {
  await mkdir(folder, { recursive: true, mode: 0o700 }).catch((error: unknown) =>
    fail(folder, error),
  );
}

/**
 * Only the owner can read a new file or folder, except for a revocation list. A replaced file keeps
 * its owner and its mode, so that its service can still read it.
 *
 * @param prepare runs when the files are known to be writable. If it throws, no file is changed.
 * @throws ClusterDirError, or the error of `prepare`
 */
export async function writeFiles(
  folder: string,
  files: Readonly<Record<string, string | Uint8Array>>,
  prepare?: () => Promise<void>,
): Promise<void> {
  const temporary = (name: string): string => join(folder, `.${name}.tmp`);
  const failed = (error: unknown): never => fail(folder, error);
  await makeFolder(folder);
  await withRemovalAtExit(async (removeAtExit) => {
    for (const name of Object.keys(files)) removeAtExit(temporary(name));
    try {
      for (const [name, text] of Object.entries(files)) {
        await stage(temporary(name), join(folder, name), text).catch(failed);
      }
      await prepare?.();
      for (const name of Object.keys(files)) {
        await rename(temporary(name), join(folder, name)).catch(failed);
      }
      for (const each of [folder, dirname(folder)]) await new NodeDisk().syncFolder(each);
    } finally {
      await Promise.allSettled(
        Object.keys(files).map((name) => rm(temporary(name), { force: true })),
      );
    }
  });
}

async function stage(temporary: string, path: string, text: string | Uint8Array): Promise<void> {
  const replaced = await stat(path).catch(() => undefined);
  await rm(temporary, { force: true });
  const file = await open(temporary, "wx", 0o600);
  try {
    await file.writeFile(text);
    if (replaced !== undefined) {
      await file.chown(replaced.uid, replaced.gid);
      await file.chmod(replaced.mode);
    } else if (basename(path) === FILES.revoked) {
      // It is no secret, and a member that cannot read it rejects all clients.
      await file.chmod(0o644);
    }
    await file.sync();
  } finally {
    await file.close();
  }
}

function fail(folder: string, error: unknown): never {
  return refuse(`the folder ${folder} cannot be written: ${describeError(error)}`);
}
