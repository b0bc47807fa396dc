/**
 * Data directories and snapshots pass between Walnut and real etcd, and keep their version. Walnut
 * runs without `--emulate`.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { copyFileSync, readdirSync, rmSync } from "node:fs";
import { request, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import test from "node:test";
import { ETCD_VERSIONS, type EtcdVersion, SERVERS } from "../../src/base/versions/server.ts";
import { asBytes } from "../support/client.ts";
import { Cluster, type ClusterMember } from "../support/cluster.ts";
import { decode } from "../support/messages.ts";
import {
  type MemberConfig,
  peerUrl,
  restoreFlags,
  type Server,
  TestServers,
} from "../support/servers.ts";
import { run } from "../support/tools.ts";
import { versionReached, versionsOf } from "../support/versions.ts";
import { withShortLog } from "../server/cluster/members.ts";
import { realEtcd, walnutAs } from "../server/cluster/programs.ts";

const walnut = walnutAs(undefined);
/** A member that is alone waits for its first election. */
const QUICK = { flags: ["--heartbeat-interval=20", "--election-timeout=200"] };

async function output(...[command, ...args]: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await run(command!, args);
  assert.equal(code, 0, stderr);
  return stdout;
}

async function assertActsAs(version: EtcdVersion, server: Server): Promise<void> {
  await versionReached([server], version);
  assert.equal((await versionsOf(server)).etcdserver, SERVERS[version].release);
}

/**
 * Puts, a delete, a lease and a compaction. The lease has no key: `etcdutl hashkv` of 3.6.14 panics
 * on one.
 */
async function write({ client }: Server, turn: number): Promise<void> {
  for (let i = 0; i < 30; i++) await client.put(`key/${i % 20}`, `turn ${turn}`);
  const revision = await client.put(`turn/${turn}`, "");
  await client.call("DeleteRange", { key: asBytes(`key/${turn}`) });
  await client.call("LeaseGrant", { ID: turn + 1, TTL: 3600 });
  await client.call("Compact", { revision, physical: true });
}

/** The answer to another member's request for HashKV. */
async function hashForPeers(config: MemberConfig): Promise<string> {
  const asking = request(`${peerUrl(config)}/members/hashkv`, {
    headers: { "content-length": 2 },
    agent: false,
  }).end("{}");
  const [response] = (await once(asking, "response")) as [IncomingMessage];
  return text(response);
}

/**
 * HashKV for clients and for members, and the hash of all buckets, whose response has it in the
 * same field.
 */
async function hashesOf({ client, memberConfig }: Server): Promise<unknown> {
  const answer = await client.send("/etcdserverpb.Maintenance/Hash", new Uint8Array(0));
  assert.ok(answer.kind === "response");
  return [
    await client.hashKV(),
    await hashForPeers(memberConfig),
    decode("HashKVResponse", answer.bytes)["hash"],
  ];
}

for (const version of ["3.6", "3.7"] as const) {
  test(`a directory passes from etcd ${version} to Walnut and back with equal hashes, and etcdutl reads it`, async (t) => {
    const testServers = TestServers.for(t);
    const config = await testServers.memberConfig();
    const etcd = realEtcd(version);
    const copy = join(testServers.folder, "copy.db");
    let before: unknown;
    for (const [turn, binary] of [etcd, walnut, etcd, walnut, etcd, walnut].entries()) {
      const server = await testServers.start(binary, config, { ...QUICK, snapshotCount: 50 });
      await assertActsAs(version, server);
      if (turn > 0) {
        assert.deepEqual(await hashesOf(server), before, `${binary.name} in turn ${turn}`);
      }
      await write(server, turn);
      before = await hashesOf(server);
      const { hash, revision } = await server.client.hashKV();
      if (turn === 2 || turn === 3) {
        await server.kill();
        continue;
      }
      await server.stop();
      copyFileSync(join(config.dataDir, "member", "snap", "db"), copy); // hashkv changes the file
      const status = JSON.parse(
        await output(etcd.etcdutl, "snapshot", "status", copy, "-w", "json"),
      ) as Record<string, unknown>;
      assert.deepEqual([status["revision"], status["version"]], [revision, `${version}.0`]);
      assert.match(
        await output(etcd.etcdutl, "hashkv", copy),
        new RegExp(`^${hash}, ${revision}, `),
      );
    }
  });
}

