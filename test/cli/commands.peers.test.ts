/**
 * Each command and option of `etcdctl` 3.6 and 3.7 is run three times: etcdctl on etcd, `walnut` on
 * etcd, and etcdctl on Walnut. Output and exit code are the same.
 * docs/reference/differences.md#the-commands lists what differs on purpose.
 */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import type { EtcdVersion } from "../../src/base/versions/server.ts";
import { AUTH_LINES } from "./auth-command-lines.ts";
import { CLIENT_LINES, grantLeases } from "./client-command-lines.ts";
import { CLUSTER_LINES, runOnCluster } from "./cluster-command-lines.ts";
import { inAllFormats, line, normalized, type CommandLine } from "./command-lines.ts";
import { runCommand, RunningCommand } from "./running-commands.ts";
import {
  normalized as normalizedWatch,
  WATCH_LINES,
  writeWatchedKeys,
} from "./watch-command-lines.ts";
import { CHEAP_PASSWORDS } from "../support/auth.ts";
import type { ServerBinary } from "../support/binaries.ts";
import { TestServers, type MemberConfig, type Server } from "../support/servers.ts";
import { versionReached } from "../support/versions.ts";
import {
  assertSameOutputs,
  NEWER_VERSIONS,
  realProgram,
  walnutProgram,
  withoutLayout,
  type Program,
} from "./compared-commands.ts";
import { realEtcd, walnutAs } from "../server/cluster/programs.ts";

const DOWN = "--endpoints=127.0.0.1:1 --command-timeout=200ms";
const ENABLE_DOWNGRADE = line("downgrade enable {older}");
const HEX_FORMATS = ["fields", "json"].map((format) => `--hex -w ${format}`);

/**
 * What 3.6 has added. {older} is the version before that of the server, {file} a path, {learner}
 * the ID of the member that was added last.
 */
const LINES_OF_3_6: readonly CommandLine[] = [
  ...["a 1", "b 1", "c 1 --lease=4d", "a 2"].map((words) => line(`put ${words}`)),
  ...["min-create", "max-create", "min-mod", "max-mod"].flatMap((bound) =>
    ["3", "-1", "x"].map((value) => line(`get ~ --prefix --${bound}-rev=${value}`)),
  ),
  line("get ~ --prefix --min-create-rev=4 --max-create-rev=3"),
  line("get ~ --prefix --min-mod-rev=4 --max-mod-rev=3"),
  line("txn", "\nget a z --min-mod-rev=4\ndel x y\n\n\n"),
  ...["2", "3", "-2", "x"].map((bytes) => line(`get a --max-request-bytes=${bytes}`)),
  ...["5", "500"].map((bytes) => line(`get a --max-recv-bytes=${bytes}`)),
  line("get a --max-request-bytes=20 --max-recv-bytes=10"),
  { args: ["get", "a"], env: { ETCDCTL_MAX_REQUEST_BYTES: "2" } },
  { args: ["put", "big", "--max-request-bytes=4000000"], input: "x".repeat(3_000_000) },
  line("get a --insecure-skip-tls-verify --command-timeout=300ms"),
  ...["s", "l"].map((value) => line(`member list --consistency=${value}`)),
  ...HEX_FORMATS.flatMap((format) =>
    [
      "get c",
      "lease list",
      "lease timetolive 4d",
      "lease keep-alive --once 4d",
      "member list",
      "endpoint status",
      "endpoint hashkv",
      "role list",
    ].map((command) => line(`${command} ${format}`)),
  ),
  line("role add root"),
  ...inAllFormats("role get root"),
  line("role grant-permission root read a"),
  line("role get root"),
  ...["status", "hashkv"].flatMap((command) =>
    ["json", "table", "simple"].map((format) => line(`${DOWN} endpoint ${command} -w ${format}`)),
  ),
  line(`${DOWN} defrag`),
  line("snapshot save {file}"),
  line("completion"),
  line("completion nuts"),
  ...["validate", "enable"].flatMap((action) =>
    ["", " ~", " 3.5 3.6", " nuts", " 3.2"].map((target) => line(`downgrade ${action}${target}`)),
  ),
  ...inAllFormats("downgrade validate {older}"),
  line("downgrade cancel"),
  line("member add x --learner --peer-urls=http://127.0.0.1:9"),
  line("member update {learner} --peer-urls=http://127.0.0.1:8 --hex -w json"),
  line("member remove {learner} --hex -w json"),
  line("member add x --learner --peer-urls=http://127.0.0.1:7 --hex -w json"),
  line("member remove {learner}"),
  ENABLE_DOWNGRADE,
  line("downgrade cancel"),
];

