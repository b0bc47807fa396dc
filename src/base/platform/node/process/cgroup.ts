/** Finds the directories of a process's control group (cgroup), in version 1 or 2. */
import { posix } from "node:path";
import { parseMount } from "../mounts.ts";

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
export function maybeGroupV1(groups: string, controller: string): string | undefined {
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
