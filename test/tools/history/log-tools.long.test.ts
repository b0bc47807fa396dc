/** The tools for the log show what was asked for, and give one sentence for a file that is no log's. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { nodePlatform } from "../../../src/base/platform/node/exports.ts";
import { Walnut } from "../../../src/embedding/exports.ts";
import { createWal } from "../../../src/storage/wal/exports.ts";
import { CommandRunner } from "../../support/command-runner.ts";

const LONG_KEY = `/registry/${"customresourcedefinitions/".repeat(4)}certificates.shop.example`;

const folder = mkdtempSync(join(tmpdir(), "walnut-log-tools-"));
const runner = new CommandRunner(folder);
after(async () => {
  await runner.close();
  rmSync(folder, { recursive: true });
});
const walnut = (...args: string[]) => runner.start(args).ended;

const member = await Walnut.start({ dataDir: join(folder, "data") });
await member.client.put(LONG_KEY, "v".repeat(100));
await member.client.delete(LONG_KEY);
const settings = Object.fromEntries(
  Array.from({ length: 20 }, (_, number) => [`/app/${number}`, "on"]),
);
writeFileSync(join(folder, "settings.json"), JSON.stringify(settings));
assert.equal(
  (await walnut("import", "settings.json", "--endpoints", member.clientUrls[0]!)).code,
  0,
);
await member.stop();

function copyOfData(name: string): string {
  cpSync(join(folder, "data"), join(folder, name), { recursive: true });
  return join(folder, name, "member");
}

test("wal dump and log print a long key whole, and cut a long value", async () => {
  for (const command of [["wal", "dump"], ["log"]]) {
    const { stdout } = await walnut(...command, "data");
    assert.ok(stdout.includes(`put "${LONG_KEY}" "${"v".repeat(64)}"… (100 bytes)`), stdout);
    assert.ok(stdout.includes(`delete "${LONG_KEY}"`), stdout);
  }
});

test("log shows only the wanted key of a large transaction", async () => {
  const { stdout } = await walnut("log", "data", "--key", "/app/7");
  assert.match(stdout, /then \[put "\/app\/7" "on"; 19 on other keys\]/);
  assert.doesNotMatch(stdout, /\/app\/8/);
});

test("log counts the guards of an import, so that its writes come first", async () => {
  assert.match(
    (await walnut("log", "data", "--prefix", "/app/")).stdout,
    /txn if \d+ conditions then \[put "\/app\/0"/,
  );
});

test("a pipe with the name of a segment is named, and not opened", async () => {
  execFileSync("mkfifo", [join(copyOfData("pipe"), "wal/0000000000000001-0000000000000100.wal")]);
  for (const command of [
    ["wal", "verify"],
    ["wal", "dump"],
    ["wal", "repair"],
    ["log"],
    ["doctor"],
  ]) {
    const { code, stdout, stderr } = await walnut(...command, "pipe");
    assert.notEqual(code, 0);
    assert.match(
      (stdout + stderr).replaceAll(/\s+/g, " "),
      /0100\.wal has the name of a segment, but is a pipe/,
    );
  }
});

test("wal verify calls a huge .snap file damaged", async () => {
  const path = join(copyOfData("huge"), "snap/0000000000000002-0000000000000005.snap");
  writeFileSync(path, "");
  truncateSync(path, 5e9);
  const { stdout, stderr } = await walnut("wal", "verify", "huge");
  assert.match(stdout, /0005\.snap .* damaged/);
  assert.equal(stderr, "");
});

test("wal dump shows the entries of another program as data", async () => {
  const writer = await createWal(
    nodePlatform({ log: { level: "error" } }),
    join(folder, "other"),
    Buffer.from("counter"),
  );
  const texts = ['{"add":1}', "x1", "\x08\x05"];
  const entries = texts.map((text, at) => ({
    type: 0 as const,
    term: 1,
    index: at + 1,
    data: Buffer.from(text),
  }));
  await writer.save({ term: 1, vote: 1n, commit: 3 }, entries);
  await writer.close();
  const { code, stdout } = await walnut("wal", "dump", "other");
  assert.equal(code, 0);
  assert.deepEqual(stdout.match(/(?<= data ).*/g), [
    '"counter"',
    '"{\\"add\\":1}"',
    '"x1"',
    "0x0805",
  ]);
});
