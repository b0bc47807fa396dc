/**
 * The copy of a segment in the archive, which grows with the original.
 *
 * It can be read at any time, like the log of a running server: zeros follow the last record. It gets its name when the head is complete and
 * durable. A process that is killed leaves complete records and at most a torn one, which the next run overwrites.
 */
import { kibibytes } from "../../base/units.js";
import { joinPath, type Disk, type DiskFile } from "../../base/platform/disk.js";
import { publishFile } from "../../base/platform/publish.js";
import { SegmentFollower, type Records } from "../../storage/wal/follow/segment-follower.js";
import type { SegmentName } from "../../storage/wal/index.js";
import { UNFINISHED } from "./layout.js";

/** Follows the last record, so that a reader finds the end of the log and not the end of the file. */
export const END = new Uint8Array(512);

const COMPARED_BYTES = kibibytes(256);

export class SegmentCopy {
  readonly segment: SegmentName;
  readonly #file: DiskFile;
  #isSynced = true;
  /** Whether only zeros follow the last record. If not, the rest is kept until the next write, since it may be the only copy. */
  #isEndClean: boolean;

  private constructor(segment: SegmentName, file: DiskFile, isEndClean: boolean) {
    this.segment = segment;
    this.#file = file;
    this.#isEndClean = isEndClean;
  }

  /** Creates the file with the first records of a segment. */
  static async create(disk: Disk, folder: string, segment: SegmentName, records: Records): Promise<SegmentCopy> {
    const path = joinPath(folder, segment.name);
    await publishFile(disk, path + UNFINISHED, path, (file) => file.write([records.bytes, END], 0));
    return new SegmentCopy(segment, await disk.open(path, "write"), true);
  }

  /** Opens an existing copy, and reads it to its last complete record. */
  static async resume(
    disk: Disk,
    folder: string,
    segment: SegmentName,
  ): Promise<{ copy: SegmentCopy; follower: SegmentFollower }> {
    const file = await disk.open(joinPath(folder, segment.name), "write");
    try {
      const follower = new SegmentFollower(file, segment);
      while ((await follower.next()) !== undefined);
      return { copy: new SegmentCopy(segment, file, false), follower };
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /**
   * Writes a copy again after a failed sync: the system may have dropped what was to be synced, and a later sync would not write it.
   *
   * @throws DiskError; the file is unchanged then
   */
  static async rewrite(disk: Disk, folder: string, { name }: SegmentName): Promise<void> {
    const path = joinPath(folder, name);
    const old = await disk.open(path, "read");
    try {
      await publishFile(disk, path + UNFINISHED, path, async (file) => {
        const chunk = new Uint8Array(COMPARED_BYTES);
        for (let at = 0; ; at += chunk.length) {
          const count = await old.read(chunk, at);
          if (count === 0) return;
          await file.write([chunk.subarray(0, count)], at);
        }
      });
    } finally {
      await old.close();
    }
  }

  /** Appends records. They are durable after `sync`. */
  async append({ bytes, offset }: Records): Promise<void> {
    this.#isSynced = false;
    if (!this.#isEndClean) await this.#file.truncate(offset);
    this.#isEndClean = true;
    await this.#file.write([bytes, END], offset);
  }

  /** Makes everything durable that was appended. */
  async sync(): Promise<void> {
    if (this.#isSynced) return;
    await this.#file.datasync();
    this.#isSynced = true;
  }

  /** Ends the file after its last record, as a server does with a full segment, and closes it. */
  async finish(size: number): Promise<void> {
    try {
      if (this.#isEndClean) await this.#file.truncate(size);
      await this.#file.sync();
    } finally {
      await this.#file.close();
    }
  }

  /** Removes everything from `offset` on, where the original was rewritten. */
  async cut(offset: number): Promise<void> {
    try {
      await this.#file.truncate(offset);
      await this.#file.sync();
    } finally {
      await this.#file.close();
    }
  }

  /** The first offset below `end` at which another file differs; `end` when there is none. */
  async firstDifference(other: DiskFile, end: number): Promise<number> {
    const [own, others] = [new Uint8Array(COMPARED_BYTES), new Uint8Array(COMPARED_BYTES)];
    for (let at = 0; at < end; at += COMPARED_BYTES) {
      const count = Math.min(COMPARED_BYTES, end - at);
      await this.#file.read(own.subarray(0, count), at);
      const found = await other.read(others.subarray(0, count), at);
      for (let i = 0; i < count; i++) if (i >= found || own[i] !== others[i]) return at + i;
    }
    return end;
  }

  /** Closes the file; the copy can be resumed. */
  close(): Promise<void> {
    return this.#file.close();
  }
}
