/**
 * Computes the rates that `walnut top` shows. A member's usage report has the totals of its calls,
 * by connection, user, address and key prefix. This file turns them into rates per second, and adds
 * up the rates of several members. Nothing here does I/O.
 */
import type {
  UsageFigures,
  SlowRequest,
  UsageReport,
  UsageRow,
} from "../../server/usage/report.ts";

/** Rates over the last seconds. A figure is null if the server does not report it. */
export interface Rates {
  /**
   * The share of the time in which a member's thread has worked for these calls, from 0 to 1. The
   * total of several members can exceed 1.
   */
  readonly load: number | null;
  readonly callsPerSecond: number;
  readonly errorsPerSecond: number | null;
  readonly receivedBytesPerSecond: number | null;
  readonly sentBytesPerSecond: number | null;
  /** How long clients have waited for responses in each second, added up over all calls. */
  readonly timeMsPerSecond: number | null;
  /** The number of watchers that are open now. This is a count, not a rate. */
  readonly watchers: number | null;
}

/** The rates of one connection, user, address, prefix or method. */
export type RateRow = Rates & Pick<UsageRow, "name" | "user" | "mostly">;

/** The ways in which calls are grouped. Only etcd's metrics fill the table `methods`. */
export const TABLES = ["connections", "users", "addresses", "prefixes", "methods"] as const;
export type TableName = (typeof TABLES)[number];

/** The load of one or more members. After `sumOfLoads`, each table has its heaviest row first. */
export interface Load extends Readonly<Record<TableName, readonly RateRow[]>> {
  readonly total: Rates;
  readonly slowest: readonly SlowRequest[];
}

/** No calls, and no other figure reported. Adding these rates to others changes nothing. */
export const NO_RATES: Rates = {
  load: null,
  callsPerSecond: 0,
  errorsPerSecond: null,
  receivedBytesPerSecond: null,
  sentBytesPerSecond: null,
  timeMsPerSecond: null,
  watchers: null,
};

/** A load without rates and rows, for a source that can fill only some of the tables. */
export const EMPTY_LOAD: Load = {
  total: NO_RATES,
  connections: [],
  users: [],
  addresses: [],
  prefixes: [],
  methods: [],
  slowest: [],
};

const SLOWEST_REQUESTS_MAX = 10;

/** Divides the totals of a report by the time that the report covers. */
export function loadOfReport(report: UsageReport): Load {
  const ratesOf = (figures: UsageFigures): Rates => ({
    load: figures.loadMs / 1000 / report.seconds,
    callsPerSecond: figures.calls / report.seconds,
    errorsPerSecond: figures.errors / report.seconds,
    receivedBytesPerSecond: figures.receivedBytes / report.seconds,
    sentBytesPerSecond: figures.sentBytes / report.seconds,
    timeMsPerSecond: figures.timeMs / report.seconds,
    watchers: figures.watchers,
  });
  const rowOf = (row: UsageRow): RateRow => ({
    name: row.name,
    ...(row.user === undefined ? {} : { user: row.user }),
    ...ratesOf(row),
    ...(row.mostly === undefined ? {} : { mostly: row.mostly }),
  });

  return {
    total: ratesOf(report.total),
    connections: report.connections.map(rowOf),
    users: report.users.map(rowOf),
    addresses: report.addresses.map(rowOf),
    prefixes: report.prefixes.map(rowOf),
    methods: [],
    slowest: report.slowest,
  };
}

/** Adds up the loads of several members, table by table, and keeps their slowest requests. */
export function sumOfLoads(loads: readonly Load[]): Load {
  const mergedTable = (name: TableName): RateRow[] =>
    mergeRows(loads.flatMap((load) => load[name]));
  const slowest = loads
    .flatMap((load) => load.slowest)
    .sort((a, b) => b.tookMs - a.tookMs)
    .slice(0, SLOWEST_REQUESTS_MAX);

  return {
    total: loads.map(({ total }) => total).reduce(addRates, NO_RATES),
    connections: mergedTable("connections"),
    users: mergedTable("users"),
    addresses: mergedTable("addresses"),
    prefixes: mergedTable("prefixes"),
    methods: mergedTable("methods"),
    slowest,
  };
}

/**
 * Adds up the rows that have the same name and user. The field `mostly` names the method and the
 * prefix that cause most of the load. It cannot be added, so a merged row takes it from the
 * heaviest of its rows.
 */
function mergeRows(rows: readonly RateRow[]): RateRow[] {
  const mergedRows = new Map<string, RateRow>();
  for (const row of rows.toSorted(heavierFirst)) {
    const key = JSON.stringify([row.name, row.user]);
    const merged = mergedRows.get(key);
    mergedRows.set(key, merged === undefined ? row : { ...merged, ...addRates(merged, row) });
  }
  return [...mergedRows.values()].sort(heavierFirst);
}

/** Orders by load, then by calls, then by watchers. */
function heavierFirst(a: Rates, b: Rates): number {
  return (
    (b.load ?? 0) - (a.load ?? 0) ||
    b.callsPerSecond - a.callsPerSecond ||
    (b.watchers ?? 0) - (a.watchers ?? 0)
  );
}

/** Adds each figure. A figure stays null only if neither side reports it. */
function addRates(a: Rates, b: Rates): Rates {
  const add = (name: keyof Rates): number | null => {
    if (a[name] === null && b[name] === null) return null;
    return (a[name] ?? 0) + (b[name] ?? 0);
  };
  return {
    load: add("load"),
    callsPerSecond: a.callsPerSecond + b.callsPerSecond,
    errorsPerSecond: add("errorsPerSecond"),
    receivedBytesPerSecond: add("receivedBytesPerSecond"),
    sentBytesPerSecond: add("sentBytesPerSecond"),
    timeMsPerSecond: add("timeMsPerSecond"),
    watchers: add("watchers"),
  };
}
