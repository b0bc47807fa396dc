/** Infers what random requests did to a model of the store, and compares that with the truth. */
import assert from "node:assert/strict";
import test from "node:test";
import { utf8FromText } from "../../../base/binary/text.ts";
import type {
  Compare,
  RequestOp,
  TxnRequest,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { KeyRequest } from "../../../base/proto/txn-walk.ts";
import { SeededRandom } from "../../../base/test-support/seeded-random.ts";
import { REVISION_BUMP } from "../../../recovery/revision-bump/revision-bump.ts";
import {
  compare,
  deleteRequest,
  op,
  putRequest,
  txnRequest,
} from "../../../storage/mvcc/test-support/requests.ts";
import type { KnownOutcome } from "../entries/known-outcome.ts";
import { MISSING_LEASE, ModelLog } from "./test-support/model-log.ts";

const SEEDS = process.env["WALNUT_CASES"] === "all" ? 3_000 : 15;
const KEYS = ["a1", "a2", "a3", "b1", "b2", "b3", "c1", "c2"];

const modIs = (key: string, value: number): Compare =>
  compare(2, 0, { $case: "modRevision", value }, key);

/** Writes as Kubernetes does. Without a value, it deletes the key. */
function swap(key: string, modRevision: number, value?: string, lease = 0n): KeyRequest {
  const success = [value === undefined ? op.delete(key) : op.put(key, value, { lease })];
  return {
    txn: txnRequest({ compare: [modIs(key, modRevision)], success, failure: [op.range(key)] }),
  };
}

class Workload {
  readonly log = new ModelLog();
  readonly random: SeededRandom;
  /** For each key, the mod revisions that a client has read. */
  readonly #seen = new Map<string, number[]>();

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
  }

  /** One request in eight compares with the previous version of its key. */
  kubernetes(): void {
    const { random } = this;
    const key = random.pick(KEYS);
    const modRevision = this.#read(key).at(random.oneIn(8) ? -2 : -1)!;
    const value = modRevision > 0 && random.oneIn(5) ? undefined : this.#uniqueValue();
    this.log.apply(swap(key, modRevision, value));
  }

  /** Like Kubernetes, but with repeated requests, leases, and revisions that a key never had. */
  hostile(): void {
    const { random, log } = this;
    const key = random.pick(KEYS);
    const seen = this.#read(key);
    const modRevision = random.weighted([
      [12, seen.at(-1)!],
      [2, random.pick(seen)],
      [2, seen.at(-1)! + random.pick([-1, 1])],
      [1, log.revision + random.between(-2, 2)],
    ]);
    const value = random.weighted([[1, undefined], [1, "same"], [4, this.#uniqueValue()]]); // prettier-ignore
    log.apply(
      random.weighted([
        [16, swap(key, modRevision, value, this.#lease())],
        [2, log.entries.at(-random.between(1, 4))?.request ?? {}],
        [1, { leaseRevoke: { ID: 1n } }],
      ]),
    );
  }

  mixed(): void {
    const { random } = this;
    const key = random.pick(KEYS);
    const request = random.weighted<KeyRequest>([
      [6, { put: putRequest(key, this.#value(), this.#putOptions()) }],
      [3, { deleteRange: deleteRequest(key, random.pick(["", "", "b", "d"])) }],
      [1, { leaseRevoke: { ID: BigInt(random.between(1, 2)) } }],
      [10, { txn: this.#txn(2) }],
    ]);
    const mayBeDenied = random.oneIn(10);
    this.log.apply(request, mayBeDenied ? "unknown" : "admitted", mayBeDenied && random.oneIn(2));
  }

  #read(key: string): number[] {
    const seen = this.#seen.getOrInsert(key, [0, 0]);
    const modRevision = this.log.keys.get(key)?.modRevision ?? 0;
    if (seen.at(-1) !== modRevision) seen.push(modRevision);
    return seen;
  }

  #uniqueValue(): string {
    return `value ${this.log.entries.length}`;
  }

  #value(): string {
    return this.random.oneIn(3) ? "same" : this.#uniqueValue();
  }

  #lease(): bigint {
    return this.random.weighted([[20, 0n], [2, 1n], [2, 2n], [1, MISSING_LEASE]]); // prettier-ignore
  }

  #putOptions(): Parameters<typeof putRequest>[2] {
    return this.random.oneIn(10) ? { ignoreValue: true } : { lease: this.#lease() };
  }

  #txn(depth: number): TxnRequest {
    const { random } = this;
    const condition = (): Compare => {
      const key = random.pick(KEYS);
      const result = random.pick([0, 0, 1, 2, 3] as const);
      return random.pick([
        modIs(key, random.pick(this.#read(key).slice(-2))),
        compare(0, result, { $case: "version", value: random.between(0, 2) }, key),
        compare(1, result, { $case: "createRevision", value: 0 }, key),
        compare(3, result, { $case: "value", value: utf8FromText("same") }, key),
        compare(4, result, { $case: "lease", value: 1n }, key),
      ]);
    };
    const operation = (key: string): RequestOp =>
      random.weighted<() => RequestOp>([
        [5, () => op.put(key, this.#value(), this.#putOptions())],
        [2, () => op.delete(key, random.pick(["", "", "c"]))],
        [depth, () => op.txn(this.#txn(depth - 1))],
      ])();
    const branch = (): RequestOp[] =>
      Array.from({ length: random.between(0, 2) }, () => operation(random.pick(KEYS)));
    const conditions = Array.from({ length: random.pick([0, 1, 1, 1, 2]) }, condition);
    return txnRequest({ compare: conditions, success: branch(), failure: branch() });
  }
}

/** Asserts that no statement is wrong, and returns the number of entries with nothing open. */
function countKnown(log: ModelLog, outcomes: readonly KnownOutcome[], place: string): number {
  const entries = log.entries.slice(-outcomes.length);
  return outcomes.filter((outcome, i) => {
    const { truth } = entries[i]!;
    const told = {
      ...truth,
      verdict: outcome.verdict === "unknown" ? truth.verdict : outcome.verdict,
      branches: Object.assign([...truth.branches], outcome.branches),
      foundCounts: truth.foundCounts.map((count, j) => outcome.foundCounts[j] ?? count),
      hasChanges: outcome.hasChanges ?? truth.hasChanges,
      revision: outcome.revision ?? truth.revision,
    };
    assert.deepEqual(told, truth, `${place}, position ${i + 1}`);
    return outcome.presumed === undefined && outcome.revision !== undefined;
  }).length;
}

function repeat(count: number, action: () => void): void {
  for (let i = 0; i < count; i++) action();
}

for (const shape of ["kubernetes", "hostile", "mixed"] as const) {
  test(`no statement is wrong, whatever is compacted, recorded, bumped or forgotten: ${shape}`, () => {
    for (let seed = 1; seed <= SEEDS; seed++) {
      const workload = new Workload(seed);
      const { log, random } = workload;
      const play = (countMax: number): void =>
        repeat(random.between(0, countMax), () => workload[shape]());
      play(40);
      const start = log.entries.length;
      play(40);
      log.restart(random.oneIn(4) ? REVISION_BUMP : 0);
      play(40);
      if (random.oneIn(2)) log.compact();
      play(20);
      const database = log.database();
      play(10);

      const recordedFrom = random.oneIn(3) ? start + random.between(1, 80) : Infinity;
      const keysMax = random.oneIn(6) ? 6 : 1_000;
      countKnown(log, log.infer(start, { database, recordedFrom, keysMax }), `seed ${seed}`);
    }
  });
}

for (const [shape, compactedShare, storedShare] of [
  ["kubernetes", 0.85, 0.99],
  ["mixed", 0.1, 0.85],
] as const) {
  test(`much is known before the last compaction, and nearly all after it: ${shape}`, () => {
    let compactedCount = 0;
    let storedCount = 0;
    for (let seed = 1; seed <= SEEDS; seed++) {
      const workload = new Workload(seed);
      const { log } = workload;
      repeat(120, () => workload[shape]());
      log.compact();
      repeat(20, () => workload[shape]());
      const outcomes = log.infer(40);
      const knownCount = countKnown(log, outcomes.slice(80), `seed ${seed}`);
      storedCount += knownCount;
      compactedCount += countKnown(log, outcomes, `seed ${seed}`) - knownCount;
    }
    assert.ok(compactedCount >= compactedShare * 80 * SEEDS, `${compactedCount} before`);
    assert.ok(storedCount >= storedShare * 20 * SEEDS, `${storedCount} after`);
  });
}

test("a late copy of a request from before the log is not taken for the writer of its version", () => {
  const workload = new Workload(1);
  const { log } = workload;
  log.apply(swap("retried", 0, "once"));
  log.apply(swap("retried", 0, "once"));
  log.apply(swap("retried", log.revision, "twice"));
  repeat(30, () => workload.kubernetes());
  assert.equal(log.infer(1)[0]!.hasChanges, undefined);
});
