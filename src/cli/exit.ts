/** Ends the process without waiting for lookups of names, which cannot be canceled and last up to minutes if no name server responds. */
import { constants } from "node:fs";
import { cLibrary } from "../base/platform/node/libc.js";
import { hasPendingLookups } from "../base/platform/node/pending-lookups.js";

const CHECK_INTERVAL_MS = 50;
const [F_GETFL, F_SETFL] = [3, 4];

/** Even `process.exit` waits for the threads of Node's pool. Call this once, before a worker thread is started. */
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

/** For a command that has done its work: exits as soon as its output is written, if a lookup would keep the process. */
export function exitDespiteLookups(): void {
  setInterval(() => {
    if (hasPendingLookups() && process.stdout.writableLength + process.stderr.writableLength === 0) process.exit();
  }, CHECK_INTERVAL_MS).unref();
}

/** Undefined without the native package: the process then ends when its lookups do. */
function maybeImmediateExit(): ((code: number) => void) | undefined {
  if (process.platform !== "linux") return undefined;
  try {
    const { declare } = cLibrary();
    const [fcntl, exit] = [declare("int fcntl(int fd, int command, ...)"), declare("void _exit(int code)")];
    return (code) => {
      // Node would undo this at its exit: the next program of a script may use the same pipes.
      for (const fd of [0, 1, 2]) fcntl(fd, F_SETFL, "int", fcntl(fd, F_GETFL, "int", 0) & ~constants.O_NONBLOCK);
      exit(code);
    };
  } catch {
    return undefined;
  }
}
