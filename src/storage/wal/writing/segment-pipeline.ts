/**
 * Prepares the file of the next segment while the current segment fills (etcd's `filePipeline`).
 *
 * The file is named `0.tmp` or `1.tmp`. The names alternate, so that a new file never has the name
 * that the previous file had until the _cut_, the switch to a new segment, renamed it. A file that
 * an earlier run has left is truncated first, and none of its bytes are reused: the reader relies
 * on zeros after the last record.
 *
 * The file gets its full size and its disk space at once, so that a full disk is detected here and
 * not in the middle of a save.
 *
 * Some file systems cannot allocate space. There the file is filled with zeros from the front:
 *
 * - The filling keeps pace with the current segment, so a server that logs little writes few zeros.
 * - The zeros are written and synced piece by piece, and use the disk for at most a tenth of the
 *   time. Otherwise saves at full speed would wait for them.
 * - If a cut needs the file before it is filled, the rest stays a hole in a sparse file, which also
 *   reads as zeros.
 *
 * `docs/decisions/storage.md#durable-writes` has the reasons.
 */
import { describeError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { Disk, DiskFile } from "../../../base/platform/disk.ts";
import { DiskError } from "../../../base/platform/disk-error.ts";
import { joinPath } from "../../../base/platform/paths.ts";
import { WalError } from "../errors.ts";
import { ZERO_PIECE_BYTES, zeroPiece } from "./zeros.ts";

/**
 * The preparation of the next segment begins when this fraction of the current segment is full. It
 * ends when the current segment is full.
 */
const BEGIN_AT_FRACTION = 0.1;

/** The pause after each piece of zeros, as a multiple of the time that writing the piece took. */
const PAUSE_FACTOR = 9;

const TEMPORARY_NAMES = ["0.tmp", "1.tmp"] as const;

/** An open and locked file of zeros, under its temporary path. */
export interface PreparedSegment {
  readonly path: string;
  readonly file: DiskFile;
}

/** A failure is kept as a value until `take` throws it, because nobody waits for it before that. */
type PrepareResult = { readonly segment: PreparedSegment } | { readonly error: unknown };

/** Whether a file of this name is preallocated space for the next segment. */
export function isPipelineFile(name: string): boolean {
  return (TEMPORARY_NAMES as readonly string[]).includes(name);
}

export class SegmentPipeline {
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #directory: string;
  readonly #segmentBytes: number;
  readonly #preparesAhead: boolean;

  /** The number of files that were begun. It chooses the temporary name. */
  #fileCount = 0;
  /** The number of bytes that the records of the current segment take. */
  #currentSegmentBytes = 0;
  /** The preparation of the next file, from its beginning until `take` has returned the file. */
  #nextFile: Promise<PrepareResult> | undefined;
  /** Whether the filling must stop, because `take` or `close` waits for the file. */
  #mustStopFilling = false;
  #isClosed = false;
  /** Ends the pause after a piece of zeros early. It is set only during such a pause. */
  #endPause: (() => void) | undefined;
  /** Resumes the filling. It is set only while the filling waits for the log to grow. */
  #onGrowth: (() => void) | undefined;

  /**
   * @param preparesAhead whether files are prepared in the background. Otherwise `take` prepares
   *   the file, and fills all of it without pauses
   */
  constructor(
    disk: Disk,
    clock: Clock,
    directory: string,
    segmentBytes: number,
    preparesAhead: boolean,
  ) {
    this.#disk = disk;
    this.#clock = clock;
    this.#directory = directory;
    this.#segmentBytes = segmentBytes;
    this.#preparesAhead = preparesAhead;
  }

  /**
   * Called after each write with the size of the current segment. Starts or continues preparing the
   * next file when that is due.
   */
  logGrewTo(filledBytes: number): void {
    this.#currentSegmentBytes = filledBytes;
    if (this.#nextFile !== undefined) {
      this.#onGrowth?.();
      return;
    }
    const isDue = this.#preparesAhead && !this.#isClosed && this.#dueBytes() >= 0;
    if (isDue) this.#nextFile = this.#prepare();
  }

  /** Returns how many zeros the next file should have by now. It is negative until the file is due. */
  #dueBytes(): number {
    const beginAtBytes = this.#segmentBytes * BEGIN_AT_FRACTION;
    return (this.#currentSegmentBytes - beginAtBytes) / (1 - BEGIN_AT_FRACTION);
  }

  /**
   * Returns the prepared file, which the caller must close. If the disk was full when the file was
   * prepared, this tries once more, because there may be free space again.
   *
   * @throws WalError `WAL_WRITE_FAILED`, `WAL_LOCKED`
   */
  async take(): Promise<PreparedSegment> {
    this.#nextFile ??= this.#prepare();
    this.#stopFilling();
    let prepared = await this.#nextFile;
    if ("error" in prepared && isDiskFull(prepared.error)) prepared = await this.#prepare();
    this.#nextFile = undefined;
    this.#mustStopFilling = false;
    if ("error" in prepared) throw prepared.error;
    return prepared.segment;
  }

  /** Stops the preparation, and removes the prepared file if there is one. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stopFilling();
    const prepared = await this.#nextFile;
    this.#nextFile = undefined;
    if (prepared === undefined || "error" in prepared) return;
    await prepared.segment.file.close();
    // A failure can be ignored, because the next start removes the file, too.
    await this.#disk.removeFile(prepared.segment.path).catch(() => undefined);
  }

  /** Tells the filling to stop after its current piece, and wakes it if it waits. */
  #stopFilling(): void {
    // Without `#preparesAhead`, the filling has only just been started by `take`, and must finish.
    this.#mustStopFilling = this.#preparesAhead;
    this.#endPause?.();
    this.#onGrowth?.();
  }

  /** Creates, locks and preallocates the next file. It never rejects: `take` reports a failure. */
  async #prepare(): Promise<PrepareResult> {
    const path = joinPath(this.#directory, TEMPORARY_NAMES[this.#fileCount % 2]!);
    this.#fileCount++;
    let file: DiskFile | undefined;
    try {
      file = await this.#disk.open(path, "replace");
      if (!file.tryLock("segment")) {
        throw new WalError(
          "WAL_LOCKED",
          `${path} is locked by another process: two members must not share a data directory`,
        );
      }
      const isAllocated = (await file.allocate?.(this.#segmentBytes)) === true;
      if (!isAllocated) {
        await file.truncate(this.#segmentBytes);
        await this.#fill(file);
      }
      return { segment: { path, file } };
    } catch (error) {
      // A failure to close is ignored, because the first failure is the one to report.
      await file?.close().catch(() => undefined);
      if (error instanceof WalError) return { error };
      const detail = `the next segment ${path} of ${this.#segmentBytes} bytes cannot be prepared (${describeError(error)})`;
      return { error: new WalError("WAL_WRITE_FAILED", detail, {}, { cause: error }) };
    }
  }

  /** Writes and syncs zeros piece by piece, until the file is full or is needed. */
  async #fill(file: DiskFile): Promise<void> {
    for (let offset = 0; offset < this.#segmentBytes; offset += ZERO_PIECE_BYTES) {
      if (this.#preparesAhead) await this.#untilDue(offset);
      if (this.#mustStopFilling) return;

      const startedAt = this.#clock.now();
      await file.write([zeroPiece(this.#segmentBytes - offset)], offset);
      await file.datasync();

      const hasMorePieces = offset + ZERO_PIECE_BYTES < this.#segmentBytes;
      if (this.#preparesAhead && hasMorePieces) await this.#pause(this.#clock.now() - startedAt);
    }
  }

  /** Waits until the log has grown so far that the piece at `offset` is due, or the file is needed. */
  async #untilDue(offset: number): Promise<void> {
    while (!this.#mustStopFilling && this.#dueBytes() < offset) {
      const growth = Promise.withResolvers<void>();
      this.#onGrowth = growth.resolve;
      await growth.promise;
      this.#onGrowth = undefined;
    }
  }

  /** Leaves the disk to the saves after a piece that took `pieceMs`, unless the file is needed. */
  async #pause(pieceMs: number): Promise<void> {
    if (this.#mustStopFilling) return;
    await new Promise<void>((resolve) => {
      const timer = this.#clock.after(pieceMs * PAUSE_FACTOR, resolve);
      this.#endPause = () => {
        timer.cancel();
        resolve();
      };
    });
    this.#endPause = undefined;
  }
}

function isDiskFull(error: unknown): boolean {
  const cause = error instanceof WalError ? error.cause : undefined;
  return cause instanceof DiskError && cause.code === "DISK_FULL";
}

/** Removes the temporary files that the pipeline of an earlier run has left. */
export async function removeStalePipelineFiles(disk: Disk, directory: string): Promise<void> {
  for (const { name } of await disk.list(directory)) {
    if (isPipelineFile(name)) await disk.removeFile(joinPath(directory, name));
  }
}
