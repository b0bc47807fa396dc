/**
 * Appends records to the last segment, syncs it, and cuts to a new segment when it is full. Every
 * write and sync of a record by a `WalWriter` is in this file.
 *
 * A record is in one of three states. It is _encoded_ when it is in the encoder's buffer, _written_
 * when the operating system has it, and _synced_ when the disk has it. Only a synced record is sure
 * to survive a power failure.
 *
 * The caller must wait for each method before it calls the next, and must stop after an error.
 */
import { describeError } from "../../../base/errors.ts";
import { SEGMENT_BYTES } from "../../../base/limits.ts";
import { DiskError } from "../../../base/platform/disk-error.ts";
import { joinPath } from "../../../base/platform/paths.ts";
import type { Entry, HardState } from "../../../base/proto/raft.ts";
import type { WalSnapshot } from "../../../base/proto/wal.ts";
import { mebibytes } from "../../../base/units.ts";
import { RecordEncoder } from "../format/encoder.ts";
import { WalError, type WalErrorCode } from "../errors.ts";
import type { LockedSegments } from "./locked-segments.ts";
import type { WalDependencies, WalOptions } from "../options.ts";
import { segmentName } from "../segment-names.ts";
import { SegmentPipeline } from "./segment-pipeline.ts";

/**
 * An fsync that takes longer is logged as a warning, as in etcd. With such delays, clusters lose
 * their leaders.
 */
const SLOW_FSYNC_MS = 1_000;

/**
 * The buffer is written when it has this many bytes. Encoding them takes about 4 ms, and the write
 * lets other work run.
 */
const BUFFER_BYTES_MAX = mebibytes(4);

/** Where the next record of a log goes. */
export interface AppendPosition {
  /** The running checksum after the last record. */
  readonly crc: number;
  /** The offset of the next record in the last segment. */
  readonly offset: number;
  /** The size of the last segment's file, which has only zeros from `offset` on. */
  readonly fileSize: number;
}

export class SegmentAppender {
  readonly #dependencies: WalDependencies;
  readonly #segments: LockedSegments;
  readonly #encoder: RecordEncoder;
  /** Prepares the file of the next segment in the background. */
  readonly #pipeline: SegmentPipeline;
  readonly #segmentBytes: number;
  readonly #slowSyncMs: number;
  readonly #onSync: WalOptions["onSync"];
  readonly #onEncoded: WalOptions["onEncoded"];

  #offset: number;
  #fileSize: number;
  #writtenBytes = 0;
  /**
   * Whether some bytes are written, but not synced. This is never true between two batches of the
   * `WriteQueue`, because a batch that writes ends with a sync.
   */
  #hasUnsyncedBytes = false;
  #isCutting = false;
  /** The time at which the encoding of the records in the buffer began. */
  #encodingStartedAt = 0;

