/** What a cluster does when disks hang, in simulated time. `test/cluster/stalled-disk.test.ts` does the same to processes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { putRequest, rangeRequest } from "../../src/server/member/testing/fixture.js";
import type { Member } from "../../src/server/member/index.js";
import { SeededRandom } from "../../src/base/testing/seeded-random.js";
import { Cluster, type ClusterObserver } from "./cluster.js";
import { Counts } from "./counts.js";
import { LeaseHolder } from "./lease-holder.js";
import { CALM_DISK, DISK_PARTS, type Machine } from "./machine.js";
import { SimPeerNetwork } from "./peer-network.js";
import { Scheduler } from "./scheduler.js";
import { drawPlan } from "./swarm.js";
import { Trace } from "./trace.js";

const ignore = (): void => undefined;
const memberOf = (machine: Machine): Member => machine.process!.member!;
const codeOf = (error: unknown): string => (error as { code: string }).code;

/** A cluster with etcd's default timeouts, in which every member receives a put ten times a second. */
async function loadedCluster(members: number) {
  const random = new SeededRandom(1);
  const scheduler = new Scheduler();
  const trace = new Trace();
  const counts = new Counts();
  const taps = { onSend: ignore, onSnapshotStream: ignore, onOpen: ignore };
  const network = new SimPeerNetwork(scheduler, random.stream("network"), trace, counts, taps);
  const environment = { scheduler, network, trace, counts };
  const lines: { machine: Machine; message: string }[] = [];
  const observer: ClusterObserver = {
    onProcessEnded: ignore,
    onServing: ignore,
    onDiskOperation: ignore,
    onCrashing: ignore,
    onCrash: ignore,
    onWiped: ignore,
    onEntriesReplaced: ignore,
    onDamageReported: ignore,
    onLogLine: (machine, message) => void lines.push({ machine, message }),
  };
  const plan = { ...drawPlan(random), members, options: { segmentBytes: 1 << 20 }, disks: CALM_DISK, driftMax: 0 };
  const cluster = new Cluster(environment, plan, random, observer, (violation) => assert.fail(violation));
  const pass = (ms: number): Promise<void> => {
    const end = scheduler.now + ms;
    return scheduler.run((next) => next > end);
  };
  const load = (): void => {
    for (const machine of cluster.serving) {
      scheduler.after(
        0,
        machine,
        () => void machine.process?.member?.writes.put(putRequest("key", "value")).catch(ignore),
      );
    }
    scheduler.after(100, undefined, load);
  };
  cluster.begin();
  await scheduler.run(() => cluster.serving.length === members);
  load();
  await pass(1_000);
  const leader = cluster.leader()!;
  return {
    cluster,
    pass,
    leader,
    followers: cluster.machines.filter((machine) => machine !== leader),
    term: () => Math.max(...cluster.serving.map((machine) => memberOf(machine).observe().term)),
    logged: (text: string, by?: Machine) =>
      lines.filter(({ machine, message }) => message.includes(text) && (by ?? machine) === machine).length,
    /** Holds a lease of 2 s, the shortest one, through each of these. @returns a function that checks that none was lost */
    holdLeases: async (machines: readonly Machine[]) => {
      const holders = machines.map(
        (machine) => new LeaseHolder(environment, { machine, ttlSeconds: 2, hasOthers: false }),
      );
      for (const holder of holders) void holder.run();
      await pass(500);
      return async (): Promise<void> => {
        await pass(5_000);
        for (const { held } of holders) {
          assert.equal(held.length, 1, `leases of the holder: ${JSON.stringify(held)}`);
          assert.ok(scheduler.now - held[0]!.toMs < 1_000, "the lease is still being renewed");
        }
      };
    },
  };
}

/** The outcome of a promise so far: "pending", "ok" or an error code. */
function outcomeOf(promise: Promise<unknown>): { value: string } {
  const outcome = { value: "pending" };
  promise.then(
    () => (outcome.value = "ok"),
    (error: unknown) => (outcome.value = codeOf(error)),
  );
  return outcome;
}

function watchOn(machine: Machine, requiresLeader: boolean): { value: string } {
  const outcome = { value: "open" };
  const onEnd = (error: unknown): void => void (outcome.value = codeOf(error));
  memberOf(machine).watches.open({ isReady: true, onEvents: ignore, onNotice: ignore, onEnd }, { requiresLeader });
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
  member.streams.add(true, (error) => (keepAlive = codeOf(error)));
  stalled.hang(DISK_PARTS, 12_000);
  await pass(300);
  const [early, read] = [
    outcomeOf(member.reads.probe("linearizable")),
    outcomeOf(member.reads.range(rangeRequest("key"))),
  ];
  await pass(1_000);
  const [late, live] = [outcomeOf(member.reads.probe("linearizable")), outcomeOf(member.reads.probe("serializable"))];
  await pass(1);
  assert.deepEqual([early.value, late.value, live.value], ["SERVER_DISK_STALLED", "SERVER_DISK_STALLED", "ok"]);
  assert.deepEqual(member.maintenance.status().errors, ["walnut: the disk is stalled"]);
  assert.equal(needsLeader.value, "open");
  await pass(2_000);
  assert.deepEqual([needsLeader.value, other.value, keepAlive], ["SERVER_NO_LEADER", "open", "open"]);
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
  for (const machine of cluster.machines) machine.diskHabits = { ...CALM_DISK, syncMsMin: 1_200, syncMsMax: 2_400 };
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
