import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { runToCompletion } from "../../base/steps.js";
import {
  Compare_CompareResult as Result,
  Compare_CompareTarget as Target,
  type Compare,
  type RequestOp,
  type TxnRequest,
} from "../../base/proto/generated/etcdserverpb/kv.js";
import { storeFixture } from "./testing/fixture.js";
import { compare, op, txnRequest } from "./testing/requests.js";
import { applyTxn, applyTxnInSteps, isLongTxn, isReadOnlyTxn } from "./txn.js";

const key = fc.constantFrom("a", "b", "c", "d", "e");
const end = fc.constantFrom("", "c", "f", "\0");

const compares: fc.Arbitrary<Compare> = fc.oneof(
  fc
    .tuple(key, end, fc.constantFrom(Result.EQUAL, Result.GREATER), fc.nat(9))
    .map(([key, end, result, version]) =>
      compare(Target.VERSION, result, { $case: "version", value: version }, key, end),
    ),
  fc
    .tuple(key, end)
    .map(([key, end]) =>
      compare(Target.VALUE, Result.NOT_EQUAL, { $case: "value", value: Buffer.from("1") }, key, end),
    ),
);

const operations: fc.Arbitrary<RequestOp> = fc.oneof(
  fc.tuple(key, fc.constantFrom("1", "2")).map(([key, value]) => op.put(key, value, { prevKv: value === "2" })),
  fc.tuple(key, end, fc.nat(3)).map(([key, end, limit]) => op.range(key, end, { limit })),
  fc.tuple(key, end, fc.boolean()).map(([key, end, prevKv]) => op.delete(key, end, prevKv)),
);

function transactions(depth: number): fc.Arbitrary<TxnRequest> {
  const operation =
    depth === 0
      ? operations
      : fc.oneof(
          operations,
          transactions(depth - 1).map((txn) => op.txn(txn)),
        );
  const list = fc.array(operation, { maxLength: 4 });
  return fc
    .tuple(fc.array(compares, { maxLength: 2 }), list, list)
    .map(([compare, success, failure]) => txnRequest({ compare, success, failure }));
}

test("a transaction applied in steps has the same effects and response as one applied at once", async (t) => {
  await fc.assert(
    fc.asyncProperty(fc.array(transactions(1), { minLength: 1, maxLength: 12 }), async (requests) => {
      const atOnce = await storeFixture(t);
      const inSteps = await storeFixture(t);
      for (const request of requests.filter((request) => !isReadOnlyTxn(request))) {
        const answer = runToCompletion(applyTxnInSteps(inSteps.store, request));
        assert.deepEqual(answer, applyTxn(atOnce.store, request));
        assert.deepEqual(inSteps.show(), atOnce.show());
      }
      assert.deepEqual(inSteps.store.counts, atOnce.store.counts);
    }),
    { numRuns: 30 },
  );
});

test("a transaction is long when its spans, nested ones included, have more keys than the limit", async (t) => {
  const { store } = await storeFixture(t);
  for (let i = 0; i < 10; i++) store.putSingle(Buffer.from(`key-${i}`), Buffer.from(""), 0n);
  const span = op.range("key-", "key.");
  const nested = op.txn({ failure: [span] });
  const isLong = (parts: Partial<TxnRequest>, keysMax: number): boolean => isLongTxn(store, txnRequest(parts), keysMax);
  assert.ok(isLong({ success: [span] }, 9));
  assert.ok(!isLong({ success: [span] }, 10));
  assert.ok(isLong({ success: [nested], failure: [span] }, 19));
  assert.ok(!isLong({ success: [nested], failure: [span] }, 20));
  assert.ok(!isLong({ success: [op.put("key-1"), op.range("key-1")] }, 0), "single keys");
});
