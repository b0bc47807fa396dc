/**
 * A choice is the set of write requests that the user has selected on the Timeline of `walnut
 * open`, to list or undo them. This file reads it from the page's URL, and writes it there.
 */
import type { Filter, Range } from "../../timeline/views.ts";
import type { Query } from "../address.ts";

/** The requests in `range` that pass `filter`. */
export interface Choice {
  readonly range: Range;
  readonly filter: Filter;
}

/**
 * Reads the range from the parameters of a URL. They give either a range as `from` and `to`, or the
 * `index` of a single entry, to which other views link.
 *
 * @throws Error with a message for the user, if the range is invalid.
 */
export function maybeRangeOf(parameters: URLSearchParams): Range | undefined {
  const hasRange = parameters.has("from") || parameters.has("to");
  if (!hasRange && !parameters.has("index")) return undefined;

  const from = maybeIndexOf(parameters.get(hasRange ? "from" : "index"));
  const to = maybeIndexOf(parameters.get(hasRange ? "to" : "index"));
  if (from === undefined || to === undefined || from > to) {
    throw new Error(
      "The range in the address is invalid: it needs two numbers, the smaller one first. Open the Timeline from the top of the page.",
    );
  }
  return { from, to };
}

export function filterOf(parameters: URLSearchParams): Filter {
  const deletion = parameters.get("deletion");
  const texts = (["prefix", "user", "namespace"] as const).flatMap((name) => {
    const text = parameters.get(name) ?? "";
    return text === "" ? [] : [[name, text] as const];
  });
  return {
    ...Object.fromEntries(texts),
    ...(deletion === null ? {} : { deletion: Number(deletion) }),
    ...(parameters.get("only") === "deletes" ? { onlyDeletes: true } : {}),
  };
}

/** Returns the parameters from which `filterOf` and `walnut open` read a filter. */
export function queryOfFilter({ onlyDeletes, ...fields }: Filter): Query {
  return { ...fields, only: onlyDeletes ? "deletes" : undefined };
}

/** Parses an index or a revision. It accepts up to 15 digits, which a number holds exactly. */
function maybeIndexOf(text: string | null): number | undefined {
  return text !== null && /^\d{1,15}$/.test(text) ? Number(text) : undefined;
}
