/**
 * Keeps a member's metrics, and renders them as the page `/metrics` for Prometheus.
 *
 * The metrics have etcd's names, so that existing dashboards and alerts keep working. The page is
 * joined from four sources:
 *
 * - the metrics that the member records through the interface `Metrics` (`member/metrics.ts`);
 * - the counts of gRPC calls, which the ports report through `CallObserver` (`call-metrics.ts`);
 * - the feature gates (`feature-metrics.ts`);
 * - optionally, the metrics of the process (`process-metrics.ts`).
 */
import type {
  CallObserver,
  HandlerKind,
  HandlerTable,
  MessageCounters,
  Traffic,
} from "../../net/grpc/handler.ts";
import {
  type MetricDescription,
  METRICS,
  type Metrics,
  type Observations,
  type Tally,
} from "../member/metrics.ts";
import { RESPONSE_BEHAVIOURS } from "../../base/versions/responses.ts";
import type { EtcdVersion } from "../../base/versions/server.ts";
import type { MetricsPage } from "./http.ts";
import { CallMetrics } from "./metrics/call-metrics.ts";
import { featureFamily, type FeatureOptions } from "./metrics/feature-metrics.ts";
import { ProcessMetrics } from "./metrics/process-metrics.ts";
import { RecentMetrics } from "./metrics/recent-metrics.ts";
import {
  type Distribution,
  type Family,
  type Labels,
  Registry,
  type Sample,
  sortFamilies,
} from "./metrics/registry.ts";
import { familyText, TEXT_CONTENT_TYPE } from "./metrics/text-format.ts";

export interface PrometheusMetricsOptions {
  /**
   * Whether the page includes the metrics of the process: memory, CPU, file descriptors and the
   * event loop. They keep timers running.
   */
  readonly includesProcess: boolean;
  /** The metrics that can be recorded, by name. Default: the metrics of a member. */
  readonly descriptions?: Readonly<Record<string, MetricDescription>>;
  /** Whether the page includes the durations of calls (`--metrics extensive`). */
  readonly extensive?: boolean;
  /** The options that the page shows as feature gates. */
  readonly features?: FeatureOptions;
  /** An earlier instance in this process that is no longer used. Its timers are taken over. */
  readonly replaces?: PrometheusMetrics | undefined;
}

/** The counters of the client ports' bytes, each with the field of `Traffic` that it shows. */
const TRAFFIC_METRICS: readonly { name: string; help: string; field: keyof Traffic }[] = [
  {
    name: "etcd_network_client_grpc_received_bytes_total",
    help: "Bytes of messages received from clients.",
    field: "receivedBytes",
  },
  {
    name: "etcd_network_client_grpc_sent_bytes_total",
    help: "Bytes of messages sent to clients.",
    field: "sentBytes",
  },
];

const NO_LABELS: Labels = {};

/** Stands in for a metric whose name is unknown, and discards its values. */
const UNKNOWN_METRIC: Tally & Observations = { add: () => undefined, observe: () => undefined };

export class PrometheusMetrics implements Metrics, CallObserver {
  readonly #registry = new Registry();
  /** The counters and gauges, by name. */
  readonly #samples = new Map<string, Family<Sample>>();
  readonly #histograms = new Map<string, Family<Distribution>>();
  readonly #calls: CallMetrics;
  readonly #scrapes: ScrapeMetrics;
  readonly #features: FeatureOptions;
  /** Undefined if the page does not include the metrics of the process. */
  readonly #process: ProcessMetrics | undefined;
  /** The callbacks of `beforeScrape`. */
  readonly #refreshes: (() => void)[] = [];

  constructor(options: PrometheusMetricsOptions) {
    for (const [name, description] of Object.entries(options.descriptions ?? METRICS)) {
      const settings = { name, ...description };
      if (description.kind === "histogram") {
        this.#histograms.set(name, this.#registry.histogram(settings));
      } else {
        this.#samples.set(name, this.#registry.samples(settings));
      }
    }
    for (const { name, help } of TRAFFIC_METRICS) {
      this.#samples.set(name, this.#registry.samples({ name, help, kind: "counter" }));
    }
    this.#calls = new CallMetrics(this.#registry, { extensive: options.extensive === true });
    this.#features = options.features ?? {};
    this.#scrapes = addScrapeMetrics(this.#registry);
    this.set("etcd_server_go_version", 1, { server_go_version: `node${process.versions.node}` });

    if (options.includesProcess) {
      const { replaces } = options;
      const inherited = replaces === undefined ? undefined : replaces.#process;
      this.#process = inherited ?? new ProcessMetrics();
      this.#process.recent = this.#maybeRecentMetrics();
    }
  }

