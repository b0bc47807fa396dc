/** The backup of a member, from the package: in the command, and in a program. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import test from "node:test";
import { pathToFileURL } from "node:url";
import { until } from "../../src/base/test-support/until.ts";
import type * as source from "../../src/embedding/exports.ts";
import { AuthAdmin, authPath, authRequest, CHEAP_PASSWORDS } from "../support/auth.ts";
import { walnut } from "../support/binaries.ts";
import { metricsOf } from "../support/metrics-page.ts";
import { TestServers } from "../support/servers.ts";
import { run } from "../support/tools.ts";

const { Walnut } = createRequire(import.meta.url)("walnut") as typeof source;

function storeIn(folder: string): URL {
  mkdirSync(join(folder, "store"));
  return pathToFileURL(join(folder, "store"));
}

const metric = async (address: string, name: string): Promise<number | undefined> =>
  (await metricsOf(address)).series.get(`walnut_backup_${name}`);
const OFTEN = { everyMs: 100, withinMs: 120_000 };

test("a member with autopilot is killed and loses its directory, and comes back with keys, a lease and a user", async (t) => {
  const servers = TestServers.for(t);
  const url = storeIn(servers.folder).href;
  const config = await servers.memberConfig();
  const timing = ["--heartbeat-interval=20", "--election-timeout=200"];
  const options = {
    flags: [
      "--autopilot",
      `--backup-url=${url}`,
      "--backup-recipient=none",
      ...timing,
      ...CHEAP_PASSWORDS,
    ],
    readyWithinMs: 120_000,
  };
  const first = await servers.start(walnut(), config, options);
  await until(
    async () => (await metric(first.address, "timeline")) === 1,
    "the backup begins",
    OFTEN,
  );
  await first.client.call("LeaseGrant", { ID: 7, TTL: 3600 });
  await first.client.call("Put", { key: "leased", value: "v", lease: 7 });
  // The new log will not reach the token's entry.
  for (let i = 0; i < 50; i++) await first.client.put("key", "value");
  const admin = new AuthAdmin(first.client);
  await admin.enable("secret");
  const applied = (await metricsOf(first.address)).series.get(
    "etcd_server_proposals_applied_total",
  )!;
  await until(
    async () => (await metric(first.address, "last_index"))! >= applied,
    "all is uploaded",
    OFTEN,
  );
  await first.kill();
  rmSync(config.dataDir, { recursive: true });

  const second = await servers.start(walnut(), config, options);
  // The deadline is that of etcdctl, which is shorter than the server's request timeout.
  const stale = await second.client.send(
    authPath("UserList"),
    authRequest("UserList", {}),
    5000,
    admin.token,
  );
  assert.deepEqual(stale, { kind: "error", code: 16, text: "etcdserver: invalid auth token" });
  const [command, ...words] = walnut().command;
  const ask = async (...args: string[]): Promise<string> => {
    const flags = [
      `--endpoints=${second.address}`,
      "--user=root:secret",
      "--command-timeout=60s",
      "--dial-timeout=60s",
    ];
    return (await run(command!, [...words, ...args, ...flags])).stdout;
  };
  assert.match(await ask("lease", "timetolive", "7", "--keys"), /TTL\(3600s\).*\[leased\]/);
  await until(
    async () => (await metric(second.address, "timeline")) === 2,
    "the backup goes on",
    OFTEN,
  );
  const report = JSON.parse(await ask("doctor", "--json")) as {
    backup: { url: string }[];
    checks: { seen: string }[];
    findings: { code: string }[];
  };
  assert.equal(report.backup[0]?.url, url);
  assert.match(report.checks.at(-1)!.seen, /^last upload .* ago, no rehearsal yet$/);
  const codes = report.findings
    .map(({ code }) => code)
    .filter((code) => code.startsWith("backup-"));
  assert.deepEqual(codes, ["backup-not-encrypted", "backup-restored"]);
  const anonymous = await (await fetch(`http://${second.address}/walnut/backup`)).text();
  assert.match(anonymous, /"duty":"leader"/);
  assert.doesNotMatch(anonymous, /file:/);

  await second.kill();
  const third = await servers.start(walnut(), config, options);
  await until(
    async () => (await metric(third.address, "timeline")) === 2,
    "the backup goes on",
    OFTEN,
  );
  assert.match(
    await (await fetch(`http://${third.address}/walnut/backup`)).text(),
    /"restore":\{"at":\d+,"stateAt":\d+/,
  );
});

test("a member in a worker thread starts while its store is missing, and then uploads and rehearses", async (t) => {
  const { folder } = TestServers.for(t);
  const dataDir = join(folder, "data");
  const url = pathToFileURL(join(folder, "later/store"));
  await assert.rejects(Walnut.start({ dataDir, backup: { url, retentionMs: 0 } }), {
    code: "OPTIONS_INVALID",
  });
  await assert.rejects(Walnut.start({ dataDir, backup: { url: "gs://bucket" } }), {
    code: "BACKUP_SETTING_INVALID",
  });
  await assert.rejects(Walnut.start({ dataDir, backup: url as never }), {
    message: /has no key.*age-keygen/,
  });
  assert.ok(!existsSync(dataDir));
  await (await Walnut.start({ dataDir })).stop(); // an empty member needs its store

  await using member = await Walnut.start({
    dataDir,
    worker: true,
    listenClientUrls: "http://127.0.0.1:0",
    backup: { url, recipients: ["none"], rehearsalIntervalMs: 500 },
  });
  const address = new URL(member.clientUrls[0]!).host;
  await until(
    async () => (await metric(address, 'failing{task="log"}')) === 1,
    "the failure shows",
    OFTEN,
  );
  await member.client.put("key", "value");
  assert.ok((await metric(address, "lag_seconds"))! > 0);
  mkdirSync(url, { recursive: true });
  await until(
    async () => (await metric(address, 'rehearsal_outcome{outcome="restored"}')) === 1,
    "a rehearsal",
    OFTEN,
  );
});

test("a member whose peer port the system chooses continues its backup after a restart", async (t) => {
  const { folder } = TestServers.for(t);
  const options = {
    dataDir: join(folder, "data"),
    backup: { url: storeIn(folder), recipients: ["none"] },
    listenPeerUrls: ["http://127.0.0.1:0"],
  };
  for (let start = 0; start < 2; start++) {
    await using member = await Walnut.start({
      ...options,
      listenClientUrls: ["http://127.0.0.1:0"],
    });
    const address = new URL(member.clientUrls[0]!).host;
    await until(
      async () => (await metric(address, "timeline")) === 1,
      "the member writes the backup",
      OFTEN,
    );
  }
});
