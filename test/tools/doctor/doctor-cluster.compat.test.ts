/**
 * What `walnut doctor` says about the directories of a cluster of three, and about a directory that
 * `--fix` leaves as it is.
 */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { nodePlatform } from "../../../src/base/platform/node/exports.ts";
import { layoutOf } from "../../../src/storage/data-directory/layout.ts";
import { Backend, BUCKETS } from "../../../src/storage/mvcc/backend/backend.ts";
import { boltEngine } from "../../../src/storage/mvcc/backend/bolt-engine.ts";
import { revisionBytes } from "../../../src/storage/mvcc/revisions/revision.ts";
import { etcd, skipReason, walnut } from "../../support/binaries.ts";
import { peerUrl, TestServers } from "../../support/servers.ts";
import { run, type Output } from "../../support/tools.ts";

const command = (...words: string[]): Promise<Output> =>
  run(process.execPath, [...walnut().command.slice(1), ...words]);
const doctor = async (...words: string[]): Promise<string> =>
  (await command("doctor", ...words)).stdout;

test("a cluster in which one member has lost its log", async (t) => {
  const testServers = TestServers.for(t);
  const configs = await testServers.threeMemberConfigs();
  const founding = { memberConfigs: configs, state: "new" } as const;
  const servers = await Promise.all(
    configs.map((each) => testServers.start(walnut(), each, { founding })),
  );
  for (const { client } of servers) await client.put("key", "value");
  const [a, b, c] = configs.map(({ dataDir }) => dataDir) as [string, string, string];

  await t.test(
    "running members count for the majority, and their db is reported as not checked",
    async () => {
      const { code, stdout } = await command("doctor", "--fix", a, b, c);
      assert.equal(code, 0);
      assert.match(stdout, /db was not checked, because the server has locked it/);
      assert.match(stdout, /^--fix changed nothing: a server uses the directory/);
      assert.match(stdout, /Each of these members is running or starts/);
    },
  );

  await servers[0]!.stop();
  rmSync(join(a, "member", "wal"), { recursive: true });

  await t.test(
    "alone, its commands begin with a member list that works, and --fix says why it does nothing",
    async () => {
      const text = await doctor(a, "--fix");
      assert.match(text, /^--fix changed nothing: a new log needs the IDs/);
      const list = /^ {2}walnut (member list \S+)\n.*\n {2}walnut member remove ID /m.exec(
        text,
      )![1]!;
      const listed = await command(...list.split(" "));
      assert.ok(listed.stdout.includes(peerUrl(configs[0]!)), listed.stderr);
    },
  );

  await Promise.all(servers.slice(1).map((server) => server.stop()));

  await t.test("with the others, it is identified, and the summary names it", async () => {
    const text = await doctor(a, b, c);
    assert.match(text, /belongs to a \((\w+)\).*\n {2}walnut member remove \1 /);
    assert.ok(text.includes(`walnut member add a --peer-urls=${peerUrl(configs[0]!)} `), text);
    assert.ok(text.includes(": 3 of 3 members") && text.includes(`  damaged    ${a}\n`), text);
    assert.doesNotMatch(text, /All of these/);
  });

  await t.test(
    "with one other, it is not guessed, and a new cluster is not the first advice",
    async () => {
      assert.match(await doctor(a, b), /member remove ID [^]*Check the other members first/);
    },
  );

  await t.test(
    "two directories without a log are not guessed, and none is left out of a new cluster",
    async () => {
      const copy = join(testServers.folder, "copy");
      cpSync(a, copy, { recursive: true });
      const text = await doctor(a, copy, c);
      assert.doesNotMatch(text, /belongs to/);
      assert.equal(text.match(/snapshot restore/g)?.length, 3);
    },
  );

  await t.test(
    "a copy of one of them that lacks a key has diverged, for doctor and for diff",
    async () => {
      const copy = join(testServers.folder, "changed");
      cpSync(c, copy, { recursive: true });
      const db = await Backend.open(
        nodePlatform({ log: { level: "error" } }),
        layoutOf(copy).dbPath,
        {
          engine: boltEngine,
        },
      );
      db.delete(BUCKETS.key, revisionBytes(2, 0));
      await db.close();
      const { code, stdout } = await command("doctor", b, copy);
      assert.equal(code, 3);
      assert.ok(
        stdout.includes(`  newest     ${b}, `) && stdout.includes(`  diverged   ${copy}\n`),
        stdout,
      );
      assert.match(
        (await command("diff", b, copy)).stdout,
        /^The members have diverged: .*\n.* so replace b: /m,
      );
      assert.equal((await command("doctor", b, copy, "--fix")).code, 0);
    },
  );

  await t.test("the summary names an empty and an unreadable directory", async () => {
    const [empty, absent] = [join(testServers.folder, "empty"), join(testServers.folder, "absent")];
    mkdirSync(join(empty, "member"), { recursive: true });
    const { code, stdout } = await command("doctor", empty, absent, b, c);
    assert.equal(code, 1);
    assert.ok(stdout.includes(`  unknown    ${empty}, ${absent} `), stdout);
    assert.doesNotMatch(stdout, /All of these/);
  });
});

test(
  "doctor says that etcd starts without db, which is true, and when --fix needs --accept-loss",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const config = await testServers.memberConfig();
    const server = await testServers.start(etcd("newest"), config);
    await server.client.put("key", "value");
    await server.stop();
    rmSync(join(config.dataDir, "member", "snap", "db"));
    const { code, stdout } = await command("doctor", "--fix", config.dataDir);
    assert.equal(code, 2);
    assert.match(stdout, /^--fix changed nothing: the next start repairs[^]*^etcd starts, too/m);
    const again = await testServers.start(etcd("newest"), config);
    assert.equal(
      (await command("get", "key", `--endpoints=${again.address}`)).stdout,
      "key\nvalue\n",
    );

    // etcd's db does not show whether the log had later entries.
    await again.stop();
    rmSync(join(config.dataDir, "member", "wal"), { recursive: true });
    assert.match(
      await doctor("--fix", config.dataDir),
      /^--fix changed nothing: .* Add --accept-loss/,
    );
    const from = `--from=${join(config.dataDir, "member", "snap", "db")}`;
    assert.match(
      await doctor("--fix", "--accept-loss", from, config.dataDir),
      /^--fix changed nothing: .* use --from/,
    );
  },
);
