/**
 * `walnut doctor` as a real process: its printed commands are run exactly as printed, and end in a
 * serving member.
 */
import assert from "node:assert/strict";
import {
  chmodSync,
  closeSync,
  cpSync,
  mkdirSync,
  openSync,
  readdirSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { walnut } from "../../support/binaries.ts";
import { TestServers } from "../../support/servers.ts";
import { run, type Output } from "../../support/tools.ts";

const PUTS = 60;
const SECTOR = 512;

interface Report {
  readonly starts: boolean;
  readonly code: string | null;
  readonly verdict: string;
  readonly lost: object | null;
  readonly waysOut: readonly {
    readonly loses: string | null;
    readonly commands: readonly string[];
  }[];
}

test("each way out of a damaged log ends in a serving member with all keys", async (t) => {
  const testServers = TestServers.for(t);
  const memberConfig = {
    ...(await testServers.memberConfig()),
    dataDir: join(testServers.folder, "it's a member"),
  };
  const server = await testServers.start(walnut(), memberConfig);
  for (let i = 0; i < PUTS; i++) await server.client.put(`key-${i}`, "v".repeat(50));
  await server.stop();

  const bin = join(testServers.folder, "bin");
  mkdirSync(bin);
  const words = walnut().command.map((word) => `'${word}'`);
  writeFileSync(join(bin, "walnut"), `#!/bin/sh\nexec ${words.join(" ")} "$@"\n`);
  chmodSync(join(bin, "walnut"), 0o755);
  const shell = (command: string): Promise<Output> =>
    run("sh", ["-c", `PATH='${bin}':"$PATH"; ${command}`]);

  const folder = join(memberConfig.dataDir, "member", "wal");
  const segment = openSync(
    join(
      folder,
      readdirSync(folder).find((name) => name.endsWith(".wal"))!,
    ),
    "r+",
  );
  writeSync(segment, new Uint8Array(SECTOR), 0, SECTOR, 4 * SECTOR);
  closeSync(segment);
  const examined = await run(process.execPath, [
    ...walnut().command.slice(1),
    "doctor",
    "--json",
    memberConfig.dataDir,
  ]);
  assert.equal(examined.code, 3, examined.stderr);
  const report = JSON.parse(examined.stdout) as Report;
  assert.deepEqual(
    [report.starts, report.code, report.verdict, report.lost],
    [false, "WAL_MIDLOG_CORRUPT", "rebuildable", null],
  );
  assert.equal(report.waysOut.length, 2);

  const copy = join(testServers.folder, "copy");
  cpSync(memberConfig.dataDir, copy, { recursive: true });
  for (const { loses, commands } of report.waysOut) {
    assert.equal(loses, null);
    await shell(`rm -rf "${memberConfig.dataDir}" && cp -a "${copy}" "${memberConfig.dataDir}"`);
    for (const command of commands) {
      const done = await shell(command);
      assert.equal(done.code, 0, `${command}\n${done.stdout}${done.stderr}`);
    }
    const again = await testServers.start(walnut(), memberConfig);
    const found = await run(process.execPath, [
      ...walnut().command.slice(1),
      "get",
      "--prefix",
      "key-",
      "--keys-only",
      `--endpoints=${again.address}`,
    ]);
    assert.equal(found.stdout.split("\n").filter((line) => line !== "").length, PUTS, found.stderr);
    await again.stop();
  }
});
