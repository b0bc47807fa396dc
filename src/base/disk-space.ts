/**
 * Estimates how much disk space the files of a member need. Autopilot, the check at the start of a
 * member and `walnut doctor` all use these figures, so that they judge a disk alike.
 */

/**
 * This many further WAL segments must fit on the disk of `db`. The WAL may be on another disk, but
 * a path does not show that.
 */
const SEGMENTS_RESERVED = 2;
/**
 * In the long run, the WAL takes this many segments. By default, a member deletes no segment until
 * it has more than five.
 */
const SEGMENTS_KEPT = 5;

/** Returns the free space that `db` needs to grow the next time. */
export function dbGrowthBytes(segmentBytes: number): number {
  return Math.ceil(segmentBytes / 4);
}

/**
 * Returns the free space that is left for `db` and its copies after the reserve for the WAL. The
 * result is negative if the WAL needs more than is free.
 */
export function spareBytes(freeBytes: number, segmentBytes: number): number {
  return freeBytes - SEGMENTS_RESERVED * segmentBytes;
}

/**
 * Returns how much a young WAL will still grow before its first segment is purged. It takes that
 * space for good, and under large writes within seconds, so `db` must not count on it.
 *
 * @param writtenSegments The number of segments that the WAL has ever begun.
 */
export function logGrowthBytes(writtenSegments: number, segmentBytes: number): number {
  return Math.max(0, SEGMENTS_KEPT - writtenSegments) * segmentBytes;
}

/** The sizes that decide whether `db` fits on its disk. */
export interface DbOnDisk {
  /** The backend quota, or Infinity if there is no quota. */
  readonly quotaBytes: number;
  /** The current size of `db`. */
  readonly fileBytes: number;
  /** The free space of the disk, or Infinity if the disk does not report it. */
  readonly freeBytes: number;
  /** The size of a WAL segment. */
  readonly segmentBytes: number;
}

/**
 * Whether the disk would be full before `db` reaches its quota. A full disk stops the member,
 * whereas the quota would only reject writes.
 */
export function isDiskBelowQuota(sizes: DbOnDisk): boolean {
  const { quotaBytes, fileBytes, freeBytes, segmentBytes } = sizes;
  if (quotaBytes === Infinity) return false;
  return fileBytes + freeBytes < quotaBytes + SEGMENTS_KEPT * segmentBytes;
}

/** What the operator should do if `isDiskBelowQuota` is true. */
export const SMALL_DISK_ADVICE =
  "Give the member three times its quota, and 1 GB for the log: enlarge the disk, remove other data from it, or lower --quota-backend-bytes if the data needs less";
