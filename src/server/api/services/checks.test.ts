import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import * as fc from "fast-check";
import {
  Compare,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  type RequestOp,
  TxnRequest,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { InternalRaftRequest } from "../../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { RESPONSE_BEHAVIOURS } from "../../../base/versions/responses.ts";
import { checkDeleteRange, checkPut, checkRange, checkTxn } from "./checks.ts";
import { ApiError } from "../errors.ts";
import { decodeRequest } from "../request-handling.ts";

const RULES = RESPONSE_BEHAVIOURS["3.5"];

const bytes = (text: string): Uint8Array => Buffer.from(text, "latin1");
const put = (key: string): RequestOp => ({
  request: { $case: "requestPut", value: PutRequest.create({ key: bytes(key) }) },
});
const del = (key: string, end = ""): RequestOp => ({
  request: {
    $case: "requestDeleteRange",
    value: DeleteRangeRequest.create({ key: bytes(key), rangeEnd: bytes(end) }),
  },
});
const get = (key: string): RequestOp => ({
  request: { $case: "requestRange", value: RangeRequest.create({ key: bytes(key) }) },
});
const txn = (success: RequestOp[], failure: RequestOp[] = []): RequestOp => ({
  request: { $case: "requestTxn", value: { compare: [], success, failure } },
});

function verdict(check: () => void): string {
  try {
    check();
    return "ok";
  } catch (error) {
    if (error instanceof ApiError) return error.code;
    throw error;
  }
}
const txnVerdict = (success: RequestOp[], failure: RequestOp[] = []): string =>
  verdict(() => checkTxn({ compare: [], success, failure }, 128, RULES));

test("an empty key is rejected in every request, before any other error", () => {
  const value = bytes("v");
  assert.equal(
    verdict(() => checkRange(RangeRequest.create({ rangeEnd: value }), RULES)),
    "API_EMPTY_KEY",
  );
  assert.equal(
    verdict(() => checkPut(PutRequest.create({ value, ignoreValue: true }))),
    "API_EMPTY_KEY",
  );
  assert.equal(
    verdict(() => checkDeleteRange(DeleteRangeRequest.create())),
    "API_EMPTY_KEY",
  );
  const compare = [Compare.create()];
  assert.equal(
    verdict(() => checkTxn(TxnRequest.create({ compare }), 128, RULES)),
    "API_EMPTY_KEY",
  );
  assert.equal(txnVerdict([get("a"), put("")]), "API_EMPTY_KEY");
  assert.equal(txnVerdict([], [del("")]), "API_EMPTY_KEY");
});

test("a put with ignore_value or ignore_lease must not have one", () => {
  const key = bytes("k");
  const check = (fields: Partial<PutRequest>): string =>
    verdict(() => checkPut({ ...PutRequest.create({ key }), ...fields }));
  assert.equal(check({ ignoreValue: true, ignoreLease: true }), "ok");
  assert.equal(check({ ignoreValue: true, value: key }), "API_VALUE_PROVIDED");
  assert.equal(check({ ignoreLease: true, lease: 1n }), "API_LEASE_PROVIDED");
  assert.equal(
    check({ ignoreLease: true, ignoreValue: true, value: key, lease: 1n }),
    "API_VALUE_PROVIDED",
  );
});

test("an unknown sort target is rejected; an unknown sort order is accepted, as in etcd", () => {
  const key = bytes("k");
  const check = (sortOrder: number, sortTarget: number): string =>
    verdict(() =>
      checkRange({ ...RangeRequest.create({ key }), sortOrder, sortTarget } as RangeRequest, RULES),
    );
  for (const order of [-1, 0, 1, 2, 3]) {
    for (const target of [0, 1, 2, 3, 4]) assert.equal(check(order, target), "ok");
  }
  for (const target of [-1, 5]) assert.equal(check(0, target), "API_INVALID_SORT");
});

test("the longest list of operations counts; a nested transaction gets what its parent leaves", () => {
  const many = (count: number): RequestOp[] => Array.from({ length: count }, () => get("a"));
  assert.equal(txnVerdict(many(128), many(128)), "ok");
  assert.equal(txnVerdict(many(129)), "API_TOO_MANY_OPERATIONS");
  assert.equal(txnVerdict([], many(129)), "API_TOO_MANY_OPERATIONS");
  const compare = Array.from({ length: 129 }, () => Compare.create({ key: bytes("k") }));
  assert.equal(
    verdict(() => checkTxn(TxnRequest.create({ compare }), 128, RULES)),
    "API_TOO_MANY_OPERATIONS",
  );
  assert.equal(txnVerdict([txn(many(127))]), "ok");
  assert.equal(txnVerdict([txn(many(128))]), "API_TOO_MANY_OPERATIONS");
  assert.equal(txnVerdict([get("a"), txn([txn(many(125))])]), "ok");
  assert.equal(txnVerdict([get("a"), txn([txn(many(126))])]), "API_TOO_MANY_OPERATIONS");
});

test("transactions can be nested as deep as every member can apply them; deeper ones have too many operations", () => {
  const nested = (levels: number): TxnRequest => {
    let request = TxnRequest.create({ compare: [Compare.create({ key: bytes("k") })] });
    for (let level = 1; level < levels; level++) {
      request = TxnRequest.create({
        success: [{ request: { $case: "requestTxn", value: request } }],
      });
    }
    return request;
  };
  const sent = (levels: number, operationsMax: number): string =>
    verdict(() =>
      checkTxn(
        decodeRequest(TxnRequest, TxnRequest.encode(nested(levels)).finish()),
        operationsMax,
        RULES,
      ),
    );
  assert.deepEqual([sent(128, 128), sent(129, 128)], ["ok", "API_TOO_MANY_OPERATIONS"]);
  assert.deepEqual([sent(500, 10_000), sent(501, 10_000)], ["ok", "API_TOO_MANY_OPERATIONS"]);
  assert.deepEqual(
    [sent(1_000, 128), sent(1_000, 10_000)],
    ["API_TOO_MANY_OPERATIONS", "API_TOO_MANY_OPERATIONS"],
  );
  const entry = InternalRaftRequest.encode({
    ...InternalRaftRequest.create(),
    txn: nested(500),
  }).finish();
  assert.doesNotThrow(() => InternalRaftRequest.decode(entry));
});

test("an empty operation is rejected with etcd's error", () => {
  assert.equal(txnVerdict([{ request: undefined }]), "KEY_NOT_FOUND");
});

test("a transaction can write a key once", () => {
  const cases: [RequestOp[], string][] = [
    [[put("a"), put("b")], "ok"],
    [[put("a"), put("a")], "API_DUPLICATE_KEY"],
    [[put("a"), del("a")], "API_DUPLICATE_KEY"],
    [[del("a"), put("a")], "API_DUPLICATE_KEY"],
    [[del("a"), del("a", "z")], "ok"],
    [[put("b"), del("a", "c")], "API_DUPLICATE_KEY"],
    [[put("c"), del("a", "c")], "ok"],
    [[put("a\0"), del("a")], "ok"],
    [[put("b"), del("a", "b"), del("c", "d")], "ok"],
    [[put("b"), del("c", "d"), del("a", "z")], "API_DUPLICATE_KEY"],
    // etcd's check knows neither "no upper bound" nor ranges whose end is before their start.
    [[put("b"), del("a", "\0")], "ok"],
    [[put("b"), del("c", "a")], "ok"],
    [[get("a"), put("a"), get("a")], "ok"],
    // Nested transactions.
    [[txn([put("a")], [put("a")])], "ok"],
    [[txn([put("a")], [put("a")]), put("a")], "API_DUPLICATE_KEY"],
    [[txn([put("a")]), txn([put("a")])], "API_DUPLICATE_KEY"],
    [[txn([put("a")]), txn([], [put("a")])], "API_DUPLICATE_KEY"],
    [[txn([put("a"), put("a")])], "API_DUPLICATE_KEY"],
    [[txn([del("a")]), put("a")], "API_DUPLICATE_KEY"],
    [[del("a", "c"), txn([], [put("b")])], "API_DUPLICATE_KEY"],
    [[txn([del("a")]), txn([put("a")])], "API_DUPLICATE_KEY"],
    // The order matters: a nested put does not conflict with a delete in a later nested
    // transaction.
    [[txn([put("a")]), txn([del("a")])], "ok"],
    [[txn([del("a")], [put("a")])], "ok"],
  ];
  for (const [operations, expected] of cases) {
    assert.equal(txnVerdict(operations), expected, inspect(operations, { depth: 9 }));
    assert.equal(txnVerdict([], operations), expected);
  }
});

test("merged delete ranges cover the same keys as the single ranges, in any order", async () => {
  const key = fc.string({ unit: fc.constantFrom("a", "b", "c"), minLength: 1, maxLength: 2 });
  const range = fc.tuple(key, fc.oneof(fc.constant(""), key));
  await fc.assert(
    fc.property(fc.array(range, { maxLength: 8 }), key, (ranges, key) => {
      const covered = ranges.some(([begin, end]) =>
        end === "" ? key === begin : begin <= key && key < end,
      );
      const operations = [put(key), ...ranges.map(([begin, end]) => del(begin, end))];
      assert.equal(txnVerdict(operations), covered ? "API_DUPLICATE_KEY" : "ok");
    }),
    { numRuns: 2000 },
  );
});

test("4,000 nested puts and 4,000 nested deletes are checked without quadratic time", () => {
  const nested = Array.from({ length: 62 }, (_, outer) =>
    txn(
      Array.from({ length: 64 }, (_, inner) =>
        inner % 2 === 0 ? put(`p${outer}-${inner}`) : del(`d${outer}-${inner}`),
      ),
    ),
  );
  assert.equal(txnVerdict(nested), "ok");
});
