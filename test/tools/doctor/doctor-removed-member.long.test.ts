/** A member that was removed needs an empty data directory, whichever of its old files are left. */
import assert from "node:assert/strict";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { walnut } from "../../support/binaries.ts";
import { inShell } from "../../support/check-switch.ts";
import { all, eventually } from "../../support/cluster.ts";
import { peerUrl, refusalIn, runToEnd, TestServers } from "../../support/servers.ts";

test("the old files of a removed member lead to an empty directory before any --force-new-cluster", async (t) => {
  const servers = TestServers.for(t);
  const memberConfigs = await all(["m1", "m2", "m3"].map((name) => servers.memberConfig(name)));
  const options = { founding: { memberConfigs, state: "new" } } as const;
  const running = await all(
    memberConfigs.map((config) => servers.start(walnut(), config, options)),
  );
  const [m1, m3] = [running[0]!, running[2]!];
  const endpoints = `--endpoints=http://${m1.address}`;
  const id = /^(\w+), started, m3,/m.exec(
    (await inShell(`walnut member list ${endpoints}`)).stdout,
  )![1]!;
  // A change of the members is rejected until they have been connected for a while.
  const change = (words: string): Promise<unknown> =>
    eventually(words, 60_000, async () => {
      const { code, stderr } = await inShell(`walnut member ${words} ${endpoints}`);
      return code === 0 ? { code } : stderr;
    });
  await change(`remove ${id}`);
  await m3.exitWithin(60_000);
  await change(`add m3 --learner --peer-urls=${peerUrl(m3.memberConfig)}`);

  for (const lost of ["nothing", "wal", "snap/db", "snap"]) {
    const dataDir = join(servers.folder, `without-${lost.replace("/", "-")}`);
    cpSync(m3.memberConfig.dataDir, dataDir, { recursive: true });
    rmSync(join(dataDir, "member", lost), { recursive: true, force: true });
    const { stdout } = await inShell(`walnut doctor ${dataDir}`);
    assert.match(stdout.split("--force-new-cluster")[0]!, /empty data directory/, stdout);
    assert.doesNotMatch(stdout, /It is one of 2 voters/);
    if (lost === "nothing") assert.doesNotMatch(stdout, /force-new-cluster|autopilot continue/);
    if (lost !== "wal") continue;
    const founding = { memberConfigs, state: "existing" } as const;
    const { log } = await runToEnd(walnut(), { ...m3.memberConfig, dataDir }, { founding });
    assert.match(refusalIn(log), /added again is a new member, and needs an empty data directory/);
  }
});
