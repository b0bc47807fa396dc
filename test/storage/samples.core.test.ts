/**
 * Walnut serves data directories and snapshots of etcd 3.6 and 3.7 completely, in their version.
 * After it has run as 3.5, so does etcd 3.5.
 *
 * The samples are in `test/samples/etcd`. Revisions, counts and hashes were reported by their own
 * servers.
 */
import assert from "node:assert/strict";
import { renameSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { nodePlatform } from "../../src/base/platform/node/exports.ts";
import { readWal } from "../../src/storage/wal/exports.ts";
import { type EtcdVersion, SERVERS } from "../../src/base/versions/server.ts";
import { walnutAs } from "../server/cluster/programs.ts";
import { PROJECT, skipReason } from "../support/binaries.ts";
import { type MemberConfig, restoreFlags, TestServers } from "../support/servers.ts";
import { run, skipWithout } from "../support/tools.ts";
import { versionsOf } from "../support/versions.ts";
import { runInProcess } from "../cli/command-lines.ts";
import { figuresOf, serveInTurn, unpack, type Figures } from "./stored-directories.ts";

const SAMPLES = "test/samples/etcd";

const FROM_3_6: Figures = { revision: 318, keys: 297, hash: 595610480, lease: 0x6950a28f5eea6440n };
const FROM_3_7: Figures = {
  revision: 318,
  keys: 297,
  hash: 4114666576,
  lease: 0x6950a28f5f904940n,
};
const DIRECTORIES: readonly (readonly [string, EtcdVersion, Figures])[] = [
  ["3.6-cluster", "3.6", FROM_3_6],
  ["3.7-fresh", "3.7", FROM_3_7],
  [
    "3.7-downgraded-to-3.5",
    "3.5",
    { revision: 319, keys: 298, hash: 815860255, lease: 0x6950a28f601d0740n },
  ],
];
const SNAPSHOTS: readonly (readonly [string, EtcdVersion, Figures])[] = [
  ["3.6.14.db", "3.6", FROM_3_6],
  ["3.7.1.db", "3.7", FROM_3_7],
];

const skip = skipReason() || skipWithout("xz", "xz-utils");

/** Without `--emulate`, Walnut serves the directory in the version that it has. */
async function serveAs(
  version: EtcdVersion,
  testServers: TestServers,
  memberConfig: MemberConfig,
  expected: Figures,
): Promise<void> {
  const server = await testServers.start(walnutAs(undefined), memberConfig);
  assert.deepEqual(await figuresOf(server), expected);
  const cluster = `${version}.0`;
  const storage = SERVERS[version].reportsStorageVersion ? { storage: cluster } : {};
  assert.deepEqual(await versionsOf(server), {
    etcdserver: SERVERS[version].release,
    etcdcluster: cluster,
    ...storage,
  });
  await server.stop();
}

for (const [name, version, expected] of DIRECTORIES) {
  test(
    `the directory ${name} is served as ${version}; after Walnut as 3.5, also by etcd 3.5`,
    { skip },
    async (t) => {
      const testServers = TestServers.for(t);
      const memberConfig = await testServers.memberConfig("sample");
      renameSync(await unpack(testServers, join(PROJECT, SAMPLES), name), memberConfig.dataDir);
      await serveAs(version, testServers, memberConfig, expected);
      await serveInTurn(t, testServers, memberConfig, expected);
    },
  );
}

for (const [file, version, expected] of SNAPSHOTS) {
  test(
    `the snapshot ${file} is restored as ${version}; by Walnut as 3.5, also for etcd 3.5`,
    { skip },
    async (t) => {
      const testServers = TestServers.for(t);
      const snapshot = join(await unpack(testServers, join(PROJECT, SAMPLES), "snapshots"), file);
      const restore = ["snapshot", "restore", snapshot, "--bump-revision=0"]; // keeps the hash

      const kept = await testServers.memberConfig("sample");
      const [command, ...args] = [
        ...walnutAs(undefined).command,
        ...restore,
        ...restoreFlags(kept),
      ];
      const first = await run(command!, args);
      assert.equal(first.code, 0, first.stderr);
      await serveAs(version, testServers, kept, expected);

      const converted = await testServers.memberConfig("sample");
      const second = await runInProcess({ args: [...restore, ...restoreFlags(converted)] });
      assert.equal(second.code, 0, second.stderr);
      await serveInTurn(t, testServers, converted, expected);
    },
  );
}

async function firstEntryIn(dataDir: string): Promise<string> {
  const { entries } = await readWal(
    nodePlatform({ log: { level: "warn" } }),
    join(dataDir, "member/wal"),
    {
      index: 0,
      term: 0,
    },
  );
  return Buffer.from(entries[0]!.data).toString("hex");
}

for (const [name, version] of DIRECTORIES.slice(0, 2)) {
  test(
    `as ${version}, a new and a restored log begin with the same entry as ${name}`,
    { skip },
    async (t) => {
      const testServers = TestServers.for(t);
      const expected = await firstEntryIn(await unpack(testServers, join(PROJECT, SAMPLES), name));
      const url = "http://127.0.0.1:23021"; // that of the samples; it is only advertised
      const flags = [
        "--name=sample",
        `--initial-cluster=sample=${url}`,
        `--initial-advertise-peer-urls=${url}`,
        "--initial-cluster-token=etcd-cluster",
        `--emulate=${version}`,
      ];
      const memberConfig = await testServers.memberConfig("sample");
      await (await testServers.start(walnutAs(version), memberConfig, { flags })).stop();
      assert.equal(await firstEntryIn(memberConfig.dataDir), expected);

      const [db, restored] = [
        join(memberConfig.dataDir, "member/snap/db"),
        join(testServers.folder, "restored"),
      ];
      const { code, stderr } = await runInProcess({
        args: ["snapshot", "restore", db, "--skip-hash-check", `--data-dir=${restored}`, ...flags],
      });
      assert.equal(code, 0, stderr);
      assert.equal(await firstEntryIn(restored), expected);
    },
  );
}
