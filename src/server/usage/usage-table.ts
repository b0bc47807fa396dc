/**
 * A table that sums up usage by name, in bounded memory. A name is a connection, a user, an address
 * or a key prefix, so clients decide how many names there are.
 *
 * The _load_ of a name is the time that the member's thread has worked for it. A full table drops
 * the half of its rows that has the least load. So a name with much load keeps its row, however
 * many other names pass through. Its figures may still be too low, if its row was dropped at a time
 * when it had little load.
 */
import type { UsageFigures } from "./report.ts";

/**
 * When rows are ranked, an open watcher counts like this much load. So a client with many idle
 * watchers keeps its row.
 */
const WATCHER_WEIGHT_MS = 0.01;

/** A row of a table: the figures of one name. */
export class Usage implements UsageFigures {
  readonly name: string;
  /** The user of a connection. It is empty in the rows of other tables. */
  readonly user: string;

  calls = 0;
  errors = 0;
  receivedBytes = 0;
  sentBytes = 0;
  timeMs = 0;
  loadMs = 0;
  watchers = 0;

  /**
   * The gRPC path and the key prefix that cause most of the load. They are the current winner of
   * Boyer and Moore's majority vote, which needs no table of all combinations. The path is empty
   * until load is added.
   */
  mainPath = "";
  mainPrefix = "";
  /** The winner's load that the load of other combinations has not canceled out. */
  #marginMs = 0;

  constructor(name: string, user = "") {
    this.name = name;
    this.user = user;
  }

  /** Adds load that the method with this path has caused on a prefix. */
  addLoad(loadMs: number, path: string, prefix: string): void {
    this.loadMs += loadMs;
    this.#vote(loadMs, path, prefix);
  }

  /** Adds all figures of another row. */
  add(row: Usage): void {
    this.calls += row.calls;
    this.errors += row.errors;
    this.receivedBytes += row.receivedBytes;
    this.sentBytes += row.sentBytes;
    this.timeMs += row.timeMs;
    this.loadMs += row.loadMs;
    this.watchers += row.watchers;
    if (row.mainPath !== "") this.#vote(row.#marginMs, row.mainPath, row.mainPrefix);
  }

  /** Casts a vote for a path and a prefix, weighted by load. */
  #vote(weightMs: number, path: string, prefix: string): void {
    if (path === this.mainPath && prefix === this.mainPrefix) {
      this.#marginMs += weightMs;
    } else if (weightMs < this.#marginMs) {
      this.#marginMs -= weightMs;
    } else {
      this.#marginMs = weightMs - this.#marginMs;
      this.mainPath = path;
      this.mainPrefix = prefix;
    }
  }
}

export class UsageTable {
  readonly #rowsMax: number;
  readonly #onDrop: ((row: Usage) => void) | undefined;
  /**
   * The rows by name. One connection can carry the calls of several users, and has a row for each.
   * Its first row is stored under its name, and each further row under its name and the user.
   */
  readonly #rows = new Map<string, Usage>();

  /** @param onDrop is called with each row that is dropped because the table is full */
  constructor(rowsMax: number, onDrop?: (row: Usage) => void) {
    this.#rowsMax = rowsMax;
    this.#onDrop = onDrop;
  }

  /** Finds or adds a row. The row may be dropped as soon as another row is added. */
  rowOf(name: string, user = ""): Usage {
    const firstRow = this.#rows.get(name);
    if (firstRow?.user === user) return firstRow;
    if (firstRow === undefined && user === "") return this.#add(name, new Usage(name));

    // A further row can exist without a first row, because the first row may have been dropped.
    const nameAndUser = `${name} ${user}`;
    const furtherRow = this.#rows.get(nameAndUser);
    if (furtherRow !== undefined) return furtherRow;
    return this.#add(firstRow === undefined ? name : nameAndUser, new Usage(name, user));
  }

  /** Returns all rows, the heaviest first. */
  rowsByWeight(): Usage[] {
    return [...this.#rows.values()].sort((a, b) => weightOf(b) - weightOf(a));
  }

  #add(key: string, row: Usage): Usage {
    if (this.#rows.size >= this.#rowsMax) this.#dropLighterHalf();
    this.#rows.set(key, row);
    return row;
  }

  #dropLighterHalf(): void {
    const weights = Float64Array.from([...this.#rows.values()].map(weightOf)).sort();
    const keptCount = this.#rowsMax >> 1;
    const median = weights[weights.length - keptCount - 1]!;

    for (const [key, row] of this.#rows) {
      // Many rows can weigh exactly the median. They are dropped only until half the table is free.
      const weight = weightOf(row);
      const isKept = weight > median || (weight === median && this.#rows.size <= keptCount);
      if (isKept) continue;
      this.#rows.delete(key);
      this.#onDrop?.(row);
    }
  }
}

/** The value by which rows are ranked. */
function weightOf(row: Usage): number {
  return row.loadMs + row.watchers * WATCHER_WEIGHT_MS;
}
