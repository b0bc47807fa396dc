/** The gap that a revision bump leaves in the log. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { bumpRevisionIfNoted } from "../../../../recovery/revision-bump/in-place/bump-if-noted.ts";
import {
  DATA_DIR,
  machineOf,
  startMember,
  stopMember,
  timePassesUntil,
  tinyOptions,
} from "../../../../server/member/test-support/fixture.ts";
import { layoutOf } from "../../../../storage/data-directory/layout.ts";
import { noteLoss } from "../../../../storage/data-directory/revision-bumps.ts";
import { memberIdText } from "../../../../storage/membership/member.ts";
import type { Member } from "../../../../server/member/member.ts";
import type { StoredMember } from "../../../service/contract.ts";
import { BackupFixture, dependenciesOf } from "../../test-support/fixture.ts";
import { MemoryStore } from "../../test-support/memory-store.ts";
import { compareMember, countWritesOfMember } from "./compare.ts";

const layout = layoutOf(DATA_DIR);
type Disk = BackupFixture["running"]["disk"];

async function raised(disk: Disk): Promise<Disk> {
  const machine = machineOf(disk);
  await noteLoss(disk, layout);
  await timePassesUntil(
    machine,
    bumpRevisionIfNoted(machine.platform, layout, { segmentBytes: tinyOptions.segmentBytes }),
  );
  return disk;
}

const filesOf = ({ clusterId, log }: Member): StoredMember => ({
  ...layout,
  clusterId: memberIdText(clusterId),
  last: log.last,
});

/** What a member that starts on this disk learns from the backup. */
async function seenFrom(disk: Disk, { store }: BackupFixture) {
  const running = await startMember(machineOf(disk, 3));
  const [d, files] = [
    dependenciesOf(running, new MemoryStore(store.objects)),
    filesOf(running.member),
  ];
  const { relation } = await timePassesUntil(running, compareMember(d, files));
  const { own, backup } = await timePassesUntil(running, countWritesOfMember(d, files));
  await stopMember(running);
  return { relation, own, backup };
}

async function backedUp(): Promise<BackupFixture> {
  const f = await BackupFixture.start();
  await f.write(3);
  await f.pass(1);
  return f;
}

test("the backup goes on in a new timeline after a revision bump, reports no loss, and still counts the writes of both histories", async () => {
  const first = await backedUp();
  await first.stop();
  const { disk } = first.running;
  const other = await BackupFixture.start({ machine: machineOf(disk.copy(), 4) });
  await other.put(5);
  await other.stop();

  const f = await BackupFixture.start({
    machine: machineOf(await raised(disk), 2),
    objects: first.store.objects,
  });
  await f.put(1);
  await f.pass(12);
  await f.write(2);
  await f.pass(1);
  await f.assertComplete();
  assert.deepEqual([f.backup.state.timeline, f.backup.state.gaps, f.problems()], [2, 0, []]);
  assert.deepEqual(await seenFrom(other.running.disk, f), {
    relation: "forked",
    own: 5,
    backup: 3,
  });
  await f.stop();
});

test("a write of the backup at the index of a revision bump shows another history", async () => {
  const f = await backedUp();
  const old = f.running.disk.copy();
  await f.write(1);
  await f.pass(1);
  assert.deepEqual(await seenFrom(await raised(old), f), { relation: "forked", own: 0, backup: 1 });
  await f.stop();
});
