import assert from "node:assert/strict";
import { test } from "node:test";
import { RecordType } from "../../storage/wal/format/encoder.ts";
import { WalError } from "../../storage/wal/errors.ts";
import { repairWal } from "../../storage/wal/repair.ts";
import type { WalOptions } from "../../storage/wal/options.ts";
import {
  entries,
  entry,
  WAL_DIRECTORY,
  METADATA,
  state,
  valueOf,
  WalFixture,
} from "../../storage/wal/test-support/fixture.ts";
import { LogBuilder } from "../../storage/wal/test-support/log-builder.ts";
import { DUMP_HEADING, dumpWal, type DumpOptions } from "./wal-dump.ts";

const FIRST = "0000000000000000-0000000000000000.wal";

async function dump(fixture: WalFixture, options: DumpOptions = {}): Promise<string[]> {
  const lines: string[] = [];
  for await (const line of dumpWal(fixture, WAL_DIRECTORY, options)) lines.push(line);
  fixture.assertClean();
  return lines;
}

/** Segment, kind, term, index of each line. */
async function shape(fixture: WalFixture, options: DumpOptions = {}): Promise<string[]> {
  const lines = await dump(fixture, { ...options, json: true });
  return lines.map((line) => {
    const { segment, kind, index } = JSON.parse(line) as {
      segment: string;
      kind: string;
      index?: number;
    };
    return `${Number(segment.slice(0, 16))} ${kind}${index === undefined ? "" : ` ${index}`}`;
  });
}

/** Entries 1 to 30 in several segments, a state with each save of five. */
async function severalSegments(options: WalOptions = { segmentBytes: 512 }): Promise<WalFixture> {
  const fixture = new WalFixture();
  const writer = await fixture.create(options);
  for (let from = 1; from <= 30; from += 5) {
    await writer.save(state(1, from), entries(from, from + 5, 60));
  }
  await writer.close();
  return fixture;
}

test("a line for each record, in columns below the heading", async () => {
  const fixture = new WalFixture();
  const writer = await fixture.create();
  await writer.save(state(2, 1, 0x1234n), [
    entry(1, "", 2),
    { type: 1, term: 2, index: 2, data: Uint8Array.of(255) },
  ]);
  await writer.saveSnapshot({ index: 1, term: 2, confState: { ...NO_CONF, voters: [0xabcn] } });
  await writer.close();
  assert.deepEqual(await dump(fixture), [
    `${FIRST}         0 crc                          00000000`,
    `${FIRST}        16 metadata                     member=8e9e05c52164694d cluster=cdf818d99f0c6fc1`,
    `${FIRST}        56 snapshot       0           0`,
    `${FIRST}        80 normal         2           1 empty: a leader's term begins`,
    `${FIRST}       104 confchange     2           2 1 bytes that cannot be decoded (WIRE_TRUNCATED: a varint is cut off at byte 1) [not committed in this log]`,
    `${FIRST}       136 state          2             vote=1234 commit=1`,
    `${FIRST}       168 snapshot       2           1 voters=abc`,
  ]);
});

test("the heading is aligned with the columns", async () => {
  const lines = await dump(await severalSegments());
  const column = (word: string): number => DUMP_HEADING.indexOf(word);
  const line = lines.find((text) => text.includes(" normal ") && / 30 /.test(text))!;
  assert.equal(line.indexOf("normal"), column("kind"));
  assert.equal(line.indexOf(" 30 ") + 3, column("index") + "index".length);
  assert.equal(DUMP_HEADING.indexOf("offset") + "offset".length, FIRST.length + 10);
});

