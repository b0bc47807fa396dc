/** A command that runs as root leaves a data directory to the server's user. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { Walnut } from "../../src/embedding/exports.ts";
import { CommandRunner } from "../support/command-runner.ts";

const canChangeOwners = (process.env["CI"] ?? "") !== "" || process.getuid?.() === 0;
const OPTIONS = { skip: canChangeOwners ? false : "changing the owner of a file needs root" };
const [SERVER, PERSON] = [242, 4242];

const folder = mkdtempSync(join(tmpdir(), "walnut-as-root-"));
const runner = new CommandRunner(folder);
const shell = (commands: string): string =>
  execFileSync("sh", ["-ec", commands], { cwd: folder, encoding: "utf8" });
const filesOfOthers = (path: string): string => shell(`find ${path} ! -user ${SERVER}`);

async function walnut(line: string): Promise<string> {
  const { code, stdout, stderr } = await runner.start(line.split(" ")).ended;
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

before(async () => {
  await using server = await Walnut.start({
    dataDir: join(folder, "made"),
    member: { segmentBytes: 64 * 1024 },
  });
  await walnut(`snapshot save good.db --endpoints=${server.clientUrls[0]!}`);
});

after(async () => {
  await runner.close();
  rmSync(folder, { recursive: true });
});

for (const line of [
  "defrag --data-dir DIR",
  "migrate --data-dir DIR --target-version 3.5 --force",
  "autopilot continue DIR --yes",
  "autopilot set-aside DIR --yes",
]) {
  test(`${line} leaves no file to root`, OPTIONS, async () => {
    shell(`rm -rf d; cp -a made d; chown -R ${SERVER} d; mkdir d/lost+found`);
    await walnut(line.replace("DIR", "d"));
    assert.equal(filesOfOthers("d"), "d/lost+found\n");
  });
}

test("wal repair leaves no file to root", OPTIONS, async () => {
  shell(`cp -a made torn; chown -R ${SERVER} torn`);
  const lastRecord = (await walnut("wal dump torn")).trimEnd().split("\n").at(-1)!;
  const offset = Number(lastRecord.split(/\s+/)[1]);
  shell(`truncate -s ${offset + 12} torn/member/wal/*.wal`);
  assert.match(await walnut("wal repair torn"), /was truncated/);
  assert.equal(filesOfOthers("torn"), "");
});

test("a restore gives its directories to the server's user", OPTIONS, async () => {
  shell(`mkdir existing lib; chown ${SERVER} existing lib`);
  await walnut("snapshot restore good.db --data-dir existing --wal-dir logs/m1");
  await walnut("snapshot restore good.db --data-dir lib/clusters/m1");
  assert.equal(filesOfOthers("existing logs lib"), "");
});

test(
  "a restore does not give a new directory to the person who owns its parent",
  OPTIONS,
  async () => {
    shell(`mkdir home; chown ${PERSON} home`);
    await walnut("snapshot restore good.db --data-dir home/m1");
    assert.equal(statSync(join(folder, "home/m1")).uid, 0);
  },
);
