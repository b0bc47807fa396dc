/**
 * Turns what the user has chosen on the Timeline of `walnut open` into a set of requests, and into
 * the arguments by which `walnut undo` names that set. The list, the counts and the command all
 * come from one selection, so they cannot disagree.
 *
 * A choice is one of three things:
 *
 * - A range has all requests in it.
 * - A range with a namespace has the requests that changed objects of that namespace.
 * - A mass deletion (`read/deletions/mass-deletion-finder.ts`) has only its own requests. Other
 *   clients may have written between them, so the command is limited to the deletion's prefix, and
 *   has exceptions for other writes below it.
 */
import { utf8FromText } from "../../../base/binary/text.ts";
import { hasPrefix } from "../../../base/key-ranges.ts";
import { SourceError } from "../../../readers/source/source-parts.ts";
import { type Change, isKeyPrefix, totalOf } from "./read/change.ts";
import type { MassDeletion } from "./read/deletions/deletion.ts";
import { kubernetesObjectOf, mayReachNamespace } from "./read/deletions/kubernetes-keys.ts";
import type { Reading } from "./read/reading.ts";
import { prefixArgument, type UndoTarget } from "./undo-view.ts";
import type { Filter, Range } from "./views.ts";

/**
 * With more exceptions, a command would be too long for a shell. A mass deletion that is
 * interrupted more often is therefore undone in parts.
 */
const INTERRUPTIONS_MAX = 1_000;

/** A scan of the table calls `YieldScan` once for this many changes. */
export const SCAN_BATCH_CHANGES = 50_000;

/** Reports the progress of a long scan, and lets other work run. */
export type YieldScan = (done: number, total: number) => Promise<void>;

export interface Selection {
  /**
   * The selected requests are among the positions `[start, end)` of the table, which has a `Change`
   * for each write request (`read/change-table.ts`).
   */
  readonly start: number;
  readonly end: number;
  /** Tests a change at one of these positions. It is undefined if all of them are selected. */
  readonly includes: ((change: Change) => boolean) | undefined;
  /** The arguments of `walnut undo`; undefined if the range of positions is empty. */
  readonly target: UndoTarget | undefined;
  /** Is present if a mass deletion was chosen. */
  readonly deletion?: {
    readonly user: string;
    readonly isLeaseEnd: boolean;
    /** The first request that did not fit into this command; null if all requests did. */
    readonly nextPartIndex: number | null;
  };
}

/** The two numbers by which `walnut undo` can name a request. */
type RequestNumbers = Pick<Change, "index" | "revision">;

/**
 * Two consecutive requests of a mass deletion, between which another request may have changed keys
 * below the deletion's prefix.
 */
interface Interruption {
  readonly previous: RequestNumbers;
  readonly next: RequestNumbers;
}

/** @throws SourceError if the filter names a mass deletion that the source does not have */
export async function select(
  reading: Reading,
  range: Range,
  filter: Filter,
  yieldScan: YieldScan,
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
    return selectDeletion(reading, deletion, start, end, yieldScan);
  }

  const { namespace } = filter;
  const includes =
    namespace === undefined ? undefined : (change: Change) => isInNamespace(change, namespace);
  if (start >= end) return { start, end, includes, target: undefined };

  const target = { ...undoRangeOf(table.get(start), table.get(end - 1), []), namespace };
  return { start, end, includes, target };
}

