/**
 * The Timeline of `walnut open` must find out which logged request made which revision of `db`
 * (`result-matcher.ts`). This file lists the possibilities for one request: it made no revision, a
 * revision before the given ones, or the next of them. Each possibility is a `Step` for
 * `matchEntries` of `tools/history`, which then drops the steps that do not fit together.
 */
import { compareBytes, equalBytes } from "../../../../base/binary/bytes.ts";
import type { Step } from "../../../history/match-entries.ts";
import { ANY_VALUE, type Change, TEXT_BYTES_MAX, totalOf } from "./change.ts";
import { EMPTY_REVISION, type StoredRevision } from "./stored-revisions.ts";

/**
 * Returns the possible steps of a request, supposing that `before` of the `revisions` existed
 * before it. A step's `after` is the number of those revisions that existed after the request. A
 * step that contradicts the request's estimate is marked as a surprise, and `matchEntries` prefers
 * the assignments with few surprises.
 *
 * @param baseRevision the revision before the first of `revisions`
 */
export function possibleSteps(
  change: Change,
  revisions: readonly StoredRevision[],
  baseRevision: number,
  before: number,
): Step[] {
  // `effect` is what the log alone proves: `none` and `some` say whether the request changed keys,
  // and `if found` is an applied deletion whose keys may not have existed (`change.ts`).
  const { effect, foundNoKey } = change;
  if (effect === "none") return [{ before, after: before, changes: false }];

  // A deletion that found no known key may have found older keys, so neither result is a surprise.
  const expectsChange = !foundNoKey && totalOf(change) > 0;
  const expectsNoChange = !foundNoKey && totalOf(change) === 0;
  const nextRevision = revisions[before];
  const steps: Step[] = [];

  // The request may have changed nothing.
  if (effect !== "some" && !mustHaveFoundKey(change, nextRevision)) {
    steps.push({ before, after: before, changes: false, isSurprise: expectsChange });
  }
  // It may have made a revision that is older than all of `revisions`.
  if (before === 0 && baseRevision > EMPTY_REVISION) {
    steps.push({ before, after: 0, changes: true, isSurprise: expectsNoChange });
  }
  // It may have made the next revision.
  if (nextRevision !== undefined && canHaveMade(change, nextRevision)) {
    steps.push({ before, after: before + 1, changes: true, isSurprise: expectsNoChange });
  }
  return steps;
}

/**
 * Returns whether an applied deletion is certain to have found a key. A key that the next revision
 * deletes exists until that revision, so a deletion that covers the key cannot have missed it.
 */
function mustHaveFoundKey(change: Change, nextRevision: StoredRevision | undefined): boolean {
  if (change.effect !== "if found" || nextRevision === undefined) return false;

  const { deletes, firstKey } = nextRevision;
  const onlyDeletes = deletes === totalOf(nextRevision);
  const isWholeKey = firstKey.length < TEXT_BYTES_MAX;
  return onlyDeletes && isWholeKey && canWriteKey(change, firstKey);
}

/** Returns whether the kind, the keys and the value of a request fit a revision. */
function canHaveMade(change: Change, stored: StoredRevision): boolean {
  if (change.valueHash !== ANY_VALUE && change.valueHash !== stored.valueHash) return false;

  const keyCount = totalOf(stored);
  const onlyDeletes = stored.deletes === keyCount;
  switch (change.kind) {
    case "put":
      return stored.deletes === 0 && keyCount <= 1 && canWriteKey(change, stored.firstKey);
    case "delete":
      return onlyDeletes && keyCount <= 1 && canWriteKey(change, stored.firstKey);
    case "range":
      return onlyDeletes && canWriteKey(change, stored.firstKey);
    case "revoke":
      return onlyDeletes;
    case "mixed":
      return canWriteKey(change, stored.firstKey);
  }
}

/** Returns whether a key is within the range of a request, as far as their truncated texts show. */
function canWriteKey({ kind, low, high }: Change, key: Uint8Array): boolean {
  if (kind === "put" || kind === "delete") return equalBytes(low, key);
  if (compareBytes(key, low) < 0) return false;
  // An empty `high` means that the range has no end.
  if (high.length === 0) return true;

  // If `high` is truncated, a key that looks equal to it may in truth be below it.
  const order = compareBytes(key, high);
  return high.length < TEXT_BYTES_MAX ? order < 0 : order <= 0;
}
