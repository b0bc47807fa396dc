/**
 * The real disk, based on `node:fs`. This file has the operations on paths, and `files/file.ts` has
 * those on open files. They run in libuv's thread pool, so that a slow disk does not block the
 * event loop.
 */
import * as fs from "node:fs";
import { constants } from "node:fs";
import type { Disk, DiskEntry, DiskFile, DiskSpace, Ownership, OpenMode } from "../disk.ts";
import { diskErrorOf, type DiskError } from "../disk-error.ts";
import { diskSpaceOf } from "./files/disk-space.ts";
import { NodeFile, UnsyncedFile } from "./files/file.ts";
import { callFs, systemCodeOf } from "./files/fs-calls.ts";
import { maybeMountOf } from "./mounts.ts";

const OPEN_FLAGS: Readonly<Record<OpenMode, number>> = {
  read: constants.O_RDONLY,
  write: constants.O_RDWR,
  create: constants.O_RDWR | constants.O_CREAT | constants.O_EXCL,
  replace: constants.O_RDWR | constants.O_CREAT | constants.O_TRUNC,
};
const FILE_MODE = 0o600;
const DIRECTORY_MODE = 0o700;

/** The file system of this machine. */
export class NodeDisk implements Disk {
  async open(path: string, mode: OpenMode): Promise<DiskFile> {
    const fd = await callFs<number>("open", path, (done) =>
      fs.open(path, OPEN_FLAGS[mode], FILE_MODE, done),
    );
    // The system can open a directory for reading, but no caller wants that. The synchronous check
    // takes a microsecond, because the inode is in memory.
    if (mode === "read" && fs.fstatSync(fd).isDirectory()) {
      fs.closeSync(fd);
      throw diskErrorOf("EISDIR", "open", path);
    }
    return this.fileOf(path, fd, mode !== "read");
  }

  /** Wraps an open descriptor. A subclass overrides this to return its own kind of file. */
  protected fileOf(path: string, fd: number, writable: boolean): DiskFile {
    return new NodeFile(path, fd, writable);
  }

  async list(path: string): Promise<DiskEntry[]> {
    const entries = await callFs<fs.Dirent[]>("readdir", path, (done) =>
      fs.readdir(path, { withFileTypes: true }, done),
    );
    return entries
      .map((entry): DiskEntry => ({ name: entry.name, kind: entryKindOf(entry) }))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  async stat(path: string): Promise<{ kind: DiskEntry["kind"]; size: number } | undefined> {
    try {
      const stats = await callFs<fs.Stats>("stat", path, (done) => fs.stat(path, done));
      if (stats.isFile()) return { kind: "file", size: stats.size };
      if (stats.isDirectory()) return { kind: "folder", size: 0 };
      return { kind: "other", size: stats.size };
    } catch (error) {
      const code = systemCodeOf(error as DiskError);
      if (code === "ENOENT" || code === "ENOTDIR") return undefined;
      throw error;
    }
  }

  async space(path: string): Promise<DiskSpace> {
    const stats = await callFs<fs.StatsFs | undefined>("statfs", path, (done) =>
      fs.statfs(path, (error, result) => {
        // A file system that does not implement `statfs` counts as unlimited.
        if (error?.code === "ENOSYS") done(null);
        else done(error, result);
      }),
    );
    return diskSpaceOf(stats ?? {});
  }

  async ownership(path: string): Promise<Ownership> {
    const { uid, gid, mode } = await callFs<fs.Stats>("stat", path, (done) => fs.stat(path, done));
    return { uid, gid, mode: mode & 0o777 };
  }

  async isMountPoint(path: string): Promise<boolean> {
    try {
      const realPath = await fs.promises.realpath(path);
      const mountTable = await fs.promises.readFile("/proc/self/mountinfo", "utf8");
      return maybeMountOf(mountTable, realPath)?.point === realPath;
    } catch {
      // The path does not exist, or this system has no such table.
      return false;
    }
  }

  async makeFolder(path: string): Promise<boolean> {
    try {
      await callFs<void>("mkdir", path, (done) =>
        fs.mkdir(path, { mode: DIRECTORY_MODE }, (error) => done(error)),
      );
      return true;
    } catch (error) {
      if (systemCodeOf(error as DiskError) !== "EEXIST") throw error;
      if ((await this.stat(path))?.kind === "folder") return false;
      throw error;
    }
  }

  async rename(from: string, to: string): Promise<void> {
    await callFs<void>(`rename to ${to}`, from, (done) => fs.rename(from, to, done));
  }

  async removeFile(path: string): Promise<void> {
    await callFs<void>("unlink", path, (done) => fs.unlink(path, done));
  }

  async removeTree(path: string): Promise<void> {
    try {
      await callFs<void>("removal", path, (done) =>
        fs.rm(path, { recursive: true, force: true }, done),
      );
    } catch (error) {
      // A path that does not exist needs no removal.
      if ((error as DiskError).code !== "DISK_NOT_FOUND") throw error;
    }
  }

  async syncFolder(path: string): Promise<void> {
    // Node cannot sync a directory on Windows.
    if (process.platform === "win32") return;
    const fd = await callFs<number>("open", path, (done) =>
      fs.open(path, constants.O_RDONLY | constants.O_DIRECTORY, done),
    );
    try {
      await callFs<void>("fsync of the directory", path, (done) => fs.fsync(fd, done));
    } finally {
      await callFs<void>("close", path, (done) => fs.close(fd, done));
    }
  }
}

/**
 * A disk that never syncs (`--unsafe-no-fsync`). Written data survives the end of the process, but
 * not a power failure.
 */
export class UnsyncedDisk extends NodeDisk {
  protected override fileOf(path: string, fd: number, writable: boolean): DiskFile {
    return new UnsyncedFile(path, fd, writable);
  }

  override syncFolder(): Promise<void> {
    return Promise.resolve();
  }
}

function entryKindOf(entry: fs.Dirent): DiskEntry["kind"] {
  if (entry.isFile()) return "file";
  return entry.isDirectory() ? "folder" : "other";
}
