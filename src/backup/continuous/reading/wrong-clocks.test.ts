import assert from "node:assert/strict";
import { test } from "node:test";
import { entryAt } from "../../archive/arrival-times.ts";
import { BackupFixture } from "../test-support/fixture.ts";
import { Catalog } from "./catalog.ts";
import { fetchBackup } from "./fetch.ts";
import { rebuildFromBackup } from "./rebuild-from-backup.ts";

const HOUR = 3600 * 1000;
const DAY = 24 * HOUR;
const timing = { upkeepMs: 3000, confirmedMsMax: 1000, mergedFramesMin: 3 };

/** Moves the clock, writes, and returns the last entry and a time just after it. */
async function writeAfter(
  f: BackupFixture,
  jumpMs: number,
): Promise<{ index: number; time: number }> {
  f.running.clock.jumpWall(jumpMs);
  await f.write(2);
  await f.pass(4);
  return { index: f.running.member.observe().appliedIndex, time: f.running.clock.wallNow() - 1000 };
}

async function restoredAt(f: BackupFixture, time: number): Promise<number> {
  return (
    await f.until(
      rebuildFromBackup(f.d, await Catalog.open(f.d), {
        database: "/data/then.db",
        point: { time },
      }),
    )
  ).index;
}

for (const days of [-400, 400]) {
  for (const isCorrected of [true, false]) {
    test(`a clock that is off by ${days} days ${isCorrected ? "for a while" : "for good"} deletes and selects nothing`, async () => {
      const f = await BackupFixture.start({ timing });
      const moments = [await writeAfter(f, 0), await writeAfter(f, DAY), await writeAfter(f, DAY)];
      await writeAfter(f, days * DAY);
      if (isCorrected) moments.push(await writeAfter(f, (1 - days) * DAY));
      await writeAfter(f, DAY);
      for (const { index, time } of moments) {
        assert.equal(await restoredAt(f, time), index);
        const folder = `/data/fetched-${index}`;
        await f.until(f.d.disk.makeFolder(folder));
        const need = { kind: "log", from: { time }, to: undefined, isReplayed: false } as const;
        await f.until(fetchBackup(f.d, await Catalog.open(f.d), { directory: folder, need }));
        assert.equal(
          await f.until(entryAt(f.d.disk, folder, time, f.running.clock.wallNow())),
          index,
          "in the fetched log",
        );
      }
      await assert.rejects(restoredAt(f, moments[0]!.time - DAY), /choose a later point/);
      await f.stop();
    });
  }
}

test("a time that the clock showed twice between two snapshots is rejected, with both entries", async () => {
  const f = await BackupFixture.start({ timing });
  const first = await writeAfter(f, HOUR);
  await writeAfter(f, 2 * HOUR);
  const second = await writeAfter(f, -2 * HOUR);
  const last = await writeAfter(f, 3 * HOUR);
  await assert.rejects(
    restoredAt(f, second.time),
    new RegExp(`entry ${first.index} of timeline 1 or entry ${second.index} `),
  );
  assert.equal(await restoredAt(f, last.time), last.index);
  await f.stop();
});

test("a timeline that began at a wrong time neither removes nor hides the one before; running time across restarts does", async () => {
  const options = { timing: { ...timing, keepMs: 30_000 } };
  let f = await BackupFixture.start(options);
  const { objects } = f.store;
  const restart = async (jumpMs: number): Promise<void> => {
    await f.stop();
    f.running.clock.jumpWall(jumpMs);
    f = await BackupFixture.start({ ...options, machine: f.running, objects });
    await f.pass(8); // it first asks the owner
    await f.write(7);
  };
  const { index, time } = await writeAfter(f, 0);
  await f.write(3);
  // So the next start begins a timeline.
  objects.set(f.store.keys("log/").at(-1)!, new Uint8Array(1));
  const foreign = ["log/000001/notes.txt", "rehearsals/000001/plan", "snapshots/000001/copy.db"];
  for (const key of foreign) objects.set(key, new Uint8Array(1));
  await restart(-400 * DAY);
  await restart(400 * DAY);
  assert.deepEqual([f.backup.state.timeline, await restoredAt(f, time)], [2, index]);
  for (let count = 0; count < 4; count++) await restart(0);
  assert.deepEqual(
    f.store.keys().filter((key) => /^\w+\/000001/.test(key)),
    foreign,
  );
  await f.stop();
});
