/** Command lines, variables and configuration files are accepted and rejected as by real etcd. */
import assert from "node:assert/strict";
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { ArgumentError } from "../../src/config/environment/argument-error.ts";
import { parseArguments } from "../../src/config/server/arguments.ts";
import { flagDescription, isFlagName } from "../../src/config/server/flags.ts";
import { settingsOf } from "../../src/config/server/settings/settings.ts";
import { SERVERS } from "../../src/base/versions/server.ts";
import { etcd, skipReason, walnut, type ServerBinary } from "../support/binaries.ts";
import { chooseSeed } from "../support/random.ts";
import { runToEnd, TestServers } from "../support/servers.ts";
import { run } from "../support/tools.ts";

interface Case {
  readonly flags?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  readonly file?: string | Buffer;
}

const line = (...flags: string[]): Case => ({ flags });
const listen = (url: string): Case =>
  line(`--listen-client-urls=${url}`, "--advertise-client-urls=http://127.0.0.1:1");

/** Rejected by etcd 3.5.30, with an exit code that Walnut must have, too. */
const REJECTED: readonly Case[] = [
  line("--nosuch"),
  line("--nosuch=3"),
  line("extra"),
  line("-"),
  line("--", "x"),
  line("---name=x"),
  line("--=x"),
  line("--name"),
  line("--version", "--nosuch"),
  line("--pre-vote", "false"),
  line("--pre-vote=tRuE"),
  line("--heartbeat-interval=abc"),
  line("--heartbeat-interval=0"),
  line("--heartbeat-interval=-1"),
  line("--election-timeout=0"),
  line("--election-timeout=400"),
  line("--election-timeout=50001"),
  line("--heartbeat-interval=1000", "--election-timeout=1500"),
  line("--snapshot-count=-1"),
  line("--quota-backend-bytes=1e9"),
  line("--backend-batch-interval=5"),
  line("--initial-cluster-state=bad"),
  line("--logger=bad"),
  line("--log-outputs="),
  line("--config-file=/nowhere/at/all"),
  line("--listen-client-urls=http://127.0.0.1:1"),
  listen("127.0.0.1:1"),
  listen("ftp://127.0.0.1:1"),
  listen("http://127.0.0.1"),
  listen("http://127.0.0.1:1/"),
  listen("http://127.0.0.1:1/path"),
  listen("http://example.com:1"),
  listen("http://:1"),
  listen("https://127.0.0.1:1"),
  line("--advertise-client-urls=bad"),
  line("--advertise-client-urls=http://bad"),
  line("--advertise-client-urls=http://:1"),
  line("--listen-peer-urls=https://127.0.0.1:1"),
  line("--listen-peer-urls=http://example.com:1"),
  line("--peer-cert-file=/nowhere"),
  line("--peer-key-file=/nowhere"),
  listen("unixs://walnut-never"),
  line("--listen-metrics-urls=https://127.0.0.1:1"),
  line("--listen-client-http-urls=http://example.com:1"),
  line("--listen-client-http-urls=http://localhost:2379"),
  line("--tls-min-version=TLS1.1"),
  line("--tls-min-version=1.2"),
  line("--tls-max-version=TLS1.0"),
  line("--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2"),
  line("--tls-min-version=TLS1.3", "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"),
  line("--cipher-suites=ECDHE-RSA-AES128-GCM-SHA256"),
  line("--cipher-suites=TLS_NO_SUCH"),
  line("--cipher-suites="),
  line("--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,"),
  line("--cipher-suites=", "--tls-min-version=TLS1.3"),
  line("--cors="),
  line("--cors=*,"),
  line("--listen-peer-urls=,"),
  line("--initial-cluster="),
  line("--client-cert-auth=maybe"),
  line("--self-signed-cert-validity=-1"),
  line(
    "--auto-tls",
    "--self-signed-cert-validity=0",
    "--listen-client-urls=https://127.0.0.1:1",
    "--advertise-client-urls=https://127.0.0.1:1",
  ),
  line("--max-concurrent-streams=-1"),
  line("--grpc-keepalive-min-time=5"),
  line("--initial-cluster=default"),
  line("--initial-cluster=other=http://localhost:2380"),
  line("--initial-cluster=default=http://localhost:2380,other=http://localhost:2380"),
  line("--initial-cluster=default=http://localhost:2380,other=localhost:2381"),
  line("--initial-cluster=default=http://127.0.0.1:2222"),
  line("--experimental-corrupt-check-time=5"),
  line("--raft-read-timeout=x"),
  line("--experimental-compact-hash-check-time=0s"),
  line("--enable-log-rotation"),
  line("--enable-log-rotation", "--log-outputs=stderr"),
  line("--enable-log-rotation", "--log-outputs=/tmp/a,/tmp/b"),
  line("--enable-log-rotation", "--log-outputs=stderr,/dev/null", "--log-rotation-config-json="),
  line("--enable-log-rotation", "--log-outputs=stderr,/dev/null", "--log-rotation-config-json={"),
  line(
    "--enable-log-rotation",
    "--log-outputs=stderr,/dev/null",
    '--log-rotation-config-json={"maxsize": true}',
  ),
  line("--log-outputs=default,stderr"),
  line("--discovery-srv=example.invalid", "--initial-cluster=default=http://localhost:2380"),
  line("--discovery-srv=example.invalid"),
  line("--experimental-corrupt-check-time=2562048h"),
  line(
    "--experimental-enable-distributed-tracing",
    "--experimental-distributed-tracing-sampling-rate=-1",
  ),
  line("--experimental-compaction-batch-limit=1s"),
  line("--enable-v2=x"),
  line("--proxy=bad"),
  line("--proxy-failure-wait=x"),
  line("--discovery-fallback=bad"),
  line("--v2-deprecation=bad"),
  line("--max-concurrent-streams=4294967296"),
  line("--quota-backend-bytes=9223372036854775808"),
  line("--log-outputs=systemd/journal,stderr"),
  { env: { ETCD_SNAPSHOT_COUNT: "abc" } },
  { flags: ["--name=a"], env: { ETCD_NAME: "a" } },
  { file: "snapshot-count: abc" },
  { file: "snapshot-count: '5'" },
  { file: "backend-batch-interval: 1 second" },
  { file: "pre-vote: 'yes'" },
  { file: "name: y" },
  { file: "listen-client-urls: [http://127.0.0.1:1]" },
  { file: "log-outputs: stderr" },
  { file: "peer-transport-security: { cert-file: 1 }" },
  { file: "peer-transport-security: { client-cert-auth: 'yes' }" },
  { file: "peer-transport-security: { cert-file: /nowhere }" },
  { file: "peer-transport-security: { allowed-cn: a }" },
  { file: "client-transport-security: { cert-file: 1 }" },
  { file: "client-transport-security: { client-cert-auth: 'yes' }" },
  { file: "client-transport-security: { allowed-hostname: a }" },
  { file: "tls-min-version: TLS1.1" },
  { file: "cipher-suites: [TLS_NO_SUCH]" },
  { file: "Peer-Transport-Security: { CERT-FILE: /nowhere }" },
  { file: "peer-transport-security: abc" },
  { file: "peer-transport-security: []" },
  { file: "Snapshot-Count: '5'" },
  { file: "log-outputs: [5]" },
  { file: "grpc-keepalive-min-time: 5.5" },
  { file: "max-concurrent-streams: 4294967296" },
  { file: "proxy: off" },
  { file: "logger: ''" },
  { file: "initial-cluster: ''" },
  { file: Buffer.from("wal-dir: caf\xe9", "latin1") },
  { file: "- 1" },
  { file: ": : :" },
];

