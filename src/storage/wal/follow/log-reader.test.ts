import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../../sim/disk.ts";
import { PassingClock } from "../../../base/platform/test-support/passing-clock.ts";
import { listSegments } from "../segment-files.ts";
import { segmentName } from "../segment-names.ts";
import { entry, WAL_DIRECTORY, state, valueOf } from "../test-support/fixture.ts";
import { LogBuilder } from "../test-support/log-builder.ts";
import { NotedRecords } from "../test-support/noted-records.ts";
import { LogReader } from "./log-reader.ts";

const PATH = `${WAL_DIRECTORY}/${segmentName(0, 0)}`;

/** A log with one complete save. */
const begun = (): LogBuilder => new LogBuilder().begin().entry(entry(1)).state(state(1, 1));
const BEGUN = "snapshot:0 1/1 commit:1";
const threeSegments = (): LogBuilder =>
  begun().segment(2).entry(entry(2)).segment(3).entry(entry(3));
/** The second save fills several sectors. */
const withLongSave = (): LogBuilder => begun().entry(entry(2, valueOf(2, 2000)));

function diskWith(log: LogBuilder): SimDisk {
  const disk = new SimDisk();
  log.onto(disk);
  return disk;
}

function clearSector(disk: SimDisk): void {
  disk.writeAll(PATH, disk.readAll(PATH).fill(0, 512, 1024));
}

async function read(disk: SimDisk, fromIndex = 0, clock = new PassingClock()): Promise<string> {
  const notes = new NotedRecords();
  await new LogReader({ disk, clock }, WAL_DIRECTORY, notes).read({ fromIndex });
  assert.deepEqual(disk.openHandles(), []);
  return notes.take();
}

/**
 * Follows a log that becomes each of `later` when the reader waits. Returns what was read before
 * each wait.
 */
async function follow(disk: SimDisk, ...later: LogBuilder[]): Promise<string[]> {
  const found: string[] = [];
  const notes = new NotedRecords();
  notes.onPause = () => Promise.resolve(found.length <= later.length);
  notes.onWait = () => {
    later[found.length]?.onto(disk);
    found.push(notes.take());
    return Promise.resolve(true);
  };
  await new LogReader({ disk, clock: new PassingClock() }, WAL_DIRECTORY, notes).read({
    follow: true,
  });
  assert.deepEqual(disk.openHandles(), []);
  return found;
}

test("a log is read from the segment with the wanted entry, or from the oldest that is left", async () => {
  const disk = diskWith(threeSegments());
  assert.equal(await read(disk), `${BEGUN} 2/1 3/1`);
  assert.equal(await read(disk, 2), "2/1 3/1");
  await disk.removeFile(PATH);
  assert.equal(await read(disk), "2/1 3/1");
});

test("a directory without segments is an error, also if they vanish while the log is read", async () => {
  const disk = diskWith(threeSegments());
  const notes = new NotedRecords();
  const d = { disk, clock: new PassingClock() };
  await assert.rejects(new LogReader(d, "/data", notes).read(), { code: "WAL_NOT_FOUND" });
  notes.onPause = () => purge(disk, 3).then(() => true);
  await assert.rejects(new LogReader(d, WAL_DIRECTORY, notes).read(), { code: "DISK_NOT_FOUND" });
  assert.equal(notes.take(), BEGUN);
  assert.deepEqual(disk.openHandles(), []);
});

/** Removes the segments before one, as a server does. */
async function purge(disk: SimDisk, kept: number): Promise<void> {
  for (const { name, sequence } of await listSegments(disk, WAL_DIRECTORY)) {
    if (sequence < kept) await disk.removeFile(`${WAL_DIRECTORY}/${name}`);
  }
}

