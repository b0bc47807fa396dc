/**
 * The interface to the disk. `platform/node` has the real implementation; `sim/` has one that simulates power failures.
 *
 * Guarantees on which all callers may rely:
 * - a write that resolved is visible to later reads, and is durable only after a sync of the same file resolved;
 * - `DiskFile.sync` makes the file's contents and size durable, not its name; `Disk.syncFolder` makes names durable;
 * - unsynced writes may reach the disk in any order, in part, torn at 512 bytes, or not at all;
 * - after a failed sync the file's unsynced bytes are permanently in doubt, and a later sync may succeed without writing them:
 *   stop using the file.
 *
 * Paths are absolute. Every failure is a `DiskError` with the path.
 */
import { CodedError } from "../errors.js";

/**
 * `DISK_NOT_FOUND` ENOENT/ENOTDIR, `DISK_EXISTS` EEXIST/ENOTEMPTY/EISDIR, `DISK_FULL` ENOSPC/EDQUOT, `DISK_DENIED` EACCES/EPERM,
 * `DISK_READ_ONLY` EROFS, `DISK_DESCRIPTORS` EMFILE/ENFILE, `DISK_LOCKED` another process holds the lock,
 * `DISK_UNSUPPORTED` a mount point, a feature that the file system lacks, or a data directory on Windows, `DISK_IO` anything else.
 */
export type DiskErrorCode =
  | "DISK_NOT_FOUND"
  | "DISK_EXISTS"
  | "DISK_FULL"
  | "DISK_DENIED"
  | "DISK_READ_ONLY"
  | "DISK_DESCRIPTORS"
  | "DISK_LOCKED"
  | "DISK_UNSUPPORTED"
  | "DISK_IO";

/** A failed disk operation, with a stable `code` and the path. */
export class DiskError extends CodedError<DiskErrorCode> {
  override readonly name = "DiskError";
  readonly path: string;

  constructor(code: DiskErrorCode, path: string, detail: string, options?: ErrorOptions) {
    super(code, detail, options);
    this.path = path;
  }
}

const CODES_BY_SYSTEM_CODE: Readonly<Record<string, DiskErrorCode>> = {
  ENOENT: "DISK_NOT_FOUND",
  ENOTDIR: "DISK_NOT_FOUND",
  EEXIST: "DISK_EXISTS",
  ENOTEMPTY: "DISK_EXISTS",
  EISDIR: "DISK_EXISTS",
  ENOSPC: "DISK_FULL",
  EDQUOT: "DISK_FULL",
  EACCES: "DISK_DENIED",
  EPERM: "DISK_DENIED",
  EROFS: "DISK_READ_ONLY",
  EMFILE: "DISK_DESCRIPTORS",
  ENFILE: "DISK_DESCRIPTORS",
  ENOSYS: "DISK_UNSUPPORTED",
  ENOTSUP: "DISK_UNSUPPORTED",
  EOPNOTSUPP: "DISK_UNSUPPORTED",
};

/** What the user can do about each error. */
const ADVICE: Readonly<Record<DiskErrorCode, string>> = {
  DISK_NOT_FOUND: "no such file or folder",
  DISK_EXISTS: "it already exists, or it is a folder that is not empty",
  DISK_FULL: "no space left on the disk; free some and start again",
  DISK_DENIED: "permission denied; check the owner and mode of the path and of its parent folders",
  DISK_READ_ONLY: "the file system is mounted read-only",
  DISK_DESCRIPTORS: "no file descriptors left; raise the limit of open files (ulimit -n)",
  DISK_LOCKED: "another process holds the lock",
  DISK_UNSUPPORTED: "the file system does not support this operation; use a local one, such as ext4 or XFS",
  DISK_IO: "the disk or the file system failed; check the system log (dmesg)",
};

/** Errors that mean a limit of the file system only for some operations, by the operation's first word. */
function maybeLimitation(systemCode: string, operation: string): string | undefined {
  const kind = operation.split(" ")[0];
  if (kind === "lock" && ["ENOLCK", "EINVAL", "ENOSYS", "ENOTSUP", "EOPNOTSUPP"].includes(systemCode))
    return "the file system has no file locks; use a local one, such as ext4 or XFS, or enable the locks of NFS";
  if ((kind === "fsync" || kind === "fdatasync") && systemCode === "EINVAL") return ADVICE.DISK_UNSUPPORTED;
  if (kind === "rename" && (systemCode === "EBUSY" || systemCode === "EXDEV"))
    return "a mount point cannot be renamed or replaced, and nothing can be renamed across mounts; use a folder inside the mounted volume";
  return undefined;
}

/**
 * Creates the error for a failed system call.
 *
 * @param systemCode the name of the errno, such as `ENOSPC`
 * @param operation the failed operation, as a noun: `open`, `fdatasync`
 */
export function diskErrorOf(systemCode: string, operation: string, path: string, cause?: unknown): DiskError {
  const limitation = maybeLimitation(systemCode, operation);
  const code = limitation === undefined ? (CODES_BY_SYSTEM_CODE[systemCode] ?? "DISK_IO") : "DISK_UNSUPPORTED";
  const options = cause === undefined ? undefined : { cause };
  return new DiskError(
    code,
    path,
    `${operation} of ${path} failed with ${systemCode}: ${limitation ?? ADVICE[code]}`,
    options,
  );
}