/**
 * Each case starts both servers, so a run tests only a share of them, selected by the seed;
 * `WALNUT_CASES=all` tests all.
 */
const SHARE_OF_CASES = 6;

/** Handled without starting a member. */
const WITHOUT_MEMBER: readonly Case[] = [
  line("--version"),
  line("--name=x", "-version"),
  line("--help"),
  line("-h"),
];

async function exitCode(
  binary: ServerBinary,
  testServers: TestServers,
  { flags = [], env = {}, file }: Case,
): Promise<number | null> {
  const dataDir = join(testServers.folder, "never");
  const path = join(testServers.folder, "etcd.yml");
  if (file !== undefined) {
    writeFileSync(
      path,
      Buffer.concat([`data-dir: ${dataDir}\n`, file, "\n"].map((part) => Buffer.from(part))),
    );
  }
  const [command, ...first] = binary.command;
  const more = file === undefined ? flags : [`--config-file=${path}`];
  const { code, stdout, stderr } = await run(
    "timeout",
    ["60", command!, ...first, `--data-dir=${dataDir}`, ...more],
    {
      env,
    },
  );
  assert.ok(
    binary.family === "etcd" || !existsSync(dataDir),
    `${describe({ flags, env })} made a directory`,
  );
  rmSync(dataDir, { recursive: true, force: true });
  if (binary.family === "walnut" && code !== 0) {
    assert.match(
      stderr,
      /(^walnut: |"error":")[A-Z_]+: /m,
      `a sentence for ${describe({ flags, env })}: ${stdout}${stderr}`,
    );
  }
  return code;
}

const describe = (one: Case): string => JSON.stringify(one);

test(
  "Walnut rejects the settings that real etcd rejects, with the same exit code",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const seed = chooseSeed(process.env["WALNUT_SEED"]);
    const isAll = process.env["WALNUT_CASES"] === "all";
    const rejected = REJECTED.filter(
      (_, i) => isAll || i % SHARE_OF_CASES === seed % SHARE_OF_CASES,
    );
    t.diagnostic(`seed ${seed}: ${rejected.length} of ${REJECTED.length} rejected cases`);
    for (const one of [...rejected, ...WITHOUT_MEMBER]) {
      // Both use the same configuration file, so they run one after the other.
      const theirs = await exitCode(etcd("newest"), testServers, one);
      const ours = await exitCode(walnut(), testServers, one);
      assert.equal(ours, theirs, describe(one));
      assert.equal(theirs === 0, WITHOUT_MEMBER.includes(one), describe(one));
    }
  },
);

