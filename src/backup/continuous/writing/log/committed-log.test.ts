import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { SimClock } from "../../../../../sim/clock.ts";
import { SimDisk } from "../../../../../sim/disk.ts";
import { recordingLog } from "../../../../../sim/log.ts";
import { encodeConfChange, EntryType, type Entry } from "../../../../base/proto/raft.ts";
import { createWal } from "../../../../storage/wal/create.ts";
import { listSegments } from "../../../../storage/wal/segment-files.ts";
import type { WalWriter } from "../../../../storage/wal/writer.ts";
import { compareLog } from "../attach/compare-log.ts";
import { CommittedLog } from "./committed-log.ts";

const FOLDER = "/data/wal";
const CONF_STATE = {
  voters: [1n],
  learners: [],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
};

/**
 * `3-5@2` are the entries 3 to 5 of term 2, `commit 4` a hard state, `snapshot 9@2` the record of a
 * snapshot.
 */
async function write(wal: WalWriter, records: string, dataBytes = 8): Promise<void> {
  for (const record of records.split(", ")) {
    const [first, second, third] = record.match(/\d+/g)!.map(Number) as [number, number, number];
    const entryAt = (at: number): Entry => ({
      type: EntryType.normal,
      index: first + at,
      term: third,
      data: new Uint8Array(dataBytes).fill(third),
    });
    if (record.startsWith("commit")) await wal.save({ term: 9, vote: 0n, commit: first }, []);
    else if (record.startsWith("snapshot")) {
      await wal.saveSnapshot({ index: first, term: second, confState: CONF_STATE });
    } else {
      await wal.save(
        undefined,
        Array.from({ length: second + 1 - first }, (_, at) => entryAt(at)),
      );
    }
    await wal.sync();
  }
}

function create(disk: SimDisk): Promise<WalWriter> {
  const d = { disk, clock: new SimClock(), log: recordingLog() };
  return createWal(d, FOLDER, new Uint8Array(1), { segmentBytes: 4096, prepareNextSegment: false });
}

async function fixture(
  t: TestContext,
  next: number,
): Promise<{ disk: SimDisk; wal: WalWriter; log: CommittedLog }> {
  const disk = new SimDisk();
  const [wal, log] = [await create(disk), new CommittedLog(disk, FOLDER, next)];
  t.after(async () => {
    await Promise.all([wal.close(), log.close()]);
    assert.deepEqual(disk.openHandles(), []);
  });
  return { disk, wal, log };
}

/** @param applied such as `5@2` @returns such as `4@1 5@2` */
async function read(log: CommittedLog, applied: string, bytesMax = Infinity): Promise<string> {
  const [appliedIndex, term] = applied.split("@").map(Number) as [number, number];
  const entries = await log.read({ appliedIndex, term }, bytesMax);
  return entries === "missing"
    ? entries
    : entries.map((entry) => `${entry.index}@${entry.term}`).join(" ");
}

/** Records are written, and then the log is read, for a member that has applied an entry. */
type Step = [records: string, applied: string, returned: string];

// prettier-ignore
const CASES: [title: string, next: number, ...steps: Step[]][] = [
  ["only entries that were applied are returned", 2, ["1-4@1, commit 4", "3@1", "2@1 3@1"], ["commit 4", "4@1", "4@1"]],
  ["an entry of the member's term vouches for all before it", 1, ["1-2@1, 3-3@2", "2@2", "1@1 2@1"]],
  ["an entry of an earlier term does not", 1, ["1-3@1, commit 1", "3@2", "1@1"], ["2-3@2", "3@2", "2@2 3@2"]],
  ["nor does one of a later term", 1, ["1-1@1, 2-2@3", "2@2", ""], ["commit 2", "2@2", "1@1 2@3"]],
  ["entries that the member has not written yet are waited for", 1, ["1-1@1", "2@1", "1@1"], ["2-2@1", "2@1", "2@1"]],
  ["replaced entries are never returned", 1, ["1-4@1, 2-2@2, 3-3@3, commit 3", "3@3", "1@1 2@2 3@3"]],
  ["they may be replaced from before the next one", 3, ["1-4@1", "1@1", ""], ["2-2@2", "2@2", ""], ["3-3@2", "3@2", "3@2"]],
  ["the member's own snapshot changes nothing", 2, ["1-3@1, snapshot 3@1, commit 3, 4-4@1", "4@1", "2@1 3@1 4@1"]],
  ["a leader's snapshot after the log ends it", 1, ["1-3@1, commit 2, snapshot 9@2, commit 9", "9@2", "1@1 2@1"], ["10-10@2", "10@2", "missing"]],
  ["a leader's snapshot over a conflicting log commits none of it", 2, ["1-5@1, commit 1, snapshot 4@2, commit 4", "4@2", "missing"]],
  ["the entries after such a snapshot are the leader's", 5, ["1-6@1, snapshot 4@2, commit 4, 5-5@2", "5@2", "5@2"]],
  ["a snapshot that was never committed is ignored", 1, ["1-1@1, snapshot 3@2, 2-3@2, commit 3", "3@2", "1@1 2@2 3@2"]],
];

