/** Walnut opens etcd's data directories, and etcd opens Walnut's. */
import assert from "node:assert/strict";
import test from "node:test";
import { asReference, etcd, skipReason, underTest } from "../support/binaries.ts";
import { chooseSeed } from "../support/random.ts";
import { handover, type HandoverOptions } from "../campaigns/switching/handover.ts";

const SWAPS = Number(process.env["WALNUT_SWAPS"] ?? 4);

const small = (): HandoverOptions => ({
  puts: Number(process.env["WALNUT_PUTS"] ?? 2_000),
  keys: 300,
  keyBytes: 40,
  valueBytes: 256,
  inFlight: 50,
  chain: [etcd("3.5.16"), underTest(), etcd("newest"), underTest()],
  swaps: SWAPS,
  stop: "clean",
  carrier: "directory",
  snapshotCount: 500,
  more: 300,
  seed: chooseSeed(process.env["WALNUT_SEED"]),
});

test(
  "a data directory is used by etcd 3.5.16, Walnut, 3.5.30 and Walnut in turn, and no data is lost",
  { skip: skipReason() },
  async (t) => {
    const options = small();
    t.diagnostic(`seed ${options.seed}`);
    const steps = await handover(options, (text) => t.diagnostic(text));
    assert.equal(steps.length, SWAPS + 1);
    assert.ok(
      steps.every(({ snapshots }) => snapshots > 0),
      "every server has written a .snap file",
    );
  },
);

test(
  "no data is lost either if each server is killed while it writes",
  { skip: skipReason() },
  async (t) => {
    const options = {
      ...small(),
      stop: "kill",
      chain: [asReference(underTest()), etcd("newest"), underTest(), etcd("3.5.16")],
    } as const;
    t.diagnostic(`seed ${options.seed}`);
    const steps = await handover(options, (text) => t.diagnostic(text));
    assert.equal(steps.length, SWAPS + 1);
  },
);

test(
  "etcd restores Walnut's backup, and Walnut etcd's snapshot, and neither has a wrong sum",
  { skip: skipReason() },
  async (t) => {
    const chain = [asReference(underTest()), etcd("newest")];
    const options = { ...small(), puts: 300, swaps: 2, carrier: "backup", chain } as const;
    t.diagnostic(`seed ${options.seed}`);
    const steps = await handover(options, (text) => t.diagnostic(text));
    for (const { server, sum } of steps) {
      assert.equal(sum, server === "walnut" ? "right" : "none", server);
    }
  },
);
