import assert from "node:assert/strict";
import { test } from "node:test";
import { arrangeArguments } from "../../main/dispatch/argument-order.ts";
import { finiteTime } from "../../tools/archive/flags.ts";
import { parseRate } from "../../cli/command/flag-values.ts";
import { parseArguments, parseEnvironment } from "../server/arguments.ts";
import type { GivenFlags } from "../server/given-flags.ts";
import { backupOf } from "../server/settings/backup-settings.ts";
import { parseConfigFile } from "../server/file/config-file.ts";
import { variableOf, type FlagName } from "../server/flags.ts";
import { memoryLimitOf } from "../server/settings/memory-limit.ts";

function assertEverywhere(
  name: FlagName,
  read: (given: GivenFlags) => unknown,
  cases: Record<string, unknown>,
): void {
  for (const [text, expected] of Object.entries(cases)) {
    for (const given of [
      parseArguments([`--${name}=${text}`]).given,
      parseEnvironment({ [variableOf(name)]: text }),
      parseConfigFile(`${name}: ${text}`, "f").given,
      parseConfigFile(`${name}: "${text}"`, "f").given,
    ]) {
      assert.equal(
        read(new Map([...given, ["backup-url", "file:///b"]])),
        expected,
        `${name}: ${text}`,
      );
    }
  }
}

test("Walnut's own settings mean the same as a flag, as a variable, and in YAML with or without quotes", () => {
  assertEverywhere("memory-limit", (given) => memoryLimitOf(given)?.bytes, {
    off: undefined,
    "512M": 2 ** 29,
    536870912: 2 ** 29,
  });
  assertEverywhere("autopilot", (given) => given.get("autopilot"), {
    on: "true",
    1: "true",
    No: "false",
    "Space, repair": "space,repair",
  });
  assertEverywhere("autopilot-leader-priority", (given) => given.get("autopilot-leader-priority"), {
    5: "5",
  });
  assertEverywhere("backup-retention", (given) => backupOf(given)?.retentionMs, {
    "1d12h": 129_600_000,
    Forever: Infinity,
  });
  assertEverywhere("backup-rehearsal-interval", (given) => backupOf(given)?.rehearsalIntervalMs, {
    off: 0,
    0: 0,
    "1 hour": 3_600_000,
  });
});

test("a retention without a unit, or one that is off, is rejected", () => {
  for (const text of ["7", "off"]) {
    assert.throws(
      () =>
        backupOf(parseConfigFile(`backup-url: file:///b\nbackup-retention: ${text}`, "f").given),
      /neither a time such as/,
    );
  }
});

test("etcd's flags keep its rules", () => {
  for (const flag of ["--pre-vote=on", "--quota-backend-bytes=8G", "--corrupt-check-time=1d"]) {
    assert.throws(() => parseArguments([flag]), { code: "FLAG_INVALID" });
  }
  assert.deepEqual(arrangeArguments(["get", "--prefix=on"]), ["get", "--prefix=on"]);
});

test("Walnut's own commands take the same forms", () => {
  assert.deepEqual(arrangeArguments(["doctor", "--json=on", "--fix=no", "--yes=", "d"]), [
    "doctor",
    "--json",
    "--yes=",
    "d",
  ]);
  assert.deepEqual(["20", "20MB/s", "1 MiB/s", "0", "fast"].map(parseRate), [
    2e7,
    2e7,
    2 ** 20,
    undefined,
    undefined,
  ]);
  assert.deepEqual(["1 min", "Forever", "off"].map(finiteTime), [60_000, undefined, undefined]);
});

test("the error of a pasted configuration file names what the paste has added", () => {
  assert.throws(() => parseConfigFile("```yaml\nname: a\n```", "f"), /remove the lines with/);
  assert.throws(() => parseConfigFile("name:\u00a0a\ndata-dir: b", "f"), /non-breaking spaces/);
});
