/**
 * The server has the flags and feature gates of real etcd 3.5, 3.6 and 3.7, with their defaults and
 * errors.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { ACCEPTED_GATES, resolveGates } from "../../src/config/server/feature-gates.ts";
import { SERVER_FLAGS } from "../../src/config/server/flag-table.ts";
import { flagDescription, type FlagName, isFlagName } from "../../src/config/server/flags.ts";
import { FLAG_BEHAVIOURS } from "../../src/base/versions/flags.ts";
import { ETCD_VERSIONS, type EtcdVersion, SERVERS } from "../../src/base/versions/server.ts";
import { discoveryFlags, sizeKey } from "../support/discovery.ts";
import { peerUrl, runToEnd, TestServers } from "../support/servers.ts";
import { run, type Output } from "../support/tools.ts";
import { realEtcd, walnutAs } from "../server/cluster/programs.ts";

const NAMES = Object.keys(SERVER_FLAGS) as FlagName[];

const runEtcd = (version: EtcdVersion, args: readonly string[]): Promise<Output> =>
  run(realEtcd(version).command[0]!, args);

/** A value that every version accepts. */
function valueOf(name: FlagName): string {
  const { default: usual, kind } = flagDescription(name);
  if (name === "v2-deprecation") return "write-only";
  return usual === "" && kind === "duration" ? "0s" : usual;
}

/** Asks the program's parser: its help leaves flags out. */
async function namesKnownTo(version: EtcdVersion): Promise<FlagName[]> {
  for (let names = NAMES; ;) {
    const { code, stderr } = await runEtcd(version, [
      ...names.map((name) => `--${name}=${valueOf(name)}`),
      "--version",
    ]);
    if (code === 0) return names;
    const unknown = /flag provided but not defined: -(\S+)/.exec(stderr)?.[1];
    assert.ok(unknown !== undefined, stderr);
    names = names.filter((name) => name !== unknown);
  }
}

test("every flag that is not marked as Walnut's own is one of etcd's; 3.7 has the new name of each renamed flag, and not the former one", async () => {
  const known = new Map<EtcdVersion, FlagName[]>();
  for (const version of ETCD_VERSIONS) known.set(version, await namesKnownTo(version));
  const own = NAMES.filter((name) => ![...known.values()].flat().includes(name));
  assert.deepEqual(
    own,
    NAMES.filter((name) => flagDescription(name).isOwn === true),
  );
  for (const name of NAMES) {
    const { renamedTo } = flagDescription(name);
    if (renamedTo === undefined) continue;
    assert.ok(known.get("3.6")!.includes(name) && !known.get("3.7")!.includes(name), name);
    assert.ok(known.get("3.7")!.includes(renamedTo as FlagName), renamedTo);
  }
});

for (const version of ["3.6", "3.7"] as const) {
  test(`every flag and gate in the help of ${version} is known, with the same default`, async () => {
    const { stdout } = await runEtcd(version, ["--help"]);
    const byVersion: Partial<Record<string, string>> = {
      "snapshot-count": String(SERVERS[version].snapshotCount),
      "v2-deprecation": FLAG_BEHAVIOURS[version].v2Deprecation,
      "discovery-fallback": FLAG_BEHAVIOURS[version].discoveryFallback,
    };
    // The help describes these defaults in another way.
    const different = ["max-concurrent-streams", "initial-cluster"];
    const shown = [...stdout.matchAll(/^ {2}--([a-z0-9-]+)(?: '?(.*?)'?)?$/gm)];
    assert.ok(shown.length > 100, `${shown.length} flags`);
    for (const [, name = "", usual = ""] of shown) {
      assert.ok(isFlagName(name), name);
      if (usual !== "" && !different.includes(name)) {
        assert.equal(byVersion[name] ?? flagDescription(name).default, usual, name);
      }
    }
    const gates = [...stdout.matchAll(/(\w+)=true\|false \(\w+ - default=(\w+)\)/g)];
    const defaults: Partial<Record<string, boolean>> = resolveGates(new Map());
    assert.equal(gates.length, version === "3.6" ? 9 : ACCEPTED_GATES.length);
    for (const [, name = "", usual] of gates) {
      assert.ok(ACCEPTED_GATES.includes(name), name);
      assert.equal(String(defaults[name] ?? false), usual, name);
    }
  });

  test(`--version has the first line of ${version}`, async () => {
    const [command, ...first] = walnutAs(version).command;
    const [ours, theirs] = [
      await run(command!, [...first, "--version"]),
      await runEtcd(version, ["--version"]),
    ];
    assert.equal(ours.stdout.split("\n")[0], theirs.stdout.split("\n")[0]);
  });
}

