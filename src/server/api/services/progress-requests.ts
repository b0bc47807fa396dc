/**
 * Limits the rate at which the progress requests of one watch stream are served.
 *
 * Some clients request progress after every response, including a progress response. Each event
 * then starts one more endless exchange, and these would soon leave the member no time for writes.
 * etcd drops requests when 128 responses are queued. Walnut instead merges the excess requests of
 * an interval into one.
 *
 * Invariant: every request is followed by a report, at the latest at the end of its interval.
 */
import type { Clock, Timer } from "../../../base/platform/clock.ts";

/** The number of requests in each interval that are served individually. */
export const PROGRESS_BURST = 128;
export const PROGRESS_INTERVAL_MS = 50;

export class ProgressRequests {
  readonly #clock: Clock;
  readonly #reportProgress: () => void;

  #intervalEndsAt = Number.NEGATIVE_INFINITY;
  /** The number of requests that may still be served individually in this interval. */
  #burstLeft = 0;
  /** Set while merged requests wait for their report. */
  #timer: Timer | undefined;

  /** @param reportProgress asks the member to send the stream a progress notification */
  constructor(clock: Clock, reportProgress: () => void) {
    this.#clock = clock;
    this.#reportProgress = reportProgress;
  }

  /** Serves a progress request, either at once or at the end of the interval. */
  onRequest(): void {
    // The report that is already scheduled covers this request, too.
    if (this.#timer !== undefined) return;

    const now = this.#clock.now();
    if (now >= this.#intervalEndsAt) {
      this.#intervalEndsAt = now + PROGRESS_INTERVAL_MS;
      this.#burstLeft = PROGRESS_BURST;
    }

    if (this.#burstLeft > 0) {
      this.#burstLeft--;
      this.#reportProgress();
      return;
    }
    this.#timer = this.#clock.after(this.#intervalEndsAt - now, () => {
      this.#timer = undefined;
      this.#reportProgress();
    });
  }

  /** Cancels a scheduled report. Call it when the stream has ended. */
  close(): void {
    this.#timer?.cancel();
  }
}
