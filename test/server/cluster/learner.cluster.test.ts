/** A learner joins while the cluster serves writes. */
import assert from "node:assert/strict";
import test from "node:test";
import { skipReason, underTest } from "../../support/binaries.ts";
import { describeReport, joinLearner } from "../../campaigns/cluster/learner.ts";

test(
  "a learner on a slow link receives the database, catches up during writes and is promoted",
  { skip: skipReason() },
  async (t) => {
    const report = await joinLearner(
      { binary: underTest(), megabytes: 12, perSecond: 1_000, seconds: 2, linkMegabytes: 5 },
      (text) => t.diagnostic(text),
    );
    t.diagnostic(describeReport(report));
    assert.equal(
      report.before.failed + report.during.failed + report.after.failed,
      0,
      "no put failed",
    );
    assert.ok(report.linkMegabytes >= report.megabytes, "the database was sent over the link");
  },
);
