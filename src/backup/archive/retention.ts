/** Decides which files of an archive are too old. Pure. */
import type { SegmentName } from "../../storage/wal/index.js";
import type { SnapshotName } from "./layout.js";

/** The files that are not needed to recover any point within the retention time. */
export interface Expired {
  readonly snapshots: readonly SnapshotName[];
  readonly segments: readonly SegmentName[];
}

/**
 * Each point is reached from the newest snapshot before it. So the newest snapshot at or before the oldest point to keep stays, and everything
 * after it; older snapshots go, and the segments that only they need.
 *
 * @param segments,snapshots the archive's files, oldest first
 * @param oldestIndex the last entry before the time to keep begins; undefined when all entries are younger
 */
export function expiredFiles(
  segments: readonly SegmentName[],
  snapshots: readonly SnapshotName[],
  oldestIndex: number | undefined,
): Expired {
  const base = oldestIndex === undefined ? undefined : snapshots.findLast(({ index }) => index <= oldestIndex);
  if (base === undefined) return { snapshots: [], segments: [] };
  const isNeeded = (_segment: SegmentName, at: number): boolean => {
    const next = segments[at + 1];
    return next === undefined || next.index > base.index; // readers also need the segment with the entry of the snapshot
  };
  return {
    snapshots: snapshots.filter(({ index }) => index < base.index),
    segments: segments.filter((segment, at) => !isNeeded(segment, at)),
  };
}
