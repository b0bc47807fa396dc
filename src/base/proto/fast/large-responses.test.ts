import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { runToCompletion } from "../../cooperative-task.ts";
import {
  DeleteRangeResponse,
  RangeResponse,
  type ResponseOp,
  TxnResponse,
} from "../generated/etcdserverpb/kv.ts";
import type { KeyValue } from "../generated/mvccpb/kv.ts";
import { withPackedKeyValues } from "./packed-key-values.ts";
import {
  writeTxnMessage,
  deleteRangeMessage,
  isLargeTxn,
  type MessageInParts,
} from "./large-responses.ts";

const header = fc.option(
  fc.record({
    clusterId: fc.constant(3n),
    memberId: fc.constant(0n),
    revision: fc.nat(),
    raftTerm: fc.nat(9),
  }),
  { nil: undefined },
);
const keyValue: fc.Arbitrary<KeyValue> = fc.record({
  key: fc.uint8Array({ maxLength: 3 }),
  createRevision: fc.nat(),
  modRevision: fc.nat(),
  version: fc.nat(2),
  value: fc.oneof(
    { weight: 9, arbitrary: fc.uint8Array({ maxLength: 200 }) },
    fc.constant(new Uint8Array(70_000)),
  ),
  lease: fc.constantFrom(0n, 7n, -1n),
});
const keyValues = fc.array(keyValue, { maxLength: 5 });
const deletions: fc.Arbitrary<DeleteRangeResponse> = fc.record({
  header,
  deleted: fc.nat(3),
  prevKvs: keyValues,
});

function transactions(depth: number): fc.Arbitrary<TxnResponse> {
  const response: fc.Arbitrary<ResponseOp["response"]> = fc.oneof(
    fc.constant(undefined),
    fc.record({
      $case: fc.constant("responseRange" as const),
      value: fc.record({ header, kvs: keyValues, more: fc.boolean(), count: fc.nat(9) }),
    }),
    fc.record({
      $case: fc.constant("responsePut" as const),
      value: fc.record({ header, prevKv: fc.option(keyValue, { nil: undefined }) }),
    }),
    fc.record({ $case: fc.constant("responseDeleteRange" as const), value: deletions }),
    ...(depth === 0
      ? []
      : [
          fc.record({ $case: fc.constant("responseTxn" as const), value: transactions(depth - 1) }),
        ]),
  );
  const responses = fc.array(fc.record({ response }), { maxLength: 4 });
  return fc.record({ header, succeeded: fc.boolean(), responses });
}

function joined(message: MessageInParts): Buffer {
  const whole = Buffer.concat([...message.parts()]);
  assert.equal(whole.length, message.size);
  return whole;
}

test("write responses in parts are the same bytes as those of the generated codec", async () => {
  await fc.assert(
    fc.property(transactions(1), (response) => {
      const expected = TxnResponse.encode(response).finish();
      assert.ok(joined(runToCompletion(writeTxnMessage(response))).equals(expected));
    }),
  );
  await fc.assert(
    fc.property(deletions, (response) => {
      const expected = DeleteRangeResponse.encode(response).finish();
      assert.ok(joined(runToCompletion(deleteRangeMessage(response))).equals(expected));
    }),
  );
});

test("encoded key-values of a response are sent as they are, and decoded when the field is read", async () => {
  await fc.assert(
    fc.property(deletions, keyValues, (deletion, kvs) => {
      const pack = (some: readonly KeyValue[]): Parameters<typeof withPackedKeyValues>[2] => {
        const bytes = RangeResponse.encode({
          header: undefined,
          kvs: [...some],
          more: false,
          count: 0,
        }).finish();
        return {
          bytes: bytes.length,
          parts: () => [bytes.slice()],
          decode: function* () {
            yield;
            return [...some];
          },
        };
      };
      const range = { header: undefined, kvs: [], more: true, count: 7 };
      const response = (ranged: RangeResponse, deleted: DeleteRangeResponse): TxnResponse => ({
        header: undefined,
        succeeded: true,
        responses: [
          { response: { $case: "responseRange", value: ranged } },
          { response: { $case: "responseDeleteRange", value: deleted } },
        ],
      });
      const packed = response(
        withPackedKeyValues(range, "kvs", pack(kvs)),
        withPackedKeyValues({ ...deletion, prevKvs: [] }, "prevKvs", pack(deletion.prevKvs)),
      );
      const expected = TxnResponse.encode(response({ ...range, kvs }, deletion)).finish();
      assert.ok(isLargeTxn(packed));
      assert.ok(joined(runToCompletion(writeTxnMessage(packed))).equals(expected));
      assert.ok(Buffer.from(TxnResponse.encode(packed).finish()).equals(expected));
    }),
  );
});

test("a response is large because of its number of key-values or their size, including nested ones", () => {
  const kv = {
    key: Buffer.from("a"),
    createRevision: 2,
    modRevision: 2,
    version: 1,
    value: Buffer.alloc(0),
    lease: 0n,
  };
  const answerWith = (prevKvs: KeyValue[]): TxnResponse => ({
    header: undefined,
    succeeded: true,
    responses: [
      {
        response: {
          $case: "responseDeleteRange",
          value: { header: undefined, deleted: 1, prevKvs },
        },
      },
    ],
  });
  const nested = (value: TxnResponse): TxnResponse => ({
    header: undefined,
    succeeded: true,
    responses: [{ response: { $case: "responseTxn", value } }],
  });
  assert.equal(isLargeTxn(answerWith([kv])), false);
  const value = { header: undefined, prevKv: { ...kv, value: Buffer.alloc(10_000) } };
  const responses = Array.from(
    { length: 128 },
    () => ({ response: { $case: "responsePut", value } }) as const,
  );
  assert.equal(isLargeTxn({ header: undefined, succeeded: true, responses }), true);
  assert.equal(isLargeTxn(answerWith(Array.from({ length: 1_000 }, () => kv))), true);
  assert.equal(isLargeTxn(nested(answerWith([{ ...kv, value: Buffer.alloc(1024 * 1024) }]))), true);
});
