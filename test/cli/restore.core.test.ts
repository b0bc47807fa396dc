/**
 * `walnut snapshot restore --bump-revision` writes the same data directory as etcdutl: the log and
 * the `.snap` file are equal byte for byte, `db` has the same hash. etcd and Walnut serve it with
 * the keys of the snapshot.
 */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { after } from "node:test";
import { etcd, reference, skipReason, walnut } from "../support/binaries.ts";
import { Cluster } from "../support/cluster.ts";
import { asBytes, CallError, type EtcdClient, type KeyValue } from "../support/client.ts";
import { filesBelow, restoreFlags, TestServers } from "../support/servers.ts";
import { run } from "../support/tools.ts";
import { fingerprint } from "../support/tree.ts";
import { inAllFormats, line, normalized, runInProcess } from "./command-lines.ts";

interface Source {
  readonly file: string;
  readonly keys: readonly KeyValue[];
  readonly hash: number;
  readonly revision: number;
}

const home = new TestServers();
after(() => home.clear());
let made: Promise<Source> | undefined;

/**
 * A snapshot of an etcd server whose keys were changed, deleted and compacted, for all tests. They
 * only read it.
 */
const snapshot = (): Promise<Source> => {
  made ??= makeSnapshot(home);
  return made;
};

async function makeSnapshot(testServers: TestServers): Promise<Source> {
  const server = await testServers.start(reference(), await testServers.memberConfig());
  const { client } = server;
  for (let i = 0; i < 300; i++) await client.put(`key/${i % 90}`, `value ${i}`);
  await client.call("DeleteRange", { key: asBytes("key/7"), range_end: asBytes("key/8") });
  await client.call("Compact", { revision: 100, physical: true });
  const file = join(testServers.folder, "snapshot.db");
  const saved = await run(reference().etcdctl, [
    "--endpoints",
    server.address,
    "snapshot",
    "save",
    file,
  ]);
  assert.equal(saved.code, 0, saved.stderr);
  const source = { file, ...(await contentsOf(client)) };
  await server.stop();
  rmSync(server.memberConfig.dataDir, { recursive: true });
  return source;
}

async function contentsOf(client: EtcdClient): Promise<Omit<Source, "file">> {
  const keys: KeyValue[] = [];
  for await (const key of client.keys()) keys.push(key);
  const { hash, revision } = await client.hashKV();
  return { keys, hash, revision };
}

async function restore(args: readonly string[]): Promise<void> {
  const { code, stdout, stderr } = await runInProcess({ args: ["snapshot", "restore", ...args] });
  assert.equal(code, 0, stderr);
  assert.equal(stdout, "");
}

const AS_ETCDUTL = "--bump-revision=0";

/** Flags that change the restored directory. */
const VARIANTS: readonly (readonly string[])[] = [
  [],
  ["--name=m", "--initial-cluster=m=http://localhost:2380", "--initial-cluster-token=nuts"],
  [
    "--name=b",
    "--initial-cluster=a=http://127.0.0.1:1,b=http://127.0.0.1:3,b=http://127.0.0.1:2,c=https://h:4",
    "--initial-advertise-peer-urls=http://127.0.0.1:2,http://127.0.0.1:3",
  ],
  ["--bump-revision=1000000000", "--mark-compacted"],
  ["--skip-hash-check=true", "--initial-memory-map-size=1"],
];

test(
  "each set of flags writes the same files and IDs as etcdutl",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const { file } = await snapshot();
    for (const [at, flags] of VARIANTS.entries()) {
      const ours = join(testServers.folder, `${at}.walnut`);
      await restore([file, `--data-dir=${ours}`, AS_ETCDUTL, ...flags]);
      for (const name of ["3.5.16", "newest"] as const) {
        const { etcdutl } = etcd(name);
        const theirs = join(testServers.folder, `${at}.${name}`);
        const restored = await run(etcdutl, [
          "snapshot",
          "restore",
          file,
          `--data-dir=${theirs}`,
          ...flags,
        ]);
        assert.equal(restored.code, 0, restored.stderr);
        assert.deepEqual(filesBelow(ours), filesBelow(theirs), flags.join(" "));
        for (const path of filesBelow(ours).filter((each) => !each.endsWith("/db"))) {
          assert.deepEqual(
            readFileSync(join(ours, path)),
            readFileSync(join(theirs, path)),
            `${path} ${flags.join(" ")}`,
          );
        }
        const statuses = [ours, theirs].map((folder) =>
          run(etcdutl, ["snapshot", "status", db(folder)]),
        );
        // Without the size: etcdutl changes the file in several transactions, which leave free
        // pages.
        const [found, expected] = (await Promise.all(statuses)).map(({ stdout }) =>
          stdout.split(", ").slice(0, 3),
        );
        assert.deepEqual(found, expected, flags.join(" "));
        rmSync(theirs, { recursive: true });
      }
      rmSync(ours, { recursive: true });
    }
  },
);

