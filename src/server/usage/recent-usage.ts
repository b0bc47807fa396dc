/**
 * Remembers who has used a member in the last minute, for `walnut top`. Prometheus' metrics cannot
 * say that, because a series for each client and key prefix would have no bound.
 *
 * Time is divided into periods of one second. The first call that is counted opens a period, and
 * callers add their figures directly to the rows of that open period. A second later, a timer
 * closes the period, and keeps only its heaviest rows. A report adds up the periods that it
 * covers.
 *
 * Invariants:
 *
 * - Memory is bounded, whatever the clients do. Each table has at most `OPEN_ROWS_MAX` rows in the
 *   open period and `CLOSED_ROWS_MAX` rows in a closed period, and the length of names is limited.
 * - The total includes everything that was counted. A row can be too low, by what was dropped while
 *   its name was among the lightest, but never too high.
 * - A call changes only two rows: the row of its connection and the row of its prefix. The figures
 *   of users and addresses are summed up from the connections later.
 * - No timer runs while nothing is counted.
 */
import type { Clock } from "../../base/platform/clock.ts";
import type { CooperativeTask } from "../../base/cooperative-task.ts";
import { bytesFromLatin1, latin1FromBytes } from "../../base/binary/text.ts";
import { keyText, PREFIX_BYTES_MAX, prefixEnd } from "./key-prefix.ts";
import {
  type UsageFigures,
  type SlowRequest,
  USAGE_SECONDS_MAX,
  USAGE_TABLES,
  type UsageReport,
  type UsageRow,
  type UsageTableName,
} from "./report.ts";
import { Usage, UsageTable } from "./usage-table.ts";

const PERIOD_MS = 1_000;
/** A period with more load makes the member busy. This is the load of about 5,000 small calls. */
const BUSY_LOAD_MS = 100;

// The number of rows in each table of the open period, of a closed period, and of a report.
const OPEN_ROWS_MAX = 1_024;
const CLOSED_ROWS_MAX = 64;
const REPORTED_ROWS_MAX = 100;

/** The number of slow requests that a period and a report keep. */
const SLOWEST_MAX = 10;
/** The size of the cache of prefix rows. It must be a power of two. */
const PREFIX_CACHE_SLOTS = 256;
/** A report lets other work run after it has counted this many watchers and streams. */
const WATCHERS_PER_STEP = 500;

/** An open watch stream, as a report sees it. */
export interface WatchingStream {
  /** The client's host and port. */
  readonly peer: string;
  readonly user: string;
  /** The first key of each of the stream's watchers, as a Latin-1 string. */
  readonly keys: Iterable<string>;
}

/** The rows of each table, the heaviest first. */
type RowsByTable = Readonly<Record<UsageTableName, readonly Usage[]>>;

/** What a period contributes to a report. */
interface PeriodFigures extends RowsByTable {
  readonly total: Usage;
  readonly slowest: readonly SlowRequest[];
}

interface ClosedPeriod extends PeriodFigures {
  readonly openedAt: number;
  readonly closedAt: number;
}

/** The tables that are being filled, either for the open period or for a report. */
class Tables implements Record<UsageTableName, UsageTable> {
  readonly connections: UsageTable;
  readonly prefixes: UsageTable;
  readonly users = new UsageTable(OPEN_ROWS_MAX);
  readonly addresses = new UsageTable(OPEN_ROWS_MAX);
  readonly total = new Usage("");
  /** The slowest requests, the slowest first. */
  slowest: SlowRequest[] = [];

  /** The callbacks are called for each row that a full table drops. */
  constructor(onDropConnection?: (row: Usage) => void, onDropPrefix?: () => void) {
    this.connections = new UsageTable(OPEN_ROWS_MAX, onDropConnection);
    this.prefixes = new UsageTable(OPEN_ROWS_MAX, onDropPrefix);
  }

  /** Adds a connection's figures to its user, to its address and to the total. */
  rollUp(connection: Usage): void {
    this.users.rowOf(connection.user).add(connection);
    this.addresses.rowOf(hostOf(connection.name)).add(connection);
    this.total.add(connection);
  }

