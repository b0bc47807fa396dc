/**
 * Tests which membership changes a cluster accepts while some members are down, on real etcd 3.5.30
 * and on the server under test. `WALNUT_MEMBERS=7` starts with 7 voters instead of 5.
 */
import test from "node:test";
import { reference, skipReason, underTest, type ServerBinary } from "../../support/binaries.ts";
import { CallError, idOf } from "../../support/client.ts";
import { all, Cluster, type ClusterMember, eventually } from "../../support/cluster.ts";
import type { Message } from "../../support/messages.ts";
import { freePort } from "../../support/ports.ts";
import { TestServers } from "../../support/servers.ts";

const WITHIN_MS = 60_000;
const UNHEALTHY = "etcdserver: unhealthy cluster";

/** Maximum number of members that may be down when a member is added, by the number of voters. */
const DOWN_MAX_TO_ADD: Readonly<Record<number, number>> = { 3: 0, 4: 1, 5: 1, 6: 2, 7: 2 };

/**
 * Requests the addition of a member that never starts, and removes it again, until the result is
 * the expected one.
 */
async function expectResult(
  leader: ClusterMember,
  isLearner: boolean,
  expected: string,
  where: string,
): Promise<void> {
  await eventually(`${where}: ${expected}`, WITHIN_MS, async () => {
    const peerURLs = [`http://127.0.0.1:${await freePort()}`];
    const found = await change(leader, "MemberAdd", { peerURLs, isLearner });
    if (typeof found !== "string") {
      const { ID } = found["member"] as Message;
      await remove(leader, idOf(ID));
    }
    const result = typeof found === "string" ? found : "accepted";
    return result === expected ? true : `the result is: ${result}`;
  });
}

/** Returns the response to a change, or the error text. */
async function change(
  { client, binary }: ClusterMember,
  method: "MemberAdd" | "MemberRemove",
  request: Message,
): Promise<Message | string> {
  // etcd drops a change that immediately follows another one, without a response. A request for the
  // alarms goes through the log between them.
  if (binary.family === "etcd") await client.call("Alarm", {});
  try {
    return await client.call(method, request, WITHIN_MS);
  } catch (error) {
    if (error instanceof CallError) return error.message.replace(/^\w+: code \d+: /, "");
    throw error;
  }
}

/** Waits until the cluster allows the removal. */
async function remove(leader: ClusterMember, id: bigint): Promise<void> {
  await eventually("a member that is down to be removed", WITHIN_MS, async () => {
    const found = await change(leader, "MemberRemove", { ID: id });
    return typeof found !== "string" || found === "etcdserver: member not found" ? true : found;
  });
}

async function testChanges(
  testServers: TestServers,
  binary: ServerBinary,
  size: number,
): Promise<void> {
  const cluster = await Cluster.start(
    testServers,
    Array.from({ length: size }, () => binary),
  );
  const leader = await cluster.leader();
  const down: ClusterMember[] = [];
  for (let voters = size; voters >= 3; voters--) {
    for (;;) {
      const where = `${binary.name}, ${down.length} of ${voters} members down`;
      const expected = down.length <= DOWN_MAX_TO_ADD[voters]! ? "accepted" : UNHEALTHY;
      // The learner first: a voter that is accepted before the leader has noticed who is down would
      // cost the cluster its quorum.
      await expectResult(leader, true, expected, `${where}, a learner is added`);
      await expectResult(leader, false, expected, `${where}, a voter is added`);
      if (voters - down.length - 1 <= voters / 2) break;
      const next = cluster.others(leader)[0]!;
      await next.kill();
      down.push(next);
    }
    const removed = down.pop();
    if (removed !== undefined) await remove(leader, removed.id);
  }
  await all(cluster.running.map(async (member) => member.kill()));
}

const size = Number(process.env["WALNUT_MEMBERS"] ?? 5);

test(
  "a member can be added while the running members and the new one are a quorum, as with etcd",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    for (const binary of [reference(), underTest()]) await testChanges(testServers, binary, size);
  },
);
