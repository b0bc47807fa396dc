/**
 * Finds and removes the temporary folders of commands that were killed. They may hold a decrypted
 * backup.
 *
 * Beside each folder `walnut-…` lies a file `walnut-….owner`, which its command keeps locked. The
 * system releases the lock however the command ends. Unlike a process ID, the lock also means the
 * same in all containers and machines that share the directory.
 *
 * Invariant: an owner file is empty until it is locked, and is removed after its folder.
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
import { lockDescriptor } from "../base/platform/node/files/locks.ts";

const FOLDER_PREFIX = "walnut-";
const OWNER_SUFFIX = ".owner";
/** The content of an owner file. It keeps a person's file of such a name from costing a folder. */
const OWNER_TEXT = "Walnut removes the folder of this name once its command has ended.\n";

/** Marks a new folder as in use. @returns a function to call once the folder is removed */
export function markInUse(folder: string): () => void {
  if (!basename(folder).startsWith(FOLDER_PREFIX)) return () => undefined;
  const ownerPath = folder + OWNER_SUFFIX;
  let fd: number | undefined;
  const unmark = (): void => {
    if (fd === undefined) return;
    closeSync(fd);
    fd = undefined;
    rmSync(ownerPath, { force: true });
  };
  try {
    fd = openSync(ownerPath, "wx", 0o600);
    if (lockDescriptor(fd, ownerPath, "database")) writeSync(fd, OWNER_TEXT);
  } catch {
    // Without file locks, as on Windows, the command still works. Nobody else removes its folder.
    unmark();
  }
  return unmark;
}

/** Removes this user's abandoned folders in a directory. It never fails. */
export function removeAbandonedFolders(directory: string): void {
  for (const name of ownerFilesIn(directory)) {
    try {
      removeIfAbandoned(join(directory, name));
    } catch {
      // Another command was faster, or the next one tries again.
    }
  }
}

function ownerFilesIn(directory: string): string[] {
  try {
    return readdirSync(directory).filter(
      (name) => name.startsWith(FOLDER_PREFIX) && name.endsWith(OWNER_SUFFIX),
    );
  } catch {
    // A command that needs the directory reports that it is unusable.
    return [];
  }
}

function removeIfAbandoned(ownerPath: string): void {
  const owner = lstatSync(ownerPath);
  if (!owner.isFile() || owner.uid !== process.getuid?.() || owner.size !== OWNER_TEXT.length) {
    return;
  }
  const fd = openSync(ownerPath, "r+");
  try {
    if (readFileSync(fd, "utf8") !== OWNER_TEXT) return;
    if (!lockDescriptor(fd, ownerPath, "database")) return;
    const folder = ownerPath.slice(0, -OWNER_SUFFIX.length);
    // In a shared directory, another user may have taken the name of a folder that is gone.
    const isOwnFolder = lstatSync(folder, { throwIfNoEntry: false })?.uid === owner.uid;
    if (isOwnFolder) rmSync(folder, { recursive: true, force: true });
    rmSync(ownerPath);
  } finally {
    closeSync(fd);
  }
}
