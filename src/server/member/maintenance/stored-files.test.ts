import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../../sim/disk.ts";
import { layoutOf } from "../../../storage/data-directory/layout.ts";
import { listSegments } from "../../../storage/wal/segment-files.ts";
import {
  DATA_DIR,
  machineOf,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
  type RunningMember,
} from "../test-support/fixture.ts";

const { dbPath, walDir } = layoutOf(DATA_DIR);
const atOnce = (): Promise<void> => Promise.resolve();

/** Its `db` takes several slices. */
async function filledMember(): Promise<RunningMember> {
  const running = await startMember(machineOf(new SimDisk({ keepsJournal: false })), {
    segmentBytes: 200_000,
  });
  const puts = Array.from({ length: 400 }, (_, i) =>
    putRequest(`k${i}`, `<${i}>`.padEnd(2_000, ".")),
  );
  await timePassesUntil(running, Promise.all(puts.map((put) => running.member.writes.put(put))));
  // No old copy of a page is left.
  await timePassesUntil(running, running.member.maintenance.defragment());
  return running;
}

test("a check of db ends although db grows faster, pins nothing, and follows a defragmentation", async () => {
  const running = await filledMember();
  const { files, writes, maintenance } = running.member;
  let slices = 0;
  const checking = files.checkDatabase(async () => {
    await Promise.all(
      Array.from({ length: 150 }, () => writes.put(putRequest("more", "x".repeat(2_000)))),
    );
    if (++slices === 2) await maintenance.defragment();
    await maintenance.hashKv({ revision: 0 }); // commits
  });
  assert.equal(await timePassesUntil(running, checking), undefined);
  assert.ok(slices > 2);
  await stopMember(running);
});

test("a flipped bit is found in the first, a middle and the last page of the keys, although they are cached", async () => {
  const running = await filledMember();
  const file = running.disk.file(dbPath);
  const text = Buffer.from(file.head(2 ** 21));
  for (const i of [0, 131, 132, 250, 399]) {
    const bit = 8 * text.indexOf(`<${i}>`);
    file.flipBit(bit);
    assert.match(
      (await running.member.files.checkDatabase(atOnce)) ?? `${i}`,
      /page \d+ .*have changed/,
    );
    file.flipBit(bit);
  }
  assert.equal(await running.member.files.checkDatabase(atOnce), undefined);
  // The member reports what the check has met, until its own check of the whole file clears it.
  assert.equal(running.member.maintenance.hasSeenDamagedPage, true);
  assert.deepEqual(running.member.maintenance.status().errors, ["walnut: db is damaged"]);
  await stopMember(running);
});

test("the log is sound while it grows; a lost last record and a missing segment are found", async () => {
  const running = await filledMember();
  const { disk, member } = running;
  const check = (): Promise<string | undefined> =>
    timePassesUntil(running, member.files.checkLog(atOnce));
  const writing = member.writes.put(putRequest("last", "<last>"));
  assert.equal(await check(), undefined);
  await timePassesUntil(running, writing);
  const path = `${walDir}/${(await listSegments(disk, walDir)).at(-1)!.name}`;
  const file = disk.file(path);
  const at = Buffer.from(file.bytes()).indexOf("<last>");
  file.put(at, new Uint8Array(file.size - at));
  assert.match((await check())!, /byte \d+/);
  await disk.removeFile(path);
  assert.equal(await check(), `${path} is missing`);
  await stopMember(running);
});
