/**
 * Reads the records of a log from front to back and passes them to callbacks, without an object for each: logs of millions of entries are read
 * in seconds. It can continue with what a running member appends.
 *
 * At the first damage, `scanWal` takes over, which knows how to continue after it. An invalid record at the end of the last segment may also be one
 * that is being written: it is read again, and reported only if a start of the server would reject it.
 */
import { joinPath, type Clock, type Disk } from "../platform/index.js";
import { decodeHardState } from "../proto/raft.js";
import { decodeWalSnapshot } from "../proto/wal.js";
import { chainCrc, RecordType } from "../wal/encoder.js";
import { firstNonZero, FrameParser } from "../wal/frames.js";
import {
  listSegments,
  parseSegmentName,
  scanWal,
  WalError,
  type ScannedRecord,
  type SegmentName,
} from "../wal/index.js";
import { EntryFields } from "../wal/log-rules.js";

/** A place in a log that cannot be read. */
export type LogDamage = Extract<ScannedRecord, { kind: "damage" }>;

/** How much of the log was read. */
export interface ReadPosition {
  readonly bytesRead: number;
  readonly bytesTotal: number;
}

/** Receives the records, in order. */
export interface LogReceiver {
  /** Called before `onSegment`, to read other files that belong to the segment. */
  beforeSegment?(segment: SegmentName): Promise<void>;
  onSegment(segment: SegmentName): void;
  /** The data is `bytes[entry.dataStart, entry.dataEnd)`. Both are valid only during the call. */
  onEntry(entry: EntryFields, bytes: Uint8Array): void;
  onCommit(index: number): void;
  onSnapshot(index: number): void;
  onMetadata(metadata: Uint8Array): void;
  onDamage(damage: LogDamage): void;
  /** Called between chunks, so that output can be written. Returns false to end the reading. */
  onPause(progress: ReadPosition): Promise<boolean>;
  /** Called before each pause in which a running member may append records. */
  onWait(): Promise<void>;
}

/** Ignores everything: for receivers that need only some of the records. */
export class IgnoringReceiver implements LogReceiver {
  onSegment(_segment: SegmentName): void {
    // ignored
  }

  onEntry(_entry: EntryFields, _bytes: Uint8Array): void {
    // ignored
  }

  onCommit(_index: number): void {
    // ignored
  }

  onSnapshot(_index: number): void {
    // ignored
  }

  onMetadata(_metadata: Uint8Array): void {
    // ignored
  }

  onDamage(_damage: LogDamage): void {
    // ignored
  }

  onPause(_progress: ReadPosition): Promise<boolean> {
    return Promise.resolve(true);
  }

  onWait(): Promise<void> {
    return Promise.resolve();
  }
}

const CHUNK_BYTES = 2 * 1024 * 1024;
/** Read at a time from a log that is being followed. */
const APPENDED_BYTES = 64 * 1024;
/** Attempts to read a record that may be in the middle of being written, and the pause between them. */
const ATTEMPTS = 4;
const ATTEMPT_MS = 25;
const RECORDS_PER_PAUSE = 4096;
/** Pause between two looks at the log of a running member. */
const FOLLOW_MS = 200;

type Stop = "end" | "invalid" | "ended by the receiver";

export class LogReader {
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #folder: string;
  readonly #receiver: LogReceiver;
  readonly #parser = new FrameParser();
  readonly #entry = new EntryFields();
  #buffer = new Uint8Array(CHUNK_BYTES);
  /** Position of the next record in the current segment. */
  #offset = 0;
  #crc: number | undefined;
  #bytesBefore = 0;
  #bytesTotal = 0;

  constructor(d: { readonly disk: Disk; readonly clock: Clock }, folder: string, receiver: LogReceiver) {
    this.#disk = d.disk;
    this.#clock = d.clock;
    this.#folder = folder;
    this.#receiver = receiver;
  }

