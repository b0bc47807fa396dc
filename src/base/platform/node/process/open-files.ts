/** Reads the resource limits (`ulimit`) of this process. */
import { readSystemFile } from "../system-files.ts";

/**
 * Returns the limit of open files, or undefined if it is unknown or not set. Each connection counts
 * as an open file, and so do the WAL's segments and `db`. Node raises the limit to the hard limit
 * when it starts.
 */
export function openFilesMax(): number | undefined {
  return softLimit("open files");
}

/**
 * Returns a soft limit of this process, or undefined if it is unknown or not set.
 *
 * @param name the limit's name in `/proc/self/limits`, without `Max`
 */
export function softLimit(name: "open files" | "address space"): number | undefined {
  if (process.platform !== "linux") return undefined;
  const limits = readSystemFile("/proc/self/limits");
  const soft = new RegExp(String.raw`^Max ${name}\s+(\d+)`, "m").exec(limits)?.[1];
  return soft === undefined ? undefined : Number(soft);
}
