/**
 * Every flag of etcd 3.5.30, 3.6.14 and 3.7.1, by the kind of its value: each is known, and accepts
 * and rejects the same values as in etcd.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { EtcdVersion } from "../../base/versions/server.ts";
import { ArgumentError } from "../environment/argument-error.ts";
import { parseArguments } from "./arguments.ts";
import { SERVER_FLAGS } from "./flag-table.ts";
import { flagDescription, type FlagName, isFlagName } from "./flags.ts";
import { settingsOf } from "./settings/settings.ts";
import {
  rejectNewMember,
  warningsOfSettings,
  warningsOfVersion,
} from "./mistakes/ignored-settings.ts";

const FLAGS_OF_3_5 = {
  text: [
    "config-file",
    "data-dir",
    "wal-dir",
    "name",
    "backend-bbolt-freelist-type",
    "discovery",
    "discovery-proxy",
    "discovery-srv",
    "discovery-srv-name",
    "initial-cluster",
    "initial-cluster-token",
    "experimental-enable-v2v3",
    "cert-file",
    "key-file",
    "client-cert-file",
    "client-key-file",
    "client-crl-file",
    "trusted-ca-file",
    "peer-cert-file",
    "peer-key-file",
    "peer-client-cert-file",
    "peer-client-key-file",
    "peer-trusted-ca-file",
    "peer-crl-file",
    "tls-min-version",
    "tls-max-version",
    "host-whitelist",
    "logger",
    "log-level",
    "log-rotation-config-json",
    "auto-compaction-retention",
    "auto-compaction-mode",
    "metrics",
    "experimental-distributed-tracing-address",
    "experimental-distributed-tracing-service-name",
    "experimental-distributed-tracing-instance-id",
    "auth-token",
  ],
  urls: [
    "cors",
    "listen-peer-urls",
    "listen-client-urls",
    "listen-client-http-urls",
    "listen-metrics-urls",
    "initial-advertise-peer-urls",
    "advertise-client-urls",
  ],
  number: [
    "max-snapshots",
    "max-wals",
    "snapshot-count",
    "heartbeat-interval",
    "election-timeout",
    "max-txn-ops",
    "max-request-bytes",
    "max-concurrent-streams",
    "proxy-failure-wait",
    "proxy-refresh-interval",
    "proxy-dial-timeout",
    "proxy-write-timeout",
    "proxy-read-timeout",
    "self-signed-cert-validity",
    "bcrypt-cost",
    "auth-token-ttl",
    "experimental-bootstrap-defrag-threshold-megabytes",
    "experimental-snapshot-catchup-entries",
  ],
  boolean: [
    "initial-election-tick-advance",
    "socket-reuse-port",
    "socket-reuse-address",
    "strict-reconfig-check",
    "pre-vote",
    "enable-v2",
    "client-cert-auth",
    "auto-tls",
    "peer-client-cert-auth",
    "peer-auto-tls",
    "experimental-peer-skip-client-san-verification",
    "enable-log-rotation",
    "enable-pprof",
    "experimental-enable-distributed-tracing",
    "enable-grpc-gateway",
    "experimental-initial-corrupt-check",
    "experimental-compact-hash-check-enabled",
    "experimental-enable-lease-checkpoint",
    "experimental-enable-lease-checkpoint-persist",
    "experimental-memory-mlock",
    "experimental-txn-mode-write-with-shared-buffer",
    "experimental-stop-grpc-service-on-defrag",
    "unsafe-no-fsync",
    "force-new-cluster",
  ],
  integer: [
    "quota-backend-bytes",
    "backend-batch-limit",
    "experimental-distributed-tracing-sampling-rate",
    "experimental-compaction-batch-limit",
  ],
  duration: [
    "backend-batch-interval",
    "grpc-keepalive-min-time",
    "grpc-keepalive-interval",
    "grpc-keepalive-timeout",
    "raft-read-timeout",
    "raft-write-timeout",
    "experimental-corrupt-check-time",
    "experimental-compact-hash-check-time",
    "experimental-compaction-sleep-interval",
    "experimental-watch-progress-notify-interval",
    "experimental-downgrade-check-time",
    "experimental-warning-apply-duration",
  ],
  choice: ["discovery-fallback", "initial-cluster-state", "v2-deprecation", "proxy"],
  list: [
    "client-cert-allowed-hostname",
    "peer-cert-allowed-cn",
    "peer-cert-allowed-hostname",
    "cipher-suites",
    "log-outputs",
  ],
};

/** 3.7 has added none. */
const ADDED_IN_3_6 = {
  text: [
    "log-format",
    "discovery-token",
    "discovery-cert",
    "discovery-key",
    "discovery-cacert",
    "discovery-user",
    "discovery-password",
    "distributed-tracing-address",
    "distributed-tracing-instance-id",
    "distributed-tracing-service-name",
  ],
  number: ["bootstrap-defrag-threshold-megabytes", "snapshot-catchup-entries"],
  integer: ["max-learners", "compaction-batch-limit", "distributed-tracing-sampling-rate"],
  boolean: [
    "discovery-insecure-transport",
    "discovery-insecure-skip-tls-verify",
    "enable-distributed-tracing",
    "memory-mlock",
    "peer-skip-client-san-verification",
  ],
  duration: [
    "compact-hash-check-time",
    "compaction-sleep-interval",
    "corrupt-check-time",
    "discovery-dial-timeout",
    "discovery-request-timeout",
    "discovery-keepalive-time",
    "discovery-keepalive-timeout",
    "downgrade-check-time",
    "experimental-warning-unary-request-duration",
    "warning-unary-request-duration",
    "warning-apply-duration",
    "watch-progress-notify-interval",
  ],
  list: ["discovery-endpoints"],
  gates: ["feature-gates"],
};

