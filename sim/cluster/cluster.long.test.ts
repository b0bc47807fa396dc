/**
 * Tests of the simulation: a run repeats exactly, a correct server passes, and bugs in the server
 * are detected.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { test } from "node:test";
import { runSeed } from "./run-seed.ts";

const SEEDS = Number(process.env["WALNUT_SIM_SEEDS"] ?? 6);
/** Every canary is detected within this number of seeds (`npm run sim -- --canaries --seeds 400`). */
const CANARY_SEEDS = 200;

test("seeds have no violation, the same trace when repeated, and different traces from each other", async (t) => {
  let operations = 0;
  const traces = new Set<string>();
  for (let seed = 1; seed <= SEEDS; seed++) {
    const first = await runSeed(seed);
    assert.equal(
      first.violation,
      undefined,
      `npm run sim -- --seed ${seed}: ${first.violation?.text}`,
    );
    operations += first.counts["operations"] ?? 0;
    traces.add(first.traceHash);
    if (seed % 3 !== 0) continue;
    const second = await runSeed(seed);
    assert.equal(second.traceHash, first.traceHash, `seed ${seed} has another trace when repeated`);
    assert.deepEqual(second.counts, first.counts);
  }
  t.diagnostic(`${SEEDS} seeds, ${operations} operations`);
  assert.ok(operations > 50 * SEEDS, `only ${operations} operations were executed`);
  assert.equal(traces.size, SEEDS);
});

test("a member goes on when the leader's snapshot arrives while it takes its own", async () => {
  assert.equal((await runSeed(2201)).violation?.text, undefined);
});

// The search begins at a seed that detected the bug; after changes of the server it may be a later
// one.
for (const [canary, from] of [
  ["ack-before-fsync", 1],
  ["read-before-applied", 13],
] as const) {
  test(`the bug "${canary}" is detected`, () => {
    const main = fileURLToPath(new URL("./main.ts", import.meta.url));
    const args = [
      main,
      "--canary",
      canary,
      "--from",
      String(from),
      "--seeds",
      String(CANARY_SEEDS),
      "--workers",
      "1",
    ];
    const { status, stdout } = spawnSync(process.execPath, args, { encoding: "utf8" });
    assert.match(stdout, new RegExp(`^${canary}: detected by seed \\d+`));
    assert.equal(status, 0);
  });
}
