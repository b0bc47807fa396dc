/** Rolling changes between etcd and Walnut lose no writes. */
import assert from "node:assert/strict";
import test from "node:test";
import { etcd, skipReason, underTest } from "../../support/binaries.ts";
import { chooseSeed } from "../../support/random.ts";
import { describeReport, roll } from "../../campaigns/switching/rolling.ts";

test(
  "three members change from real etcd to Walnut and back under load without losing a write",
  { skip: skipReason() },
  async (t) => {
    const options = {
      from: etcd("newest"),
      to: underTest(),
      members: 3,
      puts: Number(process.env["WALNUT_PUTS"] ?? 3_000),
      snapshotCount: 500,
      seed: chooseSeed(process.env["WALNUT_SEED"]),
    };
    t.diagnostic(`seed ${options.seed}`);
    const report = await roll(options, (text) => t.diagnostic(text));
    t.diagnostic(describeReport(report));
    assert.equal(report.changes, 2 * options.members);
    assert.ok(
      report.attributeEntries.v2 >= options.members &&
        report.attributeEntries.v3 >= options.members,
    );
  },
);

test(
  "three members change from Walnut to real etcd and back under load, with logs that are read from the first entry",
  { skip: skipReason() },
  async (t) => {
    const options = {
      from: underTest(),
      to: etcd("newest"),
      members: 3,
      puts: 1_500,
      snapshotCount: 100_000,
      seed: chooseSeed(process.env["WALNUT_SEED"]),
    };
    t.diagnostic(`seed ${options.seed}`);
    const report = await roll(options, (text) => t.diagnostic(text));
    t.diagnostic(describeReport(report));
    assert.equal(report.changes, 2 * options.members);
    // Each of the three members: once at the first start, and once after its return to Walnut.
    assert.ok(
      report.attributeEntries.v3 >= 2 * options.members &&
        report.attributeEntries.v2 >= options.members,
    );
  },
);
