/**
 * Turns what the user has chosen on the Timeline of `walnut open` into a set of requests, and into
 * the arguments by which `walnut undo` names that set. The list, the counts and the command all
 * come from one selection, so they cannot disagree.
 *
 * The prefix, the user, the namespace and "only deletes" each become a flag of the command. Two
 * things have no flag, and so become exceptions: the requests that pass all these filters but are
 * not part of a chosen mass deletion, and the entries that the log lacks.
 */
import { utf8FromText } from "../../../base/binary/text.ts";
import { SourceError } from "../../../readers/source/source-parts.ts";
import { maybeNarrow, type NarrowedChange } from "./narrow-change.ts";
import { addCounts, type Change, type Counts, noCounts, revisionBefore } from "./read/change.ts";
import type { MassDeletion } from "./read/deletions/deletion.ts";
import type { Reading } from "./read/reading.ts";
import type { UndoTarget } from "./undo-view.ts";
import type { Filter, Range } from "./views.ts";

/**
 * With more exceptions, a command would be too long for a shell. A choice that is interrupted more
 * often is therefore undone in parts.
 */
const INTERRUPTIONS_MAX = 1_000;

/** A scan of the table calls `YieldScan` once for this many changes. */
export const SCAN_BATCH_CHANGES = 50_000;

/** Reports the progress of a long scan, and lets other work run. */
export type YieldScan = (done: number, total: number) => Promise<void>;

/** What a scan of a range has found. */
interface Scan {
  /** The position of the first selected request in the table, and the position after the last. */
  start: number;
  end: number;
  /** The number of selected requests, and the sum of their selected parts. */
  requests: number;
  readonly total: Counts;
  readonly interruptions: Interruption[];
  /** Whether the revision is known of each request in the range, even of those not selected. */
  hasAllRevisions: boolean;
  /** The first request that did not fit into this command; null if all requests did. */
  nextPartIndex: number | null;
}

export interface Selection extends Readonly<Scan> {
  /** Returns what is selected of the change at one of the positions `[start, end)`. */
  readonly maybeSelect: (change: Change) => NarrowedChange | undefined;
  /** The arguments of `walnut undo`; undefined if no request is selected. */
  readonly target: UndoTarget | undefined;
  /** The mass deletion that was chosen. */
  readonly deletion: MassDeletion | undefined;
}

/** The numbers by which `walnut undo` can name a request. A revision is 0 if it is not known. */
interface RequestNumbers {
  readonly index: number;
  readonly revisionBefore: number;
  readonly revisionAfter: number;
}

/** Two consecutive selected requests, between which the flags alone may select another request. */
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
  const { table, tables } = reading;
  const deletion = maybeDeletionOf(reading, filter);
  const ownIndexes = new Set(deletion?.requests);
  const isOwn = ({ index }: Change): boolean => deletion === undefined || ownIndexes.has(index);
  const keyFilter = { ...filter, prefix: utf8FromText(filter.prefix ?? "") };
  const narrow = (change: Change): NarrowedChange | undefined =>
    maybeNarrow(tables, change, keyFilter);

  const start = table.countBelow("index", range.from);
  const end = table.countBelow("index", range.to + 1);
  const selectsAll = Object.keys(filter).length === 0 && !hasGap(reading, range.from, range.to);
  const scan = selectsAll
    ? { ...emptyScan(start), end, requests: end - start, total: table.sum(start, end) }
    : await scanRange(reading, { start, end }, { narrow, isOwn }, yieldScan);

  return {
    ...scan,
    maybeSelect: (change) => (isOwn(change) ? narrow(change) : undefined),
    target: scan.requests === 0 ? undefined : targetOf(reading, scan, filter),
    deletion,
  };
}

function maybeDeletionOf({ deletions }: Reading, filter: Filter): MassDeletion | undefined {
  if (filter.deletion === undefined) return undefined;
  const deletion = deletions.find(({ from }) => from === filter.deletion);
  if (deletion !== undefined) return deletion;
  const detail = "this mass deletion is not on the Timeline any more: choose one from its list";
  throw new SourceError("INSPECT_NOT_FOUND", detail);
}

/** Returns whether the log lacks entries between two indexes. They could be anybody's writes. */
function hasGap({ log }: Reading, after: number, before: number): boolean {
  return log?.gaps.some(({ low }) => after < low && low < before) ?? false;
}

function emptyScan(position: number): Scan {
  return {
    start: position,
    end: position,
    requests: 0,
    total: noCounts(),
    interruptions: [],
    hasAllRevisions: true,
    nextPartIndex: null,
  };
}

/** Visits the positions `[start, end)`, or as many of them as one command can cover. */
async function scanRange(
  reading: Reading,
  { start, end }: Pick<Scan, "start" | "end">,
  tests: { readonly narrow: Selection["maybeSelect"]; readonly isOwn: (change: Change) => boolean },
  yieldScan: YieldScan,
): Promise<Scan> {
  const scan = emptyScan(start);
  // `previous` is the last selected request. `isInterrupted` says whether the flags would select
  // a request since then that is not wanted.
  let previous: RequestNumbers | undefined;
  let isInterrupted = false;

  for (let position = start; position < end; position++) {
    if ((position + 1) % SCAN_BATCH_CHANGES === 0) await yieldScan(position - start, end - start);
    const change = reading.table.get(position);
    const next = numbersOf(change);
    if (next.revisionBefore === 0) scan.hasAllRevisions = false;
    const narrowed = tests.narrow(change);
    if (narrowed === undefined) continue;
    if (!tests.isOwn(change)) {
      isInterrupted = true;
      continue;
    }

    if (previous === undefined) {
      scan.start = position;
    } else if (isInterrupted || hasGap(reading, previous.index, next.index)) {
      if (scan.interruptions.length === INTERRUPTIONS_MAX) {
        return { ...scan, nextPartIndex: next.index };
      }
      scan.interruptions.push({ previous, next });
    }
    previous = next;
    isInterrupted = false;
    scan.end = position + 1;
    scan.requests++;
    addCounts(scan.total, narrowed.change);
  }
  return scan;
}

/**
 * Names the selected requests by their revisions if that is exact, and otherwise by their indexes.
 * `undo` finds revisions in the database, and needs no replay of the log for them.
 */
function targetOf({ table }: Reading, scan: Scan, filter: Filter): UndoTarget {
  const { start, end, interruptions, hasAllRevisions } = scan;
  const first = numbersOf(table.get(start));
  const last = numbersOf(table.get(end - 1));
  const hasRevisions = hasAllRevisions && first.revisionBefore > 0 && last.revisionAfter > 0;

  const points: UndoTarget["points"] = hasRevisions
    ? { unit: "revision", from: first.revisionBefore + 1, to: last.revisionAfter }
    : { unit: "entry", from: first.index, to: last.index };
  const exceptions = interruptions.map(({ previous, next }) =>
    hasRevisions
      ? { from: previous.revisionAfter + 1, to: next.revisionBefore }
      : { from: previous.index + 1, to: next.index - 1 },
  );
  return { points, exceptions: exceptions.filter(({ from, to }) => from <= to), filter };
}

function numbersOf(change: Change): RequestNumbers {
  return {
    index: change.index,
    revisionBefore: revisionBefore(change),
    revisionAfter: change.revision,
  };
}
