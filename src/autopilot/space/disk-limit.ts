/**
 * Tracks the limit that the disk sets for `db`, which takes the quota's place if it is smaller.
 *
 * A compaction frees nothing on the disk. It only keeps later writes from enlarging the file. So
 * when other files take the free space, the data that `db` already has is no reason to give up
 * history: that size is tolerated, and only writes beyond it lead to a compaction. The shortage may
 * well end before they come.
 */
import { dbGrowthBytes } from "../../base/disk-space.ts";
import { levelsOf } from "./levels.ts";

export interface DbSizes {
  readonly fileBytes: number;
  readonly usedBytes: number;
  /** The bytes that no compaction can free, as far as they are known. */
  readonly floorBytes: number;
}

export class DiskLimit {
  /** The bytes by which the file grows in one step. */
  readonly #growthBytes: number;
  /** The size for which the disks had space at the last measurement. */
  #measuredBytes = Infinity;
  #toleratedBytes = 0;

  constructor(segmentBytes: number) {
    this.#growthBytes = dbGrowthBytes(segmentBytes);
  }

  /**
   * The size of the data that is no reason to compact: its smallest size since the last shortage
   * began, or 0 if there was no shortage.
   */
  get toleratedBytes(): number {
    return this.#toleratedBytes;
  }

  /** Returns the limit for a file of this size. The file may have grown since the measurement. */
  bytesFor(fileBytes: number): number {
    // A disk that sets a limit has the space for one step of growth (see `diskLimitOf`).
    return Math.max(this.#measuredBytes, fileBytes, this.#toleratedBytes + this.#growthBytes);
  }

  /**
   * Takes a new measurement. If the new limit alone makes a compaction due, a shortage begins, and
   * the current size of the data is tolerated.
   *
   * @param limitBytes the size for which the disks have space; Infinity if there is no limit
   */
  onMeasured(limitBytes: number, sizes: DbSizes): void {
    const wasDue = this.#isCompactionDue(sizes);
    this.#measuredBytes = limitBytes;

    // If writes have passed the level, the compaction stays due. Otherwise a disk that shrinks at
    // each measurement would excuse all growth.
    if (!wasDue && this.#isCompactionDue(sizes)) this.#toleratedBytes = sizes.usedBytes;
  }

  /**
   * Lowers the tolerated size when the data shrinks, so that the usual levels apply again after a
   * compaction.
   */
  onUsedBytes(usedBytes: number): void {
    this.#toleratedBytes = Math.min(this.#toleratedBytes, usedBytes);
  }

  #isCompactionDue({ fileBytes, usedBytes, floorBytes }: DbSizes): boolean {
    const { compactBytes } = levelsOf(this.bytesFor(fileBytes), floorBytes, this.#toleratedBytes);
    return usedBytes >= compactBytes;
  }
}
