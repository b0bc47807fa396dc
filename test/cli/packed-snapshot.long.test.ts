/** A compressed snapshot is not reported as a damaged one. */
import assert from "node:assert/strict";
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { PROJECT } from "../support/binaries.ts";
import { CommandRunner } from "../support/command-runner.ts";

const folder = mkdtempSync(join(tmpdir(), "walnut-packed-"));
const runner = new CommandRunner(folder);
after(async () => {
  await runner.close();
  rmSync(folder, { recursive: true });
});

async function failureOf(line: string): Promise<string> {
  const { code, stdout, stderr } = await runner.start(line.split(" ")).ended;
  assert.notEqual(code, 0, line);
  return stdout + stderr;
}

test("the commands that read a snapshot name gzip, and end with the way out", async () => {
  copyFileSync(
    join(PROJECT, "src/storage/mvcc/test-support/golden/etcd.db.gz"),
    join(folder, "saved.db"),
  );
  for (const command of [
    "snapshot status",
    "snapshot restore --data-dir one",
    "snapshot restore --data-dir two --skip-hash-check",
    "db check",
    "db stats",
    "db salvage -o out.db",
    "export",
    "hashkv",
    "diff saved.db",
  ]) {
    assert.match(
      await failureOf(`${command} saved.db`),
      /saved\.db.*compressed with gzip: .*`gunzip`\n$/,
    );
  }
});

test("other packed files are named too, and other bytes are no database", async () => {
  for (const [head, expected] of [
    ["28b52ffd2402", /`unzstd`/],
    ["fd377a585a000004", /`unxz`/],
    ["425a6839314159265359", /`bunzip2`/],
    ["504b03040a00", /`unzip`/],
    [`${"00".repeat(257)}7573746172`, /`tar -xf`/],
    ["1f8b00", /not a bolt file[^]*db salvage/],
  ] as const) {
    writeFileSync(join(folder, "other.db"), Buffer.from(head.padEnd(4096, "0"), "hex"));
    assert.match(await failureOf("db check other.db"), expected);
  }
});
