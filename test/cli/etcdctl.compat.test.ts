/** `etcdctl` prints the same with Walnut as with etcd. */
import assert from "node:assert/strict";
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import {
  asReference,
  etcd,
  reference,
  skipReason,
  underTest,
  type EtcdRelease,
} from "../support/binaries.ts";
import { TestServers, type Server } from "../support/servers.ts";
import { run, type Output } from "../support/tools.ts";

/** Arguments of `etcdctl`, and its standard input. */
interface CommandLine {
  readonly args: readonly string[];
  readonly input?: string;
}

const line = (text: string, input?: string): CommandLine => ({
  args: text.split(" ").map((word) => word.replaceAll("_", " ").replaceAll("~", "")),
  ...(input === undefined ? {} : { input }),
});

/**
 * In this order: commands use the results of previous ones. `_` stands for a space in an argument,
 * `~` for nothing.
 */
const LINES: readonly CommandLine[] = [
  line("put foo bar"),
  line("put foo baz --prev-kv"),
  line("put foo2 bar2"),
  line("put foo3 bar3"),
  line("put dir/a 1"),
  line("put dir/b 2"),
  line("put dir/b 3"),
  line("put stdin", "from standard input"),
  line("put foo --ignore-value"),
  line("put foo x --ignore-lease"),
  line("put absent --ignore-value"),
  line("put foo bar --lease=1234"),
  line("put ~ value"),
  line("get foo"),
  line("get absent"),
  line("get ~"),
  line("get foo --hex"),
  line("get foo --print-value-only"),
  line("get foo --keys-only"),
  line("get foo --count-only -w fields"),
  line("get foo --prefix"),
  line("get foo --prefix --keys-only"),
  line("get foo --prefix --count-only -w json"),
  line("get foo --prefix --limit=2"),
  line("get foo --prefix --limit=2 -w json"),
  line("get foo foo3"),
  line("get foo --from-key"),
  line("get ~ --prefix"),
  line("get ~ --from-key --limit=1"),
  line("get foo --rev=2"),
  line("get foo --rev=3 -w json"),
  line("get foo --rev=100000"),
  line("get foo --rev=-1"),
  line("get foo --consistency=s"),
  line("get foo --consistency=l"),
  line("get foo --consistency=z"),
  line("get --prefix dir/ --order=DESCEND"),
  line("get --prefix dir/ --order=ASCEND --sort-by=KEY"),
  line("get --prefix foo --sort-by=CREATE --order=DESCEND"),
  line("get --prefix foo --sort-by=MODIFY"),
  line("get --prefix foo --sort-by=VALUE --order=DESCEND"),
  line("get --prefix foo --sort-by=VERSION"),
  line("get --prefix foo --sort-by=NUTS"),
  line("get foo foo2 --prefix"),
  line("get foo -w simple"),
  line("get foo -w json"),
  line("get foo -w fields"),
  line("get foo -w table"),
  line("del foo3 --prev-kv"),
  line("del foo3"),
  line("del dir/ --prefix"),
  line("del dir/ --prefix -w json"),
  line("del stdin zzz -w fields"),
  line("del ~"),
  line("put a 1"),
  line("put b 2"),
  line("put c 3"),
  line("del b --from-key --prev-kv"),
  line("txn", 'value("foo") = "x"\n\nput foo y\nget foo\n\nget foo2\n\n'),
  line(
    "txn",
    'mod("foo") > "0"\nversion("none") = "0"\n\nput t1 v\ndel foo2 --prev-kv\nget t1\n\nput t2 v\n\n',
  ),
  line("txn -w json", 'create("t1") = "0"\n\nput t1 again\n\nget t1\n\n'),
  line("txn", "\n\nput d 1\nput d 2\n\n\n"),
  line("txn", 'value("t1") != "0"\n\nget "" --prefix\n\n\n'),
  line("txn", 'ver("t1") = "0"\n\nget t1\n\n\n'),
  line("compaction 5"),
  line("compaction 5"),
  line("compaction 8 --physical"),
  line("compaction 100000"),
  line("compaction"),
  line("compaction nut"),
  line("get foo --rev=4"),
  line("endpoint health"),
  line("endpoint health -w json"),
  line("endpoint health -w table"),
  line("endpoint status"),
  line("endpoint status -w json"),
  line("endpoint status -w fields"),
  line("endpoint status -w table"),
  line("endpoint hashkv"),
  line("endpoint hashkv --rev=10"),
  line("endpoint hashkv --rev=2"),
  line("endpoint hashkv --rev=100000"),
  line("endpoint hashkv -w json"),
  line("endpoint hashkv -w fields"),
  line("endpoint hashkv -w table"),
  line("member list"),
  line("member list -w json"),
  line("member list -w fields"),
  line("member list -w table"),
  line("member list --hex"),
  line("member remove 7"),
  line("member update 7 --peer-urls=http://127.0.0.1:1"),
  line("member promote 7"),
  line("member add x --peer-urls=nuts"),
  line("move-leader 7"),
  line("alarm list"),
  line("alarm disarm"),
  line("defrag"),
  line("get ~ --prefix -w json"),
  line("check perf --load=nut"),
];

