/**
 * Parses a member's `/metrics`, which is in Prometheus' text format, and looks values up in it.
 * `walnut doctor` and `walnut top` use it, for both etcd and Walnut.
 */
import type { Histogram } from "../facts.ts";

/** One line of the page. Escapes in the values of its labels are kept as they are. */
export interface Sample {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** Matches `name{labels} value`. It skips comments, which begin with `#`. */
const SAMPLE_LINE = /^(\w+)(\{.*\})? (\S+)/gm;
const LABEL = /[{,](\w+)="((?:[^"\\]|\\.)*)"/g;

/** The metrics of one member. */
export class Metrics {
  readonly samples: readonly Sample[];

  constructor(text: string) {
    this.samples = Array.from(text.matchAll(SAMPLE_LINE), ([, name, labels = "", value]) => ({
      name: name!,
      labels: parseLabels(labels),
      value: Number(value),
    }));
  }

  /** The release of Walnut, or null for etcd. */
  get walnutVersion(): string | null {
    const [version] = this.activeLabelValues("walnut_build_info", "version");
    return version ?? null;
  }

  /** Returns the value of a metric without labels, or undefined if it is missing or not finite. */
  value(name: string): number | undefined {
    const value = this.samples.find(
      (sample) => sample.name === name && Object.keys(sample.labels).length === 0,
    )?.value;
    return Number.isFinite(value) ? value : undefined;
  }

  /**
   * Returns the values of a label in those series of a metric that have the value 1. This is how
   * metrics report texts and sets, such as a version or the connected peers.
   */
  activeLabelValues(name: string, label: string): string[] {
    return this.#series(name, label).flatMap(([text, value]) => (value === 1 ? [text] : []));
  }

  /** Returns the sum of a metric over all values of a label. */
  sum(name: string, label: string): number {
    return this.#series(name, label).reduce((total, [, value]) => total + value, 0);
  }

  /** Returns a Prometheus histogram of seconds that has no labels other than `le`. */
  histogram(name: string): Histogram | undefined {
    return maybeHistogram(this.value(`${name}_count`), this.#series(`${name}_bucket`, "le"));
  }

  /** Returns a histogram of the last 15 minutes, which Walnut reports as one gauge for each bound. */
  recentHistogram(name: string): Histogram | undefined {
    const series = this.#series(name, "max_seconds");
    const totalCount = series.find(([bound]) => bound === "+Inf")?.[1];
    return maybeHistogram(totalCount, series);
  }

  /** Joins two metrics: returns both values for each set of labels that both metrics have. */
  pairs(
    firstName: string,
    secondName: string,
  ): [labels: Sample["labels"], first: number, second: number][] {
    const samplesOf = (name: string): Sample[] =>
      this.samples.filter((sample) => sample.name === name);
    const secondValues = new Map(
      samplesOf(secondName).map(({ labels, value }) => [JSON.stringify(labels), value]),
    );
    return samplesOf(firstName).flatMap(
      ({ labels, value }): [Sample["labels"], number, number][] => {
        const secondValue = secondValues.get(JSON.stringify(labels));
        return secondValue === undefined ? [] : [[labels, value, secondValue]];
      },
    );
  }

  /** Returns each series of a metric that has the label, as the label's text and the value. */
  #series(name: string, label: string): [text: string, value: number][] {
    return this.samples
      .filter((sample) => sample.name === name && label in sample.labels)
      .map(({ labels, value }) => [labels[label]!, value]);
  }
}

function parseLabels(text: string): Sample["labels"] {
  const entries = Array.from(text.matchAll(LABEL), ([, name, value]) => [name!, value!] as const);
  return Object.fromEntries(entries);
}

/** Builds a histogram from buckets whose bounds are in seconds. The bucket `+Inf` is left out. */
function maybeHistogram(
  totalCount: number | undefined,
  series: readonly [bound: string, count: number][],
): Histogram | undefined {
  const buckets = series
    .map(([bound, count]) => ({ upToMs: Math.round(Number(bound) * 1e6) / 1e3, count }))
    .filter(({ upToMs }) => Number.isFinite(upToMs))
    .sort((a, b) => a.upToMs - b.upToMs);
  if (totalCount === undefined || buckets.length === 0) return undefined;
  return { count: totalCount, buckets };
}
