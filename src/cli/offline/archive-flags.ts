/** The flags of `walnut archive`, for the module that parses them and those that use them. */
import { parseDuration } from "../../base/go-duration.js";

const DAY_MS = 24 * 3_600_000;

/** The values of the flags of `archive run`, as they were given; `parseTime` and `Number` read them. */
export interface ArchiveFlags extends Readonly<Record<string, unknown>> {
  readonly to: string;
  readonly snapshotInterval: string;
  readonly copyInterval: string;
  readonly keep: string;
  readonly maxReadRate: string;
  readonly archiveCommand?: string;
  readonly archiveTimeout: string;
  readonly listenMetricsUrl?: string;
  readonly endpoints?: string;
}

/** The values of the flags of `archive verify`. */
export interface VerifyFlags {
  readonly scratch?: string;
  readonly json?: boolean;
}

/** The values of the flags of `archive fetch`. */
export interface FetchFlags {
  readonly restoreCommand: string;
  readonly all?: boolean;
  readonly index?: number;
}

/** Milliseconds of a duration in Go's form, in days, or `forever`; undefined for other texts and for 0. */
export function parseTime(text: string): number | undefined {
  if (text === "forever") return Number.POSITIVE_INFINITY;
  const days = /^(\d+(?:\.\d+)?)d$/.exec(text)?.[1];
  const time = days === undefined ? parseDuration(text) : Number(days) * DAY_MS;
  return time !== undefined && time > 0 ? time : undefined;
}