const db = (folder: string): string => join(folder, "member", "snap", "db");

test(
  "etcd and Walnut serve a restored directory with the keys of the snapshot",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const { file, ...source } = await snapshot();
    for (const binary of [etcd("3.5.16"), etcd("newest"), walnut()]) {
      const memberConfig = await testServers.memberConfig("restored");
      const walDir = `${memberConfig.dataDir}.wal`;
      await restore([file, ...restoreFlags(memberConfig), `--wal-dir=${walDir}`, AS_ETCDUTL]);
      const server = await testServers.start(binary, memberConfig, {
        flags: [`--wal-dir=${walDir}`],
      });
      assert.deepEqual(await contentsOf(server.client), source, binary.name);
      assert.equal(await server.client.put("after", binary.name), source.revision + 1);
      await server.stop();
    }
  },
);

test(
  "by default, etcd and Walnut serve the keys at a raised revision",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const { file, keys, revision } = await snapshot();
    for (const binary of [etcd("newest"), walnut()]) {
      const memberConfig = await testServers.memberConfig("restored");
      await restore([file, ...restoreFlags(memberConfig)]);
      const server = await testServers.start(binary, memberConfig);
      const raised = await contentsOf(server.client);
      assert.deepEqual(raised.keys, keys, binary.name);
      assert.ok(raised.revision >= revision + 1e9, binary.name);
      await assert.rejects(
        server.client.call("Range", { key: asBytes("key/1"), revision }),
        /has been compacted/,
      );
      await server.stop();
    }
  },
);

test(
  "with --bump-revision new keys continue at the raised revision, and everything before is compacted",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const { file, keys, revision } = await snapshot();
    const hashes = new Set<number>();
    for (const binary of [etcd("3.5.16"), etcd("newest"), walnut()]) {
      const memberConfig = await testServers.memberConfig("default");
      await restore([
        file,
        ...restoreFlags(memberConfig),
        "--bump-revision=1000",
        "--mark-compacted",
      ]);
      let server = await testServers.start(binary, memberConfig);
      const raised = await contentsOf(server.client);
      assert.equal(raised.revision, revision + 1000, binary.name);
      assert.deepEqual(raised.keys, keys, binary.name);
      hashes.add(raised.hash);
      await assert.rejects(
        server.client.call("Range", { key: asBytes("key/1"), revision }),
        (error: unknown) => {
          assert.ok(error instanceof CallError);
          return /required revision has been compacted/.test(error.message);
        },
      );
      assert.equal(await server.client.put("after", "1"), revision + 1001, binary.name);
      await server.stop();
      server = await testServers.start(binary, memberConfig);
      assert.equal((await contentsOf(server.client)).keys.length, keys.length + 1, binary.name);
      await server.stop();
    }
    assert.equal(hashes.size, 1, "every server has the same hash");
  },
);

test(
  "without --data-dir, the directory is NAME.etcd, as with etcdctl",
  { skip: skipReason() },
  async (t) => {
    const { file } = await snapshot();
    const name = join(TestServers.for(t).folder, "m1");
    const args = [
      "snapshot",
      "restore",
      file,
      `--name=${name}`,
      `--initial-cluster=${name}=http://localhost:2380`,
    ];
    for (const program of [() => run(reference().etcdctl, args), () => runInProcess({ args })]) {
      const { code, stderr } = await program();
      assert.equal(code, 0, stderr);
      assert.ok(existsSync(`${name}.etcd/member/snap/db`));
      rmSync(`${name}.etcd`, { recursive: true });
    }
  },
);

