/** Links between members that work only in part. */
import assert from "node:assert/strict";
import test from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { skipReason, walnut } from "../../support/binaries.ts";
import { asBytes } from "../../support/client.ts";
import { Cluster, type ClusterMember, eventually } from "../../support/cluster.ts";
import { MemberNetwork, networkAddresses, skipNamespaces } from "../../support/netns.ts";
import { TestServers } from "../../support/servers.ts";
import { run } from "../../support/tools.ts";

const WITHIN_MS = 60_000;
/**
 * An idle stream is reset only by its next heartbeat, within 1.7 s. The default election timeout
 * may pass before that.
 */
const LONG_ELECTION_MS = 4_000;

function withCluster(
  work: (cluster: Cluster, network: MemberNetwork) => Promise<void>,
  { hasTls = true, electionMs = 1_000 } = {},
): Promise<void> {
  return TestServers.with(async (servers) => {
    const network = await MemberNetwork.create(servers.folder);
    try {
      const cluster = await Cluster.start(servers, [walnut(), walnut(), walnut()], {
        placement: network.place,
        flags: [`--election-timeout=${electionMs}`],
        peerTls: hasTls && servers.peerTls(networkAddresses(3)),
      });
      try {
        await work(cluster, network);
      } finally {
        for (const member of cluster.running) await member.kill();
      }
    } finally {
      await network.close();
    }
  });
}

const put = ({ client }: ClusterMember, bytes: number) =>
  client.call("Put", { key: asBytes("a"), value: new Uint8Array(bytes) }, WITHIN_MS);

const logs = ({ server }: ClusterMember, text: string) =>
  eventually(text, WITHIN_MS, () =>
    Promise.resolve(server.log.join().includes(text) || server.log.slice(-15).join("\n")),
  );

async function refusedFollower(cluster: Cluster, network: MemberNetwork): Promise<void> {
  const leader = await cluster.leader();
  const { term } = await leader.status();
  const [refused, other] = cluster.others(leader) as [ClusterMember, ClusterMember];
  await put(refused, 1);
  await network.refuse(refused.name, leader.name);
  await put(leader, 1); // an idle connection would not be reset
  await logs(refused, "not waiting for the election timeout");
  await pause(2 * LONG_ELECTION_MS);
  await put(other, 1);
  for (const member of cluster.members) assert.equal((await member.status()).term, term);
  await network.restore();
  assert.equal(await cluster.leader(), leader);
}

async function lostEntries(cluster: Cluster, network: MemberNetwork): Promise<void> {
  const leader = await cluster.leader();
  const others = cluster.others(leader);
  await put(leader, 3_000);
  for (const { name } of others) await network.cutOneWay(leader.name, name, 1_200);
  const stuck = assert.rejects(put(leader, 3_000), /timed out/);
  // With TLS, no new stream comes about. The entry then blocks the stream of the heartbeats, which
  // causes an ordinary election.
  const hasTls = leader.memberConfig.peerTls !== undefined;
  if (!hasTls) await logs(leader, "heartbeats reach the other members but entries do not");
  await stuck;
  await eventually("a write", WITHIN_MS, () => put(others[0]!, 3_000));
  const [node, ...args] = walnut().command;
  const { stdout } = await run(node!, [
    ...args,
    "doctor",
    "--endpoints",
    cluster.addresses.join(),
    "--json",
  ]);
  assert.match(stdout, hasTls ? /"severity": ?"warning"/ : /"entries-were-stuck"/);
}

async function slowLink(cluster: Cluster, network: MemberNetwork): Promise<void> {
  const leader = await cluster.leader();
  const slow = cluster.others(leader)[0]!;
  await network.limit(slow.name, "1mbit");
  await put(leader, 1_000_000);
  await put(leader, 1_000_000);
  await cluster.caughtUp(slow);
  assert.doesNotMatch(leader.server.log.join(), /nothing written/);
}

test(
  "three members on bad links",
  { skip: skipReason() || skipNamespaces(), concurrency: 2 },
  async (t) => {
    await Promise.all([
      t.test("a follower behind 1 Mbit/s catches up on entries of 1 MB", () =>
        withCluster(slowLink),
      ),
      t.test("a follower whose connections the leader refuses deposes nobody", () =>
        withCluster(refusedFollower, { electionMs: LONG_ELECTION_MS }),
      ),
      t.test("a leader whose large packets are lost steps down, and doctor tells", () =>
        withCluster(lostEntries, { hasTls: false }),
      ),
      t.test("with TLS, such a leader is replaced too", () => withCluster(lostEntries)),
    ]);
  },
);
