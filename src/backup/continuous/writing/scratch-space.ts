/**
 * The directory for the temporary copies of `db` that are needed for a snapshot, and for a
 * rehearsal, which is a test restore of the backup. The directory is usually on the member's own
 * disk, which a copy must never fill.
 */
import { humanBytes } from "../../../base/display/human-bytes.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import { makeDirectories } from "../../../base/platform/make-directories.ts";
import { joinPath } from "../../../base/platform/paths.ts";
import { mebibytes } from "../../../base/units.ts";
import { BackupError } from "../../service/errors.ts";

/** The free space that a copy must leave for the member. It is enough for two segments of the WAL. */
const FREE_BYTES_MIN = mebibytes(128);
/** `db` grows while it is copied, and a copy grows while the log is applied to it. */
const GROWTH_FACTOR = 1.25;

export class ScratchSpace {
  readonly #disk: Disk;
  readonly #directory: string;
  /** Resolves when the files of an earlier process are removed. */
  readonly #emptied: Promise<void>;
  #pathCount = 0;

  /** Begins to remove what an earlier process has left in the directory. */
  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#directory = directory;
    // The directory usually does not exist, and `pathFor` reports other faults.
    this.#emptied = disk.removeTree(directory).catch(() => undefined);
  }

  /**
   * Returns the path for a new copy, after checking that the disk has enough free space.
   *
   * @throws BackupError `BACKUP_SOURCE_FAILED` if it has not; DiskError
   */
  async pathFor(databaseBytes: number): Promise<string> {
    await this.#emptied;
    await makeDirectories(this.#disk, this.#directory);

    const space = await this.#disk.space?.(this.#directory);
    const freeBytes = space?.freeBytes ?? Infinity;
    const neededBytes = Math.ceil(GROWTH_FACTOR * databaseBytes) + FREE_BYTES_MIN;
    if (freeBytes < neededBytes) {
      throw new BackupError(
        "BACKUP_SOURCE_FAILED",
        `a copy of db needs ${humanBytes(neededBytes)} in ${this.#directory}, and ${humanBytes(freeBytes)} are free: free some space, or choose another scratch directory`,
      );
    }

    this.#pathCount++;
    return joinPath(this.#directory, `copy-${this.#pathCount}.tmp`);
  }

  /** Removes a copy. It never fails. */
  async remove(path: string): Promise<void> {
    // The file may never have been created. If it cannot be removed, the next start removes it.
    await this.#disk.removeFile(path).catch(() => undefined);
  }
}
