/** The reader reuses its buffers and copies entries in blocks. Neither may show in what it returns. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Entry } from "../../base/proto/raft.ts";
import { kibibytes, mebibytes } from "../../base/units.ts";
import { scanWal } from "./scan.ts";
import { entry, WAL_DIRECTORY, state, WalFixture } from "./test-support/fixture.ts";

const noise = Uint8Array.from({ length: mebibytes(10) }, (_, i) => (i * 2_654_435_761) >>> 13);

/** Each entry has other bytes, so that one which shows a reused buffer differs. */
function entriesOfSizes(sizes: readonly number[]): Entry[] {
  return sizes.map((size, i) => entry(i + 1, noise.slice(i, i + size)));
}

function repeated(count: number, sizes: readonly number[]): number[] {
  return Array.from({ length: count }, () => sizes).flat();
}

async function logOf(...saves: readonly Entry[][]): Promise<WalFixture> {
  const fixture = new WalFixture();
  const wal = await fixture.create({ segmentBytes: mebibytes(12), prepareNextSegment: false });
  for (const entries of saves) await wal.save(state(entries[0]!.term, 0), entries);
  await wal.close();
  return fixture;
}

for (const [title, sizes] of Object.entries({
  "small entries": repeated(600, [0, 1, 300, 5_000]),
  "entries that are longer than the space before a chunk": repeated(8, [700_000, 10, 300_000]),
  "entries that are longer than several chunks": [
    100,
    mebibytes(9),
    100,
    mebibytes(3),
    mebibytes(2),
    100,
  ],
})) {
  test(`${title} are read and scanned as they were saved`, async () => {
    const saved = entriesOfSizes(sizes);
    const fixture = await logOf(...saved.map((each) => [each]));
    assert.deepEqual((await fixture.read()).entries, saved);

    const scanned: Entry[] = [];
    for await (const record of scanWal(fixture, WAL_DIRECTORY)) {
      if (record.kind === "entry") {
        scanned.push({ ...record.entry, data: record.entry.data.slice() });
      }
    }
    assert.deepEqual(scanned, saved);
  });
}

test("the clone of an entry carries at most 64 KiB, or only the entry's own bytes", async () => {
  const saved = entriesOfSizes(repeated(10, [...repeated(40, [2_000]), 100_000, 0, 60_000]));
  const { entries } = await (await logOf(saved)).read();
  const clones = entries.map((each) => structuredClone(each));
  assert.deepEqual(clones, saved);
  for (const { index, data } of clones) {
    assert.ok(data.buffer.byteLength <= Math.max(kibibytes(64), data.length), `entry ${index}`);
  }
});

test("the buffer of an entry cannot be transferred if that would empty its neighbours", async () => {
  const saved = entriesOfSizes([100, 100, 100_000]);
  const { entries } = await (await logOf(saved)).read();
  const transfer = (each: Entry) =>
    structuredClone(each, { transfer: [each.data.buffer as ArrayBuffer] });
  assert.throws(() => transfer(entries[0]!), { name: "DataCloneError" });
  assert.deepEqual(transfer(entries[2]!), saved[2]);
  assert.deepEqual(entries.slice(0, 2), saved.slice(0, 2));
});

test("an entry replaces those from its index on, in the same block and in earlier ones", async () => {
  const first = entriesOfSizes(repeated(100, [2_000]));
  for (const index of [2, 99]) {
    const replacement = { ...entry(index, "new"), term: 2 };
    const { entries } = await (await logOf(first, [replacement])).read();
    assert.deepEqual(entries, [...first.slice(0, index - 1), replacement]);
  }
});
