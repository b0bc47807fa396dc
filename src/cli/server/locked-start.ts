/** Lets a start wait for another process that still has the lock on `db`, such as the ending pod or a sidecar. etcd waits without a limit. */
import { CodedError } from "../../base/errors.js";
import type { Platform } from "../../base/platform/index.js";

/** The time that Kubernetes gives an ending pod by default. */
const WAIT_MS = 30_000;
const POLL_MS = 100;

/** Runs `start`, and again when the lock is free. @throws its error */
export async function startWhenUnlocked<Started>(
  { disk, clock, log }: Pick<Platform, "disk" | "clock" | "log">,
  dbPath: string,
  start: () => Promise<Started>,
): Promise<Started> {
  const isFree = async (): Promise<boolean> => {
    const file = await disk.open(dbPath, "write").catch(() => undefined); // the start reports the reason
    const isTaken = file?.tryLock("database") === false;
    await file?.close();
    return !isTaken;
  };
  for (let until: number | undefined; ;) {
    try {
      return await start();
    } catch (error) {
      if (!(error instanceof CodedError) || error.code !== "DATA_DIR_LOCKED") throw error;
      log.warn(`another process has locked the database; waiting for up to ${WAIT_MS / 1000} s`, { path: dbPath });
      until ??= clock.now() + WAIT_MS;
      do {
        if (clock.now() >= until) throw error;
        await new Promise<void>((resolve) => void clock.after(POLL_MS, resolve, "process"));
      } while (!(await isFree()));
    }
  }
}
