/**
 * Corrupts a log of several segments in every way: flips each bit, zeroes each sector, truncates
 * each file at each byte. Each time the log must be rejected with an error code, segment and
 * offset; or open with a damaged end that is reported; or read exactly the same. Undetected
 * corruption is a failure.
 */
import assert from "node:assert/strict";
import { concatBytes, equalBytes } from "../../../base/binary/bytes.ts";
import { WireReader } from "../../../base/binary/wire.ts";
import { crc32cPortable } from "../../../base/binary/crc32c.ts";
import { SECTOR_BYTES } from "../../../base/limits.ts";
import { silentLog } from "../../../base/platform/log.ts";
import { SimClock } from "../../../../sim/clock.ts";
import { SimDisk } from "../../../../sim/disk.ts";
import { BytesDisk } from "../../../base/platform/test-support/bytes-disk.ts";
import { RecordType } from "../format/encoder.ts";
import { FrameParser } from "../format/frames.ts";
import { WalError } from "../errors.ts";
import { openWal } from "../open.ts";
import { readWal, type WalContents } from "../read.ts";
import { entries, entry, WAL_DIRECTORY, ORIGIN, state, WalFixture } from "./fixture.ts";
import { naiveFrame } from "./log-builder.ts";

const SEGMENT_BYTES = 16_384;
const clock = new SimClock();

/**
 * Returns the files of a log of 64 KB with every kind of save: short and long values, values of
 * zeros, hard states alone, changes of term, overwritten entries, the empty entries of new leaders,
 * a configuration change, and snapshots.
 */
export async function sampleLog(): Promise<Map<string, Uint8Array>> {
  const fixture = new WalFixture();
  const wal = await fixture.create({ segmentBytes: SEGMENT_BYTES });
  let index = 0;
  let term = 1;
  let commit = 0;
  const committed = (at: number): number => {
    commit = Math.max(commit, at);
    return commit;
  };
  const put = async (count: number, bytes: number): Promise<void> => {
    await wal.save(
      state(term, committed(index - 1)),
      entries(index + 1, index + 1 + count, bytes, term),
    );
    index += count;
  };
  await wal.save(state(1, 0), [
    { type: 1, term: 1, index: ++index, data: new TextEncoder().encode("member") },
  ]);
  const confState = {
    voters: [1n],
    learners: [],
    votersOutgoing: [],
    learnersNext: [],
    autoLeave: false,
  };
  for (let round = 0; (await lastSequence(fixture)) < 3; round++) {
    await put(1 + (round % 5), 20 + (round % 7) * 30);
    if (round % 4 === 1) {
      await wal.save(undefined, [entry(++index, new Uint8Array(round % 8 === 1 ? 700 : 60), term)]);
    }
    if (round % 6 === 5) await wal.save(state(term, committed(index)), []);
    if (round % 6 === 5) await wal.sync();
    if (round % 16 === 9) await wal.saveSnapshot({ index: index - 2, term, confState });
    if (round % 16 === 12) {
      // A new leader whose first entry overwrites an uncommitted one.
      await put(3, 40);
      await wal.save(state(++term, commit), [entry(index, new Uint8Array(0), term)]);
    }
  }
  for (let round = 0; round < 22; round++) await put(1 + (round % 3), 25 + round * 9);
  await wal.close();
  const files = new Map<string, Uint8Array>();
  for (const name of await fixture.names()) {
    files.set(`${WAL_DIRECTORY}/${name}`, fixture.disk.readAll(`${WAL_DIRECTORY}/${name}`));
  }
  return files;
}

async function lastSequence(fixture: WalFixture): Promise<number> {
  return (await fixture.names()).filter((name) => name.endsWith(".wal")).length - 1;
}

/**
 * Returns the same log as etcd 3.7 writes it, without the type of a normal entry, and also without
 * every other field that is zero, which a writer may omit.
 */
export function withoutZeros(files: ReadonlyMap<string, Uint8Array>): Map<string, Uint8Array> {
  const parser = new FrameParser();
  const shorter = new Map<string, Uint8Array>();
  let crc = 0;
  for (const path of [...files.keys()].sort()) {
    const bytes = files.get(path)!;
    const frames: Uint8Array[] = [];
    let at = 0;
    for (
      ;
      parser.parse(bytes, at, bytes.length, bytes.length - at) === "record";
      at += parser.frameBytes
    ) {
      const { type, dataStart, dataEnd } = parser;
      const data = bytes.subarray(dataStart, dataEnd);
      const plain =
        type === RecordType.entry || type === RecordType.state ? withoutZeroFields(data) : data;
      if (type !== RecordType.crc) crc = crc32cPortable(crc, plain);
      frames.push(naiveFrame(type, crc, type === RecordType.crc ? undefined : plain));
    }
    shorter.set(path, concatBytes([...frames, new Uint8Array(bytes.length - at)]));
  }
  return shorter;
}

