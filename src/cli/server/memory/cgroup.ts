/**
 * Finds the memory limit of this process's control group, version 1 or 2.
 * `process.constrainedMemory()` reads only the process's own group, and misses the limit of a
 * parent, such as a slice of systemd.
 */
import { posix } from "node:path";
import { cgroupDirectories, maybeGroupV1 } from "../../../base/platform/node/process/cgroup.ts";

/** Returns the text of a file; undefined if it cannot be read. */
export type ReadText = (path: string) => string | undefined;

/** The limit in a file of the kernel. */
export interface GroupLimit {
  readonly bytes: number;
  readonly file: string;
}

/** Above `memory.high` the kernel slows a process down so much that a member misses its heartbeats. */
const FILES_V2 = ["memory.max", "memory.high"];
const FILES_V1 = ["memory.limit_in_bytes", "memory.stat"];

/**
 * A file's only number, or the line of `memory.stat` that includes the parents that a container
 * cannot see.
 */
const LIMIT = /^(?:hierarchical_memory_limit )?(\d+)$/m;

/**
 * The lowest limit of the group and its parents; undefined if none is below the memory of the
 * machine.
 */
export function groupLimit(read: ReadText, machineBytes: number): GroupLimit | undefined {
  let lowest: GroupLimit | undefined;
  for (const file of limitFiles(
    read("/proc/self/cgroup") ?? "",
    read("/proc/self/mountinfo") ?? "",
  )) {
    const bytes = Number(LIMIT.exec(read(file) ?? "")?.[1] ?? Infinity);
    if (bytes < (lowest?.bytes ?? machineBytes)) lowest = { bytes, file };
  }
  return lowest;
}

function limitFiles(groups: string, mounts: string): string[] {
  const names = maybeGroupV1(groups, "memory") === undefined ? FILES_V2 : FILES_V1;
  return cgroupDirectories(groups, mounts, "memory").flatMap((folder) =>
    names.map((name) => posix.join(folder, name)),
  );
}
