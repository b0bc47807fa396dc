/** What clients see while the leader changes, in simulated time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { putRequest, rangeRequest, textOf } from "../../src/server/member/test-support/fixture.ts";
import { CALM_DISK } from "./machine.ts";
import { ignore, loadedCluster, memberOf, outcomeOf } from "./test-support/loaded-cluster.ts";

test("a leader that is cut off answers no linearizable read", async () => {
  const { network, leader, followers, pass } = await loadedCluster(3);
  for (const { name } of followers) network.cut(name, leader.name);
  const read = outcomeOf(memberOf(leader).reads.range(rangeRequest("key")));
  await pass(8_000);
  assert.equal(read.value, "SERVER_TIMEOUT");
});

test("members whose disks hang while they vote begin no election of their own", async () => {
  const { cluster, leader, followers, pass, logged } = await loadedCluster(5);
  const [candidate, ...voters] = followers;
  const elections = () => voters.map((voter) => logged("is starting a new election", voter));
  const before = elections();
  for (const machine of [leader, ...voters]) {
    machine.diskHabits = { ...CALM_DISK, syncMsMin: 5_000, syncMsMax: 5_000 };
  }
  memberOf(leader).cluster.moveLeader(memberOf(candidate!).memberId).catch(ignore);
  await pass(4_000);
  assert.equal(cluster.leader(), undefined);
  assert.deepEqual(elections(), before);
});

for (const slow of [[0], [1], [0, 1]]) {
  test(`the two survivors elect a leader although a sync takes 2.5 s on follower ${slow.join(" and ")}`, async () => {
    const { cluster, leader, followers, pass } = await loadedCluster(3);
    for (const at of slow) {
      followers[at]!.diskHabits = {
        ...CALM_DISK,
        waitOneIn: 0,
        syncMsMin: 2_500,
        syncMsMax: 2_500,
      };
    }
    await pass(500);
    cluster.giveUp(leader);
    cluster.crash(leader, "kill");
    await pass(40_000);
    assert.ok(followers.includes(cluster.leader()!));
  });
}

test("no lease is lost at a candidate whose disk hangs before it has asked for votes", async () => {
  const { cluster, leader, followers, until, logged, holdLeases } = await loadedCluster(3);
  const candidate = followers[0]!;
  const assertLeasesLive = await holdLeases([candidate]);
  memberOf(leader).cluster.moveLeader(memberOf(candidate).memberId).catch(ignore);
  await until(() => logged("MsgTimeoutNow", leader) > 0);
  candidate.hang(["log"], 20_000);
  await assertLeasesLive();
  assert.deepEqual(
    [cluster.leader()?.name, memberOf(candidate).observe().role],
    [leader.name, "candidate"],
  );
});

test("writes through the third member succeed in their order, although a transfer of the leadership fails", async () => {
  const { cluster, leader, followers, until, pass, logged } = await loadedCluster(3);
  const [candidate, third] = [followers[0]!, followers[1]!];
  memberOf(leader).cluster.moveLeader(memberOf(candidate).memberId).catch(ignore);
  await until(() => logged("MsgTimeoutNow", leader) > 0);
  candidate.hang(["log"], 20_000);
  const writes = [];
  // The last one is a client that has given up at the third member, and writes again at the leader.
  for (const [value, machine] of [third, third, third, leader].entries()) {
    writes.push(outcomeOf(memberOf(machine).writes.put(putRequest("moved", `${value}`))));
    await pass(100);
  }
  await pass(8_000);
  assert.equal(cluster.leader(), leader);
  assert.deepEqual(
    writes.map(({ value }) => value),
    ["ok", "ok", "ok", "ok"],
  );
  const read = memberOf(third).reads.range(rangeRequest("moved"));
  await pass(1_000);
  const { value, version } = (await read).kvs[0]!;
  assert.deepEqual([textOf(value), version], ["3", 4]);
});
