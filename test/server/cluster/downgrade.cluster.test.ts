/**
 * A downgrade in a cluster of etcd and Walnut: every member accepts the requests, all report the
 * state, and none exits.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { asReference, etcd, skipReason, underTest } from "../../support/binaries.ts";
import { Cluster, type ClusterMember, versionDecided } from "../../support/cluster.ts";
import { METHODS } from "../../support/client.ts";
import { encode, type Message } from "../../support/messages.ts";
import { getFromPeerPort, TestServers } from "../../support/servers.ts";

const [VALIDATE, ENABLE, CANCEL] = [0, 1, 2];

const { path, request } = METHODS.Downgrade;

/** etcd 3.5 responds with a timeout to requests that it has applied. */
const DONE = new Set(["answered", "14 etcdserver: request timed out"]);
const RUNNING = "9 etcdserver: cluster has a downgrade job in progress";

async function downgrade({ client }: ClusterMember, message: Message): Promise<string> {
  const answer = await client.send(path, encode(request, message));
  return answer.kind === "error" ? `${answer.code} ${answer.text}` : "answered";
}

test(
  "a downgrade that either kind of member starts is reported by all, until either kind cancels it",
  { skip: skipReason() },
  async (t) => {
    const cluster = await Cluster.start(TestServers.for(t), [
      etcd("newest"),
      asReference(underTest()),
      asReference(underTest()),
    ]);
    const [real, ours] = cluster.members as [ClusterMember, ClusterMember];
    for (const member of cluster.members) await versionDecided(member, "3.5.0");
    const expectAll = async (expected: string): Promise<void> => {
      for (const member of cluster.members) {
        const answer = await downgrade(member, { action: VALIDATE, version: "3.4" });
        assert.equal(answer, expected, member.describe);
        const peer = await getFromPeerPort(member.memberConfig, "/downgrade/enabled");
        assert.equal(peer, String(expected === RUNNING), member.describe);
      }
    };
    for (const [starter, canceler] of [
      [real, ours],
      [ours, real],
    ] as const) {
      await cluster.moveLeader(canceler);
      assert.ok(DONE.has(await downgrade(starter, { action: ENABLE, version: "3.4" })));
      await expectAll(RUNNING);
      await starter.client.put("a", starter.name);
      assert.ok(DONE.has(await downgrade(canceler, { action: CANCEL })));
      await expectAll("answered");
    }
    await cluster.settled();
    await cluster.sameHash("after two downgrades");
  },
);
