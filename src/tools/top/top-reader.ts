/**
 * Collects what `walnut top` shows: who causes the load of a running cluster
 * (docs/operate/diagnosis.md#who-causes-the-load).
 *
 * Each member counts only its own clients, so the reader polls every endpoint and adds up the
 * results. What it learns depends on the server:
 *
 * - Walnut serves a usage report, with the load of each connection, user, address and prefix.
 * - etcd has no such report. The reader compares scrapes of `/metrics`, which give the calls of
 *   each method. If no endpoint serves a report, it also watches all keys to count writes by
 *   prefix.
 *
 * The reader never writes to the cluster.
 */
import { monotonicNow, wallNow } from "../../base/platform/node/real-time.ts";
import { fetchPage } from "../../client/http-page.ts";
import type { ClientOptions } from "../../client/client.ts";
import type { UsagePage } from "../../server/usage/report.ts";
import { reasonOf, timeoutSignal } from "../../readers/cluster/probe/endpoint-probe.ts";
import { logIn } from "../../readers/cluster/probe/log-in.ts";
import { loadBetweenScrapes, maybeParseScrape, type Scrape } from "./etcd-metrics.ts";
import { readReport } from "./member-report.ts";
import { type Coverage, findCoverage } from "./members.ts";
import { EMPTY_LOAD, type Load, loadOfReport, sumOfLoads } from "./rates.ts";
import { WatchedWrites } from "./watched-writes.ts";

/** Whether and how an endpoint has responded. */
export interface EndpointState {
  readonly endpoint: string;
  /** Where its figures come from: Walnut's report, or etcd's metrics. Null if it gave no figures. */
  readonly source: "walnut" | "metrics" | null;
  /** Why it gave no figures. Null if it did. */
  readonly problem: string | null;
}

/** The load of all endpoints that have responded. */
export interface Top extends Load {
  /** When the load was read, in ISO 8601. */
  readonly time: string;
  /** The period over which the rates are averaged. */
  readonly seconds: number;
  readonly endpoints: readonly EndpointState[];
  /** The names of the members that were not asked; null if the member list cannot be read. */
  readonly leftOut: Coverage["leftOut"];
  /** Sentences that tell the user what the figures leave out. */
  readonly notes: readonly string[];
}

/** The result of polling one endpoint. */
interface Reading extends EndpointState {
  /** Missing if the poll has failed. */
  readonly load?: Load;
  /** The member whose load it is. */
  readonly memberId?: string | undefined;
  /** The report from which `load` was computed. Only Walnut has one. */
  readonly page?: UsagePage;
}

const MISSING_IN_ETCD =
  "etcd does not report users, addresses, the keys of reads or slow requests. Prefixes show only changed keys, from a watch.";

/** Polls the load of a cluster. Close it after use, because it may hold a watch. */
export class TopReader {
  readonly #options: ClientOptions;
  readonly #seconds: number;
  readonly #wholeCluster: boolean;

  /** The endpoints to poll. They are determined only once, because those calls count as load. */
  #coverage: Coverage | undefined;
  /** `#options` with the token of the latest login. Undefined if the next read must log in. */
  #optionsWithToken: ClientOptions | undefined;
  /** The recent scrapes of each etcd endpoint, the oldest first. */
  readonly #scrapesByEndpoint = new Map<string, Scrape[]>();
  /** Started by the first read that gets etcd's metrics and no report of Walnut. */
  #watchedWrites: WatchedWrites | undefined;

  /**
   * @param seconds The period over which the rates are averaged, from 1 to 60.
   * @param wholeCluster Whether to poll the members that `options` has no endpoint for, too.
   */
  constructor(options: ClientOptions, seconds: number, wholeCluster: boolean) {
    this.#options = options;
    this.#seconds = seconds;
    this.#wholeCluster = wholeCluster;
  }

