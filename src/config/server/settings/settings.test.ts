import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { mock, test } from "node:test";
import { defaultOptions } from "../../../server/member/options.ts";
import { ArgumentError } from "../../environment/argument-error.ts";
import { parseArguments } from "../arguments.ts";
import { gatherFlags } from "../../gather-flags.ts";
import { SERVER_FLAGS } from "../flag-table.ts";
import { flagDescription, type FlagName } from "../flags.ts";
import { readInitialRootPassword } from "./initial-root-password.ts";
import { memoryLimitOf } from "./memory-limit.ts";
import { type ServerSettings, settingsOf } from "./settings.ts";

const settings = (...args: string[]): ServerSettings => settingsOf(parseArguments(args).given);

function rejects(args: readonly string[], sentence: RegExp): void {
  assert.throws(
    () => settings(...args),
    (error: unknown) => {
      assert.ok(error instanceof ArgumentError, String(error));
      assert.equal(error.code, "FLAG_INVALID");
      assert.match(error.detail, sentence);
      return true;
    },
    args.join(" "),
  );
}

test("the defaults are etcd's, and the log may block the event loop", () => {
  const {
    member,
    listenClientUrls,
    listenPeerUrls,
    clientTls,
    clientLimits,
    peerTls,
    peerTimeouts,
    log,
  } = settings();
  assert.deepEqual(member, defaultOptions(resolve("default.etcd")));
  assert.deepEqual(listenClientUrls, ["http://localhost:2379"]);
  assert.deepEqual(listenPeerUrls, ["http://localhost:2380"]);
  assert.equal(peerTls, undefined);
  assert.equal(clientTls, undefined);
  assert.deepEqual(clientLimits, {
    maxConcurrentStreams: undefined,
    keepAliveMinMs: 5_000,
    keepAliveIntervalMs: 7_200_000,
    keepAliveTimeoutMs: 20_000,
  });
  assert.deepEqual(peerTimeouts, { readMs: 5000 });
  assert.deepEqual(log, {
    level: "info",
    format: "json",
    outputs: ["default"],
    rotation: undefined,
  });
});

test("the value of every converted flag is read", async () => {
  // These select where the other flags come from, or how the cluster directory applies, before
  // there are settings.
  const read = new Set<string>(["config-file", "cluster-dir", "allow-http"]);
  const get = mock.method(Map.prototype, "get");
  for (const args of [
    [
      "--autopilot",
      "--autopilot-leader-priority=2",
      "--backup-url=file:///b",
      "--enable-log-rotation",
      "--log-outputs=l",
    ],
    ["--discovery-endpoints=a:1", "--discovery-token=t"],
    ["--discovery-srv=a"],
  ]) {
    const { given } = parseArguments(args);
    const before = get.mock.callCount();
    settingsOf(given);
    memoryLimitOf(given);
    await readInitialRootPassword(given);
    for (const call of get.mock.calls.slice(before)) read.add(String(call.arguments[0]));
  }
  get.mock.restore();
  const unread = (Object.keys(SERVER_FLAGS) as FlagName[]).filter((name) => {
    const { option, renamedTo, gate } = flagDescription(name);
    return (
      option === "converted" && renamedTo === undefined && gate === undefined && !read.has(name)
    );
  });
  assert.deepEqual(
    unread,
    [],
    "these flags do nothing: name their option in flag-table.ts, or convert them in settings.ts",
  );
});

test("the flags for HTTP clients are etcd's", () => {
  assert.deepEqual(settings().http, {
    gateway: true,
    gatewayCertAuth: false,
    cors: [],
    hostWhitelist: ["*"],
  });
  const given = settings(
    "--enable-grpc-gateway=false",
    "--cors=http://a.example:80,https://b:1",
    "--host-whitelist=a,b",
  );
  assert.deepEqual(given.http, {
    gateway: false,
    gatewayCertAuth: false,
    cors: ["http://a.example:80", "https://b:1"],
    hostWhitelist: ["a", "b"],
  });
  rejects(["--cors=http://a.example"], /^--cors: "http:\/\/a.example" must have a host and a port/);
  rejects(["--cors=a.example:80"], /^--cors: "a.example:80" must start with http/);
});

