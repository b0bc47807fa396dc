/** The history of a key from a log whose outcomes are partly open, against a model of that key. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { textFromUtf8, utf8FromText } from "../../base/binary/text.ts";
import { EntryParts } from "../../base/proto/entry-parts.ts";
import { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { EntryType } from "../../base/proto/raft.ts";
import { SeededRandom } from "../../base/test-support/seeded-random.ts";
import { OPEN_OUTCOME, type Statements } from "../../readers/log/entries/known-outcome.ts";
import type { LogEntry } from "../../readers/log/entries/log-entry.ts";
import {
  deleteRequest,
  op,
  putRequest,
  txnRequest,
} from "../../storage/mvcc/test-support/requests.ts";
import { NewestVersions } from "./db-versions.ts";
import { type JoinedVersions, joinVersions } from "./join-versions.ts";
import { KeyChanges } from "./key-changes.ts";
import { DELETION, type KeyVersion, type StoredVersion } from "./key-version.ts";

const KEY = utf8FromText("k");
const ENTRY_COUNT = 30;

type Request = Partial<InternalRaftRequest>;

/** Applies random requests to the key `k`. Other keys only make revisions. */
class Model {
  readonly entries: { readonly request: Request; readonly outcome: Statements }[] = [];
  /** The version that each entry has made, by its index. */
  readonly versions = new Map<number, StoredVersion>();
  readonly #random: SeededRandom;
  #revision = 1;
  #current: KeyVersion | undefined;

  constructor(random: SeededRandom) {
    this.#random = random;
    while (this.entries.length < ENTRY_COUNT) this.#step();
  }

  revisionAt(index: number): number {
    return this.entries[index - 1]?.outcome.revision ?? 1;
  }

