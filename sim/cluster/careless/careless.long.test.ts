import assert from "node:assert/strict";
import { test } from "node:test";
import { Counts } from "../counts.ts";
import { runCarelessSeed } from "./run-seed.ts";

const SEEDS = Number(process.env["WALNUT_SIM_SEEDS"] ?? 6);

test("seeds with a careless operator have no violation, and the same trace when repeated", async () => {
  const counts = new Counts();
  for (let seed = 1; seed <= SEEDS; seed++) {
    const report = await runCarelessSeed(seed);
    assert.equal(
      report.violation,
      undefined,
      `npm run sim -- --careless --seed ${seed}: ${report.violation?.text}`,
    );
    counts.addAll(report.counts);
    if (seed === 1) assert.deepEqual(await runCarelessSeed(seed), report);
  }
  for (const name of ["commands: set-aside", "restores to a time"]) {
    assert.ok(counts.get(name) > 0, name);
  }
});

const FOUND = [
  [278, "the first choice counts the writes that a waiting member has not applied"],
  [728, "an owner takes its backup back from a fork right after the oldest snapshot"],
  [1708, "the first choice counts the writes that a forced clone has replaced"],
  [106736, "a member whose log is too short to compare says that the leader may need a hand-over"],
  [107078, "`continue` says that the opposite choice on another member can defeat it"],
  [108183, "the only voter counts the writes whose commit index a crash has lost"],
  [108434, "the operator stops when the backup's cluster has answered"],
  [289788114, "a timeline that has lost its record before a restore is still counted, and kept"],
  [289789234, "a snapshot is taken again if the store loses the newest frames during its upload"],
  [
    673567418,
    "the first choice counts the writes after a restore that has only sealed the timeline",
  ],
  [673568391, "empty members tell two copies of a store apart that have equally many frames"],
] as const;

for (const [seed, title] of FOUND) {
  test(title, async () => assert.equal((await runCarelessSeed(seed)).violation?.text, undefined));
}
