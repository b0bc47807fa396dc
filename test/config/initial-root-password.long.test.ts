/** `--initial-root-password-file` on server processes. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { pathToFileURL } from "node:url";
import { until } from "../../src/base/test-support/until.ts";
import { runInProcess } from "../cli/command-lines.ts";
import { AuthAdmin, CHEAP_PASSWORDS } from "../support/auth.ts";
import { walnut } from "../support/binaries.ts";
import { all } from "../support/cluster.ts";
import { CommandRunner } from "../support/command-runner.ts";
import { metricsOf } from "../support/metrics-page.ts";
import {
  peerUrl,
  runToEnd,
  TestServers,
  type MemberConfig,
  type Server,
} from "../support/servers.ts";

const PASSWORD = "correct-horse";

function flagsWith(testServers: TestServers, password: string): string[] {
  const path = join(testServers.folder, "password");
  writeFileSync(path, `${password}\n`);
  return [`--initial-root-password-file=${path}`, ...CHEAP_PASSWORDS];
}

async function command(...args: string[]): Promise<void> {
  const { code, stderr } = await runInProcess({ args });
  assert.equal(code, 0, stderr);
}

const asRoot = ({ address }: Server, ...args: string[]): Promise<void> =>
  command(`--endpoints=${address}`, `--user=root:${PASSWORD}`, ...args);

async function assertProtected(server: Server): Promise<void> {
  // Answered from the member's own tables, without a wait for the others.
  await assert.rejects(
    server.client.call("Range", { key: Buffer.from("a"), serializable: true }),
    /name is empty/,
  );
  await asRoot(server, "put", "a", "b");
  assert.ok(!server.log.join("\n").includes(PASSWORD));
}

async function startThree(testServers: TestServers, flags: readonly string[]): Promise<Server[]> {
  const memberConfigs: MemberConfig[] = [];
  for (const name of ["m1", "m2", "m3"]) memberConfigs.push(await testServers.memberConfig(name));
  const founding = { memberConfigs, state: "new" } as const;
  return all(memberConfigs.map((each) => testServers.start(walnut(), each, { founding, flags })));
}

test("a missing file ends the start with one error, before a data directory exists", async (t) => {
  const testServers = TestServers.for(t);
  const memberConfig = await testServers.memberConfig();
  const flags = [`--initial-root-password-file=${join(testServers.folder, "missing")}`];
  const { exit, log } = await runToEnd(walnut(), memberConfig, { flags });
  assert.deepEqual(exit, { code: 1, signal: null });
  assert.equal(log.length, 1, log.join("\n"));
  assert.match(log[0]!, /FLAG_INVALID.*--initial-root-password-file .*missing cannot be read/);
  assert.equal(existsSync(memberConfig.dataDir), false);
});

test("a cluster restored from a snapshot keeps its users, and after auth disable it starts only without the password", async (t) => {
  const testServers = TestServers.for(t);
  const first = await testServers.start(walnut(), await testServers.memberConfig(), {
    flags: flagsWith(testServers, PASSWORD),
  });
  await assertProtected(first);
  await asRoot(first, "user", "add", "alice:hers");
  const snapshot = join(testServers.folder, "snapshot.db");
  await asRoot(first, "snapshot", "save", snapshot);
  await first.stop();

  const memberConfig = await testServers.memberConfig();
  await command("snapshot", "restore", snapshot, `--data-dir=${memberConfig.dataDir}`);
  const flags = flagsWith(testServers, "another");
  const restored = await testServers.start(walnut(), memberConfig, { flags });
  await assertProtected(restored);
  await new AuthAdmin(restored.client).login("alice", "hers");

  await asRoot(restored, "auth", "disable");
  await restored.kill();
  const { exit, log } = await runToEnd(walnut(), memberConfig, { flags });
  assert.deepEqual(exit, { code: 1, signal: null });
  assert.match(
    log.join("\n"),
    /OPTIONS_INVALID: this member has a root password, but would serve without/,
  );
  const restarted = await testServers.start(walnut(), memberConfig, {
    flags: ["--initial-root-password-file=none"],
  });
  assert.ok((await restarted.client.put("a", "without a user")) > 0);
});

test("a member that restores itself from the backup keeps the backup's users and passwords", async (t) => {
  const testServers = TestServers.for(t);
  const store = join(testServers.folder, "store");
  mkdirSync(store);
  const backup = [
    "--autopilot",
    `--backup-url=${pathToFileURL(store).href}`,
    "--backup-recipient=none",
  ];
  const memberConfig = await testServers.memberConfig();
  const first = await testServers.start(walnut(), memberConfig, {
    flags: [...flagsWith(testServers, PASSWORD), ...backup],
  });
  const hasBegun = async (): Promise<boolean> =>
    (await metricsOf(first.address)).series.get("walnut_backup_timeline") === 1;
  await until(hasBegun, "the backup begins", { everyMs: 100, withinMs: 120_000 });
  await asRoot(first, "user", "add", "alice:hers");
  await first.stop();
  rmSync(memberConfig.dataDir, { recursive: true });

  const restored = await testServers.start(walnut(), memberConfig, {
    flags: [...flagsWith(testServers, "another"), ...backup],
  });
  await assertProtected(restored);
  await new AuthAdmin(restored.client).login("alice", "hers");
  await assert.rejects(
    new AuthAdmin(restored.client).login("root", "another"),
    /authentication failed/,
  );
});

test("three members that start at once are protected, and so is one that joins with a snapshot", async (t) => {
  const testServers = TestServers.for(t);
  const flags = [
    ...flagsWith(testServers, PASSWORD),
    "--snapshot-count=5",
    "--snapshot-catchup-entries=1",
    "--strict-reconfig-check=false",
  ];
  const servers = await startThree(testServers, flags);
  await all(servers.map(assertProtected));

  const memberConfig = await testServers.memberConfig("m4");
  await asRoot(servers[0]!, "member", "add", "m4", `--peer-urls=${peerUrl(memberConfig)}`);
  // The login waits until m4 is known there.
  for (const server of servers) await asRoot(server, "put", "a", "c");
  const memberConfigs = [...servers.map((server) => server.memberConfig), memberConfig];
  const joined = await testServers.start(walnut(), memberConfig, {
    founding: { memberConfigs, state: "existing" },
    flags,
  });
  await assertProtected(joined);
  assert.match(joined.log.join("\n"), /applied snapshot/);
  // A leader without a majority is slow to stop.
  await all([...servers, joined].map((server) => server.kill()));
});

test("three members with autopilot that start at once are protected", async (t) => {
  const testServers = TestServers.for(t);
  const servers = await startThree(testServers, [
    ...flagsWith(testServers, PASSWORD),
    "--autopilot",
  ]);
  await all(servers.map(assertProtected));
});

test("a member that is restored from a salvage without `auth enable` serves only with a password", async (t) => {
  const PAGE_BYTES = 4096;
  const testServers = TestServers.for(t);
  const flags = flagsWith(testServers, PASSWORD);
  const damaged = join(testServers.folder, "damaged.db");
  const salvaged = join(testServers.folder, "salvaged.db");
  const first = await testServers.start(walnut(), await testServers.memberConfig(), { flags });
  await asRoot(first, "put", "secret", "x".repeat(3000));
  await asRoot(first, "defrag");
  await asRoot(first, "snapshot", "save", damaged);
  await first.stop();

  const bytes = readFileSync(damaged);
  // A commit between the defragmentation and the snapshot leaves an older copy of the page, from
  // which the salvage would learn that authentication is on. So every copy is destroyed.
  for (let offset = 0; offset + PAGE_BYTES <= bytes.length; offset += PAGE_BYTES) {
    const page = bytes.subarray(offset, offset + PAGE_BYTES);
    if (page.includes("authEnabled")) page.fill(0);
  }
  writeFileSync(damaged, bytes);
  const runner = new CommandRunner(testServers.folder);
  t.after(() => runner.close());
  const salvage = await runner.start(["db", "salvage", damaged, "-o", salvaged, "--accept-loss"])
    .ended;
  assert.match(salvage.stdout, /AUTHENTICATION IS OFF/);
  const memberConfig = await testServers.memberConfig();
  await command("snapshot", "restore", salvaged, `--data-dir=${memberConfig.dataDir}`);

  const { exit, log } = await runToEnd(walnut(), memberConfig, {});
  assert.deepEqual(exit, { code: 1, signal: null });
  assert.match(
    log.join("\n"),
    /would serve everybody.*--initial-root-password-file.*--accept-lost-auth/,
  );
  await assertProtected(await testServers.start(walnut(), memberConfig, { flags }));
});
