/** The limit of open files of a process: each connection counts, and so do the log's segments and `db`. */
import { readFileSync } from "node:fs";

/** Undefined when the limit is unknown or not set. Node raises its own limit to the hard limit when it starts. */
export function openFilesMax(): number | undefined {
  if (process.platform !== "linux") return undefined;
  let limits: string;
  try {
    limits = readFileSync("/proc/self/limits", "latin1");
  } catch {
    return undefined; // a sandbox without /proc
  }
  const soft = /^Max open files\s+(\d+)/m.exec(limits)?.[1];
  return soft === undefined ? undefined : Number(soft);
}
