/**
 * Finds for each version of a key the log entry that made it, without replaying the log.
 *
 * Both are ordered, and the last entry that `db` has applied leads to the last version. So the entries are walked through backwards, with all numbers
 * of versions that could have existed before each of them, and then forwards, to drop those that cannot be reached. Only where a single possibility is
 * left is an entry matched with a version.
 */
import { equalBytes } from "../../base/binary/bytes.js";
import type { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.js";
import { effectsOn, MISSING_KEY, UNKNOWN_KEY, type KeyEffect, type KeyFacts } from "../../recovery/inference/index.js";

/** A version of the key, as `db` has it. */
export interface KeyRow {
  readonly revision: number;
  /** The number of changes since the key was created; 0 for a deletion, like the create revision. */
  readonly version: number;
  readonly createRevision: number;
  readonly value: Uint8Array;
  readonly lease: bigint;
  readonly deleted: boolean;
}

/** What is known of the key after a version; nothing without one. */
export function factsAfter(row: KeyRow | undefined): KeyFacts {
  if (row === undefined) return UNKNOWN_KEY;
  const { deleted, version, createRevision, revision, value, lease } = row;
  return deleted ? MISSING_KEY : { exists: true, version, createRevision, modRevision: revision, value, lease };
}

export interface MatchableEntry {
  readonly request: InternalRaftRequest;
  /** Whether the server may have rejected it: for missing permissions or a full database. */
  readonly mayBeRejected: boolean;
}

/**
 * - `row`: the entry made this version
 * - `older`: it changed the key, but the version is older than all that `db` has
 * - `perhaps`: the same, if it changed the key at all
 * - `nothing`: it did not change the key
 * - `unclear`: there are several possibilities
 */
export type Match =
  | { readonly kind: "row"; readonly row: number }
  | { readonly kind: "older" | "perhaps" | "nothing" | "unclear" };

/**
 * @param rows the versions in `db`, oldest first
 * @param entries those that may have changed the key and that `db` has applied, oldest first
 */
export function matchVersions(
  key: Uint8Array,
  rows: readonly KeyRow[],
  entries: readonly MatchableEntry[],
): readonly Match[] {
  const steps = new Steps(key, rows);
  /** `possible[i]` are the numbers of versions that may exist before entry `i`. */
  const possible: ReadonlySet<number>[] = Array.from({ length: entries.length + 1 });
  possible[entries.length] = new Set([rows.length]);
  for (let i = entries.length - 1; i >= 0; i--) {
    const before = new Set<number>();
    for (const after of possible[i + 1]!) {
      for (const count of [after, after - 1]) {
        if (count >= 0 && steps.from(entries[i]!, count).some((step) => step.after === after)) before.add(count);
      }
    }
    possible[i] = before;
  }
  let current = possible[0]!;
  return entries.map((entry, i) => {
    const taken = [...current].flatMap((count) =>
      steps.from(entry, count).filter(({ after }) => possible[i + 1]!.has(after)),
    );
    current = new Set(taken.map(({ after }) => after));
    return matchOf(taken);
  });
}

interface Step {
  readonly before: number;
  readonly after: number;
  readonly changes: boolean;
}

function matchOf(steps: readonly Step[]): Match {
  const [first] = steps;
  if (first === undefined) return { kind: "unclear" };
  if (steps.every(({ changes }) => !changes)) return { kind: "nothing" };
  if (steps.every(({ after }) => after === 0) && steps.some(({ changes }) => !changes)) return { kind: "perhaps" };
  if (steps.some(({ after, changes }) => after !== first.after || !changes)) return { kind: "unclear" };
  if (steps.every(({ before, after }) => after === before + 1)) return { kind: "row", row: first.after - 1 };
  return steps.every(({ before, after }) => after === before) ? { kind: "older" } : { kind: "unclear" };
}

class Steps {
  readonly #key: Uint8Array;
  readonly #rows: readonly KeyRow[];
  /** By the number of versions that exist. */
  readonly #facts: readonly KeyFacts[];

  constructor(key: Uint8Array, rows: readonly KeyRow[]) {
    this.#key = key;
    this.#rows = rows;
    this.#facts = [undefined, ...rows].map(factsAfter);
  }

  /** What the entry can do when `before` versions exist. */
  from({ request, mayBeRejected }: MatchableEntry, before: number): Step[] {
    const state = this.#facts[before]!;
    const effects = effectsOn(this.#key, request, state);
    const steps: Step[] = [];
    if (mayBeRejected || effects.includes("nothing")) steps.push({ before, after: before, changes: false });
    for (const effect of effects) {
      if (effect === "nothing") continue;
      // A version that `db` does not have any more.
      if (before === 0) steps.push({ before, after: 0, changes: true });
      const next = this.#rows[before];
      if (next !== undefined && isResult(effect, next, state)) steps.push({ before, after: before + 1, changes: true });
    }
    return steps;
  }
}

function isResult(effect: KeyEffect, row: KeyRow, previous: KeyFacts): boolean {
  if (effect === "delete" || effect === "nothing") return row.deleted && effect === "delete";
  if (row.deleted || (previous.exists === false && (effect.ignoreValue || effect.ignoreLease))) return false;
  const value = effect.ignoreValue ? previous.value : effect.value;
  const lease = effect.ignoreLease ? previous.lease : effect.lease;
  return (value === undefined || equalBytes(value, row.value)) && (lease === undefined || lease === row.lease);
}
