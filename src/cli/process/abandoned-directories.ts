/**
 * Finds and removes the temporary directories of commands that were killed. Such a directory may
 * hold a decrypted backup, so it must not stay. But the directory of a running command must.
 *
 * Beside each directory `walnut-…` lies an owner file `walnut-….owner`, which the command keeps
 * locked. The system releases the lock however the command ends, so an owner file that can be
 * locked belongs to an abandoned directory. Unlike a process ID, a lock means the same in all
 * containers and machines that share the parent directory.
 *
 * Invariant: an owner file is empty until it is locked, and is removed after its directory.
 */
import {
  closeSync,
  lstatSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeSync,
} from "node:fs";
import { basename, join } from "node:path";
import { lockDescriptor } from "../../base/platform/node/files/locks.ts";

const DIRECTORY_PREFIX = "walnut-";
const OWNER_SUFFIX = ".owner";

/**
 * The content of an owner file. A directory is removed only if its owner file has this text, so a
 * user's file that happens to have such a name does no harm.
 */
const OWNER_TEXT = "Walnut removes the folder of this name once its command has ended.\n";

/**
 * Creates and locks the owner file of a new directory, if the directory is named `walnut-…`.
 *
 * @returns a function that removes the owner file. Call it after the directory is removed.
 */
export function markInUse(directory: string): () => void {
  if (!basename(directory).startsWith(DIRECTORY_PREFIX)) return () => undefined;

  const ownerPath = directory + OWNER_SUFFIX;
  let fd: number | undefined;
  const unmark = (): void => {
    if (fd === undefined) return;
    closeSync(fd);
    fd = undefined;
    rmSync(ownerPath, { force: true });
  };

  try {
    fd = openSync(ownerPath, "wx", 0o600);
    const isLocked = lockDescriptor(fd, ownerPath, "database");
    if (isLocked) writeSync(fd, OWNER_TEXT);
  } catch {
    // The command also works without file locks, as on Windows. Its directory then has no owner
    // file, so no other command removes it.
    unmark();
  }
  return unmark;
}

/** Removes this user's abandoned directories in `parent`. It never throws. */
export function removeAbandonedDirectories(parent: string): void {
  for (const name of ownerFilesIn(parent)) {
    try {
      removeIfAbandoned(join(parent, name));
    } catch {
      // Either another command has removed the directory first, or the next command tries again.
    }
  }
}

function ownerFilesIn(parent: string): string[] {
  try {
    return readdirSync(parent).filter(
      (name) => name.startsWith(DIRECTORY_PREFIX) && name.endsWith(OWNER_SUFFIX),
    );
  } catch {
    // A command that needs the parent directory reports that it is unusable.
    return [];
  }
}

function removeIfAbandoned(ownerPath: string): void {
  const stats = lstatSync(ownerPath);
  const mayBeOwnerFile =
    stats.isFile() && stats.uid === process.getuid?.() && stats.size === OWNER_TEXT.length;
  if (!mayBeOwnerFile) return;

  const fd = openSync(ownerPath, "r+");
  try {
    if (readFileSync(fd, "utf8") !== OWNER_TEXT) return;
    const hasOwnerEnded = lockDescriptor(fd, ownerPath, "database");
    if (!hasOwnerEnded) return;

    // In a shared parent, another user may have taken the name of a directory that is gone.
    const directory = ownerPath.slice(0, -OWNER_SUFFIX.length);
    const isOwnDirectory = lstatSync(directory, { throwIfNoEntry: false })?.uid === stats.uid;
    if (isOwnDirectory) rmSync(directory, { recursive: true, force: true });
    rmSync(ownerPath);
  } finally {
    closeSync(fd);
  }
}
