import assert from "node:assert/strict";
import { test } from "node:test";
import { Counts } from "../counts.ts";
import { runBackupSeed } from "./run-seed.ts";

const SEEDS = Number(process.env["WALNUT_SIM_SEEDS"] ?? 8);

test("seeds with a backup have no violation, and the same trace when repeated", async () => {
  const counts = new Counts();
  for (let seed = 1; seed <= SEEDS; seed++) {
    const report = await runBackupSeed(seed);
    assert.equal(
      report.violation,
      undefined,
      `npm run sim -- --backup --seed ${seed}: ${report.violation?.text}`,
    );
    counts.addAll(report.counts);
    if (seed === 1) assert.deepEqual(await runBackupSeed(seed), report);
  }
  for (const name of ["restores", "rehearsals"]) assert.ok(counts.get(name) > 0, name);
});