for (const [title, next, ...steps] of CASES) {
  test(title, async (t) => {
    const { wal, log } = await fixture(t, next);
    for (const [records, applied, returned] of steps) {
      await write(wal, records);
      assert.equal(await read(log, applied), returned, `after ${records}`);
    }
  });
}

test("a read ends with the entry that reaches the size, and goes on in the next segments", async (t) => {
  const { disk, wal, log } = await fixture(t, 2);
  await write(wal, "1-2@1, 3-4@1, 5-6@1", 2500);
  assert.ok((await listSegments(disk, FOLDER)).length >= 3);
  assert.deepEqual(
    [await read(log, "6@1", 3000), await read(log, "6@1")],
    ["2@1 3@1", "4@1 5@1 6@1"],
  );
});

test("an end that was rewritten after a power failure is read again", async (t) => {
  const { disk, wal, log } = await fixture(t, 1);
  await write(wal, "1-1@1, 2-3@1");
  assert.equal(await read(log, "1@1"), "1@1");
  const other = new SimDisk();
  const again = await create(other);
  await write(again, "1-1@1, 2-3@2, commit 3");
  await again.close();
  const path = `${FOLDER}/${(await listSegments(disk, FOLDER))[0]!.name}`;
  const file = await disk.open(path, "write");
  await file.write([other.readAll(path)], 0);
  await file.close();
  assert.equal(await read(log, "3@2"), "2@2 3@2");
});

for (const [title, before, returned] of [
  ["before they are opened are missing", undefined, ["missing", "missing"]],
  ["meanwhile are missing after the one that is open", "1@1", ["2@1", "missing"]],
] as const) {
  test(`the entries of segments that are purged ${title}`, async (t) => {
    const { wal, log } = await fixture(t, 1);
    await write(wal, "1-2@1, commit 2");
    if (before !== undefined) assert.equal(await read(log, before), before);
    await write(wal, "3-4@1, 5-6@1, 7-8@1", 2500);
    wal.releaseTo(8);
    assert.ok((await wal.purge(1)).length >= 2);
    assert.deepEqual([await read(log, "8@1"), await read(log, "8@1")], returned);
  });
}

test("a directory without a log is an error", async () => {
  const log = new CommittedLog(new SimDisk(), "/data", 1);
  await assert.rejects(read(log, "1@1"), { code: "BACKUP_SOURCE_FAILED" });
});

test("reading begins at the newest known end of the log before the entry", async (t) => {
  const { disk, wal, log } = await fixture(t, 5);
  const logEnds = [];
  for (const records of ["1-3@1", "4-6@1", "4-4@2", "5-6@2"]) {
    await write(wal, records);
    logEnds.push({ sequence: 0, offset: wal.written!.offset, lastIndex: wal.lastIndex });
  }
  // A search from the beginning would end here.
  const file = await disk.open(`${FOLDER}/${(await listSegments(disk, FOLDER))[0]!.name}`, "write");
  await file.write([new Uint8Array(16).fill(0xff)], logEnds[1]!.offset);
  await file.close();
  const entries = await log.read({ appliedIndex: 6, term: 2, logEnds }, 1000);
  assert.equal(
    entries !== "missing" && entries.map(({ index, term }) => `${index}@${term}`).join(),
    "5@2,6@2",
  );
});

test("a log that has the end of the backup does not continue it if a leader's snapshot follows", async (t) => {
  const { disk, wal } = await fixture(t, 1);
  const data = encodeConfChange({ id: 7n, type: 0, nodeId: 1n, context: new Uint8Array(0) });
  await wal.save({ term: 1, vote: 0n, commit: 1 }, [
    { type: EntryType.confChange, index: 1, term: 1, data },
  ]);
  await write(wal, "snapshot 9@2, commit 9, 10-10@2");
  const end = { index: 1, mark: { index: 1, request: "7" } };
  assert.equal(await compareLog(disk, FOLDER, { appliedIndex: 10, term: 2 }, end, 0), "missing");
});
