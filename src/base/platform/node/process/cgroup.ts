/**
 * Finds the directories of a process's control group (cgroup), in version 1 or 2, and the memory
 * limit that they state.
 */
import { posix } from "node:path";
import type { ReadText } from "../maybe-read.ts";
import { parseMount } from "../mounts.ts";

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
 *
 * Node's `process.constrainedMemory()` is not enough. It reads only the process's own group, and so
 * misses the limit of a parent, such as a slice of systemd.
 */
export function groupLimit(read: ReadText, machineBytes: number): GroupLimit | undefined {
  return groupLimits(read, machineBytes).sort((a, b) => a.bytes - b.bytes)[0];
}

/** Returns all limits of the process's group and its parents that are below the machine's memory. */
export function groupLimits(read: ReadText, machineBytes: number): GroupLimit[] {
  const limits: GroupLimit[] = [];
  for (const file of limitFilePaths(read)) {
    const digits = LIMIT_LINE.exec(read(file) ?? "")?.[1];
    if (digits === undefined) continue;

    const bytes = Number(digits);
    if (bytes < machineBytes) limits.push({ bytes, file });
  }
  return limits;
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

/**
 * Returns the directories of a process's control group and of its parents, for one controller.
 * Within each mount, the process's own group comes first.
 *
 * @param groups the text of `/proc/PID/cgroup`
 * @param mounts the text of `/proc/PID/mountinfo`
 */
export function cgroupDirectories(
  groups: string,
  mounts: string,
  controller: "cpu" | "memory" | "pids",
): string[] {
  // On a machine with both versions, a controller that version 1 has is missing in version 2.
  const groupV1 = maybeGroupV1(groups, controller);
  const group = groupV1 ?? /^0::(.*)$/m.exec(groups)?.[1];
  if (group === undefined) return [];

  const mountPattern =
    groupV1 === undefined ? / - cgroup2 / : new RegExp(` - cgroup \\S* \\S*\\b${controller}\\b`);
  return mounts
    .split("\n")
    .filter((line) => mountPattern.test(line))
    .flatMap((line) => directoriesInMount(group, line));
}

/**
 * Returns the path of the process's version 1 group for a controller, or undefined if version 1
 * does not have that controller.
 */
function maybeGroupV1(groups: string, controller: string): string | undefined {
  return new RegExp(`^\\d+:(?:[^:\\n]*,)?${controller}(?:,[^:\\n]*)?:(.*)$`, "m").exec(groups)?.[1];
}

/**
 * Returns the directories of a group and of its parents in one mount. A mount may show only a
 * subtree of the groups, so some parents, or the group itself, may have no directory in it.
 */
function directoriesInMount(group: string, mountLine: string): string[] {
  const { root, point: mountPoint } = parseMount(mountLine);
  const rootParts = partsOf(root);
  const groupParts = partsOf(group);
  const partsBelowRoot = groupParts.slice(rootParts.length);
  const startsAtRoot = rootParts.every((part, index) => part === groupParts[index]);
  if (!startsAtRoot || partsBelowRoot.includes("..")) return [];

  const directories: string[] = [];
  for (let depth = partsBelowRoot.length; depth >= 0; depth--) {
    directories.push(posix.join(mountPoint, ...partsBelowRoot.slice(0, depth)));
  }
  return directories;
}

function partsOf(path: string): string[] {
  return path.split("/").filter((part) => part !== "");
}