const LINES_OF_3_7: readonly CommandLine[] = [
  ...["a 1", "b 1"].map((words) => line(`put ${words}`)),
  ...inAllFormats("get ~ --prefix --stream"),
  ...[
    "--limit=1 -w json",
    "--keys-only",
    "--count-only -w fields",
    "--rev=2",
    "--rev=99",
    "--order=DESCEND",
    "--min-mod-rev=3",
    "--max-recv-bytes=5",
  ].map((flags) => line(`get ~ --prefix --stream ${flags}`)),
  line("get absent --stream=true -w json"),
  line("user add root:secret"),
  line("auth enable"),
  line("get a --auth-jwt-token={token}"),
  line("get a --auth-jwt-token={token} --user=nobody"),
  line("get a --auth-jwt-token={token} --stream"),
  line("get a --auth-jwt-token=nuts"),
];

/** With the alarm NOSPACE. */
const ALARM_LINES: readonly CommandLine[] = [
  ...inAllFormats("alarm list"),
  line("alarm list --hex -w fields"),
  ...["simple", "json", "fields"].map((format) => line(`endpoint status -w ${format}`)),
  ...inAllFormats("endpoint health"),
  ...["user add root:secret", "user add user:secret", "auth enable"].map((words) => line(words)),
  // `user` has no permissions.
  ...["root", "user"].flatMap((name) =>
    ["put a 1", "get a", "del a", "lease grant 9", "alarm list"]
      .concat(
        ["status", "hashkv", "health"].map((command) => `endpoint ${command} --cluster -w json`),
      )
      .map((words) => line(`${words} --user=${name}:secret`)),
  ),
  line("alarm disarm --user=root:secret"),
];

async function raiseAlarm({ client }: Server): Promise<void> {
  const { header } = await client.call("Status", {});
  const memberID = (header as { readonly member_id: bigint }).member_id;
  await client.call("Alarm", { action: 1, memberID, alarm: 1 });
}

/** Returns the outputs of all lines. */
type Pass = (binary: ServerBinary, program: Program) => Promise<string[]>;

async function compareThreeWays(
  t: TestContext,
  version: EtcdVersion,
  lines: readonly Pick<CommandLine, "args">[],
  pass: Pass,
): Promise<void> {
  const etcd = realEtcd(version);
  const etcdctl = realProgram(etcd.etcdctl);
  const expected = await pass(etcd, etcdctl);
  await t.test("walnut on etcd", async () =>
    assertSameOutputs(lines, expected, await pass(etcd, walnutProgram(version))),
  );
  await t.test("etcdctl on Walnut", async () =>
    assertSameOutputs(lines, expected, await pass(walnutAs(version), etcdctl)),
  );
}

/** Each pass has a new member on the same ports, so that it has the same ID. */
async function compareOnMember(
  t: TestContext,
  version: EtcdVersion,
  lines: readonly CommandLine[],
  prepare: (server: Server) => Promise<void>,
): Promise<void> {
  const testServers = TestServers.for(t);
  const memberConfig = await testServers.memberConfig();
  const texts = {
    older: `3.${Number(version.slice(2)) - 1}`,
    file: join(testServers.folder, "snapshot.db"),
  };
  await compareThreeWays(t, version, lines, async (binary, program) => {
    const server = await startMember(testServers, binary, memberConfig, version);
    try {
      await prepare(server);
      const outputs: string[] = [];
      for (const each of lines) {
        outputs.push(await runLine(server, program, each, texts));
        // The leader lowers the version a moment later, and the next command prints it.
        if (each === ENABLE_DOWNGRADE) await versionReached([server], texts.older);
      }
      return outputs;
    } finally {
      await server.stop();
    }
  });
}

/**
 * Starts a new member, and waits until it has the storage version, which etcd stores a moment after
 * it is ready.
 */
async function startMember(
  testServers: TestServers,
  binary: ServerBinary,
  memberConfig: MemberConfig,
  version: EtcdVersion,
): Promise<Server> {
  rmSync(memberConfig.dataDir, { recursive: true, force: true });
  const server = await testServers.start(binary, memberConfig, { flags: CHEAP_PASSWORDS });
  await versionReached([server], version);
  return server;
}

