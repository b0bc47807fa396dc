/** Snapshots that large values cause shorten the WAL, but not the log that followers are sent. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CATCH_UP_ENTRIES } from "../../src/base/limits.ts";
import { putRequest } from "../../src/server/member/test-support/fixture.ts";
import type { Machine } from "./machine.ts";
import { loadedCluster, memberOf, outcomeOf } from "./test-support/loaded-cluster.ts";

test("a follower that has missed several such snapshots catches up from the log", async () => {
  const options = {
    snapshotCount: 10_000,
    snapshotBytes: 20_000,
    catchUpEntries: CATCH_UP_ENTRIES,
  };
  const { leader, followers, network, until, logged } = await loadedCluster(3, options);
  const [away, other] = followers as [Machine, Machine];
  for (const { name } of [leader, other]) {
    network.cut(name, away.name);
    network.cut(away.name, name);
  }

  for (let n = 0; n < 20; n++) {
    const outcome = outcomeOf(memberOf(leader).writes.put(putRequest("key", "x".repeat(5_000))));
    await until(() => outcome.value !== "pending");
  }
  assert.ok(logged("triggering snapshot", leader) >= 3);

  network.mendAll();
  await until(() => memberOf(away).observe().revision === memberOf(leader).observe().revision);
  assert.equal(logged("sending database snapshot"), 0);
});
