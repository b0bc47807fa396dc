/** `walnut autopilot restore`, with the flags that the chart's value `awaitRestore` gives. */
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import test, { describe } from "node:test";
import { walnut } from "../support/binaries.ts";
import { runWalnut } from "../support/recovered.ts";
import { run, type Output } from "../support/tools.ts";
import { untilBackedUp } from "../campaigns/cluster/backup/scenario.ts";
import { Acknowledged } from "../campaigns/cluster/autopilot/acknowledged.ts";
import { listOf, type Fleet, type Machine } from "../campaigns/cluster/autopilot/fleet.ts";
import { startAll, withFleet } from "../campaigns/cluster/autopilot/scenario.ts";

const EXISTING = "--initial-cluster-state=existing";

function start(machines: readonly Machine[], ...flags: readonly string[]): void {
  startAll(machines, [
    "--autopilot",
    "--election-timeout=500",
    `--initial-cluster=${listOf(machines)}`,
    ...flags,
  ]);
}

function makeBackupUrl(fleet: Fleet, name: string): string {
  mkdirSync(`${fleet.membersFile}.${name}`);
  return `file://${fleet.membersFile}.${name}`;
}

async function succeeds(command: Promise<Output>): Promise<void> {
  const { code, stderr } = await command;
  assert.equal(code, 0, stderr);
}

async function fails(command: Promise<Output>, error: RegExp): Promise<void> {
  const { code, stderr } = await command;
  assert.match(stderr, error);
  assert.notEqual(code, 0);
}

function withWrites(body: (fleet: Fleet, writes: Acknowledged) => Promise<void>): Promise<void> {
  return withFleet(false, (fleet) =>
    Acknowledged.with(fleet, { print: () => {} }, (writes) => body(fleet, writes)),
  );
}

describe("a new cluster starts from the data of another", { concurrency: true }, () => {
  test("a snapshot is taken once: a wiped member rejoins, and a wiped cluster waits", () =>
    withWrites(async (fleet, writes) => {
      const [source, m1, m2, m3] = (await fleet.add("source", "m1", "m2", "m3")) as [
        Machine,
        Machine,
        Machine,
        Machine,
      ];
      const members = [m1, m2, m3];
      const snapshot = `${fleet.membersFile}.db`;
      start([source]);
      start(members, EXISTING);
      await writes.add(source);
      await succeeds(runWalnut("snapshot", "save", snapshot, `--endpoints=${source.url}`));
      await source.end();

      assert.match(await m2.waits("state-existing"), /`walnut autopilot restore` on m1/);
      writeFileSync(`${snapshot}.damaged`, readFileSync(snapshot).fill(1, 100, 200));
      await fails(m1.order("restore", `${snapshot}.damaged`), /expected sha256/);
      await fails(m1.order("restore", "-"), /standard input is empty/);
      await fails(m1.order("restore", snapshot, "--to=5"), /need the URL of a backup/);
      await fails(m2.order("restore", snapshot, "--wait=0"), /first member of the list/);
      await succeeds(
        run("sh", [
          "-c",
          '"$@" <"$0"',
          snapshot,
          ...walnut().command,
          "autopilot",
          "restore",
          m1.config.dataDir,
          "-",
        ]),
      );
      await fleet.untilVoters(members);
      await writes.add(m2);
      assert.ok((await fleet.status(m2))!.header!.revision > 1e9);
      assert.deepEqual(
        readdirSync(m1.config.dataDir).filter((name) => /^member\.|vacancy/.test(name)),
        [],
      );
      await fails(m1.order("restore", snapshot), /has data/);

      await m1.wipe();
      m1.start();
      await fleet.untilVoters(members);
      await writes.check(m1);

      await Promise.all(members.map((member) => member.wipe()));
      start(members, EXISTING);
      await m1.waits("state-existing");
      await m1.end("SIGTERM");
      assert.deepEqual(readdirSync(m1.config.dataDir), []);
    }));

  test("the other cluster keeps its backup, and a wiped cluster restores its own, also with --wal-dir", () =>
    withWrites(async (fleet, writes) => {
      const [source, m1] = (await fleet.add("source", "m1")) as [Machine, Machine];
      const [theirs, walDir] = [makeBackupUrl(fleet, "theirs"), `${fleet.membersFile}.wal`];
      start([source], `--backup-url=${theirs}`, "--backup-recipient=none");
      start(
        [m1],
        EXISTING,
        `--backup-url=${makeBackupUrl(fleet, "own")}`,
        "--backup-recipient=none",
        `--wal-dir=${walDir}`,
      );
      await writes.add(source);
      await untilBackedUp(fleet);
      await succeeds(m1.order("restore", theirs));
      await writes.add(m1);
      await succeeds(runWalnut("put", "later", "1", `--endpoints=${source.url}`));
      await untilBackedUp(fleet);
      await source.end();

      await untilBackedUp(fleet);
      await m1.wipe();
      rmSync(walDir, { recursive: true });
      m1.start();
      await writes.check(m1);
    }));
});
