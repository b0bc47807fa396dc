/** Raft's search over schedules finds known bugs, by what a client sees. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { patchesOf } from "./canaries.ts";
import {
  LEASE_READS,
  ONLY_OWN_VOTE_AWAITED,
  TWO_CHANGES_BEHIND,
  VOTES_BEFORE_WRITE,
} from "./election-canaries.ts";

const MAIN = fileURLToPath(new URL("../../test/campaigns/simulated/schedules.ts", import.meta.url));
const LOADER = new URL("./canary-loader.ts", import.meta.url).href;

// To save time, each search begins near a seed that found the bug. With WALNUT_SEED it begins
// there, and may take minutes.
for (const [canary, from, ...flags] of [
  [VOTES_BEFORE_WRITE, "100", "--pre-vote"],
  [ONLY_OWN_VOTE_AWAITED, "2900"],
  [TWO_CHANGES_BEHIND, "9300"],
  [LEASE_READS, "1"],
] as const) {
  test(`the search over schedules finds the bug "${canary.name}"`, (t) => {
    const search = [
      MAIN,
      "--from",
      process.env["WALNUT_SEED"] ?? from,
      "--schedules",
      "200000",
      ...flags,
    ];
    const env = { ...process.env, WALNUT_CANARY: JSON.stringify(patchesOf(canary)) };
    const { status, stdout, stderr } = spawnSync(
      process.execPath,
      ["--import", LOADER, ...search],
      {
        encoding: "utf8",
        env,
      },
    );
    assert.match(stdout, /^schedule \d+ fails: /, stdout + stderr);
    assert.equal(status, 1);
    t.diagnostic(stdout.split("\n")[0]!);
  });
}
