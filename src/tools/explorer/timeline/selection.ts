/**
 * The requests that a choice on the Timeline stands for, and the way in which `walnut undo` names
 * them. The list, the counts and the command all come from one selection, so they cannot differ.
 */
import { utf8FromText } from "../../../base/binary/text.ts";
import { hasPrefix } from "../../database-view/key-value-source.ts";
import { SourceError } from "../../inspect/source-parts.ts";
import { type Change, isOfSeveral, totalOf } from "./read/change.ts";
import type { MassDeletion } from "./read/deletions/deletion.ts";
import { mayReachNamespace, objectOf } from "./read/deletions/kubernetes-keys.ts";
import type { Reading } from "./read/reading.ts";
import { prefixArgument, type UndoTarget } from "./undo-view.ts";
import type { Filter, Range } from "./views.ts";

/** With more exceptions a command would be too long for a shell, so a deletion is undone in parts. */
const GAPS_MAX = 1_000;
/** Changes between two calls of `rest`. */
export const BATCH = 50_000;

export interface Selection {
  /** Its requests are among the positions `[start, end)` of the table. */
  readonly start: number;
  readonly end: number;
  /** Undefined if it has all of those. */
  readonly includes: ((change: Change) => boolean) | undefined;
  /** Undefined if there is no request at those positions. */
  readonly target: UndoTarget | undefined;
  /** For a mass deletion. `next` is the first request of its next part, if it has one. */
  readonly deletion?: {
    readonly user: string;
    readonly isLeaseEnd: boolean;
    readonly next: number | null;
  };
}

/** Lets other work run during a long scan. */
export type Rest = (done: number, total: number) => Promise<void>;

/** Two requests of a deletion, between which another request may have changed keys with its prefix. */
interface Gap {
  readonly previous: Pick<Change, "index" | "revision">;
  readonly next: Pick<Change, "index" | "revision">;
}

/** @throws SourceError if the filter names a mass deletion that the source does not have */
export async function select(
  reading: Reading,
  range: Range,
  filter: Filter,
  rest: Rest,
): Promise<Selection> {
  const { table } = reading;
  const start = table.countBelow("index", range.from);
  const end = table.countBelow("index", range.to + 1);
  if (filter.deletion !== undefined) {
    const deletion = reading.deletions.find(({ from }) => from === filter.deletion);
    if (deletion === undefined) {
      const detail = "this mass deletion is not on the Timeline any more: choose one from its list";
      throw new SourceError("INSPECT_NOT_FOUND", detail);
    }
    return selectDeletion(reading, deletion, start, end, rest);
  }
  const { namespace } = filter;
  const includes =
    namespace === undefined ? undefined : (change: Change) => isOfNamespace(change, namespace);
  if (start >= end) return { start, end, includes, target: undefined };
  return {
    start,
    end,
    includes,
    target: { ...pointsOf(table.get(start), table.get(end - 1), []), namespace },
  };
}

async function selectDeletion(
  reading: Reading,
  { requests, prefix: wholePrefix, user, isLeaseEnd }: MassDeletion,
  start: number,
  end: number,
  rest: Rest,
): Promise<Selection> {
  const { table, log } = reading;
  const members = new Set(requests);
  const prefix = prefixArgument(wholePrefix);
  const prefixBytes = utf8FromText(prefix);
  const gaps: Gap[] = [];
  let own: { readonly first: number; last: number } | undefined;
  let isInterrupted = false;
  let next: number | null = null;

  for (let position = start; position < end && next === null; position++) {
    if ((position + 1) % BATCH === 0) await rest(position - start, end - start);
    const change = table.get(position);
    if (!members.has(change.index)) {
      isInterrupted ||= own !== undefined && mayChangeBelow(change, prefixBytes);
      continue;
    }
    own ??= { first: position, last: position };
    const previous = table.get(own.last);
    // Entries that this log lacks can be anybody's.
    isInterrupted ||=
      log?.gaps.some(({ first }) => first > previous.index && first < change.index) === true;
    if (isInterrupted && gaps.length === GAPS_MAX) {
      next = change.index;
      continue;
    }
    if (isInterrupted) gaps.push({ previous: placeOf(previous), next: placeOf(change) });
    isInterrupted = false;
    own.last = position;
  }

  const common = {
    includes: (change: Change) => members.has(change.index),
    deletion: { user, isLeaseEnd, next },
  };
  if (own === undefined) return { ...common, start, end: start, target: undefined };
  const target = { ...pointsOf(table.get(own.first), table.get(own.last), gaps), prefix };
  return { ...common, start: own.first, end: own.last + 1, target };
}

/** A whole change would keep its page of the table in memory. */
function placeOf({ index, revision }: Change): Gap["next"] {
  return { index, revision };
}

/**
 * Revisions are preferred: they name exactly the changes that were counted, and `undo` needs no
 * replay for them.
 */
function pointsOf(
  first: Change,
  last: Change,
  gaps: readonly Gap[],
): Pick<UndoTarget, "points" | "exceptions"> {
  const places = [first, last, ...gaps.flatMap(({ previous, next }) => [previous, next])];
  const field = places.every(({ revision }) => revision > 0) ? "revision" : "index";
  const exceptions = gaps
    .map(({ previous, next }) => ({ from: previous[field] + 1, to: next[field] - 1 }))
    .filter(({ from, to }) => from <= to);
  if (field === "index") {
    return { points: { unit: "entry", from: first.index, to: last.index }, exceptions };
  }
  // A request without an effect has the revision of the request before it.
  const from = totalOf(first) === 0 ? first.revision + 1 : first.revision;
  return { points: { unit: "revision", from, to: last.revision }, exceptions };
}

/**
 * Several keys of one request have only their common prefix here, and an estimate may have the
 * wrong keys.
 */
function mayChangeBelow(change: Change, prefix: Uint8Array): boolean {
  const { key, kind, revision } = change;
  const isEstimate = revision === 0;
  if (!isEstimate && totalOf(change) === 0) return false;
  if (isEstimate && kind !== "put" && kind !== "delete") return true;
  if (isOfSeveral(change) && hasPrefix(prefix, 0, prefix.length, key)) return true;
  return hasPrefix(key, 0, key.length, prefix);
}

/** A request with several keys is included if some of them may be in the namespace. */
function isOfNamespace(change: Change, namespace: string): boolean {
  if (totalOf(change) > 1) return mayReachNamespace(change.key, namespace);
  return objectOf(change.key)?.namespace === namespace;
}