test("JSON: one object per line, with the position, every field and all bytes", async () => {
  const fixture = new WalFixture();
  const writer = await fixture.create();
  await writer.save(state(2, 1, 0x1234n), [entry(1, Uint8Array.of(255, 0), 2)]);
  await writer.saveSnapshot({ index: 1, term: 2, confState: { ...NO_CONF, voters: [0xabcn, 1n] } });
  await writer.close();
  const objects = (await dump(fixture, { json: true })).map(
    (line) => JSON.parse(line) as Record<string, unknown>,
  );
  assert.deepEqual(
    objects.map(({ kind }) => kind),
    ["crc", "metadata", "snapshot", "entry", "state", "snapshot"],
  );
  const [crc, metadata, , put, hardState, snapshot] = objects;
  assert.deepEqual(crc, { segment: FIRST, offset: 0, size: 16, kind: "crc", crc: 0 });
  assert.equal(metadata!["memberId"], "8e9e05c52164694d");
  assert.equal(metadata!["clusterId"], "cdf818d99f0c6fc1");
  assert.equal(put!["type"], "normal");
  assert.equal(put!["term"], 2);
  assert.equal(put!["index"], 1);
  assert.equal(put!["data"], "/wA=");
  assert.equal((put!["request"] as { undecodable: string }).undecodable, "/wA=");
  assert.deepEqual(
    { term: hardState!["term"], vote: hardState!["vote"], commit: hardState!["commit"] },
    { term: 2, vote: "1234", commit: 1 },
  );
  assert.deepEqual(snapshot!["voters"], ["abc", "1"]);
  for (let i = 1; i < objects.length; i++) {
    const before = objects[i - 1]! as { offset: number; size: number };
    assert.equal(
      objects[i]!["offset"],
      before.offset + before.size,
      "each record begins where the previous one ends",
    );
  }
});

const NO_CONF = {
  voters: [],
  learners: [],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
};

test("without bounds all segments are shown completely, oldest first", async () => {
  const fixture = await severalSegments();
  const shown = await shape(fixture);
  const indexes = shown
    .filter((line) => line.includes("entry"))
    .map((line) => Number(line.split(" ")[2]));
  assert.deepEqual(
    indexes,
    Array.from({ length: 30 }, (_, i) => i + 1),
  );
  const segments = (await fixture.names()).filter((name) => name.endsWith(".wal")).length;
  assert.ok(segments >= 3, `${segments} segments`);
  assert.equal(shown.filter((line) => line.endsWith("crc")).length, segments);
});

test("bounds are inclusive, within a segment, across segments, and outside the log", async () => {
  const fixture = await severalSegments();
  const indexes = async (options: DumpOptions): Promise<number[]> =>
    (await shape(fixture, options))
      .filter((line) => line.includes("entry"))
      .map((line) => Number(line.split(" ")[2]));
  for (let from = 0; from <= 32; from++) {
    for (const to of [0, 1, from - 1, from, from + 1, 10, 11, 30, 31]) {
      if (to < 0) continue;
      const expected = Array.from({ length: 30 }, (_, i) => i + 1).filter(
        (index) => index >= from && index <= to,
      );
      assert.deepEqual(await indexes({ from, to }), expected, `--from ${from} --to ${to}`);
    }
  }
  assert.deepEqual(await indexes({ from: 29 }), [29, 30]);
  assert.deepEqual(await indexes({ to: 2 }), [1, 2]);
  assert.deepEqual(await shape(fixture, { from: 31 }), []);
});

test("other records are shown when they are between entries within the bounds", async () => {
  const fixture = await severalSegments({ segmentBytes: 1024 * 1024 });
  assert.deepEqual(await shape(fixture, { from: 9, to: 11 }), [
    "0 entry 9",
    "0 entry 10",
    "0 state",
    "0 entry 11",
  ]);
  const all = await shape(fixture, { to: 1 });
  assert.deepEqual(all, ["0 crc", "0 metadata", "0 snapshot 0", "0 entry 1"]);
});

test("an entry that was overwritten is shown each time it was written", async () => {
  const fixture = new WalFixture();
  new LogBuilder()
    .begin()
    .entry(...entries(1, 4))
    .state(state(1, 1))
    .entry(...entries(2, 4, 20, 2))
    .state(state(2, 3))
    .onto(fixture.disk);
  assert.deepEqual(
    (await shape(fixture, { from: 2, to: 2 })).filter((line) => line.includes("entry")),
    ["0 entry 2", "0 entry 2"],
  );
});

