/** The costs of transactions. `requests.test.ts` has their results. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  Compare_CompareResult as Result,
  Compare_CompareTarget as Target,
} from "../../base/proto/generated/etcdserverpb/kv.js";
import { storeFixture } from "./testing/fixture.js";
import { compare, op, txnRequest } from "./testing/requests.js";
import { applyTxnInSteps, readTxnInSlices } from "./txn.js";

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
  ])
    assert.ok([...applyTxnInSteps(s.store, txnRequest(parts))].length >= KEYS.length - 1);
});

test("a read-only transaction can pause between its gets, and each keeps only the memory of its pair", async (t) => {
  const s = await storeFixture(t);
  for (const key of KEYS) s.put(key, "1");
  for (const keysOnly of [false, true]) {
    let pauses = 0;
    const clock = { now: () => s.store.counts.ranges, yield: () => Promise.resolve(void pauses++) };
    const request = txnRequest({ success: KEYS.map((key) => op.range(key, "", { keysOnly })) });
    const { ranges } = await readTxnInSlices(s.store, request, clock);
    assert.ok(pauses >= KEYS.length - 1);
    for (const { pairs } of ranges) for (const part of pairs.parts()) assert.equal(part.buffer.byteLength, pairs.bytes);
  }
});
