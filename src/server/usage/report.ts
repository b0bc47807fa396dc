/**
 * The JSON of the page `/walnut/usage`, which says who has used a member in the last seconds. The
 * member writes it, and `walnut top` reads it (docs/operate/diagnosis.md#who-causes-the-load).
 */

/** The path of the page. The query `?seconds=N` selects how far back the report goes. */
export const USAGE_PATH = "/walnut/usage";

/** The longest time that a report can cover. */
export const USAGE_SECONDS_MAX = 60;

/** Sums over the time that a report covers. */
export interface UsageFigures {
  /** The number of calls that have ended. On a bidirectional stream, each request counts as a call. */
  readonly calls: number;
  /** The number of calls that have failed. */
  readonly errors: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
  /**
   * The time that clients have waited for responses. It leaves out streams other than RangeStream,
   * and the calls Lock and Campaign, which wait for other clients.
   */
  readonly timeMs: number;
  /**
   * The time that the member's thread has worked. It is measured for large reads and for watchers
   * that catch up, and estimated for all other work.
   */
  readonly loadMs: number;
  /** The number of watchers that were open when the report was made. */
  readonly watchers: number;
}

/** The figures of one user, address, connection or prefix. */
export interface UsageRow extends UsageFigures {
  /** The empty name stands for the calls without a user, or for the calls without a key. */
  readonly name: string;
  /** The user of a connection. Rows of the other tables lack this field. */
  readonly user?: string;
  /**
   * The method and prefix that cause more than half of the row's load. If no such combination
   * exists, this is merely one that has occurred.
   */
  readonly mostly?: { readonly method: string; readonly prefix: string };
}

/** One of the slowest requests of a report. */
export interface SlowRequest {
  /** When the request ended, in ISO 8601. */
  readonly time: string;
  readonly tookMs: number;
  readonly user: string;
  /** The client's host and port. */
  readonly address: string;
  readonly method: string;
  /** The first key of the request, or the empty string if it has no key. */
  readonly key: string;
  /** The name of the request's gRPC status. */
  readonly outcome: string;
  readonly sentBytes: number;
}

/** The tables of a report. Each groups the same calls in another way. */
export const USAGE_TABLES = ["connections", "users", "addresses", "prefixes"] as const;
export type UsageTableName = (typeof USAGE_TABLES)[number];

/** A report. Each table has only the rows with the most load, the heaviest first. */
export interface UsageReport extends Readonly<Record<UsageTableName, readonly UsageRow[]>> {
  /** The time that the report covers. It ends when the report is made. */
  readonly seconds: number;
  /** The figures of all calls, including the calls of rows that the tables leave out. */
  readonly total: UsageFigures;
  /** The slowest requests, the slowest first. */
  readonly slowest: readonly SlowRequest[];
}

/** The whole page: a report, and facts about the member that made it. */
export interface UsagePage extends UsageReport {
  /** The member's name, and its ID in hexadecimal. */
  readonly member: { readonly name: string; readonly id: string };
  /** The number of lines that the request log has lost since the start. Null if it is not enabled. */
  readonly droppedLogLines: number | null;
}
