/** Quotas of prefixes, through each way in which a write reaches a member. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { until } from "../../../src/base/test-support/until.ts";
import { Walnut } from "../../../src/embedding/exports.ts";
import { asReference, reference, skipReason, walnut } from "../../support/binaries.ts";
import { asBytes } from "../../support/client.ts";
import { Cluster, type ClusterMember } from "../../support/cluster.ts";
import { runWalnut } from "../../support/recovered.ts";
import { SecureSite } from "../../support/secure-site.ts";
import { type Server, TestServers } from "../../support/servers.ts";

const FULL = /walnut: prefix quota exceeded: \\?"\/apps\/shop\/\\?" may hold 1\.0 kB; delete keys/;
const FAILED_PRECONDITION = 9;
const UNKNOWN = 2;
/** With this value, the key fills its prefix. */
const [KEY, VALUE] = ["/apps/shop/a", "x".repeat(924)];

function quotaFile({ folder }: TestServers): string {
  writeFileSync(join(folder, "quotas"), "# each application\n/apps/*/=1kB\n");
  return join(folder, "quotas");
}

async function fullServer(servers: TestServers): Promise<Server> {
  const flags = ["--prefix-quota-file", quotaFile(servers)];
  const server = await servers.start(walnut(), await servers.memberConfig(), { flags });
  await server.client.put(KEY, VALUE);
  return server;
}

const page = async ({ address }: Server, path: string): Promise<string> =>
  (await fetch(`http://${address}${path}`)).text();

test("puts, transactions, locks, elections and the gateway are rejected; the tools show the use", async (t) => {
  const server = await fullServer(TestServers.for(t));
  const { client, address } = server;
  const put = { request_put: { key: asBytes("/apps/shop/b") } };
  const rejection = { code: FAILED_PRECONDITION, message: FULL };
  await assert.rejects(client.put("/apps/shop/b", ""), rejection);
  await assert.rejects(client.call("Txn", { success: [put] }), rejection);
  await assert.rejects(
    client.call("Txn", { failure: [{ request_txn: { success: [put] } }] }),
    rejection,
  );
  const name = btoa("/apps/shop/b");
  const posts = { "kv/put": { key: name }, "lock/lock": { name }, "election/campaign": { name } };
  for (const [path, body] of Object.entries(posts)) {
    const response = await fetch(`http://${address}/v3/${path}`, {
      method: "POST",
      body: JSON.stringify(body),
    });
    const { code, message } = (await response.json()) as { code: number; message: string };
    assert.match(message, FULL, path);
    assert.equal(code, path === "kv/put" ? FAILED_PRECONDITION : UNKNOWN, path);
  }
  await client.call("Txn", {
    success: [{ request_put: { key: asBytes(KEY), value: asBytes(VALUE) } }],
  });
  await client.put("/apps/mail/a", "x");
  const counted = await runWalnut(
    ..."get --prefix /apps/shop/ --count-only -w fields --endpoints".split(" "),
    address,
  );
  assert.match(counted.stdout, /"Count" : 1\n/);

  const metrics = await page(server, "/metrics");
  assert.deepEqual(metrics.match(/^walnut_prefix_quota.*/gm), [
    'walnut_prefix_quota_limit_bytes{line="2"} 1000',
    'walnut_prefix_quota_rejected_total{line="2"} 6',
    'walnut_prefix_quota_used_bytes{line="2"} 1000',
  ]);
  assert.doesNotMatch(metrics, /apps/);
  assert.match(
    (await runWalnut("sizes", "--endpoints", address)).stdout,
    /1\.0 kB +1\.0 kB +100 % +\/apps\/shop\//,
  );
  assert.match(
    (await runWalnut("doctor", "--endpoints", address)).stdout,
    /\/apps\/shop\/ has 1\.0 kB of 1\.0 kB/,
  );
});

