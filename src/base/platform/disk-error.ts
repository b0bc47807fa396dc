/** The failures of a disk: a stable code, the path, and what the user can do. */
import { CodedError } from "../errors.ts";

/**
 * The kind of a disk's failure.
 *
 * - `DISK_NOT_FOUND`: ENOENT or ENOTDIR.
 * - `DISK_EXISTS`: EEXIST, ENOTEMPTY or EISDIR.
 * - `DISK_FULL`: ENOSPC or EDQUOT.
 * - `DISK_DENIED`: EACCES or EPERM.
 * - `DISK_READ_ONLY`: EROFS.
 * - `DISK_DESCRIPTORS`: EMFILE or ENFILE.
 * - `DISK_LOCKED`: another process holds the lock.
 * - `DISK_UNSUPPORTED`: the file system lacks a feature, a rename involves a mount point, Node's
 *   permission model denies the call, or the path is a data directory on Windows.
 * - `DISK_IO`: any other failure.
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
  DISK_NOT_FOUND: "no such file or directory",
  DISK_EXISTS: "it already exists, or it is a directory that is not empty",
  DISK_FULL: "no space left on the disk; free some and start again",
  DISK_DENIED:
    "permission denied; check the owner and mode of the path and of its parent directories",
  DISK_READ_ONLY: "the file system is mounted read-only",
  DISK_DESCRIPTORS: "no file descriptors left; raise the limit of open files (ulimit -n)",
  DISK_LOCKED: "another process holds the lock",
  DISK_UNSUPPORTED:
    "the file system does not support this operation; use a local one, such as ext4 or XFS",
  DISK_IO: "the disk or the file system failed; check the system log (dmesg)",
};

/** The advice under Node's `--permission`, which denies every sync, whichever paths it allows. */
const PERMISSION_MODEL_ADVICE =
  "Node's permission model denies it, and no flag allows the syncs that a member needs; run Node without --permission";

/** The errors with which a file system rejects any attempt to lock a file. */
const NO_LOCKS_CODES: readonly string[] = ["ENOLCK", "EINVAL", "ENOSYS", "ENOTSUP", "EOPNOTSUPP"];

/**
 * Returns the advice for an error that shows a limitation of the environment, or undefined for any
 * other error. Most of these system codes have that meaning only for certain operations, which are
 * recognized by their first word.
 */
function maybeLimitation(systemCode: string, operation: string): string | undefined {
  if (systemCode === "ERR_ACCESS_DENIED") return PERMISSION_MODEL_ADVICE;

  const [verb] = operation.split(" ");
  if (verb === "lock" && NO_LOCKS_CODES.includes(systemCode)) {
    return "the file system has no file locks; use a local one, such as ext4 or XFS, or enable the locks of NFS";
  }
  if ((verb === "fsync" || verb === "fdatasync") && systemCode === "EINVAL") {
    return ADVICE.DISK_UNSUPPORTED;
  }
  if (verb === "rename" && (systemCode === "EBUSY" || systemCode === "EXDEV")) {
    return "a mount point cannot be renamed or replaced, and nothing can be renamed across mounts; use a directory inside the mounted volume";
  }
  return undefined;
}

/**
 * Creates the error for a failed system call.
 *
 * @param systemCode the name of the errno, such as `ENOSPC`
 * @param operation the failed operation, as a noun: `open`, `fdatasync`
 */
export function diskErrorOf(
  systemCode: string,
  operation: string,
  path: string,
  cause?: unknown,
): DiskError {
  const limitation = maybeLimitation(systemCode, operation);
  const code =
    limitation === undefined ? (CODES_BY_SYSTEM_CODE[systemCode] ?? "DISK_IO") : "DISK_UNSUPPORTED";
  const options = cause === undefined ? undefined : { cause };
  return new DiskError(
    code,
    path,
    `${operation} of ${path} failed with ${systemCode}: ${limitation ?? ADVICE[code]}`,
    options,
  );
}
