/**
 * Decides how many WAL segments a member keeps beyond `--max-wals`. It does no I/O.
 *
 * Two readers need older segments. The backup uploads from the WAL, so a segment that is purged too
 * early leaves a gap. And a slow follower is sent entries from the WAL, or else needs a snapshot.
 * Large values fill the usual five segments within seconds, and both readers can lag by more than
 * that.
 *
 * But a member exits when its disk is full. So further segments stay only as far as the disk has
 * space to spare.
 */
import type { SegmentName } from "../../../storage/wal/segment-names.ts";

/**
 * The segments for the backup take at most this share of the space that is still free. The share is
 * small, because a member keeps them even while the backup is up to date.
 */
const BACKUP_SHARE = 0.25;

/**
 * The space of this many segments is reserved for new entries. That is enough, because a purge
 * follows each segment that is written.
 */
const RESERVED_SEGMENTS = 4;

/** The state of the WAL and its disk before a purge. */
export interface ReserveFacts {
  /** All segments on the disk, oldest first. */
  readonly segments: readonly Pick<SegmentName, "index">[];
  readonly freeBytes: number;
  /** The size of one segment. */
  readonly segmentBytes: number;
  /** `--max-wals`. */
  readonly segmentsKept: number;
}

/**
 * Returns the number of segments that a member with a backup keeps. Followers keep them too,
 * because any member may be the next to upload.
 *
 * @param firstIndex the oldest entry that is worth keeping
 */
export function segmentsKeptForBackup(facts: ReserveFacts, firstIndex: number): number {
  const { segments, freeBytes, segmentBytes, segmentsKept } = facts;
  // Count the segments that begin after `firstIndex`, and add the segment that contains it.
  const wantedCount = segments.filter(({ index }) => index > firstIndex).length + 1;
  const affordableCount = segmentsKept + Math.floor((BACKUP_SHARE * freeBytes) / segmentBytes);
  return Math.max(segmentsKept, Math.min(wantedCount, affordableCount));
}

/**
 * Returns the first index of the oldest segment that the disk can afford for other members, or
 * undefined if the disk can afford all segments.
 *
 * The segments beyond `--max-wals` take at most a third of the _spare_ space, which is all that
 * they could take without touching the reserve for new entries. On a disk of the advised size, the
 * rest is enough for a defragmentation. The size of `db` does not count: on a smaller disk, it
 * would leave no entries for the receiver of a snapshot, which might then never catch up.
 */
export function maybeFirstAffordableIndex(facts: ReserveFacts): number | undefined {
  const { segments, freeBytes, segmentBytes, segmentsKept } = facts;
  const furtherCount = segments.length - segmentsKept;
  const spareCount = furtherCount + Math.floor(freeBytes / segmentBytes) - RESERVED_SEGMENTS;
  const affordableCount = Math.max(0, Math.floor(spareCount / 3));

  const excessCount = furtherCount - affordableCount;
  return excessCount > 0 ? segments[excessCount]?.index : undefined;
}
