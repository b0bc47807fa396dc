/**
 * Ends the process without waiting for lookups of names, which cannot be canceled and last up to
 * minutes if no name server responds.
 */
import { cLibrary } from "../base/platform/node/libc.ts";
import { hasPendingLookups } from "../base/platform/node/dns/pending-lookups.ts";

const CHECK_INTERVAL_MS = 50;

/**
 * Even `process.exit` waits for the threads of Node's pool. Call this once, before a worker thread
 * is started.
 */
export function skipLookupsAtExit(): void {
  let workers = 0; // their lookups, such as those of the backup, are not counted here
  process.on("worker", (worker) => {
    workers++;
    worker.once("exit", () => workers--);
  });
  process.on("exit", function onExit(code) {
    if (!hasPendingLookups() && workers === 0) return;
    const exit = maybeImmediateExit();
    if (exit === undefined) return;
    // Later listeners remove files, reset the terminal and set the exit code.
    const listeners = process.listeners("exit");
    for (const listener of listeners.slice(listeners.indexOf(onExit) + 1)) listener(code);
    exit(Number(process.exitCode ?? code));
  });
}

/**
 * For a command that has done its work: exits as soon as its output is written, if a lookup would
 * keep the process.
 */
export function exitDespiteLookups(): void {
  setInterval(() => {
    if (
      hasPendingLookups() &&
      process.stdout.writableLength + process.stderr.writableLength === 0
    ) {
      process.exit();
    }
  }, CHECK_INTERVAL_MS).unref();
}

/** Undefined without the native package: the process then ends when its lookups do. */
function maybeImmediateExit(): ((code: number) => void) | undefined {
  if (process.platform !== "linux") return undefined;
  try {
    return cLibrary().declare("void _exit(int code)");
  } catch {
    return undefined;
  }
}
