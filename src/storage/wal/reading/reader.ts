/**
 * Reads the records of a log from its first segment to its last, and finds where the log ends. This
 * is the loop of etcd's `ReadAll`.
 *
 * Opening, verifying, repairing and summarizing a log all use this one loop, so they always agree
 * on whether a log is valid. They differ only in the sink (`RecordSink`) that receives the
 * records.
 *
 * Each frame is checked in this order:
 *
 * 1. its form (`FrameParser`);
 * 2. its checksum, which continues that of the previous record;
 * 3. its position in the segment, and its meaning (`LogRules`).
 *
 * A frame that fails step 3 was written whole, so it is always an error. At a frame that fails step
 * 1 or 2, the reader stops, and `damage/torn-or-corrupt.ts` decides whether that is the end of the
 * segment, a torn write or corruption.
 */
import { Crc32cWindow } from "../../../base/binary/crc32c-window.ts";
import { SEGMENT_BYTES } from "../../../base/limits.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { Platform } from "../../../base/platform/platform.ts";
import type { EntryType, HardState } from "../../../base/proto/raft.ts";
import type { WalSnapshot } from "../../../base/proto/wal.ts";
import { mebibytes } from "../../../base/units.ts";
import { corruptionError } from "../damage/corruption-error.ts";
import { checksumText, FRAME_HEADER_BYTES, RecordType } from "../format/encoder.ts";
import { EntryFields } from "../format/entry-fields.ts";
import type { WalError } from "../errors.ts";
import type { OpenSegment } from "../segment-files.ts";
import { FrameParser, hasZeroSector } from "../format/frames.ts";
import { isViolation, LogRules, type Violation } from "../format/log-rules.ts";
import { SegmentStream } from "./segment-stream.ts";
import { CLEAN_TAIL, readTail } from "../damage/segment-tail.ts";
import { SpareBuffers } from "./spare-buffers.ts";
import {
  judgeSegmentEnd,
  type DamagedTail,
  type ReaderStop,
  type StopReason,
} from "../damage/torn-or-corrupt.ts";

/** The reader lets other work run after this many bytes, which take about 5 ms to check. */
const BYTES_BETWEEN_YIELDS = mebibytes(3);

/** The `openAt` of a read that starts from no snapshot, and so accepts any gap in the indexes. */
export const ACCEPT_ALL_GAPS = Number.MAX_SAFE_INTEGER;

/** What reading a log needs. */
export type ReadDependencies = Pick<Platform, "disk" | "clock">;

/** A position in a log: the name of a segment, and an offset in bytes from its beginning. */
export interface SegmentOffset {
  readonly segment: string;
  readonly offset: number;
}

/** How much of a log has been read. */
export interface ReadProgress {
  readonly bytesRead: number;
  readonly bytesTotal: number;
  readonly entries: number;
}

/** Called regularly while a log is read. */
export type OnProgress = (progress: ReadProgress) => void;

export interface ReadOptions {
  /** The index of the snapshot at which the log is opened. Entries up to it may be missing. */
  readonly openAt: number;
  readonly onProgress?: OnProgress | undefined;
  /**
   * The size at which the writer has cut its segments, by default `SEGMENT_BYTES`. A last segment
   * below this size must have zeros after its last record.
   */
  readonly segmentBytes?: number | undefined;
  /**
   * The end of the log that an earlier read has found, with only zeros after it. If the log ends
   * there again, the zeros are not read a second time. Pass it only if nobody can have written to
   * the log since then.
   */
  readonly zerosFrom?: SegmentOffset | undefined;
  /** The largest number of bytes that are read at once. See `SegmentStream`. */
  readonly chunkBytesMax?: number | undefined;
}