test("without .snap files, a member of 3.7 whose log begins at a snapshot starts as Walnut and as etcd", async (t) => {
  const etcd = withShortLog(realEtcd("3.7"), 20);
  const cluster = await Cluster.start(TestServers.for(t), [etcd, etcd, etcd]);
  await versionReached(cluster.members, "3.7");
  const leader = await cluster.leader();
  const [member] = cluster.others(leader) as [ClusterMember];
  const { dataDir } = member.memberConfig;
  await member.stop();
  for (let i = 0; i < 250; i++) await leader.client.put(`key/${i}`, "");
  await cluster.restart(member);
  for (const binary of [walnut, etcd]) {
    await member.client.put("through", member.binary.name);
    await member.stop();
    const folder = join(dataDir, "member", "snap");
    for (const name of readdirSync(folder)) if (name.endsWith(".snap")) rmSync(join(folder, name));
    const report = JSON.parse(
      await output(...walnut.command, "doctor", dataDir, "--json"),
    ) as Record<string, unknown>;
    assert.deepEqual(
      [report["snapshots"], report["starts"], report["verdict"]],
      [[], true, "healthy"],
    );
    await cluster.restart(member, binary);
    if (binary === walnut) {
      assert.ok(member.server.log.some((line) => line.includes("reading the members from db")));
    }
    await cluster.moveLeader(member);
    await assertActsAs("3.7", member.server);
    await cluster.sameContents(member.describe);
  }
});

/** A snapshot of real etcd with one key. */
async function snapshotOf(version: EtcdVersion, testServers: TestServers): Promise<string> {
  const etcd = realEtcd(version);
  const server = await testServers.start(etcd, await testServers.memberConfig(), QUICK);
  await versionReached([server], version);
  await server.client.put("saved", version);
  const path = join(testServers.folder, "saved.db");
  await output(etcd.etcdctl, `--endpoints=${server.address}`, "snapshot", "save", path);
  await server.stop();
  return path;
}

for (const version of ETCD_VERSIONS) {
  test(`a snapshot of ${version} comes back as ${version}, whichever program restores it`, async (t) => {
    const testServers = TestServers.for(t);
    const snapshot = await snapshotOf(version, testServers);
    for (const tool of [walnut.command, ...ETCD_VERSIONS.map((each) => [realEtcd(each).etcdutl])]) {
      const config = await testServers.memberConfig();
      await output(
        ...tool,
        "snapshot",
        "restore",
        snapshot,
        "--bump-revision=0",
        ...restoreFlags(config),
      );
      for (const binary of [walnut, realEtcd(version)]) {
        const server = await testServers.start(binary, config, QUICK);
        await assertActsAs(version, server);
        assert.equal(await server.client.revision(), 2);
        await server.stop();
      }
    }
  });

  test(`a restored cluster of ${version} keeps its version while a member is missing`, async (t) => {
    const testServers = TestServers.for(t);
    const snapshot = await snapshotOf(version, testServers);
    const configs = await testServers.threeMemberConfigs();
    for (const config of configs) {
      await output(
        realEtcd(version).etcdutl,
        "snapshot",
        "restore",
        snapshot,
        ...restoreFlags(config, configs),
      );
    }
    const [first, second, late] = configs as [MemberConfig, MemberConfig, MemberConfig];
    // With its short timeout, etcd is elected. As 3.6 or 3.7 it writes no version to the log, and
    // as 3.5 it writes 3.0.
    const [real, restarted] = await Promise.all([
      testServers.start(realEtcd(version), first, QUICK),
      testServers.start(walnut, second, { flags: ["--election-timeout=5000"] }),
    ]);
    await versionReached([restarted], version === "3.5" ? "3.0" : version);
    await Promise.all([restarted.stop(), real.stop()]);
    const servers = await Promise.all(
      [first, second, late].map((config) => testServers.start(walnut, config)),
    );
    for (const server of servers) await assertActsAs(version, server);
  });
}

for (const version of ETCD_VERSIONS) {
  test(`Walnut joins a cluster of etcd ${version} in its version, and etcd joins Walnut`, async (t) => {
    const etcd = realEtcd(version);
    const cluster = await Cluster.start(TestServers.for(t), [etcd], {
      flags: ["--strict-reconfig-check=false"],
    });
    await versionReached(cluster.members, version);
    const [first] = cluster.members as [ClusterMember];
    await first.client.put("before", "");
    const joined = await cluster.add(walnut);
    await cluster.moveLeader(joined);
    await cluster.add(etcd);
    for (const { server } of cluster.members) await assertActsAs(version, server);
    await cluster.sameContents("after both have joined");
  });
}
