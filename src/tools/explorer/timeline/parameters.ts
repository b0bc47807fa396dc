/**
 * Parses the query parameters of the HTTP requests from the Timeline of `walnut open`. The
 * functions that return options return undefined if a parameter is invalid.
 */
import { numberParameter } from "../parameters.ts";
import type { ActivityOptions } from "./activity-view.ts";
import type { PointInTime } from "./point-in-time-view.ts";
import type { RangeOptions } from "./range-view.ts";
import { KEY_BYTES_MAX } from "./read/change.ts";
import { isNamespaceName } from "./read/deletions/kubernetes-keys.ts";
import { isArgument } from "./undo-view.ts";
import type { Filter } from "./views.ts";

/** This number is above every index and every revision. */
const NO_END = 1e15;

/**
 * What the page wants to see. `log` is the best that can be read: for a running server that is its
 * log, or else its backup, or else its database.
 */
export type ChangeOrigin = "log" | "backup" | "database";

/** `of=db` asks for the revisions in the database, and `of=backup` for a server's backup. */
export function changeOriginOf(parameters: URLSearchParams): ChangeOrigin {
  const of = parameters.get("of");
  if (of === "db") return "database";
  return of === "backup" ? "backup" : "log";
}

/** `first` and `last` limit the chart. `axis=revision` asks for an axis without times. */
export function activityOptionsOf(parameters: URLSearchParams): ActivityOptions | undefined {
  const first = numberParameter(parameters, "first", 0);
  const last = numberParameter(parameters, "last", NO_END);
  if (first === undefined || last === undefined || first > last) return undefined;
  return { first, last, prefersTimeAxis: parameters.get("axis") !== "revision" };
}

/**
 * `from`, `to` and the fields of a `Filter` select the requests. `after` and `latest=1` choose
 * which of the selected requests are listed.
 */
export function rangeOptionsOf(parameters: URLSearchParams): RangeOptions | undefined {
  const from = numberParameter(parameters, "from", 0);
  const to = numberParameter(parameters, "to", NO_END);
  if (from === undefined || to === undefined || from > to) return undefined;

  const after = numberParameter(parameters, "after", 0);
  const filter = filterOf(parameters);
  if (after === undefined || filter === undefined) return undefined;
  return { from, to, filter, after, listsLatest: parameters.get("latest") === "1" };
}

function filterOf(parameters: URLSearchParams): Filter | undefined {
  // `deletion` names a mass deletion by its first request. No request has the number 0, so 0 stands
  // for a missing parameter.
  const deletion = numberParameter(parameters, "deletion", 0);
  if (deletion === undefined) return undefined;

  const namespace = parameters.get("namespace");
  if (namespace !== null && !isNamespaceName(namespace)) return undefined;
  const user = parameters.get("user");
  if (user !== null && !isArgument(user)) return undefined;

  // The table has only the beginning of a long key, and so cannot compare it with a longer prefix.
  const prefix = parameters.get("prefix");
  const isValidPrefix =
    prefix === null || (isArgument(prefix) && Buffer.byteLength(prefix) <= KEY_BYTES_MAX);
  if (!isValidPrefix) return undefined;

  return {
    ...(deletion === 0 ? {} : { deletion }),
    ...(namespace === null ? {} : { namespace }),
    ...(prefix === null ? {} : { prefix }),
    ...(user === null ? {} : { user }),
    ...(parameters.get("only") === "deletes" ? { onlyDeletes: true } : {}),
  };
}

/** Reads `index`, or else `time`. Returns undefined if neither is a number. */
export function pointInTimeOf(parameters: URLSearchParams): PointInTime | undefined {
  const index = numberParameter(parameters, "index");
  if (index !== undefined) return { index };
  const time = numberParameter(parameters, "time");
  return time === undefined ? undefined : { time };
}
