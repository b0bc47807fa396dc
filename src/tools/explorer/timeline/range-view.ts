/**
 * Says what the requests did in the range that the user has chosen on the Timeline of `walnut
 * open`, and builds the commands that undo them. The web page requests this as the view `range`.
 */
import { escapeLine } from "../../../base/display/control-characters.ts";
import { isOpen } from "../../../readers/log/inference/marks.ts";
import type { ExplorerDependencies, OnProgress, Wording } from "../dependencies.ts";
import { nameOf } from "../name.ts";
import { outcomeView } from "../request-view.ts";
import { zonedBounds, zonedTime } from "../zoned-time.ts";
import type { ChangeTable } from "./read/change-table.ts";
import { type Change, isKeyPrefix, TEXT_BYTES_MAX, totalOf } from "./read/change.ts";
import { userOf } from "./read/deletions/deletion.ts";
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
  /** The list has only the requests whose `Change.index` is above this number. */
  readonly after: number;
  /** Whether the list begins with the newest request, and not with the oldest. */
  readonly listsLatest: boolean;
  /** Whether the list has only the requests that deleted keys, or may have done so. */
  readonly listsOnlyDeletions: boolean;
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
  const { total, requests } = await countChanges(table, selection, yieldScan);

  const { start, end, target } = selection;
  const isEstimate = start !== end && !reading.isExact(start, end);
  const hasTimes = start < end && log !== undefined;
  // If the counts are estimates, keys may have changed although the counts are 0.
  const mayHaveChangedKeys = isEstimate || totalOf(total) > 0;
  const listedChanges = changes.slice(0, LISTED_CHANGES_MAX);
  return {
    requests,
    total,
    isEstimate,
    when: hasTimes ? periodText(wording, table.get(start), table.get(end - 1)) : "",
    changes: listedChanges.map((change) => changeView(wording, reading, change)),
    hasMore: changes.length > LISTED_CHANGES_MAX,
    scope: scopeText(selection),
    next: selection.deletion?.nextPartIndex ?? null,
    undo: target !== undefined && mayHaveChangedKeys ? undoView(origin, target) : null,
  };
}

/** Says which requests the command covers. The text is empty if it covers the whole range. */
function scopeText({ deletion, target }: Selection): string {
  if (target?.namespace !== undefined) {
    return "The command covers all changes of this namespace in the range, whoever made them, and its PersistentVolumes and the other objects that it owned.";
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

/** Counts the selected requests, and adds up the keys that they changed. */
async function countChanges(
  table: ChangeTable,
  { start, end, includes }: Selection,
  yieldScan: YieldScan,
): Promise<Pick<RangeView, "total" | "requests">> {
  if (includes === undefined) return { total: table.sum(start, end), requests: end - start };

  const total = { creates: 0, updates: 0, deletes: 0 };
  let requests = 0;
  for (let position = start; position < end; position++) {
    if ((position + 1) % SCAN_BATCH_CHANGES === 0) await yieldScan(position - start, end - start);
    const change = table.get(position);
    if (!includes(change)) continue;

    requests++;
    total.creates += change.creates;
    total.updates += change.updates;
    total.deletes += change.deletes;
  }
  return { total, requests };
}

/** Returns the changes for the list. One change beyond the limit shows that there are more. */
async function listChanges(
  table: ChangeTable,
  selection: Selection,
  { after, listsLatest, listsOnlyDeletions }: RangeOptions,
  yieldScan: YieldScan,
): Promise<Change[]> {
  const { end, includes } = selection;
  const start = Math.max(selection.start, table.countBelow("index", after + 1));

  const changes: Change[] = [];
  for (let done = 0; done < end - start && changes.length <= LISTED_CHANGES_MAX; done++) {
    if ((done + 1) % SCAN_BATCH_CHANGES === 0) await yieldScan(done, end - start);
    const change = table.get(listsLatest ? end - 1 - done : start + done);
    if (includes !== undefined && !includes(change)) continue;

    // `isLowerBound` says that the request may have deleted more keys than were counted.
    const mayHaveDeleted = change.deletes > 0 || change.isLowerBound;
    if (!listsOnlyDeletions || mayHaveDeleted) changes.push(change);
  }
  return changes;
}

function changeView(wording: Wording, { log }: Reading, change: Change): ChangeView {
  const { index, revision, creates, updates, deletes, key } = change;

  // A request whose revision is in `db` was applied, even if the log alone does not prove that.
  // A mark is what the log proves about a request's outcome, and it is open if that is incomplete
  // (`history/outcomes/marks.ts`).
  const mark = log?.admission.marks.of(index) ?? "applied";
  // The revision is 0 if it is not known. A request that changed nothing has the revision of an
  // earlier request.
  const hasOwnRevision = revision > 0 && totalOf(change) > 0;
  return {
    ...outcomeView(hasOwnRevision && isOpen(mark) ? "applied" : mark),
    index,
    revision: hasOwnRevision ? revision : null,
    creates,
    updates,
    deletes,
    isLowerBound: change.isLowerBound,
    isLeaseEnd: change.kind === "revoke",
    // The table truncates keys to `TEXT_BYTES_MAX`, so a key of that length may be incomplete.
    key: nameOf(wording, key, key.length === TEXT_BYTES_MAX),
    isPrefix: isKeyPrefix(change),
    time: log === undefined ? "" : zonedBounds(change, wording.time),
    by: log === undefined ? "" : senderText(userOf(change), log.memberNames.textOf(change.member)),
  };
}

/** Returns a text such as `by ann on member default`, without the parts that are not known. */
function senderText(user: string, memberName: string): string {
  const parts: string[] = [];
  if (user !== "") parts.push(`by ${escapeLine(user)}`);
  if (memberName !== "-") parts.push(`on member ${escapeLine(memberName)}`);
  return parts.join(" ");
}
