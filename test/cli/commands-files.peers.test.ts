/**
 * Each command and option of `etcdutl` 3.6 and 3.7 prints the same as `walnut`, on the files of
 * etcd and on those of Walnut.
 */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { inAllFormats, line, type CommandLine } from "./command-lines.ts";
import type { ServerBinary } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";
import {
  assertSameOutputs,
  NEWER_VERSIONS,
  realProgram,
  walnutProgram,
  type Program,
} from "./compared-commands.ts";
import { realEtcd, walnutAs } from "../server/cluster/programs.ts";

const DB = "{}/data/member/snap/db";
const migrate = (flags: string): CommandLine[] => [
  line(`migrate --data-dir={}/data ${flags}`),
  line(`snapshot status ${DB} -w json`),
];

/**
 * {} is a folder with a data directory, a snapshot from before its compaction at revision 5, and
 * one from after it.
 */
const LINES: readonly CommandLine[] = [
  ...inAllFormats("snapshot status {}/before.db"),
  line("snapshot status {}/after.db"),
  line("snapshot status {}/none"),
  line("snapshot status"),
  line("snapshot restore {}/after.db --data-dir={}/restored --bump-revision=100 --mark-compacted"),
  line("snapshot restore {}/after.db --data-dir={}/restored"),
  line(
    "snapshot restore {}/after.db --name={}/named --initial-cluster={}/named=http://localhost:2380",
  ),
  line("snapshot restore {}/after.db --data-dir={}/named.etcd"),
  line("snapshot restore"),
  line("hashkv {}/restored/member/snap/db"),
  // etcdutl changes the file, so these come after the others.
  ...inAllFormats("hashkv {}/before.db"),
  ...["before", "after"].flatMap((file) =>
    ["0", "1", "3", "5", "6", "99", "-1", "x"].map((rev) =>
      line(`hashkv {}/${file}.db --rev=${rev}`),
    ),
  ),
  line("hashkv"),
  line("hashkv a b"),
  line("hashkv {}/none"),
  line("migrate"),
  line("migrate --data-dir={}/data"),
  line("migrate --data-dir={}/none --target-version=3.5"),
  ...["3", "3.6.0", "3.x", "3.6-a", "3.4", "4.0"].map((text) =>
    line(`migrate --data-dir={}/data --target-version=${text}`),
  ),
  ...[
    "3.6",
    "3.5",
    "3.5",
    "3.7",
    "3.8",
    "3.9 --force",
    "3.6",
    "3.5 --force",
    "3.6 --force=false",
  ].flatMap((flags) => migrate(`--target-version=${flags}`)),
  line("defrag --data-dir={}/data"),
  line(`hashkv ${DB}`),
];

const TIMEOUT_LINES: readonly CommandLine[] = [
  line("--timeout 1s hashkv {}/before.db"),
  line("snapshot status {}/none --timeout=0"),
  line("hashkv {}/before.db --timeout=nuts"),
];

/**
 * Fills the folder with the files of a server. Without leases, on which `etcdutl hashkv` 3.6
 * crashes.
 */
async function writeFiles(
  testServers: TestServers,
  binary: ServerBinary,
  etcdctl: Program,
  folder: string,
): Promise<void> {
  const memberConfig = await testServers.memberConfig();
  const server = await testServers.start(binary, memberConfig);
  const commands = [
    "put a 1",
    "put b 1",
    "put a 2",
    "del b",
    "put c 1",
    "put d 1",
    "del c",
    "snapshot save {}/before.db",
    "compaction 5 --physical",
    "snapshot save {}/after.db",
  ];
  mkdirSync(folder);
  for (const text of commands) {
    const { code, stderr } = await etcdctl(
      inFolder(line(`${text} --endpoints=${server.address}`), folder),
    );
    assert.equal(code, 0, stderr);
  }
  await server.stop();
  cpSync(memberConfig.dataDir, join(folder, "data"), { recursive: true });
}

