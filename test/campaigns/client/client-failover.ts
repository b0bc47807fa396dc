/**
 * Fails the member that clients use, in a cluster of processes, and prints how long they took to
 * continue on another.
 *
 *     npm run campaign -- client-failover [--server under-test|3.4|3.5.30] [--only PART-OF-A-TITLE]
 *
 * During each fault, `Etcd`, `walnut/etcd3` and the command must read and write, watches must
 * deliver, a lease must be renewed, and no put may be executed twice. A hung disk needs `strace`.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs, promisify } from "node:util";
import { until } from "../../../src/base/test-support/until.ts";
import { Etcd3 } from "../../../src/client/etcd3/exports.ts";
import { Etcd, EtcdError } from "../../../src/client/exports.ts";
import { older } from "../../server/cluster/versions.ts";
import { serverNamed, type ServerBinary, walnut } from "../../support/binaries.ts";
import { Cluster, type ClusterMember, eventually } from "../../support/cluster.ts";
import { whileDiskHangs } from "../../support/hung-disk.ts";
import { TestServers } from "../../support/servers.ts";

type Fault = (member: ClusterMember, check: () => Promise<void>, cluster: Cluster) => Promise<void>;

const TTL_SECONDS = 10;
/** The member of a new client cannot be set, so clients are made until one has the right one. */
const CLIENTS_MAX = 50;

const FAULTS: Readonly<Record<string, Fault>> = {
  "is suspended": async ({ server }, check) => {
    process.kill(server.pid, "SIGSTOP");
    await check().finally(() => process.kill(server.pid, "SIGCONT"));
  },
  "has a hung disk": (member, check) => whileDiskHangs(member, () => sleep(1_000).then(check)),
  "is stopping": async (member, check) => {
    await Promise.all([member.stop(), check()]);
  },
  "is killed": (member, check) => member.kill().then(check),
  "is removed": async (member, check, cluster) => {
    const [{ client }] = cluster.others(member) as [ClusterMember];
    await eventually("the removal to be accepted", 60_000, () =>
      client.call("MemberRemove", { ID: member.id }),
    );
    await check();
  },
};

async function clientAt<Client extends { close(): unknown }>(
  { id }: ClusterMember,
  open: () => Client,
  memberOf: (client: Client) => Promise<bigint>,
): Promise<Client> {
  for (let count = 0; count < CLIENTS_MAX; count++) {
    const client = open();
    if ((await memberOf(client)) === id) return client;
    await client.close();
  }
  throw new Error(`none of ${CLIENTS_MAX} clients has chosen the member that is to fail`);
}

/** Puts new keys until one succeeds. @returns how many had an unknown outcome */
async function putOne(etcd: Etcd): Promise<number> {
  for (let uncertain = 0; ; uncertain++) {
    try {
      await etcd.put(`key/${uncertain}`, "");
      return uncertain;
    } catch (error) {
      if (!(error instanceof EtcdError) || error.code !== "WRITE_UNCERTAIN" || uncertain === 2) {
        throw error;
      }
    }
  }
}

async function run(
  testServers: TestServers,
  binary: ServerBinary,
  role: string,
  fault: Fault,
): Promise<string> {
  const cluster = await Cluster.start(testServers, [binary, binary, binary]);
  const leader = await cluster.leader();
  const victim = role === "leader" ? leader : cluster.others(leader)[0]!;
  const hosts = [victim, ...cluster.others(victim)].map(({ address }) => address);
  await using etcd = await clientAt(
    victim,
    () => new Etcd(hosts),
    async ({ client }) => (await client.memberList(false)).header!.memberId,
  );
  const etcd3 = await clientAt(
    victim,
    () => new Etcd3({ hosts }),
    async (client) => BigInt((await client.get("key").exec()).header.member_id),
  );
  const seen = new Set<string>();
  await etcd.watch({ prefix: "key/" }, () => void seen.add("watch"));
  (await etcd3.watch().prefix("key/").create()).on("put", () => seen.add("etcd3 watch"));
  const lease = await etcd.lease({ ttlSeconds: TTL_SECONDS });
  const lease3 = etcd3.lease(TTL_SECONDS).on("lost", () => seen.add("etcd3 lost"));
  await lease3.grant();

  const notes: string[] = [];
  const check = async (): Promise<void> => {
    const start = performance.now();
    const timed = async <Result>(name: string, work: PromiseLike<Result>): Promise<Result> => {
      const result = await work;
      notes.push(`${name} ${Math.round(performance.now() - start)} ms`);
      return result;
    };
    const [uncertain] = await Promise.all([
      timed("put", putOne(etcd)),
      timed("get", etcd.get("key")),
      timed("etcd3 get", etcd3.get("key")),
      timed(
        "watches",
        until(() => seen.has("watch") && seen.has("etcd3 watch")),
      ),
    ]);
    notes.push(`${uncertain} uncertain`);
    const [file, ...args] = walnut().command as [string, ...string[]];
    const { stdout } = await promisify(execFile)(file, [
      ...args,
      "put",
      "a",
      "1",
      `--endpoints=${hosts.join(",")}`,
    ]);
    assert.equal(stdout, "OK\n");
    await sleep(start + (TTL_SECONDS + 1) * 1000 - performance.now());
    assert.ok(!lease.signal.aborted && !seen.has("etcd3 lost"), "a lease was lost");
    for await (const { key, version } of etcd.entries({ prefix: "key/" })) {
      assert.equal(version, 1, `${key} was put twice`);
    }
  };
  await fault(victim, check, cluster).finally(() => etcd3.close());
  return notes.join(", ");
}

const { values } = parseArgs({
  options: {
    server: { type: "string", default: "under-test" },
    only: { type: "string", default: "" },
  },
});
const binary = values.server === "3.4" ? older() : serverNamed(values.server);
for (const role of ["follower", "leader"]) {
  for (const [name, fault] of Object.entries(FAULTS)) {
    const title = `the ${role} ${name}`;
    if (!title.includes(values.only)) continue;
    console.log(
      `${title}: ${await TestServers.with((testServers) => run(testServers, binary, role, fault))}`,
    );
  }
}
