/**
 * Autopilot compacts before `db` reaches its quota. If the disk has less space than the quota, that
 * space is the limit instead, and this class tracks it.
 *
 * Other files may suddenly fill the disk, so that the limit drops close to the data that `db`
 * already has. That is a _shortage_. Compacting at once would lose history and free nothing on the
 * disk, because a compaction only keeps later writes from enlarging the file. So the current size
 * of the data is _tolerated_, and only writes beyond it lead to a compaction. The shortage may well
 * end before those writes come.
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

    // If a compaction was already due before this measurement, writes have caused that, and it
    // stays due. Otherwise a disk that loses space at each measurement would raise the tolerated
    // size each time, and `db` would never be compacted.
    if (!wasDue && this.#isCompactionDue(sizes)) this.#toleratedBytes = sizes.usedBytes;
  }

  /**
   * Lowers the tolerated size when the data shrinks, so that the usual thresholds (`levels.ts`)
   * apply again after a compaction.
   */
  onUsedBytes(usedBytes: number): void {
    this.#toleratedBytes = Math.min(this.#toleratedBytes, usedBytes);
  }

  #isCompactionDue({ fileBytes, usedBytes, floorBytes }: DbSizes): boolean {
    const { compactBytes } = levelsOf(this.bytesFor(fileBytes), floorBytes, this.#toleratedBytes);
    return usedBytes >= compactBytes;
  }
}