test("each flag sets its option", () => {
  const { member } = settings(
    "--name=m1",
    "--data-dir=/d",
    "--wal-dir=/w",
    "--snapshot-count=7",
    "--experimental-snapshot-catchup-entries=8",
    "--heartbeat-interval=10",
    "--election-timeout=50",
    "--max-snapshots=3",
    "--max-wals=4",
    "--quota-backend-bytes=-1",
    "--max-txn-ops=9",
    "--max-request-bytes=10",
    "--initial-cluster-token=t",
    "--initial-cluster-state=existing",
    "--pre-vote=false",
    "--force-new-cluster",
    "--backend-batch-interval=1s",
    "--backend-batch-limit=12",
    "--strict-reconfig-check=false",
    "--initial-election-tick-advance=false",
    "--experimental-initial-corrupt-check",
    "--experimental-enable-lease-checkpoint",
    "--experimental-enable-lease-checkpoint-persist",
    "--lease-revoke-rate=1000",
    "--auto-compaction-retention=90m",
    "--experimental-warning-apply-duration=2s",
    "--experimental-bootstrap-defrag-threshold-megabytes=3",
    "--experimental-compact-hash-check-enabled",
    "--experimental-compact-hash-check-time=90s",
    "--experimental-compaction-batch-limit=13",
    "--experimental-compaction-sleep-interval=14ms",
    "--experimental-corrupt-check-time=2h",
  );
  assert.deepEqual(member, {
    ...defaultOptions("/d"),
    name: "m1",
    walDir: "/w",
    snapshotCount: 7,
    catchUpEntries: 8,
    heartbeatMs: 10,
    electionMs: 50,
    snapshotsKept: 3,
    segmentsKept: 4,
    quotaBytes: -1,
    txnOperationsMax: 9,
    requestBytesMax: 10,
    initialCluster: new Map([["m1", ["http://localhost:2380"]]]),
    initialClusterToken: "t",
    initialClusterState: "existing",
    preVote: false,
    forceNewCluster: true,
    batchIntervalMs: 1000,
    batchWritesMax: 12,
    strictReconfigCheck: false,
    leaseCheckpoint: true,
    leaseCheckpointPersist: true,
    leaseRevocationsPerSecond: 1000,
    autoCompaction: { mode: "periodic", retentionMs: 5_400_000 },
    slowApplyMs: 2000,
    bootDefragmentBytes: 3 * 1024 * 1024,
    compactHashCheckMs: 90_000,
    compactionBatchMax: 13,
    compactionPauseMs: 14,
    initialElectionTickAdvance: false,
    initialCorruptCheck: true,
    corruptCheckMs: 7_200_000,
  });
});

test("compaction hashes are compared only if enabled; an interval of 0 is always rejected", () => {
  assert.equal(settings("--experimental-compact-hash-check-time=90s").member.compactHashCheckMs, 0);
  assert.equal(
    settings("--experimental-compact-hash-check-enabled").member.compactHashCheckMs,
    60_000,
  );
  rejects(["--experimental-compact-hash-check-time=0"], /must be >0 \(set to 0s\)/);
  rejects(["--experimental-compact-hash-check-time=-1s"], /must be >0 \(set to -1s\)/);
});

test("profiles, unsafe writes and the health report during defragmentation are off by default", () => {
  const { enablePprof, unsafeNoFsync, stopServiceOnDefragmentation } = settings();
  assert.deepEqual(
    [enablePprof, unsafeNoFsync, stopServiceOnDefragmentation],
    [false, false, false],
  );
  const given = settings(
    "--enable-pprof",
    "--unsafe-no-fsync",
    "--experimental-stop-grpc-service-on-defrag",
  );
  assert.deepEqual(
    [given.enablePprof, given.unsafeNoFsync, given.stopServiceOnDefragmentation],
    [true, true, true],
  );
});

