/**
 * Finds for `walnut history` the log entry that made each version of one key, without replaying the
 * log. This file says which versions an entry can have made, and `match-entries.ts` finds the order
 * that fits them all.
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import type { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { type KeyFacts, MISSING_KEY, UNKNOWN_KEY } from "../../recovery/inference/compares.ts";
import { effectsOn, type KeyEffect } from "../../recovery/inference/writes.ts";
import { matchEntries, type Match, type Step } from "./match-entries.ts";

/** A version of the key, as a row of the member's database, `db`, has it. */
export interface KeyRow {
  readonly revision: number;
  /** The number of puts since the key was created. Like `createRevision`, it is 0 for a deletion. */
  readonly version: number;
  readonly createRevision: number;
  readonly value: Uint8Array;
  readonly lease: bigint;
  readonly deleted: boolean;
}

/** A request, and what is known about its outcome. */
export interface MatchableEntry {
  readonly request: InternalRaftRequest;
  /** Whether the server may have rejected the request for a missing permission or an alarm. */
  readonly mayBeRejected: boolean;
  /** Set if the request is known not to have failed. `succeeded` is the branch of a transaction. */
  readonly applied?: { readonly succeeded?: boolean };
}

/**
 * Returns for each entry which version it has made, if any.
 *
 * @param rows the versions in `db`, oldest first
 * @param entries the entries that may have changed the key and that `db` has applied, oldest first
 */
export function matchVersions(
  key: Uint8Array,
  rows: readonly KeyRow[],
  entries: readonly MatchableEntry[],
): readonly Match[] {
  // Element `n` is what is known about the key once the first `n` rows exist.
  const factsByRowCount = [undefined, ...rows].map(factsAfter);

  // A step is one thing that the entry can have done. `before` and `after` are the numbers of rows
  // that exist before and after the entry.
  const stepsFrom = (entryPosition: number, before: number): Step[] => {
    const { request, mayBeRejected, applied } = entries[entryPosition]!;
    const facts = factsByRowCount[before]!;
    const effects = effectsOn(key, request, facts, applied);
    const nextRow = rows[before];

    const steps: Step[] = [];
    if (mayBeRejected || effects.includes("nothing")) {
      steps.push({ before, after: before, changes: false });
    }
    for (const effect of effects) {
      if (effect === "nothing") continue;
      // Before the first row, the entry may have made a version that `db` no longer has.
      if (before === 0) steps.push({ before, after: 0, changes: true });
      if (nextRow !== undefined && canProduce(effect, facts, nextRow)) {
        steps.push({ before, after: before + 1, changes: true });
      }
    }
    return steps;
  };
  return matchEntries(entries.length, rows.length, stepsFrom).matches;
}

/** Returns what is known about the key after a version. Without a version, nothing is known. */
export function factsAfter(row: KeyRow | undefined): KeyFacts {
  if (row === undefined) return UNKNOWN_KEY;
  if (row.deleted) return MISSING_KEY;
  const { version, createRevision, revision, value, lease } = row;
  return { exists: true, version, createRevision, modRevision: revision, value, lease };
}

/** Whether a put or a deletion can result in the row, given what was known about the key before. */
function canProduce(
  change: Exclude<KeyEffect, "nothing">,
  previous: KeyFacts,
  row: KeyRow,
): boolean {
  if (change === "delete") return row.deleted;
  if (row.deleted) return false;

  const needsExistingKey = change.ignoreValue || change.ignoreLease;
  if (needsExistingKey && previous.exists === false) return false;

  const value = change.ignoreValue ? previous.value : change.value;
  const lease = change.ignoreLease ? previous.lease : change.lease;
  const fitsValue = value === undefined || equalBytes(value, row.value);
  return fitsValue && (lease === undefined || lease === row.lease);
}
