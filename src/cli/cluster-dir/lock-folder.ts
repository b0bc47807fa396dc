/**
 * Lets the commands on one cluster directory take turns, because each writes files from what it has
 * read.
 */
import { existsSync, openSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { describeError } from "../../base/errors.ts";
import { lockDescriptor } from "../../base/platform/node/files/locks.ts";
import { note } from "../print/print.ts";
import { refuse } from "./layout.ts";

const RETRY_MS = 50;
const WAIT_MS_MAX = 120_000;

/** The lock ends with the process, and leaves no file that could be copied. @throws ClusterDirError */
export async function lockFolder(
  path: string,
  pause: (ms: number) => Promise<void> = sleep,
): Promise<void> {
  if (process.platform === "win32" || !existsSync(path)) return;
  try {
    const fd = openSync(path, "r");
    for (let waitedMs = 0; waitedMs < WAIT_MS_MAX; waitedMs += RETRY_MS) {
      if (lockDescriptor(fd, path, "database")) return;
      if (waitedMs === 3000) note(`waiting for another process, which has locked ${path}`);
      await pause(RETRY_MS);
    }
  } catch (error) {
    // Go on without the lock: certificates must be revocable on a system without file locks, too.
    return note(
      `run only one command at a time on ${path}, because it cannot be locked: ${describeError(error)}`,
    );
  }
  refuse(
    `another process has locked ${path} for ${WAIT_MS_MAX / 1000} seconds: repeat this command when it has ended`,
  );
}
