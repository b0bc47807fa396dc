/**
 * Flags with two names, feature gates, and the keys that the configuration file has had since etcd
 * 3.6.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseArguments, parseEnvironment } from "../arguments.ts";
import { parseConfigFile } from "../file/config-file.ts";
import { SERVER_FLAGS } from "../flag-table.ts";
import { flagDescription, type FlagName, variableOf } from "../flags.ts";
import { warningsOfSettings } from "../mistakes/ignored-settings.ts";
import { type ServerSettings, settingsOf } from "./settings.ts";

const settings = (...args: string[]): ServerSettings => settingsOf(parseArguments(args).given);
const ofFile = (text: string): ServerSettings =>
  settingsOf(parseConfigFile(text, "etcd.yml").given);
const warned = (...args: string[]): unknown[] =>
  warningsOfSettings(parseArguments(args).given, "flags").map(
    ({ fields }) => `${fields["name"]!}=${fields["value"]!}`,
  );

const NAMES = Object.keys(SERVER_FLAGS) as FlagName[];
const RENAMED = NAMES.flatMap((former) => {
  const { renamedTo, kind, help } = flagDescription(former);
  let value = "7";
  if (kind === "boolean") value = "true";
  else if (kind === "duration") value = "7s";
  return renamedTo === undefined
    ? []
    : [{ former, current: renamedTo as FlagName, value, hasEffect: help !== undefined }];
});

test("both names of a flag, and their variables, set the same option", () => {
  assert.equal(RENAMED.length, 17);
  const base = "--feature-gates=CompactHashCheck=true";
  for (const { former, current, value, hasEffect } of RENAMED) {
    const expected = settings(base, `--${current}=${value}`);
    assert.deepEqual(settings(base, `--${former}=${value}`), expected, former);
    if (hasEffect) assert.notDeepEqual(expected, settings(base), current);
    for (const name of [former, current]) {
      const given = parseEnvironment({
        [variableOf(name)]: value,
        ETCD_FEATURE_GATES: "CompactHashCheck=true",
      });
      assert.deepEqual(settingsOf(given), expected, name);
      assert.deepEqual(
        warned(`--${name}=${value}`, "--feature-gates=CompactHashCheck=true"),
        hasEffect ? [] : [`${name}=${value}`],
      );
    }
  }
});

test("both names together are rejected with etcd's error", () => {
  for (const { former, current, value } of RENAMED) {
    const detail =
      current === "warning-unary-request-duration"
        ? `both --${former} and --${current} flags are set. Use only --${current}`
        : `cannot set --${former} and --${current} at the same time, please use --${current} only`;
    assert.throws(() => settings(`--${current}=${value}`, `--${former}=${value}`), {
      detail,
      exitCode: 1,
    });
  }
  assert.throws(
    () => ofFile("experimental-snapshot-catch-up-entries: 1\nsnapshot-catchup-entries: 1"),
    /cannot set/,
  );
});

test("errors and warnings use the name that was given", () => {
  assert.throws(
    () => settings("--compact-hash-check-time=0"),
    /: --compact-hash-check-time must be >0/,
  );
  assert.throws(
    () => settings("--experimental-compact-hash-check-time=0"),
    /: --experimental-compact-hash-check-time must/,
  );
  assert.deepEqual(warned("--compaction-batch-limit=-1"), ["compaction-batch-limit=-1"]);
});

test("a limit of 0 for slow calls counts as not set", () => {
  assert.equal(settings().slowCallMs, 300);
  assert.equal(settings("--warning-unary-request-duration=0").slowCallMs, 300);
  assert.equal(
    settings(
      "--warning-unary-request-duration=0",
      "--experimental-warning-unary-request-duration=2s",
    ).slowCallMs,
    2000,
  );
});

/**
 * The options that the gates set: corrupt check, hash check, checkpoints, their persistence, health
 * during a defragmentation.
 */
function gated({ member, stopServiceOnDefragmentation }: ServerSettings): number[] {
  const { initialCorruptCheck, compactHashCheckMs, leaseCheckpoint, leaseCheckpointPersist } =
    member;
  return [
    initialCorruptCheck,
    compactHashCheckMs > 0,
    leaseCheckpoint,
    leaseCheckpointPersist,
    stopServiceOnDefragmentation,
  ].map(Number);
}

