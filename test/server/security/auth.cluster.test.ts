/**
 * Authentication in a cluster of etcd and Walnut: tokens, permissions and users are the same on
 * every member.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { AuthAdmin } from "../../support/auth.ts";
import { etcd, skipReason, underTest } from "../../support/binaries.ts";
import { Cluster, type ClusterMember } from "../../support/cluster.ts";
import { decode, encode, type Message, type MessageName } from "../../support/messages.ts";
import { TestServers } from "../../support/servers.ts";

const DENIED = "7 etcdserver: permission denied";

async function resultOf(
  { client }: ClusterMember,
  call: "Range" | "Put",
  message: Message,
  token: string | undefined,
): Promise<string> {
  const request = encode(`${call}Request` satisfies MessageName, message);
  const answer = await client.send(`/etcdserverpb.KV/${call}`, request, undefined, token);
  return answer.kind === "error" ? `${answer.code} ${answer.text}` : "ok";
}

const key = (text: string): Message => ({ key: Buffer.from(text) });
const pair = (text: string): Message => ({ key: Buffer.from(text), value: Buffer.from("v") });

/** The hash of a member's store, requested as root. */
async function hashOf(
  { client }: ClusterMember,
  token: string,
  revision: number,
): Promise<unknown> {
  const path = "/etcdserverpb.Maintenance/HashKV";
  const answer = await client.send(path, encode("HashKVRequest", { revision }), undefined, token);
  assert.ok(answer.kind === "response", `${path}: ${JSON.stringify(answer)}`);
  return decode("HashKVResponse", answer.bytes)["hash"];
}

/**
 * etcd waits for one log entry too few, so it may not accept a token from another member for a
 * moment.
 */
async function waitForToken(member: ClusterMember, token: string): Promise<void> {
  for (let tries = 0; tries < 1_000; tries++) {
    if (
      (await resultOf(member, "Range", key("a/1"), token)) !== "16 etcdserver: invalid auth token"
    ) {
      return;
    }
  }
  assert.fail(`${member.describe} does not accept the token`);
}

test(
  "tokens from either kind of member are valid on all members immediately, with the same permissions",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const flags = ["--experimental-snapshot-catchup-entries", "10"];
    const cluster = await Cluster.start(testServers, [etcd("newest"), underTest(), underTest()], {
      snapshotCount: 100,
      flags,
    });
    const { members } = cluster;
    const [real, ours, down] = members as [ClusterMember, ClusterMember, ClusterMember];
    await cluster.moveLeader(real); // so that stopping another member causes no election
    const admin = new AuthAdmin(real.client);
    await admin.addRole("role", "readwrite", "a/", "a0");
    await admin.addUser("alice", "alice", ["role"]);
    await admin.enable("secret");

    for (const issuer of members) {
      const token = await new AuthAdmin(issuer.client).login("alice", "alice");
      for (const member of members) {
        if (member.binary.family === "etcd") await waitForToken(member, token);
        const results = [
          await resultOf(member, "Range", key("a/1"), token),
          await resultOf(member, "Put", pair("a/1"), token),
          await resultOf(member, "Range", key("b"), token),
          await resultOf(member, "Put", pair("b"), token),
          await resultOf(member, "Put", pair("a/1"), undefined),
        ];
        assert.deepEqual(
          results,
          ["ok", "ok", DENIED, DENIED, "3 etcdserver: user name is empty"],
          `a token from ${issuer.describe} on ${member.describe}`,
        );
      }
    }

    // Users that Walnut adds exist on etcd, and a member that was down receives all changes with a
    // snapshot.
    await down.kill();
    const walnutAdmin = new AuthAdmin(ours.client);
    await walnutAdmin.loginAsRoot("secret");
    await walnutAdmin.addRole("other", "read", "b", "c");
    await walnutAdmin.addUser("bob", "bob", ["other"]);
    await walnutAdmin.call("UserRevokeRole", { user: "alice", role: "role" });
    const root = await admin.login("root", "secret");
    for (let i = 0; i < 300; i++) {
      assert.equal(await resultOf(real, "Put", pair(`a/${i}`), root), "ok");
    }
    await cluster.restart(down);
    for (const member of members) {
      const logins = new AuthAdmin(member.client);
      const [alice, bob] = [await logins.login("alice", "alice"), await logins.login("bob", "bob")];
      const results = [
        await resultOf(member, "Range", key("a/1"), alice),
        await resultOf(member, "Range", key("b"), bob),
        await resultOf(member, "Put", pair("b"), bob),
      ];
      assert.deepEqual(results, [DENIED, "ok", DENIED], member.describe);
    }
    const token = await admin.login("root", "secret");
    const revision = 100;
    const hashes = await Promise.all(members.map((member) => hashOf(member, token, revision)));
    assert.equal(new Set(hashes).size, 1, String(hashes));
    const installed = down.server.log.some((line) => line.includes("applied snapshot"));
    t.diagnostic(
      `the member that was down ${installed ? "received a snapshot" : "caught up with log entries"}`,
    );
    assert.ok(installed, "the member must receive a snapshot");
  },
);
