/** Acknowledged puts survive SIGKILL. */
import assert from "node:assert/strict";
import test from "node:test";
import { skipReason, underTest } from "../support/binaries.ts";
import { chooseSeed } from "../support/random.ts";
import { describeReport, killLeaders } from "../campaigns/kills/kill.ts";

test(
  "after SIGKILL under load a member has every acknowledged put and no gap in its revisions",
  { skip: skipReason() },
  async (t) => {
    const seed = chooseSeed(process.env["WALNUT_SEED"]);
    const report = await killLeaders(
      {
        binaries: [underTest()],
        kills: Number(process.env["WALNUT_KILLS"] ?? 5),
        puts: 600,
        perSecond: 100_000,
        checkEvery: 1,
        snapshotCount: 400,
        seed,
      },
      () => {},
    );
    t.diagnostic(`seed ${seed}: ${describeReport(report)}`);
    assert.ok(report.acknowledged > 0);
  },
);
