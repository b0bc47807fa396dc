/**
 * Derives the load of an etcd server from two scrapes of its `/metrics`, for `walnut top`. Unlike
 * Walnut, etcd serves no report on who causes its load, so its counters are the only source.
 * Nothing here does I/O.
 */
import { Metrics } from "../../readers/cluster/probe/metrics.ts";
import { EMPTY_LOAD, type Load, NO_RATES, type RateRow, type Rates } from "./rates.ts";

/** The values of the metrics in one scrape. */
export interface Scrape {
  /** When the page arrived, on the monotonic clock. */
  readonly atMs: number;
  /** The ID of the member that has sent the page, in hexadecimal. */
  readonly memberId: string | undefined;
  /**
   * Each metric, added up over its labels, under its name. A metric with the label `grpc_method` is
   * also stored for each method, under `NAME METHOD`.
   */
  readonly values: ReadonlyMap<string, number>;
}

const RECEIVED_MESSAGES = "grpc_server_msg_received_total";
/** This metric counts the finished calls by their status. A `Scrape` keeps only the failed calls. */
const HANDLED_CALLS = "grpc_server_handled_total";
/** This metric adds up the durations of the calls. A `Scrape` keeps only the unary calls. */
const HANDLING_SECONDS = "grpc_server_handling_seconds_sum";
const RECEIVED_BYTES = "etcd_network_client_grpc_received_bytes_total";
const SENT_BYTES = "etcd_network_client_grpc_sent_bytes_total";
const WATCHERS = "etcd_debugging_mvcc_watcher_total";

/** Parses a page of metrics. Returns undefined if the page is not etcd's. */
export function maybeParseScrape(page: string, atMs: number): Scrape | undefined {
  const values = new Map<string, number>();
  const add = (key: string, value: number): void => {
    values.set(key, (values.get(key) ?? 0) + value);
  };

  const metrics = new Metrics(page);
  for (const { name, labels, value } of metrics.samples) {
    const { grpc_code: code, grpc_type: type, grpc_method: method } = labels;
    const isCallWithoutError = name === HANDLED_CALLS && (code === "OK" || code === "Canceled");
    const isTimeOfStream = name === HANDLING_SECONDS && type !== "unary";
    if (isCallWithoutError || isTimeOfStream) continue;

    add(name, value);
    if (method !== undefined) add(`${name} ${method}`, value);
  }
  const [memberId] = metrics.activeLabelValues("etcd_server_id", "server_id");
  return values.has(SENT_BYTES) ? { atMs, memberId, values } : undefined;
}

/** Returns the rates between two scrapes, in total and for each method that was called. */
export function loadBetweenScrapes(before: Scrape, after: Scrape): Load {
  const seconds = Math.max(after.atMs - before.atMs, 1) / 1000;

  const rateOf = (key: string): number => {
    const growth = (after.values.get(key) ?? 0) - (before.values.get(key) ?? 0);
    // A restart of the server resets its counters, which must not show as a negative rate.
    return Math.max(0, growth) / seconds;
  };

  /** Returns the rates of the calls of one method, or of all calls if no method is given. */
  const callRatesOf = (method?: string): Rates => {
    const suffix = method === undefined ? "" : ` ${method}`;
    const hasTime = after.values.has(HANDLING_SECONDS + suffix);
    return {
      ...NO_RATES,
      callsPerSecond: rateOf(RECEIVED_MESSAGES + suffix),
      errorsPerSecond: rateOf(HANDLED_CALLS + suffix),
      timeMsPerSecond: hasTime ? rateOf(HANDLING_SECONDS + suffix) * 1000 : null,
    };
  };

  const methodKeyPrefix = `${RECEIVED_MESSAGES} `;
  const methods = [...after.values.keys()]
    .filter((key) => key.startsWith(methodKeyPrefix) && rateOf(key) > 0)
    .map((key) => key.slice(methodKeyPrefix.length))
    .map((method): RateRow => ({ name: method, ...callRatesOf(method) }));
  const total = {
    ...callRatesOf(),
    receivedBytesPerSecond: rateOf(RECEIVED_BYTES),
    sentBytesPerSecond: rateOf(SENT_BYTES),
    watchers: after.values.get(WATCHERS) ?? null,
  };
  return { ...EMPTY_LOAD, total, methods };
}
