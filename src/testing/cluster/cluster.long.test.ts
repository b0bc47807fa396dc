import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLog, type Log } from "../../base/platform/log.ts";
import { Etcd } from "../../client/etcd.ts";
import { startCluster } from "../start.ts";

test("a cluster loses its leader and a majority, recovers, and keeps its leader while time moves", async () => {
  await using cluster = await startCluster();
  const { client, leader } = cluster;
  await client.put("a", "1");
  const { ID: lease } = await client.client.leaseGrant({ ID: 0n, TTL: 60 });
  await client.put("leased", "1", { lease });
  await cluster.advance(30_000);
  assert.equal(cluster.leader, leader);
  assert.equal(await client.get("leased"), "1");
  await cluster.advance(30_000);
  assert.equal(await client.get("leased"), undefined);

  const lost = await cluster.loseLeader();
  assert.equal(lost, leader);
  assert.deepEqual([lost.isRunning, cluster.leader === lost], [false, false]);
  await client.put("a", "2");

  const second = await cluster.loseLeader();
  assert.throws(() => cluster.leader, /no leader: start a majority/);
  await Promise.all([lost.start(), second.start()]);
  assert.equal(await client.get("a"), "2");
  await assert.rejects(startCluster(0), /give 1 to 7/);
});

test("members that stop at the same time do not wait for each other to take over", async () => {
  const warnings: string[] = [];
  const custom: Log = {
    ...silentLog,
    warn: (message) => void warnings.push(message),
    with: () => custom,
  };
  await using cluster = await startCluster(3, { log: { custom } });
  await Promise.all(cluster.members.map(({ running }) => running!.member.stop()));
  assert.ok(
    !warnings.includes("leadership transfer failed"),
    "one has waited for a successor until the timeout",
  );
});

test("a leader that is cut off is replaced, serves only old values, and catches up when the cluster heals", async () => {
  await using cluster = await startCluster();
  const cut = cluster.leader;
  await using atCut = new Etcd(cut.url);
  await atCut.put("a", "1");

  await cluster.partition(cut);
  assert.deepEqual([cut.isRunning, cut.isLeader], [true, false]);
  await using atLeader = new Etcd(cluster.leader.url);
  await atLeader.put("a", "2");
  await cluster.advance(5_000);
  assert.equal(await atCut.get("a", { serializable: true }), "1");
  await assert.rejects(atCut.get("a", { timeoutMs: 50 }));

  await cluster.heal();
  assert.equal(await atCut.get("a", { serializable: true }), "2");

  await cluster.partition(...cluster.members);
  assert.throws(() => cluster.leader, /no leader/);
  await cluster.advance(5_000);
  await cluster.partition(cluster.members.slice(1));
  assert.notEqual(cluster.leader, cluster.members[0]);

  await assert.rejects(cluster.partition(), /give members of this cluster/);
  await assert.rejects(cluster.partition("m1" as never), /give members of this cluster/);
  await assert.rejects(cluster.partition(cut, [cut]), /is named twice/);
});

test("a reset empties a cluster, starts its members, and ends its partition and faults", async () => {
  await using cluster = await startCluster();
  const { client, urls } = cluster;
  await client.put("a", "1");
  await using atLeader = new Etcd(cluster.leader.url);
  const watch = await atLeader.watch("a");
  const [stopped, cut] = cluster.members.filter(({ isLeader }) => !isLeader);
  await cluster.partition(cut!);
  await stopped!.stop();
  cluster.refuseCalls("Put");

  await cluster.reset();
  await assert.rejects(watch.next(), /the server was reset/);
  assert.deepEqual(cluster.urls, urls);
  assert.equal((await atLeader.put("b", "1")).revision, 2, "revisions begin again");
  for (const url of urls) {
    await using one = new Etcd(url);
    assert.deepEqual(await one.keys({ prefix: "" }).toArray(), ["b"]);
  }
  await cluster.stop();
  await assert.rejects(cluster.reset(), /was stopped: start another with startCluster/);
});

test("a reset and a stop end the start of a member that waits for a majority", async () => {
  await using cluster = await startCluster();
  for (const end of [() => cluster.reset(), () => cluster.stop()]) {
    await Promise.all(cluster.members.map((member) => member.stop()));
    await Promise.all([
      assert.rejects(cluster.members[0]!.start(), /was stopped while it waited/),
      end(),
    ]);
  }
});