/** Index, term and mark of each entry. */
async function marks(builder: LogBuilder, options: DumpOptions = {}): Promise<string[]> {
  const fixture = new WalFixture();
  builder.onto(fixture.disk);
  return (await dump(fixture, { ...options, json: true }))
    .map((line) => JSON.parse(line) as { kind: string; index: number; term: number; mark?: string })
    .filter(({ kind }) => kind === "entry")
    .map(({ index, term, mark = "" }) => `${index}/${term} ${mark}`.trimEnd());
}

/** Entries 1 to 4 of term 1, of which the first is committed. */
const withOldLeader = (): LogBuilder =>
  new LogBuilder()
    .begin()
    .entry(...entries(1, 5))
    .state(state(1, 1));

test("overwritten and uncommitted entries are marked, also when only an earlier part is shown", async () => {
  const log = (): LogBuilder =>
    withOldLeader()
      .segment(5)
      .state(state(1, 1))
      .entry(entry(3, "new", 2))
      .state(state(2, 3))
      .entry(entry(4, "newer", 2));
  const first = ["1/1", "2/1", "3/1 overwritten", "4/1 overwritten"];
  assert.deepEqual(await marks(log()), [...first, "3/2", "4/2 uncommitted"]);
  assert.deepEqual(await marks(log(), { file: FIRST }), first);
  assert.deepEqual(await marks(log(), { from: 3, to: 3 }), ["3/1 overwritten", "3/2"]);
});

test("entries that a leader's snapshot has replaced do not look committed", async () => {
  const log = withOldLeader().snapshot(3, 2).state(state(2, 3));
  assert.deepEqual(await marks(log), ["1/1", "2/1 replaced", "3/1 replaced", "4/1 overwritten"]);
});

test("a save that was not completed overwrites nothing", async () => {
  const log = withOldLeader()
    .state(state(1, 3))
    .entry(entry(4, "new", 2));
  assert.deepEqual(await marks(log), ["1/1", "2/1", "3/1", "4/1 uncommitted", "4/2 uncommitted"]);
});

test("the copy that a repair leaves is shown alone, with its torn end", async () => {
  const fixture = new WalFixture();
  withOldLeader()
    .raw(Uint8Array.of(64, 0, 0, 0, 0, 0, 0, 0x84, 8, 2, 16))
    .onto(fixture.disk, 0);
  const { brokenCopy } = await repairWal(fixture, WAL_DIRECTORY);
  const lines = await dump(fixture, { file: brokenCopy });
  assert.ok(lines.every((line) => line.startsWith(`${FIRST}.broken `)));
  assert.match(lines.at(-1)!, / DAMAGE +torn, /);
  assert.equal(lines.length, (await dump(fixture)).length + 1);
});

test("damage is shown in its own line, followed by the readable records after it", async () => {
  const fixture = new WalFixture();
  const builder = new LogBuilder().begin().entry(...entries(1, 3));
  const damaged = builder.offset;
  builder
    .entry(entry(3, valueOf(3, 20)))
    .entry(...entries(4, 6))
    .state(state(1, 5))
    .onto(fixture.disk);
  const bytes = fixture.disk.readAll(`${WAL_DIRECTORY}/${FIRST}`);
  bytes[damaged + 20] = bytes[damaged + 20]! ^ 1;
  fixture.disk.writeAll(`${WAL_DIRECTORY}/${FIRST}`, bytes);
  const lines = await dump(fixture);
  const damage = lines.filter((line) => line.includes(" DAMAGE "));
  assert.equal(damage.length, 1);
  assert.match(
    damage[0]!,
    new RegExp(`^${FIRST} +${damaged} DAMAGE +corrupt, \\d+ bytes: the stored checksum is `),
  );
  assert.deepEqual(
    (await shape(fixture)).filter((line) => /entry|damage/.test(line)),
    ["0 entry 1", "0 entry 2", "0 damage", "0 entry 4", "0 entry 5"],
  );
  const elsewhere = await shape(fixture, { from: 5, to: 5 });
  assert.ok(elsewhere.includes("0 damage"), "damage is shown regardless of the bounds");
});

