/**
 * Thins out a frequent log line. In each second, the first lines are all written, and after that
 * only every n-th line. Writing a line costs a system call, and repeated lines contain nothing
 * new.
 */
import { SECOND_MS } from "../../../base/units.ts";

/**
 * Frequent warnings are sampled, as in etcd's log. In each second, the first `LOG_SAMPLING_INITIAL`
 * are logged, and after that one in `LOG_SAMPLING_THEREAFTER`.
 */
const LOG_SAMPLING_INITIAL = 100;
const LOG_SAMPLING_THEREAFTER = 100;

export class LineSampler {
  #secondStartedAt = Number.NEGATIVE_INFINITY;
  #linesInSecond = 0;

  /**
   * Counts a line, and returns whether to write it.
   *
   * @param now the time on the monotonic clock, in milliseconds
   */
  admits(now: number): boolean {
    if (now - this.#secondStartedAt >= SECOND_MS) {
      this.#secondStartedAt = now;
      this.#linesInSecond = 0;
    }
    this.#linesInSecond++;
    const surplusLines = this.#linesInSecond - LOG_SAMPLING_INITIAL;
    return surplusLines <= 0 || surplusLines % LOG_SAMPLING_THEREAFTER === 0;
  }
}
