/**
 * Says what the requests did in the range that the user has chosen on the Timeline of `walnut
 * open`, and builds the commands that undo them. The web page requests this as the view `range`.
 */
import { escapeLine } from "../../../base/display/control-characters.ts";
import type { ExplorerDependencies, OnProgress, Wording } from "../dependencies.ts";
import { nameOf } from "../name.ts";
import { zonedBounds, zonedTime } from "../zoned-time.ts";
import type { NarrowedChange } from "./narrow-change.ts";
import type { ChangeTable } from "./read/change-table.ts";
import { type Change, KEY_BYTES_MAX, mayHaveChangedKeys } from "./read/change.ts";
import type { Reading } from "./read/reading.ts";
import { SCAN_BATCH_CHANGES, select, type Selection, type YieldScan } from "./selection.ts";
import { type UndoOrigin, undoView } from "./undo-view.ts";
import type { ChangeView, Filter, Range, RangeView } from "./views.ts";

const LISTED_CHANGES_MAX = 100;

/**
 * The range and the filter select the requests that are counted and undone. The other fields only
 * affect the list.
 */
export interface RangeOptions extends Range {
  readonly filter: Filter;
  /** The list continues after the request with this `Change.index`. 0 begins the list. */
  readonly after: number;
  /** Whether the list begins with the newest request, and not with the oldest. */
  readonly listsLatest: boolean;
}

/** @throws SourceError if the filter names a mass deletion that the source does not have */
export async function readRangeView(
  { clock, wording }: ExplorerDependencies,
  reading: Reading,
  origin: UndoOrigin,
  options: RangeOptions,
  onProgress: OnProgress,
): Promise<RangeView> {
  const { table, log } = reading;
  const yieldScan: YieldScan = (done, total) => {
    onProgress("Reading the requests", done, total);
    return clock.yield();
  };

  const selection = await select(reading, options, options.filter, yieldScan);
  const changes = await listChanges(table, selection, options, yieldScan);

  const { start, end, requests, total, target } = selection;
  const bounds = requests === 0 ? undefined : ([table.get(start), table.get(end - 1)] as const);
  const listedChanges = changes.slice(0, LISTED_CHANGES_MAX);
  return {
    requests,
    total,
    span: bounds === undefined ? null : { from: bounds[0].index, to: bounds[1].index },
    when: bounds === undefined || log === undefined ? "" : periodText(wording, ...bounds),
    changes: listedChanges.map((change) => changeView(wording, reading, change)),
    hasMore: changes.length > LISTED_CHANGES_MAX,
    scope: scopeText(selection),
    next: selection.nextPartIndex,
    undo: target !== undefined && mayHaveChangedKeys(total) ? undoView(origin, target) : null,
  };
}

/** Says what the list does not show about the requests that the command covers. */
function scopeText({ deletion, target }: Selection): string {
  if (target?.filter.namespace !== undefined) {
    return "The command covers the listed changes of this namespace. It also puts back the namespace's PersistentVolumes and the other objects that it owned, which only the plan lists.";
  }
  if (deletion === undefined) return "";

  const scope = "The command covers only the listed requests";
  if (deletion.user !== "") return `${scope}, which ${escapeLine(deletion.user)} has sent.`;
  if (deletion.isLeaseEnd) return `${scope}.`;
  return `${scope}. This source does not say who has sent them, so some may be another client's.`;
}

/** Describes the time from one change to another. A date that both share is named once. */
function periodText({ time }: Wording, first: Change, last: Change): string {
  // `after` and `before` are the bounds of a change's time. They are equal for an exact time.
  const areExact = first.after === first.before && last.after === last.before;
  if (!areExact) return zonedBounds({ after: first.after, before: last.before }, time);

  const from = zonedTime(first.after, time);
  const to = zonedTime(last.after, time);
  if (from === to) return from;

  const date = from.slice(0, "YYYY-MM-DD".length);
  return `${from} to ${to.startsWith(date) ? to.slice(date.length + 1) : to}`;
}

/** Returns the changes for the list. One change beyond the limit shows that there are more. */
async function listChanges(
  table: ChangeTable,
  selection: Selection,
  { after, listsLatest }: RangeOptions,
  yieldScan: YieldScan,
): Promise<NarrowedChange[]> {
  let { start, end } = selection;
  if (after > 0 && listsLatest) end = Math.min(end, table.countBelow("index", after));
  if (after > 0 && !listsLatest) start = Math.max(start, table.countBelow("index", after + 1));

  const changes: NarrowedChange[] = [];
  for (let done = 0; done < end - start && changes.length <= LISTED_CHANGES_MAX; done++) {
    if ((done + 1) % SCAN_BATCH_CHANGES === 0) await yieldScan(done, end - start);
    const selected = selection.maybeSelect(table.get(listsLatest ? end - 1 - done : start + done));
    if (selected !== undefined) changes.push(selected);
  }
  return changes;
}

function changeView(wording: Wording, { log }: Reading, narrowed: NarrowedChange): ChangeView {
  const { change, isPartial } = narrowed;
  const { index, revision, creates, updates, puts, deletes, openRequests, key } = change;
  return {
    index,
    revision: change.hasChanges && revision > 0 ? revision : null,
    ...change.outcome,
    creates,
    updates,
    puts,
    deletes,
    openRequests,
    mayDeleteMore: change.mayDeleteMore,
    isPartial,
    isLeaseEnd: change.kind === "revoke",
    // The table truncates keys to `KEY_BYTES_MAX`, so a key of that length may be incomplete.
    key: nameOf(wording, key, key.length === KEY_BYTES_MAX),
    isPrefix: change.isPrefix,
    time: log === undefined ? "" : zonedBounds(change, wording.time),
    by: senderText(change),
  };
}

/** Returns a text such as `by ann on member default`, without the parts that are not known. */
function senderText({ user, member }: Change): string {
  const parts: string[] = [];
  if (user !== "") parts.push(`by ${escapeLine(user)}`);
  if (member !== "") parts.push(`on member ${escapeLine(member)}`);
  return parts.join(" ");
}
