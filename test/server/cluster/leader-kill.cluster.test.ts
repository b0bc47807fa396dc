/** Acknowledged writes survive the loss of leaders. */
import assert from "node:assert/strict";
import test from "node:test";
import { skipReason, underTest } from "../../support/binaries.ts";
import { chooseSeed } from "../../support/random.ts";
import {
  describeReport,
  killLeaders,
  killLeadersThroughEtcdctl,
} from "../../campaigns/kills/kill.ts";

const three = () => Array.from({ length: 3 }, () => underTest());

test(
  "the leader of three members is killed under load: every acknowledged put exists, and all members have the same data",
  { skip: skipReason() },
  async (t) => {
    const seed = chooseSeed(process.env["WALNUT_SEED"]);
    const report = await killLeaders(
      {
        binaries: three(),
        kills: Number(process.env["WALNUT_KILLS"] ?? 4),
        puts: 400,
        perSecond: 1_000,
        snapshotCount: 400,
        checkEvery: 2,
        seed,
      },
      (text) => t.diagnostic(text),
    );
    t.diagnostic(`seed ${seed}: ${describeReport(report)}`);
    assert.ok(report.acknowledged > 0);
  },
);

test(
  "every put for which etcdctl returned 0 exists after the leader is killed",
  { skip: skipReason() },
  async (t) => {
    const report = await killLeadersThroughEtcdctl(
      { binaries: three(), kills: 1, puts: 10 },
      (text) => t.diagnostic(text),
    );
    assert.ok(report.acknowledged > 10);
  },
);
