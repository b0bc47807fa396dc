/** A range of a timeline: what its requests did, and the commands that undo them. */
import { textFromUtf8, utf8FromText } from "../../../base/binary/text.js";
import { escapeLine } from "../../../base/display/control-characters.js";
import { hasPrefix } from "../../database-view/index.js";
import { isOpen } from "../../history/outcomes/marks.js";
import { zonedBounds, zonedTime } from "../zoned-time.js";
import type { ExplorerDependencies, OnProgress, Wording } from "../dependencies.js";
import { nameOf } from "../name.js";
import { outcomeView } from "../request-view.js";
import { type Change, type Counts, deletedPrefix, TEXT_BYTES_MAX, totalOf } from "./read/change.js";
import { objectOf } from "./read/mass-deletions.js";
import type { Reading } from "./read/reading.js";
import { type UndoOrigin, undoView } from "./undo-view.js";
import type { ChangeView, Filter, Range, RangeView } from "./views.js";

const LISTED_MAX = 100;
/** Changes between two turns of the event loop. */
const BATCH = 50_000;

export interface RangeOptions extends Range {
  readonly filter: Filter;
  /** The list has only requests after this one. */
  readonly after: number;
  /** It has the last requests, not the first. */
  readonly isLatest: boolean;
  readonly onlyDeletes: boolean;
}

export async function rangeView(
  d: ExplorerDependencies,
  reading: Reading,
  source: UndoOrigin,
  options: RangeOptions,
  onProgress: OnProgress,
): Promise<RangeView> {
  const { table, log } = reading;
  const { from, to, filter } = options;
  const [start, end] = [table.countBelow("index", from), table.countBelow("index", to + 1)];
  const scan = new Scan(d, reading, filter, onProgress);
  const listed = await scan.list(Math.max(start, table.countBelow("index", options.after + 1)), end, options);
  const { total, requests } = await scan.count(start, end);
  const isExact = start === end || reading.isExact(start, end);
  const [first, last] = start < end ? [table.get(start), table.get(end - 1)] : [];
  const revisions =
    first !== undefined && first.revision > 0 && last!.revision > 0 ? revisionsOf(first, last!) : undefined;
  const canChange = first !== undefined && (!isExact || totalOf(total) > 0);
  const points = revisions ?? { unit: "entry", from: first?.index ?? from, to: last?.index ?? to };
  return {
    requests,
    total,
    isEstimate: !isExact,
    when: first === undefined || log === undefined ? "" : whenText(d.wording, first, last!),
    changes: listed.slice(0, LISTED_MAX).map((change) => changeView(d.wording, reading, change)),
    hasMore: listed.length > LISTED_MAX,
    undo: canChange ? undoView(source, points, filter) : null,
  };
}

/** Revisions name exactly the changes that were counted, and `undo` needs no replay for them. */
function revisionsOf(first: Change, last: Change): Range & { readonly unit: "revision" } {
  return { unit: "revision", from: first.revision + (totalOf(first) === 0 ? 1 : 0), to: last.revision };
}

function whenText({ time }: Wording, first: Change, last: Change): string {
  if (first.after !== first.before || last.after !== last.before) {
    return zonedBounds({ after: first.after, before: last.before }, time);
  }
  const [from, to] = [zonedTime(first.after, time), zonedTime(last.after, time)];
  return from === to ? from : `${from} to ${to.startsWith(from.slice(0, 10)) ? to.slice(11) : to}`;
}

/** Reads the changes that pass a filter. */
class Scan {
  readonly #d: ExplorerDependencies;
  readonly #reading: Reading;
  readonly #namespace: string | undefined;
  readonly #prefix: Uint8Array;
  readonly #onProgress: OnProgress;

  constructor(d: ExplorerDependencies, reading: Reading, { namespace, prefix = "" }: Filter, onProgress: OnProgress) {
    this.#d = d;
    this.#reading = reading;
    this.#namespace = namespace;
    this.#prefix = utf8FromText(prefix);
    this.#onProgress = onProgress;
  }

  async count(start: number, end: number): Promise<{ readonly total: Counts; readonly requests: number }> {
    const { table } = this.#reading;
    if (this.#namespace === undefined && this.#prefix.length === 0) {
      return { total: table.sum(start, end), requests: end - start };
    }
    const total = { creates: 0, updates: 0, deletes: 0 };
    let requests = 0;
    for (let position = start; position < end; position++) {
      if ((position + 1) % BATCH === 0) await this.#rest(position - start, end - start);
      const change = table.get(position);
      if (!this.#passes(change)) continue;
      requests++;
      total.creates += change.creates;
      total.updates += change.updates;
      total.deletes += change.deletes;
    }
    return { total, requests };
  }

  /** One more than are shown, if there are so many. */
  async list(start: number, end: number, { isLatest, onlyDeletes }: RangeOptions): Promise<Change[]> {
    const listed: Change[] = [];
    for (let done = 0; done < end - start && listed.length <= LISTED_MAX; done++) {
      if ((done + 1) % BATCH === 0) await this.#rest(done, end - start);
      const change = this.#reading.table.get(isLatest ? end - 1 - done : start + done);
      if (this.#passes(change) && (!onlyDeletes || change.deletes > 0 || change.isLowerBound)) listed.push(change);
    }
    return listed;
  }

  /** Several keys of one request have only their common prefix here, so they pass if some of them may. */
  #passes(change: Change): boolean {
    const { key } = change;
    const prefix = this.#prefix;
    const mayContain = isOfSeveral(change) && hasPrefix(prefix, 0, prefix.length, key);
    if (!mayContain && !hasPrefix(key, 0, key.length, prefix)) return false;
    return this.#namespace === undefined || objectOf(key)?.namespace === this.#namespace;
  }

  async #rest(done: number, total: number): Promise<void> {
    this.#onProgress("Reading the requests", done, total);
    await this.#d.clock.yield();
  }
}

function isOfSeveral(change: Change): boolean {
  return (
    totalOf(change) > 1 ||
    deletedPrefix(change) !== undefined ||
    (totalOf(change) === 0 && change.kind !== "put" && change.kind !== "delete")
  );
}

function changeView(wording: Wording, { log }: Reading, change: Change): ChangeView {
  const { index, revision, creates, updates, deletes, key } = change;
  const user = escapeLine(textFromUtf8(change.user));
  const mark = log?.admission.marks.of(index) ?? "applied";
  const isStored = revision > 0 && totalOf(change) > 0;
  return {
    ...outcomeView(isStored && isOpen(mark) ? "applied" : mark),
    index,
    revision: isStored ? revision : null,
    creates,
    updates,
    deletes,
    isLowerBound: change.isLowerBound,
    isLeaseEnd: change.kind === "revoke",
    key: nameOf(wording, key, key.length === TEXT_BYTES_MAX),
    isPrefix: isOfSeveral(change),
    time: log === undefined ? "" : zonedBounds(change, wording.time),
    by: log === undefined ? "" : byText(user, escapeLine(log.names.textOf(change.member))),
  };
}

/** Such as `by ann on member default`, without the parts that are not known. */
function byText(user: string, member: string): string {
  return [...(user === "" ? [] : [`by ${user}`]), ...(member === "-" ? [] : [`on member ${member}`])].join(" ");
}