function withoutZeroFields(message: Uint8Array): Uint8Array {
  const reader = new WireReader(message);
  const kept: Uint8Array[] = [];
  while (!reader.done) {
    const start = reader.offset;
    const tag = reader.tag();
    const isZero = tag % 8 === 0 && message[reader.offset] === 0;
    reader.skip(tag);
    if (!isZero) kept.push(message.subarray(start, reader.offset));
  }
  return concatBytes(kept);
}

/** What a read does with a damaged log: it fails, reports a torn end, or finds the same contents. */
export type Verdict = "rejected" | "flagged" | "same";

export interface Counts {
  rejected: number;
  flagged: number;
  same: number;
  /**
   * The number of cases in which the damage has left the exact bytes of a shorter log. No reader of
   * this format can detect that.
   */
  neverWritten: number;
  /** The number of rejections for each error code. */
  readonly codes: Map<string, number>;
}

export const emptyCounts = (): Counts => ({
  rejected: 0,
  flagged: 0,
  same: 0,
  neverWritten: 0,
  codes: new Map(),
});

/** Damages one log and checks the result each time. */
export class DamageCampaign {
  readonly files: Map<string, Uint8Array>;
  readonly #disk: BytesDisk;
  readonly #intactContents: WalContents;
  /** By offset, the contents of the log if its last segment ends at that offset. */
  readonly #prefixes = new Map<number, WalContents>();

  private constructor(files: Map<string, Uint8Array>, intactContents: WalContents) {
    this.files = files;
    this.#disk = new BytesDisk(new Map(files));
    this.#intactContents = intactContents;
  }

  static async begin(files: Map<string, Uint8Array>): Promise<DamageCampaign> {
    const intactContents = await readWal(
      { disk: new BytesDisk(files), clock },
      WAL_DIRECTORY,
      ORIGIN,
    );
    assert.equal(intactContents.damagedTail, undefined);
    return new DamageCampaign(files, intactContents);
  }

  /** Flips every `step`th bit of a file from the bit `from` on, one bit at a time. */
  async flipBits(path: string, counts: Counts, step = 1, from = 0): Promise<void> {
    const bytes = this.files.get(path)!.slice();
    this.#disk.files.set(path, bytes);
    for (let bit = from; bit < bytes.length * 8; bit += step) {
      bytes[bit >> 3]! ^= 1 << (bit & 7);
      await this.#readAndCheck(counts, () => `bit ${bit} of ${path}`);
      bytes[bit >> 3]! ^= 1 << (bit & 7);
    }
    this.#disk.files.set(path, this.files.get(path)!);
  }

  /** Fills each sector of a file with a value, one at a time. */
  async fillSectors(path: string, counts: Counts, value: number): Promise<void> {
    const original = this.files.get(path)!;
    for (let at = 0; at < original.length; at += SECTOR_BYTES) {
      const bytes = original.slice();
      bytes.fill(value, at, at + SECTOR_BYTES);
      this.#disk.files.set(path, bytes);
      await this.#readAndCheck(counts, () => `sector at ${at} of ${path} filled with ${value}`);
    }
    this.#disk.files.set(path, original);
  }

  /** Truncates a file at each byte. */
  async truncate(path: string, counts: Counts, step = 1): Promise<void> {
    const original = this.files.get(path)!;
    for (let size = 0; size < original.length; size += step) {
      this.#disk.files.set(path, original.subarray(0, size));
      await this.#readAndCheck(counts, () => `${path} truncated at ${size}`);
    }
    this.#disk.files.set(path, original);
  }

