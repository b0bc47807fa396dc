/**
 * Times out a request to S3 that makes no progress. A large transfer may take any time, as long as
 * it moves.
 */
import {
  clearTimeout,
  setImmediate,
  setTimeout,
} from "../../../../base/platform/node/real-time.ts";

/** The storage has made no progress in time. */
class StallError extends Error {
  override readonly name = "StallError";
}

/** Calls back when the expected progress is overdue. */
export class Watchdog {
  readonly #onStall: (error: Error) => void;
  #timer: NodeJS.Timeout | undefined;
  #hasEnded = false;

  constructor(onStall: (error: Error) => void) {
    this.#onStall = onStall;
  }

  /**
   * Starts the timeout anew. Unless it is started again, paused or ended within `withinMs`, the
   * watchdog calls back.
   */
  expectProgress(withinMs: number): void {
    this.pause();
    if (this.#hasEnded) return;

    const reportUnlessProgressed = (): void => {
      if (this.#timer !== timer) return;
      this.#onStall(new StallError(`no progress for ${Math.round(withinMs / 1000)} s`));
    };
    // If this thread was blocked, the response may have arrived meanwhile. Timers run before input
    // is read, so the verdict waits until the event loop has read it.
    const timer: NodeJS.Timeout = setTimeout(() => {
      setImmediate(reportUnlessProgressed);
    }, withinMs);
    this.#timer = timer;
  }

  /** Stops the timeout until the next call of `expectProgress`. */
  pause(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  /** Stops the timeout for good. Later calls of `expectProgress` have no effect. */
  end(): void {
    this.#hasEnded = true;
    this.pause();
  }
}