  /**
   * Polls all endpoints once. The rates of etcd need two scrapes, so they are zero in the first
   * result.
   *
   * @throws LoginError if the user name or the password is wrong.
   */
  async read(): Promise<Top> {
    this.#optionsWithToken ??= (await logIn(this.#options)).options;
    const options = this.#optionsWithToken;
    this.#coverage ??= await findCoverage(options, this.#wholeCluster);
    const coverage = this.#coverage;

    const readings = await Promise.all(
      coverage.endpoints.map((endpoint) => this.#poll(endpoint, options)),
    );
    const distinctReadings = withoutRepeatedMembers(readings);
    const loads = distinctReadings.flatMap(({ load }) => load ?? []);

    // A watch sees the writes through all members. Beside a report of Walnut, it would count that
    // member's writes twice.
    const hasEtcd = readings.some(({ source }) => source === "metrics");
    const hasWalnut = readings.some(({ source }) => source === "walnut");
    if (hasEtcd && !hasWalnut) {
      this.#watchedWrites ??= new WatchedWrites(this.#options);
      loads.push({ ...EMPTY_LOAD, prefixes: this.#watchedWrites.prefixRows(this.#seconds) });
    }

    return {
      time: new Date(wallNow()).toISOString(),
      seconds: this.#seconds,
      endpoints: readings.map(({ endpoint, source, problem }) => ({ endpoint, source, problem })),
      leftOut: coverage.leftOut,
      notes: [...coverage.notes, ...this.#notesOnGaps(distinctReadings, hasEtcd)],
      ...sumOfLoads(loads),
    };
  }

  close(): void {
    this.#watchedWrites?.close();
  }

  /** Returns sentences on what the polled members could not report or record. */
  #notesOnGaps(readings: readonly Reading[], hasEtcd: boolean): string[] {
    const notes: string[] = [];
    if (hasEtcd) notes.push(MISSING_IN_ETCD);

    const watchProblem = this.#watchedWrites?.problem;
    if (watchProblem !== undefined) notes.push(`The watch has ended: ${watchProblem}`);

    for (const { page } of readings) {
      // The request log is the file of `--request-log`. The count is null for a member without it.
      if (!page?.droppedLogLines) continue;
      notes.push(
        `The request log of ${page.member.name} has dropped ${page.droppedLogLines} lines.`,
      );
    }
    return notes;
  }

  /**
   * Reads an endpoint's usage report, or its metrics if it has no report. A failed request becomes
   * the `problem` of the result.
   */
  async #poll(endpoint: string, options: ClientOptions): Promise<Reading> {
    const response = await readReport(endpoint, options, this.#seconds);
    switch (response.kind) {
      case "report": {
        const { page } = response;
        const load = loadOfReport(page);
        return { endpoint, source: "walnut", problem: null, memberId: page.member.id, page, load };
      }
      case "failed":
        if (response.mayNeedLogin) this.#optionsWithToken = undefined;
        return failedReading(endpoint, response.problem);
      case "none":
        return this.#pollMetrics(endpoint, options);
    }
  }

  async #pollMetrics(endpoint: string, options: ClientOptions): Promise<Reading> {
    try {
      const deadline = timeoutSignal(options.callTimeoutMs);
      const { text } = await fetchPage(endpoint, "/metrics", options, deadline);
      const scrape = maybeParseScrape(text, monotonicNow());
      if (scrape === undefined) {
        return failedReading(endpoint, "it serves no metrics of etcd at /metrics");
      }
      const load = this.#addScrape(endpoint, scrape);
      return { endpoint, source: "metrics", problem: null, memberId: scrape.memberId, load };
    } catch (error) {
      return failedReading(endpoint, reasonOf(error));
    }
  }

  /**
   * Stores a scrape, and returns the load since the baseline. The baseline is the newest scrape
   * that is at least one period old, or the oldest scrape if none is that old yet.
   */
  #addScrape(endpoint: string, scrape: Scrape): Load {
    const earlierScrapes = this.#scrapesByEndpoint.get(endpoint) ?? [];
    const periodStartMs = scrape.atMs - this.#seconds * 1000;
    const baselineIndex = earlierScrapes.findLastIndex(({ atMs }) => atMs <= periodStartMs);

    const keptScrapes = [...earlierScrapes.slice(Math.max(0, baselineIndex)), scrape];
    this.#scrapesByEndpoint.set(endpoint, keptScrapes);
    return loadBetweenScrapes(keptScrapes[0]!, scrape);
  }
}

function failedReading(endpoint: string, problem: string): Reading {
  return { endpoint, source: null, problem };
}

/** Keeps only the first reading of each member, since two endpoints may lead to the same member. */
function withoutRepeatedMembers(readings: readonly Reading[]): Reading[] {
  return readings.filter(({ memberId }, index) => {
    if (memberId === undefined) return true;
    return readings.findIndex((reading) => reading.memberId === memberId) === index;
  });
}
