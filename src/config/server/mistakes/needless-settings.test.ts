import assert from "node:assert/strict";
import { test } from "node:test";
import { parseArguments } from "../arguments.ts";
import { warningsOfSettings } from "./ignored-settings.ts";

const warnings = (...args: string[]): unknown[] =>
  warningsOfSettings(parseArguments(args).given, "flags").map(({ kind, message, fields }) => [
    kind,
    message,
    fields["name"],
  ]);

/** Without the kind `ignored`, which would warn against a switch from etcd. */
const oneWarningOf = (flag: string): unknown[] => [
  [undefined, "setting has no effect", /^--([^=]+)/.exec(flag)![1]],
];

test("a setting that Walnut does not need is reported once", () => {
  for (const flag of [
    "--backend-bbolt-freelist-type=array",
    "--experimental-txn-mode-write-with-shared-buffer=false",
    "--feature-gates=FastLeaseKeepAlive=false,LeaseCheckpoint=true",
    "--client-cert-file=a.pem",
    "--client-key-file=a.key",
    "--raft-read-timeout=1s",
    "--metrics=extended",
  ]) {
    assert.deepEqual(warnings(flag), oneWarningOf(flag));
  }
});

test("a setting that depends on another one is reported unless it takes effect", () => {
  for (const [flag, needed] of [
    ["--raft-write-timeout=1m", "--raft-read-timeout=60s"],
    ["--compact-hash-check-time=1h", "--feature-gates=AllAlpha=true"],
    ["--experimental-compact-hash-check-time=1h", "--experimental-compact-hash-check-enabled"],
    ["--auto-compaction-mode=revision", "--auto-compaction-retention=1000"],
    ["--self-signed-cert-validity=5", "--peer-auto-tls"],
    ["--discovery-srv-name=a", "--discovery-srv=corp.test"],
    ["--discovery-dial-timeout=9s", "--discovery-endpoints=127.0.0.1:1"],
    ['--log-rotation-config-json={"maxsize":1}', "--enable-log-rotation"],
  ] as const) {
    assert.deepEqual(warnings(flag), oneWarningOf(flag));
    assert.deepEqual(warnings(flag, needed), []);
  }
  for (const [flag, overriding] of [
    ["--auth-token-ttl=60", "--auth-token=jwt,sign-method=HS256"],
    ["--enable-log-rotation", "--log-outputs=systemd/journal"],
  ] as const) {
    assert.deepEqual(warnings(flag), []);
    assert.deepEqual(warnings(flag, overriding), oneWarningOf(flag));
  }
});

test("a default that is written out is not reported", () => {
  const defaults = [
    "--backend-bbolt-freelist-type=map",
    "--raft-write-timeout=5000ms",
    "--client-cert-file=",
  ];
  assert.deepEqual(warnings(...defaults, "--metrics=basic", "--auto-compaction-mode=periodic"), []);
});
