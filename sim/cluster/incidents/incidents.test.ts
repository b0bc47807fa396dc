import assert from "node:assert/strict";
import { test } from "node:test";
import { runIncidentSeed } from "./run-seed.js";

test("doctor explains most elections of 60 runs with several faults, and nothing wrongly", async () => {
  let lead = 0;
  for (let seed = 1; seed <= 60; seed++) {
    const { wrong, story, elections, explained } = await runIncidentSeed(seed);
    assert.deepEqual(wrong, [], `seed ${seed}: ${story}`);
    lead += explained - elections / 2;
  }
  assert.ok(lead > 0);
});
