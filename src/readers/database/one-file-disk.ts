/**
 * An adapter that passes an open file to code that expects a path and a `Disk`, which is Walnut's
 * interface to the file system. Commands that read a temporary copy of a database need it, because
 * the copy is unlinked and has no path. For other files, it avoids opening them a second time.
 */
import { BorrowedFile } from "../../base/platform/borrowed-file.ts";
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import { diskErrorOf } from "../../base/platform/disk-error.ts";

/**
 * Returns a read-only disk on which every path opens `file`. The caller keeps ownership of the
 * file: code that uses the disk can neither lock nor close it.
 */
export function oneFileDisk(file: DiskFile): Disk {
  const reject = (path: string): Promise<never> =>
    Promise.reject(diskErrorOf("EROFS", "write", path));
  return {
    open: (path, mode) =>
      mode === "read" ? Promise.resolve(new BorrowedFile(file)) : reject(path),
    stat: async () => ({ kind: "file", size: await file.size() }),
    list: () => Promise.resolve([]),
    makeFolder: reject,
    rename: reject,
    removeFile: reject,
    removeTree: reject,
    syncFolder: reject,
  };
}

/** Returns a disk that has `file` at `path`, beside all files of `disk`. */
export function diskWithFile(disk: Disk, path: string, file: DiskFile): Disk {
  const fileDisk = oneFileDisk(file);
  const diskOf = (wanted: string): Disk => (wanted === path ? fileDisk : disk);
  return {
    open: (wanted, mode) => diskOf(wanted).open(wanted, mode),
    stat: (wanted) => diskOf(wanted).stat(wanted),
    list: (wanted) => disk.list(wanted),
    makeFolder: (wanted) => disk.makeFolder(wanted),
    rename: (from, to) => disk.rename(from, to),
    removeFile: (wanted) => disk.removeFile(wanted),
    removeTree: (wanted) => disk.removeTree(wanted),
    syncFolder: (wanted) => disk.syncFolder(wanted),
  };
}
