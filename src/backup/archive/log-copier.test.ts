import assert from "node:assert/strict";
import { test } from "node:test";
import { exploreCrashes } from "../../../sim/index.js";
import type { OpenMode } from "../../base/platform/index.js";
import { walExists, type WalWriter } from "../../storage/wal/index.js";
import { entries, state, WalFixture } from "../../storage/wal/testing/fixture.js";
import { lastEntryBy, timeOfEntry } from "./arrival-times.js";
import { ARCHIVE, ArchiveFixture, numbers } from "./testing/fixture.js";

const SMALL = { segmentBytes: 1024 };
const CONF_STATE = { voters: [1n], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };

async function emptyLog(fixture = new ArchiveFixture()): Promise<{ fixture: ArchiveFixture; wal: WalWriter }> {
  await fixture.makeFolders();
  return { fixture, wal: await fixture.create(SMALL) };
}

/** Saves the entries `[from, to)`, one at a time, with a state after each. */
async function save(wal: WalWriter, from: number, to: number, bytes = 100): Promise<void> {
  for (const each of entries(from, to, bytes)) await wal.save(state(1, each.index), [each]);
}

test("a growing log is copied completely, across segments and restarts of the archiver", async () => {
  const { fixture, wal } = await emptyLog();
  await save(wal, 1, 3);
  const copier = fixture.copier();
  await copier.copyNew();
  assert.deepEqual(await fixture.archived(), [1, 2]);
  await save(wal, 3, 30);
  await copier.copyNew();
  assert.deepEqual(await fixture.archived(), numbers(1, 29));
  await copier.close();
  await save(wal, 30, 31, 20_000); // longer than what is read at once
  await save(wal, 31, 60);
  await fixture.copyOnce();
  assert.deepEqual(await fixture.archived(), numbers(1, 60 - 1));
  assert.ok(fixture.finished.length > 5, `${fixture.finished.length} segments`);
  assert.deepEqual(fixture.gaps, []);
  await wal.close();
  fixture.assertClean();
});

test("the copy continues in a segment whose first entry is longer than what is read at once", async () => {
  const { fixture, wal } = await emptyLog();
  await save(wal, 1, 5, 20_000); // each fills a segment
  await fixture.copyOnce();
  assert.deepEqual(await fixture.archived(), numbers(1, 4));
  await wal.close();
  fixture.assertClean();
});

test("segments that the server deletes before they were read are finished; those deleted earlier are a gap", async () => {
  const { fixture, wal } = await emptyLog();
  await save(wal, 1, 5);
  const copier = fixture.copier();
  await copier.copyNew();
  await save(wal, 5, 40);
  // The server purges its log between the moment in which the copier opens the segments and the one in which it reads them.
  const { disk } = fixture;
  const list = disk.list.bind(disk);
  let isPurged = false;
  disk.open = ((open) => async (path: string, mode: OpenMode) => {
    const file = await open(path, mode);
    const last = (await list("/data/wal")).findLast(({ name }) => name.endsWith(".wal"))!.name;
    if (!isPurged && path === `/data/wal/${last}`) {
      isPurged = true;
      await wal.saveSnapshot({ index: 39, term: 1, confState: CONF_STATE });
      wal.releaseTo(39);
      assert.ok((await wal.purge(1)).length > 3);
    }
    return file;
  })(disk.open.bind(disk));
  await copier.copyNew();
  assert.ok(isPurged);
  assert.equal(fixture.gaps.length, 0);
  assert.deepEqual(await fixture.archived(), numbers(1, 39));
  await copier.close();

  await save(wal, 40, 80);
  await wal.saveSnapshot({ index: 79, term: 1, confState: CONF_STATE });
  wal.releaseTo(79);
  await wal.purge(1);
  await fixture.copyOnce();
  assert.equal(fixture.gaps.length, 1);
  const [low, high] = fixture.gaps[0]!;
  assert.equal(low, 40);
  assert.ok(high > 41 && high <= 80, `${high}`);
  assert.deepEqual(await fixture.archived({ index: 79, term: 1 }), []);
  await wal.close();
});

