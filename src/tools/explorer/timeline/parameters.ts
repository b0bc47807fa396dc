/** The parameters of the Timeline's requests. Each function returns undefined if one is invalid. */
import type { ActivityOptions } from "./activity-view.js";
import type { RangeOptions } from "./range-view.js";
import { isNamespaceName } from "./read/mass-deletions.js";

/** Later than any entry or revision. */
const END = 1e15;

/** NaN for a text that is no number, and without a text or a default. */
function numberOf(parameters: URLSearchParams, name: string, otherwise = NaN): number {
  const text = parameters.get(name);
  return text === null ? otherwise : /^\d{1,15}$/.test(text) ? Number(text) : NaN;
}

/** `first` and `last` limit the chart; `axis=revision` asks for an axis without times. */
export function activityOptionsOf(parameters: URLSearchParams): ActivityOptions | undefined {
  const [first, last] = [numberOf(parameters, "first", 0), numberOf(parameters, "last", END)];
  return first <= last ? { first, last, usesTime: parameters.get("axis") !== "revision" } : undefined;
}

/** `from`, `to`, `namespace` and `prefix` as for `walnut undo`; `after`, `latest=1` and `only=deletes` choose the listed requests. */
export function rangeOptionsOf(parameters: URLSearchParams): RangeOptions | undefined {
  const [from, to] = [numberOf(parameters, "from", 0), numberOf(parameters, "to", END)];
  const after = numberOf(parameters, "after", 0);
  const [namespace, prefix] = [parameters.get("namespace"), parameters.get("prefix") ?? ""];
  const isValid =
    from <= to && after >= 0 && !prefix.includes("\0") && (namespace === null || isNamespaceName(namespace));
  if (!isValid) return undefined;
  const filter = namespace === null ? { prefix } : { prefix, namespace };
  const [isLatest, onlyDeletes] = [parameters.get("latest") === "1", parameters.get("only") === "deletes"];
  return { from, to, filter, after, isLatest, onlyDeletes };
}

/** An entry (`index`), or milliseconds since 1970 (`time`). */
export function momentOf(
  parameters: URLSearchParams,
): { readonly index: number } | { readonly time: number } | undefined {
  const [index, time] = [numberOf(parameters, "index"), numberOf(parameters, "time")];
  return index >= 0 ? { index } : time >= 0 ? { time } : undefined;
}
