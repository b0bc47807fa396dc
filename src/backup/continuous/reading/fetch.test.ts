/** What the readers fetch, counted in requests, and what `verifyBackup` finds. */
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { SimDisk } from "../../../../sim/disk.ts";
import { machineOf, timePassesUntil } from "../../../server/member/test-support/fixture.ts";
import { scanWal } from "../../../storage/wal/scan.ts";
import { listSnapshots } from "../../archive/layout.ts";
import type { BackupDependencies } from "../dependencies.ts";
import { encodeEntries } from "../format/entries.ts";
import { encodeFrame } from "../format/frame.ts";
import { logKey, maybeMergedName, maybeSnapshotName, type SnapshotName } from "../format/keys.ts";
import { dependenciesOf } from "../test-support/fixture.ts";
import { fakeCodec, MemoryStore } from "../test-support/memory-store.ts";
import { keysOf, makeSample, type Objects } from "../test-support/sample.ts";
import { Catalog } from "./catalog.ts";
import { fetchBackup, type FetchResult, type FetchNeed } from "./fetch.ts";
import { rebuildFromBackup } from "./rebuild-from-backup.ts";
import { verifyBackup, type BackupReport } from "./verify.ts";

let objects: Objects;
let older: SnapshotName;
let newer: SnapshotName;
let last: number;

before(async () => {
  const sample = await makeSample(1);
  ({ objects } = sample);
  const names = keysOf(objects, /^snapshots\/000002.*json$/).map(maybeSnapshotName);
  [older, newer] = [names[0]!, names[1]!];
  last = Number(sample.newest.split("/")[1]);
});

/** The objects of the second timeline that were read. */
interface Reads {
  readonly snapshots: number[];
  readonly merged: string[];
  readonly single: string[];
}

async function reading<Value>(
  work: (d: BackupDependencies, catalog: Catalog) => Promise<Value>,
  stored = objects,
  codec = fakeCodec({ identity: 9 }),
): Promise<Value & { readonly reads: Reads }> {
  const machine = machineOf(new SimDisk({ folders: ["/fetched"] }));
  const store = new MemoryStore(stored);
  const d = dependenciesOf(machine, store, codec);
  const value = await timePassesUntil(
    machine,
    Catalog.open(d).then((catalog) => work(d, catalog)),
  );
  assert.deepEqual(machine.disk.openHandles(), []);
  const read = (pattern: RegExp): string[] =>
    store.requests
      .filter((request) => request.startsWith("read ") && pattern.test(request))
      .map((r) => r.slice(5));
  const snapshots = read(/\.age$/).map((key) => maybeSnapshotName(key)!.index);
  return {
    ...value,
    reads: { snapshots, merged: read(/merged\/000002/), single: read(/log\/000002/) },
  };
}

function fetched(
  need: FetchNeed,
  stored = objects,
): Promise<FetchResult & { entries: number[]; files: number[]; reads: Reads }> {
  return reading(async (d, catalog) => {
    const result = await fetchBackup(d, catalog, { directory: "/fetched", need });
    const entries: number[] = [];
    for await (const record of scanWal(d, "/fetched/wal")) {
      assert.notEqual(record.kind, "damage");
      if (record.kind === "entry") entries.push(record.entry.index);
    }
    return {
      ...result,
      entries,
      files: (await listSnapshots(d.disk, "/fetched")).map(({ index }) => index),
    };
  }, stored);
}

const range = (from: number, to: number): number[] =>
  Array.from({ length: to + 1 - from }, (_, i) => from + i);
const endsOf = (keys: readonly string[]): number[] =>
  keys.map((key) => maybeMergedName(key)!.index);
const without = (key: string): Objects => new Map([...objects].filter(([each]) => each !== key));

test("a state needs one snapshot, and the objects between it and the point, each once", async () => {
  const newest = await reading((d, catalog) => rebuildFromBackup(d, catalog, { database: "/db" }));
  assert.deepEqual([newest.index, newest.reads.snapshots], [last, [newer.index]]);
  const after = endsOf(keysOf(objects, /^merged\/000002/)).filter((index) => index > newer.index);
  assert.deepEqual(endsOf(newest.reads.merged), after);
  assert.equal(new Set(newest.reads.single).size, newest.reads.single.length);
  const early = await reading((d, catalog) =>
    rebuildFromBackup(d, catalog, { database: "/db", point: { revision: older.revision + 2 } }),
  );
  const { snapshots, merged, single } = early.reads;
  assert.deepEqual(
    [early.revision, snapshots, merged.length, single],
    [older.revision + 2, [older.index], 1, []],
  );
  const timed = await reading((d, catalog) =>
    rebuildFromBackup(d, catalog, { database: "/db", point: { time: early.at } }),
  );
  const head = keysOf(objects, /^log\/000002/).slice(-1); // it says whether a clock was set back
  assert.deepEqual([timed.index, timed.reads], [early.index, { ...early.reads, single: head }]);
});

test("a range of the log needs no snapshot, and few objects beside its own", async () => {
  const time = (entries: number): { time: number } => ({ time: older.at + 1000 * entries });
  for (const [from, to] of [
    [{ index: older.index + 30 }, { index: older.index + 31 }],
    [time(30), time(31)],
  ] as const) {
    const { entries, reads, warnings } = await fetched({
      kind: "log",
      from,
      to,
      isReplayed: false,
    });
    assert.ok(entries.includes(older.index + 31) && entries.length < 15, entries.join());
    assert.ok(reads.merged.length + reads.single.length <= 7, JSON.stringify(reads));
    assert.deepEqual([reads.snapshots, warnings], [[], []]);
  }
});

