/**
 * Measures how long it takes to encode and queue the responses of watch streams. The histograms
 * have the names of the metrics of etcd 3.7's send loop, although Walnut has no such loop.
 */
import type { Clock } from "../../../base/platform/clock.ts";
import type { Metrics, Observations } from "../../member/metrics.ts";
import { SampledTimer } from "../../member/sampled-timer.ts";

const METRIC_PREFIX = "etcd_debugging_server_watch_send_loop";

/** Each `begin` must be followed by its `end` within the same event loop iteration. */
export class WatchTimes {
  readonly #eventsTimer: SampledTimer;
  readonly #noticeTimer: SampledTimer;
  readonly #secondsPerDelivery: Observations;
  readonly #secondsPerEvent: Observations;
  readonly #secondsPerNotice: Observations;

  constructor(clock: Pick<Clock, "now">, metrics: Metrics) {
    this.#eventsTimer = new SampledTimer(clock);
    this.#noticeTimer = new SampledTimer(clock);
    this.#secondsPerDelivery = metrics.observations(
      `${METRIC_PREFIX}_watch_stream_duration_seconds`,
    );
    this.#secondsPerEvent = metrics.observations(
      `${METRIC_PREFIX}_watch_stream_duration_per_event_seconds`,
    );
    this.#secondsPerNotice = metrics.observations(
      `${METRIC_PREFIX}_control_stream_duration_seconds`,
    );
  }

  /** Call this before some events are sent to a watcher. */
  beginEvents(): void {
    this.#eventsTimer.begin();
  }

  endEvents(eventCount: number): void {
    const seconds = this.#eventsTimer.end() / 1000;
    this.#secondsPerDelivery.observe(seconds);
    this.#secondsPerEvent.observe(seconds / Math.max(1, eventCount));
  }

  /** Call this before a response without events is sent. */
  beginNotice(): void {
    this.#noticeTimer.begin();
  }

  endNotice(): void {
    this.#secondsPerNotice.observe(this.#noticeTimer.end() / 1000);
  }
}
