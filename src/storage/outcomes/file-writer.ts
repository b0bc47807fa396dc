/**
 * Writes and deletes the files of the record in the background, so that a bad disk under them stops
 * nothing:
 *
 * - It makes one call to the disk at a time, so a disk that hangs holds one thread of the pool.
 * - Its queue is bounded. When the queue is full, outcomes are dropped.
 * - After a failure it drops all outcomes for a while, and then begins a new file.
 * - It logs only the first problem, until a write has succeeded again.
 */
import { describeError } from "../../base/errors.ts";
import type { Clock, Timer } from "../../base/platform/clock.ts";
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import type { Log } from "../../base/platform/log.ts";
import { mebibytes, seconds } from "../../base/units.ts";
import { listSegments } from "../wal/segment-files.ts";
import { listRecordFiles, recordPathOf } from "./files.ts";

/** This is enough for about a million entries. */
export const QUEUE_BYTES_MAX: number = mebibytes(1);
export const FAILURE_PAUSE_MS: number = seconds(10);
export const CLOSE_MS_MAX: number = seconds(1);

export interface FileWriterDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
}

export interface RecordPaths {
  readonly outcomesDir: string;
  readonly walDir: string;
}

interface BlockWrite {
  /** The index in the name of the file. */
  readonly fileIndex: number;
  readonly offset: number;
  readonly bytes: Uint8Array;
}

export class FileWriter {
  readonly #dependencies: FileWriterDependencies;
  readonly #paths: RecordPaths;
  readonly #onFailure: () => void;

  /** While it is `paused` after a failure, and once it is `closing`, it accepts no writes. */
  #state: "open" | "paused" | "closing" | "abandoned" = "open";
  readonly #queue: BlockWrite[] = [];
  #queuedBytes = 0;
  #isPurgeDue = false;
  /** The work on the queue, if it is in progress. It never rejects. */
  #work: Promise<void> | undefined;
  #openFile: { readonly fileIndex: number; readonly file: DiskFile } | undefined;
  #pauseTimer: Timer | undefined;
  #hasWarned = false;
  #closing: Promise<void> | undefined;

  /** @param onFailure called when queued blocks are dropped. The next block must begin a new file. */
  constructor(dependencies: FileWriterDependencies, paths: RecordPaths, onFailure: () => void) {
    this.#onFailure = onFailure;
    this.#dependencies = dependencies;
    this.#paths = paths;
  }

  get isAccepting(): boolean {
    return this.#state === "open" && this.#queuedBytes < QUEUE_BYTES_MAX;
  }

  get isHung(): boolean {
    return this.#state === "abandoned" && this.#work !== undefined;
  }

  /** The work on the queued blocks, or undefined if there is none. It may hang, but never rejects. */
  get work(): Promise<void> | undefined {
    return this.#work;
  }

