/**
 * Reads the load of running members: from Walnut's own report, or else from etcd's metrics and a
 * watch (docs/operate/top.md). It only reads.
 */
import { monotonicNow, wallNow } from "../../base/platform/node/real-time.ts";
import { fetchPage } from "../../client/http-page.ts";
import type { ClientOptions } from "../../client/client.ts";
import type { UsagePage } from "../../server/usage/report.ts";
import { reasonOf, timeoutSignal } from "../doctor/cluster/gather/endpoint-probe.ts";
import { logIn } from "../doctor/cluster/gather/log-in.ts";
import { type Counters, countersOf, loadOfCounters } from "./etcd-metrics.ts";
import { readReport } from "./member-report.ts";
import { type Coverage, findCoverage } from "./members.ts";
import { type Load, loadOfReport, sumOfLoads } from "./rates.ts";
import { WatchedWrites } from "./watched-writes.ts";

/** What an endpoint has answered. `source` is null if it has not, and `problem` then says why. */
export interface EndpointState {
  readonly endpoint: string;
  readonly source: "walnut" | "metrics" | null;
  readonly problem: string | null;
}

/** The load of all endpoints that have answered. */
export interface Top extends Load {
  /** In ISO 8601. */
  readonly time: string;
  readonly seconds: number;
  readonly endpoints: readonly EndpointState[];
  /** The names of the members that were not asked; null if the member list cannot be read. */
  readonly leftOut: Coverage["leftOut"];
  /** What is missing, in sentences. */
  readonly notes: readonly string[];
}

interface Reading extends EndpointState {
  readonly load?: Load;
  readonly page?: UsagePage;
}

const MISSING_IN_ETCD =
  "etcd does not report users, addresses, the keys of reads or slow requests. Prefixes show only changed keys, from a watch.";

/** Close it after use. */
export class TopReader {
  readonly #options: ClientOptions;
  readonly #seconds: number;
  readonly #wholeCluster: boolean;
  /** Found once, because the calls for it count as load. */
  #coverage: Coverage | undefined;
  /** With the token of the newest login. */
  #loggedIn: ClientOptions | undefined;
  /** By endpoint, the oldest first. */
  readonly #counters = new Map<string, Counters[]>();
  #writes: WatchedWrites | undefined;

  /**
   * @param seconds the period of the rates, 1 to 60 @param wholeCluster whether to ask the other
   *   members, too
   */
  constructor(options: ClientOptions, seconds: number, wholeCluster: boolean) {
    this.#wholeCluster = wholeCluster;
    this.#options = options;
    this.#seconds = seconds;
  }

  /**
   * The rates of etcd are zero until the second call. @throws LoginError for a wrong name or
   * password
   */
  async read(): Promise<Top> {
    this.#loggedIn ??= (await logIn(this.#options)).options;
    const options = this.#loggedIn;
    this.#coverage ??= await findCoverage(options, this.#wholeCluster);
    const coverage = this.#coverage;
    const readings = await Promise.all(
      coverage.endpoints.map((each) => this.#readAt(each, options)),
    );
    // A member may be named twice, by different addresses.
    const distinct = readings.filter(
      ({ page }, i) =>
        page === undefined ||
        readings.findIndex((each) => each.page?.member.id === page.member.id) === i,
    );
    const loads = distinct.flatMap(({ load }) => load ?? []);
    const hasEtcd = readings.some(({ source }) => source === "metrics");
    // A watch sees the writes through all members, so beside Walnut's reports it would count some
    // twice.
    if (hasEtcd && !readings.some(({ page }) => page !== undefined)) {
      this.#writes ??= new WatchedWrites(this.#options);
      loads.push({ ...sumOfLoads([]), prefixes: this.#writes.rows(this.#seconds) });
    }
    return {
      time: new Date(wallNow()).toISOString(),
      seconds: this.#seconds,
      endpoints: readings.map(({ endpoint, source, problem }) => ({ endpoint, source, problem })),
      leftOut: coverage.leftOut,
      notes: [
        ...coverage.notes,
        ...(hasEtcd ? [MISSING_IN_ETCD] : []),
        ...(this.#writes?.problem === undefined
          ? []
          : [`The watch has ended: ${this.#writes.problem}`]),
        ...distinct.flatMap(({ page }) =>
          page?.droppedLogLines
            ? [`The request log of ${page.member.name} has dropped ${page.droppedLogLines} lines.`]
            : [],
        ),
      ],
      ...sumOfLoads(loads),
    };
  }

  close(): void {
    this.#writes?.close();
  }

  async #readAt(endpoint: string, options: ClientOptions): Promise<Reading> {
    const answer = await readReport(endpoint, options, this.#seconds);
    if (answer.kind === "report") {
      return {
        endpoint,
        source: "walnut",
        problem: null,
        page: answer.page,
        load: loadOfReport(answer.page),
      };
    }
    if (answer.kind === "failed") {
      if (answer.mayNeedLogin) this.#loggedIn = undefined;
      return { endpoint, source: null, problem: answer.problem };
    }
    try {
      const { text } = await fetchPage(
        endpoint,
        "/metrics",
        options,
        timeoutSignal(options.callTimeoutMs),
      );
      return this.#readingOfMetrics(endpoint, text);
    } catch (error) {
      return { endpoint, source: null, problem: reasonOf(error) };
    }
  }

  #readingOfMetrics(endpoint: string, page: string): Reading {
    const now = countersOf(page, monotonicNow());
    if (now === undefined) {
      return { endpoint, source: null, problem: "it serves no metrics of etcd at /metrics" };
    }
    const earlier = this.#counters.get(endpoint) ?? [];
    const first = earlier.findLastIndex(({ at }) => at <= now.at - this.#seconds * 1000);
    const kept = [...earlier.slice(Math.max(0, first)), now];
    this.#counters.set(endpoint, kept);
    return { endpoint, source: "metrics", problem: null, load: loadOfCounters(kept[0]!, now) };
  }
}
