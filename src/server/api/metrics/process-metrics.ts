/**
 * The metrics of the process, which are read anew at each scrape. prom-client collects the metrics
 * of Node, such as the heap, the garbage collector and the lag of the event loop. This file copies
 * them into Walnut's own registry, beside the values of `system-metrics.ts` and
 * `recent-metrics.ts`.
 */
import { collectDefaultMetrics, Registry as NodeRegistry } from "prom-client";
import { MINUTE_MS } from "../../../base/units.ts";
import { setInterval, setTimeout } from "../../../base/platform/node/real-time.ts";
import type { RecentMetrics } from "./recent-metrics.ts";
import { Registry } from "./registry.ts";
import { addSystemMetrics, OPEN_DESCRIPTORS_METRIC } from "./system-metrics.ts";

/** prom-client is started after this delay, because loading it would make a start 5 % longer. */
const NODE_METRICS_DELAY_MS = 1_000;

/**
 * The lag of the event loop is sampled at this interval. prom-client's default of 10 ms caused most
 * of the CPU time of an idle member.
 */
const LAG_INTERVAL_MS = 100;
const DEFAULT_LAG_INTERVAL_MS = 10;
/**
 * Each sample of the lag includes the interval. This difference to the default interval is
 * subtracted, so that alerts which were written for prom-client keep their meaning.
 */
const LAG_EXCESS_SECONDS = (LAG_INTERVAL_MS - DEFAULT_LAG_INTERVAL_MS) / 1000;
/** The metrics that are computed from those samples. */
const SAMPLED_LAG_METRICS = /^nodejs_eventloop_lag_(min|max|mean|p\d+)_seconds$/;

/** Reading this metric updates all metrics of the lag, and begins a new measurement. */
const LAG_COLLECTOR_METRIC = "nodejs_eventloop_lag_seconds";
const LAG_P99_METRIC = "nodejs_eventloop_lag_p99_seconds";

/** A metric in the form in which prom-client returns it. */
type NodeMetric = Awaited<ReturnType<NodeRegistry["getMetricsAsJSON"]>>[number];
/** One line of such a metric. In a histogram, `metricName` ends with `_bucket`, `_sum` or `_count`. */
type NodeValue = NodeMetric["values"][number] & { readonly metricName?: string };

/**
 * An instance starts timers that cannot be stopped. They measure the event loop and the garbage
 * collector, and tell `recent` when a minute has passed. So the instance outlives its member, and
 * is passed on if the process starts another member.
 */
export class ProcessMetrics {
  /** The gauges for the last minutes of the member that runs now. */
  recent: RecentMetrics | undefined;

  /** Undefined until prom-client has been started. */
  #nodeRegistry: NodeRegistry | undefined;
  #wasScrapedThisMinute = false;

  constructor() {
    setTimeout(() => this.#nodeMetrics(), NODE_METRICS_DELAY_MS).unref();
    setInterval(() => void this.#endMinute(), MINUTE_MS).unref();
  }

  /** Returns a new registry with the current values. */
  async read(): Promise<Registry> {
    const registry = new Registry();
    addSystemMetrics(registry);
    for (const metric of await this.#nodeMetrics().getMetricsAsJSON()) {
      addNodeMetric(registry, metric);
    }

    this.#wasScrapedThisMinute = true;
    await this.#reportLag();
    this.recent?.addTo(registry);
    return registry;
  }

  async #endMinute(): Promise<void> {
    // Measure the lag only if no scrape has done so. Each reading begins a new measurement, so a
    // reading here would take samples away from the scraper.
    if (!this.#wasScrapedThisMinute) {
      await this.#nodeMetrics().getSingleMetric(LAG_COLLECTOR_METRIC)?.get();
      await this.#reportLag();
    }
    this.#wasScrapedThisMinute = false;
    this.recent?.beginMinute();
  }

  /** Passes the 99th percentile of the lag, from the last measurement, to `recent`. */
  async #reportLag(): Promise<void> {
    const metric = await this.#nodeMetrics().getSingleMetric(LAG_P99_METRIC)?.get();
    const seconds = metric?.values[0]?.value ?? 0;
    this.recent?.onLag(seconds - LAG_EXCESS_SECONDS);
  }

  /** Returns prom-client's registry. The first call starts its measurements. */
  #nodeMetrics(): NodeRegistry {
    if (this.#nodeRegistry === undefined) {
      this.#nodeRegistry = new NodeRegistry();
      collectDefaultMetrics({
        register: this.#nodeRegistry,
        eventLoopMonitoringPrecision: LAG_INTERVAL_MS,
      });
      // `system-metrics.ts` has a cheaper metric of this name.
      this.#nodeRegistry.removeSingleMetric(OPEN_DESCRIPTORS_METRIC);
    }
    return this.#nodeRegistry;
  }
}

/** Copies a metric of prom-client into the registry of a scrape. */
function addNodeMetric(registry: Registry, { name, help, type, values }: NodeMetric): void {
  if (values.length === 0) return;

  // The label `le` names the bucket of a histogram, and is not a label of the series.
  const labelNames = new Set(values.flatMap((value) => Object.keys(value.labels)));
  labelNames.delete("le");
  const labels = [...labelNames];

  if (String(type) === "histogram") {
    addNodeHistogram(registry, { name, help, labels }, values);
    return;
  }

  const kind = String(type) === "counter" ? "counter" : "gauge";
  const family = registry.samples({ name, help, kind, labels });
  const isSampledLag = SAMPLED_LAG_METRICS.test(name);
  for (const line of values) {
    const sample = family.with(labelsOf(line));
    sample.value = isSampledLag ? Math.max(0, line.value - LAG_EXCESS_SECONDS) : line.value;
  }
}

/** Copies a histogram, which prom-client returns as lines: cumulative buckets, a sum and a count. */
function addNodeHistogram(
  registry: Registry,
  settings: { readonly name: string; readonly help: string; readonly labels: readonly string[] },
  lines: readonly NodeValue[],
): void {
  // 1. Find the bounds of the buckets.
  const bounds = lines
    .map(({ labels }) => Number(labels["le"]))
    .filter((bound) => Number.isFinite(bound));
  const buckets = [...new Set(bounds)].sort((a, b) => a - b);
  const family = registry.histogram({ ...settings, kind: "histogram", buckets });

  // 2. Copy the lines. The bucket `+Inf` has no bound in `buckets`, and comes last.
  for (const line of lines) {
    const distribution = family.with(labelsOf(line));
    if (line.metricName?.endsWith("_sum") === true) {
      distribution.sum = line.value;
    } else if (line.metricName?.endsWith("_count") === true) {
      distribution.count = line.value;
    } else {
      const bucket = buckets.indexOf(Number(line.labels["le"]));
      distribution.counts[bucket === -1 ? buckets.length : bucket] = line.value;
    }
  }

  // 3. The counts of a `Distribution` are not cumulative, so subtract the bucket below from each.
  for (const { data } of family.series) {
    for (let bucket = buckets.length; bucket > 0; bucket--) {
      data.counts[bucket]! -= data.counts[bucket - 1]!;
    }
  }
}

/** Returns the labels of a line with all values as strings. prom-client also allows numbers. */
function labelsOf({ labels }: NodeValue): Record<string, string> {
  return Object.fromEntries(Object.entries(labels).map(([name, value]) => [name, String(value)]));
}