test("log rotation needs its flag and exactly one file", () => {
  const rotation = (...args: string[]): unknown =>
    settings("--enable-log-rotation", ...args).log.rotation;
  const defaults = {
    bytesMax: 100 * 1024 * 1024,
    backupsMax: 0,
    ageMsMax: 0,
    localTime: false,
    compress: false,
  };
  assert.equal(settings("--log-outputs=/l").log.rotation, undefined);
  assert.deepEqual(rotation("--log-outputs=/l"), defaults);
  assert.deepEqual(rotation("--log-outputs=stderr,/l", "--log-rotation-config-json={}"), defaults);
  assert.deepEqual(
    rotation(
      "--log-outputs=/l",
      '--log-rotation-config-json={"MaxSize": 5, "maxage": 2, "maxbackups": 3, "localtime": true, "compress": true, "x": 1}',
    ),
    {
      bytesMax: 5 * 1024 * 1024,
      backupsMax: 3,
      ageMsMax: 2 * 86_400_000,
      localTime: true,
      compress: true,
    },
  );
  const on = "--enable-log-rotation";
  rejects([on], /requires a single file path when .*, and has none/);
  rejects([on, "--log-outputs=/a,/b"], /has \/a and \/b/);
  for (const [json, why] of [
    ["", /it is not JSON/],
    ["{", /it is not JSON/],
    ["[]", /it is not a JSON object/],
    ['{"maxsize": "5"}', /maxsize must be a whole number/],
    ['{"maxsize": 1.5}', /maxsize must be a whole number/],
    ['{"compress": 1}', /compress must be true or false/],
  ] as const) {
    rejects([on, "--log-outputs=/l", `--log-rotation-config-json=${json}`], why);
  }
  rejects(
    ["--log-outputs=systemd/journal,/l"],
    /"systemd\/journal" cannot be combined with other outputs/,
  );
  rejects(["--log-outputs=default,/l"], /"default" cannot be combined with other outputs/);
});

test("the members of a new cluster are listed by a flag or by DNS, not by both", () => {
  assert.equal(settings().discovery, undefined);
  assert.deepEqual(settings("--discovery-srv=x", "--discovery-srv-name=blue").discovery, {
    domain: "x",
    serviceName: "blue",
  });
  rejects(
    ["--discovery-srv=x", "--initial-cluster=a=http://a:1"],
    /multiple discovery or bootstrap flags are set/,
  );
});

test("metrics are basic or extensive", () => {
  assert.equal(settings().extensiveMetrics, false);
  assert.equal(settings("--metrics=extensive").extensiveMetrics, true);
});

test("automatic compaction keeps hours, a duration or a number of revisions", () => {
  const kept = (...args: string[]): unknown => settings(...args).member.autoCompaction;
  const retention = "--auto-compaction-retention";
  assert.deepEqual(kept(`${retention}=2`), { mode: "periodic", retentionMs: 7_200_000 });
  assert.deepEqual(kept(`${retention}=1h30m`), { mode: "periodic", retentionMs: 5_400_000 });
  const revisions = (text: string): unknown =>
    kept("--auto-compaction-mode=revision", `${retention}=${text}`);
  assert.deepEqual(revisions("1000"), { mode: "revision", retentionRevisions: 1000 });
  assert.deepEqual(revisions("5m"), { mode: "revision", retentionRevisions: 300_000_000_000 });
  for (const none of ["0", "", "0s", "+0", "-1h"]) {
    assert.equal(kept(`${retention}=${none}`), undefined, none);
  }
  for (const none of ["0h", "-5m"]) assert.equal(revisions(none), undefined, none);
  const tracing = "--experimental-enable-distributed-tracing";
  rejects(
    [tracing, "--experimental-distributed-tracing-sampling-rate=-1"],
    /-1 is not between 0 and 1000000/,
  );
  rejects(["--auto-compaction-mode=bad"], /"bad" is neither periodic nor revision/);
  rejects(
    [`${retention}=-1`],
    /"-1" is not a number of hours, or a duration such as 30m, or 0 to disable it/,
  );
  rejects(
    ["--auto-compaction-mode=revision", `${retention}=soon`],
    /"soon" is not a number of revisions, or 0 to disable it/,
  );
  for (const limit of ["0", "-1"]) {
    const { member } = settings(
      `--experimental-compaction-batch-limit=${limit}`,
      "--experimental-compaction-sleep-interval=0s",
    );
    assert.deepEqual([member.compactionBatchMax, member.compactionPauseMs], [1000, 10]);
  }
});