  async #readAndCheck(counts: Counts, what: () => string): Promise<void> {
    let contents: WalContents;
    try {
      contents = await readWal({ disk: this.#disk, clock }, WAL_DIRECTORY, ORIGIN);
    } catch (error) {
      assert.ok(error instanceof WalError, `${what()}: ${String(error)}`);
      assert.ok(
        error.segment !== undefined && error.offset !== undefined,
        `${what()}: no position in ${error.message}`,
      );
      assert.ok(error.message.includes(error.segment), error.message);
      counts.rejected++;
      counts.codes.set(error.code, (counts.codes.get(error.code) ?? 0) + 1);
      return;
    }
    if (contents.damagedTail !== undefined) {
      const { offset, summary } = contents.damagedTail;
      assert.ok(summary.includes("lost"), summary);
      assertSame(contents, await this.#prefix(offset), what);
      counts.flagged++;
    } else if (this.#isShortened()) {
      counts.neverWritten++;
    } else {
      assertSame(contents, this.#intactContents, what);
      counts.same++;
    }
  }

  /**
   * Whether the damaged last segment is identical to a log that ends earlier: from some record on,
   * all its bytes are zero.
   */
  #isShortened(): boolean {
    const path = [...this.files.keys()].sort().at(-1)!;
    const [damaged, original] = [this.#disk.files.get(path)!, this.files.get(path)!];
    if (damaged.length !== original.length || equalBytes(damaged, original)) return false;
    let end = damaged.length;
    while (end > 0 && damaged[end - 1] === 0) end--;
    const boundary = Math.ceil(end / 8) * 8;
    return (
      equalBytes(damaged.subarray(0, boundary), original.subarray(0, boundary)) &&
      !equalBytes(damaged, original)
    );
  }

  /** Returns the log as it would be if its last segment held zeros from `offset` on. */
  async #prefix(offset: number): Promise<WalContents> {
    const known = this.#prefixes.get(offset);
    if (known !== undefined) return known;
    const path = [...this.files.keys()].sort().at(-1)!;
    const bytes = this.files.get(path)!.slice();
    bytes.fill(0, offset);
    const disk = new BytesDisk(new Map(this.files).set(path, bytes));
    const contents = await readWal({ disk, clock }, WAL_DIRECTORY, ORIGIN);
    this.#prefixes.set(offset, contents);
    return contents;
  }

  /**
   * Opens a damaged copy for writing, on a writable disk: the result must be the same as for
   * reading, and the log must stay intact.
   */
  async openFlipped(path: string, bit: number): Promise<Verdict> {
    const disk = new SimDisk();
    for (const [name, bytes] of this.files) disk.writeAll(name, bytes);
    disk.file(path).flipBit(bit);
    const before = disk.tree();
    const dependencies = { disk, clock, log: silentLog };
    let opened;
    try {
      opened = await openWal(dependencies, WAL_DIRECTORY, ORIGIN, { segmentBytes: SEGMENT_BYTES });
    } catch (error) {
      assert.ok(error instanceof WalError, String(error));
      assert.deepEqual(disk.tree(), before, "a rejected log is not changed");
      assert.deepEqual(disk.openHandles(), []);
      return "rejected";
    }
    await opened.writer.close();
    const again = await readWal(dependencies, WAL_DIRECTORY, ORIGIN);
    assert.equal(again.damagedTail, undefined);
    assertSame(again, opened.contents, () => `bit ${bit} of ${path} opened, and read again`);
    return opened.contents.damagedTail === undefined ? "same" : "flagged";
  }

  async readFlipped(path: string, bit: number): Promise<Verdict> {
    const counts = emptyCounts();
    const bytes = this.files.get(path)!.slice();
    bytes[bit >> 3]! ^= 1 << (bit & 7);
    this.#disk.files.set(path, bytes);
    await this.#readAndCheck(counts, () => `bit ${bit} of ${path}`);
    this.#disk.files.set(path, this.files.get(path)!);
    if (counts.rejected > 0) return "rejected";
    return counts.flagged > 0 ? "flagged" : "same";
  }
}

function assertSame(found: WalContents, expected: WalContents, what: () => string): void {
  if (!sameContents(found, expected)) {
    const summarize = ({ entries, hardState }: WalContents): string =>
      `${entries.length} entries, last ${entries.at(-1)?.index}, state ${hardState.term}/${hardState.vote}/${hardState.commit}`;
    assert.fail(
      `UNDETECTED: ${what()}: found ${summarize(found)}, expected ${summarize(expected)}`,
    );
  }
}

function sameContents(a: WalContents, b: WalContents): boolean {
  if (!equalBytes(a.metadata, b.metadata) || a.entries.length !== b.entries.length) return false;
  if (a.hardState.term !== b.hardState.term || a.hardState.vote !== b.hardState.vote) return false;
  if (a.hardState.commit !== b.hardState.commit) return false;
  return a.entries.every((entry, i) => {
    const other = b.entries[i]!;
    return (
      entry.index === other.index &&
      entry.term === other.term &&
      entry.type === other.type &&
      equalBytes(entry.data, other.data)
    );
  });
}
