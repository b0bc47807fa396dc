/** The costs of transactions. `requests.test.ts` has their results. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { runToCompletion } from "../../../base/cooperative-task.ts";
import {
  Compare_CompareResult as Result,
  Compare_CompareTarget as Target,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { DeferredKeyValues } from "../range/deferred-key-values.ts";
import { FixedReservation } from "../range/fixed-reservation.ts";
import { storeFixture } from "../test-support/fixture.ts";
import { compare, op, rangeRequest, txnRequest } from "../test-support/requests.ts";
import { applyTxnInSteps, readTxnInSlices } from "./txn.ts";

const KEYS = Array.from({ length: 300 }, (_, number) => `key-${number}`);

test("a transaction can pause between any two operations, and between compares that read db", async (t) => {
  const s = await storeFixture(t);
  const value = { $case: "value", value: Buffer.from("other") } as const;
  for (const parts of [
    { success: KEYS.map((key) => op.put(key, "1")) },
    { success: KEYS.map((key) => op.put(key, "", { ignoreValue: true })) },
    { success: KEYS.map((key) => op.range(key)) },
    { success: KEYS.map(() => op.txn({})) },
    { compare: KEYS.map((key) => compare(Target.VALUE, Result.NOT_EQUAL, value, key)) },
    { success: KEYS.map((key) => op.delete(key)) },
  ]) {
    assert.ok([...applyTxnInSteps(s.store, txnRequest(parts))].length >= KEYS.length - 1);
  }
});

test("a read-only transaction can pause between its gets, and each keeps only the memory of its key-value", async (t) => {
  const s = await storeFixture(t);
  for (const key of KEYS) s.put(key, "1");
  for (const keysOnly of [false, true]) {
    let pauses = 0;
    const clock = {
      now: () => s.store.counts.ranges,
      yield: () => {
        pauses++;
        return Promise.resolve();
      },
    };
    const request = txnRequest({ success: KEYS.map((key) => op.range(key, "", { keysOnly })) });
    const { ranges } = await readTxnInSlices(s.store, request, clock);
    assert.ok(pauses >= KEYS.length - 1);
    for (const { keyValues } of ranges) {
      for (const part of keyValues.parts()) assert.equal(part.buffer.byteLength, keyValues.bytes);
    }
  }
});

test("a transaction that nobody awaits has the same checks and changes, and reads no range", async (t) => {
  const nested = op.txn({
    success: [op.delete("a", "c", true), op.range("a", "z"), op.put("d", "2")],
  });
  const request = txnRequest({ success: [op.put("e", "3"), nested, op.put("f", "4")] });
  const invalid = txnRequest({ success: [op.put("g", "5"), op.range("a", "", { revision: 99 })] });
  const states = [];
  for (const isAwaited of [true, false]) {
    const s = await storeFixture(t);
    for (const key of ["a", "b", "c"]) s.put(key, "1");
    const { responses } = runToCompletion(applyTxnInSteps(s.store, request, undefined, isAwaited));
    const text = inspect(responses, { depth: Infinity });
    assert.equal(text.includes("createRevision"), isAwaited);
    assert.throws(() => runToCompletion(applyTxnInSteps(s.store, invalid, undefined, isAwaited)), {
      code: "MVCC_FUTURE_REVISION",
    });
    states.push(s.store.range({ key: "a", end: "z" }));
  }
  assert.deepEqual(states[0], states[1]);
});

test("small ranges are read in one step, and small compares of revisions read nothing from db", async (t) => {
  const s = await storeFixture(t);
  for (const key of KEYS) s.put(key, "1");
  const request = rangeRequest("key-10", "key-11", { limit: 4 });
  const step = s.store.read({ key: "key-10", end: "key-11" }, request).next();
  assert.ok(step.done === true);
  const { keyValues, count, more } = step.value;
  const keys = runToCompletion(keyValues.decode()).map(({ key }) => Buffer.from(key).toString());
  assert.deepEqual([keys, count, more], [["key-10", "key-100", "key-101", "key-102"], 11, true]);

  const reads = t.mock.method(s.store, "read");
  const succeeds = (version: number, key: string, end: string): boolean => {
    const each = compare(
      Target.VERSION,
      Result.EQUAL,
      { $case: "version", value: version },
      key,
      end,
    );
    return runToCompletion(applyTxnInSteps(s.store, txnRequest({ compare: [each] }))).succeeded;
  };
  s.put("key-119", "2");
  s.delete("key-105");
  assert.deepEqual(
    [succeeds(1, "key-10", "key-11"), succeeds(1, "key-11", "key-12")],
    [true, false],
  );
  assert.deepEqual([succeeds(0, "x", "y"), succeeds(1, "x", "y")], [true, false]);
  assert.equal(reads.mock.callCount(), 0);
});

test("the ranges of a transaction share the memory reservation of one response, and are only measured beyond it", async (t) => {
  const s = await storeFixture(t);
  for (const key of ["a", "b"]) s.put(key, "v".repeat(100_000));
  const room = new FixedReservation(500_000);
  const request = txnRequest({ success: Array.from({ length: 4 }, () => op.range("a", "c")) });
  const { ranges } = await readTxnInSlices(s.store, request, s.clock, undefined, room);
  assert.deepEqual(
    ranges.map(({ keyValues }) => keyValues instanceof DeferredKeyValues),
    [false, false, true, true],
  );
  assert.equal(new Set(ranges.map(({ keyValues }) => keyValues.bytes)).size, 1);
  for (const { keyValues } of ranges) keyValues.discard?.();
});
