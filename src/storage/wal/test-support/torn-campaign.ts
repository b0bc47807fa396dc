/**
 * Simulates a power failure during a save, with every subset of its sectors written. Each time the
 * log must open with everything saved before, and with nothing of the torn save that was not
 * written; new saves must then be kept.
 */
import assert from "node:assert/strict";
import { SeededRandom } from "../../../base/test-support/seeded-random.ts";
import type { SimDisk } from "../../../../sim/disk.ts";
import type { Entry, HardState } from "../../../base/proto/raft.ts";
import { equalBytes } from "../../../base/binary/bytes.ts";
import type { WalContents } from "../read.ts";
import { entries, entry, ORIGIN, state, WalFixture } from "./fixture.ts";

export interface SaveShape {
  readonly name: string;
  /** The entries of an earlier save. They make the torn save begin at various offsets in a sector. */
  readonly before: readonly Entry[];
  readonly save: { readonly state: HardState | undefined; readonly entries: readonly Entry[] };
}

/** Returns saves that span up to `sectors` sectors and begin at all kinds of offsets. */
export function saveShapes(count: number, sectors: number, seed: number): SaveShape[] {
  const random = new SeededRandom(seed);
  return Array.from({ length: count }, (_, i): SaveShape => {
    const before = Array.from({ length: 1 + random.below(4) }, (_, k) =>
      entry(k + 1, valueFor(random, 10 + random.below(300), i)),
    );
    const first = before.length + 1;
    const total = sectors * 512 - 512; // the save may begin in the middle of a sector
    const parts = 1 + random.below(1 + (i % 8));
    const save = Array.from({ length: parts }, (_, k) => {
      // Leave space for the frame and the other fields of the entry's record. The random part
      // varies the offset at which the record ends.
      const bytes = Math.max(0, Math.floor(total / parts) - 48 - random.below(40));
      return entry(first + k, valueFor(random, bytes, i), 1 + (i % 3 === 0 ? 1 : 0));
    });
    const term = i % 3 === 0 ? 2 : 1;
    const savedState = i % 4 === 3 && term === 1 ? undefined : state(term, first - 1);
    return {
      name: `shape ${i}: ${parts} entries, ${savedState === undefined ? "no state" : `term ${term}`}`,
      before,
      save: { state: savedState, entries: save },
    };
  });
}

/** Returns a value that is random, all zeros, or mixed. A sector of zeros may be valid data. */
function valueFor(random: SeededRandom, bytes: number, shape: number): Uint8Array {
  if (shape % 5 === 1) return new Uint8Array(bytes);
  const value = random.bytes(bytes);
  if (shape % 5 === 2) value.fill(0, bytes >> 2, (bytes * 3) >> 2);
  return value;
}

export interface TornCounts {
  states: number;
  /** The numbers of results with none, some and all entries of the torn save. */
  none: number;
  some: number;
  all: number;
  flagged: number;
}

/** Tears one save in every possible way. */
export async function tearSave(shape: SaveShape, counts: TornCounts): Promise<void> {
  const fixture = new WalFixture();
  const wal = await fixture.create({ segmentBytes: 65_536, prepareNextSegment: false });
  await wal.save(state(1, 0), shape.before);
  await wal.save(shape.save.state, shape.save.entries);
  const { journal } = fixture.disk;
  const written = journal.findLastIndex((operation) => operation.kind === "write");
  for (const { disk, sectors } of fixture.disk.tornAt(written + 1)) {
    await checkRecovery(
      disk,
      shape,
      counts,
      () => `${shape.name}, sectors ${[...sectors].join(",")} written`,
    );
  }
  await wal.close();
}

async function checkRecovery(
  disk: SimDisk,
  shape: SaveShape,
  counts: TornCounts,
  what: () => string,
): Promise<void> {
  const options = { segmentBytes: 65_536, prepareNextSegment: false };
  const fixture = new WalFixture(disk);
  const { writer, contents } = await fixture.open(ORIGIN, options);
  const all = [...shape.before, ...shape.save.entries];
  const found = contents.entries;
  assert.ok(found.length >= shape.before.length, `${what()}: acknowledged entries are missing`);
  assertPrefix(found, all, what);
  const after = found.length - shape.before.length;
  counts.states++;
  if (after === 0) counts.none++;
  else if (after === shape.save.entries.length) counts.all++;
  else counts.some++;
  if (contents.damagedTail !== undefined) counts.flagged++;
  await checkLaterSaves(fixture, writer, contents, options, what);
}

/** Saves more entries after the torn ones and checks that all of them exist after reopening. */
async function checkLaterSaves(
  fixture: WalFixture,
  writer: Awaited<ReturnType<WalFixture["open"]>>["writer"],
  contents: WalContents,
  options: { segmentBytes: number; prepareNextSegment: boolean },
  what: () => string,
): Promise<void> {
  const next = contents.entries.length + 1;
  const added = entries(next, next + 2, 30, 3);
  await writer.save(state(3, next - 1), added);
  await writer.close();
  const again = await fixture.open(ORIGIN, options);
  assert.equal(again.contents.damagedTail, undefined, what());
  assert.equal(again.contents.entries.length, next + 1, what());
  assertPrefix(again.contents.entries, [...contents.entries, ...added], what);
  await again.writer.close();
  fixture.assertClean();
}

function assertPrefix(found: readonly Entry[], all: readonly Entry[], what: () => string): void {
  found.forEach((entry, i) => {
    const expected = all[i]!;
    assert.equal(entry.index, expected.index, what());
    assert.equal(entry.term, expected.term, what());
    assert.ok(
      equalBytes(entry.data, expected.data),
      `${what()}: entry ${entry.index} does not contain the bytes that were written`,
    );
  });
}
