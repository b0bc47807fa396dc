import assert from "node:assert/strict";
import { test } from "node:test";
import { runCrashes } from "./test-support/crash-campaign.ts";

for (const syncFreeList of [true, false]) {
  const how = syncFreeList ? "each commit writes the free list" : "few commits write the free list";
  test(`after a power failure the file opens with the last acknowledged commit or one in progress; ${how}`, async (t) => {
    const commits = Number(process.env["BOLT_CRASH_COMMITS"] ?? 24);
    const counts = await runCrashes(
      Number(process.env["BOLT_SEED"] ?? 1),
      commits,
      2,
      1,
      syncFreeList,
    );
    assert.ok(counts.positions > commits);
    t.diagnostic(
      `${counts.positions} places x ${counts.modes} modes: ${counts.crashes} crashes, ${counts.secondCrashes} second crashes`,
    );
  });
}
