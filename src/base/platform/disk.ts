/**
 * The interface to the disk. `platform/node` has the real implementation, `platform/memory` keeps
 * the files in memory, and `sim/` simulates power failures.
 *
 * A caller may rely on the following, and on nothing more:
 *
 * - Once a write has resolved, later reads see it. It is durable only after a sync of the same file
 *   has resolved. `DiskFile.writeDurably` includes that sync for its own bytes.
 * - `DiskFile.sync` makes a file's contents and size durable, but not its name. `Disk.syncFolder`
 *   makes the names in a directory durable.
 * - Unsynced writes may reach the disk in any order, in part, torn at 512 bytes, or not at all.
 * - After a failed sync, the file's unsynced bytes are in doubt for good: a later sync may succeed
 *   without writing them. The caller must stop using the file.
 *
 * Paths are absolute. Every failure is a `DiskError` with the path.
 */

/** An entry of a directory. */
export interface DiskEntry {
  readonly name: string;
  readonly kind: "file" | "folder" | "other";
}

/**
 * How a file is opened.
 *
 * - `read` opens an existing file for reading.
 * - `write` opens an existing file for reading and writing.
 * - `create` creates a file, and fails if it exists.
 * - `replace` creates a file, or truncates it if it exists.
 *
 * New files have mode 0600, as in etcd.
 */
export type OpenMode = "read" | "write" | "create" | "replace";

/**
 * The kinds of file locks, which are the same as etcd's. Locking never waits.
 *
 * - `segment` is an exclusive OFD record lock on the whole file (`F_OFD_SETLK`), as on a WAL
 *   segment.
 * - `database` is an exclusive `flock`, as bbolt takes on `db`.
 * - `database-shared` is a shared `flock`, as bbolt takes when it opens a file read-only.
 */
export type LockKind = "segment" | "database" | "database-shared";

/** The interface to the disk. An implementation need not have the optional methods. */
export interface Disk {
  open(path: string, mode: OpenMode): Promise<DiskFile>;
  /** Returns the entries of a directory, sorted by name. */
  list(path: string): Promise<DiskEntry[]>;
  /** Returns the kind and size of what is at a path, or undefined if nothing is there. */
  stat(
    path: string,
  ): Promise<{ readonly kind: DiskEntry["kind"]; readonly size: number } | undefined>;
  /**
   * Creates a directory with mode 0700. Its parent must exist. Returns false if the directory
   * already existed.
   */
  makeFolder(path: string): Promise<boolean>;
  /** Renames a file or a directory. It replaces `to` if that is a file or an empty directory. */
  rename(from: string, to: string): Promise<void>;
  removeFile(path: string): Promise<void>;
  /** Removes a directory with all its contents. A missing path is no error. */
  removeTree(path: string): Promise<void>;
  /** Makes the names in a directory durable. */
  syncFolder(path: string): Promise<void>;
  /** Returns the free space that users other than root have on the file system of a path. */
  space?(path: string): Promise<DiskSpace>;
  /** Returns the owner and mode of a path, following symbolic links. */
  ownership?(path: string): Promise<Ownership>;
  /**
   * Returns whether something is mounted at a path, which then cannot be renamed. Returns false if
   * that is unknown.
   */
  isMountPoint?(path: string): Promise<boolean>;
}

/** The free space of a file system. */
export interface DiskSpace {
  readonly freeBytes: number;
  /** False if the file system has no inode left. */
  readonly canCreateFiles: boolean;
}

/** The owner of a file, and its permission bits. */
export interface Ownership {
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
}

/**
 * An open file. Offsets and sizes are in bytes, and failures are `DiskError`s. An implementation
 * need not have the optional methods.
 */
export interface DiskFile {
  readonly path: string;
  size(): Promise<number>;
  /**
   * Fills `into` with the file's bytes from `offset` on. Returns the number of bytes read, which is
   * less than the length of `into` only at the end of the file.
   */
  read(into: Uint8Array, offset: number): Promise<number>;
  /**
   * Like `read`, but blocks the thread. It is meant for pages that are probably in the system's
   * cache.
   */
  readNow(into: Uint8Array, offset: number): number;
  /**
   * Like `readNow`, but never waits for the disk: the read ends at the first byte that the system
   * has not cached. Returns undefined, without an effect, if the system offers no such read.
   */
  readCached?(into: Uint8Array, offset: number): number | undefined;
  /**
   * Writes all chunks consecutively from `offset` on, or fails. The chunks must not change until
   * the promise resolves.
   */
  write(chunks: readonly Uint8Array[], offset: number): Promise<void>;
  /**
   * Combines `write` and `datasync`, for the WAL's hot path. The bytes are durable when the promise
   * resolves. If the file's size must be durable too, write only within that size.
   *
   * @param zerosEnd allows a faster write. Pass it only if the file contains only zeros from
   *   `offset` to `zerosEnd`, and no other write is in progress.
   */
  writeDurably(chunks: readonly Uint8Array[], offset: number, zerosEnd?: number): Promise<void>;
  /** Syncs the contents, and the size if it has changed (fdatasync). */
  datasync(): Promise<void>;
  /** Syncs the contents and all metadata (fsync). */
  sync(): Promise<void>;
  truncate(size: number): Promise<void>;
  /**
   * Extends the file to `size`, and allocates disk space for all of it. The new part reads as
   * zeros. Returns false, without an effect, if the system cannot allocate space in advance.
   */
  allocate?(size: number): Promise<boolean>;
  /**
   * Returns an offset, at least `from`, after which the file has no written data, so that the rest
   * of it reads as zeros. Returns undefined if that is unknown.
   */
  endOfData?(from: number): number | undefined;
  /**
   * Tries to lock the file. Returns false if another open file, in this or another process, holds a
   * conflicting lock.
   */
  tryLock(kind: LockKind): boolean;
  unlock(): void;
  /** Closes the file and releases its lock. Further calls have no effect. */
  close(): Promise<void>;
}
