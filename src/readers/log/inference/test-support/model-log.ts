/** A small model of the store. It applies requests, and keeps their outcomes and its rows. */
import { latin1FromBytes } from "../../../../base/binary/text.ts";
import { hasKey } from "../../../../base/key-ranges.ts";
import type { KeyValue } from "../../../../base/proto/generated/mvccpb/kv.ts";
import { isPut, type KeyRequest, pathOf } from "../../../../base/proto/txn-walk.ts";
import { evaluateAll, MISSING_KEY } from "../../../../recovery/inference/compares.ts";
import type { DatabaseRow } from "../../../../storage/data-directory/database-rows.ts";
import { type KnownOutcome, OPEN_OUTCOME, type Statements } from "../../entries/known-outcome.ts";
import type { Mark } from "../marks.ts";
import { Stretch } from "../stretch.ts";

export interface ModelEntry {
  readonly request: KeyRequest;
  readonly term: number;
  readonly mark: Mark;
  readonly truth: Statements;
}

/** The lease with this ID does not exist. All others do, also after they were revoked. */
export const MISSING_LEASE = 99n;

export class ModelLog {
  readonly entries: ModelEntry[] = [];
  readonly keys = new Map<string, KeyValue>();
  revision = 1;
  #term = 1;
  #compactRevision = 0;
  #rows: DatabaseRow[] = [];

  /** @param mark `unknown` if the request may have been denied, or the rejection if it was */
  apply(request: KeyRequest, mark: Mark = "admitted", isDenied = false): void {
    const branches: boolean[] = [];
    const { writes } = pathOf(request, ({ compare }) => {
      branches.push(evaluateAll(compare, (key) => this.#find(key) ?? MISSING_KEY)!);
      return branches.at(-1);
    });
    const isRejected =
      isDenied ||
      writes
        .filter(isPut)
        .some((put) => put.lease === MISSING_LEASE || (put.ignoreValue && !this.#find(put.key)));

    const rowCount = this.#rows.length;
    const actions = request.leaseRevoke === undefined ? writes : [request.leaseRevoke];
    const foundCounts = (isRejected ? [] : actions).map((write) => {
      if (isPut(write)) return this.#put(write);
      const deleted = [...this.keys.values()].filter(({ key, lease }) =>
        "ID" in write ? lease === write.ID : hasKey(write, key),
      );
      for (const keyValue of deleted) this.#addRow(keyValue, true);
      return deleted.length;
    });
    const hasChanges = this.#rows.length > rowCount;
    if (hasChanges) this.revision++;

    const truth: Statements = {
      ...OPEN_OUTCOME,
      verdict: isRejected ? "rejected" : "applied",
      branches: isRejected ? [] : branches,
      foundCounts,
      hasChanges,
      revision: this.revision,
    };
    this.entries.push({ request, term: this.#term, mark, truth });
  }

  compact(revision = this.revision): void {
    this.#compactRevision = revision;
    const oldRows = this.#rows.filter((row) => row.revision <= revision);
    const newest = new Map(oldRows.map((row) => [latin1FromBytes(row.keyValue.key), row]));
    const kept = new Set(newest.values().filter(({ isTombstone }) => !isTombstone));
    this.#rows = this.#rows.filter((row) => row.revision > revision || kept.has(row));
  }

  /** Begins a new term, perhaps after a revision bump. */
  restart(bump = 0): void {
    this.#term++;
    this.revision += bump;
    if (bump > 0) this.compact();
    this.apply({}, "unconditional");
  }

  /** Returns `db` as it is now. The first entry has the index 2, as if entry 1 was purged. */
  database() {
    const { revision, entries } = this;
    const point = { consistentIndex: entries.length + 1, term: this.#term, revision };
    const rows = [...this.#rows];
    return { ...point, storedRevision: revision, compactRevision: this.#compactRevision, rows };
  }

  /** Infers the outcomes of the entries from `start` on. */
  infer(
    start: number,
    { database = this.database(), recordedFrom = Infinity, keysMax = 1_000 } = {},
  ): KnownOutcome[] {
    const entries = this.entries.slice(start);
    const recordOf = (i: number): Statements | undefined =>
      start + i >= recordedFrom ? entries[i]!.truth : undefined;

    const stretch = new Stretch(start + 2, keysMax);
    entries.forEach(({ term, request }, i) => stretch.survey(term, request, recordOf(i)));
    for (const row of stretch.prepare([database])?.rows ?? []) stretch.addRow(row);
    do {
      stretch.beginPass();
      entries.forEach(({ request, mark }, i) => stretch.follow(request, mark, recordOf(i)));
      stretch.endPass();
    } while (stretch.needsPass);
    return entries.map(({ request, mark }, i) => stretch.outcomeOf(start + 2 + i, request, mark));
  }

  #find(key: Uint8Array): KeyValue | undefined {
    return this.keys.get(latin1FromBytes(key));
  }

  #put({ key, value, lease, ignoreValue }: NonNullable<KeyRequest["put"]>): number {
    const old = this.#find(key);
    const modRevision = this.revision + 1;
    const createRevision = old?.createRevision ?? modRevision;
    const version = (old?.version ?? 0) + 1;
    const numbers = { modRevision, createRevision, version };
    this.#addRow({ key, value: ignoreValue ? old!.value : value, lease, ...numbers }, false);
    return old === undefined ? 0 : 1;
  }

  #addRow(keyValue: KeyValue, isTombstone: boolean): void {
    this.#rows.push({ revision: this.revision + 1, isTombstone, keyValue });
    if (isTombstone) this.keys.delete(latin1FromBytes(keyValue.key));
    else this.keys.set(latin1FromBytes(keyValue.key), keyValue);
  }
}
