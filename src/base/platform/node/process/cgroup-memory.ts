/**
 * Finds the memory limit of this process's control group (cgroup), in version 1 or 2.
 *
 * Node's `process.constrainedMemory()` is not enough. It reads only the process's own group, and so
 * misses the limit of a parent, such as a slice of systemd.
 */
import { posix } from "node:path";
import type { ReadText } from "../maybe-read.ts";
import { cgroupDirectories, maybeGroupV1 } from "./cgroup.ts";

/** A memory limit, with the file of the kernel that states it. */
interface GroupLimit {
  readonly bytes: number;
  readonly file: string;
}

/**
 * `memory.high` counts as a limit, too. Above it, the kernel slows a process down so much that a
 * member misses its heartbeats.
 */
const LIMIT_FILES_V2 = ["memory.max", "memory.high"];

/** `memory.stat` has a limit that includes the parents which a container cannot see. */
const LIMIT_FILES_V1 = ["memory.limit_in_bytes", "memory.stat"];

/** Matches a line that is only a number, or the line of `memory.stat` that has the limit. */
const LIMIT_LINE = /^(?:hierarchical_memory_limit )?(\d+)$/m;

/**
 * Returns the lowest limit of the process's group and its parents. Returns undefined if no limit is
 * below the memory of the machine.
 */
export function groupLimit(read: ReadText, machineBytes: number): GroupLimit | undefined {
  let lowest: GroupLimit | undefined;
  for (const file of limitFilePaths(read)) {
    const digits = LIMIT_LINE.exec(read(file) ?? "")?.[1];
    if (digits === undefined) continue;

    const bytes = Number(digits);
    if (bytes < (lowest?.bytes ?? machineBytes)) lowest = { bytes, file };
  }
  return lowest;
}

/** Returns the paths of all files that may state a limit for this process. */
function limitFilePaths(read: ReadText): string[] {
  const groups = read("/proc/self/cgroup") ?? "";
  const mounts = read("/proc/self/mountinfo") ?? "";
  const names = maybeGroupV1(groups, "memory") === undefined ? LIMIT_FILES_V2 : LIMIT_FILES_V1;
  return cgroupDirectories(groups, mounts, "memory").flatMap((directory) =>
    names.map((name) => posix.join(directory, name)),
  );
}
