/**
 * What a cluster does when disks hang, in simulated time.
 * `test/server/cluster/stalled-disk.cluster.test.ts` does the same to processes.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rangeRequest } from "../../src/server/member/test-support/fixture.ts";
import { CALM_DISK, DISK_PARTS, type Machine } from "./machine.ts";
import {
  codeOf,
  ignore,
  loadedCluster,
  memberOf,
  outcomeOf,
} from "./test-support/loaded-cluster.ts";

function watchOn(machine: Machine, requiresLeader: boolean): { value: string } {
  const outcome = { value: "open" };
  const onEnd = (error: unknown): void => {
    outcome.value = codeOf(error);
  };
  memberOf(machine).watches.open(
    { isReady: true, onEvents: ignore, onNotice: ignore, onEnd },
    { requiresLeader },
  );
  return outcome;
}

for (const parts of [DISK_PARTS, ["log"], ["db"]] as const) {
  test(`a leader whose disk hangs (${parts.join(", ")}) hands over, and no client of any member loses its lease`, async () => {
    const { cluster, leader, pass, holdLeases, term } = await loadedCluster(3);
    const assertLeasesLive = await holdLeases(cluster.machines);
    const before = term();
    leader.hang(parts, 25_000);
    await pass(1_500);
    assert.notEqual(cluster.leader(), leader);
    await pass(23_500);
    await assertLeasesLive();
    assert.equal(term(), before + 1);
  });
}

test("a stalled member fails its readiness probe, ends watches that require a leader, and logs until it recovers", async () => {
  const { followers, pass, logged } = await loadedCluster(3);
  const [stalled] = followers as [Machine];
  const member = memberOf(stalled);
  const [needsLeader, other] = [watchOn(stalled, true), watchOn(stalled, false)];
  let keepAlive = "open";
  member.streams.add(true, (error) => {
    keepAlive = codeOf(error);
  });
  stalled.hang(DISK_PARTS, 12_000);
  await pass(300);
  const [early, read] = [
    outcomeOf(member.reads.probe("linearizable")),
    outcomeOf(member.reads.range(rangeRequest("key"))),
  ];
  await pass(1_000);
  const [late, live] = [
    outcomeOf(member.reads.probe("linearizable")),
    outcomeOf(member.reads.probe("serializable")),
  ];
  await pass(1);
  assert.deepEqual(
    [early.value, late.value, live.value],
    ["SERVER_DISK_STALLED", "SERVER_DISK_STALLED", "ok"],
  );
  assert.deepEqual(member.maintenance.status().errors, ["walnut: the disk is stalled"]);
  assert.equal(needsLeader.value, "open");
  await pass(2_000);
  assert.deepEqual(
    [needsLeader.value, other.value, keepAlive],
    ["SERVER_NO_LEADER", "open", "open"],
  );
  const again = watchOn(stalled, true);
  await pass(200);
  assert.equal(again.value, "SERVER_NO_LEADER");
  await pass(8_200);
  assert.equal(logged("the disk is stalled", stalled), 3);
  await pass(4_000);
  assert.notEqual(read.value, "pending");
  assert.equal(logged("no longer stalled", stalled), 1);
  const ready = outcomeOf(member.reads.probe("linearizable"));
  await pass(100);
  assert.equal(ready.value, "ok");
});

test("a read that waits for a stalled disk times out", async () => {
  const { followers, pass } = await loadedCluster(3);
  followers[0]!.hang(DISK_PARTS, 60_000);
  await pass(500);
  const read = outcomeOf(memberOf(followers[0]!).reads.range(rangeRequest("key")));
  await pass(7_200);
  assert.equal(read.value, "SERVER_TIMEOUT");
});

test("leadership stays where it is if all disks are slow, and leases live", async () => {
  const { cluster, pass, term, holdLeases, logged } = await loadedCluster(3);
  const assertLeasesLive = await holdLeases(cluster.machines);
  const before = term();
  for (const machine of cluster.machines) {
    machine.diskHabits = { ...CALM_DISK, syncMsMin: 1_200, syncMsMax: 2_400 };
  }
  await pass(120_000);
  assert.ok(logged("the disk is stalled") > 30);
  assert.equal(term(), before);
  for (const machine of cluster.machines) machine.heal();
  await assertLeasesLive();
});

test("leadership stays where it is if db hangs on all members, again and again", async () => {
  const { cluster, pass, term } = await loadedCluster(3);
  const before = term();
  for (let round = 0; round < 10; round++) {
    for (const machine of cluster.machines) machine.hang(["db"], 4_000);
    await pass(5_000);
  }
  assert.equal(term(), before);
});

test("a stalled leader does not hand over if the others could not elect a successor", async () => {
  const { leader, followers, pass, term, holdLeases } = await loadedCluster(3);
  const assertLeasesLive = await holdLeases([leader, ...followers]);
  const before = term();
  for (const machine of [leader, followers[0]!]) machine.hang(DISK_PARTS, 10_000);
  await pass(10_000);
  await assertLeasesLive();
  assert.equal(term(), before);
});

test("the successor is a member whose disk works", async () => {
  for (const sound of [0, 1, 2, 3]) {
    const { cluster, leader, followers, pass } = await loadedCluster(5);
    const sick = followers[(sound + 1) % 4]!;
    for (const machine of [leader, sick]) machine.hang(["db"], 10_000);
    await pass(1_600);
    assert.ok(![leader, sick, undefined].includes(cluster.leader()));
  }
});

test("a leader that stops does not resign to a stalled member", async () => {
  for (const at of [0, 1]) {
    const { cluster, leader, followers, pass } = await loadedCluster(3);
    followers[at]!.hang(["db"], 10_000);
    await pass(1_600);
    void memberOf(leader).resign();
    await pass(300);
    assert.equal(cluster.leader(), followers[1 - at]);
  }
});

test("renewals through a follower go to the new leader if the process of the old one hangs", async () => {
  const { leader, followers, pass, holdLeases } = await loadedCluster(3);
  const assertLeasesLive = await holdLeases(followers);
  leader.freeze(20_000);
  await pass(20_000);
  await assertLeasesLive();
});

test("a single member loses no lease and ends no watch while its disk or its process hangs, and does not take a pause for a stall", async () => {
  const { leader, pass, holdLeases, logged } = await loadedCluster(1);
  const assertLeasesLive = await holdLeases([leader]);
  const watch = watchOn(leader, true);
  leader.diskHabits = { ...CALM_DISK, syncMsMin: 150, syncMsMax: 150 };
  await pass(1_000);
  leader.freeze(10_000);
  await pass(11_000);
  assert.equal(logged("the disk is stalled"), 0);
  leader.hang(DISK_PARTS, 10_000);
  await pass(10_000);
  await assertLeasesLive();
  assert.equal(watch.value, "open");
});

test("a lease that nobody renews expires after the stall", async () => {
  const { leader, pass } = await loadedCluster(1);
  const member = memberOf(leader);
  void member.leases.leaseGrant({ ID: 7n, TTL: 3 });
  await pass(100);
  leader.hang(DISK_PARTS, 10_000);
  await pass(13_000);
  assert.equal((await member.leases.leaseTimeToLive({ ID: 7n, keys: false })).TTL, -1);
});
