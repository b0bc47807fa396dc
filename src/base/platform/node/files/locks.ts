/**
 * File locks that are compatible with real etcd. Node has no file locks, so the C library is
 * called.
 *
 * On Linux etcd locks each open segment with an OFD record lock on the whole file (fcntl
 * F_OFD_SETLK), and bbolt locks `db` with flock; the two kinds do not conflict. Where OFD locks are
 * not supported (other systems, old kernels, some sandboxes) etcd uses flock for both, and so does
 * this file. Locks belong to the open file: they are released when it is closed, or when the
 * process ends.
 */
import type { LockKind } from "../../disk.ts";
import { DiskError, diskErrorOf } from "../../disk-error.ts";
import { KOFFI_VERSION } from "../koffi-version.ts";
import { type CLibrary, cLibrary, KOFFI_PACKAGE } from "../libc.ts";
import { isSingleExecutable } from "../own-files.ts";
import { mustSupportDataDirectories } from "../systems.ts";

// Constants of `fcntl` on Linux.
const F_OFD_SETLK = 37;
const F_WRLCK = 1;
const F_UNLCK = 2;
const SEEK_SET = 0;

// Constants of `flock`.
const LOCK_SH = 1;
const LOCK_EX = 2;
const LOCK_NB = 4;
const LOCK_UN = 8;

const IS_LINUX = process.platform === "linux";
const IS_WINDOWS = process.platform === "win32";

/** The errors of fcntl when the kernel or the file system does not support OFD locks. */
const NOT_SUPPORTED = new Set(["EINVAL", "ENOSYS", "EOPNOTSUPP", "ENOTSUP"]);
/** The errors that mean that another open file holds a conflicting lock. */
const HELD_BY_ANOTHER = new Set(["EAGAIN", "EWOULDBLOCK", "EACCES"]);

/** C's `struct flock`. */
interface RecordLock {
  readonly l_type: number;
  readonly l_whence: number;
  readonly l_start: number;
  readonly l_len: number;
  readonly l_pid: number;
}

/** The C functions for locks. Each returns 0 on success. */
interface LockCalls {
  /** Calls fcntl with a lock as its variadic argument. */
  lockRecord(fd: number, command: number, lock: RecordLock): number;
  flock(fd: number, operation: number): number;
  errorName(): string;
}

let declared: LockCalls | undefined;

/**
 * Returns the C functions, which the first call declares.
 *
 * @throws DiskError with advice if koffi cannot be loaded. `path` is only for that error.
 */
function lockCalls(path: string): LockCalls {
  try {
    declared ??= declareCalls(cLibrary());
    return declared;
  } catch (error) {
    const advice = isSingleExecutable()
      ? "set TMPDIR to a directory that is writable and not mounted with noexec"
      : `run 'npm install ${KOFFI_PACKAGE}@${KOFFI_VERSION}' beside the program. A bundle does not contain it`;
    throw new DiskError(
      "DISK_IO",
      path,
      `cannot lock ${path}: file locks need the package ${KOFFI_PACKAGE} ${KOFFI_VERSION}, which could not be loaded; ${advice}`,
      { cause: error },
    );
  }
}

function declareCalls({ koffi, declare, errorName }: CLibrary): LockCalls {
  const recordLock = koffi.struct({
    l_type: "int16_t",
    l_whence: "int16_t",
    l_start: "int64_t",
    l_len: "int64_t",
    l_pid: "int32_t",
  });
  const pointer = koffi.pointer(recordLock);
  const fcntl = declare("int fcntl(int fd, int command, ...)");
  return {
    // A variadic argument is passed as its type and its value.
    lockRecord: (fd, command, lock) => fcntl(fd, command, pointer, lock),
    flock: declare("int flock(int fd, int operation)"),
    errorName,
  };
}

/** Describes a lock on the whole file. A length of 0 means up to the end, even if the file grows. */
function wholeFile(type: number): RecordLock {
  return { l_type: type, l_whence: SEEK_SET, l_start: 0, l_len: 0, l_pid: 0 };
}

/**
 * Tries to lock a file without waiting. Returns false if another open file holds a conflicting
 * lock.
 */
export function lockDescriptor(fd: number, path: string, kind: LockKind): boolean {
  // Walnut runs no member on Windows, so a reader has no writer to exclude there.
  if (IS_WINDOWS && kind === "database-shared") return true;
  mustSupportDataDirectories(path);
  const calls = lockCalls(path);

  if (kind === "segment" && IS_LINUX) {
    const outcome = callUntilUninterrupted(calls, () =>
      calls.lockRecord(fd, F_OFD_SETLK, wholeFile(F_WRLCK)),
    );
    if (!NOT_SUPPORTED.has(outcome)) return checkOutcome(outcome, "lock (fcntl)", path);
  }

  const operation = (kind === "database-shared" ? LOCK_SH : LOCK_EX) | LOCK_NB;
  const outcome = callUntilUninterrupted(calls, () => calls.flock(fd, operation));
  return checkOutcome(outcome, "lock (flock)", path);
}

/** Releases all locks of an open file. */
export function unlockDescriptor(fd: number, path: string): void {
  if (IS_WINDOWS) return;
  const calls = lockCalls(path);

  if (IS_LINUX) {
    const outcome = callUntilUninterrupted(calls, () =>
      calls.lockRecord(fd, F_OFD_SETLK, wholeFile(F_UNLCK)),
    );
    if (!NOT_SUPPORTED.has(outcome)) checkOutcome(outcome, "unlock (fcntl)", path);
  }

  const outcome = callUntilUninterrupted(calls, () => calls.flock(fd, LOCK_UN));
  checkOutcome(outcome, "unlock (flock)", path);
}

/**
 * Runs a C function, again whenever a signal interrupts it. Returns `done`, or the name of its
 * error.
 */
function callUntilUninterrupted(calls: LockCalls, call: () => number): string {
  for (;;) {
    if (call() === 0) return "done";
    const name = calls.errorName();
    if (name !== "EINTR") return name;
  }
}

/**
 * Returns true if a call has succeeded, and false if another open file holds the lock.
 *
 * @throws DiskError for any other outcome
 */
function checkOutcome(outcome: string, operation: string, path: string): boolean {
  if (outcome === "done") return true;
  if (HELD_BY_ANOTHER.has(outcome)) return false;
  throw diskErrorOf(outcome, operation, path);
}
