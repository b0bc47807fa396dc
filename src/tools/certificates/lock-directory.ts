/**
 * Lets only one command at a time change a cluster directory. Each command computes its files from
 * the files that it has read, so two commands at once could undo each other's change.
 */
import { existsSync, openSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { describeError } from "../../base/errors.ts";
import { lockDescriptor } from "../../base/platform/node/files/locks.ts";
import { note } from "../../cli/print/print.ts";
import { rejectCommand } from "../../config/cluster-dir/layout.ts";

const RETRY_MS = 50;
/** After this time, the command says why it waits. It must be a multiple of `RETRY_MS`. */
const NOTE_AFTER_MS = 3_000;
const WAIT_MS_MAX = 120_000;

/**
 * Locks a directory until the process ends. The lock is on the directory itself, so there is no
 * lock file that could be copied along. It does nothing on Windows, or if the directory does not
 * exist. If locking fails with an error, it prints a note and returns without the lock.
 *
 * @throws ClusterDirError if another process keeps the lock for too long
 */
export async function lockDirectory(
  path: string,
  pause: (ms: number) => Promise<void> = sleep,
): Promise<void> {
  if (process.platform === "win32" || !existsSync(path)) return;

  try {
    const fd = openSync(path, "r");
    for (let waitedMs = 0; waitedMs < WAIT_MS_MAX; waitedMs += RETRY_MS) {
      if (lockDescriptor(fd, path, "database")) return;
      if (waitedMs === NOTE_AFTER_MS) note(`waiting for another process, which has locked ${path}`);
      await pause(RETRY_MS);
    }
  } catch (error) {
    // Go on without the lock: certificates must be revocable on a system without file locks, too.
    note(
      `run only one command at a time on ${path}, because it cannot be locked: ${describeError(error)}`,
    );
    return;
  }

  rejectCommand(
    `another process has locked ${path} for ${WAIT_MS_MAX / 1000} seconds: repeat this command when it has ended`,
  );
}
