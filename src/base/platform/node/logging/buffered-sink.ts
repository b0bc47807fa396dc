/**
 * Writes log lines without letting the output stop the member.
 *
 * A blocking write to a full pipe would stop the whole member, including its heartbeats. So a line
 * is written at once if the output accepts it, and is buffered otherwise. A closed pipe or a full
 * disk does not stop the member either: lines are buffered up to a limit, and then dropped.
 */
import type { LineSink } from "./line-sink.ts";
import { setTimeout } from "../real-time.ts";
import type { Write } from "../shared-descriptor.ts";

/** The limit of the buffer. A line that would exceed it is dropped. */
const BUFFERED_BYTES_MAX = 1024 * 1024;
/** The pause before a full pipe is tried again. */
const RETRY_MS = 20;
/** How often an exiting process makes that pause, so that a slow reader still gets the last error. */
const EXIT_WAITS_MAX = 100;

/** The sink of a stream, or of a file that is not rotated. */
export class BufferedSink implements LineSink {
  readonly #write: Write;
  /** The lines that are not written yet, oldest first. The first may be the rest of a partial write. */
  readonly #bufferedLines: Uint8Array[] = [];
  #bufferedBytes = 0;
  #isRetryScheduled = false;

  constructor(write: Write) {
    this.#write = write;
  }

  write(line: string): void {
    const bytes = Buffer.from(line);
    if (this.#bufferedBytes + bytes.length <= BUFFERED_BYTES_MAX) {
      this.#bufferedLines.push(bytes);
      this.#bufferedBytes += bytes.length;
    }
    this.#flushOrRetry();
  }

  /**
   * Writes the buffered lines. If the output is full, tries again after a pause, or at the
   * process's exit.
   */
  #flushOrRetry(): void {
    const outcome = this.#flush();
    if (outcome !== "full" || this.#isRetryScheduled) return;

    this.#isRetryScheduled = true;
    const flushAtExit = (): void => this.#flushAtExit();
    process.once("exit", flushAtExit);
    setTimeout(() => {
      this.#isRetryScheduled = false;
      process.off("exit", flushAtExit);
      this.#flushOrRetry();
    }, RETRY_MS).unref();
  }

  /** Timers no longer run during an exit, so this blocks the thread between its attempts. */
  #flushAtExit(): void {
    const sleeper = new Int32Array(new SharedArrayBuffer(4));
    for (let waits = 0; waits < EXIT_WAITS_MAX; waits++) {
      if (this.#flush() !== "full") return;
      Atomics.wait(sleeper, 0, 0, RETRY_MS);
    }
  }

  /** Writes buffered lines until none is left, the output is full, or a write fails. */
  #flush(): "done" | "full" | "failed" {
    while (this.#bufferedLines.length > 0) {
      const line = this.#bufferedLines[0]!;
      let written: number;
      try {
        written = this.#write(line);
      } catch {
        // There is nowhere to report a failure of the log. The next line causes another attempt.
        return "failed";
      }
      if (written === 0) return "full";

      this.#bufferedBytes -= written;
      if (written === line.length) this.#bufferedLines.shift();
      else this.#bufferedLines[0] = line.subarray(written);
    }
    return "done";
  }
}