test(
  "under the name etcdutl, three members need no flag, and form a cluster at one raised revision",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const { file, ...source } = await snapshot();
    const memberConfigs = await testServers.threeMemberConfigs();
    for (const memberConfig of memberConfigs) {
      await restore([file, ...restoreFlags(memberConfig, memberConfigs)]);
    }
    const binaries = [etcd("3.5.16"), etcd("newest"), etcd("3.5.16")];
    const { members: servers } = await Cluster.start(testServers, binaries, { memberConfigs });
    const { hash } = await contentsOf(servers[0]!.client);
    const revision = source.revision + 1e9;
    for (const { client } of servers) {
      assert.deepEqual(await contentsOf(client), { keys: source.keys, hash, revision });
    }
    await servers[0]!.client.put("after", "1");
    for (const { client } of servers) {
      assert.equal((await contentsOf(client)).revision, revision + 1);
    }
  },
);

test("snapshot status prints the same as etcdutl", { skip: skipReason() }, async () => {
  const { file } = await snapshot();
  for (const each of [
    ...inAllFormats(`snapshot status ${file}`),
    line("snapshot status"),
    line("snapshot status a b"),
  ]) {
    const expected = await run(etcd("3.5.16").etcdutl, each.args);
    assert.equal(normalized(await runInProcess(each)), normalized(expected), each.args.join(" "));
  }
});

test(
  "arguments that etcdutl rejects are rejected with the same message, and no file is left",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const { file } = await snapshot();
    const whole = readFileSync(file);
    const at = (name: string): string => join(testServers.folder, name);
    const none = at("none");
    writeFileSync(
      at("damaged"),
      Buffer.concat([whole.subarray(0, 5000), Buffer.from("nuts"), whole.subarray(5004)]),
    );
    writeFileSync(at("cut"), whole.subarray(0, whole.length - 32));
    mkdirSync(at("full"));
    writeFileSync(at("full/file"), "");
    const into = `--data-dir=${none}`;
    const invalid: readonly (readonly string[])[] = [
      [into],
      [file, file, into],
      [at("nowhere"), into],
      [at("damaged"), into],
      [at("cut"), into],
      [file, `--data-dir=${at("full")}`],
      [file, into, `--wal-dir=${at("full")}`],
      [file, into, "--name=x"],
      [file, into, "--initial-cluster="],
      [file, into, "--initial-cluster=default"],
      [file, into, "--initial-cluster=default=http://127.0.0.1:1"],
      [file, into, "--initial-cluster=default=bad"],
      [file, into, "--initial-cluster=a=http://localhost:2380,default=http://localhost:2380"],
      [file, into, "--initial-advertise-peer-urls=http://127.0.0.1:1"],
      [file, into, "--initial-advertise-peer-urls=http://localhost:2380,http://localhost:1"],
      [file, into, "--initial-advertise-peer-urls=bad"],
      [file, into, "--initial-advertise-peer-urls="],
      [file, into, "--bump-revision=5"],
      [file, into, "--mark-compacted"],
      [file, into, "--bump-revision=x"],
    ];
    for (const flags of invalid) {
      const args = ["snapshot", "restore", ...flags];
      const theirs = await run(reference().etcdutl, args);
      rmSync(none, { recursive: true, force: true });
      const before = fingerprintBelow(testServers.folder);
      const ours = await runInProcess({ args });
      assert.equal(ours.code, theirs.code, flags.join(" "));
      assert.equal(errorIn(ours.stderr), errorIn(theirs.stderr), flags.join(" "));
      assert.notEqual(ours.code, 0, flags.join(" "));
      assert.deepEqual(fingerprintBelow(testServers.folder), before, flags.join(" "));
    }
    assert.equal(existsSync(none), false);
  },
);

/** Without the folder itself: its modification time changes with each temporary file. */
function fingerprintBelow(folder: string): Readonly<Record<string, string>> {
  return { ...fingerprint(folder), "": "" };
}

/** The error message, without usage text and log, which differ. */
function errorIn(stderr: string): string | undefined {
  return stderr.split("\n").find((text) => text.startsWith("Error: "));
}