function inFolder({ args }: CommandLine, folder: string): CommandLine {
  return { args: args.map((word) => word.replaceAll("{}", folder)) };
}

async function outputsOf(
  program: Program,
  lines: readonly CommandLine[],
  original: string,
): Promise<string[]> {
  const folder = `${original}.copy`;
  cpSync(original, folder, { recursive: true });
  const outputs: string[] = [];
  for (const each of lines) {
    const { code, stdout, stderr } = await program(inFolder(each, folder));
    // The size of a file that was written depends on the pages that were free.
    outputs.push(
      `exit ${code}\n${stdout.replace(/"totalSize":\d+/, (size) => (each.args.includes(DB) ? "SIZE" : size))}${/^Error: .*/m.exec(stderr)?.[0] ?? ""}`,
    );
  }
  rmSync(folder, { recursive: true });
  return outputs;
}

for (const version of NEWER_VERSIONS) {
  for (const writer of ["etcd", "Walnut"]) {
    test(`${version}: etcdutl's commands on the files of ${writer}`, async (t) => {
      const testServers = TestServers.for(t);
      const etcd = realEtcd(version);
      const folder = join(testServers.folder, "files");
      await writeFiles(
        testServers,
        writer === "etcd" ? etcd : walnutAs(version),
        realProgram(etcd.etcdctl),
        folder,
      );
      const lines = [...LINES, ...(version === "3.7" ? TIMEOUT_LINES : [])];
      const expected = await outputsOf(realProgram(etcd.etcdutl), lines, folder);
      assertSameOutputs(lines, expected, await outputsOf(walnutProgram(version), lines, folder));
    });
  }
}

test("3.7: a directory in use is refused after --timeout, with the exit code of etcdutl", async (t) => {
  const testServers = TestServers.for(t);
  const etcd = realEtcd("3.7");
  const { dataDir } = (await testServers.start(etcd, await testServers.memberConfig()))
    .memberConfig;
  for (const text of [
    "defrag --data-dir={}",
    "migrate --data-dir={} --target-version=3.6",
    "hashkv {}/member/snap/db",
  ]) {
    const each = inFolder(line(`${text} --timeout=100ms`), dataDir);
    assert.equal((await realProgram(etcd.etcdutl)(each)).code, 2, text);
    assert.equal((await walnutProgram("3.7")(each)).code, 2, text);
  }
});

test("etcd 3.6 starts on a directory of 3.7 that was migrated, with the same hash", async (t) => {
  const testServers = TestServers.for(t);
  const memberConfig = await testServers.memberConfig();
  const etcdctl = realProgram(realEtcd("3.7").etcdctl);
  const walnut = walnutProgram("3.7");
  const newer = await testServers.start(realEtcd("3.7"), memberConfig);
  const at = `--endpoints=${newer.address}`;
  await newer.client.put("a", "1");
  const { stdout: hash } = await etcdctl(line(`${at} endpoint hashkv`));
  assert.equal((await walnut(line(`${at} downgrade enable 3.6`))).code, 0);
  while (
    !(await walnut(line(`${at} endpoint status -w json`))).stdout.includes(
      '"storageVersion":"3.6.0"',
    )
  );
  await newer.stop();
  const migrateTo = async (target: string): Promise<void> =>
    assert.equal(
      (
        await walnut(
          inFolder(line(`migrate --data-dir={} --target-version=${target}`), memberConfig.dataDir),
        )
      ).code,
      0,
    );
  await migrateTo("3.7");
  await assert.rejects(
    testServers.start(realEtcd("3.6"), memberConfig),
    /version .{1,2}3\.7\.0.{1,2} is not supported/,
  );
  await migrateTo("3.6");
  await testServers.start(realEtcd("3.6"), memberConfig);
  assert.equal((await etcdctl(line(`${at} endpoint hashkv`))).stdout, hash);
});