async function runLine(
  server: Server,
  program: Program,
  each: CommandLine,
  texts: Readonly<Record<string, string>>,
): Promise<string> {
  const args = each.args.some((word) => word.startsWith("--endpoints"))
    ? []
    : ["--endpoints", server.address];
  for (const word of each.args) {
    const name = /\{(\w+)\}/.exec(word)?.[1];
    args.push(
      name === undefined
        ? word
        : word.replace(`{${name}}`, texts[name] ?? (await lookUp(server, name))),
    );
  }
  const text = normalized(withoutLayout(await program({ ...each, args }), args)).replaceAll(
    '"etcdctl ',
    '"walnut ',
  );
  if (!args.includes("member") || args.includes("list")) return text;
  // The ID of an added member, and so its position, depends on the time.
  return text
    .replace(/(?<=Member |"ID":") *[0-9a-f]+/g, "ID")
    .split(/(?<=\[|\},|CLUSTER=")|[\]\n,]|"$/m)
    .sort()
    .join("\n");
}

async function lookUp({ client, address }: Server, name: string): Promise<string> {
  if (name === "token") {
    const body = JSON.stringify({ name: "root", password: "secret" });
    const response = await fetch(`http://${address}/v3/auth/authenticate`, {
      method: "POST",
      body,
    });
    return ((await response.json()) as { readonly token: string }).token;
  }
  const { members } = await client.call("MemberList", { linearizable: true });
  return (members as readonly { ID: bigint; name?: string }[])
    .find((member) => !member.name)!
    .ID.toString(16);
}

for (const version of NEWER_VERSIONS) {
  test(`${version}: keys, leases, endpoints and maintenance`, (t) =>
    compareOnMember(t, version, CLIENT_LINES, grantLeases));

  test(`${version}: auth, user and role`, (t) =>
    compareOnMember(t, version, AUTH_LINES, () => Promise.resolve()));

  test(`${version}: the commands and flags of 3.6`, (t) =>
    compareOnMember(t, version, LINES_OF_3_6, grantLeases));

  test(`${version}: a member with an alarm`, (t) =>
    compareOnMember(t, version, ALARM_LINES, raiseAlarm));

  test(`${version}: a cluster of three`, async (t) => {
    const testServers = TestServers.for(t);
    const memberConfigs = await testServers.threeMemberConfigs();
    await compareThreeWays(t, version, CLUSTER_LINES, (binary, program) => {
      for (const { dataDir } of memberConfigs) rmSync(dataDir, { recursive: true, force: true });
      return runOnCluster(testServers, binary, memberConfigs, async (args, each) =>
        withoutLayout(await program({ ...each, args }), args),
      );
    });
  });

  test(`${version}: watch`, async (t) => {
    const testServers = TestServers.for(t);
    const memberConfig = await testServers.memberConfig();
    const outputsOn = async (
      binary: ServerBinary,
      command: readonly string[],
    ): Promise<string[]> => {
      const server = await startMember(testServers, binary, memberConfig, version);
      await writeWatchedKeys(server);
      const outputs: string[] = [];
      for (const each of WATCH_LINES) {
        outputs.push(normalizedWatch(await runCommand(command, server.address, each)));
      }
      await server.stop();
      return outputs;
    };
    const etcd = realEtcd(version);
    const expected = await outputsOn(etcd, [etcd.etcdctl]);
    const compare = async (binary: ServerBinary, command: readonly string[]): Promise<void> =>
      assertSameOutputs(WATCH_LINES, expected, await outputsOn(binary, command), /\nend\n/);
    await t.test("walnut on etcd", () => compare(etcd, walnutAs(version).command));
    await t.test("etcdctl on Walnut", () => compare(walnutAs(version), [etcd.etcdctl]));
  });

  test(`${version}: the version, and the flags of --debug`, async () => {
    const outputOf = async (program: Program): Promise<string[]> => {
      const { stdout } = await program(line("version"));
      const { stderr } = await program(line(`${DOWN} get a --debug --max-recv-bytes=0x10`));
      return `${stdout}${stderr}`
        .split("\n")
        .filter((text) => /^(etcdctl|API|ETCDCTL_)/.test(text));
    };
    const expected = await outputOf(realProgram(realEtcd(version).etcdctl));
    assert.ok(expected.length > 20);
    assert.deepEqual(await outputOf(walnutProgram(version)), expected);
  });

  test(`${version}: make-mirror`, async (t) => {
    const testServers = TestServers.for(t);
    const etcd = realEtcd(version);
    const [source, target] = await testServers.startPair(etcd, etcd);
    for (const key of ["old", "gone", "new"]) await source.client.put(key, "1");
    await source.client.call("Compact", { revision: 3 });
    await source.client.put("last", "1");
    const mirrored = async (
      command: readonly string[],
      prefix: string,
      flags: readonly string[],
    ): Promise<string> => {
      const args = ["make-mirror", target.address, `--dest-prefix=${prefix}`, ...flags];
      const mirror = new RunningCommand(command, source.address, { args });
      t.after(() => mirror.end());
      const watch = { args: ["watch", `${prefix}last`, "--rev=1"], until: /last/ };
      await runCommand([etcd.etcdctl], target.address, watch);
      // The first copy is written in any order, the changes after it are not.
      await source.client.put("sync", prefix);
      await runCommand([etcd.etcdctl], target.address, {
        args: ["watch", `${prefix}sync`, "--rev=1"],
        until: new RegExp(`sync\\n${prefix}`),
      });
      await mirror.end();
      const { stdout } = await runCommand([etcd.etcdctl], target.address, {
        args: ["get", prefix, "--prefix", "--keys-only"],
      });
      return stdout.replaceAll(prefix, "");
    };
    for (const rev of [0, 1, 4]) {
      const flags = [`--rev=${rev}`, "--max-txn-ops=1"];
      const expected = await mirrored([etcd.etcdctl], `etcd${rev}/`, flags);
      assert.equal(expected.includes("old"), rev <= 1);
      assert.equal(await mirrored(walnutAs(version).command, `walnut${rev}/`, flags), expected);
    }
  });
}

test("3.7: the flags of 3.7", (t) =>
  compareOnMember(t, "3.7", LINES_OF_3_7, () => Promise.resolve()));
