/** What a member says in its log about its start and its writes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../../sim/disk.ts";
import type { Log, LogFields } from "../../../base/platform/log.ts";
import { repairWal } from "../../../storage/wal/repair.ts";
import { scanWal } from "../../../storage/wal/scan.ts";
import {
  machineOf,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
  type Machine,
} from "../test-support/fixture.ts";
import { directoryOf, WAL } from "../test-support/versioned-directory.ts";

const fieldsOf = ({ log }: Machine, message: string): LogFields[] =>
  log.lines.filter((line) => line.message === message).map(({ fields }) => fields);

test("a first start says why it bootstraps a cluster, and which log it creates", async () => {
  const running = await startMember(machineOf(new SimDisk()));
  await stopMember(running);
  assert.deepEqual(fieldsOf(running, "chose how to start"), [
    { way: "found", reason: "there is no WAL, and --initial-cluster-state is new" },
  ]);
  assert.deepEqual(fieldsOf(running, "created the WAL"), [
    { path: `${WAL}/0000000000000000-0000000000000000.wal` },
  ]);
});

test("a restart names its snapshot, its segments and the entries that it replays", async () => {
  const running = await startMember(machineOf(await directoryOf("3.5", 30)), {
    forceNewCluster: true,
  });
  await stopMember(running);
  assert.equal(fieldsOf(running, "chose how to start")[0]!["way"], "force-new-cluster");
  const [read] = fieldsOf(running, "opened the WAL");
  assert.equal(read!["snapshot-index"], 21);
  assert.equal(read!["snapshot-file"], "0000000000000002-0000000000000015.snap");
  assert.equal(read!["first-segment"], "0000000000000000-0000000000000000.wal");
  assert.deepEqual(fieldsOf(running, "replaying WAL entries"), [
    { "first-index": 22, "last-index": 34, "already-in-db": 13, "to-apply": 0, uncommitted: 0 },
  ]);
});

for (const [isRepaired, warning] of [
  [false, "the WAL has a damaged end"],
  [true, "a repair has cut a torn end off the WAL: continuing after the last whole entry"],
] as const) {
  test(`the only voter warns once: ${warning}`, async () => {
    const disk = await directoryOf("3.5", 3);
    const machine = machineOf(disk);
    const records = await Array.fromAsync(scanWal(machine.platform, WAL));
    const { segment, offset } = records.at(-1)!;
    disk.writeAll(`${WAL}/${segment}`, disk.readAll(`${WAL}/${segment}`).subarray(0, offset + 12));
    if (isRepaired) await timePassesUntil(machine, repairWal(machine.platform, WAL));

    await stopMember(await startMember(machine));
    const warnings = machine.log.lines.filter(({ level }) => level === "warn");
    assert.deepEqual(
      warnings.map(({ message }) => message),
      [warning],
    );
  });
}

async function readysOfPut(isDebugging: boolean): Promise<LogFields[]> {
  const machine = machineOf(new SimDisk());
  const log: Log = { ...machine.log, isEnabled: () => isDebugging };
  const running = await startMember({ ...machine, platform: { ...machine.platform, log } });
  await timePassesUntil(running, running.member.writes.put(putRequest("key", "value")));
  await stopMember(running);
  return fieldsOf(running, "ready");
}

test("at the level debug, a put is one Ready that saves and syncs, and one that applies", async () => {
  const [saved, applied] = (await readysOfPut(true)).slice(-2);
  assert.deepEqual([saved!["save-entries"], saved!["sync"]], ["5", true]);
  assert.deepEqual(applied, {
    "save-state": "term 2, vote 8e9e05c52164694d, commit 5",
    sync: false,
    apply: "5",
  });
});

test("at other levels, no line is made for a Ready", async () => {
  assert.deepEqual(await readysOfPut(false), []);
});
