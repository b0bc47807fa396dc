/**
 * Replaces estimates with the results in `db`. Its last entry and its last revision belong together, so both are walked backwards: a request made
 * the current revision if it can have, and otherwise changed nothing.
 */
import { compareBytes, equalBytes } from "../../../../base/binary/bytes.js";
import { hasPrefix } from "../../../database-view/index.js";
import { isRejected, outcomeOf, type Marks } from "../../../history/outcomes/marks.js";
import type { ChangeTable } from "./change-table.js";
import { type Change, keyOf, TEXT_BYTES_MAX, totalOf } from "./change.js";
import type { StoredRevision } from "./stored-revisions.js";

/** Deletions in a row among which the one that found the keys is searched. */
const RIVALS_MAX = 64;
const NOTHING = { creates: 0, updates: 0, deletes: 0, isLowerBound: false };

export class Matcher {
  /** The changes from this position to the `end` of the constructor have their results. */
  start: number;
  readonly #table: ChangeTable;
  readonly #marks: Marks;
  readonly #floor: number;

  /** The positions `[floor, end)` are entries without a gap, up to the last one that the database has applied. */
  constructor(table: ChangeTable, marks: Marks, floor: number, end: number) {
    this.#table = table;
    this.#marks = marks;
    this.#floor = floor;
    this.start = end;
  }

  /** Takes the next older revision. Returns false if no request made it: then no older one can be matched. */
  match(stored: StoredRevision): boolean {
    const table = this.#table;
    for (let position = this.start - 1; position >= this.#floor; position--) {
      const change = table.get(position);
      if (this.#wroteNothing(change)) continue;
      if (!canMake(change, stored) || (change.isBlind && this.#hasRival(position, stored))) continue;
      this.#clearDownTo(position + 1, stored.revision);
      change.revision = stored.revision;
      change.creates = stored.creates;
      change.updates = stored.updates;
      change.deletes = stored.deletes;
      change.isLowerBound = false;
      change.key = keyOf(change, stored.common);
      table.setResult(position, change);
      this.start = position;
      return true;
    }
    return false;
  }

  /** Call it when the first revision of all was matched: the requests before it changed nothing. */
  endAtFirstRevision(): void {
    this.#clearDownTo(this.#floor, 1);
  }

  /** Whether it was rejected, or is a transaction that took a branch without writes. */
  #wroteNothing(change: Change): boolean {
    const mark = this.#marks.of(change.index);
    return isRejected(mark) || (outcomeOf(mark).succeeded !== undefined && totalOf(change) === 0 && !change.isBlind);
  }

  #clearDownTo(start: number, revision: number): void {
    while (this.start > start) {
      this.start--;
      this.#table.setResult(this.start, Object.assign(this.#table.get(this.start), NOTHING, { revision }));
    }
  }

  /** Whether a deletion just before this one has removed the keys, so that this one found none. */
  #hasRival(position: number, stored: StoredRevision): boolean {
    for (let other = position - 1; other >= Math.max(this.#floor, position - RIVALS_MAX); other--) {
      const rival = this.#table.get(other);
      if (rival.creates + rival.updates > 0) return false;
      if (!canMake(rival, stored) || this.#wroteNothing(rival)) continue;
      if (rival.kind === "delete" || rival.kind === "range") return true;
      const { first } = stored;
      if (rival.deletes === stored.deletes && hasPrefix(first, 0, first.length, rival.key)) return true;
    }
    return false;
  }
}

function canMake({ kind, low, high }: Change, stored: StoredRevision): boolean {
  const { first, deletes } = stored;
  const total = totalOf(stored);
  if (kind === "put" || kind === "delete") {
    return total === 1 && deletes === (kind === "put" ? 0 : 1) && equalBytes(low, first);
  }
  if (kind !== "mixed" && deletes < total) return false;
  if (kind === "revoke") return true;
  const isBelowEnd = high.length === 0 || compareBytes(first, high) < (high.length < TEXT_BYTES_MAX ? 0 : 1);
  return isBelowEnd && compareBytes(first, low) >= 0;
}