  addSlowRequests(requests: readonly SlowRequest[]): void {
    this.slowest = [...this.slowest, ...requests]
      .sort((a, b) => b.tookMs - a.tookMs)
      .slice(0, SLOWEST_MAX);
  }

  addPeriod(period: PeriodFigures): void {
    for (const table of USAGE_TABLES) {
      for (const row of period[table]) this[table].rowOf(row.name, row.user).add(row);
    }
    this.total.add(period.total);
    this.addSlowRequests(period.slowest);
  }

  /** Returns the figures, with only the `rowsMax` heaviest rows of each table. */
  figures(rowsMax: number): PeriodFigures {
    return {
      connections: this.connections.rowsByWeight().slice(0, rowsMax),
      users: this.users.rowsByWeight().slice(0, rowsMax),
      addresses: this.addresses.rowsByWeight().slice(0, rowsMax),
      prefixes: this.prefixes.rowsByWeight().slice(0, rowsMax),
      total: this.total,
      slowest: this.slowest,
    };
  }
}

export class RecentUsage {
  /**
   * Changes whenever a row is dropped or the period is closed. A caller may keep a row, and add to
   * it later, only as long as the epoch stays the same.
   */
  epoch = 0;
  /** The number of periods that have been closed. */
  period = 0;
  /** Whether the previous period had so much load that small calls are sampled (`sampler.ts`). */
  isBusy = false;
  /** A request must take longer than this to be among the slowest of the open period. */
  slowThresholdMs = 0;

  readonly #clock: Pick<Clock, "now" | "after">;
  readonly #startedAt: number;

  /** The tables of the open period. Undefined if nothing was counted since the last period closed. */
  #openTables: Tables | undefined;
  #openedAt = 0;
  /** The closed periods, oldest first. */
  #closedPeriods: ClosedPeriod[] = [];

  /**
   * Rows of the table `prefixes`, by a hash of their name. A hit finds the row of a key without
   * creating a string. The content is valid only while `#prefixCacheEpoch` equals `epoch`.
   */
  readonly #prefixCache = Array.from<Usage | undefined>({ length: PREFIX_CACHE_SLOTS });
  #prefixCacheEpoch = 0;
  /** A scratch buffer for the first bytes of a key that was given as a string. */
  readonly #scratchKey = new Uint8Array(PREFIX_BYTES_MAX);

  constructor(clock: Pick<Clock, "now" | "after">) {
    this.#clock = clock;
    this.#startedAt = clock.now();
  }

  /**
   * Returns the row of a connection and its user in the open period.
   *
   * @param peer the client's host and port
   */
  connectionOf(peer: string, user: string): Usage {
    return this.#currentTables().connections.rowOf(peer, user);
  }

  /**
   * Returns the row in the open period for the prefix of the key in `[start, end)`. The row's name
   * is the prefix as a Latin-1 string.
   */
  prefixOf(bytes: Uint8Array, start: number, end: number): Usage {
    const { prefixes } = this.#currentTables();
    const nameEnd = prefixEnd(bytes, start, end);

    const slot = hashOf(bytes, start, nameEnd) & (PREFIX_CACHE_SLOTS - 1);
    const cached = this.#prefixCacheEpoch === this.epoch ? this.#prefixCache[slot] : undefined;
    if (cached !== undefined && hasName(cached, bytes, start, nameEnd)) return cached;

    // Adding the row can drop other rows, so the epoch must be compared again afterwards.
    const row = prefixes.rowOf(latin1FromBytes(bytes, start, nameEnd));
    if (this.#prefixCacheEpoch !== this.epoch) {
      this.#prefixCache.fill(undefined);
      this.#prefixCacheEpoch = this.epoch;
    }
    this.#prefixCache[slot] = row;
    return row;
  }

