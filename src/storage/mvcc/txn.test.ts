/** The costs of transactions. `requests.test.ts` has their results. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  Compare_CompareResult as Result,
  Compare_CompareTarget as Target,
} from "../../base/proto/generated/etcdserverpb/kv.js";
import { storeFixture } from "./testing/fixture.js";
import { compare, op, txnRequest } from "./testing/requests.js";
import { applyTxnInSteps } from "./txn.js";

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