  #step(): void {
    const random = this.#random;
    const found = this.#current === undefined ? 0 : 1;
    const put = putRequest("k", random.pick(["a", "b", "c"]), { lease: random.pick([0n, 7n]) });
    const next = { version: (this.#current?.version ?? 0) + 1, deleted: false };
    const written = { ...next, value: put.value, lease: put.lease };
    const deleted = found === 1 ? DELETION : undefined;
    const putOp = { request: { $case: "requestPut", value: put } } as const;
    const nested = (success: ReturnType<typeof op.put>): ReturnType<typeof op.put> => ({
      request: { $case: "requestTxn", value: txnRequest({ success: [success] }) },
    });

    random.pick([
      () => this.#add({ put }, { foundCounts: [found] }, written),
      () => this.#add({ put }, { verdict: "rejected", rejection: "LEASE_NOT_FOUND" }),
      () => this.#add({ put: putRequest("other") }, { foundCounts: [1], hasChanges: true }),
      () => this.#add({ deleteRange: deleteRequest("k") }, { foundCounts: [found] }, deleted),
      () => {
        const outcome = { foundCounts: [found + 1], ...keysOf(found === 1), hasChanges: true };
        this.#add({ deleteRange: deleteRequest("a", "z") }, outcome, deleted);
      },
      () => {
        const isAttached = this.#current?.lease === 7n;
        const outcome = { foundCounts: [2], ...keysOf(isAttached), hasChanges: true };
        this.#add({ leaseRevoke: { ID: 7n } }, outcome, isAttached ? DELETION : undefined);
      },
      () => {
        const txn = txnRequest({ success: [putOp], failure: random.pick([[], [op.delete("k")]]) });
        const deletes = txn.failure.length > 0;
        const succeeds = random.oneIn(2);
        const outcome = { branches: [succeeds], foundCounts: succeeds || deletes ? [found] : [] };
        if (succeeds) this.#add({ txn }, outcome, written);
        else this.#add({ txn }, outcome, deletes ? deleted : undefined);
      },
      () => {
        const txn = txnRequest({ success: [nested(putOp), nested(op.delete("k"))] });
        this.#add({ txn }, { branches: [true, true, true], foundCounts: [found, 1] }, DELETION);
      },
      () => {
        if (this.#current === undefined) return;
        const kept = putRequest("k", "", { ignoreValue: true, ignoreLease: true });
        this.#add({ put: kept }, { foundCounts: [1] }, { ...this.#current, ...next });
      },
    ])();
  }

  #add(
    request: Request,
    statements: Partial<Statements>,
    made?: Pick<KeyVersion, "version" | "deleted" | "value" | "lease">,
  ): void {
    const hasChanges = made !== undefined || statements.hasChanges === true;
    const revision = hasChanges ? ++this.#revision : this.#revision;
    const applied = { ...OPEN_OUTCOME, verdict: "applied", deletedKeys: [] } as const;
    this.entries.push({ request, outcome: { ...applied, ...statements, hasChanges, revision } });
    if (made === undefined) return;

    const version = { ...made, revision, entry: undefined, isCertain: true };
    this.versions.set(this.entries.length, version);
    this.#current = made.deleted ? undefined : version;
  }
}

function keysOf(includesKey: boolean): Pick<Statements, "deletedKeys"> {
  return { deletedKeys: [...(includesKey ? [KEY] : []), utf8FromText("other")] };
}

/** What is left of a model's history. */
interface Remains {
  readonly hasEntry: (index: number) => boolean;
  readonly known: (outcome: Statements) => Statements;
  /** The store is compacted at the first of these entries, and has applied the second. */
  readonly compactedIndex: number;
  readonly consistentIndex: number;
}

function historyOf(model: Model, remains: Remains): JoinedVersions {
  const { hasEntry, known, compactedIndex, consistentIndex } = remains;
  const stored = new NewestVersions();
  const survivor = [...model.versions].findLast(([index]) => index <= compactedIndex)?.[1];
  if (survivor?.deleted === false) stored.add(survivor);
  for (const [index, version] of model.versions) {
    if (index > compactedIndex && index <= consistentIndex) stored.add(version);
  }

  const changes = new KeyChanges(KEY);
  for (const [position, { request, outcome }] of model.entries.entries()) {
    if (hasEntry(position + 1)) changes.add(entryOf(position + 1, request, known(outcome)));
  }
  return joinVersions(stored.result(consistentIndex, model.revisionAt(compactedIndex)), changes);
}

function entryOf(index: number, request: Request, outcome: Statements): LogEntry {
  const message = { ...InternalRaftRequest.create({ header: { ID: 1n } }), ...request };
  const data = InternalRaftRequest.encode(message).finish();
  const parts = new EntryParts();
  parts.read(data);
  const sender = { time: { after: 0, before: Infinity }, member: undefined, user: "" };
  const flags = { isExpiry: false, isCommitted: true, isRecorded: false };
  return { type: EntryType.normal, term: 2, index, data, parts, outcome, ...sender, ...flags };
}

const textOf = ({ deleted, value }: KeyVersion): string | undefined =>
  deleted ? "deleted" : value && textFromUtf8(value);

test("with all outcomes, each change in the log is listed with its entry and revision", () => {
  for (let seed = 0; seed < 100; seed++) {
    const random = new SeededRandom(seed);
    const model = new Model(random);
    const firstIndex = random.between(1, 15);
    const consistentIndex = random.between(20, ENTRY_COUNT + 1);
    const { versions, unclearIndexes } = historyOf(model, {
      hasEntry: (index) => index >= firstIndex,
      known: (outcome) => outcome,
      compactedIndex: random.below(consistentIndex),
      consistentIndex,
    });

    const logged = versions.filter(({ entry }) => entry !== undefined);
    const expected = [...model.versions].filter(([index]) => index >= firstIndex);
    assert.deepEqual(
      [logged.map(({ entry, revision, isCertain }) => [entry!.index, revision, isCertain]), []],
      [expected.map(([index, { revision }]) => [index, revision, true]), unclearIndexes],
      `seed ${seed}`,
    );
  }
});

test("whatever is open or missing, no version is wrong, listed twice or passed over in silence", () => {
  for (let seed = 0; seed < 600; seed++) {
    const random = new SeededRandom(seed);
    const model = new Model(random);
    const [firstIndex, gapIndex] = [random.between(1, 10), random.between(10, 50)];
    const consistentIndex = random.between(15, ENTRY_COUNT + 1);
    const odds = random.between(2, 8);
    const maybe = <Value>(value: Value): Value | undefined =>
      random.oneIn(odds) ? undefined : value;
    const hasEntry = (index: number): boolean => index >= firstIndex && index !== gapIndex;
    const { versions, unclearIndexes } = historyOf(model, {
      hasEntry,
      known: (outcome) => ({
        ...outcome,
        verdict: maybe(outcome.verdict) ?? "unknown",
        branches: outcome.branches.map(maybe),
        foundCounts: outcome.foundCounts.map(maybe),
        deletedKeys: maybe(outcome.deletedKeys),
        hasChanges: maybe(outcome.hasChanges),
        revision: seed % 2 === 0 ? undefined : maybe(outcome.revision),
      }),
      compactedIndex: random.below(consistentIndex),
      consistentIndex,
    });

    const certainRevisions: number[] = [];
    for (const version of versions.filter(({ isCertain }) => isCertain)) {
      const place = `seed ${seed}, entry ${version.entry?.index}`;
      const truth =
        version.entry === undefined
          ? model.versions.values().find(({ revision }) => revision === version.revision)
          : model.versions.get(version.entry.index);
      assert.ok(truth, `${place} has made no version`);
      certainRevisions.push(truth.revision);
      assert.equal(textOf(version) ?? textOf(truth), textOf(truth), place);
      for (const field of ["revision", "version", "lease"] as const) {
        assert.equal(version[field] ?? truth[field], truth[field], `${place}: ${field}`);
      }
    }
    const ascending = [...new Set(certainRevisions)].sort((a, b) => a - b);
    assert.deepEqual(certainRevisions, ascending, `seed ${seed}`);

    const mentioned = new Set([...unclearIndexes, ...versions.map(({ entry }) => entry?.index)]);
    for (const index of model.versions.keys().filter(hasEntry)) {
      assert.ok(mentioned.has(index), `seed ${seed}: entry ${index} is not mentioned`);
    }
  }
});

test("puts whose revisions are open are placed from the end, and earlier ones are compacted", () => {
  const stored = new NewestVersions();
  const changes = new KeyChanges(KEY);
  const applied = { ...OPEN_OUTCOME, verdict: "applied" } as const;
  for (const index of [11, 12, 13, 14]) {
    changes.add(entryOf(index, { put: putRequest("k", "x") }, applied));
    const fields = { deleted: false, value: utf8FromText("x"), lease: 0n, entry: undefined };
    if (index > 12) stored.add({ ...fields, revision: index, version: index, isCertain: true });
  }

  const { versions } = joinVersions(stored.result(14, 13), changes);
  assert.deepEqual(
    versions.map(({ entry, revision, version }) => [entry?.index, revision, version]),
    [
      [11, undefined, 11],
      [12, undefined, 12],
      [13, 13, 13],
      [14, 14, 14],
    ],
  );
});