/** Receives the records that have passed all checks, in order. Its methods must return quickly. */
export interface RecordSink {
  /**
   * Receives an entry, whose data is `bytes[dataStart, dataEnd)`. An entry replaces all earlier
   * entries from its index on. The fields are passed one by one to save an object per entry.
   *
   * @param bytes the reader's buffer, which is valid until `endChunk`
   * @param bytesOffset the offset in the segment that corresponds to `bytes[0]`
   * @returns undefined, or a description of the entries that the sink misses before this entry. The
   *   read then fails with `WAL_SLICE_OUT_OF_RANGE`
   */
  entry(
    type: EntryType,
    term: number,
    index: number,
    bytes: Uint8Array,
    dataStart: number,
    dataEnd: number,
    segment: OpenSegment,
    bytesOffset: number,
  ): string | undefined;
  state(state: HardState): void;
  snapshot(snapshot: WalSnapshot, position: SegmentOffset): void;
  /** Called before `snapshot` if that snapshot has discarded the entries after its index. */
  dropAfter(index: number): void;
  /** Called before the reader reuses the `bytes` of the entries so far. */
  endChunk?(): void;
  /** Called after each segment, with the offset at which its last good record ends. */
  endSegment?(segment: OpenSegment, usedBytes: number): void;
}

/** The numbers of segments, bytes and records in a log, and of the records of each type. */
export interface LogCounts {
  readonly segments: number;
  readonly bytes: number;
  readonly records: number;
  readonly entries: number;
  readonly states: number;
  readonly snapshots: number;
}

/** Where and how a segment ends. */
interface SegmentEnd {
  /** The offset at which the last good record ends, and at which a writer continues. */
  readonly offset: number;
  /** The offset after which the file has only zeros. It exceeds `offset` if damaged bytes follow. */
  readonly dirtyEnd: number;
  /** Set if a crash may have torn the end. Only the last segment can have such an end. */
  readonly damagedTail: DamagedTail | undefined;
}

/** The end of a log's last segment, and the state of the log there. */
export interface LogEnd extends SegmentEnd {
  /** The running checksum after the last good record. */
  readonly crc: number;
  readonly metadata: Uint8Array;
  /** The last hard state, if the segments have one. */
  readonly hardState: HardState | undefined;
  /** The index of the last entry, or of a later snapshot. */
  readonly lastIndex: number;
  readonly counts: LogCounts;
  /** The rules that have checked the log. A writer goes on to check its saves with them. */
  readonly rules: LogRules;
}

/**
 * Reads and checks all of `segments`, which must not be empty, and passes the records to a sink.
 *
 * A crash can come between the entries of a save and its hard state. If those entries have a new
 * term, they must be dropped, but the sink has received them by the time that this shows. So the
 * log is then read a second time, into a new sink, and only up to that save.
 *
 * @param makeSink is called once for each pass
 * @throws WalError unless the log is intact, or has only a torn end
 */
export async function readLog<Sink extends RecordSink>(
  clock: Clock,
  segments: readonly OpenSegment[],
  makeSink: () => Sink,
  options: ReadOptions,
): Promise<{ sink: Sink; end: LogEnd }> {
  const sink = makeSink();
  const firstPass = new ReadPass(clock, segments, sink, options, undefined);
  const end = await firstPass.run();
  if (firstPass.incompleteSaveOffset === undefined) return { sink, end };

  const secondSink = makeSink();
  const stopAt = firstPass.incompleteSaveOffset;
  const secondPass = new ReadPass(clock, segments, secondSink, options, stopAt);
  return { sink: secondSink, end: await secondPass.run() };
}

/** One pass over the segments of a log. */
class ReadPass {
  /**
   * Set by `run` if the log ends with an incomplete save: the offset in the last segment of the
   * first entry whose term has no hard state.
   */
  incompleteSaveOffset: number | undefined;

  readonly #clock: Clock;
  readonly #segments: readonly OpenSegment[];
  readonly #sink: RecordSink;
  readonly #options: ReadOptions;
  /** In a second pass, the `incompleteSaveOffset` of the first pass. */
  readonly #stopAt: number | undefined;

  readonly #parser = new FrameParser();
  readonly #fields = new EntryFields();
  readonly #rules: LogRules;
  /** Computes the checksums of the records in the stream's buffer. */
  readonly #crcWindow = new Crc32cWindow();
  readonly #spares = new SpareBuffers();
  readonly #counts = { segments: 0, bytes: 0, records: 0, entries: 0, states: 0, snapshots: 0 };

