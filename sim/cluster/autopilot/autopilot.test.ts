import assert from "node:assert/strict";
import { test } from "node:test";
import { CALM_DISK } from "../machine.js";
import { CALM_HABITS } from "../peer-network.js";
import { runAutopilotSeed } from "./run-seed.js";

test("a seed with autopilot has no violation, and the same trace when repeated", async () => {
  const [first, second] = [await runAutopilotSeed(1), await runAutopilotSeed(1)];
  assert.equal(first.violation, undefined, first.violation?.text);
  assert.ok(first.counts["operations"]! > 0);
  assert.deepEqual(second, first);
});

test("a healthy cluster is left alone for an hour", async () => {
  const { violation, counts, worldMs } = await runAutopilotSeed(
    1,
    {
      members: 3,
      origin: "autopilot",
      options: { heartbeatMs: 400, electionMs: 2_000, segmentBytes: 16_384 },
      links: CALM_HABITS,
      disks: CALM_DISK,
      faults: [],
      hasPriorities: false,
      crashInActionOneIn: 0,
      endsInDisaster: false,
    },
    3_600_000,
  );
  assert.equal(violation, undefined, violation?.text);
  assert.ok(worldMs > 3_600_000);
  assert.deepEqual(
    Object.entries(counts).filter(([name]) => name.startsWith("actions: ")),
    [["actions: found", 3]],
  );
});