test("a replay gets the snapshot before its first entry, and the newest state gets the whole log with its base", async () => {
  const undo = await fetched({
    kind: "log",
    from: { index: newer.index + 1 },
    to: undefined,
    isReplayed: true,
  });
  assert.deepEqual(
    [undo.reads.snapshots, undo.entries],
    [[newer.index], range(newer.index + 1, last)],
  );
  const { reads, files, entries, warnings } = await fetched({ kind: "newest", log: "all" });
  assert.deepEqual(reads.snapshots, [newer.index, older.index]);
  assert.deepEqual([files, entries], [[older.index, last], range(older.index + 1, last)]);
  assert.equal(new Set(reads.merged).size, reads.merged.length);
  assert.match(warnings.join(), /^this is timeline 2 .* add --timeline 1$/);
});

test("a lost object is a gap in the log, unless a replay needs it", async () => {
  const merged = keysOf(objects, /^merged\/000002/);
  const lost = without(merged[1]!);
  const { hasGap, entries, files, warnings } = await fetched({ kind: "newest", log: "all" }, lost);
  const [upTo] = endsOf(merged) as [number];
  assert.deepEqual([hasGap, files], [true, [last]]);
  assert.ok(
    entries.includes(upTo) && !entries.includes(upTo + 1) && entries.includes(newer.index + 1),
  );
  assert.match(
    warnings[0]!,
    new RegExp(`^the entries ${upTo + 1} to ${newer.index} are left out: s3:.* is missing`),
  );
  const need = { kind: "log", from: { index: upTo }, to: undefined, isReplayed: true } as const;
  await assert.rejects(
    fetched(need, lost),
    new RegExp(`BACKUP_DAMAGED: .* --timeline 2 --to ${upTo}\``),
  );
  await assert.rejects(
    fetched({ kind: "newest", log: "all" }, without(merged.at(-2)!)),
    /BACKUP_DAMAGED: .* --to /,
  );
});

test("the loss of the oldest snapshot is reported, although the newest state does not need it", async () => {
  const oldest = keysOf(objects, /^snapshots\/000002.*age$/).find(
    (key) => maybeSnapshotName(key)!.index === older.index,
  );
  const { files, warnings } = await fetched({ kind: "newest", log: "all" }, without(oldest!));
  assert.deepEqual(files, [last]);
  assert.match(warnings[0]!, /snapshots\/000002.* is missing/);
});

const verified = (stored: Objects, codec = fakeCodec({ identity: 9 })): Promise<BackupReport> =>
  reading((d, catalog) => verifyBackup(d, catalog, { database: "/db" }), stored, codec);

test("verify restores the newest state from two snapshots, and without an identity compares checksums", async () => {
  const { isComplete, recovered, timelines } = await verified(objects);
  const { index, bases, agree } = recovered!;
  assert.deepEqual(
    [isComplete, index, bases, agree],
    [true, last, [newer.index, older.index], true],
  );
  assert.deepEqual(
    timelines.map(({ reachable, unopened }) => [reachable.length, unopened]),
    [
      [1, 0],
      [1, 0],
    ],
  );
  const locked = await verified(objects, fakeCodec());
  assert.deepEqual([locked.isComplete, locked.recovered], [true, undefined]);
  assert.deepEqual(locked.timelines[1]!.reachable, timelines[1]!.reachable);
});

test("verify names each object that is changed, also one that no restore needs", async () => {
  const ends = [
    /^timelines/,
    /^snapshots.*json$/,
    /^snapshots.*age$/,
    /^merged/,
    /^log\/000001/,
    /^log\/000002/,
  ];
  for (const key of ends.flatMap((pattern) => [
    keysOf(objects, pattern)[0]!,
    keysOf(objects, pattern).at(-1)!,
  ])) {
    const bytes = objects.get(key)!;
    const at = key.endsWith(".json") ? 0 : -1;
    const { isComplete, timelines } = await verified(
      new Map(objects).set(key, bytes.with(at, bytes.at(at)! ^ 1)),
      fakeCodec(),
    );
    const damage = timelines.flatMap((each) => each.damage);
    assert.ok(
      !isComplete && damage.length === 1 && damage[0]!.includes(key),
      `${key}: ${damage.join()}`,
    );
  }
});

test("verify gives the ranges on both sides of a lost object", async () => {
  const merged = keysOf(objects, /^merged\/000002/);
  const { reachable, missing } = (await verified(without(merged[1]!))).timelines[1]!;
  const [upTo] = endsOf(merged) as [number];
  assert.deepEqual(
    reachable.flatMap(({ from, to }) => [from, to]),
    [older.index, upTo, newer.index, last],
  );
  assert.deepEqual(missing, [{ low: upTo + 1, high: newer.index }]);
});

test("verify reports a frame that continues the log in a lower term", async () => {
  const { stored } = await reading(async (d, catalog) => {
    const { timeline, end } = await catalog.timeline(2);
    const [sequence, index] = [end.sequence + 1, last + 1];
    const payload = encodeEntries(end.timelineId, [
      { type: 0, term: 1, index, data: new Uint8Array() },
    ]);
    const position = { ...timeline.record.start, index };
    const header = { ...end, sequence, first: index, position, arrivals: [], isEncrypted: false };
    const frame = encodeFrame({ ...header, plainBytes: payload.length }, payload, d.sha256());
    return { stored: new Map(objects).set(logKey(2, sequence), frame) };
  });
  const { isComplete, timelines } = await verified(stored);
  assert.deepEqual([isComplete, timelines[1]!.reachable.at(-1)!.to], [false, last]);
  assert.match(timelines[1]!.damage.join(), /^the term falls from \d+ to 1 at entry/);
});