test("arrival times are noted for each range, also for entries that were copied before the archiver was killed", async () => {
  const { fixture, wal } = await emptyLog();
  const { clock, disk } = fixture;
  await save(wal, 1, 3);
  const copier = fixture.copier();
  await copier.copyNew();
  const begun = clock.wallNow();
  clock.advance(1000);
  await copier.copyNew();
  clock.advance(1000);
  await save(wal, 3, 20);
  await copier.copyNew();
  await copier.close();
  assert.deepEqual(await timeOfEntry(disk, ARCHIVE, 2), { first: 1, last: 2, after: 0, before: begun });
  const arrival = await timeOfEntry(disk, ARCHIVE, 19);
  assert.deepEqual([arrival?.after, arrival?.before], [begun + 1000, begun + 2000]);
  assert.equal(await lastEntryBy(disk, ARCHIVE, begun - 1), undefined);
  assert.equal(await lastEntryBy(disk, ARCHIVE, begun + 1999), 2);
  assert.equal(await lastEntryBy(disk, ARCHIVE, begun + 2000), 19);

  // Without its last lines, as after a kill between the two files.
  const name = (await disk.list(`${ARCHIVE}/times`)).at(-1)!.name;
  await disk.removeFile(`${ARCHIVE}/times/${name}`);
  clock.advance(5000);
  await fixture.copyOnce();
  assert.equal((await timeOfEntry(disk, ARCHIVE, 19))?.before, begun + 7000);
  await wal.close();
});

test("the log of another member or of a restored one is rejected, and the archive stays as it is", async () => {
  const { fixture, wal } = await emptyLog();
  await save(wal, 1, 30);
  await fixture.copyOnce();
  await wal.close();
  const before = await fixture.archived();
  await fixture.disk.removeTree("/data/wal");
  const restored = await fixture.create(SMALL);
  await save(restored, 1, 3);
  await assert.rejects(fixture.copyOnce(), { code: "ARCHIVE_OTHER_LOG", message: /the log in \/data\/wal ends with/ });
  await save(restored, 3, 60, 90);
  await assert.rejects(fixture.copyOnce(), { code: "ARCHIVE_OTHER_LOG" });
  await restored.close();
  assert.deepEqual(await fixture.archived(), before);
});

test("after any failed write, sync, rename or read the copy continues without a hole", async () => {
  const { fixture, wal } = await emptyLog();
  const { disk } = fixture;
  const copier = fixture.copier();
  let index = 1;
  let failures = 0;
  for (const kind of ["write", "datasync", "sync", "rename", "read", "open"] as const) {
    for (let nth = 1; nth < 6; nth++) {
      await save(wal, index, index + 12);
      index += 12;
      disk.fail({ kinds: [kind], nth, code: "DISK_FULL", pathEnd: ".wal" });
      await copier.copyNew().catch(() => failures++);
      disk.disarm();
    }
  }
  await copier.copyNew();
  assert.ok(failures > 10, `${failures}`);
  assert.deepEqual(await fixture.archived(), numbers(1, index - 1));
  assert.deepEqual(fixture.gaps, []);
  await copier.close();
  await wal.close();
  fixture.assertClean();
});

test("after a power failure at any moment, for server and archiver, the archive continues with what the server has", async () => {
  const fixture = new ArchiveFixture();
  await fixture.makeFolders();
  const from = fixture.disk.journal.length;
  const wal = await fixture.create(SMALL);
  const copier = fixture.copier();
  for (let at = 1; at < 10; at += 3) {
    await save(wal, at, at + 2);
    // The archiver reads while the server saves.
    await Promise.all([copier.copyNew(), save(wal, at + 2, at + 3)]);
  }
  await copier.close();
  await wal.close();
  const { states } = await exploreCrashes({
    disk: fixture.disk,
    from,
    modes: ["any"],
    check: async (disk) => {
      const after = new ArchiveFixture(disk);
      if (!(await walExists(disk, "/data/wal"))) return;
      const { writer, contents } = await after.open(undefined, SMALL);
      const last = contents.entries.at(-1)?.index ?? 0;
      await after.copyOnce();
      // Other entries than before the failure, at the same indexes.
      for (const each of entries(last + 1, last + 15, 70, 2)) await writer.save(state(2, each.index), [each]);
      await after.copyOnce();
      await writer.close();
      assert.deepEqual(after.gaps, []);
      const wanted = (await new WalFixture(disk).read()).entries.map(({ index, term }) => `${index}/${term}`);
      assert.equal(wanted.length, last + 14);
      const archive = await after.archivedTerms();
      assert.deepEqual(archive, wanted);
    },
  });
  assert.ok(states.any > 50, JSON.stringify(states));
});
