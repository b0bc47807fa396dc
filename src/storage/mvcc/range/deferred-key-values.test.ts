import assert from "node:assert/strict";
import test, { type TestContext } from "node:test";
import { deleteRangeMessage } from "../../../base/proto/fast/large-responses.ts";
import { Compare, DeleteRangeResponse } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { runToCompletion } from "../../../base/cooperative-task.ts";
import { makeBoltEngine } from "../backend/bolt-engine.ts";
import { DeferredKeyValues } from "./deferred-key-values.ts";
import { applyDeleteRange, evaluateCompare } from "../test-support/at-once.ts";
import { ALL, storeFixture, type StoreFixture } from "../test-support/fixture.ts";
import { rangeRequest } from "../test-support/requests.ts";

const EVERY_KEY = rangeRequest("\0", "\0");
const UNLIMITED = { reservation: { tryKeep: () => true, giveBack: () => undefined } };

async function filled(t: TestContext): Promise<StoreFixture> {
  const s = await storeFixture(t, { engine: makeBoltEngine(), store: { savesMemory: true } });
  for (let i = 0; i < 150; i++) {
    s.put(`${(i * 37) % 130}`.padEnd(1_500, "k"), `${i % 7}`.repeat(i === 70 ? 200_000 : 10 * i));
  }
  return s;
}

const joined = (parts: Iterable<Uint8Array>): Buffer =>
  Buffer.concat(Array.from(parts, (part) => part.slice()));

test("key-values that are read again are the same in every order, despite later writes", async (t) => {
  const s = await filled(t);
  const reads = [false, true].flatMap((keysOnly) =>
    ([0, 1, 2, 3, 4] as const).flatMap((sortTarget) =>
      ([0, 1, 2] as const).map((sortOrder) => {
        const request = {
          ...EVERY_KEY,
          keysOnly,
          sortTarget,
          sortOrder,
          limit: sortOrder === 1 ? 0 : 100,
        };
        return [UNLIMITED, {}].map(
          (options) => runToCompletion(s.store.read(ALL, request, options)).keyValues,
        );
      }),
    ),
  );
  s.delete("1", "5");
  for (const [kept, deferred] of reads) {
    assert.ok(deferred instanceof DeferredKeyValues && !(kept instanceof DeferredKeyValues));
    assert.deepEqual([deferred.length, deferred.bytes], [kept!.length, kept!.bytes]);
    assert.ok(joined(deferred.parts()).equals(joined(kept!.parts())));
  }
});

test("a compare sees all key-values that are read again", async (t) => {
  const s = await filled(t);
  const noneIsLast = Compare.create({
    ...EVERY_KEY,
    target: 3,
    result: 3,
    targetUnion: { $case: "value", value: Buffer.from("last") },
  });
  assert.equal(evaluateCompare(s.store, noneIsLast), true);
  s.put("z", "last");
  assert.equal(evaluateCompare(s.store, noneIsLast), false);
});

test("a compaction waits while deleted key-values are being sent", async (t) => {
  const s = await filled(t);
  const { kvs } = s.store.range(ALL);
  const message = runToCompletion(
    deleteRangeMessage(applyDeleteRange(s.store, { ...EVERY_KEY, prevKv: true })),
  );
  const { finished } = s.store.compact(s.store.revision);
  const parts: Uint8Array[] = [];
  for (const part of message.parts()) {
    parts.push(part.slice());
    await s.clock.run(2_000);
  }
  await s.during(finished);
  assert.deepEqual(DeleteRangeResponse.decode(new Uint8Array(joined(parts))).prevKvs, kvs);
});

test("key-values that nobody reads do not hold a compaction back, and fail when they are gone", async (t) => {
  const s = await filled(t);
  const { keyValues } = runToCompletion(s.store.read(ALL, EVERY_KEY));
  s.delete("", "");
  await s.compact(s.store.revision);
  assert.throws(() => joined(keyValues.parts()), { code: "MVCC_COMPACTED" });
  await s.restart();
  assert.throws(() => joined(keyValues.parts()), { code: "MVCC_CLOSED" });
});
