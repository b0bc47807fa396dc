/**
 * Lets a start wait for another process that still has the lock on `db`, such as a pod that is
 * terminating, or a sidecar. etcd waits without a limit. Walnut gives up after 30 seconds.
 */
import { CodedError } from "../base/errors.ts";
import type { Disk, LockKind } from "../base/platform/disk.ts";
import { joinPath } from "../base/platform/paths.ts";
import type { Platform } from "../base/platform/platform.ts";

/** The longest wait. It is the time that Kubernetes gives a terminating pod by default. */
const WAIT_MS_MAX = 30_000;
const POLL_INTERVAL_MS = 100;

/** Where the files are that a running member locks. */
interface LockedPaths {
  readonly dbPath: string;
  readonly walDir: string;
}

/**
 * Calls `start`. If that fails because the data directory is locked, calls it again as soon as the
 * locks are free.
 *
 * @throws the error of `start`. `DATA_DIR_LOCKED` is thrown only when the wait is over.
 */
export async function startWhenUnlocked<Started>(
  { disk, clock, log }: Pick<Platform, "disk" | "clock" | "log">,
  paths: LockedPaths,
  start: () => Promise<Started>,
): Promise<Started> {
  // All attempts share one deadline, which the first failure sets.
  let deadline: number | undefined;
  for (;;) {
    try {
      return await start();
    } catch (error) {
      const isLocked = error instanceof CodedError && error.code === "DATA_DIR_LOCKED";
      if (!isLocked) throw error;
      log.warn(
        `another process has locked the database; waiting for up to ${WAIT_MS_MAX / 1000} s`,
        { path: paths.dbPath },
      );

      deadline ??= clock.now() + WAIT_MS_MAX;
      do {
        if (clock.now() >= deadline) throw error;
        await new Promise<void>((wake) => void clock.after(POLL_INTERVAL_MS, wake, "process"));
      } while (!(await areLocksFree(disk, paths)));
    }
  }
}

/**
 * Whether no other process has locked the newest WAL segment or `db`. The segment is tested first,
 * because a running member releases `db` while it replaces that file.
 *
 * A `db` that is gone does not count as free, because a start would then bootstrap a new cluster.
 */
async function areLocksFree(disk: Disk, { dbPath, walDir }: LockedPaths): Promise<boolean> {
  // If the WAL cannot be listed, the lock of `db` decides alone.
  const walEntries = await disk.list(walDir).catch(() => []);
  const names = walEntries.map(({ name }) => name).sort();
  const newestSegment = names.findLast((name) => name.endsWith(".wal"));

  if (newestSegment !== undefined) {
    const isSegmentFree = await canLock(disk, joinPath(walDir, newestSegment), "segment");
    if (!isSegmentFree) return false;
  }
  return canLock(disk, dbPath, "database");
}

/** Takes the lock of a file, and releases it at once. Returns false if it cannot open the file. */
async function canLock(disk: Disk, path: string, kind: LockKind): Promise<boolean> {
  const file = await disk.open(path, "write").catch(() => undefined);
  if (file === undefined) return false;

  const gotLock = file.tryLock(kind);
  if (gotLock) file.unlock();
  await file.close();
  return gotLock;
}
