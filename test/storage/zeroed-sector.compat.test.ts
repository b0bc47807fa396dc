/**
 * One synced sector of etcd's log is overwritten with zeros. etcd treats it as the end of the log
 * and starts, "healthy", without the acknowledged writes after it. Walnut refuses to start and
 * names the missing entries.
 */
import assert from "node:assert/strict";
import { cpSync, closeSync, openSync, readdirSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { etcd, skipReason, walnut } from "../support/binaries.ts";
import { refusalIn, runToEnd, TestServers, type MemberConfig } from "../support/servers.ts";
import { run } from "../support/tools.ts";
import { fingerprint } from "../support/tree.ts";

const PUTS = 200;
const SECTOR = 512;
const VALUE = "v".repeat(300);
/** Keeps the puts only in the log: etcd does not commit them to `db` during the test. */
const WAL_ONLY = { flags: ["--backend-batch-interval=10m", "--backend-batch-limit=1000000"] };

/**
 * Overwrites the sector in the middle of the written part with zeros, like a drive that has lost a
 * sector.
 */
function zeroMiddleSector(dataDir: string): { segment: string; from: number } {
  const folder = join(dataDir, "member", "wal");
  const segment = readdirSync(folder).find((name) => name.endsWith(".wal"))!;
  const path = join(folder, segment);
  const bytes = readFileSync(path);
  let written = bytes.length;
  while (bytes[written - 1] === 0) written--;
  const from = Math.floor(written / 2 / SECTOR) * SECTOR;
  const fd = openSync(path, "r+");
  writeSync(fd, Buffer.alloc(SECTOR), 0, SECTOR, from);
  closeSync(fd);
  return { segment, from };
}

const keyOf = (i: number): string => `key-${String(i).padStart(4, "0")}`;

test(
  "with a zeroed sector in the log etcd starts without acknowledged puts; Walnut refuses to start, names the missing entries and changes nothing",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const memberConfig = await testServers.memberConfig();
    const writer = await testServers.start(etcd("newest"), memberConfig, WAL_ONLY);
    for (let i = 0; i < PUTS; i++) await writer.client.put(keyOf(i), VALUE);
    await writer.kill();
    const { segment, from } = zeroMiddleSector(memberConfig.dataDir);

    // etcd, on a copy.
    const copy: MemberConfig = {
      ...(await testServers.memberConfig()),
      name: memberConfig.name,
      peerPort: memberConfig.peerPort,
    };
    cpSync(memberConfig.dataDir, copy.dataDir, { recursive: true });
    const server = await testServers.start(etcd("newest"), copy);
    const health = await run(etcd("newest").etcdctl, [
      `--endpoints=${server.address}`,
      "endpoint",
      "health",
    ]);
    assert.match(health.stdout + health.stderr, /is healthy/);
    const all = await run(etcd("newest").etcdctl, [
      `--endpoints=${server.address}`,
      "get",
      "key-",
      "--prefix",
      "--keys-only",
    ]);
    const kept = all.stdout.split("\n").filter((line) => line.startsWith("key-")).length;
    assert.ok(kept > 0 && kept < PUTS, `etcd kept ${kept} of ${PUTS} puts`);
    await server.stop();

    // Walnut: the server, and the command that only reads.
    const before = fingerprint(memberConfig.dataDir);
    const { exit, log } = await runToEnd(walnut(), memberConfig);
    assert.deepEqual(exit, { code: 1, signal: null }, log.slice(-5).join("\n"));
    const refusal = refusalIn(log);
    const verify = await run(process.execPath, [
      ...walnut().command.slice(1),
      "wal",
      "verify",
      memberConfig.dataDir,
    ]);
    assert.equal(verify.code, 1);
    t.diagnostic(
      `etcd is healthy with ${kept} of ${PUTS} acknowledged puts; Walnut refuses to start: ${refusal}`,
    );
    for (const message of [refusal, verify.stderr]) {
      assert.match(message, /WAL_[A-Z_]+: /);
      assert.ok(message.includes(segment), message);
      const offset = Number(/byte (\d+)/.exec(message)?.[1]);
      assert.ok(
        offset >= from - 2 * SECTOR && offset <= from + SECTOR,
        `byte ${offset} must be near the sector at ${from}`,
      );
      const [, low, high] = /entr(?:y|ies) (\d+)(?: to (\d+))?/.exec(message) ?? [];
      const missing = Number(high ?? low) - Number(low) + 1;
      assert.ok(
        missing >= 1 && missing <= 3,
        `a sector contains parts of at most three entries: ${message}`,
      );
      // A new member writes a few entries before the puts. etcd has kept all puts before the first
      // missing entry.
      const own = Number(low) - 1 - kept;
      assert.ok(
        own >= 0 && own <= 10,
        `entry ${low} is the first missing one, but etcd kept ${kept} puts`,
      );
      assert.match(message, /nothing was changed/);
      assert.match(message, /restore|snapshot|backup/);
    }
    assert.deepEqual(fingerprint(memberConfig.dataDir), before, "no file has changed");

    const dump = await run(process.execPath, [
      ...walnut().command.slice(1),
      "wal",
      "dump",
      memberConfig.dataDir,
    ]);
    assert.equal(dump.stdout.split("\n").filter((line) => line.includes(" DAMAGE ")).length, 1);
    const lines = dump.stdout.split("\n").filter((line) => line.includes(' put "key-')).length;
    assert.ok(
      lines > kept && lines >= PUTS - 3,
      `the dump shows ${lines} puts, also those after the damage`,
    );
  },
);
