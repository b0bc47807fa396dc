/**
 * Lets the process end without waiting for DNS lookups.
 *
 * A lookup runs on a thread of Node's pool and cannot be canceled. If no name server responds, it
 * lasts up to minutes. It delays the exit in two ways: it keeps the event loop alive, and even
 * `process.exit` waits for the threads of the pool. This file has a function against each.
 */
import { cLibrary } from "../../base/platform/node/libc.ts";
import { hasPendingLookups } from "../../base/platform/node/dns/pending-lookups.ts";

const POLL_INTERVAL_MS = 50;

/**
 * Makes an exit skip the wait for the pool if a lookup may be running. Call it once, before any
 * worker thread is started.
 */
export function skipLookupsAtExit(): void {
  // `hasPendingLookups` does not see the lookups of a worker thread, such as the backup's. So any
  // running worker may have a lookup.
  let workerCount = 0;
  process.on("worker", (worker) => {
    workerCount++;
    worker.once("exit", () => {
      workerCount--;
    });
  });

  process.on("exit", function onExit(code) {
    if (!hasPendingLookups() && workerCount === 0) return;
    const exitImmediately = maybeImmediateExit();
    if (exitImmediately === undefined) return;

    // The later listeners must still run. They remove files, reset the terminal and set the exit
    // code.
    const listeners = process.listeners("exit");
    for (const listener of listeners.slice(listeners.indexOf(onExit) + 1)) listener(code);
    exitImmediately(Number(process.exitCode ?? code));
  });
}

/**
 * Exits as soon as all output is written, if a lookup keeps the event loop alive. Call it when a
 * command has done its work.
 */
export function exitDespiteLookups(): void {
  const timer = setInterval(() => {
    if (!hasPendingLookups()) return;
    const unwrittenBytes = process.stdout.writableLength + process.stderr.writableLength;
    if (unwrittenBytes === 0) process.exit();
  }, POLL_INTERVAL_MS);
  timer.unref();
}

/**
 * Returns the C library's `_exit`, which waits for no thread. Returns undefined outside Linux, and
 * without the native package. The process then ends when its lookups do.
 */
function maybeImmediateExit(): ((code: number) => void) | undefined {
  if (process.platform !== "linux") return undefined;
  try {
    return cLibrary().declare("void _exit(int code)");
  } catch {
    return undefined;
  }
}
