/**
 * `walnut log` and `walnut history` as real processes: on a running etcd, a separate log directory,
 * an archive and a snapshot.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { cpSync, mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import test from "node:test";
import { snapshotName } from "../../../src/backup/archive/layout.ts";
import { reference, skipReason, walnut } from "../../support/binaries.ts";
import { TestServers } from "../../support/servers.ts";
import { run, type Output } from "../../support/tools.ts";

const command = (...args: string[]): Promise<Output> =>
  run(process.execPath, [...walnut().command.slice(1), ...args]);
const SECRET = Buffer.from(
  "k8s\0\n\x0c\n\x02v1\x12\x06Secret\x12\x0e\n\x00\x12\x0a\n\x01p\x12\x05horse",
  "latin1",
);
const CONFIG_MAP = Buffer.from("k8s\0\n\x0f\n\x02v1\x12\x09ConfigMap\x12\x02\n\x00", "latin1");

interface Line {
  readonly index?: number;
  readonly revision?: number;
  readonly after?: string;
  readonly before?: string;
  readonly memberName?: string;
}

async function jsonLines(...args: string[]): Promise<Line[]> {
  const { code, stdout, stderr } = await command(...args, "--json");
  assert.equal(code, 0, stderr);
  return stdout.split("\n").flatMap((line) => (line === "" ? [] : [JSON.parse(line) as Line]));
}

const revisions = async (...args: string[]): Promise<(number | undefined)[]> =>
  (await jsonLines(...args)).map(({ revision }) => revision);

test(
  "log and history read a member whose log does not have all keys",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const [first, config] = [await testServers.memberConfig(), await testServers.memberConfig()];
    const dbOf = (dataDir: string): string => join(dataDir, "member", "snap", "db");
    const old = await testServers.start(reference(), first);
    await old.client.put("k", "2");
    await old.stop();
    // The log of a restored member cannot be replayed by itself, like one whose first segments were
    // deleted.
    const { dataDir } = config;
    const restored = await command(
      "snapshot",
      "restore",
      dbOf(first.dataDir),
      "--skip-hash-check",
      "--bump-revision=0",
      `--data-dir=${dataDir}`,
      "--name=m1",
      `--initial-cluster=m1=http://127.0.0.1:${config.peerPort}`,
      `--initial-advertise-peer-urls=http://127.0.0.1:${config.peerPort}`,
    );
    assert.equal(restored.code, 0, restored.stderr);
    const early = await testServers.start(reference(), config);
    await early.client.put("k", "3");
    await early.stop();
    const base = join(testServers.folder, "base.db");
    cpSync(dbOf(dataDir), base);
    const server = await testServers.start(reference(), config);

    await t.test("history reads the db of a running member", async () => {
      assert.deepEqual(await revisions("history", dataDir, "k"), [2, 3]);
    });
    await server.client.put("k", "4");

    await t.test("a followed log describes objects of Kubernetes that arrive later", async () => {
      const child = spawn(process.execPath, [
        ...walnut().command.slice(1),
        "log",
        dataDir,
        "--follow",
      ]);
      const lines: string[] = [];
      try {
        for await (const line of createInterface(child.stdout)) {
          lines.push(line);
          if (line.includes("/registry/configmaps/")) break;
          if (!line.includes('put "k" "4"')) continue;
          await server.client.put("/registry/secrets/a/b", SECRET);
          await server.client.put("/registry/configmaps/a/b", CONFIG_MAP);
        }
      } finally {
        child.kill();
      }
      assert.match(lines.at(-1)!, /" ConfigMap.* \(\d+ bytes\)$/);
      assert.doesNotMatch(lines.join("\n"), /horse|686f727365/);
    });
    await server.stop();

    await t.test("history reads a snapshot file", async () => {
      assert.deepEqual(await revisions("history", base, "k"), [2, 3]);
    });

    await t.test("a reversed range and an unknown member are errors", async () => {
      const reversed = await command("log", dataDir, "--from=20", "--to=10");
      assert.deepEqual([reversed.code, reversed.stdout], [1, ""]);
      assert.match(reversed.stderr, /--from is after --to/);
      const nobody = await command("log", dataDir, "--member=nobody");
      assert.deepEqual([nobody.code, nobody.stdout], [1, ""]);
      assert.match(nobody.stderr, /no member "nobody" .* --member: m1\n$/);
      assert.match(
        (await command("log", dataDir, "--member=m1")).stdout,
        /^ +index .*put "k" "4"/s,
      );
    });

    await t.test("revisions come from db, or from a replay from --base", async () => {
      for (const flags of [["--revisions"], [`--base=${base}`]]) {
        assert.deepEqual(await revisions("log", dataDir, "--key=k", ...flags), [3, 4]);
      }
    });

    await t.test("an archive gives its times and its snapshots", async () => {
      const archive = join(testServers.folder, "archive");
      const [three, four] = (await jsonLines("log", dataDir, "--key=k")).map(({ index }) => index!);
      cpSync(join(dataDir, "member", "wal"), join(archive, "wal"), { recursive: true });
      cpSync(base, join(archive, "snapshots", snapshotName(three!, 3).name));
      cpSync(dbOf(dataDir), join(archive, "snapshots", snapshotName(four! + 2, 6).name));
      mkdirSync(join(archive, "times"));
      const ms = Date.now() + 3_600_000;
      const iso = (offset: number): string => new Date(ms + offset).toISOString();
      // The last line replaces the one before it, and the end of the first.
      const times = `1 ${four} ${ms} 1000\n${four! + 1} 99 ${ms + 2000} 1000\n${four} 99 ${ms + 9000} 1000\n`;
      writeFileSync(join(archive, "times", "0000000000000000-0000000000000000.txt"), times);
      const later = await jsonLines("log", archive, "--key=k", `--from=${iso(5000).slice(0, 19)}Z`);
      assert.deepEqual(
        later.map(({ index, after, before }) => [index, after, before]),
        [[four, iso(8000), iso(9000)]],
      );
      const versions = await jsonLines("history", archive, "k");
      assert.deepEqual(
        versions.map(({ revision, before }) => [revision, before]),
        [
          [2, undefined],
          [3, iso(0)],
          [4, iso(9000)],
        ],
      );
      assert.deepEqual(await revisions("log", archive, "--revisions", "--key=k"), [3, 4]);
    });

    await t.test("--wal-dir names the log, and db is still found", async () => {
      const walDir = join(testServers.folder, "separate");
      renameSync(join(dataDir, "member", "wal"), walDir);
      assert.deepEqual(await revisions("history", dataDir, "k", `--wal-dir=${walDir}`), [2, 3, 4]);
      const lines = await jsonLines(
        "log",
        dataDir,
        `--wal-dir=${walDir}`,
        "--key=k",
        "--from=rev:4",
      );
      assert.deepEqual(
        lines.map(({ memberName }) => memberName),
        ["m1"],
      );
    });
  },
);