  /** Queues a block. The first block of each file must have the offset 0. */
  write(fileIndex: number, offset: number, bytes: Uint8Array): void {
    if (this.#state !== "open") return;

    // A block that has grown replaces its earlier form, if that is still waiting.
    const last = this.#queue.at(-1);
    if (last?.fileIndex === fileIndex && last.offset === offset) {
      this.#queue.pop();
      this.#queuedBytes -= last.bytes.length;
    }
    this.#queue.push({ fileIndex, offset, bytes });
    this.#queuedBytes += bytes.length;
    if (this.#queuedBytes >= QUEUE_BYTES_MAX) this.#warn("the disk does not respond");
    this.#work ??= this.#workOff();
  }

  /** Deletes the files whose segments are gone. That also frees space after a failure. */
  purge(): void {
    if (this.#state !== "open" && this.#state !== "paused") return;
    this.#isPurgeDue = true;
    this.#work ??= this.#workOff();
  }

  /** Writes what is queued, and closes the file. It gives up after `CLOSE_MS_MAX`. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#state = "closing";
    this.#pauseTimer?.cancel();
    this.#work = this.#closeAfter(this.#work);

    const { promise: timedOut, resolve } = Promise.withResolvers<void>();
    const timer = this.#dependencies.clock.after(CLOSE_MS_MAX, resolve, "process");
    await Promise.race([this.#work, timedOut]);
    timer.cancel();

    // No file may be changed from now on, because the directory may be moved or used again.
    this.#state = "abandoned";
  }

  async #closeAfter(work: Promise<void> | undefined): Promise<void> {
    await work;
    await this.#closeFile();
    this.#work = undefined;
  }

  async #workOff(): Promise<void> {
    do {
      const write = this.#queue.shift();
      if (write === undefined) await this.#removeFilesBeforeLog();
      else await this.#writeBlock(write);
    } while (this.#state !== "abandoned" && (this.#queue.length > 0 || this.#isPurgeDue));
    if (this.#state === "open" || this.#state === "paused") this.#work = undefined;
  }

  async #writeBlock({ fileIndex, offset, bytes }: BlockWrite): Promise<void> {
    this.#queuedBytes -= bytes.length;
    const isNewFile = this.#openFile?.fileIndex !== fileIndex;
    try {
      if (isNewFile) await this.#beginFile(fileIndex);
      await this.#openFile?.file.write([bytes], offset);
      if (this.#queue.length === 0) this.#hasWarned = false;
    } catch (error) {
      this.#pauseAfter(error);
      await this.#closeFile();
      // A disk that stays full must not collect empty files. The first failure has been reported.
      if (isNewFile) await this.#removeFiles((index) => index === fileIndex).catch(() => undefined);
    }
  }

  async #beginFile(fileIndex: number): Promise<void> {
    const { disk } = this.#dependencies;
    const { outcomesDir } = this.#paths;
    await this.#closeFile();
    await disk.makeFolder(outcomesDir);

    // Files from this index on are left from before a crash, or from another history.
    await this.#removeFiles((firstIndex) => firstIndex >= fileIndex);
    if (this.#state === "abandoned") return;
    const file = await disk.open(recordPathOf(outcomesDir, fileIndex), "create");
    this.#openFile = { fileIndex, file };

    // etcd or an earlier release may have purged segments, and left their outcomes.
    this.#isPurgeDue = true;
  }

  async #removeFilesBeforeLog(): Promise<void> {
    this.#isPurgeDue = false;
    try {
      const [oldestSegment] = await listSegments(this.#dependencies.disk, this.#paths.walDir);
      await this.#removeFiles((firstIndex) => firstIndex < (oldestSegment?.index ?? 0));
    } catch (error) {
      // The next purge tries the same files again.
      const { log } = this.#dependencies;
      log.warn("failed to purge old outcomes", { error: describeError(error) });
    }
  }

  async #removeFiles(isObsolete: (firstIndex: number) => boolean): Promise<void> {
    const { disk } = this.#dependencies;
    const { outcomesDir } = this.#paths;
    const firstIndexes = await listRecordFiles(disk, outcomesDir);
    for (const firstIndex of firstIndexes.filter(isObsolete)) {
      if (this.#state === "abandoned") return;
      await disk.removeFile(recordPathOf(outcomesDir, firstIndex));
    }
  }

  async #closeFile(): Promise<void> {
    const file = this.#openFile?.file;
    this.#openFile = undefined;
    // If this fails, outcomes may be missing. A reader copes with that, and nobody could act on it.
    await file?.close().catch(() => undefined);
  }

  #pauseAfter(error: unknown): void {
    this.#warn(describeError(error));
    this.#queue.length = 0;
    this.#queuedBytes = 0;
    this.#onFailure();
    if (this.#state !== "open") return;
    this.#state = "paused";
    this.#pauseTimer = this.#dependencies.clock.after(FAILURE_PAUSE_MS, () => {
      this.#state = "open";
    });
  }

  #warn(error: string): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    this.#dependencies.log.warn("failed to record the outcomes of requests", {
      path: this.#paths.outcomesDir,
      error,
      effect: "no data is at risk, but log, history and undo know less about these requests",
    });
  }
}
