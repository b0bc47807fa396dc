import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLog, type Log } from "../base/platform/log.js";
import { startCluster } from "./index.js";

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
  const custom: Log = { ...silentLog, warn: (message) => void warnings.push(message), with: () => custom };
  await using cluster = await startCluster(3, { log: { custom } });
  await Promise.all(cluster.members.map(({ running }) => running!.member.stop()));
  assert.ok(!warnings.includes("leadership transfer failed"), "one has waited for a successor until the timeout");
});
