/** Handles the ways in which Windows differs for a member's files. */
import { posix, resolve } from "node:path";
import { DiskError } from "../disk-error.ts";

/**
 * Resolves a path against the working directory. A path that begins with `/` keeps that root on
 * Windows, where Node would put a drive before it, because it may be a path of a disk in memory.
 */
export function absolutePath(path: string): string {
  return path.startsWith("/") ? posix.resolve(path) : resolve(path);
}

/**
 * Checks that this system can hold a data directory. Windows cannot, because Walnut's guarantees
 * rest on syncs of directories, renames of open files, and etcd's Unix locks.
 *
 * @throws DiskError `DISK_UNSUPPORTED` on Windows
 */
export function mustSupportDataDirectories(path: string): void {
  if (process.platform !== "win32") return;
  throw new DiskError(
    "DISK_UNSUPPORTED",
    path,
    `cannot write ${path}: Walnut does not keep a data directory on Windows. Run it in WSL or in a container. ` +
      "walnut/testing, walnut/client and the client commands need no data directory",
  );
}
