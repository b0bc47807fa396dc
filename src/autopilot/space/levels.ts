/**
 * The thresholds, or _levels_, at which autopilot acts to keep `db` below its quota. _Live data_ is
 * the data that no compaction can free. With little live data, the levels are these shares of the
 * quota:
 *
 * ```text
 * 50 %   the target of a compaction
 * 70 %   the first member compacts, which is usually the leader
 * 75 %   the other members compact too
 * 80 %   compactions run without pauses
 * 85 %   writes are delayed
 * ```
 *
 * If live data takes more than 60 %, the levels other than the target move up in proportion, into
 * the space that remains. If the disk has less space than the quota, they are shares of that
 * space.
 */
import { dbGrowthBytes, logGrowthBytes, spareBytes, type DbOnDisk } from "../../base/disk-space.ts";
import { majorityOf } from "../../base/majority.ts";

/** Share of the quota down to which a compaction frees space. */
export const TARGET_SHARE = 0.5;
/**
 * An alarm is cleared below this share of the quota. The margin keeps the alarm from coming back at
 * once.
 */
export const CLEAR_SHARE = 0.9;
/**
 * If live data takes this share of the quota or more, compactions cannot free enough. The member
 * then raises NOSPACE at the quota, as etcd does.
 */
const FULL_SHARE = 0.97;
/**
 * The levels lie between a base and the quota. The base is this share of the quota, or the size of
 * the live data if that is larger.
 */
const BASE_SHARE = 0.6;
/** While autopilot frees space, `db` may grow to this multiple of its quota without an alarm. */
const OVERRUN_FACTOR = 2;
/**
 * For this long, `db` may even exceed `OVERRUN_FACTOR`, if the disk has space. A member that
 * catches up applies old puts faster than the compactions between them free space. An alarm would
 * come after those puts anyway, and would stop the writes of the whole cluster.
 */
const CATCH_UP_MS = 60_000;
/**
 * The disk space that a defragmentation needs, as a multiple of the data. The copy grows by the
 * writes that are made meanwhile.
 */
export const COPY_FACTOR = 1.25;

/** The thresholds in bytes, for the current limit and the current amount of live data. */
export interface Levels {
  /** Whether live data takes `FULL_SHARE` of the limit or more. */
  readonly isFull: boolean;
  /** From this size on, the first member compacts (see `SpacePeers.isSelfFirst`). */
  readonly compactBytes: number;
  /**
   * From this size on, the other members compact too. It is higher, so that usually only one member
   * measures the history and proposes a compaction.
   */
  readonly followerCompactBytes: number;
  /** From this size on, a compaction runs without pauses between its batches. */
  readonly hurryBytes: number;
  /** From this size on, new writes are delayed. */
  readonly delayBytes: number;
}

/**
 * Returns the size up to which `db` may exceed its quota without an alarm, or 0 if live data fills
 * the quota. The disk must keep space for the copy that shrinks the file again.
 *
 * @param floorBytes the bytes that no compaction can free
 * @param capacityBytes the size of the file, plus what the disk has left for it
 * @param overdueMs for how long `db` has exceeded the normal limit, which is the result for the
 *   default value. During the first `CATCH_UP_MS`, only the disk limits `db`.
 */
export function overrunLimitOf(
  quotaBytes: number,
  floorBytes: number,
  capacityBytes: number,
  overdueMs = Infinity,
): number {
  if (floorBytes >= FULL_SHARE * quotaBytes) return 0;
  const copyBytes = COPY_FACTOR * Math.max(floorBytes, TARGET_SHARE * quotaBytes);
  const mayBeCatchingUp = overdueMs < CATCH_UP_MS;
  const overrunBytes = mayBeCatchingUp ? Infinity : OVERRUN_FACTOR * quotaBytes;
  return Math.min(overrunBytes, capacityBytes - copyBytes);
}

/**
 * Half-empty pages make `db` look fuller than it is, until a defragmentation packs them. Returns
 * how many of their empty bytes are _excused_, which means that they do not count towards a NOSPACE
 * alarm.
 *
 * The empty space is only an estimate, so at most half of the quota is excused. On a small disk
 * nothing is excused, because the file could then grow into the space that its defragmentation
 * needs.
 */
export function excusedBytesOf(
  packableBytes: number,
  quotaBytes: number,
  capacityBytes: number,
): number {
  const isDiskSmall = capacityBytes < (OVERRUN_FACTOR + COPY_FACTOR) * quotaBytes;
  return isDiskSmall ? 0 : Math.min(packableBytes, quotaBytes / 2);
}

/**
 * Returns the size of `db` for which this disk has space, or Infinity if compactions cannot save
 * the disk. A compaction frees nothing on the disk, but only keeps the file from growing. So the
 * limit is never below the size of the file. Nor is it below one WAL segment, so that a small `db`
 * keeps its history.
 *
 * @param writtenSegments the number of segments that the WAL has ever begun
 */
export function diskLimitOf(disk: Omit<DbOnDisk, "quotaBytes">, writtenSegments: number): number {
  const { fileBytes, freeBytes, segmentBytes } = disk;
  // With so little free space, either the disk reports a wrong number, or the next WAL segment will
  // not fit and stops the member. A compaction helps in neither case.
  if (freeBytes < dbGrowthBytes(segmentBytes)) return Infinity;
  const growthBytes =
    spareBytes(freeBytes, segmentBytes) - logGrowthBytes(writtenSegments, segmentBytes);
  return Math.max(fileBytes + growthBytes, fileBytes, segmentBytes);
}

/**
 * Returns the largest size for which a majority of the voters has space. A compaction discards
 * history and cancels watchers on all members. That price is too high if only a minority of the
 * disks is short of space, because the cluster can continue without those members.
 *
 * @param limits the result of `diskLimitOf` for each voter; Infinity if it is unknown
 */
export function majorityLimitOf(limits: readonly number[]): number {
  return limits.toSorted((a, b) => b - a)[majorityOf(limits.length) - 1] ?? Infinity;
}

/**
 * Computes the thresholds.
 *
 * @param quotaBytes the limit of `db`; Infinity if there is none
 * @param floorBytes the bytes that no compaction can free, as far as they are known
 * @param toleratedBytes a size that is no reason to act (see `DiskLimit`); all levels lie above it
 */
export function levelsOf(quotaBytes: number, floorBytes: number, toleratedBytes = 0): Levels {
  const isFull = floorBytes >= FULL_SHARE * quotaBytes;
  const base = Math.max(BASE_SHARE, floorBytes / quotaBytes, toleratedBytes / quotaBytes);
  const level = (eighths: number): number => quotaBytes * (base + ((1 - base) * eighths) / 8);
  // A full `db` is compacted whenever that frees anything, unless its size is tolerated.
  const compactsAlways = isFull && toleratedBytes === 0;
  return {
    isFull,
    compactBytes: compactsAlways ? 0 : level(2),
    followerCompactBytes: compactsAlways ? 0 : level(3),
    hurryBytes: level(4),
    // Even a full `db` delays writes at the quota. Otherwise writers would pass the quota by all
    // that they send until the next commit.
    delayBytes: isFull ? quotaBytes : level(5),
  };
}
