/**
 * A log file that is rotated when it is full (`--enable-log-rotation`), with the names, units and
 * rules of lumberjack, which etcd uses:
 *
 *     etcd.log                               the current file
 *     etcd-2026-01-02T03-04-05.678.log       a file that was rotated at that time (UTC by default)
 *     etcd-2026-01-02T03-04-05.678.log.gz    the same, compressed
 *
 * Lines are written synchronously, as for every output, so the last line before a process ends is
 * in the file. Old files ("backups", in lumberjack's terms) are compressed and removed in the
 * background. No library does both, because the libraries with rotation write asynchronously.
 *
 * Invariants:
 *
 * - A line is never split between two files. A line that is larger than the limit gets a file of
 *   its own.
 * - A failure loses lines, but never stops the member. If the rename of a full file fails, the line
 *   is lost, and the next line tries again.
 * - Only files whose names have the form above are removed.
 */
import {
  createReadStream,
  createWriteStream,
  existsSync,
  fstatSync,
  openSync,
  closeSync,
  renameSync,
  writeSync,
} from "node:fs";
import { readdir, rename, rm } from "node:fs/promises";
import { basename, dirname, extname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import type { LineSink } from "./line-sink.ts";
import { wallNow } from "../real-time.ts";

/** When a log file is replaced by a new one, and which old files are kept. */
export interface LogRotation {
  /** The size limit of a file. */
  readonly bytesMax: number;
  /** The number of old files to keep; 0 keeps all. */
  readonly backupsMax: number;
  /** How long old files are kept, in milliseconds; 0 for no limit. */
  readonly ageMsMax: number;
  /** Whether the timestamps in names are in local time instead of UTC. */
  readonly localTime: boolean;
  /** Whether old files are compressed with gzip. */
  readonly compress: boolean;
}

const FILE_MODE = 0o600;
/** Matches the timestamp in the name of an old file. */
const STAMP = /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}$/;
const GZIP_SUFFIX = ".gz";

export class RotatingFile implements LineSink {
  readonly #path: string;
  readonly #rotation: LogRotation;
  readonly #now: () => number;
  #fd: number;
  #isOpen = true;
  #size: number;
  /** The background cleanup of old files, while it runs. */
  #cleanup: Promise<void> | undefined;
  /** Whether a cleanup was requested since the last pass over the old files began. */
  #isCleanupDue = false;

  /** @throws the system's error when the file cannot be opened */
  constructor(path: string, rotation: LogRotation, now: () => number = wallNow) {
    this.#path = path;
    this.#rotation = rotation;
    this.#now = now;
    this.#fd = openSync(path, "a", FILE_MODE);
    this.#size = fstatSync(this.#fd).size;
    this.#requestCleanup();
  }

  write(line: string): void {
    if (!this.#isOpen) return;
    const bytes = Buffer.from(line);
    try {
      const isFull = this.#size > 0 && this.#size + bytes.length > this.#rotation.bytesMax;
      if (isFull) this.#rotate();
      let written = 0;
      while (written < bytes.length) written += writeSync(this.#fd, bytes, written);
      this.#size += bytes.length;
    } catch {
      // The line is lost; the member continues.
    }
  }

  close(): void {
    if (this.#isOpen) closeSync(this.#fd);
    this.#isOpen = false;
  }

  /** Resolves when the compression and removal of old files has finished. */
  async settled(): Promise<void> {
    while (this.#cleanup !== undefined) await this.#cleanup;
  }

  #rotate(): void {
    renameSync(this.#path, this.#unusedBackupPath());
    const fullFd = this.#fd;
    this.#fd = openSync(this.#path, "a", FILE_MODE);
    this.#size = fstatSync(this.#fd).size;
    closeSync(fullFd);
    this.#requestCleanup();
  }

  /**
   * Returns an unused path for the file that is being rotated. Files that are rotated in the same
   * millisecond get different timestamps.
   */
  #unusedBackupPath(): string {
    for (let at = this.#now(); ; at++) {
      const path = backupPath(this.#path, timestampOf(at, this.#rotation.localTime));
      if (!existsSync(path) && !existsSync(path + GZIP_SUFFIX)) return path;
    }
  }

  /** Starts a cleanup, or makes the running cleanup do another pass. */
  #requestCleanup(): void {
    this.#isCleanupDue = true;
    this.#cleanup ??= this.#cleanUpWhileDue().finally(() => {
      this.#cleanup = undefined;
    });
  }

  async #cleanUpWhileDue(): Promise<void> {
    while (this.#isCleanupDue) {
      this.#isCleanupDue = false;
      // A failed cleanup is repeated after the next rotation.
      await this.#cleanUpOnce().catch(() => undefined);
    }
  }

