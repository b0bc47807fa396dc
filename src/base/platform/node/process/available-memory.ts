/**
 * Finds out how much memory a command may use. A command often shares its limit with a member:
 * `kubectl exec` runs it in the member's container. If the two exceed that limit together, the
 * kernel kills the larger process, or both. So the command must leave the other processes what they
 * have, and space to grow: a member needs more memory while it serves the command.
 */
import { posix } from "node:path";
import { kibibytes } from "../../../units.ts";
import type { ReadText } from "../maybe-read.ts";
import { groupLimits } from "./cgroup.ts";

/**
 * The lines of `memory.stat` for the memory that the kernel cannot drop, in versions 1 and 2 of
 * control groups. They include the groups below. Cached files do not count.
 */
const HELD_LINES_V1 = /^total_(?:rss|shmem) (\d+)$/gm;
const HELD_LINES_V2 = /^(?:anon|shmem) (\d+)$/gm;

/**
 * Returns the bytes that this process may use in all, including those that it has already. The
 * machine and each control group with a limit are considered, and the tightest of them decides.
 */
export function availableBytes(read: ReadText, machineBytes: number): number {
  const ownBytes = maybeSize(read("/proc/self/status"), "RssAnon") ?? 0;
  const shareOf = (limitBytes: number, heldBytes: number): number =>
    ownShare(limitBytes, Math.max(0, heldBytes - ownBytes));

  const machineFreeBytes = maybeSize(read("/proc/meminfo"), "MemAvailable") ?? machineBytes;
  const groupShares = groupLimits(read, machineBytes).map(({ bytes, file }) => {
    const statistics = read(posix.join(posix.dirname(file), "memory.stat")) ?? "";
    return shareOf(bytes, heldBytesOf(statistics));
  });
  return Math.min(shareOf(machineBytes, machineBytes - machineFreeBytes), ...groupShares);
}

/** The other processes may grow to twice their size, or by half of what is free if that is less. */
function ownShare(limitBytes: number, othersBytes: number): number {
  const freeBytes = Math.max(0, limitBytes - othersBytes);
  return freeBytes - Math.min(othersBytes, Math.floor(freeBytes / 2));
}

function heldBytesOf(statistics: string): number {
  const lines = statistics.includes("total_rss") ? HELD_LINES_V1 : HELD_LINES_V2;
  return statistics.matchAll(lines).reduce((sum, [, digits]) => sum + Number(digits), 0);
}

/** Reads the bytes from a line such as `MemAvailable: 1024 kB`. */
function maybeSize(text: string | undefined, name: string): number | undefined {
  const digits = new RegExp(`^${name}:\\s+(\\d+) kB$`, "m").exec(text ?? "")?.[1];
  return digits === undefined ? undefined : kibibytes(Number(digits));
}
