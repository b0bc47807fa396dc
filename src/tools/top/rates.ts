/** Turns the reports of members into rates, and adds them up. No I/O. */
import type {
  UsageFigures,
  SlowRequest,
  UsageReport,
  UsageRow,
} from "../../server/usage/report.ts";

/** Rates over the last seconds. A figure is null where the server does not have it. */
export interface Rates {
  /** The part of a member's thread, from 0 to 1; summed over the members. */
  readonly load: number | null;
  readonly callsPerSecond: number;
  readonly errorsPerSecond: number | null;
  readonly receivedBytesPerSecond: number | null;
  readonly sentBytesPerSecond: number | null;
  /** Milliseconds that the calls of a second have taken. */
  readonly timeMsPerSecond: number | null;
  readonly watchers: number | null;
}

/** The rates of one connection, user, address, prefix or method. */
export type RateRow = Rates & Pick<UsageRow, "name" | "user" | "mostly">;

/** `methods` is only for etcd. */
export const TABLES = ["connections", "users", "addresses", "prefixes", "methods"] as const;
export type TableName = (typeof TABLES)[number];

/** What one or more members are asked to do. Each table has the heaviest row first. */
export interface Load extends Readonly<Record<TableName, readonly RateRow[]>> {
  readonly total: Rates;
  readonly slowest: readonly SlowRequest[];
}

/** Rates of which nothing is known. */
export const NO_RATES: Rates = {
  load: null,
  callsPerSecond: 0,
  errorsPerSecond: null,
  receivedBytesPerSecond: null,
  sentBytesPerSecond: null,
  timeMsPerSecond: null,
  watchers: null,
};

const SLOWEST_MAX = 10;

/** The load in a member's report. */
export function loadOfReport(report: UsageReport): Load {
  const rates = (figures: UsageFigures): Rates => ({
    load: figures.loadMs / 1000 / report.seconds,
    callsPerSecond: figures.calls / report.seconds,
    errorsPerSecond: figures.errors / report.seconds,
    receivedBytesPerSecond: figures.receivedBytes / report.seconds,
    sentBytesPerSecond: figures.sentBytes / report.seconds,
    timeMsPerSecond: figures.timeMs / report.seconds,
    watchers: figures.watchers,
  });
  const rows = (table: readonly UsageRow[]): RateRow[] =>
    table.map((row) => ({
      name: row.name,
      ...(row.user === undefined ? {} : { user: row.user }),
      ...rates(row),
      ...(row.mostly === undefined ? {} : { mostly: row.mostly }),
    }));
  return {
    total: rates(report.total),
    connections: rows(report.connections),
    users: rows(report.users),
    addresses: rows(report.addresses),
    prefixes: rows(report.prefixes),
    methods: [],
    slowest: report.slowest,
  };
}

/** The load of several members together. */
export function sumOfLoads(loads: readonly Load[]): Load {
  const table = (name: TableName): RateRow[] => sumOfRows(loads.flatMap((load) => load[name]));
  return {
    total: loads.map(({ total }) => total).reduce(sumOfRates, NO_RATES),
    connections: table("connections"),
    users: table("users"),
    addresses: table("addresses"),
    prefixes: table("prefixes"),
    methods: table("methods"),
    slowest: loads
      .flatMap(({ slowest }) => slowest)
      .sort((a, b) => b.tookMs - a.tookMs)
      .slice(0, SLOWEST_MAX),
  };
}

/** One row for each name, which keeps the `mostly` of its heaviest part. */
function sumOfRows(rows: readonly RateRow[]): RateRow[] {
  const sums = new Map<string, RateRow>();
  for (const row of rows.toSorted(heavierFirst)) {
    const key = JSON.stringify([row.name, row.user]);
    const sum = sums.get(key);
    sums.set(key, sum === undefined ? row : { ...sum, ...sumOfRates(sum, row) });
  }
  return [...sums.values()].sort(heavierFirst);
}

const heavierFirst = (a: Rates, b: Rates): number =>
  (b.load ?? 0) - (a.load ?? 0) ||
  b.callsPerSecond - a.callsPerSecond ||
  (b.watchers ?? 0) - (a.watchers ?? 0);

function sumOfRates(a: Rates, b: Rates): Rates {
  const sum = (name: keyof Rates): number | null =>
    a[name] === null && b[name] === null ? null : (a[name] ?? 0) + (b[name] ?? 0);
  return {
    load: sum("load"),
    callsPerSecond: a.callsPerSecond + b.callsPerSecond,
    errorsPerSecond: sum("errorsPerSecond"),
    receivedBytesPerSecond: sum("receivedBytesPerSecond"),
    sentBytesPerSecond: sum("sentBytesPerSecond"),
    timeMsPerSecond: sum("timeMsPerSecond"),
    watchers: sum("watchers"),
  };
}
