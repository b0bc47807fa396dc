import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../../sim/disk.ts";
import { writeUint32LE, writeUint64LE } from "../../../base/binary/bytes.ts";
import { crc32c } from "../../../base/binary/crc32c.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import { PassingClock } from "../../../base/platform/test-support/passing-clock.ts";
import {
  DATA_DIR,
  machineOf,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
} from "../../../server/member/test-support/fixture.ts";
import { listRecordFiles, recordPathOf } from "../../../storage/outcomes/files.ts";
import { decodeBlocks } from "../../../storage/outcomes/format.ts";
import { scanWal } from "../../../storage/wal/scan.ts";
import { listSegments } from "../../../storage/wal/segment-files.ts";
import { entry, state, WAL_DIRECTORY } from "../../../storage/wal/test-support/fixture.ts";
import { LogBuilder } from "../../../storage/wal/test-support/log-builder.ts";
import { inferOutcomes } from "../inference/infer-outcomes.ts";
import { type LogSource, sourceOf } from "../log-source.ts";
import { readFinalEntries } from "./final-entries.ts";
import { madeRevision } from "./known-outcome.ts";
import type { EntryRange } from "./log-entry.ts";
import { type EntryDependencies, readEntries } from "./read-entries.ts";
import { replayOutcomes } from "./replayed-outcomes.ts";
import { findRevision } from "./revision-search.ts";

const SOURCE = sourceOf(`${DATA_DIR}/member/wal`);
const SCRATCH = { scratch: "/data/scratch" };

/** `3-5@2` are entries with term 2, `commit 4` is a hard state, and `snapshot 9@2` a snapshot. */
function diskWith(records: string): SimDisk {
  const log = new LogBuilder().begin();
  for (const record of records.split(", ")) {
    const [first, second, term] = record.match(/\d+/g)!.map(Number) as [number, number, number];
    if (record.startsWith("commit")) log.state(state(3, first));
    else if (record.startsWith("snapshot")) log.snapshot(first, second);
    else for (let i = first; i <= second; i++) log.entry(entry(i, Uint8Array.of(i), term));
  }
  const disk = new SimDisk();
  log.onto(disk);
  return disk;
}

/** Lists the entries as `index@term`, with `?` if they are not committed, and the gaps. */
async function finalOf(disk: Disk, range: EntryRange = {}): Promise<string> {
  const events: string[] = [];
  await readFinalEntries({ disk, clock: new PassingClock() }, sourceOf(WAL_DIRECTORY), range, {
    onEntries: (entries) => {
      for (const { index, term, isCommitted } of entries) {
        events.push(`${index}@${term}${isCommitted ? "" : "?"}`);
      }
    },
    onGap: ({ low, high, cause }) => events.push(`${cause} ${low}-${high}`),
  });
  return events.join(" ");
}

test("repeated and replaced entries are left out, and gaps are reported", async () => {
  const cases = [
    ["1-3@1, commit 1, 2-3@2, commit 2", "1@1 2@2 3@2?"],
    ["1-2@1, commit 2, 1-3@1, commit 3", "1@1 2@1 3@1"],
    ["1-3@1, commit 1, snapshot 5@2, commit 5, 6-6@2", "1@1 snapshot 2-5 6@2?"],
    ["1-5@1, commit 1, 6-6@2, commit 6, snapshot 5@2", "1@1 snapshot 2-5 6@2"],
    ["1-3@1, commit 1, snapshot 5@2, commit 5", "1@1 snapshot 2-5"],
    ["1-3@1, commit 1, snapshot 5@2", "1@1 2@1? 3@1?"],
  ] as const;
  for (const [records, expected] of cases) {
    assert.equal(await finalOf(diskWith(records)), expected, records);
  }
  assert.equal(await finalOf(diskWith(cases[2][0]), { fromIndex: 3, toIndex: 4 }), "snapshot 2-5");
});

test("a commit after damage counts for the entries before it only if one leader wrote both", async () => {
  const afterDamage = async (records: string): Promise<string> => {
    const disk = diskWith(records);
    for await (const record of scanWal({ disk, clock: new PassingClock() }, WAL_DIRECTORY)) {
      if (record.kind !== "entry" || record.entry.index !== 3) continue;
      const path = `${WAL_DIRECTORY}/${record.segment}`;
      const bytes = disk.readAll(path);
      bytes[record.offset + 12]! ^= 1;
      disk.writeAll(path, bytes);
      break;
    }
    return finalOf(disk);
  };
  assert.equal(await afterDamage("1-2@1, commit 1, 3-4@1, commit 4"), "1@1 2@1 damage 3-3 4@1");
  assert.equal(await afterDamage("1-2@1, commit 1, 3-4@2, commit 4"), "1@1 2@1? damage 3-3 4@2");
});

