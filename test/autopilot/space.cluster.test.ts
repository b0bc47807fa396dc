/** Autopilot keeps `db` within its quota, and leaves an alarm only while it is right. */
import assert from "node:assert/strict";
import test from "node:test";
import { Etcd } from "../../src/client/exports.ts";
import { skipReason, walnut } from "../support/binaries.ts";
import { Cluster } from "../support/cluster.ts";
import { TestServers } from "../support/servers.ts";
import { fillAndFree } from "../campaigns/cluster/space.ts";

const SMALL = {
  quotaBytes: 4e6,
  liveBytes: 2e5,
  writtenBytes: 12e6,
  valueBytes: 40_000,
  inFlight: 16,
  staysMs: 0,
};

test("a lone member takes three times its quota; its alarm comes with live data, and goes with it", async (t) => {
  await fillAndFree({ ...SMALL, members: 1, hasEtcdLeader: false }, (text) => t.diagnostic(text));
});

test("so do two members whose leader is real etcd", { skip: skipReason() }, async (t) => {
  await fillAndFree({ ...SMALL, members: 3, hasEtcdLeader: true }, (text) => t.diagnostic(text));
});

test("a member that catches up on several times its quota raises no alarm", (t) =>
  TestServers.with(async (servers) => {
    const flags = ["--autopilot=space", "--quota-backend-bytes=2000000"];
    const cluster = await Cluster.start(servers, [walnut(), walnut(), walnut()], {
      placement: () => Promise.resolve({ flags }),
    });
    const leader = await cluster.leader();
    const absent = cluster.others(leader)[0]!;
    const store = new Etcd([`http://${leader.address}`], { proxyVariables: {} });
    t.after(() => store.close());
    await absent.stop();
    for (let n = 0; n < 200; n++) await store.put("hot", "v".repeat(50_000));
    await cluster.restart(absent);
    await store.put("hot", "v");
    await cluster.caughtUp(absent);
    assert.deepEqual(
      absent.server.log.filter((line) => line.includes("raising alarm")),
      [],
    );
  }));
