/** When a failed task may run again: the pause doubles with each failure, up to a minute. */

const PAUSE_MS_MIN = 1000;
const PAUSE_MS_MAX = 60_000;

export class Retry {
  /** Number of failures since the last success. */
  failures = 0;
  #nextAt = 0;

  /** @param now monotonic time in milliseconds */
  isDue(now: number): boolean {
    return now >= this.#nextAt;
  }

  /** Returns the pause in milliseconds. */
  failed(now: number): number {
    const pause = Math.min(PAUSE_MS_MAX, PAUSE_MS_MIN * 2 ** Math.min(this.failures, 10));
    this.failures++;
    this.#nextAt = now + pause;
    return pause;
  }

  succeeded(): void {
    this.failures = 0;
    this.#nextAt = 0;
  }
}
