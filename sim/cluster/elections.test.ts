/** What clients see while the leader changes, in simulated time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rangeRequest } from "../../src/server/member/testing/fixture.js";
import { loadedCluster, memberOf, outcomeOf } from "./testing/loaded-cluster.js";

test("a leader that is cut off answers no linearizable read, even with the option leaseReads", async () => {
  const { network, leader, followers, pass } = await loadedCluster(3, { leaseReads: true });
  for (const { name } of followers) network.cut(name, leader.name);
  const read = outcomeOf(memberOf(leader).reads.range(rangeRequest("key")));
  await pass(8_000);
  assert.equal(read.value, "SERVER_TIMEOUT");
});