test("only a caller who may write to a prefix learns that it is full, and only root sees the use", async (t) => {
  const server = await fullServer(TestServers.for(t));
  const command = (...words: string[]) => runWalnut(...words, "--endpoints", server.address);
  for (const line of [
    "user add root:root",
    "user grant-role root root",
    "user add mail:mail",
    "auth enable",
  ]) {
    assert.equal((await command(...line.split(" "))).code, 0, line);
  }
  assert.match(
    (await command("put", "/apps/shop/b", "x", "--user=mail:mail")).stderr,
    /permission denied/,
  );
  assert.match((await command("put", "/apps/shop/b", "x", "--user=root:root")).stderr, FULL);
  await until(
    () => server.log.some((line) => /exceed a prefix quota.*"user-name":"root"/.test(line)),
    "the log line",
  );
  assert.doesNotMatch(await page(server, "/walnut/quotas"), /apps/);
  assert.match((await command("sizes", "--user=root:root")).stdout, /100 % +\/apps\/shop\/\n/);
});

test("a member without the quota lets writes pass, and all members keep the same data", async (t) => {
  const servers = TestServers.for(t);
  const flags = ["--prefix-quota-file", quotaFile(servers), "--snapshot-catchup-entries=1"];
  const cluster = await Cluster.start(servers, [walnut(), walnut(), walnut()], {
    snapshotCount: 10,
    placement: ({ name }) => Promise.resolve({ flags: name === "m1" ? flags : flags.slice(2) }),
  });
  const [limited, other] = cluster.members as [ClusterMember, ClusterMember];
  await limited.client.put("/apps/shop/old", "x");
  await limited.stop();
  await other.client.call("DeleteRange", { key: asBytes("/apps/shop/old") });
  for (let i = 10; i < 50; i++) await other.client.put(`/apps/shop/${i}`, "x".repeat(23));
  await cluster.restart(limited);
  await cluster.caughtUp(limited);
  assert.ok(limited.server.log.some((line) => line.includes("applying snapshot")));
  assert.match(
    await page(limited.server, "/walnut/quotas"),
    /"prefix":"\/apps\/shop\/","line":2,"usedBytes":4000/,
  );
  await assert.rejects(limited.client.put(KEY, ""), FULL);
  await other.client.call("DeleteRange", { key: asBytes("/apps/"), range_end: asBytes("/apps0") });
  await limited.client.put(KEY, VALUE);
  await cluster.sameHash("with different quotas");
});

test("writes through etcd are counted, but not rejected", { skip: skipReason() }, async (t) => {
  const servers = TestServers.for(t);
  const flags = ["--prefix-quota-file", quotaFile(servers)];
  const cluster = await Cluster.start(servers, [asReference(walnut()), reference()], {
    placement: ({ name }) => Promise.resolve({ flags: name === "m1" ? flags : [] }),
  });
  const [limited, etcd] = cluster.members as [ClusterMember, ClusterMember];
  for (const key of [KEY, "/apps/shop/b"]) await etcd.client.put(key, VALUE);
  await cluster.caughtUp(limited);
  assert.match(await page(limited.server, "/walnut/quotas"), /"usedBytes":2000/);
  await assert.rejects(limited.client.put("/apps/shop/c", ""), FULL);
});

test("leases are not limited, and sizes shows their share", async (t) => {
  const { client, address } = await fullServer(TestServers.for(t));
  const kilobytes = async (): Promise<number> =>
    Number(
      /([\d.]+) kB .* leases, users, members and other tables/.exec(
        (await runWalnut("sizes", "--endpoints", address)).stdout,
      )?.[1],
    );
  const before = await kilobytes();
  await Promise.all(Array.from({ length: 1000 }, () => client.call("LeaseGrant", { TTL: 3600 })));
  assert.ok(
    (await kilobytes()) > before + 24,
    "each lease has a key of 8 bytes and a header of 16",
  );
});

test("the file `quotas` of a cluster directory applies", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  writeFileSync(site.path("m1/prod/quotas"), "/apps/*/=1kB\n");
  await site.start("m1");
  await site.fails(`walnut put ${KEY} ${VALUE}x --cluster-dir prod`, FULL);
});

test("an embedded member has quotas too", async (t) => {
  const servers = TestServers.for(t);
  await using member = await Walnut.start({
    dataDir: join(servers.folder, "data"),
    member: { prefixQuotaFile: quotaFile(servers) },
  });
  await member.client.put(KEY, VALUE);
  await assert.rejects(member.client.put(`${KEY}2`, ""), FULL);
});
