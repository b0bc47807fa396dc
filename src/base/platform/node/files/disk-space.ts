/** Computes a file system's free space from the result of `statfs`. */
import type { StatsFs } from "node:fs";
import type { DiskSpace } from "../../disk.ts";

/** The result of `statfs`. Any field may be missing: Bun and Deno may not pass `frsize` on. */
export type FileSystemStats = Partial<StatsFs & { readonly frsize: number }>;

/**
 * Returns the free space. A file system that reports no totals has no limit, so its space is
 * infinite.
 */
export function diskSpaceOf(stats: FileSystemStats): DiskSpace {
  const { bavail = 0, bsize = 0, frsize = 0, blocks = 0, files = 0, ffree = 0 } = stats;
  // Blocks are counted in units of `frsize`. `bsize` is the best size for a transfer, which is 256
  // blocks on virtiofs.
  const blockBytes = frsize > 0 ? frsize : bsize;
  return {
    freeBytes: blocks * blockBytes === 0 ? Infinity : bavail * blockBytes,
    canCreateFiles: files === 0 || ffree > 0,
  };
}