test("values that hardly do what was intended are logged as a warning", async () => {
  const warned = async (...args: string[]): Promise<unknown> => {
    const { warnings } = await gatherFlags(parseArguments(args).given, {});
    return warnings.map(({ fields }) => fields["name"]);
  };
  const mode = "--auto-compaction-mode=revision";
  assert.deepEqual(await warned(mode, "--auto-compaction-retention=1000"), []);
  assert.deepEqual(await warned(mode, "--auto-compaction-retention=5m"), [
    "auto-compaction-retention",
  ]);
  assert.deepEqual(await warned("--auto-compaction-retention=5m"), []);
  assert.deepEqual(await warned("--auto-compaction-retention=-5m"), ["auto-compaction-retention"]);
  assert.deepEqual(await warned("--experimental-compaction-batch-limit=-1"), [
    "experimental-compaction-batch-limit",
  ]);
});

test("an empty value is a list with one empty name, which no certificate has", () => {
  const { peerTls, clientTls, http } = settings(
    "--peer-cert-allowed-cn=",
    "--client-cert-allowed-hostname=a,",
    "--host-whitelist=",
  );
  assert.deepEqual(peerTls?.allowedCommonNames, [""]);
  assert.deepEqual(clientTls?.allowedHostnames, ["a", ""]);
  assert.deepEqual(http?.hostWhitelist, [""]);
  assert.equal(settings().peerTls, undefined);
  assert.equal(
    settings("--max-concurrent-streams=0").clientLimits.maxConcurrentStreams,
    4_294_967_295,
  );
  assert.equal(
    settings("--max-concurrent-streams=4294967295").clientLimits.maxConcurrentStreams,
    4_294_967_295,
  );
  const twice = settings("--listen-peer-urls=http://127.0.0.1:1", "--listen-peer-urls=");
  assert.deepEqual(twice.listenPeerUrls, ["http://127.0.0.1:1"]);
});

const COMMON_TLS = {
  selfSignedValidityYears: 1,
  cipherSuites: [],
  minVersion: "TLS1.2",
  maxVersion: undefined,
};

test("the flags of the client port set its URLs, TLS and limits", () => {
  const found = settings(
    "--listen-client-urls=https://10.0.0.1:2379,unixs:///s,http://127.0.0.1:2379",
    "--advertise-client-urls=https://10.0.0.1:2379",
    "--listen-client-http-urls=https://10.0.0.1:8080",
    "--listen-metrics-urls=http://127.0.0.1:2381,unix://m:1",
    "--cert-file=/c",
    "--key-file=/k",
    "--client-cert-file=/cc",
    "--client-key-file=/ck",
    "--trusted-ca-file=/ca",
    "--client-cert-auth",
    "--client-crl-file=/crl",
    "--client-cert-allowed-hostname=a,b",
    "--self-signed-cert-validity=3",
    "--cipher-suites=x,y",
    "--tls-min-version=",
    "--tls-max-version=TLS1.3",
    "--max-concurrent-streams=7",
    "--grpc-keepalive-min-time=1s",
    "--grpc-keepalive-interval=0",
    "--grpc-keepalive-timeout=3s",
    "--socket-reuse-address",
  );
  assert.deepEqual(found.listenClientUrls, [
    "https://10.0.0.1:2379",
    "unixs:///s",
    "http://127.0.0.1:2379",
  ]);
  assert.deepEqual(found.listenClientHttpUrls, ["https://10.0.0.1:8080"]);
  assert.deepEqual(found.listenMetricsUrls, ["http://127.0.0.1:2381", "unix://m:1"]);
  const common = {
    selfSignedValidityYears: 3,
    cipherSuites: ["x", "y"],
    minVersion: undefined,
    maxVersion: "TLS1.3",
  };
  assert.deepEqual(found.clientTls, {
    certFile: "/c",
    keyFile: "/k",
    clientCertFile: "/cc",
    clientKeyFile: "/ck",
    trustedCaFile: "/ca",
    clientCertAuth: true,
    crlFile: "/crl",
    allowedCommonNames: [],
    allowedHostnames: ["a", "b"],
    auto: false,
    ...common,
  });
  assert.equal(found.peerTls?.maxVersion, "TLS1.3", "versions apply to both ports");
  assert.deepEqual(found.clientLimits, {
    maxConcurrentStreams: 7,
    keepAliveMinMs: 1_000,
    keepAliveIntervalMs: 0,
    keepAliveTimeoutMs: 3_000,
  });
  assert.equal(settings("--auto-tls").clientTls?.auto, true);
  assert.equal(settings("--auto-tls").peerTls, undefined);
});

