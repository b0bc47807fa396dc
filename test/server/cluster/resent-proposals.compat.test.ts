/**
 * A follower resends a write when a proxy between the members has restarted. The write takes effect
 * once, also with etcd as the leader.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { until } from "../../../src/base/test-support/until.ts";
import { reference, skipReason, walnut } from "../../support/binaries.ts";
import { Cluster } from "../../support/cluster.ts";
import { freePort } from "../../support/ports.ts";
import { TestServers } from "../../support/servers.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";

const host = "127.0.0.1";
const SYNCS = "etcd_disk_wal_fsync_duration_seconds_count";

test(
  "a resent write takes effect once, whether or not its first copy has arrived",
  { skip: skipReason() },
  async (t) => {
    const proxies = new Map<string, TcpProxy>();
    t.after(() => Promise.all([...proxies.values()].map((proxy) => proxy.close())));
    const cluster = await Cluster.start(TestServers.for(t), [walnut(), walnut(), reference()], {
      peerTls: false,
      placement: async ({ name, peerPort }) => {
        const port = await freePort();
        proxies.set(name, await TcpProxy.listen({ host, port: peerPort }, { host, port }));
        return {
          flags: ["--listen-peer-urls", `http://${host}:${port}`, "--election-timeout", "3000"],
        };
      },
    });
    const [follower, own, etcd] = [cluster.members[0]!, cluster.members[1]!, cluster.members[2]!];
    const metric = async (name: string, member = follower): Promise<number> => {
      const page = await (await fetch(`http://${member.address}/metrics`)).text();
      return Number(new RegExp(`^${name} (\\d+)`, "m").exec(page)?.[1] ?? 0);
    };
    // A member sends on the connections that the others have opened to it. So the follower's proxy
    // holds the proposal, and the leader's the append.
    for (const [leader, held] of [
      [own, follower],
      [own, own],
      [etcd, etcd],
    ] as const) {
      if ((await cluster.leader()) !== leader) await cluster.moveLeader(leader);
      const before = await follower.client.put("a", "before");
      const resent = await metric("walnut_proposals_resent_total");
      const syncs = await metric(SYNCS, leader);
      proxies.get(held.name)!.shape("back", { held: true });
      const put = follower.client.put("a", "once");
      await until(
        async () => (await metric("etcd_server_proposals_pending")) > 0,
        "the write is forwarded",
      );
      // etcd ignores a resent write, so the first copy must have arrived before the cut.
      if (held === leader) {
        await until(async () => (await metric(SYNCS, leader)) > syncs, "the leader has the write");
      }
      const restarted = proxies.get(follower.name)!;
      restarted.cut();
      restarted.shape("back", {});
      restarted.restore();
      await until(
        async () => (await metric("walnut_proposals_resent_total")) > resent,
        "the write is resent",
      );
      proxies.get(held.name)!.shape("back", {});
      assert.equal(await put, before + 1);
      assert.equal(await follower.client.put("a", "after"), before + 2);
    }
  },
);