/**
 * Mode and retention of the automatic compaction, with the error of etcd 3.5.30; undefined where it
 * starts. A negative duration in periodic mode is missing, since etcd sometimes starts with it and
 * sometimes panics.
 */
const COMPACTIONS: readonly (readonly [mode: string, retention: string, error?: RegExp])[] = [
  ["periodic", "0"],
  ["periodic", "+1"],
  ["periodic", "1.5h"],
  ["periodic", "-1", /missing unit in duration/],
  ["periodic", "0.5", /missing unit in duration/],
  ["periodic", "1d", /unknown unit/],
  ["periodic", "1_000", /invalid duration|unknown unit/],
  ["periodic", "3000000h", /invalid duration/],
  ["periodic", "soon", /invalid duration/],
  ["revision", ""],
  ["revision", "1000"],
  ["revision", "5m"],
  ["revision", "-5m"],
  ["revision", "0.5s"],
  ["revision", "-0"],
  ["revision", "9223372036854775807"],
  ["revision", "9223372036854775808", /missing unit in duration/],
  ["revision", "-5", /missing unit in duration/],
  ["revision", "1.5", /missing unit in duration/],
  ["", "1"],
  ["", "0s"],
  ["", "5m", /unsupported compaction mode/],
  ["bad", "0", /unknown auto-compaction-mode/],
];

test(
  "the automatic compaction accepts the same settings as real etcd",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const seed = chooseSeed(process.env["WALNUT_SEED"]);
    for (const [i, [mode, retention, error]] of COMPACTIONS.entries()) {
      const flags = [`--auto-compaction-mode=${mode}`, `--auto-compaction-retention=${retention}`];
      const parse = (): unknown => settingsOf(parseArguments(flags).given);
      if (error === undefined) assert.doesNotThrow(parse, flags.join(" "));
      else assert.throws(parse, ArgumentError, flags.join(" "));
      if (process.env["WALNUT_CASES"] !== "all" && i % SHARE_OF_CASES !== seed % SHARE_OF_CASES) {
        continue;
      }
      const { exit, log } = await runToEnd(etcd("newest"), await testServers.memberConfig(), {
        flags,
      });
      if (error === undefined) assert.equal(exit, "still running", flags.join(" "));
      else assert.match(log.join("\n"), error, flags.join(" "));
    }
  },
);

/** Accepted by etcd 3.5.30. */
const SERVED: Case = {
  flags: [
    "-snapshot-count=0x10",
    "--max-wals",
    "1_000",
    "--pre-vote=T",
    "--quota-backend-bytes=-1",
    "--backend-batch-interval=-1s",
    "--experimental-snapshot-catchup-entries=0",
    "--max-request-bytes=10000",
    "--grpc-keepalive-min-time=5000ms",
    "--max-concurrent-streams=0",
    "--experimental-compaction-batch-limit=-1",
    "--listen-client-urls=",
    "--peer-cert-allowed-cn=",
    "--backend-bbolt-freelist-type=array",
    "--strict-reconfig-check=false",
    // Flags without effect here.
    "--enable-v2",
    "--experimental-enable-v2v3=/v2",
    "--v2-deprecation=not-yet",
    "--proxy=off",
    "--proxy-failure-wait=7",
    "--discovery-fallback=exit",
    "--experimental-enable-distributed-tracing",
    "--experimental-distributed-tracing-sampling-rate=5",
    "--socket-reuse-port",
    "--metrics=another",
    "--log-level=INFO",
    "--auto-compaction-mode=",
    "--force",
    "--cluster-active-size=9",
  ],
  env: {
    ETCD_MAX_TXN_OPS: "0x80",
    ETCD_UNSUPPORTED_ARCH: "arm64",
    ETCD_NOSUCH: "1",
    ETCD_MAX_SNAPSHOTS: "",
  },
};