  constructor(
    dependencies: WalDependencies,
    segments: LockedSegments,
    position: AppendPosition,
    options: WalOptions,
  ) {
    this.#dependencies = dependencies;
    this.#segments = segments;
    this.#segmentBytes = options.segmentBytes ?? SEGMENT_BYTES;
    this.#slowSyncMs = options.slowSyncMs ?? SLOW_FSYNC_MS;
    this.#onSync = options.onSync;
    this.#onEncoded = options.onEncoded;
    this.#encoder = new RecordEncoder(position.crc);
    this.#offset = position.offset;
    this.#fileSize = position.fileSize;
    this.#pipeline = new SegmentPipeline(
      dependencies.disk,
      dependencies.clock,
      segments.directory,
      this.#segmentBytes,
      options.prepareNextSegment ?? true,
    );
  }

  /** The offset at which the written records of the last segment end. */
  get offset(): number {
    return this.#offset;
  }

  /** The number of bytes that this appender has written, in all segments. */
  get writtenBytes(): number {
    return this.#writtenBytes;
  }

  get isCutting(): boolean {
    return this.#isCutting;
  }

  get hasUnwrittenRecords(): boolean {
    return this.#encoder.length > 0;
  }

  /** Whether the caller should call `write` before it encodes more records. */
  get isBufferFull(): boolean {
    return this.#encoder.length >= BUFFER_BYTES_MAX;
  }

  /** Whether the last segment is full once the records in the buffer are written. */
  get isSegmentFull(): boolean {
    const hasFreeSpace = this.#offset + this.#encoder.length < this.#segmentBytes;
    return !hasFreeSpace;
  }

  /** Starts to measure the time that the next write reports to `onEncoded`. */
  startEncodingTimer(): void {
    this.#encodingStartedAt = this.#dependencies.clock.now();
  }

  /** Encodes an entry, and returns the offset that its data will have in the last segment. */
  encodeEntry(entry: Entry): number {
    return this.#offset + this.#encoder.entry(entry);
  }

  encodeState(state: HardState): void {
    this.#encoder.state(state);
  }

  encodeSnapshot(snapshot: WalSnapshot): void {
    this.#encoder.snapshot(snapshot);
  }

  /** Writes the encoded records without a sync. */
  async write(): Promise<void> {
    const bytes = this.#encoder.view();
    this.#reportEncodingTime(this.#dependencies.clock.now());
    await this.#callDisk("WAL_WRITE_FAILED", "write", () =>
      this.#segments.last.file.write([bytes], this.#offset),
    );
    this.#hasUnsyncedBytes = true;
    this.#onWritten(bytes.length);
    this.startEncodingTimer();
  }

  /**
   * Writes the encoded records, and makes them and all earlier records durable. etcd's `sync` does
   * the same with a flush and an `fdatasync`.
   */
  async writeAndSync(): Promise<void> {
    const bytes = this.#encoder.view();
    const { file } = this.#segments.last;

    // Earlier writes that are not synced, and a file that grows, need a sync of the whole file.
    const growsFile = this.#offset + bytes.length > this.#fileSize;
    if (this.#hasUnsyncedBytes || growsFile) {
      await this.write();
      await this.#syncLastSegment();
      return;
    }

    // Usually the records replace preallocated zeros, and one call both writes and syncs them.
    // Telling that call where the zeros end allows it a faster write.
    const startedAt = this.#dependencies.clock.now();
    this.#reportEncodingTime(startedAt);
    try {
      await file.writeDurably([bytes], this.#offset, this.#fileSize);
    } catch (error) {
      throw this.#diskFailure("FSYNC_FAILED", "write and sync", error);
    }
    this.#reportSyncTime(startedAt);
    this.#onWritten(bytes.length);
  }

  /**
   * Syncs and ends the last segment, and begins the next one (etcd's `cut`). All encoded records
   * must have been written. Each step is durable before the next step begins, so a crash at any
   * point leaves a valid log.
   *
   * @param firstIndex the index of the next entry, which becomes part of the new segment's name
   * @param state the current hard state, which the new segment repeats
   */
  async cut(firstIndex: number, metadata: Uint8Array, state: HardState | undefined): Promise<void> {
    const { disk, log } = this.#dependencies;
    const { directory, last: fullSegment } = this.#segments;
    this.#isCutting = true;

    // 1. Remove any zeros after the last record, and sync the full segment. This comes first,
    //    because the reader takes a newer segment as proof that the older one is complete.
    await this.#callDisk("WAL_WRITE_FAILED", "truncate", () =>
      fullSegment.file.truncate(this.#offset),
    );
    await this.#syncLastSegment();

    // 2. Continue in the preallocated file, which still has its temporary name.
    const { file, path: temporaryPath } = await this.#pipeline.take();
    const sequence = fullSegment.sequence + 1;
    const name = segmentName(sequence, firstIndex);
    this.#segments.add({ name, sequence, index: firstIndex, file });
    this.#offset = 0;
    this.#fileSize = this.#segmentBytes;

    // 3. Write and sync the head of the segment: the running checksum, the metadata and the hard
    //    state. With them, the segment can still be read when all older segments are deleted.
    this.startEncodingTimer();
    this.#encoder.crcRecord();
    this.#encoder.metadata(metadata);
    if (state !== undefined) this.#encoder.state(state);
    await this.write();
    await this.#syncLastSegment();

    // 4. Give the file its name, and sync the directory. Otherwise a power failure could lose the
    //    name, and with it all records that are acknowledged from now on.
    const path = joinPath(directory, name);
    await this.#callDisk("WAL_WRITE_FAILED", "rename", () => disk.rename(temporaryPath, path));
    await this.#callDisk("FSYNC_FAILED", "sync of the directory", () => disk.syncFolder(directory));
    this.#isCutting = false;
    log.info("created a new WAL segment", { path });
  }

  /** Stops preparing the next segment, and removes its file. */
  closePipeline(): Promise<void> {
    return this.#pipeline.close();
  }

  /** Frees the encoder's memory. Nothing can be encoded afterwards. */
  releaseBuffer(): void {
    this.#encoder.release();
  }

  async #syncLastSegment(): Promise<void> {
    const startedAt = this.#dependencies.clock.now();
    await this.#callDisk("FSYNC_FAILED", "sync", () => this.#segments.last.file.datasync());
    this.#hasUnsyncedBytes = false;
    this.#reportSyncTime(startedAt);
  }

  /** Moves the offset past the bytes that were written, and empties the buffer. */
  #onWritten(byteCount: number): void {
    this.#writtenBytes += byteCount;
    this.#offset += byteCount;
    this.#fileSize = Math.max(this.#fileSize, this.#offset);
    this.#encoder.reset();
    this.#pipeline.logGrewTo(this.#offset);
  }

  /** Runs a call of the disk, and turns its failure into a `WalError` that names the `action`. */
  async #callDisk(code: WalErrorCode, action: string, call: () => Promise<void>): Promise<void> {
    try {
      await call();
    } catch (error) {
      throw this.#diskFailure(code, action, error);
    }
  }

  #diskFailure(code: WalErrorCode, action: string, cause: unknown): WalError {
    const { name } = this.#segments.last;
    const finding = `${action} of ${name} at byte ${this.#offset} failed (${describeError(cause)}); unacknowledged writes may be lost`;
    const isUnsupported = cause instanceof DiskError && cause.code === "DISK_UNSUPPORTED";
    const advice = isUnsupported ? "" : ": stop this member, check the disk and start again";
    return new WalError(code, finding + advice, { segment: name, offset: this.#offset }, { cause });
  }

  #reportEncodingTime(now: number): void {
    this.#onEncoded?.(now - this.#encodingStartedAt, this.#encoder.recordCount);
  }

  #reportSyncTime(startedAt: number): void {
    const tookMs = this.#dependencies.clock.now() - startedAt;
    this.#onSync?.(tookMs);
    if (tookMs <= this.#slowSyncMs) return;
    this.#dependencies.log.warn("slow fdatasync", {
      took: `${tookMs}ms`,
      "expected-duration": `${this.#slowSyncMs}ms`,
    });
  }
}
