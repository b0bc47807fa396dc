/**
 * Writes the request log to a file or a named pipe (docs/reference/diagnosis.md#the-request-log).
 *
 * A slow disk, or a pipe that nobody reads, must not slow the member down. So lines wait in memory
 * up to a limit, and further lines are dropped. The invariants are:
 *
 * - Adding a line never waits. Only one write runs at a time, so a file that hangs blocks at most
 *   one thread of Node's pool.
 * - Each line is either written or counted as dropped. As soon as the log can be written again, it
 *   gets a line that says how many lines were dropped.
 */
import { constants } from "node:fs";
import { type FileHandle, open, stat } from "node:fs/promises";
import { describeError } from "../../base/errors.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { RequestLog } from "../../server/api/usage/call-account.ts";
import { throwInvalidOptions } from "../invalid-options.ts";

/** New lines are dropped while this many characters wait to be written. */
const QUEUED_LENGTH_MAX = 4 * 1024 * 1024;
/** Lines are gathered for this long before a write. A full pipe is also retried at this interval. */
const WRITE_INTERVAL_MS = 20;
/** How long `close` waits for the last lines to be written. */
const CLOSE_WAIT_MS_MAX = 1_000;
const FILE_MODE = 0o600;
const LINE_FEED = 0x0a;

export class RequestLogFile implements RequestLog {
  droppedLines = 0;

  readonly #path: string;
  readonly #clock: Clock;
  #file: FileHandle;
  #isClosed = false;

  #queuedLines: string[] = [];
  /** The number of characters in `#queuedLines`. */
  #queuedLength = 0;
  /** The running `#writeUntilQueueIsEmpty`. Undefined while no line is queued or being written. */
  #writeLoop: Promise<void> | undefined;
  /** The part of `droppedLines` that the log already reports. */
  #reportedDropCount = 0;
  /** Whether a failed write has left the file in the middle of a line. */
  #endsInTornLine = false;

  private constructor(path: string, file: FileHandle, clock: Clock) {
    this.#path = path;
    this.#file = file;
    this.#clock = clock;
  }

  /** @throws MemberError `OPTIONS_INVALID` if the file cannot be opened */
  static async open(path: string, clock: Clock): Promise<RequestLogFile> {
    const file = await openForAppending(path).catch((error: unknown) =>
      throwInvalidOptions(
        `--request-log: ${path} cannot be written (${describeError(error)}); give a file in a directory that exists, or a named pipe`,
      ),
    );
    return new RequestLogFile(path, file, clock);
  }

  /** Queues a line, or counts it as dropped. `formatLine` is not called for a dropped line. */
  add(formatLine: () => string): void {
    if (this.#isClosed || this.#queuedLength >= QUEUED_LENGTH_MAX) {
      this.droppedLines++;
      return;
    }
    const line = formatLine();
    this.#queuedLines.push(line);
    this.#queuedLength += line.length;
    if (this.#writeLoop === undefined) this.#writeLoop = this.#writeUntilQueueIsEmpty();
  }

  /** Waits for the queued lines to be written, but not longer than a second, and closes the file. */
  async close(): Promise<void> {
    const { promise: writtenOrTimedOut, resolve } = Promise.withResolvers<void>();
    const timeout = this.#clock.after(CLOSE_WAIT_MS_MAX, resolve, "process");
    void Promise.resolve(this.#writeLoop).then(() => {
      timeout.cancel();
      resolve();
    });
    await writtenOrTimedOut;

    this.#isClosed = true;
    // Closing the file is not awaited, because it would wait for a write that hangs.
    this.#file.close().catch(() => undefined);
  }

  async #writeUntilQueueIsEmpty(): Promise<void> {
    do {
      await this.#waitOneInterval();
      await this.#writeQueuedLines();
    } while (this.#queuedLines.length > 0);
    this.#writeLoop = undefined;
  }

  /** Writes the queued lines as one batch, followed by a notice if lines have been dropped. */
  async #writeQueuedLines(): Promise<void> {
    const lines = this.#queuedLines;
    this.#queuedLines = [];
    this.#queuedLength = 0;

    const dropCount = this.droppedLines - this.#reportedDropCount;
    const time = new Date(this.#clock.wallNow()).toISOString();
    const notices = dropCount > 0 ? [`${JSON.stringify({ time, dropped: dropCount })}\n`] : [];
    const endOfTornLine = this.#endsInTornLine ? "\n" : "";
    const batch = Buffer.from(endOfTornLine + lines.join("") + notices.join(""));

    const unwrittenCount = await this.#write(batch);
    if (unwrittenCount === 0) {
      this.#reportedDropCount += dropCount;
    } else {
      // Only the lines of requests count as dropped, not the notice or the end of a torn line.
      this.droppedLines += Math.min(lines.length, unwrittenCount - notices.length);
    }
  }

  /** Returns the number of lines that could not be written completely. */
  async #write(bytes: Buffer): Promise<number> {
    // If the path cannot be opened again, writing to the old file is better than dropping the
    // lines.
    await this.#reopenIfRotated().catch(() => undefined);

    let offset = 0;
    while (offset < bytes.length && !this.#isClosed) {
      try {
        const { bytesWritten } = await this.#file.write(bytes, offset);
        offset += bytesWritten;
      } catch (error) {
        const isPipeFull = (error as NodeJS.ErrnoException).code === "EAGAIN";
        if (!isPipeFull) break;
        await this.#waitOneInterval();
      }
    }

    if (offset > 0) this.#endsInTornLine = bytes[offset - 1] !== LINE_FEED;
    return countLineFeeds(bytes.subarray(offset));
  }

  /** Opens the path again if the file was renamed or removed, as by logrotate. */
  async #reopenIfRotated(): Promise<void> {
    const fileAtPath = await stat(this.#path).catch(() => undefined);
    const openFile = await this.#file.stat();
    if (fileAtPath?.ino === openFile.ino) return;

    const rotatedFile = this.#file;
    this.#file = await openForAppending(this.#path);
    await rotatedFile.close();
  }

  #waitOneInterval(): Promise<void> {
    return new Promise((resolve) => void this.#clock.after(WRITE_INTERVAL_MS, resolve));
  }
}

async function openForAppending(path: string): Promise<FileHandle> {
  const { O_APPEND, O_CREAT, O_NONBLOCK, O_RDWR, O_WRONLY } = constants;
  const existingFile = await stat(path).catch(() => undefined);
  // Opening a pipe only for writing fails while the pipe has no reader.
  const accessMode = existingFile?.isFIFO() === true ? O_RDWR : O_WRONLY;
  return open(path, accessMode | O_APPEND | O_CREAT | O_NONBLOCK, FILE_MODE);
}

function countLineFeeds(bytes: Buffer): number {
  let count = 0;
  for (const byte of bytes) {
    if (byte === LINE_FEED) count++;
  }
  return count;
}