test("unusual spellings that real etcd accepts are accepted", { skip: skipReason() }, async (t) => {
  const testServers = TestServers.for(t);
  const memberConfig = await testServers.memberConfig();
  for (const binary of [etcd("newest"), walnut()]) {
    const server = await testServers.start(binary, memberConfig, {
      flags: [...SERVED.flags!, "--"],
      env: { ...SERVED.env },
    });
    assert.ok((await server.client.put("a", binary.name)) > 1);
    await server.stop();
  }
});

test(
  "every flag in etcd's help has the same default, unless that is unsafe",
  { skip: skipReason() },
  async () => {
    const [command] = etcd("newest").command;
    const { stdout } = await run(command!, ["--help"]);
    const shown = [...stdout.matchAll(/^ +--([a-z0-9-]+) '(.*)'$/gm)].map(
      ([, name, usual]) => [name!, usual!] as const,
    );
    assert.ok(shown.length > 90, `${shown.length} flags`);
    // The help shows a different default for these.
    const different = new Set([
      "max-concurrent-streams",
      "initial-cluster",
      "experimental-downgrade-check-time",
    ]);
    different.add("cors"); // one of the safer defaults in docs/reference/differences.md
    for (const [name, usual] of shown) {
      assert.ok(isFlagName(name), name);
      const ours =
        name === "snapshot-count"
          ? String(SERVERS["3.5"].snapshotCount)
          : flagDescription(name).default;
      if (usual !== "" && !different.has(name)) assert.equal(ours, usual, name);
    }
  },
);

/** Keys in different cases, numbers and dates without quotes, a repeated key, a second document. */
const FILE = `
Name: m1
DATA-DIR: somewhere-else
Initial-Cluster-Token: 2024-01-01
snapshot-count: 1e4
quota-backend-bytes: 9223372036854775807
max-wals: 3
max-wals: 4
enable-v2: true
raft-read-timeout: 10s
peer-transport-security:
Client-Transport-Security: { Cert-File: , client-cert-auth: no }
nosuch: { a: [1] }
Data-Dir: FOLDER
Listen-Client-Urls: CLIENT
Advertise-Client-Urls: CLIENT
Listen-Peer-Urls: PEER
Initial-Advertise-Peer-Urls: PEER
Initial-Cluster: m1=PEER
---
name: [
`;

test(
  "a configuration file is read as by etcd, in every encoding",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const memberConfig = await testServers.memberConfig();
    const path = join(testServers.folder, "etcd.yml");
    const text = FILE.replaceAll("CLIENT", `http://127.0.0.1:${memberConfig.clientPort}`)
      .replaceAll("PEER", `http://127.0.0.1:${memberConfig.peerPort}`)
      .replace("FOLDER", memberConfig.dataDir);
    const saved: readonly (readonly [ServerBinary, Buffer])[] = [
      [etcd("newest"), Buffer.from(`\ufeff${text}`.replaceAll("\n", "\r"), "utf16le")],
      [walnut(), Buffer.from(`\ufeff${text}`.replaceAll("\n", "\r"), "utf16le")],
      [walnut(), Buffer.from(`\ufeff${text}`)],
    ];
    for (const [binary, bytes] of saved) {
      writeFileSync(path, bytes);
      const server = await testServers.start(binary, memberConfig, {
        flags: [`--config-file=${path}`],
      });
      assert.ok((await server.client.put("a", binary.name)) > 1);
      await server.stop();
    }
    assert.ok(existsSync(join(memberConfig.dataDir, "member")));
  },
);

test(
  "members of Walnut and etcd form a cluster over unix sockets",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const memberConfigs = [
      await testServers.memberConfig("m1"),
      await testServers.memberConfig("m2"),
    ];
    const urls = memberConfigs.map((_seat, at) => `unix://member${at}:1`);
    const cluster = memberConfigs.map(({ name }, at) => `${name}=${urls[at]!}`).join(",");
    const members = await Promise.all(
      [walnut(), etcd("newest")].map((binary, at) => {
        const flags = ["listen-peer-urls", "initial-advertise-peer-urls"].map(
          (name) => `--${name}=${urls[at]!}`,
        );
        // The path of the socket is relative to the working directory.
        const wrap = ["env", "-C", testServers.folder];
        return testServers.start(binary, memberConfigs[at]!, {
          flags: [...flags, `--initial-cluster=${cluster}`],
          wrap,
        });
      }),
    );
    const revision = await members[0]!.client.put("a", "1");
    assert.equal(await members[1]!.client.revision(), revision);
  },
);
