import assert from "node:assert/strict";
import { resolve } from "node:path";
import { test } from "node:test";
import { parseArguments } from "../arguments.ts";
import { backupOf } from "./backup-settings.ts";
import { parseConfigFile } from "../file/config-file.ts";
import { gatherFlags } from "../../gather-flags.ts";

const of = (...args: string[]): ReturnType<typeof backupOf> => backupOf(parseArguments(args).given);
const URL = "--backup-url=s3://b/p";

test("flags, variables and keys of the configuration file set the same backup", async () => {
  const expected = {
    url: "s3://b/p",
    recipients: ["age1a", "age1b"],
    identityFile: resolve("key"),
    retentionMs: Infinity,
    rehearsalIntervalMs: 0,
    scratchDir: resolve("tmp"),
  };
  const others = Object.entries({
    "identity-file": "key",
    retention: "forever",
    "rehearsal-interval": "0",
    "scratch-dir": "tmp",
  });
  const flags = others.map(([name, value]) => `--backup-${name}=${value}`);
  assert.deepEqual(
    of(URL, "--backup-recipient=age1a", "--backup-recipient", "age1b", ...flags),
    expected,
  );
  const all = [...others, ["url", "s3://b/p"], ["recipient", "age1a,age1b"]] as const;
  const variables = all.map(
    ([name, value]) => [`WALNUT_BACKUP_${name.toUpperCase().replace("-", "_")}`, value] as const,
  );
  assert.deepEqual(
    backupOf((await gatherFlags(new Map(), Object.fromEntries(variables))).given),
    expected,
  );
  const file = all.map(([name, value]) => `backup-${name}: ${value}\n`).join("");
  for (const text of [file, file.replace("age1a,age1b", "[age1a, age1b]")]) {
    assert.deepEqual(backupOf(parseConfigFile(text, "f").given), expected);
  }
  assert.deepEqual(
    [of(), of(URL)?.retentionMs, of(URL)?.rehearsalIntervalMs],
    [undefined, 7 * 864e5, 864e5],
  );
});

test("flags of the backup that would not do what they say are rejected", () => {
  for (const [args, message] of [
    [["--backup-recipient=age1a"], /--backup-recipient needs --backup-url/],
    [["--backup-url=", "--backup-retention=1d"], /--backup-retention needs --backup-url/],
    [[URL, "--backup-recipient="], /--backup-recipient is empty/],
    [[URL, "--backup-retention=0"], /neither a time .* nor forever/],
    [[URL, "--backup-rehearsal-interval=forever"], /neither a time .* nor 0/],
    [[URL, "--backup-scratch-dir=s3://b/p"], /is a URL, not a path/],
  ] as const) {
    assert.throws(() => of(...args), { code: "FLAG_INVALID", message });
  }
});

test("the warning of a misspelt variable does not show its value", async () => {
  const { warnings } = await gatherFlags(new Map(), { WALNUT_BACKUP_IDENTITY: "AGE-SECRET-KEY-1" });
  assert.deepEqual(warnings[0]?.fields, {
    "environment-variable": "WALNUT_BACKUP_IDENTITY",
    advice: "it has no effect; did you mean WALNUT_BACKUP_IDENTITY_FILE or --backup-identity-file?",
  });
});
