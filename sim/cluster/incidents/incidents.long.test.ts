import assert from "node:assert/strict";
import { test } from "node:test";
import { runIncidentSeed } from "./run-seed.ts";

test("doctor explains most elections of 60 runs with several faults, and nothing wrongly", async () => {
  let lead = 0;
  for (let seed = 1; seed <= 60; seed++) {
    const { wrong, story, elections, explained } = await runIncidentSeed(seed);
    assert.deepEqual(wrong, [], `seed ${seed}: ${story}`);
    lead += explained - elections / 2;
  }
  assert.ok(lead > 0);
});

for (const [seed, fault, count = 1] of [
  [289788326, "a follower that the former leader lost afterwards"],
  [289788444, "a stall after the former leader's restart"],
  [289788882, "a pause right after the hand-over"],
  [289789248, "a disk that hung after a wait for a processor in a container"],
  [212733924, "an exit just after it"],
  [31761667, "an exit in the next term"],
  [31762062, "an exit at the end of a long stall", 2],
  [881842643, "a disk that hung after the leader had lost its last follower", 2],
  [798868920, "a CPU limit after the leader had lost its last follower", 2],
  [798868470, "a follower's stop after the leader had stepped down"],
  [798870275, "a pause after the leader had stepped down"],
] as const) {
  test(`an election is not blamed on ${fault}`, async () => {
    const { wrong, elections } = await runIncidentSeed(seed);
    assert.deepEqual({ wrong, elections }, { wrong: [], elections: count });
  });
}