/** A loaded machine can exceed the defaults of 2 and 5 s. */
const TIMEOUTS = ["--dial-timeout=60s", "--command-timeout=60s"];

for (const version of ["3.5.16", "newest"] as const) {
  test(
    `etcdctl ${version} prints the same with Walnut as with etcd`,
    { skip: skipReason() },
    async (t) => {
      await compareOutput(t, etcd(version));
    },
  );
}

async function compareOutput(t: TestContext, tool: EtcdRelease): Promise<void> {
  const testServers = TestServers.for(t);
  const etcdServer = await testServers.start(reference(), await testServers.memberConfig());
  const testedServer = await testServers.start(
    asReference(underTest()),
    await testServers.memberConfig(),
  );
  const differences: string[] = [];
  let succeeded = 0;
  for (const { args, input } of LINES) {
    const [expected, found] = await Promise.all([
      etcdctl(tool, etcdServer, args, input),
      etcdctl(tool, testedServer, args, input),
    ]);
    if (expected.startsWith("exit 0")) succeeded++;
    if (expected !== found) {
      differences.push(
        `etcdctl ${args.join(" ")}\n--- real etcd\n${expected}\n+++ under test\n${found}`,
      );
    }
  }
  t.diagnostic(`${LINES.length} commands: ${succeeded} succeeded, the others failed`);
  assert.ok(succeeded > LINES.length / 2, "most commands succeed with etcd");
  assert.equal(differences.length, 0, differences.join("\n\n"));
}

test(
  "etcdctl saves a snapshot of Walnut, and etcdutl accepts it",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const results = [];
    for (const binary of [reference(), asReference(underTest())]) {
      const server = await testServers.start(binary, await testServers.memberConfig());
      for (let i = 0; i < 200; i++) await server.client.put(`key/${i % 70}`, `value ${i}`);
      await server.client.call("DeleteRange", { key: Buffer.from("key/7") });
      const { hash } = await server.client.hashKV();
      const file = join(testServers.folder, `${binary.name}.${results.length}.snapshot`);
      const saved = await etcdctl(reference(), server, ["snapshot", "save", file]);
      assert.match(saved, /^exit 0/, saved);
      assert.ok(existsSync(file));
      assert.equal(statSync(file).mode & 0o777, 0o600);
      const answers = [];
      for (const name of ["3.5.16", "newest"] as const) {
        const status = await run(etcd(name).etcdutl, ["snapshot", "status", file, "-w", "json"]);
        assert.equal(status.code, 0, status.stderr);
        const { revision, totalKey } = JSON.parse(status.stdout) as {
          revision: number;
          totalKey: number;
        };
        answers.push({ revision, totalKey });
      }
      results.push({ answers, hash, restored: await restoredHash(testServers, file) });
    }
    assert.deepEqual(results[1], results[0]);
  },
);