  /**
   * Reads the segments from the one that has the entry `fromIndex`.
   *
   * @param follow continues with what is appended later, until the receiver returns false
   * @throws WalError `WAL_NOT_FOUND`
   */
  async read({ fromIndex = 0, follow = false }: { fromIndex?: number; follow?: boolean } = {}): Promise<void> {
    const all = await listSegments(this.#disk, this.#folder);
    if (all.length === 0) throw new WalError("WAL_NOT_FOUND", `there is no log in ${this.#folder}`);
    let at = all.length - 1;
    while (at > 0 && all[at]!.index > fromIndex) at--;
    const segments = all.slice(at);
    for (const { name } of segments) {
      this.#bytesTotal += (await this.#disk.stat(joinPath(this.#folder, name)))?.size ?? 0;
    }
    let last = segments.at(-1)!;
    for (const segment of segments) {
      const stop = await this.#readFromStart(segment, segment === last);
      if (stop === "ended by the receiver") return;
      if (stop === "end") continue;
      const end = await this.#skipDamage(segment);
      if (end === undefined) return;
      last = end;
      break; // `skipDamage` has read the later segments, too
    }
    if (follow) await this.#follow(last);
  }

  async #readFromStart(segment: SegmentName, isLast: boolean): Promise<Stop> {
    this.#offset = 0;
    await this.#begin(segment);
    const stop = await this.#readOn(segment, isLast ? "last" : "complete");
    if (stop !== "invalid" || !isLast) return stop;
    // What looks like damage can be a write in progress. Then the record is complete soon, and a running member's log has no end to be checked.
    const offset = this.#offset;
    for (let attempt = 1; attempt < ATTEMPTS; attempt++) {
      await this.#pause(ATTEMPT_MS);
      if ((await this.#readOn(segment, "growing")) === "ended by the receiver") return "ended by the receiver";
      if (this.#offset > offset) return "end";
    }
    return "invalid";
  }

  async #begin(segment: SegmentName): Promise<void> {
    await this.#receiver.beforeSegment?.(segment);
    this.#receiver.onSegment(segment);
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#clock.after(ms, resolve, "process"));
  }

  /**
   * Reads on from the current position to the end of what the segment has.
   *
   * @param state `complete` if there is a later segment; `growing` if little is expected, and not all of the reserved space needs to be checked
   */
  async #readOn(segment: SegmentName, state: "complete" | "last" | "growing"): Promise<Stop> {
    const file = await this.#disk.open(joinPath(this.#folder, segment.name), "read");
    let wanted = state === "growing" ? APPENDED_BYTES : this.#buffer.length;
    try {
      const size = await file.size();
      for (;;) {
        const from = this.#offset;
        const count = await file.read(this.#buffer.subarray(0, wanted), from);
        const left = size - from;
        const stop = this.#parse(Math.min(count, left), left);
        const progress = { bytesRead: this.#bytesBefore + this.#offset, bytesTotal: this.#bytesTotal };
        if (!(await this.#receiver.onPause(progress))) return "ended by the receiver";
        if (stop === "more") {
          if (this.#offset > from) continue;
          if (count < wanted) return "invalid"; // the file became shorter
          wanted = Math.max(this.#parser.total, CHUNK_BYTES);
          if (wanted > this.#buffer.length) this.#buffer = new Uint8Array(wanted);
          continue;
        }
        if (stop === "invalid" || (stop === "zero" && state === "complete")) return "invalid";
        if (stop === "zero" && state === "last" && (await this.#hasBytesAfter(file, size))) return "invalid";
        if (state === "complete") this.#bytesBefore += size;
        return "end";
      }
    } finally {
      await file.close();
    }
  }

  /** Whether the reserved space after the last record has any data, which is a sign of damage. */
  async #hasBytesAfter(
    file: { read(into: Uint8Array, offset: number): Promise<number> },
    size: number,
  ): Promise<boolean> {
    for (let offset = this.#offset; offset < size; offset += this.#buffer.length) {
      const count = await file.read(this.#buffer, offset);
      if (firstNonZero(this.#buffer, 0, count) < count) return true;
      if (count < this.#buffer.length) return false;
    }
    return false;
  }

  /** Parses the records in the buffer, which begins at the current position. */
  #parse(end: number, leftInFile: number): "more" | "end" | "zero" | "invalid" {
    const parser = this.#parser;
    const bytes = this.#buffer;
    let at = 0;
    const start = this.#offset;
    for (;;) {
      this.#offset = start + at;
      const parsed = parser.parse(bytes, at, end, leftInFile - at);
      if (parsed === "end" || parsed === "more" || parsed === "zero") return parsed;
      if (parsed !== "record" || !this.#accept(bytes)) return "invalid";
      at += parser.total;
    }
  }

  /** Checks a record and passes it on. Returns false if it is damaged. */
  #accept(bytes: Uint8Array): boolean {
    const { type, crc, dataStart, dataEnd } = this.#parser;
    if (type === RecordType.crc) {
      if (this.#crc !== undefined && this.#crc !== crc) return false;
      this.#crc = crc;
      return true;
    }
    const expected = this.#crc === undefined ? crc : chainCrc(this.#crc, bytes, dataStart, dataEnd);
    if (expected !== crc) return false;
    if (type === RecordType.entry) {
      if (this.#entry.decode(bytes, dataStart, dataEnd) !== undefined) return false;
      this.#receiver.onEntry(this.#entry, bytes);
    } else {
      const data = bytes.subarray(dataStart, dataEnd);
      if (type === RecordType.state) this.#receiver.onCommit(decodeHardState(data).commit);
      else if (type === RecordType.snapshot) this.#receiver.onSnapshot(decodeWalSnapshot(data).index);
      else this.#receiver.onMetadata(data);
    }
    this.#crc = crc;
    return true;
  }

  /**
   * Reads the rest of the log after damage in a segment.
   *
   * @returns the segment in which the log ends; the position is at its end. Undefined if the receiver ended the reading
   */
  async #skipDamage(damaged: SegmentName): Promise<SegmentName | undefined> {
    const offset = this.#offset;
    const receiver = this.#receiver;
    const d = { disk: this.#disk, clock: this.#clock };
    let segment = damaged;
    let count = 0;
    for await (const record of scanWal(d, this.#folder, { fromIndex: damaged.index })) {
      if (record.segment === damaged.name && record.offset < offset) continue;
      if (record.segment !== segment.name) {
        segment = parseSegmentName(record.segment)!;
        await this.#begin(segment);
      }
      const isTorn = record.kind === "damage" && record.verdict === "torn";
      this.#offset = isTorn ? record.offset : record.offset + record.size;
      if (!isTorn) this.#passOn(record);
      const progress = { bytesRead: this.#bytesBefore + record.offset, bytesTotal: this.#bytesTotal };
      if (++count % RECORDS_PER_PAUSE === 0 && !(await receiver.onPause(progress))) return undefined;
    }
    this.#crc = undefined; // the next record begins a new chain
    return segment;
  }

  #passOn(record: ScannedRecord): void {
    const receiver = this.#receiver;
    switch (record.kind) {
      case "entry": {
        const { type, term, index, data } = record.entry;
        receiver.onEntry(Object.assign(this.#entry, { type, term, index, dataStart: 0, dataEnd: data.length }), data);
        return;
      }
      case "state":
        return receiver.onCommit(record.hardState.commit);
      case "snapshot":
        return receiver.onSnapshot(record.snapshot.index);
      case "metadata":
        return receiver.onMetadata(record.metadata);
      case "damage":
        return receiver.onDamage(record);
      case "crc":
        return;
    }
  }

  /** Reads what is appended. A record that is not complete yet is read again later. */
  async #follow(last: SegmentName): Promise<void> {
    let segment = last;
    for (;;) {
      const segments = await listSegments(this.#disk, this.#folder);
      const next = segments.find(({ sequence }) => sequence === segment.sequence + 1);
      // In this order: when the next segment exists, this one is complete.
      const stop = await this.#readOn(segment, "growing");
      if (stop === "ended by the receiver") return;
      if (next === undefined) {
        await this.#receiver.onWait();
        await this.#pause(FOLLOW_MS);
        continue;
      }
      if (stop === "invalid") {
        const end = await this.#skipDamage(segment);
        if (end === undefined) return;
        segment = end;
        continue;
      }
      segment = next;
      this.#offset = 0;
      await this.#begin(segment);
    }
  }
}