const SERVICE = discoveryFlags("127.0.0.1:1", "t");

/** Flags, and a text that both servers print. */
const REJECTED: readonly (readonly [flags: readonly string[], text: string])[] = [
  [
    ["--corrupt-check-time=1h", "--experimental-corrupt-check-time=1h"],
    "cannot set --experimental-corrupt-check-time and --corrupt-check-time at the same time, please use --corrupt-check-time only",
  ],
  [
    ["--warning-unary-request-duration=1s", "--experimental-warning-unary-request-duration=1s"],
    "flags are set. Use only --warning-unary-request-duration",
  ],
  [["--compact-hash-check-time=0"], "--compact-hash-check-time must be >0 (set to 0s)"],
  [["--feature-gates=Nosuch=true"], "unrecognized feature gate: Nosuch"],
  [["--feature-gates=LeaseCheckpoint"], "missing bool value for LeaseCheckpoint"],
  [["--feature-gates=LeaseCheckpoint=yes"], "invalid value of LeaseCheckpoint=yes"],
  [
    ["--feature-gates=LeaseCheckpointPersist=true"],
    "enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint",
  ],
  [
    ["--feature-gates=InitialCorruptCheck=false", "--experimental-initial-corrupt-check"],
    "cannot specify both flags: --experimental-initial-corrupt-check=true and --feature-gates=InitialCorruptCheck=false at the same time, please just use --feature-gates=InitialCorruptCheck=false",
  ],
  [["--discovery-token=t"], "both --discovery-token and --discovery-endpoints must be set"],
  [
    [...SERVICE, "--discovery-endpoints="],
    "--discovery-endpoints must not contain empty endpoints",
  ],
  [SERVICE.slice(1), "multiple discovery or bootstrap flags are set"],
  [
    [...SERVICE, "--discovery-proxy=x"],
    "both v2 discovery settings (discovery, discovery-proxy) and v3 discovery settings (discovery-token, discovery-endpoints, discovery-cert, discovery-key, discovery-cacert, discovery-user, discovery-password) are set",
  ],
];

test("settings that 3.6 rejects are rejected with its text and exit code", async (t) => {
  const memberConfig = await TestServers.for(t).memberConfig();
  for (const [flags, text] of REJECTED) {
    const theirs = await runToEnd(realEtcd("3.6"), memberConfig, { flags });
    const ours = await runToEnd(walnutAs("3.6"), memberConfig, { flags });
    assert.deepEqual(ours.exit, theirs.exit, text);
    for (const { log } of [theirs, ours]) assert.ok(log.join("\n").includes(text), log.join("\n"));
  }
});

test("3.6, 3.7 and Walnut start with the same configuration file, which names a discovery service", async (t) => {
  const testServers = TestServers.for(t);
  const service = await testServers.start(
    walnutAs(undefined),
    await testServers.memberConfig("service"),
  );
  for (const binary of [realEtcd("3.6"), realEtcd("3.7"), walnutAs("3.5")]) {
    const memberConfig = await testServers.memberConfig();
    const [client, peer] = [`http://127.0.0.1:${memberConfig.clientPort}`, peerUrl(memberConfig)];
    const path = join(testServers.folder, "etcd.yml");
    writeFileSync(
      path,
      `
name: m1
data-dir: ${memberConfig.dataDir}
listen-client-urls: ${client}
advertise-client-urls: ${client}
listen-peer-urls: ${peer}
initial-advertise-peer-urls: ${peer}
initial-cluster: default=http://localhost:2380
feature-gates: LeaseCheckpoint=true,AllBeta=false
snapshot-catchup-entries: 100
warning-unary-request-duration: 1000000000
v2-deprecation: write-only-skip-check
peer-transport-security: { skip-client-san-verification: true }
discovery-config:
  token: ${binary.name}
  client: { endpoints: ["${service.address}"], request-timeout: 9000000000, secure: { insecure-transport: true } }
`,
    );
    const before = await service.client.put(sizeKey(binary.name), "1");
    const server = await testServers.start(binary, memberConfig, {
      flags: [`--config-file=${path}`],
    });
    assert.equal(await service.client.revision(), before + 1, `${binary.name} has registered`);
    assert.ok(!server.log.some((line) => line.includes("unrecognized")));
    await server.stop();
  }
});