/** A stopped member with 60 puts in small segments, which it has all kept. */
async function memberWithPuts(): Promise<{
  readonly disk: SimDisk;
  /** The index of the entry that made each revision. */
  readonly indexes: ReadonlyMap<number, number>;
  readonly run: <Value>(
    work: (dependencies: EntryDependencies) => Promise<Value>,
  ) => Promise<Value>;
}> {
  const disk = new SimDisk();
  const machine = machineOf(disk);
  const running = await startMember(machine, { segmentsKept: 0, segmentBytes: 1024 });
  const indexes = new Map<number, number>();
  for (let i = 0; i < 60; i++) {
    const { header } = await timePassesUntil(
      machine,
      running.member.writes.put(putRequest("k", "v")),
    );
    indexes.set(header!.revision, running.member.maintenance.status().raftAppliedIndex);
  }
  await stopMember(running);
  const dependencies = { ...machine.platform, timesOf: () => Promise.resolve(undefined) };
  return { disk, indexes, run: (work) => timePassesUntil(machine, work(dependencies)) };
}

async function indexesByRevision(
  dependencies: EntryDependencies,
  source: LogSource,
): Promise<Map<number, number>> {
  const indexes = new Map<number, number>();
  await readEntries(dependencies, source, SCRATCH, {
    onEntries: (entries) => {
      for (const { index, outcome } of entries) {
        const revision = madeRevision(outcome);
        if (revision !== undefined) indexes.set(revision, index);
      }
    },
  });
  return indexes;
}

test("a recorded log gives its revisions without db, also after a purge", async () => {
  const { disk, indexes, run } = await memberWithPuts();
  const [oldest, next] = await listSegments(disk, SOURCE.walDir);
  await disk.removeFile(`${SOURCE.walDir}/${oldest!.name}`);
  const open = disk.open.bind(disk);
  disk.open = (path, mode) =>
    path.endsWith("/db") ? assert.fail("db is opened") : open(path, mode);

  const kept = [...indexes].filter(([, index]) => index >= next!.index);
  assert.deepEqual([...(await run((d) => indexesByRevision(d, SOURCE)))], kept);
  const find = (revision: number): Promise<unknown> =>
    run((d) => findRevision(d, SOURCE, revision, SCRATCH));
  for (const [revision, index] of kept) {
    assert.deepEqual(await find(revision), { kind: "entry", index });
  }
  assert.deepEqual(await find(2), { kind: "older", firstIndex: next!.index });
  assert.deepEqual(await find(62), { kind: "newer", lastRevision: 61 });
});

test("a reading from a time opens no segment that has ended before it", async () => {
  const { disk, run } = await memberWithPuts();
  const paths = (await listSegments(disk, SOURCE.walDir)).map(
    ({ name }) => `${SOURCE.walDir}/${name}`,
  );
  const timesOf: EntryDependencies["timesOf"] = (path) =>
    Promise.resolve({ modifiedMs: paths.indexOf(path), createdMs: 0 });
  const opened = new Set<string>();
  const open = disk.open.bind(disk);
  disk.open = (path, mode) => {
    if (path.endsWith(".wal")) opened.add(path);
    return open(path, mode);
  };

  const options = { ...SCRATCH, fromMs: paths.length - 2 };
  await run((d) => readEntries({ ...d, timesOf }, SOURCE, options, { onEntries: () => undefined }));
  assert.ok(paths.length > 3, paths.join());
  assert.deepEqual([...opened], paths.slice(-2));
});

test("a replay fills a gap in the record, unless it misses the next recorded revision", async () => {
  const { disk, indexes, run } = await memberWithPuts();
  const [, removedIndex, nextIndex] = await listRecordFiles(disk, SOURCE.outcomesDir!);
  await disk.removeFile(recordPathOf(SOURCE.outcomesDir!, removedIndex!));
  const withoutDb = { ...SOURCE, db: "/data/missing" };
  assert.deepEqual(await run((d) => indexesByRevision(d, withoutDb)), indexes);

  // The later part of the record now says that the revision has jumped.
  const path = recordPathOf(SOURCE.outcomesDir!, nextIndex!);
  const bytes = disk.readAll(path);
  const { end, revisionBefore } = decodeBlocks(bytes)[0]!;
  writeUint64LE(bytes, 24, revisionBefore + 1000);
  writeUint32LE(bytes, 0, crc32c(0, bytes.subarray(4, end)));
  disk.writeAll(path, bytes);

  const replayed = await run(async (d) => {
    const options = { ...SCRATCH, fromIndex: removedIndex!, onProgress: () => undefined };
    return replayOutcomes(d, withoutDb, await inferOutcomes(d, withoutDb, options), options);
  });
  assert.equal(replayed.maybeOutcomeOf(entry(removedIndex!)), undefined);
});
