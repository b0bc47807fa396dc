/** A cluster stays linearizable while its members are killed and paused. */
import assert from "node:assert/strict";
import test from "node:test";
import { skipReason, underTest } from "../../support/binaries.ts";
import { chooseSeed } from "../../support/random.ts";
import { describeReport, testLinearizability } from "../../campaigns/cluster/linearizable.ts";

test(
  "the responses to five clients are linearizable while members are killed and paused at random",
  { skip: skipReason() },
  async (t) => {
    const seed = chooseSeed(process.env["WALNUT_SEED"]);
    const report = await testLinearizability(
      {
        binaries: [underTest(), underTest(), underTest()],
        seconds: Number(process.env["WALNUT_SECONDS"] ?? 14),
        clients: 5,
        perSecond: 300,
        snapshotCount: 200,
        seed,
      },
      (text) => t.diagnostic(text),
    );
    t.diagnostic(`seed ${seed}: ${describeReport(report)}`);
    assert.ok(report.answered > 100, `${report.answered} answered`);
  },
);