/** Selects the requests of a mass deletion at the positions `[start, end)`, or their first part. */
async function selectDeletion(
  { table, log }: Reading,
  deletion: MassDeletion,
  start: number,
  end: number,
  yieldScan: YieldScan,
): Promise<Selection> {
  const ownIndexes = new Set(deletion.requests);
  const prefix = prefixArgument(deletion.prefix);
  const prefixBytes = utf8FromText(prefix);

  // `selected` has the positions of the first and the last request that are selected so far.
  // `isInterrupted` says whether another request may have written below the prefix since the last.
  let selected: { readonly first: number; last: number } | undefined;
  let isInterrupted = false;
  const interruptions: Interruption[] = [];
  let nextPartIndex: number | null = null;

  for (let position = start; position < end; position++) {
    if ((position + 1) % SCAN_BATCH_CHANGES === 0) await yieldScan(position - start, end - start);
    const change = table.get(position);
    if (!ownIndexes.has(change.index)) {
      if (selected !== undefined && !isInterrupted) {
        isInterrupted = mayWriteBelow(change, prefixBytes);
      }
      continue;
    }

    selected ??= { first: position, last: position };
    const previous = table.get(selected.last);

    // Entries that this log lacks could be writes of any client.
    const lacksEntries =
      log !== undefined &&
      log.gaps.some((gap) => previous.index < gap.first && gap.first < change.index);
    if (isInterrupted || lacksEntries) {
      if (interruptions.length === INTERRUPTIONS_MAX) {
        nextPartIndex = change.index;
        break;
      }
      interruptions.push({ previous: numbersOf(previous), next: numbersOf(change) });
    }
    isInterrupted = false;
    selected.last = position;
  }

  const sharedFields = {
    includes: (change: Change) => ownIndexes.has(change.index),
    deletion: { user: deletion.user, isLeaseEnd: deletion.isLeaseEnd, nextPartIndex },
  };
  if (selected === undefined) return { ...sharedFields, start, end: start, target: undefined };

  const { first, last } = selected;
  const target = { ...undoRangeOf(table.get(first), table.get(last), interruptions), prefix };
  return { ...sharedFields, start: first, end: last + 1, target };
}

/** Copies the numbers, because a whole `Change` would keep its page of the table in memory. */
function numbersOf({ index, revision }: Change): RequestNumbers {
  return { index, revision };
}

/**
 * Names the requests from `first` to `last`, except for those within the interruptions.
 *
 * It uses revisions if all the bounds have them, and indexes otherwise. Revisions name exactly the
 * changes that were counted, and `undo` needs no replay for them.
 */
function undoRangeOf(
  first: Change,
  last: Change,
  interruptions: readonly Interruption[],
): Pick<UndoTarget, "points" | "exceptions"> {
  const bounds = [first, last, ...interruptions.flatMap(({ previous, next }) => [previous, next])];
  // A change has the revision 0 if its revision is not known.
  const field = bounds.every(({ revision }) => revision > 0) ? "revision" : "index";
  const exceptions = interruptions
    .map(({ previous, next }) => ({ from: previous[field] + 1, to: next[field] - 1 }))
    .filter(({ from, to }) => from <= to);

  if (field === "index") {
    return { points: { unit: "entry", from: first.index, to: last.index }, exceptions };
  }

  // A request that changed nothing has the revision of an earlier request, which is not selected.
  const from = totalOf(first) === 0 ? first.revision + 1 : first.revision;
  return { points: { unit: "revision", from, to: last.revision }, exceptions };
}

/** Returns whether a change may have written a key with the prefix. In doubt, it returns true. */
function mayWriteBelow(change: Change, prefix: Uint8Array): boolean {
  const { key, kind, revision } = change;
  // A change has the revision 0 if its request was not found in `db`. Its keys and counts are then
  // only estimated from the log.
  const isEstimate = revision === 0;
  if (!isEstimate && totalOf(change) === 0) return false;

  // An estimate may have the wrong keys, unless the request names a single key.
  if (isEstimate && kind !== "put" && kind !== "delete") return true;

  // Of several keys, only the common prefix is known. If that contains `prefix`, any may be below.
  if (isKeyPrefix(change) && hasPrefix(prefix, key)) return true;
  return hasPrefix(key, prefix);
}

/** A request that changed several keys counts if any of them may be in the namespace. */
function isInNamespace(change: Change, namespace: string): boolean {
  if (totalOf(change) > 1) return mayReachNamespace(change.key, namespace);
  return kubernetesObjectOf(change.key)?.namespace === namespace;
}
