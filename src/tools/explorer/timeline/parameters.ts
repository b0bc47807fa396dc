/**
 * Parses the query parameters of the HTTP requests from the Timeline of `walnut open`. The
 * functions that return options return undefined if a parameter is invalid.
 */
import { numberParameter } from "../parameters.ts";
import type { ActivityOptions } from "./activity-view.ts";
import type { PointInTime } from "./point-in-time-view.ts";
import type { RangeOptions } from "./range-view.ts";
import { isNamespaceName } from "./read/deletions/kubernetes-keys.ts";
import type { ChangeOrigin } from "./read/reading.ts";

/** This number is above every index and every revision. */
const NO_END = 1e15;

/** `of=db` asks for the revisions in the database instead of the requests in the log. */
export function changeOriginOf(parameters: URLSearchParams): ChangeOrigin {
  return parameters.get("of") === "db" ? "database" : "log";
}

/** `first` and `last` limit the chart. `axis=revision` asks for an axis without times. */
export function activityOptionsOf(parameters: URLSearchParams): ActivityOptions | undefined {
  const first = numberParameter(parameters, "first", 0);
  const last = numberParameter(parameters, "last", NO_END);
  if (first === undefined || last === undefined || first > last) return undefined;
  return { first, last, prefersTimeAxis: parameters.get("axis") !== "revision" };
}

/**
 * `from`, `to`, `namespace` and `deletion` select the requests. `after`, `latest=1` and
 * `only=deletes` choose which of the selected requests are listed.
 */
export function rangeOptionsOf(parameters: URLSearchParams): RangeOptions | undefined {
  const from = numberParameter(parameters, "from", 0);
  const to = numberParameter(parameters, "to", NO_END);
  if (from === undefined || to === undefined || from > to) return undefined;

  // `deletion` names a mass deletion by its first request. No request has the number 0, so 0 stands
  // for a missing parameter.
  const after = numberParameter(parameters, "after", 0);
  const deletion = numberParameter(parameters, "deletion", 0);
  if (after === undefined || deletion === undefined) return undefined;

  const namespace = parameters.get("namespace");
  if (namespace !== null && !isNamespaceName(namespace)) return undefined;

  const filter = {
    ...(namespace === null ? {} : { namespace }),
    ...(deletion === 0 ? {} : { deletion }),
  };
  return {
    from,
    to,
    filter,
    after,
    listsLatest: parameters.get("latest") === "1",
    listsOnlyDeletions: parameters.get("only") === "deletes",
  };
}

/** Reads `index`, or else `time`. Returns undefined if neither is a number. */
export function pointInTimeOf(parameters: URLSearchParams): PointInTime | undefined {
  const index = numberParameter(parameters, "index");
  if (index !== undefined) return { index };
  const time = numberParameter(parameters, "time");
  return time === undefined ? undefined : { time };
}
