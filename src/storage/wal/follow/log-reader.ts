/**
 * Reads a write-ahead log for the tools that show its history (`tools/history/` and the explorer),
 * also while a member is writing to it. It takes no locks. It can go on with what the member
 * appends, like `tail -f`.
 *
 * The records go to callbacks, without an object for each, so that a log of millions of entries is
 * read in seconds. Three things can interrupt that fast path:
 *
 * - **A write in progress** looks like an invalid record at the end of the last segment. So such a
 *   record is read again a few times, and is reported only if a starting member would reject it.
 * - **Damage.** From the first damage on, the slower `scanWal` reads the rest of the log, because
 *   it can find the next readable record.
 * - **A purge** can delete a segment before the reader gets to it. The reader then continues with
 *   the oldest segment that is left.
 */
import { kibibytes, mebibytes } from "../../../base/units.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { Disk, DiskFile } from "../../../base/platform/disk.ts";
import { DiskError } from "../../../base/platform/disk-error.ts";
import { joinPath } from "../../../base/platform/paths.ts";
import { WalError } from "../errors.ts";
import { EntryFields } from "../format/entry-fields.ts";
import type { ReadDependencies } from "../reading/reader.ts";
import { listSegments } from "../segment-files.ts";
import { maybeOpenSegment } from "../reading/purged-segments.ts";
import { scanWal, type ScannedRecord } from "../scan.ts";
import { parseSegmentName, segmentsHolding, type SegmentName } from "../segment-names.ts";
import { SegmentReader, type RecordReceiver } from "./segment-reader.ts";

/** What `scanWal` reports in place of records that cannot be read. */
export type ScannedDamage = Extract<ScannedRecord, { kind: "damage" }>;

/** How much of the log has been read. */
export interface ReadPosition {
  readonly bytesRead: number;
  readonly bytesTotal: number;
}

/** Receives the records of a whole log, and the events between them, in order. */
export interface LogReceiver extends RecordReceiver {
  /** Called before `onSegment`, so that the receiver can read other files about the segment. */
  beforeSegment?(segment: SegmentName): Promise<void>;
  /** Called before the first record of each segment. */
  onSegment(segment: SegmentName): void;
  /**
   * Called for corruption. A torn end, which is a write that a crash has interrupted, is not
   * reported.
   */
  onDamage(damage: ScannedDamage): void;
  /**
   * Called if the server has purged segments while earlier segments were read. The entries of the
   * purged segments are missing before the next segment.
   */
  onPurged(): void;
  /** Called between chunks, so that output can be written. Returns false to end the reading. */
  onPause(progress: ReadPosition): Promise<boolean>;
  /**
   * Called when a following reader has reached the end of the log. Resolves when the reader should
   * look for more records, or with false to end the reading.
   */
  onWait(): Promise<boolean>;
}

/** A receiver that ignores everything. Extend it to receive only some of the records. */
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

  onSnapshot(_index: number, _term: number): void {
    // ignored
  }

  onMetadata(_metadata: Uint8Array): void {
    // ignored
  }

  onDamage(_damage: ScannedDamage): void {
    // ignored
  }

  onPurged(): void {
    // ignored
  }

  onPause(_progress: ReadPosition): Promise<boolean> {
    return Promise.resolve(true);
  }

  onWait(): Promise<boolean> {
    return Promise.resolve(false);
  }
}

const CHUNK_BYTES = mebibytes(2);
/** The size of a read at the end of a growing segment, where few new records are expected. */
const GROWING_CHUNK_BYTES = kibibytes(64);

/** A record that may be half written is read this many times, with pauses of this length. */
const READ_ATTEMPTS_MAX = 4;
const RETRY_PAUSE_MS = 25;

/** After damage, the receiver's `onPause` is called once for this many records. */
const RECORDS_PER_PAUSE = 4096;

/** Why the reading of a segment has stopped. */
type ReadResult =
  /** All records that the segment has at the moment have been read. */
  | "end"
  /** The next bytes are neither a valid record nor a clean end. */
  | "invalid"
  /** The segment's file has been purged. */
  | "purged"
  /** The receiver's `onPause` has returned false. */
  | "cancelled";

/** What is known about a segment when it is read. That decides how its end is checked. */
type SegmentState =
  /** A later segment exists, so this segment must end with its last record. */
  | "complete"
  /** It is the last segment, so only zeros may follow its last record. */
  | "last"
  /** It is read again for new records. The zeros after them are not checked each time. */
  | "growing";

export class LogReader {
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #directory: string;
  readonly #receiver: LogReceiver;
  /** Reads the current segment, and knows the offset in it. */
  readonly #segmentReader: SegmentReader;
  /** The reused fields in which the entries from `scanWal` are passed to the receiver. */
  readonly #entry = new EntryFields();

  #hasBegunSegment = false;
  /** For the progress: the bytes of the complete segments that were read, and of the whole log. */
  #earlierSegmentsBytes = 0;
  #bytesTotal = 0;