test("unknown TLS versions are rejected with etcd's message, even without TLS", () => {
  rejects(
    ["--tls-min-version=TLS1.1"],
    /unexpected TLS version "TLS1.1" \(must be one of: TLS1.2, TLS1.3\)/,
  );
  rejects(["--tls-max-version=1.3"], /unexpected TLS version "1.3"/);
  rejects(["--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2"], /greater than max version/);
  rejects(["--tls-min-version=TLS1.3", "--cipher-suites=x"], /only TLS1.3 is enabled/);
});

test("the flags of the peer port set its URLs, TLS and timeouts of at least 5 seconds", () => {
  const { listenPeerUrls, peerTls, peerTimeouts } = settings(
    "--listen-peer-urls=https://10.0.0.1:2380,http://127.0.0.1:2380",
    "--peer-cert-file=/c",
    "--peer-key-file=/k",
    "--peer-client-cert-file=/cc",
    "--peer-client-key-file=/ck",
    "--peer-trusted-ca-file=/ca",
    "--peer-client-cert-auth",
    "--peer-cert-allowed-cn=a,b",
    "--peer-crl-file=/crl",
    "--experimental-peer-skip-client-san-verification",
    "--raft-read-timeout=1s",
    "--raft-write-timeout=6s",
  );
  assert.deepEqual(listenPeerUrls, ["https://10.0.0.1:2380", "http://127.0.0.1:2380"]);
  assert.deepEqual(peerTls, {
    certFile: "/c",
    keyFile: "/k",
    clientCertFile: "/cc",
    clientKeyFile: "/ck",
    trustedCaFile: "/ca",
    clientCertAuth: true,
    allowedCommonNames: ["a", "b"],
    allowedHostnames: [],
    crlFile: "/crl",
    anyClientAddress: true,
    auto: false,
    ...COMMON_TLS,
  });
  assert.deepEqual(peerTimeouts, { readMs: 5000 });
  assert.equal(settings("--peer-auto-tls").peerTls?.auto, true);
});

test("zero selects the default where it does in etcd", () => {
  const { member } = settings(
    "--snapshot-count=0",
    "--backend-batch-interval=-1s",
    "--backend-batch-limit=0",
    "--max-txn-ops=0",
    "--experimental-snapshot-catchup-entries=0",
  );
  const usual = defaultOptions("/");
  assert.equal(member.snapshotCount, usual.snapshotCount);
  assert.equal(member.batchIntervalMs, usual.batchIntervalMs);
  assert.equal(member.batchWritesMax, usual.batchWritesMax);
  assert.equal(member.txnOperationsMax, 0);
  assert.equal(member.catchUpEntries, usual.catchUpEntries);
});

test("the data directory is named after the member, and is absolute", () => {
  assert.equal(settings("--name=m1").member.dataDir, resolve("m1.etcd"));
  assert.equal(settings("--name=m1", "--data-dir=").member.dataDir, resolve("m1.etcd"));
  assert.equal(settings("--data-dir=x/../y").member.dataDir, resolve("y"));
});

test("--listen-client-urls requires --advertise-client-urls", () => {
  rejects(["--listen-client-urls=http://127.0.0.1:1"], /--advertise-client-urls is required when/);
  const { member, listenClientUrls } = settings(
    "--listen-client-urls=http://0.0.0.0:1,http://[::1]:2,unix:///s,http://0.0.0.0:1",
    "--advertise-client-urls=http://db.example.com:1",
  );
  assert.deepEqual(listenClientUrls, ["http://0.0.0.0:1", "http://[::1]:2", "unix:///s"]);
  assert.deepEqual(member.advertiseClientUrls, ["http://db.example.com:1"]);
  assert.deepEqual(settings("--listen-client-urls=", "--advertise-client-urls=").listenClientUrls, [
    "http://localhost:2379",
  ]);
});

