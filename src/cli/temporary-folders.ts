/** Temporary folders with copies of a database. They are removed however the process ends, short of SIGKILL. */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { straySignals } from "./ignored-signals.js";
import { DiskError } from "../base/platform/disk-error.js";
import { IS_FIRST_PROCESS } from "./first-process.js";

/** The signals that end a process, without those of a faulty instruction, after which no code can run. */
const SIGNALS: readonly NodeJS.Signals[] = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGABRT", ...straySignals()];

const folders = new Set<string>();

/** Runs `work` with a new folder that only this user can open. */
export async function withTemporaryFolder<Value>(
  work: (folder: string) => Promise<Value>,
  make: () => string = makeInTmpdir,
): Promise<Value> {
  return withRemovalAtExit(async (add) => {
    const folder = make();
    add(folder);
    try {
      return await work(folder);
    } finally {
      remove(folder);
    }
  });
}

/** The folders and files that `work` adds are removed if the process ends before it does. */
export async function withRemovalAtExit<Value>(
  work: (add: (folder: string) => void) => Promise<Value>,
): Promise<Value> {
  const added: string[] = [];
  try {
    return await work((folder) => {
      if (folders.size === 0) listen("prependListener");
      folders.add(folder);
      added.push(folder);
    });
  } finally {
    for (const folder of added) folders.delete(folder);
    if (folders.size === 0) listen("off");
  }
}

/** Runs `work`, which writes a file and then gives it its final name. The file is removed if the process ends first. */
export function withUnfinished<Value>(path: string, work: () => Promise<Value>): Promise<Value> {
  return withRemovalAtExit((add) => {
    add(path);
    return work();
  });
}

/** Call it before the process sends itself a signal. */
export function removeTemporaryFolders(): void {
  for (const folder of folders) remove(folder);
}

/** Creates a folder in `TMPDIR`. @throws DiskError */
export function makeInTmpdir(): string {
  try {
    return mkdtempSync(join(tmpdir(), "walnut-"));
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    const detail = `cannot create a folder in ${tmpdir()} (${code}): set TMPDIR to a folder with room for the database`;
    throw new DiskError(
      code === "ENOSPC" ? "DISK_FULL" : code === "ENOENT" ? "DISK_NOT_FOUND" : "DISK_DENIED",
      tmpdir(),
      detail,
      { cause },
    );
  }
}

/** Other threads may still be creating a file in it. */
function remove(folder: string): void {
  if (existsSync(folder)) rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
}

function listen(how: "prependListener" | "off"): void {
  process[how]("exit", removeTemporaryFolders);
  for (const signal of SIGNALS) process[how](signal, onSignal);
}

/** Gives the signal its usual effect, unless it is ignored or the command listens for it. */
function onSignal(signal: NodeJS.Signals): void {
  const hasDefault = IS_FIRST_PROCESS && (signal === "SIGINT" || signal === "SIGTERM");
  if (process.listenerCount(signal) > (hasDefault ? 2 : 1)) return;
  removeTemporaryFolders();
  listen("off");
  process.kill(process.pid, signal);
  process.exit(128 + constants.signals[signal]); // process 1 gets no signal from itself
}
