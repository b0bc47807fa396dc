/** Clients of the other members do not notice when the leader dies, whichever server it is. */
import assert from "node:assert/strict";
import test from "node:test";
import { asReference, reference, skipReason, walnut } from "../../support/binaries.ts";
import { asBytes } from "../../support/client.ts";
import { Cluster, type ClusterMember, eventually } from "../../support/cluster.ts";
import { failLeader } from "../../support/failover.ts";
import { TestServers } from "../../support/servers.ts";

const CLUSTERS = {
  Walnut: () => [walnut(), walnut(), walnut()],
  etcd: () => [reference(), asReference(walnut()), asReference(walnut())],
};

for (const [name, binaries] of Object.entries(CLUSTERS)) {
  for (const signal of ["SIGKILL", "SIGSTOP"] as const) {
    test(
      `${name} leads and gets ${signal}: no call fails, and no put is applied twice`,
      { skip: skipReason() },
      (t) =>
        TestServers.with(async (servers) => {
          const cluster = await Cluster.start(servers, binaries());
          await cluster.moveLeader(cluster.members[0]!);
          const { failures, longestMs } = await failLeader(cluster, signal);
          t.diagnostic(`the longest call took ${Math.round(longestMs)} ms`);
          assert.deepEqual(failures, []);
          const logs = cluster.running.map(({ server }) => server.log.join()).join();
          assert.equal(logs.includes("not waiting for the election timeout"), signal === "SIGKILL");
        }),
    );
  }
}

test("calls that were given up under a frozen leader, or without a leader, have no effect after the election", () =>
  TestServers.with(async (servers) => {
    const cluster = await Cluster.start(servers, CLUSTERS.Walnut());
    const leader = await cluster.leader();
    const [asked, other] = cluster.others(leader) as [ClusterMember, ClusterMember];
    await asked.client.call("LeaseGrant", { ID: 7, TTL: 600 });
    const revision = await asked.client.put("kept", "new");
    const key = btoa("kept");
    const giveUp = (): Promise<unknown> =>
      Promise.all([
        assert.rejects(
          asked.client.call("Put", { key: asBytes("kept"), value: asBytes("old") }, 200),
        ),
        assert.rejects(asked.client.call("LeaseRevoke", { ID: 7 }, 200)),
        // Without a deadline: the member sees only that the connection is closed.
        ...Object.entries({
          "kv/put": { key },
          "kv/deleterange": { key },
          "kv/txn": { success: [{ request_put: { key } }] },
          "lock/lock": { name: key, lease: 7 },
          "lock/unlock": { key },
          "election/campaign": { name: key, lease: 7 },
          "election/resign": { leader: { key, rev: revision } },
          "auth/role/add": { name: "late" },
          "cluster/member/update": { ID: String(leader.id), peerURLs: ["http://127.0.0.1:1"] },
        }).map(([path, body]) =>
          assert.rejects(post(asked, path, body, AbortSignal.timeout(200)), {
            name: "TimeoutError",
          }),
        ),
      ]);
    for (const { server } of [leader, other]) process.kill(server.pid, "SIGSTOP");
    await giveUp();
    await eventually(
      "no leader",
      60_000,
      async () => (await asked.client.status()).leader === 0n || "it has one",
    );
    await giveUp();
    await leader.kill();
    process.kill(other.server.pid, "SIGCONT");
    assert.equal(await asked.client.put("next", ""), revision + 1);
    assert.match(await post(asked, "lease/leases", {}), /"ID":"7"/);
    assert.doesNotMatch(await post(asked, "auth/role/list", {}), /late/);
    assert.doesNotMatch(await post(asked, "cluster/member/list", {}), /127\.0\.0\.1:1"/);
  }));

async function post(
  { address }: ClusterMember,
  path: string,
  body: object,
  signal?: AbortSignal,
): Promise<string> {
  const request = { method: "POST", body: JSON.stringify(body), signal: signal ?? null };
  return (await fetch(`http://${address}/v3/${path}`, request)).text();
}