test("a torn end is distinguished from corruption", async () => {
  const fixture = new WalFixture();
  new LogBuilder()
    .begin()
    .entry(...entries(1, 3))
    .raw(Uint8Array.of(64, 0, 0, 0, 0, 0, 0, 0x84, 8, 2, 16))
    .onto(fixture.disk, 0);
  const last = JSON.parse((await dump(fixture, { json: true })).at(-1)!) as Record<string, unknown>;
  assert.equal(last["kind"], "damage");
  assert.equal(last["verdict"], "torn");
});

test("a zeroed sector before later saves is corruption, as at the next start", async () => {
  const fixture = new WalFixture();
  const builder = new LogBuilder()
    .begin()
    .entry(...entries(1, 3))
    .state(state(1, 2));
  for (let index = 3; index < 30; index++) {
    builder.entry(entry(index, valueOf(index, 60))).state(state(1, index));
  }
  builder.onto(fixture.disk);
  const bytes = fixture.disk.readAll(`${WAL_DIRECTORY}/${FIRST}`);
  bytes.fill(0, 1024, 1536);
  fixture.disk.writeAll(`${WAL_DIRECTORY}/${FIRST}`, bytes);
  const damage = (await dump(fixture)).filter((line) => line.includes(" DAMAGE "));
  assert.equal(damage.length, 1);
  assert.match(damage[0]!, / DAMAGE +corrupt, /);
  await assert.rejects(
    fixture.open(),
    (error) => error instanceof WalError && error.code === "WAL_MIDLOG_CORRUPT",
  );
});

test("a damaged length field before later saves is not a torn end", async () => {
  for (const [byte, bit] of [
    [2, 0x80],
    [3, 1],
    [6, 1],
  ] as const) {
    const fixture = new WalFixture();
    const builder = new LogBuilder().begin().entry(...entries(1, 3));
    const damaged = builder.offset;
    builder
      .entry(...entries(3, 7))
      .state(state(1, 6))
      .entry(...entries(7, 8))
      .state(state(1, 7))
      .onto(fixture.disk);
    const bytes = fixture.disk.readAll(`${WAL_DIRECTORY}/${FIRST}`);
    bytes[damaged + byte] = bytes[damaged + byte]! ^ bit;
    fixture.disk.writeAll(`${WAL_DIRECTORY}/${FIRST}`, bytes);
    const damage = (await dump(fixture)).filter((line) => line.includes(" DAMAGE "));
    assert.equal(damage.length, 1);
    assert.match(damage[0]!, / DAMAGE +corrupt, /, `byte ${byte} of the length field`);
  }
});

test("invalid metadata does not end the dump", async () => {
  const fixture = new WalFixture();
  new LogBuilder()
    .bareSegment()
    .record(RecordType.crc)
    .record(RecordType.metadata, Uint8Array.of(255))
    .snapshot(0, 0)
    .entry(entry(1))
    .onto(fixture.disk);
  const lines = await dump(fixture);
  assert.match(lines[1]!, /metadata +data 0xff$/);
  assert.match(lines.at(-1)!, / normal /);
  const json = JSON.parse((await dump(fixture, { json: true }))[1]!) as Record<string, unknown>;
  assert.equal(json["undecodable"], "/w==");
});

test("progress is reported up to the last byte; a missing log is an error", async () => {
  const fixture = await severalSegments();
  const seen: { bytesRead: number; bytesTotal: number }[] = [];
  await dump(fixture, { onProgress: (progress) => void seen.push(progress) });
  assert.ok(seen.length > 3);
  assert.deepEqual(seen.at(-1)!.bytesRead, seen.at(-1)!.bytesTotal);
  assert.ok(seen.every(({ bytesRead }, i) => i === 0 || bytesRead >= seen[i - 1]!.bytesRead));
  const empty = new WalFixture();
  await assert.rejects(
    dump(empty),
    (error) => error instanceof WalError && error.code === "WAL_NOT_FOUND",
  );
});

test("a reader that stops early leaves no file open", async () => {
  const fixture = await severalSegments();
  for await (const line of dumpWal(fixture, WAL_DIRECTORY)) {
    if (line.includes(" normal ")) break;
  }
  fixture.assertClean();
  assert.ok(METADATA.length > 0);
});