  /** The segment that is being read, and its position in `#segments`. */
  #segment: OpenSegment;
  #segmentPosition = 0;
  /** The offset in the segment that corresponds to the first byte of the stream's buffer. */
  #bufferOffset = 0;
  /**
   * The running checksum. It is kept signed, because V8 allocates half of the unsigned values on
   * the heap.
   */
  #crc = 0;
  /**
   * The position of the entry with which `isAheadOfState` of the rules last became true. That flag
   * says that an entry has a higher term than the last hard state.
   */
  #firstEntryAheadOfState: SegmentOffset | undefined;
  #earlierSegmentsBytes = 0;
  #bytesReadAtLastYield = 0;

  constructor(
    clock: Clock,
    segments: readonly OpenSegment[],
    sink: RecordSink,
    options: ReadOptions,
    stopAt: number | undefined,
  ) {
    this.#clock = clock;
    this.#segments = segments;
    this.#sink = sink;
    this.#options = options;
    this.#stopAt = stopAt;
    this.#segment = segments[0]!;
    this.#rules = new LogRules(this.#fields, options.openAt, this.#segment.index);
  }

  async run(): Promise<LogEnd> {
    try {
      return await this.#readSegments();
    } finally {
      this.#crcWindow.release();
    }
  }

  get #isLastSegment(): boolean {
    return this.#segmentPosition === this.#segments.length - 1;
  }

  /** The index of the last entry or snapshot. Without either, the first segment's name gives it. */
  get #lastIndex(): number {
    return this.#rules.lastIndex ?? this.#segments[0]!.index - 1;
  }

  async #readSegments(): Promise<LogEnd> {
    let end: SegmentEnd = { offset: 0, dirtyEnd: 0, damagedTail: undefined };
    for (const [position, segment] of this.#segments.entries()) {
      this.#segment = segment;
      this.#segmentPosition = position;
      end = await this.#readSegment();
      this.#sink.endSegment?.(segment, end.offset);
      this.#earlierSegmentsBytes += segment.size;
    }

    const violation = this.#rules.checkEnd();
    if (violation !== undefined) throw this.#violationError(violation, end.offset);
    this.incompleteSaveOffset = this.#findIncompleteSave();
    return {
      ...end,
      crc: this.#crc >>> 0,
      metadata: this.#rules.metadata!,
      hardState: this.#rules.state,
      lastIndex: this.#lastIndex,
      counts: this.#counts,
      rules: this.#rules,
    };
  }

  /** Returns the offset of the entries at the end of the log whose hard state is missing, if any. */
  #findIncompleteSave(): number | undefined {
    const first = this.#firstEntryAheadOfState;
    if (!this.#rules.isAheadOfState || first === undefined) return undefined;
    if (first.segment === this.#segment.name) return first.offset;

    // A new segment is begun only after a complete save, so no crash explains this.
    const why = "entries have a term for which no state was saved, and a later segment follows";
    throw this.#violationError({ code: "WAL_SEMANTIC", why }, first.offset, first.segment);
  }

  async #readSegment(): Promise<SegmentEnd> {
    const { file, name, size } = this.#segment;
    const stream = new SegmentStream(file, name, size, this.#spares, this.#options.chunkBytesMax);
    const limit = this.#isLastSegment ? (this.#stopAt ?? size) : size;
    try {
      this.#rules.beginSegment();
      this.#counts.segments++;
      let reason: StopReason | undefined;
      do {
        reason = this.#readChunk(stream, limit);
        this.#sink.endChunk?.();
      } while (reason === undefined && (await this.#nextChunk(stream)));

      this.#counts.bytes += stream.offset;
      this.#reportProgress(stream.offset);
      return await this.#finishSegment(stream, reason ?? "end");
    } finally {
      await stream.finish();
    }
  }

  /** Lets other work run if that is due, and gets more bytes. Returns false at the file's end. */
  async #nextChunk(stream: SegmentStream): Promise<boolean> {
    this.#reportProgress(stream.offset);
    const bytesRead = this.#earlierSegmentsBytes + stream.offset;
    if (bytesRead - this.#bytesReadAtLastYield >= BYTES_BETWEEN_YIELDS) {
      this.#bytesReadAtLastYield = bytesRead;
      await this.#clock.yield();
    }
    return stream.more();
  }

  #reportProgress(offset: number): void {
    const { onProgress } = this.#options;
    if (onProgress === undefined) return;
    onProgress({
      bytesRead: this.#earlierSegmentsBytes + offset,
      bytesTotal: this.#segments.reduce((total, segment) => total + segment.size, 0),
      entries: this.#counts.entries,
    });
  }

  /**
   * The hot loop, which reads all complete frames in the stream's buffer. Returns why it cannot go
   * on in this segment, or undefined if it only needs more bytes.
   *
   * @param limit the offset at which an incomplete save begins, or else the size of the segment
   */
  #readChunk(stream: SegmentStream, limit: number): StopReason | undefined {
    const parser = this.#parser;
    const { bytes, end, size } = stream;
    const bufferOffset = stream.offset - stream.at;
    this.#bufferOffset = bufferOffset;
    this.#crcWindow.setSource(bytes);
    for (;;) {
      const { at } = stream;
      const offset = bufferOffset + at;
      if (limit < size && offset >= limit) return "incomplete-save";

      const parsed = parser.parse(bytes, at, end, size - offset);
      if (parsed === "more") return undefined;
      if (parsed !== "record") return parsed;

      // A CRC record has no data to check. `#readCrcRecord` compares its checksum.
      if (parser.type !== RecordType.crc) {
        const crc = this.#crcWindow.crc32c(this.#crc, parser.dataStart, parser.dataEnd);
        if (crc !== parser.signedCrc) return "bad-checksum";
        this.#crc = parser.signedCrc;
      }

      this.#readRecord(bytes, offset);
      stream.at = at + parser.frameBytes;
    }
  }

  /** Checks the parser's record, which begins at `offset`, and passes it to the sink. */
  #readRecord(bytes: Uint8Array, offset: number): void {
    const { type, dataStart, dataEnd } = this.#parser;
    const violation = this.#rules.checkPosition(type);
    if (violation !== undefined) throw this.#violationError(violation, offset);
    this.#counts.records++;
    if (type === RecordType.entry) this.#readEntry(bytes, dataStart, dataEnd, offset);
    else this.#readOtherRecord(type, bytes.subarray(dataStart, dataEnd), offset);
  }

  #readEntry(bytes: Uint8Array, start: number, end: number, offset: number): void {
    const fields = this.#fields;
    const whyMalformed = fields.decode(bytes, start, end);
    if (whyMalformed !== undefined) {
      throw this.#violationError({ code: "WAL_SEMANTIC", why: whyMalformed }, offset);
    }

    const wasAheadOfState = this.#rules.isAheadOfState;
    const violation = this.#rules.checkEntry();
    if (violation !== undefined) throw this.#violationError(violation, offset);
    if (!wasAheadOfState && this.#rules.isAheadOfState) {
      this.#firstEntryAheadOfState = { segment: this.#segment.name, offset };
    }

    this.#counts.entries++;
    const gap = this.#sink.entry(
      fields.type,
      fields.term,
      fields.index,
      bytes,
      fields.dataStart,
      fields.dataEnd,
      this.#segment,
      this.#bufferOffset,
    );
    if (gap !== undefined) {
      throw this.#violationError({ code: "WAL_SLICE_OUT_OF_RANGE", why: gap }, offset);
    }
  }

  /** Checks a record of any type other than an entry. Hard states and snapshots go to the sink. */
  #readOtherRecord(type: number, data: Uint8Array, offset: number): void {
    if (type === RecordType.crc) {
      this.#readCrcRecord(data, offset);
    } else if (type === RecordType.metadata) {
      const violation = this.#rules.checkMetadata(data);
      if (violation !== undefined) throw this.#violationError(violation, offset);
    } else if (type === RecordType.state) {
      const state = this.#rules.checkState(data);
      if (isViolation(state)) throw this.#violationError(state, offset);
      this.#counts.states++;
      this.#sink.state(state);
    } else {
      const snapshot = this.#rules.checkSnapshot(data);
      if (isViolation(snapshot)) throw this.#violationError(snapshot, offset);
      this.#counts.snapshots++;
      if (this.#rules.snapshotDiscardsEntries) this.#sink.dropAfter(snapshot.index);
      this.#sink.snapshot(snapshot, { segment: this.#segment.name, offset });
    }
  }

  /**
   * Checks that a segment begins with the checksum with which the previous segment has ended, or
   * with 0 if it is segment 0. If the previous segment was not read, the checksum is trusted.
   */
  #readCrcRecord(data: Uint8Array, offset: number): void {
    if (data.length > 0) {
      throw this.#violationError({ code: "WAL_SEMANTIC", why: "a CRC record with data" }, offset);
    }
    const { name, sequence, index } = this.#segment;
    const previous = this.#segments[this.#segmentPosition - 1];
    const storedCrc = this.#parser.crc;
    const expectedCrc = this.#crc >>> 0;
    const isExpectedKnown = previous !== undefined || sequence === 0;
    if (isExpectedKnown && storedCrc !== expectedCrc) {
      throw corruptionError({
        code: "WAL_CRC_MISMATCH",
        finding: `${name}, byte ${offset}: the segment continues a log with checksum ${checksumText(storedCrc)}, but ${previous?.name ?? "nothing"} ends with ${checksumText(expectedCrc)}`,
        segment: name,
        offset,
        missing: { low: (this.#rules.lastIndex ?? 0) + 1, high: index },
      });
    }
    this.#crc = this.#parser.signedCrc;
  }

  /**
   * Reads what follows the last good record of the segment, and decides whether the segment's end
   * is clean, torn or corrupt.
   */
  async #finishSegment(stream: SegmentStream, reason: StopReason): Promise<SegmentEnd> {
    const segment = this.#segment;
    const { zerosFrom, segmentBytes = SEGMENT_BYTES } = this.#options;
    // The frame must be examined first, because reading the tail
    // overwrites the stream's buffer.
    const stop = this.#examineStop(stream, reason);

    const isAtKnownEnd = zerosFrom?.segment === segment.name && zerosFrom.offset === stop.offset;
    const isTailKnown = reason === "zero" && this.#isLastSegment && isAtKnownEnd;
    const tail = isTailKnown ? CLEAN_TAIL : await readTail(stream, this.#clock);

    const damagedTail = judgeSegmentEnd({
      segment,
      nextSegment: this.#segments[this.#segmentPosition + 1],
      isFull: segment.size >= segmentBytes,
      stop,
      tail,
      rules: this.#rules,
      lastIndex: this.#lastIndex,
    });
    // `dirtyBytes` is the length of the tail without the zeros at its end.
    return { offset: stop.offset, dirtyEnd: stop.offset + tail.dirtyBytes, damagedTail };
  }

  /** Collects the facts about the frame at which the stream has stopped. */
  #examineStop({ bytes, at, offset }: SegmentStream, reason: StopReason): ReaderStop {
    const { frameBytes, crc: storedCrc } = this.#parser;
    // Padding that is not zero is left out, because a missing sector cannot cause that.
    const mayBeTorn =
      reason === "bad-length" || reason === "bad-record" || reason === "bad-checksum";
    const isTornFrame =
      mayBeTorn &&
      hasZeroSector(bytes, at + FRAME_HEADER_BYTES, at + frameBytes, offset + FRAME_HEADER_BYTES);
    return { reason, offset, frameBytes, storedCrc, isTornFrame };
  }

  /** Returns the error for a record at `offset` that breaks a rule. */
  #violationError(
    { code, why }: Violation,
    offset: number,
    segment = this.#segment.name,
  ): WalError {
    const { lastIndex } = this.#rules;
    const missing = lastIndex === undefined ? undefined : { low: lastIndex + 1, high: undefined };
    const finding = `${segment}, byte ${offset}: ${why}`;
    return corruptionError({ code, finding, segment, offset, missing });
  }
}