  constructor({ disk, clock }: ReadDependencies, directory: string, receiver: LogReceiver) {
    this.#disk = disk;
    this.#clock = clock;
    this.#directory = directory;
    this.#receiver = receiver;
    this.#segmentReader = new SegmentReader(receiver);
  }

  /**
   * Reads the log, from the beginning of the segment that has the entry `fromIndex`.
   *
   * @param follow whether to go on with what is appended later, until the receiver ends that
   * @throws WalError `WAL_NOT_FOUND`
   */
  async read({
    fromIndex = 0,
    follow = false,
  }: { fromIndex?: number; follow?: boolean } = {}): Promise<void> {
    const segments = await listSegments(this.#disk, this.#directory);
    if (segments.length === 0) {
      throw new WalError("WAL_NOT_FOUND", `there is no log in ${this.#directory}`);
    }
    let unread = segmentsHolding(segments, fromIndex);
    for (const { name } of unread) {
      const status = await this.#disk.stat(joinPath(this.#directory, name));
      this.#bytesTotal += status?.size ?? 0;
    }

    let segment = unread[0]!;
    while (unread.length > 0) {
      segment = unread[0]!;
      unread = unread.slice(1);
      const result = await this.#readFromStart(segment, unread.length === 0);
      if (result === "cancelled") return;
      if (result === "purged") unread = await this.#skipPurged(segment);
      if (result === "invalid") {
        // This reads all later segments, too.
        const lastSegment = await this.#scanAfterDamage(segment);
        if (lastSegment === undefined) return;
        segment = lastSegment;
        break;
      }
    }
    if (follow) await this.#follow(segment);
  }

  /** Reads a segment from its first record. */
  async #readFromStart(segment: SegmentName, isLast: boolean): Promise<ReadResult> {
    const result = await this.#withFile(segment, async (file) => {
      await this.#beginSegment(segment);
      return this.#readFile(file, isLast ? "last" : "complete");
    });
    if (result !== "invalid" || !isLast) return result;

    // What looks like damage can be a write in progress, and then the record is complete soon. If
    // the reader gets any further, a member is writing, and the log has no end that can be checked.
    const { offset } = this.#segmentReader;
    for (let attempt = 1; attempt < READ_ATTEMPTS_MAX; attempt++) {
      await this.#sleep(RETRY_PAUSE_MS);
      const retryResult = await this.#readAppended(segment);
      if (retryResult === "cancelled" || retryResult === "purged") return retryResult;
      if (this.#segmentReader.offset > offset) return "end";
    }
    return "invalid";
  }

  /** Moves to the beginning of a segment, keeps the running checksum, and tells the receiver. */
  async #beginSegment(segment: SegmentName): Promise<void> {
    this.#hasBegunSegment = true;
    this.#segmentReader.moveTo(0, this.#segmentReader.crc);
    await this.#receiver.beforeSegment?.(segment);
    this.#receiver.onSegment(segment);
  }

  #sleep(ms: number): Promise<void> {
    // With "process", the timer keeps the process alive during the pause.
    return new Promise((resolve) => void this.#clock.after(ms, resolve, "process"));
  }

  /**
   * Returns the segments that are left after a purged segment.
   *
   * @throws WalError `WAL_NOT_FOUND` if there are none
   */
  async #skipPurged(purged: SegmentName): Promise<SegmentName[]> {
    if (this.#hasBegunSegment) this.#receiver.onPurged();
    // The checksum with which the purged segments have ended is unknown.
    this.#segmentReader.moveTo(0, undefined);
    const segments = await listSegments(this.#disk, this.#directory);
    const remaining = segments.filter(({ sequence }) => sequence > purged.sequence);
    if (remaining.length === 0) {
      throw new WalError("WAL_NOT_FOUND", `the log in ${this.#directory} has been removed`);
    }
    return remaining;
  }

  /** Opens a segment's file for the duration of `read`, unless the segment has been purged. */
  async #withFile(
    segment: SegmentName,
    read: (file: DiskFile) => Promise<ReadResult>,
  ): Promise<ReadResult> {
    const file = await maybeOpenSegment(this.#disk, this.#directory, segment);
    if (file === undefined) return "purged";
    try {
      return await read(file);
    } catch (error) {
      // An open file outlasts its purge only on this machine, and not on a member that serves it.
      const isGone =
        error instanceof DiskError && error.code === "DISK_NOT_FOUND" && error.path === file.path;
      if (isGone) return "purged";
      throw error;
    } finally {
      await file.close();
    }
  }

  /** Reads the records that were appended to the current segment since it was last read. */
  #readAppended(segment: SegmentName): Promise<ReadResult> {
    return this.#withFile(segment, (file) => this.#readFile(file, "growing"));
  }

  /** Reads from the current offset to the end of the records that the file has. */
  async #readFile(file: DiskFile, state: SegmentState): Promise<ReadResult> {
    const reader = this.#segmentReader;
    // A server that has restarted may have truncated and replaced the last records that were read.
    // In that case, go back to where the segment is known to be synced.
    if (state === "growing" && !(await reader.isUnchanged(file))) reader.rewind();

    const chunkBytes = state === "growing" ? GROWING_CHUNK_BYTES : CHUNK_BYTES;
    for (;;) {
      const { end } = await reader.read(file, chunkBytes);
      const mayContinue = await this.#receiver.onPause(this.#progressAt(reader.offset));
      if (!mayContinue) return "cancelled";
      if (end === "more") continue;

      if (end === "invalid") return "invalid";
      // `zero` is a length field of zero. The writer removes the zeros from a segment before it
      // begins the next one, so zeros in a complete segment are suspect, and are left to `scanWal`.
      if (end === "zero" && state === "complete") return "invalid";
      if (end === "zero" && state === "last" && (await reader.hasBytesAfter(file))) {
        return "invalid";
      }
      if (state === "complete") this.#earlierSegmentsBytes += reader.offset;
      return "end";
    }
  }

  #progressAt(offset: number): ReadPosition {
    return { bytesRead: this.#earlierSegmentsBytes + offset, bytesTotal: this.#bytesTotal };
  }

  /**
   * Reads the rest of the log with `scanWal`, from the damage at the current offset on. Returns the
   * segment in which the log ends, and moves the offset to that end. Returns undefined if the
   * receiver has cancelled the reading.
   */
  async #scanAfterDamage(damagedSegment: SegmentName): Promise<SegmentName | undefined> {
    const damageOffset = this.#segmentReader.offset;
    const receiver = this.#receiver;
    const dependencies = { disk: this.#disk, clock: this.#clock };
    const options = { fromIndex: damagedSegment.index, onPurged: () => receiver.onPurged() };

    let segment = damagedSegment;
    let endOffset = damageOffset;
    let tornOffset: number | undefined;
    let recordCount = 0;
    for await (const record of scanWal(dependencies, this.#directory, options)) {
      const wasPassedOn = record.segment === damagedSegment.name && record.offset < damageOffset;
      if (wasPassedOn) continue;
      if (record.segment !== segment.name) {
        segment = parseSegmentName(record.segment)!;
        await this.#beginSegment(segment);
      }

      // A torn end is no damage to report. The next start truncates it, and appends from there on.
      const isTorn = record.kind === "damage" && record.verdict === "torn";
      if (isTorn) tornOffset ??= record.offset;
      else this.#passOn(record);
      endOffset = tornOffset ?? record.offset + record.size;

      recordCount++;
      if (recordCount % RECORDS_PER_PAUSE === 0) {
        const mayContinue = await receiver.onPause(this.#progressAt(record.offset));
        if (!mayContinue) return undefined;
      }
    }

    // If the log ends at the reader's current offset, the reader keeps its checksum. Without that
    // checksum, it would take a torn record for a complete record.
    const hasMoved = segment !== damagedSegment || endOffset !== damageOffset;
    if (hasMoved) this.#segmentReader.moveTo(endOffset, undefined);
    return segment;
  }

  /** Passes a record from `scanWal` to the receiver's method for its kind. */
  #passOn(record: ScannedRecord): void {
    const receiver = this.#receiver;
    switch (record.kind) {
      case "entry": {
        const { type, term, index, data } = record.entry;
        Object.assign(this.#entry, { type, term, index, dataStart: 0, dataEnd: data.length });
        receiver.onEntry(this.#entry, data);
        return;
      }
      case "state":
        return receiver.onCommit(record.hardState.commit);
      case "snapshot":
        return receiver.onSnapshot(record.snapshot.index, record.snapshot.term);
      case "metadata":
        return receiver.onMetadata(record.metadata);
      case "damage":
        return receiver.onDamage(record);
      case "crc":
        return;
    }
  }

  /**
   * Polls for appended records until the receiver cancels. An incomplete record is read again at
   * the next poll, and so are the last records if a restarted server has replaced them.
   */
  async #follow(lastSegment: SegmentName): Promise<void> {
    let segment = lastSegment;
    for (;;) {
      // The listing must come before the read. If it shows the next segment, the current segment is
      // complete, and the read cannot miss any of its records.
      const segments = await listSegments(this.#disk, this.#directory);
      const nextSegment = segments.find(({ sequence }) => sequence === segment.sequence + 1);
      const result = await this.#readAppended(segment);
      if (result === "cancelled") return;

      if (result === "purged") {
        const remaining = await this.#skipPurged(segment);
        segment = remaining[0]!;
        await this.#beginSegment(segment);
      } else if (nextSegment === undefined) {
        const mayContinue = await this.#receiver.onWait();
        if (!mayContinue) return;
      } else if (result === "invalid") {
        const endSegment = await this.#scanAfterDamage(segment);
        if (endSegment === undefined) return;
        segment = endSegment;
      } else {
        segment = nextSegment;
        await this.#beginSegment(segment);
      }
    }
  }
}
