/** Clients of the other members do not notice when the leader dies, whichever server it is. */
import assert from "node:assert/strict";
import test from "node:test";
import { asReference, reference, skipReason, walnut } from "../support/binaries.js";
import { Cluster } from "../support/cluster.js";
import { failLeader } from "../support/failover.js";
import { TestServers } from "../support/servers.js";

const CLUSTERS = {
  Walnut: () => [walnut(), walnut(), walnut()],
  etcd: () => [reference(), asReference(walnut()), asReference(walnut())],
};

for (const [name, binaries] of Object.entries(CLUSTERS)) {
  for (const signal of ["SIGKILL", "SIGSTOP"] as const) {
    test(`${name} leads and gets ${signal}: no call fails, and no put is applied twice`, { skip: skipReason() }, (t) =>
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
