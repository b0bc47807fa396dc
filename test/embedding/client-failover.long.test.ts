/**
 * The clients and the commands with real members in memory: one that is cut off, and the errors of
 * a server.
 */
import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import test from "node:test";
import { Etcd3 } from "../../src/client/etcd3/exports.ts";
import { Etcd } from "../../src/client/exports.ts";
import { startCluster, startEtcd } from "../../src/testing/exports.ts";
import { CommandRunner } from "../support/command-runner.ts";

const PATIENT = { timeoutMs: 60_000 };

test("calls, watches, renewals and commands leave a member that is cut off from its peers", async (t) => {
  await using cluster = await startCluster();
  const runner = new CommandRunner(tmpdir());
  t.after(() => runner.close());
  await using etcd = await Etcd.connect(cluster.urls, PATIENT);
  const { header, members } = await etcd.client.memberList(false);
  const cut = cluster.members.find(
    ({ name }) => name === members.find(({ ID }) => ID === header!.memberId)!.name,
  )!;
  const urls = [cut.url, ...cluster.urls.filter((url) => url !== cut.url)];
  const etcd3 = new Etcd3({ hosts: urls });
  t.after(() => etcd3.close());
  await etcd3.get("key");
  const watch = (await etcd.watch("key"))[Symbol.asyncIterator]();
  const lease = await etcd.lease({ ttlSeconds: 600 });

  await cluster.partition(cut);
  await Promise.all([etcd.put("key", "1", { lease }), etcd3.put("other").value("2")]);
  assert.equal((await watch.next()).value?.value, "1");
  assert.equal((await etcd.entry("key"))?.version, 1);
  const flags = [`--endpoints=${urls.join(",")}`, "--command-timeout=60s"];
  const run = async (...args: string[]): Promise<string> => {
    const { stdout, stderr } = await runner.start([...args, ...flags]).ended;
    return stdout + stderr;
  };
  assert.equal(await run("put", "third", "3"), "OK\n");
  assert.equal(await run("get", "other"), "other\n2\n");
  assert.match(
    await run("lease", "keep-alive", "--once", lease.id.toString(16)),
    /keepalived with TTL\(600\)/,
  );
});

test("the faults of a test cluster do not count the client's probes", async () => {
  await using cluster = await startCluster();
  cluster.refuseCalls("Range", { times: 1, status: "permissionDenied", message: "denied" });
  await assert.rejects(cluster.client.get("key", PATIENT), { code: "PERMISSION_DENIED" });
});

test("a program can tell a full database, a missing lease and an oversized request apart", async () => {
  await using server = await startEtcd({ member: { quotaBytes: 1_000_000 } });
  await using etcd = new Etcd(server.url, PATIENT);
  const rejected = (reason: string): object => ({ code: "CALL_REJECTED", reason });
  await assert.rejects(etcd.put("key", "value", { lease: 1n }), rejected("LEASE_NOT_FOUND"));
  await assert.rejects(etcd.put("key", "x".repeat(3_000_000)), rejected("REQUEST_TOO_LARGE"));
  await assert.rejects(
    etcd.transaction().put("a", "1").put("a", "2").commit(),
    rejected("DUPLICATE_KEY"),
  );
  await assert.rejects(etcd.get("key", { revision: 99 }), rejected("FUTURE_REVISION"));
  await assert.rejects(etcd.users.rolesOf("nobody"), rejected("USER_NOT_FOUND"));
  await assert.rejects(etcd.put("key", "x".repeat(1_200_000)), {
    code: "WRITE_UNCERTAIN",
    reason: "DATABASE_FULL",
  });
  await assert.rejects(etcd.lease(), rejected("DATABASE_FULL"));
});