/** An entry of a folder. */
export interface DiskEntry {
  readonly name: string;
  readonly kind: "file" | "folder" | "other";
}

/**
 * How a file is opened: `read` and `write` (for reading and writing) require an existing file; `create` requires that it does not
 * exist; `replace` creates or truncates it. New files have mode 0600, as in etcd.
 */
export type OpenMode = "read" | "write" | "create" | "replace";

/**
 * The same locks as in real etcd; locking never waits. `segment` is an exclusive OFD record lock on the whole file
 * (`F_OFD_SETLK`), `database` an exclusive `flock`, `database-shared` a shared one (bbolt's read-only open).
 */
export type LockKind = "segment" | "database" | "database-shared";

export interface Disk {
  open(path: string, mode: OpenMode): Promise<DiskFile>;
  /** The entries of a folder, sorted by name. */
  list(path: string): Promise<DiskEntry[]>;
  stat(path: string): Promise<{ readonly kind: DiskEntry["kind"]; readonly size: number } | undefined>;
  /** Creates a folder (mode 0700); its parent must exist. Returns false when it already existed. */
  makeFolder(path: string): Promise<boolean>;
  /** Replaces `to` when it is a file or an empty folder. */
  rename(from: string, to: string): Promise<void>;
  removeFile(path: string): Promise<void>;
  /** Removes a folder and all its contents. */
  removeTree(path: string): Promise<void>;
  /** Makes the names in a folder durable. */
  syncFolder(path: string): Promise<void>;
  /** What is left on the file system of a path, for users other than root. Optional for a disk. */
  space?(path: string): Promise<DiskSpace>;
  /** Follows symbolic links. Optional for a disk. */
  ownership?(path: string): Promise<Ownership>;
  /** Whether something is mounted at a path, which then cannot be renamed. False where that is unknown. Optional for a disk. */
  isMountPoint?(path: string): Promise<boolean>;
}

/** What is left on a file system. */
export interface DiskSpace {
  readonly freeBytes: number;
  /** False when it has no inode left. */
  readonly canCreateFiles: boolean;
}

/** The owner of a file, and its permission bits. */
export interface Ownership {
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
}

/** An open file. Offsets and sizes are in bytes; failures reject with `DiskError`. */
export interface DiskFile {
  readonly path: string;
  size(): Promise<number>;
  /** Fills `into` from `offset` on; returns the number of bytes read, which is smaller only at the end of the file. */
  read(into: Uint8Array, offset: number): Promise<number>;
  /** Like `read`, but synchronous: for pages that are probably in the system's cache. */
  readNow(into: Uint8Array, offset: number): number;
  /**
   * Like `readNow`, but never waits for the disk: it ends at the first byte that the system has not cached. Undefined, without
   * effect, if the system cannot tell. Optional for a disk.
   */
  readCached?(into: Uint8Array, offset: number): number | undefined;
  /** Writes all chunks consecutively from `offset` on, or fails. The chunks must not change until it resolves. */
  write(chunks: readonly Uint8Array[], offset: number): Promise<void>;
  /**
   * `write` and `datasync` in one, for the log's hot path. The bytes are durable when it resolves. Write only within the file's size if
   * the size must be durable, too.
   *
   * @param zerosEnd allows a faster write; give it only if the file has only zeros from `offset` to here, and no other write is in progress
   */
  writeDurably(chunks: readonly Uint8Array[], offset: number, zerosEnd?: number): Promise<void>;
  /** fdatasync: syncs the contents, and the size when it changed. */
  datasync(): Promise<void>;
  /** fsync. */
  sync(): Promise<void>;
  truncate(size: number): Promise<void>;
  /**
   * Extends the file to `size` and allocates disk space for all of it; the new part reads as zeros. Returns false, without effect, when
   * that is not possible. Optional for a disk.
   */
  allocate?(size: number): Promise<boolean>;
  /**
   * An offset, at least `from`, after which the file reads as zeros, because nothing was written there. Undefined when that is unknown. Optional for
   * a disk.
   */
  endOfData?(from: number): number | undefined;
  /** Tries to lock the file; returns false when another open file, of this process or another, holds a conflicting lock. */
  tryLock(kind: LockKind): boolean;
  unlock(): void;
  /** Closes the file and releases its lock. Further calls have no effect. */
  close(): Promise<void>;
}

/** Joins path parts with `/`. */
export function joinPath(...parts: readonly string[]): string {
  return parts.join("/").replace(/\/{2,}/g, "/");
}

/** The start of an absolute path on Windows: a drive, or a server and its share. In other paths a backslash is part of a name. */
const WINDOWS_ROOT = /^(?:[a-z]:[\\/]|\\\\[^\\/]+[\\/][^\\/]+[\\/])/i;

function lastSeparator(path: string): number {
  return Math.max(path.lastIndexOf("/"), WINDOWS_ROOT.test(path) ? path.lastIndexOf("\\") : -1);
}

/** The parent folder of `path`. A root is its own parent. */
export function parentPath(path: string): string {
  const root = WINDOWS_ROOT.exec(path)?.[0] ?? "/";
  const cut = lastSeparator(path);
  if (cut < 0) return ".";
  return cut < root.length ? root : path.slice(0, cut);
}

/** The last part of a path. */
export function baseName(path: string): string {
  return path.slice(lastSeparator(path) + 1);
}
