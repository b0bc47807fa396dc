/** The writer and the reader of the record together, on a simulated disk. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { settle, SimClock } from "../../../sim/clock.ts";
import { SimDisk } from "../../../sim/disk.ts";
import { recordingLog } from "../../../sim/log.ts";
import { hexOfBytes, utf8FromText } from "../../base/binary/text.ts";
import { type Entry, EntryType } from "../../base/proto/raft.ts";
import { segmentName } from "../wal/segment-names.ts";
import { CLOSE_MS_MAX, FAILURE_PAUSE_MS, QUEUE_BYTES_MAX } from "./file-writer.ts";
import { listRecordFiles, recordPathOf } from "./files.ts";
import { BLOCK_ENTRIES_MAX } from "./format.ts";
import type { Outcome } from "./outcome.ts";
import { OutcomeReader } from "./reader.ts";
import { believedOutcomes } from "./test-support/read-all.ts";
import { KEY_ALLOWANCE_BYTES_MAX, OutcomeWriter, WRITE_DELAY_MS } from "./writer.ts";

const PATHS = { outcomesDir: "/member/outcomes", walDir: "/member/wal" };

type Effects = Partial<Omit<Outcome, "revision">>;
const NOTHING = { branches: [], foundCounts: [], deletedKeys: [], hasChanges: false };
const PUT: Effects = { foundCounts: [1], hasChanges: true };
/** One outcome of each form. The format's page has them as its example. */
const SAMPLES: readonly Effects[] = [
  { branches: [true], foundCounts: [0], hasChanges: true },
  { rejection: "KEY_NOT_FOUND" },
  { rejection: "KEY_NOT_FOUND" },
  {
    branches: [false, true],
    foundCounts: [1, 2],
    deletedKeys: ["x", "yz"].map(utf8FromText),
    hasChanges: true,
  },
  { foundCounts: [300], deletedKeys: undefined, hasChanges: true },
];

/** A writer, with the entries that it was given and their true outcomes. */
class Recording {
  readonly disk: SimDisk;
  readonly clock = new SimClock();
  readonly log = recordingLog();
  readonly writer: OutcomeWriter;
  readonly entries: Entry[] = [];
  readonly truth = new Map<number, Outcome>();
  readonly #segmentIndexes = new Set<number>();
  nextIndex = 7;
  revision = 4;