/** Restores a snapshot with etcdutl, serves it with etcd and returns the hash of all keys. */
async function restoredHash(testServers: TestServers, file: string): Promise<number> {
  const memberConfig = await testServers.memberConfig();
  const peer = `http://127.0.0.1:${memberConfig.peerPort}`;
  const command = `snapshot restore ${file} --data-dir ${memberConfig.dataDir} --name ${memberConfig.name} --initial-cluster ${memberConfig.name}=${peer}`;
  const restored = await run(etcd("3.5.16").etcdutl, [
    ...command.split(" "),
    "--initial-advertise-peer-urls",
    peer,
  ]);
  assert.equal(restored.code, 0, restored.stderr);
  const server = await testServers.start(etcd("3.5.16"), memberConfig);
  const { hash } = await server.client.hashKV();
  await server.stop();
  return hash;
}

/** Runs `etcdctl` and returns its output, without what belongs to one member or one moment. */
async function etcdctl(
  tool: EtcdRelease,
  server: Server,
  args: readonly string[],
  input?: string,
): Promise<string> {
  const output = await run(tool.etcdctl, ["--endpoints", server.address, ...TIMEOUTS, ...args], {
    ...(input === undefined ? {} : { input }),
    env: { ETCDCTL_API: "3" },
  });
  return masked(output, server);
}

function masked({ code, stdout, stderr }: Output, server: Server): string {
  const text = `exit ${code}\n${stdout}${stderr === "" ? "" : `stderr:\n${stderr}`}`;
  return text
    .replace(/LocalAddr: '127\.0\.0\.1:\d+'/g, "LocalAddr: LOCAL")
    // With the colon: the same digits can be part of an ID, a hash or a duration.
    .replaceAll(`1:${server.memberConfig.clientPort}`, "1:CLIENT")
    .replaceAll(`1:${server.memberConfig.peerPort}`, "1:PEER")
    .replace(/etcd-endpoints:\/\/0x[0-9a-f]+/g, "etcd-endpoints://POINTER")
    .replace(/\b\d+(\.\d+)?(ns|µs|ms|s)\b/g, "TIME")
    .replace(/"ts":"[^"]*"/g, '"ts":"TIME"')
    .replace(/\b\d+(\.\d+)? (B|kB|MB)\b/g, "SIZE")
    // IDs: decimal in `json` and `fields`, hex in `simple` and `table`. A short decimal one would
    // pass for hex.
    .replace(
      /"(cluster_id|member_id|ID|MemberID|ClusterID|Leader|leader|memberID)" ?: ?"?\d+"?/g,
      '"$1":ID',
    )
    .replace(/\b[0-9a-f]{11,16}\b/g, "ID")
    .replace(
      /"(raft_term|RaftTerm|raftTerm|raftIndex|raftAppliedIndex|RaftIndex|RaftAppliedIndex)" ?: ?\d+/g,
      '"$1":N',
    )
    .replace(/"(dbSize|dbSizeInUse|DBSize|DBSizeInUse)" ?: ?\d+/g, '"$1":SIZE')
    .replace(/"(version|Version)" ?: ?"3\.5\.\d+"/g, '"$1":"3.5.x"')
    .replace(/"hash(-|_)?time" ?: ?\d+/g, '"hashtime":N')
    // `endpoint status`: version, size, leader, learner, raft term, raft index, applied index,
    // errors.
    .replace(/\b3\.5\.\d+\b/g, "3.5.x")
    .replace(
      /(, |[|│] +)(true|false)(, | +[|│] +)(true|false)(, | +[|│] +)\d+(, | +[|│] +)\d+(, | +[|│] +)\d+/g,
      "$1$2$3$4$5N$6N$7N",
    )
    // The widths of table columns depend on the masked values.
    .replace(/(-|─){3,}/g, "---")
    .replace(/ {2,}/g, " ");
}