const OF_WALNUT = (Object.keys(SERVER_FLAGS) as FlagName[]).filter(
  (name) => flagDescription(name).isOwn === true,
);

const ETCD_FLAGS = [...Object.entries(FLAGS_OF_3_5), ...Object.entries(ADDED_IN_3_6)];

type Kind = keyof typeof FLAGS_OF_3_5 | keyof typeof ADDED_IN_3_6;

/**
 * A value that etcd accepts for every flag of the kind, and one that it rejects; text may be
 * anything.
 */
const VALUES: Readonly<Record<Kind, readonly [good: string, bad?: string]>> = {
  text: ["anything"],
  list: ["a,b"],
  urls: ["unix://a:1,http://127.0.0.1:1", "ftp://127.0.0.1:1"],
  number: ["0x10", "-1"],
  integer: ["-5", "5s"],
  boolean: ["T", "yes"],
  duration: ["1h2m", "5"],
  choice: ["", "another"],
  gates: ["AllBeta=true", "AllBeta"],
};

const given = (...args: string[]): ReadonlyMap<FlagName, string> => parseArguments(args).given;

test("every flag of etcd accepts its default and rejects the values that etcd rejects", () => {
  for (const [kind, names] of ETCD_FLAGS) {
    const [good, bad] = VALUES[kind as Kind];
    for (const name of names) {
      assert.ok(isFlagName(name), name);
      const { default: usual, choices = [good] } = flagDescription(name);
      for (const value of choices) {
        assert.doesNotThrow(() => given(`--${name}=${value}`), `${name}=${value}`);
      }
      if (usual !== "") assert.doesNotThrow(() => given(`--${name}=${usual}`), `${name}=${usual}`);
      if (bad === undefined) continue;
      assert.throws(
        () => given(`--${name}=${bad}`),
        (error) =>
          error instanceof ArgumentError && error.code === "FLAG_INVALID" && error.exitCode === 2,
        `${name}=${bad}`,
      );
    }
  }
});

test("the server has the flags of the three versions, four of its own, and no others", () => {
  const names = (Object.keys(SERVER_FLAGS) as FlagName[]).filter(
    (name) => flagDescription(name).kind !== "ignored",
  );
  assert.deepEqual(names.sort(), [...ETCD_FLAGS.flatMap(([, each]) => each), ...OF_WALNUT].sort());
});

