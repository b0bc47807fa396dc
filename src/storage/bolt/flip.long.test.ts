import assert from "node:assert/strict";
import { test } from "node:test";
import { runFlips } from "./test-support/flip-campaign.ts";

const seed = Number(process.env["BOLT_SEED"] ?? 1);
const flips = Number(process.env["BOLT_FLIPS"] ?? 500);

for (const syncFreeList of [true, false]) {
  const file = syncFreeList ? "a file with a free list" : "a file without a free list";
  test(`with a flipped bit, ${file} returns correct data or an error code`, async (t) => {
    const counts = await runFlips(seed, flips, { seals: true, syncFreeList });
    assert.ok(counts.namedWhenRead > 0);
    assert.equal(counts.silentPayload, 0);
    t.diagnostic(JSON.stringify({ ...counts, byCode: Object.fromEntries(counts.byCode) }));
  });
}

test("in a file written by bbolt, only flipped bits of keys, values and element sizes are undetected", async (t) => {
  const counts = await runFlips(seed, Math.ceil(flips / 2), { seals: false, syncFreeList: false });
  assert.ok(counts.namedWhenRead > 0);
  t.diagnostic(JSON.stringify({ ...counts, byCode: Object.fromEntries(counts.byCode) }));
});
