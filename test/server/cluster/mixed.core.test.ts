/** Clusters with members of real etcd and of Walnut. */
import assert from "node:assert/strict";
import test from "node:test";
import { etcd, skipReason, underTest } from "../../support/binaries.ts";
import { chooseSeed } from "../../support/random.ts";
import { describeLoad } from "../../campaigns/cluster/loaded-cluster.ts";
import { runMixed } from "../../campaigns/switching/mixed.ts";

const small = () => ({
  puts: Number(process.env["WALNUT_PUTS"] ?? 5_000),
  seed: chooseSeed(process.env["WALNUT_SEED"]),
});

test(
  "two members of etcd and one of Walnut: either kind leads, all restart, Walnut catches up with a snapshot, joins and leaves",
  { skip: skipReason() },
  async (t) => {
    const options = {
      ...small(),
      reference: [etcd("3.5.16"), etcd("newest")],
      tested: [underTest()],
    };
    t.diagnostic(`seed ${options.seed}`);
    const report = await runMixed(
      { ...options, down: ["tested"], joining: [underTest()] },
      (text) => t.diagnostic(text),
    );
    t.diagnostic(describeLoad(report));
    assert.ok(report.acknowledged >= options.puts);
  },
);

test(
  "one member of etcd and two of Walnut: either kind leads, all restart, etcd catches up with a snapshot, joins and leaves",
  { skip: skipReason() },
  async (t) => {
    const options = { ...small(), reference: [etcd("newest")], tested: [underTest(), underTest()] };
    t.diagnostic(`seed ${options.seed}`);
    const report = await runMixed(
      { ...options, down: ["reference"], joining: [etcd("3.5.16")] },
      (text) => t.diagnostic(text),
    );
    t.diagnostic(describeLoad(report));
    assert.ok(report.acknowledged >= options.puts);
  },
);