test("URLs have a scheme, an address to bind and a port, and nothing else", () => {
  const listen = (url: string): string[] => [
    `--listen-client-urls=${url}`,
    "--advertise-client-urls=http://a:1",
  ];
  rejects(listen("127.0.0.1:1"), /must start with http/);
  rejects(listen("ftp://127.0.0.1:1"), /must start with http/);
  rejects(listen("http://127.0.0.1"), /must have a host and a port/);
  rejects(listen("http://127.0.0.1:"), /must have a host and a port/);
  rejects(listen("http://127.0.0.1:65536"), /must have a host and a port/);
  rejects(listen("http://::1:2379"), /must have a host and a port/);
  rejects(listen("http://127.0.0.1:1/"), /nothing after the port/);
  rejects(listen("http://127.0.0.1:1/path"), /nothing after the port/);
  rejects(listen("http://example.com:1"), /must have an IP address/);
  rejects(listen("http://:1"), /must have an IP address/);
  rejects(listen("http://127.0.0.1:1,"), /""/);
  rejects(["--listen-peer-urls=http://example.com:1"], /--listen-peer-urls: .*IP address/);
  rejects(["--advertise-client-urls=bad"], /must start with http/);
  rejects(["--advertise-client-urls=http://:1"], /must name a host/);
  rejects(["--initial-cluster=default=http://127.0.0.1:1/x"], /--initial-cluster: .*nothing after/);
  rejects(["--initial-cluster=default"], /is not name=URL/);
  rejects(["--initial-cluster=default="], /must start with http/);
});

test("without --initial-cluster the member is alone; the default name keeps the default URL, as in etcd", () => {
  const peer = "--initial-advertise-peer-urls=http://127.0.0.1:7";
  assert.deepEqual(
    settings(peer).member.initialCluster,
    new Map([["default", ["http://localhost:2380"]]]),
  );
  assert.deepEqual(
    settings("--name=m1", peer).member.initialCluster,
    new Map([["m1", ["http://127.0.0.1:7"]]]),
  );
  assert.deepEqual(
    settings("--initial-cluster=a=http://h:1,b=http://h:2,a=http://h:3").member.initialCluster,
    new Map([
      ["a", ["http://h:1", "http://h:3"]],
      ["b", ["http://h:2"]],
    ]),
  );
  assert.equal(settings("--initial-cluster=").member.initialCluster.size, 0);
});

test("an unknown word is rejected with the accepted ones", () => {
  rejects(["--initial-cluster-state=bad"], /"bad" is neither new nor existing/);
  rejects(["--logger=bad"], /only "zap" is/);
  rejects(["--log-level=warning"], /none of debug, info, warn, error, panic, fatal/);
  rejects(["--log-format=bad"], /neither json nor console/);
  assert.equal(settings("--log-level=DEBUG").log.level, "debug");
  assert.equal(settings("--log-level=").log.level, "info");
  assert.equal(settings("--log-format=").log.format, "json");
  for (const level of ["panic", "fatal", "dpanic"]) {
    assert.equal(settings(`--log-level=${level}`).log.level, "error");
  }
});

test("with a configuration file flags and environment are ignored, with a warning", async () => {
  const directory = mkdtempSync(join(tmpdir(), "walnut-settings-"));
  try {
    const path = join(directory, "etcd.yml");
    writeFileSync(path, "name: from-file\n");
    const line = parseArguments([`--config-file=${path}`, "--name=flag", "--max-wals=1"]).given;
    const { given, warnings } = await gatherFlags(line, {
      ETCD_NAME: "variable",
      ETCD_NOSUCH: "1",
    });
    assert.deepEqual([...given], [["name", "from-file"]]);
    assert.deepEqual(warnings, [
      {
        message: "flags are ignored because there is a configuration file",
        fields: { path, flags: "--name,--max-wals" },
      },
      {
        message: "variables are ignored because there is a configuration file",
        fields: { path, variables: "ETCD_NAME" },
      },
      {
        message: "unrecognized environment variable",
        fields: { "environment-variable": "ETCD_NOSUCH=1" },
      },
    ]);
    const fromVariable = await gatherFlags(new Map(), { ETCD_CONFIG_FILE: path });
    assert.deepEqual([...fromVariable.given], [["name", "from-file"]]);
    await assert.rejects(
      gatherFlags(new Map([["config-file", join(directory, "none")]]), {}),
      /CONFIG_FILE_INVALID: --config-file=.*none cannot be read: ENOENT/,
    );
  } finally {
    rmSync(directory, { recursive: true });
  }
});

test("without one the command line and the environment are combined", async () => {
  const { given } = await gatherFlags(parseArguments(["--name=m1", "--config-file="]).given, {
    ETCD_MAX_WALS: "3",
  });
  assert.equal(given.get("name"), "m1");
  assert.equal(given.get("max-wals"), "3");
});