  /** Creates the gauges for the last minutes. Returns undefined if these are not a member's metrics. */
  #maybeRecentMetrics(): RecentMetrics | undefined {
    const logSyncs = this.#histograms.get("etcd_disk_wal_fsync_duration_seconds");
    const commits = this.#histograms.get("etcd_disk_backend_commit_duration_seconds");
    const failures = this.#samples.get("etcd_server_proposals_failed_total");
    if (logSyncs === undefined || commits === undefined || failures === undefined) return undefined;
    return new RecentMetrics({ logSyncs, commits, failedProposals: failures.with(NO_LABELS) });
  }

  /** Includes the byte counters of a port. Each scrape adds what they have grown by since the last. */
  addTraffic(traffic: Readonly<Traffic>): void {
    const counted: Traffic = { receivedBytes: 0, sentBytes: 0 };
    this.beforeScrape(() => {
      for (const { name, field } of TRAFFIC_METRICS) {
        this.count(name, traffic[field] - counted[field]);
        counted[field] = traffic[field];
      }
    });
  }

  // ---- `Metrics`, through which the member records its values.

  /** Calls `refresh` before each scrape, so that it can update metrics that mirror some state. */
  beforeScrape(refresh: () => void): void {
    this.#refreshes.push(refresh);
  }

  tally(name: string, labels: Labels = NO_LABELS): Tally {
    return this.#samples.get(name)?.with(labels) ?? UNKNOWN_METRIC;
  }

  observations(name: string, labels: Labels = NO_LABELS): Observations {
    return this.#histograms.get(name)?.with(labels) ?? UNKNOWN_METRIC;
  }

  count(name: string, by = 1, labels: Labels = NO_LABELS): void {
    this.tally(name, labels).add(by);
  }

  set(name: string, value: number, labels: Labels = NO_LABELS): void {
    const sample = this.#samples.get(name)?.with(labels);
    if (sample !== undefined) sample.value = value;
  }

  observe(name: string, value: number, labels: Labels = NO_LABELS): void {
    this.observations(name, labels).observe(value);
  }

  // ---- `CallObserver`, through which the ports report their calls.

  serves(handlers: HandlerTable): void {
    this.#calls.serves(handlers);
  }

  messagesOf(path: string, kind: HandlerKind): MessageCounters {
    return this.#calls.messagesOf(path, kind);
  }

  started(path: string, kind: HandlerKind): void {
    this.#calls.started(path, kind);
  }

  ended(path: string, kind: HandlerKind, status: number, tookMs: number): void {
    this.#calls.ended(path, kind, status, tookMs);
  }

  // ---- The page.

  /** Renders the page for a scrape. It leaves out etcd's metrics that this version does not have. */
  async exposition(version: EtcdVersion): Promise<MetricsPage> {
    this.#scrapes.inFlight.add(1);
    try {
      const page = await this.#renderPage(version);
      this.#scrapes.succeeded.add(1);
      return page;
    } catch (error) {
      this.#scrapes.failed.add(1);
      throw error;
    } finally {
      this.#scrapes.inFlight.add(-1);
    }
  }

  async #renderPage(version: EtcdVersion): Promise<MetricsPage> {
    const behaviour = RESPONSE_BEHAVIOURS[version];

    // 1. Bring all values up to date.
    const processRegistry = await this.#process?.read();
    for (const refresh of this.#refreshes) refresh();
    this.#calls.beforeScrape(behaviour);

    // 2. Merge the families of all sources, and format them.
    const families = sortFamilies([
      ...this.#registry.families.filter(({ name }) => !behaviour.absentMetrics.includes(name)),
      featureFamily(version, this.#features),
      ...(processRegistry?.families ?? []),
    ]);
    const text = families.map((family) => familyText(family)).join("");
    return { contentType: TEXT_CONTENT_TYPE, text };
  }
}

/** The series that count the scrapes themselves. */
interface ScrapeMetrics {
  readonly inFlight: Sample;
  readonly succeeded: Sample;
  readonly failed: Sample;
}

/** Registers the metrics about scrapes, under the names that Prometheus' Go client gives them. */
function addScrapeMetrics(registry: Registry): ScrapeMetrics {
  const inFlight = registry.samples({
    name: "promhttp_metric_handler_requests_in_flight",
    kind: "gauge",
    help: "Scrapes that are being served.",
  });
  const ended = registry.samples({
    name: "promhttp_metric_handler_requests_total",
    kind: "counter",
    help: "Scrapes that were served, by HTTP status.",
    labels: ["code"],
  });
  // Go's client has this series for too many concurrent scrapes. Walnut has no such limit, so the
  // series stays at 0.
  ended.with({ code: "503" });
  return {
    inFlight: inFlight.with({}),
    succeeded: ended.with({ code: "200" }),
    failed: ended.with({ code: "500" }),
  };
}