test("reading continues after segments that are purged before the reader gets to them", async () => {
  const damaged = (): SimDisk => {
    const log = withLongSave().state(state(1, 2)).entry(entry(3));
    const disk = diskWith(log.segment(4).entry(entry(4)).segment(5).entry(entry(5)));
    clearSector(disk);
    return disk;
  };
  const [whole, broken] = [diskWith(threeSegments()), damaged()];
  const notes = new NotedRecords();
  notes.onPause = () => purge(whole, 2).then(() => true);
  await new LogReader({ disk: whole, clock: new PassingClock() }, WAL_DIRECTORY, notes).read();
  assert.equal(notes.take(), `${BEGUN} purged 3/1`);

  let purging: Promise<void> | undefined;
  notes.onPause = () => Promise.resolve(true);
  notes.onDamage = () => {
    purging = purge(broken, 2);
  };
  const open = broken.open.bind(broken);
  broken.open = async (...args) => {
    await purging;
    return open(...args);
  };
  await new LogReader({ disk: broken, clock: new PassingClock() }, WAL_DIRECTORY, notes).read();
  assert.equal(notes.take(), `${BEGUN} commit:2 3/1 purged 5/1`);
  assert.deepEqual([...whole.openHandles(), ...broken.openHandles()], []);
});

test("a log whose first segment is purged between its listing and its opening begins later", async () => {
  const disk = diskWith(threeSegments());
  const open = disk.open.bind(disk);
  disk.open = (...args) => purge(disk, 1).then(() => open(...args));
  assert.equal(await read(disk), "2/1 3/1");
});

test("following continues when the segment that was followed has been purged", async () => {
  const disk = diskWith(begun());
  const notes = new NotedRecords();
  let waits = 0;
  notes.onPause = () => Promise.resolve(waits < 2);
  notes.onWait = async () => {
    if (waits++ > 0) return true;
    threeSegments().onto(disk);
    await purge(disk, 2);
    return true;
  };
  await new LogReader({ disk, clock: new PassingClock() }, WAL_DIRECTORY, notes).read({
    follow: true,
  });
  assert.equal(notes.take(), `${BEGUN} purged 3/1`);
});

test("a torn end is not damage; the same sector before a later save is, and the rest is read", async () => {
  const torn = diskWith(withLongSave());
  clearSector(torn);
  assert.equal(await read(torn), BEGUN);

  const corrupt = diskWith(
    withLongSave().state(state(1, 2)).entry(entry(3)).segment(4).entry(entry(4)),
  );
  clearSector(corrupt);
  assert.equal(await read(corrupt), `${BEGUN} damage:${begun().offset} commit:2 3/1 4/1`);
});

test("a record that is being written is waited for", async () => {
  const disk = diskWith(withLongSave());
  clearSector(disk);
  const clock = new PassingClock();
  clock.after = (_ms, run) => {
    withLongSave().onto(disk);
    run();
    return { cancel: () => undefined };
  };
  assert.equal(await read(disk, 0, clock), `${BEGUN} 2/1`);
});

test("a followed log gives each record once, across cuts", async () => {
  const found = await follow(
    diskWith(begun()),
    begun(),
    begun().entry(entry(2)),
    begun().entry(entry(2), entry(3)).segment(4).entry(entry(4)).segment(5).entry(entry(5)),
  );
  assert.deepEqual(found, [BEGUN, "", "2/1", "3/1 4/1 5/1"]);
});

test("following continues with what a restarted server writes in place of a torn end", async () => {
  const restarted = (): LogBuilder =>
    begun()
      .state(state(2, 1))
      .entry(entry(2, "new", 2));
  const disk = diskWith(withLongSave());
  clearSector(disk);
  assert.deepEqual(await follow(disk, restarted()), [BEGUN, "commit:1 2/2"]);

  const withRest = diskWith(withLongSave().entry(entry(3), entry(4)));
  clearSector(withRest);
  assert.deepEqual(await follow(withRest, restarted()), [`${BEGUN} 3/1 4/1`, "commit:1 2/2"]);
});

test("following continues when a restarted server has replaced a save that was read", async () => {
  const found = await follow(diskWith(withLongSave()), begun().entry(entry(2, "new", 2)));
  assert.deepEqual(found, [`${BEGUN} 2/1`, "commit:1 2/2"]);
});
