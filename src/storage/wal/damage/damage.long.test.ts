/**
 * Runs samples of the campaigns in `test/campaigns/disk/wal-*.ts`. With `WALNUT_WAL_STEP=1`, these
 * tests try every bit, too.
 */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { SeededRandom } from "../../../base/test-support/seeded-random.ts";
import {
  DamageCampaign,
  emptyCounts,
  sampleLog,
  withoutZeros,
} from "../test-support/bits-campaign.ts";
import { crashEverywhere, emptyCrashCounts, runScenario } from "../test-support/crash-campaign.ts";
import { saveShapes, tearSave } from "../test-support/torn-campaign.ts";

const STEP = Number(process.env["WALNUT_WAL_STEP"] ?? 331);

for (const [form, log] of [
  ["", sampleLog],
  [
    ", in a log that leaves out zeros as etcd 3.7 does",
    async () => withoutZeros(await sampleLog()),
  ],
] as const) {
  test(`every flipped bit, zeroed sector and truncation is detected${form}`, async (t) =>
    damageEverywhere(t, await log()));
}

async function damageEverywhere(t: TestContext, files: Map<string, Uint8Array>): Promise<void> {
  const campaign = await DamageCampaign.begin(files);
  const counts = emptyCounts();
  for (const path of files.keys()) {
    await campaign.flipBits(path, counts, STEP, STEP % 8);
    await campaign.fillSectors(path, counts, 0);
    await campaign.fillSectors(path, counts, 0xff);
    await campaign.truncate(path, counts, STEP);
  }
  assert.equal(counts.neverWritten, 0);
  assert.ok(counts.rejected > 0);
  assert.ok(counts.flagged > 0);
  t.diagnostic(
    `${counts.rejected} rejected, ${counts.flagged} flagged, ${counts.same} read the same, none undetected`,
  );
}

test("opening for writing gives the same result as reading, and a rejected log is not changed", async () => {
  const files = await sampleLog();
  const campaign = await DamageCampaign.begin(files);
  const random = new SeededRandom(5);
  const paths = [...files.keys()];
  for (let i = 0; i < 60; i++) {
    const path = paths[i % 3 === 0 ? paths.length - 1 : random.below(paths.length)]!;
    const bit = random.below(files.get(path)!.length * 8);
    assert.equal(
      await campaign.openFlipped(path, bit),
      await campaign.readFlipped(path, bit),
      `bit ${bit} of ${path}`,
    );
  }
});

test("a log whose last save is torn opens correctly, whichever sectors were written", async (t) => {
  const counts = { states: 0, none: 0, some: 0, all: 0, flagged: 0 };
  for (const shape of saveShapes(20, 5, 1)) await tearSave(shape, counts);
  assert.ok(counts.none > 0);
  assert.ok(counts.some > 0);
  assert.ok(counts.all >= 20);
  t.diagnostic(`${counts.states} states`);
});

test("the log survives a power failure at any disk operation, and another one while it is opened", async (t) => {
  const counts = emptyCrashCounts();
  await crashEverywhere(await runScenario(45, 1), counts, {
    seed: 1,
    step: 1,
    draws: 1,
    secondCrashEvery: 23,
  });
  assert.ok(counts.repaired > 0);
  t.diagnostic(
    `${counts.positions} positions, ${counts.states} states, ${counts.secondCrashStates} after a second failure`,
  );
});