  /** Removes the old files that exceed the limits, and compresses the rest if that is configured. */
  async #cleanUpOnce(): Promise<void> {
    const directory = dirname(this.#path);
    const backups = (await readdir(directory))
      .flatMap((name) => {
        const stamp = stampIn(name, this.#path);
        return stamp === undefined ? [] : [{ name, stamp }];
      })
      .sort((a, b) => (a.stamp < b.stamp ? 1 : -1));
    const keptStamps = this.#stampsToKeep(backups.map(({ stamp }) => stamp));

    for (const { name, stamp } of backups) {
      const path = join(directory, name);
      if (!keptStamps.has(stamp)) await rm(path, { force: true });
      else if (this.#rotation.compress && !name.endsWith(GZIP_SUFFIX)) await compressFile(path);
    }
  }

  /**
   * Applies the limits of number and age to the timestamps of the old files, which must be sorted
   * newest first.
   */
  #stampsToKeep(stamps: readonly string[]): Set<string> {
    const { backupsMax, ageMsMax, localTime } = this.#rotation;
    // A file and its compressed copy count as one file, because a crash may have left both.
    const distinct = [...new Set(stamps)];
    const newest = backupsMax > 0 ? distinct.slice(0, backupsMax) : distinct;
    const oldestAllowed = timestampOf(this.#now() - ageMsMax, localTime);
    return new Set(newest.filter((stamp) => ageMsMax === 0 || stamp >= oldestAllowed));
  }
}

/** Replaces a file by its compressed copy. The copy is complete before the original is removed. */
async function compressFile(path: string): Promise<void> {
  const unfinished = `${path}${GZIP_SUFFIX}.tmp`;
  await pipeline(
    createReadStream(path),
    createGzip(),
    createWriteStream(unfinished, { mode: FILE_MODE }),
  );
  await rename(unfinished, path + GZIP_SUFFIX);
  await rm(path, { force: true });
}

function backupPath(path: string, stamp: string): string {
  const extension = extname(path);
  return join(dirname(path), `${basename(path, extension)}-${stamp}${extension}`);
}

/**
 * Returns the timestamp in `name` if that is the name of an old file of the log at `path`, and
 * otherwise undefined.
 */
function stampIn(name: string, path: string): string | undefined {
  const extension = extname(path);
  const prefix = `${basename(path, extension)}-`;
  const plain = name.endsWith(GZIP_SUFFIX) ? name.slice(0, -GZIP_SUFFIX.length) : name;
  if (!plain.startsWith(prefix) || !plain.endsWith(extension)) return undefined;
  const stamp = plain.slice(prefix.length, plain.length - extension.length);
  return STAMP.test(stamp) ? stamp : undefined;
}

/**
 * Formats a time for a file name, such as `2026-01-02T03-04-05.678`. Within one time zone, these
 * texts sort by time.
 */
function timestampOf(at: number, localTime: boolean): string {
  const shift = localTime ? new Date(at).getTimezoneOffset() * 60_000 : 0;
  return new Date(at - shift).toISOString().slice(0, -1).replaceAll(":", "-");
}