test("each gate sets its option; AllAlpha sets those that are not named", () => {
  for (const [gates, expected] of [
    ["", [0, 0, 0, 0, 0]],
    ["InitialCorruptCheck=true", [1, 0, 0, 0, 0]],
    [" CompactHashCheck = T ,,", [0, 1, 0, 0, 0]],
    ["LeaseCheckpoint=true", [0, 0, 1, 0, 0]],
    ["LeaseCheckpointPersist=1,LeaseCheckpoint=1", [0, 0, 1, 1, 0]],
    ["StopGRPCServiceOnDefrag=false,StopGRPCServiceOnDefrag=true", [0, 0, 0, 0, 1]],
    ["CompactHashCheck=false,AllAlpha=true", [1, 0, 1, 1, 1]],
    [
      "AllBeta=true,PriorityRequest=true,SetMemberLocalAddr=true,FastLeaseKeepAlive=false",
      [0, 0, 0, 0, 0],
    ],
  ] as const) {
    assert.deepEqual(gated(settings(`--feature-gates=${gates}`)), expected, gates);
    assert.deepEqual(gated(ofFile(`feature-gates: "${gates}"`)), expected, gates);
  }
});

test("gates add up over repeated flags and former flags", () => {
  const repeated = [
    "--feature-gates=InitialCorruptCheck=true",
    "--feature-gates",
    "LeaseCheckpoint=true",
  ];
  assert.deepEqual(
    gated(settings(...repeated, "--experimental-enable-lease-checkpoint-persist")),
    [1, 0, 1, 1, 0],
  );
  assert.deepEqual(
    gated(ofFile("feature-gates: AllAlpha=true\nexperimental-initial-corrupt-check: false")),
    [0, 1, 1, 1, 1],
  );
});

test("invalid and contradicting gates are rejected with etcd's errors and exit codes", () => {
  for (const [gates, exitCode, detail] of [
    ["Nosuch=true", 2, /unrecognized feature gate: Nosuch/],
    ["leasecheckpoint=true", 2, /unrecognized feature gate: leasecheckpoint/],
    ["LeaseCheckpoint", 2, /missing bool value for LeaseCheckpoint/],
    ["LeaseCheckpoint=yes", 2, /invalid value of LeaseCheckpoint=yes/],
    [
      "LeaseCheckpointPersist=true",
      1,
      /LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint$/,
    ],
  ] as const) {
    assert.throws(() => settings(`--feature-gates=${gates}`), {
      code: "FLAG_INVALID",
      exitCode,
      detail,
    });
  }
  const replaced = NAMES.filter((name) => flagDescription(name).gate !== undefined);
  assert.equal(replaced.length, 6);
  for (const name of replaced) {
    const gate = `--feature-gates=${flagDescription(name).gate!}=false`;
    const detail = `cannot specify both flags: --${name}=true and ${gate} at the same time, please just use ${gate}`;
    assert.throws(() => settings(`--${name}`, gate), { detail, exitCode: 1 });
  }
});

test("the gates for the source address and for revocations set their options, without a warning", () => {
  const optionsOf = (gates: string): unknown[] => {
    const { dialFromAdvertisedAddress, member } = settings(`--feature-gates=${gates}`);
    return [dialFromAdvertisedAddress, member.prioritizeRevocations];
  };
  assert.deepEqual(optionsOf(""), [false, false]);
  assert.deepEqual(optionsOf("SetMemberLocalAddr=true"), [true, false]);
  assert.deepEqual(optionsOf("PriorityRequest=true"), [false, true]);
  assert.deepEqual(warned("--feature-gates=AllAlpha=true,AllBeta=false"), []);
});

test("the file sets the check of peer addresses in its mapping, or by the former name", () => {
  const skips = (text: string): unknown => ofFile(text).peerTls?.anyClientAddress;
  assert.equal(skips("peer-transport-security: { skip-client-san-verification: true }"), true);
  assert.equal(skips("experimental-peer-skip-client-san-verification: true"), true);
  assert.equal(
    skips("peer-skip-client-san-verification: true"),
    undefined,
    "etcd does not read this key",
  );
});

test("keys without a flag are accepted, and logged without their values", () => {
  const text = [
    "grpc-additional-server-options: [a]",
    "client-transport-security: { skip-client-san-verification: true }",
    "discovery-config: { client: { max-request-bytes: 0, max-recv-bytes: 5, auth: { token: secret } } }",
  ];
  const { given, warnings } = parseConfigFile(text.join("\n"), "etcd.yml");
  assert.equal(given.size, 0);
  assert.deepEqual(
    warnings.map(({ fields }) => fields["name"]),
    [
      "client-transport-security.skip-client-san-verification",
      "discovery-config.client.auth.token",
      "discovery-config.client.max-recv-bytes",
      "grpc-additional-server-options",
    ],
  );
  assert.doesNotMatch(JSON.stringify(warnings), /secret/);
});
