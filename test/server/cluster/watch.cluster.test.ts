/**
 * Watches in a cluster: across a change of the leader, across a snapshot that replaces a member's
 * store, and without a leader.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { until } from "../../../src/base/test-support/until.ts";
import { skipReason, underTest } from "../../support/binaries.ts";
import { Cluster, type ClusterMember } from "../../support/cluster.ts";
import type { Message } from "../../support/messages.ts";
import { TestServers } from "../../support/servers.ts";
import { countEvents, eventsOf, type WatchStream } from "../../support/watch-stream.ts";

const skip = skipReason();
const three = () => Array.from({ length: 3 }, () => underTest());
const KEY = Buffer.from("watched");

/** Mod revisions in the order of their arrival. */
function revisions(stream: WatchStream): number[] {
  return stream.answers
    .flatMap(eventsOf)
    .map((event) => Number((event["kv"] as Message)["mod_revision"]));
}

async function watching(
  member: ClusterMember,
  request: Message,
  fields?: Record<string, string>,
): Promise<WatchStream> {
  const stream = member.client.watch(fields);
  stream.create({ key: KEY, ...request });
  await stream.count(1);
  return stream;
}

/** Puts `count` values, one after the other. */
async function putAll(member: ClusterMember, count: number): Promise<void> {
  for (let i = 0; i < count; i++) await member.client.put(KEY, `value ${i}`);
}

async function revisionOf({ client }: ClusterMember): Promise<number> {
  const { header } = await client.call("Status", {});
  return Number((header as Message)["revision"]);
}

/**
 * Checks the revision, because etcd reports the applied index of a snapshot only after the next
 * entry, which may never be written.
 */
async function reaches(member: ClusterMember, revision: number): Promise<void> {
  await until(async () => (await revisionOf(member)) >= revision);
}

test("watchers on every member receive every put, whichever member leads", { skip }, async (t) => {
  const testServers = TestServers.for(t);
  const cluster = await Cluster.start(testServers, three());
  const leader = await cluster.leader();
  const streams = await Promise.all(cluster.members.map(async (member) => watching(member, {})));
  await putAll(leader, 50);
  await cluster.moveLeader(cluster.others(leader)[0]!);
  await putAll(leader, 50);
  for (const stream of streams) {
    await stream.events(100);
    assert.deepEqual(
      revisions(stream),
      Array.from({ length: 100 }, (_, i) => i + 2),
    );
    stream.close();
  }
});

test(
  "a watcher continues after a snapshot has replaced its member's store, and misses no event",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    const flags = ["--experimental-snapshot-catchup-entries", "10"];
    const cluster = await Cluster.start(testServers, three(), { snapshotCount: 100, flags });
    const leader = await cluster.leader();
    const [paused] = cluster.others(leader) as [ClusterMember];
    await putAll(leader, 10);
    // A follower that has not caught up would send these puts too.
    await reaches(paused, await revisionOf(leader));
    const streams = [
      await watching(paused, {}),
      await watching(paused, { prev_kv: true, start_revision: 5 }),
      await watching(paused, { start_revision: 12 + 500 }),
    ];
    await putAll(leader, 5);
    await streams[0]!.events(5);
    // It receives no messages, and its connections stay open.
    process.kill(paused.server.pid, "SIGSTOP");
    try {
      await putAll(leader, 600);
      await leader.client.call("Compact", { revision: 10, physical: true });
    } finally {
      process.kill(paused.server.pid, "SIGCONT");
    }
    await reaches(paused, await revisionOf(leader));
    await putAll(leader, 5);
    const expected = (from: number): number[] =>
      Array.from({ length: 622 - from }, (_, i) => from + i);
    for (const [i, from] of [12, 5, 512].entries()) {
      await streams[i]!.events(622 - from);
      assert.deepEqual(revisions(streams[i]!), expected(from));
      assert.equal(countEvents(streams[i]!.answers), 622 - from);
    }
    const installed = paused.server.log.filter((line) => line.includes('"applied snapshot"'));
    if (paused.binary.family === "walnut") {
      assert.ok(installed.length > 0, "the member received a snapshot");
    }
    for (const stream of streams) stream.close();
  },
);

test(
  "a stream that requires a leader is canceled when there is none for some time; others stay open",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    const cluster = await Cluster.start(testServers, three());
    const leader = await cluster.leader();
    const [left, other] = cluster.others(leader) as [ClusterMember, ClusterMember];
    const requiringLeader = await watching(left, {}, { hasleader: "true" });
    const patient = await watching(left, {});
    await leader.kill();
    await other.kill();
    assert.equal(await requiringLeader.end(), "14 etcdserver: no leader");
    assert.equal(patient.ended, undefined);
    const late = left.client.watch({ hasleader: "true" });
    assert.equal(await late.end(), "14 etcdserver: no leader");
    await cluster.restart(leader);
    await cluster.restart(other);
    await cluster.leader();
    await left.client.put(KEY, "again");
    await patient.events(1);
    patient.close();
  },
);
