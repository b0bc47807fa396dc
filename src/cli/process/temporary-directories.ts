/**
 * Removes a command's temporary directories and unfinished files, however the process ends. They
 * may hold whole copies of a database.
 *
 * While work with such files runs, this module listens for the exit and for the signals that would
 * end the process. It removes the files first, and then lets the signal take its usual effect. No
 * code runs after SIGKILL, so the next command removes the directories that are left
 * (`abandoned-directories.ts`).
 */
import { existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { markInUse, removeAbandonedDirectories } from "./abandoned-directories.ts";
import { straySignals } from "./ignored-signals.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import { IS_FIRST_PROCESS } from "./first-process.ts";

/**
 * The signals that end a process. The signals of a faulty instruction are left out, because no code
 * can run after them.
 */
const FATAL_SIGNALS: readonly NodeJS.Signals[] = [
  "SIGINT",
  "SIGTERM",
  "SIGHUP",
  "SIGQUIT",
  "SIGABRT",
  ...straySignals(),
];

/** For each piece of work that is running, the function that removes its temporary files. */
const cleanups = new Set<() => void>();

/**
 * Runs `work` with a new directory, and removes the directory afterwards.
 *
 * @param createDirectory by default creates a directory in `TMPDIR` that only this user can open
 */
export async function withTemporaryDirectory<Value>(
  work: (directory: string) => Promise<Value>,
  createDirectory: () => string = createTemporaryDirectory,
): Promise<Value> {
  // The listeners are added before the directory exists, so that no signal can leave it behind.
  let removeDirectory = (): void => undefined;
  return withCleanupAtExit(
    () => removeDirectory(),
    async () => {
      const directory = createDirectory();
      const unmark = markInUse(directory);
      removeDirectory = () => {
        removePath(directory);
        unmark();
      };
      // Each command cleans up `TMPDIR` when it starts, but this directory may be somewhere else.
      removeAbandonedDirectories(dirname(directory));

      try {
        return await work(directory);
      } finally {
        removeDirectory();
      }
    },
  );
}

/**
 * Runs `work`, which registers files and directories with `addPath`. They are removed if the
 * process ends before `work` does. Otherwise they stay.
 */
export function withRemovalAtExit<Value>(
  work: (addPath: (path: string) => void) => Promise<Value>,
): Promise<Value> {
  const paths: string[] = [];
  const addPath = (path: string): void => {
    paths.push(path);
  };
  return withCleanupAtExit(
    () => paths.forEach(removePath),
    () => work(addPath),
  );
}

/**
 * Runs `work`, which writes the file `path` and then renames it to its final name. If the process
 * ends first, the file is removed, together with the scratch files `PATH.*` that have appeared
 * since this call.
 */
export function withUnfinishedFile<Value>(
  path: string,
  work: () => Promise<Value>,
): Promise<Value> {
  const earlierFiles = new Set(scratchFilesOf(path));
  const cleanup = (): void => {
    removePath(path);
    for (const file of scratchFilesOf(path)) {
      if (!earlierFiles.has(file)) removePath(file);
    }
  };
  return withCleanupAtExit(cleanup, work);
}

/**
 * Removes the temporary files of all running work. Call it before the process ends itself with a
 * signal, because Node emits no `exit` event then.
 */
export function removeTemporaryFiles(): void {
  for (const cleanup of cleanups) cleanup();
}

/**
 * Creates a directory in `TMPDIR` that only this user can open.
 *
 * @throws DiskError
 */
export function createTemporaryDirectory(): string {
  try {
    return mkdtempSync(join(tmpdir(), "walnut-"));
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    const detail = `cannot create a directory in ${tmpdir()} (${code}): set TMPDIR to a directory with enough free space for the database`;
    throw new DiskError(diskErrorCodeOf(code), tmpdir(), detail, { cause });
  }
}

function diskErrorCodeOf(systemCode: string | undefined): DiskError["code"] {
  if (systemCode === "ENOSPC") return "DISK_FULL";
  if (systemCode === "ENOENT") return "DISK_NOT_FOUND";
  return "DISK_DENIED";
}

/** Runs `work`. Calls `cleanup` only if the process ends before `work` does. */
async function withCleanupAtExit<Value>(
  cleanup: () => void,
  work: () => Promise<Value>,
): Promise<Value> {
  if (cleanups.size === 0) addListeners();
  cleanups.add(cleanup);
  try {
    return await work();
  } finally {
    cleanups.delete(cleanup);
    if (cleanups.size === 0) removeListeners();
  }
}

function addListeners(): void {
  process.prependListener("exit", removeTemporaryFiles);
  for (const signal of FATAL_SIGNALS) process.prependListener(signal, onFatalSignal);
}

function removeListeners(): void {
  process.off("exit", removeTemporaryFiles);
  for (const signal of FATAL_SIGNALS) process.off(signal, onFatalSignal);
}

/**
 * Removes the temporary files, and ends the process by the signal. It does nothing if the signal
 * has another listener, which means that the signal is ignored or that the command handles it.
 */
function onFatalSignal(signal: NodeJS.Signals): void {
  // The listener of `first-process.ts` only stands in for the default action, so it does not count.
  const hasStandIn = IS_FIRST_PROCESS && (signal === "SIGINT" || signal === "SIGTERM");
  const ownListenerCount = hasStandIn ? 2 : 1;
  if (process.listenerCount(signal) > ownListenerCount) return;

  removeTemporaryFiles();
  removeListeners();
  process.kill(process.pid, signal);
  // Process 1 receives no signal from itself, so it has to exit.
  process.exit(128 + constants.signals[signal]);
}

/** Returns the paths of the files `PATH.*`. */
function scratchFilesOf(path: string): string[] {
  const directory = dirname(path);
  const prefix = `${basename(path)}.`;
  try {
    return readdirSync(directory)
      .filter((name) => name.startsWith(prefix))
      .map((name) => join(directory, name));
  } catch {
    // The work itself reports a directory that it cannot use.
    return [];
  }
}

/** Removes a file or a directory. It retries, because another thread may still create files there. */
function removePath(path: string): void {
  if (existsSync(path)) rmSync(path, { recursive: true, force: true, maxRetries: 3 });
}