  constructor(disk = new SimDisk()) {
    this.disk = disk;
    disk.writeAll(`${PATHS.walDir}/${segmentName(0, 0)}`, new Uint8Array(0));
    const wal = { beginsSegment: (index: number): boolean => this.#segmentIndexes.has(index) };
    this.writer = new OutcomeWriter({ disk, clock: this.clock, log: this.log, wal }, PATHS);
  }

  apply(effects: Effects, data = `entry ${this.nextIndex}`): void {
    const index = this.nextIndex++;
    if (effects.hasChanges === true) this.revision++;
    const entry = { type: EntryType.normal, term: 2, index, data: utf8FromText(data) };
    const outcome = { rejection: undefined, ...NOTHING, ...effects, revision: this.revision };
    this.entries.push(entry);
    this.truth.set(index, outcome);
    this.writer.add(entry, outcome);
  }

  applyPuts(count: number): void {
    for (let i = 0; i < count; i++) this.apply(PUT);
  }

  cutSegment(): void {
    this.#segmentIndexes.add(this.nextIndex);
    const name = segmentName(this.#segmentIndexes.size, this.nextIndex);
    this.disk.writeAll(`${PATHS.walDir}/${name}`, new Uint8Array(0));
  }

  async written(): Promise<void> {
    await this.clock.run(WRITE_DELAY_MS);
    await settle();
  }

  believed(entries = this.entries): Promise<Map<number, Outcome>> {
    return believedOutcomes(this.disk, PATHS.outcomesDir, entries);
  }

  files(): Promise<number[]> {
    return listRecordFiles(this.disk, PATHS.outcomesDir);
  }
}

test("the example on the format's page is what the writer writes", async () => {
  const recording = new Recording();
  for (const [i, effects] of SAMPLES.entries()) recording.apply(effects, "abcde"[i]);
  await recording.written();

  const page = readFileSync(
    new URL("../../../docs/internals/formats/outcomes.md", import.meta.url),
  );
  const example = /```text\n([^`]*)```/.exec(page.toString())![1]!;
  const hex = example.replaceAll(/ {2}.*/g, "").replaceAll(/\s/g, "");
  assert.equal(hexOfBytes(recording.disk.readAll(recordPathOf(PATHS.outcomesDir, 7))), hex);
  assert.deepEqual(await recording.believed(), recording.truth);
});

test("damage to any byte, and a cut at any byte, makes no outcome wrong", async () => {
  const recording = new Recording();
  for (const effects of SAMPLES) recording.apply(effects);
  // A large entry ends the first block.
  recording.apply(PUT, "x".repeat(2 ** 20));
  for (const effects of SAMPLES) recording.apply(effects);
  await recording.written();
  const path = recordPathOf(PATHS.outcomesDir, 7);
  const intact = recording.disk.readAll(path);

  const believedCounts = new Set<number>();
  for (const [offset, byte] of intact.entries()) {
    const changed = [0x01, 0x80, 0xff].map((mask) => intact.with(offset, byte ^ mask));
    for (const bytes of [...changed, intact.subarray(0, offset)]) {
      recording.disk.writeAll(path, bytes);
      const believed = await recording.believed();
      for (const [index, outcome] of believed) {
        assert.deepEqual(outcome, recording.truth.get(index));
      }
      believedCounts.add(believed.size);
    }
  }
  // Either block survives damage to the other, unless the length of the first is hit.
  assert.deepEqual(believedCounts, new Set([0, 5, 6]));
});

test("a block is not believed if an entry has other data or another term, or is missing", async () => {
  const recording = new Recording();
  recording.applyPuts(3);
  await recording.written();
  const [first, second, third] = recording.entries as [Entry, Entry, Entry];

  const otherLogs = [
    [first, { ...second, data: utf8FromText("entry 9") }, third],
    [first, second, { ...third, term: 3 }],
    [first, { ...second, data: third.data }, { ...third, data: second.data }],
    [first, second],
    [second, third],
    [first, third],
  ];
  for (const entries of otherLogs) assert.equal((await recording.believed(entries)).size, 0);
});

test("an entry that replaces another counts in its place", async () => {
  const recording = new Recording();
  recording.applyPuts(2);
  await recording.written();
  const [first, second] = recording.entries as [Entry, Entry];

  const reader = await OutcomeReader.open(recording.disk, PATHS.outcomesDir);
  reader.add(first);
  assert.deepEqual(await reader.read(7), { kind: "needs-entries", lastIndex: 8, nextIndex: 9 });
  reader.add({ ...second, term: 1 });
  reader.add({ ...second, term: 1, index: 9 });
  reader.add(second);
  const outcomes = [...recording.truth.values()];
  assert.deepEqual(await reader.read(7), { kind: "outcomes", outcomes });
});

test("a follower learns each outcome after one delay, across blocks and files", async () => {
  const recording = new Recording();
  const reader = await OutcomeReader.open(recording.disk, PATHS.outcomesDir);
  const learned: Outcome[] = [];
  for (let round = 0; round < 12; round++) {
    if (round === 8) recording.cutSegment();
    recording.applyPuts(BLOCK_ENTRIES_MAX / 4 + round);
    await recording.written();

    await reader.refresh();
    for (const entry of recording.entries.slice(learned.length)) reader.add(entry);
    let recorded = await reader.read(7 + learned.length);
    while (recorded.kind === "outcomes") {
      learned.push(...recorded.outcomes);
      recorded = await reader.read(7 + learned.length);
    }
    assert.deepEqual([recorded.kind, reader.lastIndex], ["end", recording.nextIndex - 1]);
  }
  assert.deepEqual(learned, [...recording.truth.values()]);
});

test("a put takes one byte, however rarely puts come", async () => {
  const recording = new Recording();
  for (let i = 0; i < 100; i++) {
    recording.apply(PUT);
    await recording.written();
  }
  assert.equal(recording.disk.readAll(recordPathOf(PATHS.outcomesDir, 7)).length, 36 + 100);
});

test("deleted keys are left out while they exceed their allowance, and their counts are kept", async () => {
  const recording = new Recording();
  const key = new Uint8Array(1_023);
  const revocation = { foundCounts: [1], deletedKeys: [key], hasChanges: true };
  const fittingCount = KEY_ALLOWANCE_BYTES_MAX / 1_024;
  for (let i = 0; i < fittingCount + 10; i++) recording.apply(revocation, "x");
  recording.apply(PUT, "x".repeat(256 * 1_024));
  recording.apply(revocation, "x");
  recording.apply(revocation, "x");
  await recording.written();

  const outcomes = [...(await recording.believed()).values()];
  assert.deepEqual(
    outcomes.map(({ deletedKeys }) => deletedKeys?.length),
    [...Array(fittingCount).fill(1), ...Array(10).fill(undefined), 0, 1, undefined],
  );
  assert.deepEqual(outcomes.at(-1), {
    ...recording.truth.get(recording.nextIndex - 1),
    deletedKeys: undefined,
  });
});

test("the outcomes of a segment need no earlier segment, and are purged with it", async () => {
  const recording = new Recording();
  recording.applyPuts(3);
  recording.cutSegment();
  recording.applyPuts(2);
  await recording.written();
  assert.deepEqual(await recording.files(), [7, 10]);

  await recording.disk.removeFile(`${PATHS.walDir}/${segmentName(0, 0)}`);
  recording.writer.purge();
  await settle();
  assert.deepEqual(await recording.files(), [10]);
  assert.deepEqual([...(await recording.believed(recording.entries.slice(3))).keys()], [10, 11]);
});

test("entries and revisions may jump", async () => {
  const recording = new Recording();
  recording.applyPuts(2);
  recording.nextIndex += 100;
  recording.applyPuts(2);
  recording.revision += 1_000_000_000;
  recording.applyPuts(2);
  await recording.written();
  assert.deepEqual(await recording.believed(), recording.truth);
});

test("entries that are applied again after a revision bump have their new outcomes", async () => {
  const before = new Recording();
  before.applyPuts(4);
  before.cutSegment();
  before.applyPuts(2);
  await before.written();

  const after = new Recording(before.disk);
  after.nextIndex = 9;
  after.revision = 1_000;
  after.applyPuts(4);
  await after.written();

  const revisions = [...(await before.believed()).values()].map(({ revision }) => revision);
  assert.deepEqual(revisions, [5, 6, 1_001, 1_002, 1_003, 1_004]);
  assert.deepEqual(await after.files(), [7, 9]);
});

test("a block of another history that reaches past the log's end does not hide the next file", async () => {
  const before = new Recording();
  before.applyPuts(50);
  await before.written();

  const after = new Recording(before.disk);
  after.nextIndex = 9;
  after.applyPuts(3);
  await after.written();
  assert.deepEqual(
    await after.believed([...before.entries.slice(0, 2), ...after.entries]),
    after.truth,
  );
});

test("a start removes the outcomes of segments that another program has purged", async () => {
  const before = new Recording();
  before.applyPuts(4);
  await before.written();

  const after = new Recording(before.disk);
  after.nextIndex = 50;
  after.cutSegment();
  await after.disk.removeFile(`${PATHS.walDir}/${segmentName(0, 0)}`);
  after.applyPuts(1);
  await after.written();
  assert.deepEqual(await after.files(), [50]);
});

test("a full disk is logged once and leaves no empty files, and the record goes on later", async () => {
  const recording = new Recording();
  recording.applyPuts(2);
  await recording.written();

  recording.disk.fail({ kinds: ["write"], nth: 1, times: 5, code: "DISK_FULL" });
  for (let attempt = 0; attempt < 5; attempt++) {
    recording.applyPuts(1);
    await recording.written();
    recording.applyPuts(1);
    await recording.clock.run(FAILURE_PAUSE_MS);
  }
  assert.equal(recording.log.lines.length, 1);
  assert.deepEqual(await recording.files(), [7]);

  recording.applyPuts(1);
  await recording.written();
  const believed = await recording.believed();
  assert.deepEqual([...believed.keys()], [7, 8, 19]);
  assert.deepEqual(believed.get(19), recording.truth.get(19));
});

test("a disk that hangs gets one call, takes bounded memory, and does not hold up a stop", async (t) => {
  const recording = new Recording();
  const hang = Promise.withResolvers<boolean>();
  const makeFolder = t.mock.method(recording.disk, "makeFolder", () => hang.promise);
  const open = t.mock.method(recording.disk, "open");
  const large = { foundCounts: Array<number>(2_000).fill(1), hasChanges: true };
  for (let i = 0; i < QUEUE_BYTES_MAX / 1_000; i++) recording.apply(large);
  await recording.written();
  assert.equal(recording.log.lines.length, 1);

  const closed = recording.writer.close();
  await recording.clock.run(CLOSE_MS_MAX);
  await closed;
  assert.equal(recording.writer.isHung, true);

  // The directory may have another owner by now.
  hang.resolve(true);
  await settle();
  assert.deepEqual([makeFolder.mock.callCount(), open.mock.callCount()], [1, 0]);
  assert.deepEqual([recording.writer.isHung, recording.clock.timers], [false, 0]);
});

test("after a long hang, the record has the outcomes that were kept, and the new outcomes", async (t) => {
  const recording = new Recording();
  await recording.disk.makeFolder(PATHS.outcomesDir);
  const hang = Promise.withResolvers<boolean>();
  t.mock.method(recording.disk, "makeFolder", () => hang.promise);
  const large = { foundCounts: Array<number>(2_000).fill(1), hasChanges: true };
  for (let i = 0; i < QUEUE_BYTES_MAX / 1_000; i++) recording.apply(large);
  hang.resolve(true);
  await recording.written();
  recording.applyPuts(1);
  await recording.written();

  const believed = await recording.believed();
  for (const [index, outcome] of believed) assert.deepEqual(outcome, recording.truth.get(index));
  assert.ok(believed.has(7) && believed.has(recording.nextIndex - 1));
  assert.ok(believed.size < 0.6 * recording.truth.size);
});