test("the version decides which flags are deprecated, and the defaults of the flags for v2", () => {
  const warned = (version: EtcdVersion, ...args: string[]): string[] =>
    [
      ...warningsOfSettings(given(...args), "flags"),
      ...warningsOfVersion(given(...args), version),
    ].map(({ message }) => message);
  const former = [
    "--experimental-corrupt-check-time=1h",
    "--experimental-initial-corrupt-check",
    "--max-snapshots=3",
  ];
  const noEffect = "setting has no effect";
  const deprecated = "--v2-deprecation is deprecated and scheduled for removal in v3.8.";
  assert.deepEqual(
    warned("3.5", ...former, "--v2-deprecation=not-yet", "--discovery-fallback=proxy"),
    [],
  );
  assert.deepEqual(warned("3.5", "--v2-deprecation=write-only", "--discovery-fallback=exit"), [
    noEffect,
    noEffect,
  ]);
  for (const version of ["3.6", "3.7"] as const) {
    assert.deepEqual(warned(version, "--corrupt-check-time=1h", "--discovery-fallback=exit"), []);
    assert.deepEqual(warned(version, "--v2-deprecation=write-only"), [deprecated]);
    assert.deepEqual(warned(version, "--v2-deprecation=write-only-skip-check"), [
      deprecated,
      noEffect,
    ]);
    assert.deepEqual(warned(version, ...former), [
      "--experimental-corrupt-check-time is deprecated in v3.6 and will be decommissioned in v3.7. Use '--corrupt-check-time' instead.",
      "--experimental-initial-corrupt-check is deprecated in v3.6 and will be decommissioned in v3.7. Use '--feature-gates=InitialCorruptCheck=true' instead.",
      "--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8.",
    ]);
  }
});

test("flags of etcd's first releases are accepted with and without a value, and ignored", () => {
  const ignored = (Object.keys(SERVER_FLAGS) as FlagName[]).filter(
    (name) => flagDescription(name).kind === "ignored",
  );
  assert.equal(ignored.length, 15);
  for (const name of ignored) assert.deepEqual([...given(`-${name}`, `-${name}=x`)], [[name, "x"]]);
});

test("settings without effect and deprecated ones are logged", () => {
  const flags = given(
    "--enable-v2",
    "--proxy=off",
    "--socket-reuse-port",
    "--discovery-fallback=proxy",
    "--name=a",
  );
  const messages = (source: "flags" | "file"): string[] =>
    warningsOfSettings(flags, source).map(({ message, fields }) =>
      `${message} ${fields["name"] ?? ""}`.trim(),
    );
  const withoutEffect = [
    "setting has no effect enable-v2",
    "setting has no effect socket-reuse-port",
  ];
  const deprecated = ["enable-v2", "proxy"].map(
    (name) => `--${name} is deprecated in 3.5 and will be decommissioned in 3.6.`,
  );
  assert.deepEqual(messages("flags"), [...deprecated, ...withoutEffect]);
  assert.deepEqual(messages("file"), withoutEffect);
  assert.deepEqual(warningsOfSettings(given("--grpc-keepalive-min-time=5000ms"), "flags"), []);
});

test("--proxy and --discovery are rejected for a new member", () => {
  assert.doesNotThrow(() => rejectNewMember(given("--proxy=off", "--discovery=", "--enable-v2")));
  for (const flag of ["--proxy=on", "--proxy=readonly", "--discovery=http://127.0.0.1:1/x"]) {
    assert.throws(() => rejectNewMember(given(flag)), { code: "FLAG_UNSUPPORTED" }, flag);
  }
});

test("a limit above the largest exact number is reduced to it", () => {
  const { member } = settingsOf(
    given("--snapshot-count=18446744073709551615", "--quota-backend-bytes=-1"),
  );
  assert.equal(member.snapshotCount, Number.MAX_SAFE_INTEGER);
  assert.equal(member.quotaBytes, -1);
});
