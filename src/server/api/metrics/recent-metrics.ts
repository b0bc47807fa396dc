/**
 * The gauges `walnut_recent_…`, which say how the disk, the proposals and the event loop have fared
 * in the last 15 minutes.
 *
 * Counters only give totals since the start. Prometheus derives recent rates from a series of
 * scrapes, but `walnut doctor` scrapes only once. So the member copies a few counters at the start
 * of each minute, and reports the differences itself.
 */
import { RECENT_MINUTES } from "../../../base/limits.ts";
import type { Distribution, Family, Registry, Sample } from "./registry.ts";

/** The member's metrics from which the gauges are derived. */
export interface RecentSources {
  /** The durations of the WAL's syncs. */
  readonly logSyncs: Family<Distribution>;
  /** The durations of the commits of `db`. */
  readonly commits: Family<Distribution>;
  readonly failedProposals: Sample;
}

/** The record of one minute. */
interface Minute {
  // The bucket counts and the counter of `RecentSources`, as they were when the minute began.
  readonly logSyncs: readonly number[];
  readonly commits: readonly number[];
  readonly failedProposals: number;
  /** Whether the event loop has lagged during the minute. */
  hasLagged: boolean;
}

/** The event loop lags if its delay exceeds this. The alert `WalnutTooLittleCpu` has the same limit. */
const LAG_SECONDS_MAX = 0.1;

export class RecentMetrics {
  readonly #sources: RecentSources;
  /** The last `RECENT_MINUTES` whole minutes, oldest first, and then the current minute. */
  readonly #minutes: Minute[] = [];

  constructor(sources: RecentSources) {
    this.#sources = sources;
    this.beginMinute();
  }

  /** Call this once a minute. */
  beginMinute(): void {
    const { logSyncs, commits, failedProposals } = this.#sources;
    this.#minutes.push({
      logSyncs: [...logSyncs.with({}).counts],
      commits: [...commits.with({}).counts],
      failedProposals: failedProposals.value,
      hasLagged: false,
    });
    if (this.#minutes.length > RECENT_MINUTES + 1) this.#minutes.shift();
  }

  /**
   * Records a measurement of the event loop's lag.
   *
   * @param seconds the 99th percentile of the lag since the last measurement
   */
  onLag(seconds: number): void {
    if (seconds > LAG_SECONDS_MAX) this.#minutes.at(-1)!.hasLagged = true;
  }

  /** Adds the gauges, with their current values, to the registry of a scrape. */
  addTo(registry: Registry): void {
    const { logSyncs, commits } = this.#sources;
    const oldest = this.#minutes[0]!;
    const addGauge = (name: string, subject: string, labels: string[] = []): Family<Sample> => {
      const help = `${subject}, of the last ${RECENT_MINUTES} minutes.`;
      return registry.samples({ name, kind: "gauge", help, labels });
    };
    const addDurationGauge = (name: string, subject: string): Family<Sample> =>
      addGauge(name, `${subject} that took at most max_seconds`, ["max_seconds"]);

    const recentSyncs = addDurationGauge("walnut_recent_wal_fsyncs", "Syncs of the log");
    setToGrowth(recentSyncs, logSyncs, oldest.logSyncs);

    const recentCommits = addDurationGauge("walnut_recent_backend_commits", "Commits of db");
    setToGrowth(recentCommits, commits, oldest.commits);

    const failing = addGauge("walnut_recent_failing_minutes", "Minutes in which a proposal failed");
    failing.with({}).value = this.#countFailingMinutes();

    const lagging = addGauge(
      "walnut_recent_lagging_minutes",
      "Minutes in which the event loop lagged",
    );
    lagging.with({}).value = this.#minutes.filter(({ hasLagged }) => hasLagged).length;
  }

  /** Counts the minutes in which the counter of failed proposals has grown. */
  #countFailingMinutes(): number {
    const failingMinutes = this.#minutes.filter((minute, position) => {
      const nextMinute = this.#minutes[position + 1];
      const failuresAtEnd = nextMinute?.failedProposals ?? this.#sources.failedProposals.value;
      return failuresAtEnd > minute.failedProposals;
    });
    return failingMinutes.length;
  }
}

/**
 * Gives `gauge` a series for each bucket of a histogram. Its value is the number of observations up
 * to that bucket's bound which were made since the histogram had `earlierCounts`.
 */
function setToGrowth(
  gauge: Family<Sample>,
  histogram: Family<Distribution>,
  earlierCounts: readonly number[],
): void {
  let cumulativeGrowth = 0;
  for (const [bucket, count] of histogram.with({}).counts.entries()) {
    cumulativeGrowth += count - earlierCounts[bucket]!;
    const bound = String(histogram.bounds[bucket] ?? "+Inf");
    gauge.with({ max_seconds: bound }).value = cumulativeGrowth;
  }
}
