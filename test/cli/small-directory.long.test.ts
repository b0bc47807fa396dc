/**
 * What `sizes`, `diff`, `export`, `undo` and `recover` print for a directory with a single key, and
 * for wrong arguments.
 */
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import { utf8FromText } from "../../src/base/binary/text.ts";
import { Walnut } from "../../src/embedding/exports.ts";
import { Backend, BUCKETS } from "../../src/storage/mvcc/backend/backend.ts";
import { nodePlatform } from "../../src/base/platform/node/exports.ts";
import { scratchEngine } from "../../src/recovery/replay/state-machine.ts";
import { walnut } from "../support/binaries.ts";
import { run, type Output } from "../support/tools.ts";

const command = (...args: string[]): Promise<Output> =>
  run(process.execPath, [...walnut().command.slice(1), ...args]);

function temporaryFolder(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "walnut-small-"));
  t.after(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** A stopped member that put `color` at revision 2. */
async function smallDirectory(t: TestContext): Promise<string> {
  const dataDir = join(temporaryFolder(t), "data");
  const server = await Walnut.start({ dataDir });
  const plain = {
    key: utf8FromText("color"),
    lease: 0n,
    prevKv: false,
    ignoreValue: false,
    ignoreLease: false,
  };
  await server.client.client.put({ ...plain, value: utf8FromText("green") });
  await server.stop();
  return dataDir;
}

test("sizes counts keys that have no page of their own only once", async (t) => {
  const { stdout } = await command("sizes", await smallDirectory(t), "--json");
  const { bytes, live, history, overhead, other, free, reserved } = JSON.parse(
    stdout.split("\n")[0]!,
  ) as Record<string, number>;
  assert.equal(overhead, 0);
  assert.equal(live! + history! + other! + free! + reserved!, bytes);
});

test("recover takes the term from the log where db has none, as in etcd 3.4", async (t) => {
  const dir = await smallDirectory(t);
  const recoverTo = async (point: string, name: string): Promise<string | undefined> => {
    const { stdout } = await command("recover", dir, "--to", point, "-o", join(dir, "..", name));
    return /index \d+ \(term \d+\)/.exec(stdout)?.[0];
  };
  const expected = await recoverTo("end", "with-term.db");
  assert.match(expected ?? "", /term [1-9]/);
  const backend = await Backend.open(nodePlatform(), join(dir, "member", "snap", "db"), {
    engine: scratchEngine(),
  });
  backend.delete(BUCKETS.meta, utf8FromText("term"));
  await backend.close();
  assert.equal(await recoverTo("end", "end.db"), expected);
  assert.equal(await recoverTo(expected!.split(" ")[1]!, "index.db"), expected);
});

test("one key and one revision are in the singular", async (t) => {
  const dir = await smallDirectory(t);
  const older = join(dir, "..", "older");
  cpSync(dir, older, { recursive: true });
  await using server = await Walnut.start({ dataDir: dir });
  await server.client.client.deleteRange({
    key: utf8FromText("color"),
    rangeEnd: new Uint8Array(0),
    prevKv: false,
  });
  const url = server.clientUrls[0]!;
  assert.match((await command("diff", older, url)).stdout, /history of a, with revision 3\./);
  const { stdout } = await command("undo", dir, "--revision=3", "--endpoints", url);
  assert.match(stdout, /: 1 key deleted, .*\n1 key restored, /);
  const again = await command("undo", dir, "--revision=3", "--endpoints", url);
  assert.match(again.stdout, /0 keys restored, 0 skipped .*; 1 already had its old value/);
});

test("export accepts --json, but not together with YAML", async (t) => {
  const dir = await smallDirectory(t);
  assert.match((await command("export", dir, "--json")).stdout, /^\{"key":"color",.*\}\n$/);
  const both = await command("export", dir, "--json", "--format=yaml");
  assert.deepEqual([both.code, both.stdout], [1, ""]);
  assert.match(both.stderr, /either --json or --format=yaml/);
});

test("an archive or an address in place of a database is answered with what to write", async (t) => {
  const archive = temporaryFolder(t);
  writeFileSync(join(archive, "archive.json"), "{}");
  const address = "127.0.0.1:31399";
  for (const [name, code, others] of [
    ["diff", 2, [archive]],
    ["sizes", 1, []],
    ["export", 1, []],
  ] as const) {
    const ofArchive = await command(name, archive, ...others);
    assert.match(ofArchive.stderr, /is an archive: .*`walnut recover .* --to end -o FILE`/);
    const ofAddress = await command(name, address, ...others);
    assert.ok(ofAddress.stderr.includes(`write http://${address}`), ofAddress.stderr);
    assert.deepEqual([ofArchive.code, ofAddress.code], [code, code]);
  }
});

test("the help of diff states its exit codes", async () => {
  assert.match(
    (await command("diff", "--help")).stdout,
    /Exit codes.*\n +0 .*\n +1 .*differ\n +2 .*failed/,
  );
});