  /** Like `prefixOf`, for a key that is given as a Latin-1 string. */
  prefixOfText(key: string): Usage {
    const length = this.#copyToScratch(key);
    return this.prefixOf(this.#scratchKey, 0, length);
  }

  /** Records a request that has taken longer than `slowThresholdMs`. */
  addSlowRequest(request: SlowRequest): void {
    const tables = this.#currentTables();
    tables.addSlowRequests([request]);
    this.slowThresholdMs = tables.slowest[SLOWEST_MAX - 1]?.tookMs ?? 0;
  }

  /**
   * Builds the report for the last seconds, as a cooperative task.
   *
   * @param seconds from 1 to `USAGE_SECONDS_MAX`. The report includes its first period whole, so it
   *   may cover up to a second more.
   * @param streams the open watch streams, whose watchers the report counts
   */
  *report(seconds: number, streams: Iterable<WatchingStream>): CooperativeTask<UsageReport> {
    // 1. Choose the periods.
    const now = this.#clock.now();
    const requestedStart = Math.max(this.#startedAt, now - seconds * 1000);
    const closedPeriods = this.#closedPeriods.filter(({ closedAt }) => closedAt > requestedStart);
    const openTables = this.#openTables;
    const openPeriodStart = openTables === undefined ? requestedStart : this.#openedAt;
    const actualStart = Math.min(requestedStart, closedPeriods[0]?.openedAt ?? openPeriodStart);

    // 2. Add the open period, whose connections have not been rolled up yet.
    const sums = new Tables();
    if (openTables !== undefined) {
      const openPeriod = openTables.figures(Infinity);
      sums.addPeriod(openPeriod);
      for (const connection of openPeriod.connections) sums.rollUp(connection);
    }

    // 3. Add the closed periods, and the watchers that are open now.
    for (const period of closedPeriods) {
      sums.addPeriod(period);
      yield;
    }
    yield* this.#countWatchers(sums, streams);

    const coveredMs = Math.max(1, Math.round(now - actualStart));
    return reportOf(sums.figures(REPORTED_ROWS_MAX), coveredMs / 1000);
  }

  /** Adds each watcher to the rows of its prefix, connection, user and address, and to the total. */
  *#countWatchers(sums: Tables, streams: Iterable<WatchingStream>): CooperativeTask<void> {
    let visitedCount = 0;
    for (const { peer, user, keys } of streams) {
      const connection = new Usage(peer, user);
      for (const key of keys) {
        sums.prefixes.rowOf(this.#prefixNameOf(key)).watchers++;
        connection.watchers++;
        visitedCount++;
        if (visitedCount % WATCHERS_PER_STEP === 0) yield;
      }

      // The stream itself counts, too, because there may be many streams without a watcher.
      visitedCount++;
      if (visitedCount % WATCHERS_PER_STEP === 0) yield;

      if (connection.watchers === 0) continue;
      sums.connections.rowOf(peer, user).add(connection);
      sums.rollUp(connection);
    }
  }

  /** Returns the prefix of a key. Both are Latin-1 strings. */
  #prefixNameOf(key: string): string {
    const length = this.#copyToScratch(key);
    return latin1FromBytes(this.#scratchKey, 0, prefixEnd(this.#scratchKey, 0, length));
  }

  /** Copies the beginning of a Latin-1 key into `#scratchKey`. Returns the number of bytes copied. */
  #copyToScratch(key: string): number {
    const length = Math.min(key.length, PREFIX_BYTES_MAX);
    for (let offset = 0; offset < length; offset++) {
      this.#scratchKey[offset] = key.charCodeAt(offset);
    }
    return length;
  }

  /** Returns the tables of the open period. Opens a period if none is open. */
  #currentTables(): Tables {
    if (this.#openTables !== undefined) return this.#openTables;
    return this.#openPeriod();
  }

  #openPeriod(): Tables {
    // A dropped connection is rolled up at once, so that its figures are not lost for the total.
    const onDropConnection = (connection: Usage): void => {
      this.epoch++;
      tables.rollUp(connection);
    };
    const onDropPrefix = (): void => {
      this.epoch++;
    };
    const tables: Tables = new Tables(onDropConnection, onDropPrefix);
    this.#openTables = tables;
    this.#openedAt = this.#clock.now();

    // The member is no longer busy if it has been idle for a whole period since the busy period.
    if (this.isBusy) {
      const idleMs = this.#openedAt - this.#closedPeriods.at(-1)!.closedAt;
      this.isBusy = idleMs < PERIOD_MS;
    }

    this.#clock.after(PERIOD_MS, () => this.#closePeriod(tables));
    return tables;
  }

