/** What commands do beside their result, when a file is large. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import test, { after } from "node:test";
import { shellWord } from "../../src/base/display/shell-word.ts";
import { mebibytes } from "../../src/base/units.ts";
import { runCommand } from "../../src/main/dispatch/dispatch.ts";
import { walnut } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";
import { run, skipWithout } from "../support/tools.ts";

const servers = new TestServers();
after(() => servers.clear());
let made: Promise<string> | undefined;

/** The data directory of a stopped member with 12 MiB. */
async function makeDirectory(): Promise<string> {
  const config = await servers.memberConfig();
  const server = await servers.start(walnut(), config);
  for (let i = 0; i < 12; i++) await server.client.put(`key-${i}`, "x".repeat(mebibytes(1)));
  await server.stop();
  return config.dataDir;
}

test(
  "commands that read a whole db show their progress on a terminal",
  { skip: skipWithout("script", "bsdutils") },
  async () => {
    const dir = await (made ??= makeDirectory());
    const db = join(dir, "member/snap/db");
    for (const [title, ...words] of [
      ["Reading db", "doctor", dir],
      ["Checking", "snapshot", "status", db],
      ["Hashing", "hashkv", db],
      [
        "Restoring",
        "snapshot",
        "restore",
        db,
        "--skip-hash-check",
        "--data-dir",
        join(dir, "restored"),
      ],
      ["Defragmenting", "defrag", "--data-dir", dir],
    ]) {
      const line = [...walnut().command, ...words].map(shellWord).join(" ");
      const { code, stdout } = await run("script", ["-qec", line, "/dev/null"]);
      assert.equal(code, 0, stdout);
      assert.match(stdout, new RegExp(`${title} .* \\d+%`));
      assert.ok(
        !stdout.includes("\x1b[?7l"),
        "a signal would leave the terminal's line wrapping off",
      );
    }
  },
);

test(
  "an export from a server into a file keeps its bar while it writes",
  { skip: skipWithout("script", "bsdutils") },
  async () => {
    const config = await servers.memberConfig();
    const server = await servers.start(walnut(), config);
    // These are two pages of keys.
    for (let i = 0; i < 60; i++) await server.client.put(`key-${i}`, "value");
    const words = [...walnut().command, "export", "--endpoints", server.address];
    const line = `${words.map(shellWord).join(" ")} > ${shellWord(`${config.dataDir}.jsonl`)}`;

    const { code, stdout } = await run("script", ["-qec", line, "/dev/null"]);

    assert.equal(code, 0, stdout);
    assert.match(stdout, /Reading .* 100%/);
    await server.stop();
  },
);

test("a replay for `log` does not wait for the disk to store its scratch file", async (t) => {
  const dir = await (made ??= makeDirectory());
  // Only a log without a record of outcomes is replayed.
  fs.rmSync(join(dir, "member/outcomes"), { recursive: true });
  const syncs = [t.mock.method(fs, "fsync"), t.mock.method(fs, "fdatasync")];
  const opens = t.mock.method(fs, "open");
  syncBuiltinESMExports();
  assert.equal(await runCommand(["log", dir, "--revisions", "--key", "key-0"]), 0);
  const paths = opens.mock.calls.map(({ arguments: [path] }) => String(path));
  assert.ok(
    paths.some((path) => path.endsWith("/db") && !path.startsWith(dir)),
    "there was no replay",
  );
  assert.deepEqual(
    syncs.map(({ mock }) => mock.callCount()),
    [0, 0],
  );
});
