/**
 * A choice is the set of write requests that the user has selected on the Timeline of `walnut
 * open`, to list or undo them. This file reads it from the page's URL.
 */
import type { Filter, Range } from "../../timeline/views.ts";

/** The requests in `range` that pass `filter`. */
export interface Choice {
  readonly range: Range;
  readonly filter: Filter;
}

/**
 * Reads the choice from the parameters of a URL. They give either a range as `from` and `to`, or
 * the `index` of a single entry, to which other views link.
 *
 * @throws Error with a message for the user, if the range is invalid.
 */
export function maybeChoiceOf(parameters: URLSearchParams): Choice | undefined {
  const hasRange = parameters.has("from") || parameters.has("to");
  if (!hasRange && !parameters.has("index")) return undefined;

  const from = maybeIndexOf(parameters.get(hasRange ? "from" : "index"));
  const to = maybeIndexOf(parameters.get(hasRange ? "to" : "index"));
  if (from === undefined || to === undefined || from > to) {
    throw new Error(
      "The range in the address is invalid: it needs two numbers, the smaller one first. Open the Timeline from the top of the page.",
    );
  }

  // `namespace` keeps only the requests that changed objects of a Kubernetes namespace. `deletion`
  // keeps only those of a mass deletion, which it names by the index of its first request.
  const namespace = parameters.get("namespace");
  const deletion = parameters.get("deletion");
  const filter = {
    ...(namespace === null ? {} : { namespace }),
    ...(deletion === null ? {} : { deletion: Number(deletion) }),
  };
  return { range: { from, to }, filter };
}

/** Parses an index or a revision. It accepts up to 15 digits, which a number holds exactly. */
function maybeIndexOf(text: string | null): number | undefined {
  return text !== null && /^\d{1,15}$/.test(text) ? Number(text) : undefined;
}
