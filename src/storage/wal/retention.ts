/**
 * When may a WAL segment be deleted? Only when a snapshot has made its entries unnecessary for a
 * restart. As in etcd, that takes two steps:
 *
 * 1. **Release.** Once the record of a snapshot is synced, the member calls `WalWriter.releaseTo`.
 *    The writer finds the newest segment that begins below the snapshot's index. A restart from
 *    that snapshot needs no older segment, so the writer unlocks all older segments. The member
 *    passes a lower index while raft still keeps older entries for slow followers. A restart does
 *    not lock the segments before its snapshot, so these count as released, too.
 * 2. **Purge.** The member regularly calls `WalWriter.purge`. It deletes released segments, oldest
 *    first, until only `--max-wals` segments are left in the directory.
 *
 * So a segment that is not released is never deleted, however many segments there are, and the last
 * segment is never released.
 *
 * This file has only the two rules. `LockedSegments` acts on them, and `walnut wal verify` reports
 * them.
 */
import type { SegmentName } from "./segment-names.ts";

/**
 * Returns how many of the oldest segments a snapshot at `index` releases: all segments before the
 * last segment that begins below that index. This is the rule of etcd's `ReleaseLockTo`.
 */
export function countReleased(segments: readonly SegmentName[], index: number): number {
  const firstLater = segments.findIndex((segment) => segment.index >= index);
  const earlierCount = firstLater === -1 ? segments.length : firstLater;
  return Math.max(0, earlierCount - 1);
}

/**
 * Returns the segments that a purge deletes, oldest first.
 *
 * @param segments all segments in the directory, oldest first
 * @param oldestUnreleased the oldest segment that is not released
 * @param keep the number of newest segments that stay, even if they are released
 */
export function purgeableAmong(
  segments: readonly SegmentName[],
  oldestUnreleased: SegmentName,
  keep: number,
): SegmentName[] {
  return segments
    .slice(0, Math.max(0, segments.length - keep))
    .filter(({ sequence }) => sequence < oldestUnreleased.sequence);
}
