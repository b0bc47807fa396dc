/**
 * Says when a failed task may run again. The pause doubles with each failure, by default from a
 * second to a minute. All times are milliseconds on the monotonic clock.
 */
import { backoffMs } from "../../base/backoff.ts";

const DOUBLINGS_MAX = 10;

export class Retry {
  /** The number of failures since the last success. */
  failures = 0;
  readonly #pauseMsMin: number;
  readonly #pauseMsMax: number;
  #nextAttemptAt = 0;

  constructor(pauseMsMin = 1000, pauseMsMax = 60_000) {
    this.#pauseMsMin = pauseMsMin;
    this.#pauseMsMax = pauseMsMax;
  }

  /** Whether the pause after the last failure is over. */
  isDue(now: number): boolean {
    return now >= this.#nextAttemptAt;
  }

  /** Records a failure, and returns the pause until the next attempt. */
  failed(now: number): number {
    const doublings = Math.min(this.failures, DOUBLINGS_MAX);
    const pauseMs = backoffMs({ firstMs: this.#pauseMsMin, maxMs: this.#pauseMsMax }, doublings);
    this.failures++;
    this.#nextAttemptAt = now + pauseMs;
    return pauseMs;
  }

  /** Records a success. The next attempt is due at once, and the pauses begin anew. */
  succeeded(): void {
    this.failures = 0;
    this.#nextAttemptAt = 0;
  }
}