  #closePeriod(tables: Tables): void {
    const closedAt = this.#clock.now();
    for (const connection of tables.connections.rowsByWeight()) tables.rollUp(connection);

    const oldestReportStart = closedAt - USAGE_SECONDS_MAX * 1000;
    this.#closedPeriods = this.#closedPeriods.filter(
      (period) => period.closedAt > oldestReportStart,
    );
    this.#closedPeriods.push({
      ...tables.figures(CLOSED_ROWS_MAX),
      openedAt: this.#openedAt,
      closedAt,
    });

    this.#openTables = undefined;
    this.slowThresholdMs = 0;
    this.period++;
    this.isBusy = tables.total.loadMs > BUSY_LOAD_MS;
    this.epoch++;
  }
}

/** Returns a client's address without its port. */
export function hostOf(peer: string): string {
  const colon = peer.lastIndexOf(":");
  return colon < 0 ? peer : peer.slice(0, colon);
}

/**
 * Returns the short name of a method, such as `Range` for `/etcdserverpb.KV/Range`. A method of
 * gRPC itself keeps its service, as in `Health/Check`, because `Check` alone would say nothing.
 */
export function methodOf(path: string): string {
  const separator = path.startsWith("/grpc.") ? "." : "/";
  return path.slice(path.lastIndexOf(separator) + 1);
}

/** Returns a 16-bit hash of the bytes in `[start, end)`. */
function hashOf(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0;
  for (let offset = start; offset < end; offset++) hash = (hash * 31 + bytes[offset]!) & 0xffff;
  return hash;
}

/** Whether the name of a row consists of the bytes in `[start, end)`. */
function hasName({ name }: Usage, bytes: Uint8Array, start: number, end: number): boolean {
  if (name.length !== end - start) return false;
  for (let offset = start; offset < end; offset++) {
    if (name.charCodeAt(offset - start) !== bytes[offset]) return false;
  }
  return true;
}

/** Converts summed figures to the JSON of a report. */
function reportOf(sums: PeriodFigures, seconds: number): UsageReport {
  return {
    seconds,
    total: reportedFigures(sums.total),
    connections: sums.connections.map((row) => ({ ...reportedRow(row, row.name), user: row.user })),
    users: sums.users.map((row) => reportedRow(row, row.name)),
    addresses: sums.addresses.map((row) => reportedRow(row, row.name)),
    prefixes: sums.prefixes.map((row) => reportedRow(row, prefixText(row.name))),
    slowest: sums.slowest,
  };
}

function reportedRow(row: Usage, name: string): UsageRow {
  const figures = reportedFigures(row);
  if (row.mainPath === "") return { name, ...figures };
  const mostly = { method: methodOf(row.mainPath), prefix: prefixText(row.mainPrefix) };
  return { name, ...figures, mostly };
}

function reportedFigures(row: Usage): UsageFigures {
  return {
    calls: row.calls,
    errors: row.errors,
    receivedBytes: row.receivedBytes,
    sentBytes: row.sentBytes,
    timeMs: roundToMicroseconds(row.timeMs),
    loadMs: roundToMicroseconds(row.loadMs),
    watchers: row.watchers,
  };
}

/** Converts a prefix from the Latin-1 string of its bytes to text for people. */
function prefixText(latin1: string): string {
  return keyText(bytesFromLatin1(latin1));
}

function roundToMicroseconds(ms: number): number {
  return Math.round(ms * 1000) / 1000;
}
