/**
 * Reads a WAL segment from front to back in chunks. The next chunk is read while the caller
 * processes the current chunk.
 *
 * The buffers are reused, so a caller that keeps bytes must copy them. A chunk is read into the end
 * of its buffer. The free space before the chunk, its _headroom_, takes the beginning of a frame
 * that the previous chunk has cut off. So the caller sees each frame in one piece.
 *
 * Each read goes to another thread and back, which takes milliseconds on a busy host. So a caller
 * that has the memory may let the chunks grow.
 */
import { EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import { describeError } from "../../../base/errors.ts";
import { kibibytes, mebibytes } from "../../../base/units.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { DiskFile } from "../../../base/platform/disk.ts";
import { WalError } from "../errors.ts";
import { firstNonZero } from "../format/frames.ts";
import type { SpareBuffers } from "./spare-buffers.ts";

/** The size of the first chunks of a segment, and by default of all chunks. */
const CHUNK_BYTES = mebibytes(1);
/** The size of the reads and writes of a member that starts. Checking them takes under 10 ms. */
export const START_CHUNK_BYTES = mebibytes(4);

/**
 * The least headroom before a chunk. A longer frame makes a buffer grow, and later chunks in that
 * buffer have more headroom.
 */
const HEADROOM_BYTES_MIN = kibibytes(128);

/** `skipZeros` reads this many bytes at once, which stay in the processor's cache. */
const ZEROS_BYTES = kibibytes(256);
/** `skipZeros` lets other work run after this many reads, which take about a millisecond. */
const READS_BETWEEN_YIELDS = 16;

/** The result of one read. Its bytes are the last `count` bytes of `buffer`. */
interface Chunk {
  readonly buffer: Uint8Array;
  readonly count: number;
  /** The offset of the chunk in the file. */
  readonly offset: number;
  /** Why the read has failed. Undefined if it has succeeded. */
  readonly error: unknown;
}

export class SegmentStream {
  /**
   * The _available bytes_ are `bytes[at, end)`. They are valid until the next call of `more`. The
   * caller advances `at` past the bytes that it has consumed.
   */
  bytes: Uint8Array = EMPTY_BYTES;
  at = 0;
  end = 0;
  /** The size of the segment. */
  readonly size: number;

  readonly #file: DiskFile;
  readonly #name: string;
  readonly #chunkBytesMax: number;
  readonly #spares: SpareBuffers;
  /** The offset in the file that corresponds to `bytes[0]`. */
  #bufferOffset = 0;
  /** The offset in the file of the first byte for which no read has begun. */
  #nextReadOffset = 0;
  /** The chunk that is being read ahead, if there is one. */
  #nextChunk: Promise<Chunk> | undefined;
  #isReadAheadStopped = false;

  constructor(
    file: DiskFile,
    name: string,
    size: number,
    spares: SpareBuffers,
    chunkBytesMax = CHUNK_BYTES,
  ) {
    this.#spares = spares;
    this.#file = file;
    this.#chunkBytesMax = chunkBytesMax;
    this.#name = name;
    this.size = size;
    this.#readAhead();
  }

  /** The offset in the file of the first available byte. */
  get offset(): number {
    return this.#bufferOffset + this.at;
  }

  /** Stops reading ahead from the next chunk on, so that `skipZeros` can take over. */
  stopReadAhead(): void {
    this.#isReadAheadStopped = true;
  }

  /**
   * Skips whole blocks of zeros after the available bytes, which the caller must have consumed. It
   * does nothing while a chunk is being read ahead.
   *
   * The last segment of a log is preallocated, so it is mostly zeros. Zeros that were never written
   * are not read at all. The operating system has the written zeros in memory, so they are read
   * synchronously, which takes a third of the time of reads through another thread.
   */
  async skipZeros(clock: Clock): Promise<void> {
    if (this.#nextChunk !== undefined || this.#nextReadOffset >= this.size) return;
    const buffer = new Uint8Array(ZEROS_BYTES);
    const dataEnd = Math.min(this.size, this.#file.endOfData?.(this.#nextReadOffset) ?? this.size);
    for (let reads = 1; this.#nextReadOffset < dataEnd; reads++) {
      const part = buffer.subarray(0, Math.min(ZEROS_BYTES, this.size - this.#nextReadOffset));
      try {
        if (this.#file.readNow(part, this.#nextReadOffset) < part.length) return;
      } catch {
        // `more` will read the same bytes, and report the failure.
        return;
      }
      if (firstNonZero(part, 0, part.length) < part.length) return;
      this.#nextReadOffset += part.length;
      if (reads % READS_BETWEEN_YIELDS === 0) await clock.yield();
    }
    this.#nextReadOffset = this.size;
  }

  /**
   * Adds the next chunk to the available bytes. Returns false at the end of the file.
   *
   * @throws WalError `WAL_READ_IO`
   */
  async more(): Promise<boolean> {
    if (this.#isReadAheadStopped && this.#nextChunk === undefined) this.#readAhead();
    if (this.#nextChunk === undefined) return false;
    const chunk = await this.#nextChunk;
    if (chunk.error !== undefined) throw this.#readError(chunk);

    const restBytes = this.end - this.at;
    const headroomBytes = chunk.buffer.length - chunk.count;
    if (restBytes <= headroomBytes) this.#moveRestBefore(chunk);
    else this.#copyAfterRest(chunk);
    this.#bufferOffset = chunk.offset - restBytes - this.at;

    this.#nextChunk = undefined;
    if (!this.#isReadAheadStopped) this.#readAhead();
    return true;
  }

  /**
   * Waits for a read in progress, so that the file can be closed, and gives back the buffers.
   * `bytes` must not be used afterwards.
   */
  async finish(): Promise<void> {
    const unusedChunk = await this.#nextChunk;
    this.#nextChunk = undefined;
    if (unusedChunk !== undefined) this.#spares.release(unusedChunk.buffer);
    this.#useBuffer(EMPTY_BYTES, 0, 0);
  }

  /** Copies the unconsumed bytes into the chunk's headroom, and continues in the chunk's buffer. */
  #moveRestBefore({ buffer, count }: Chunk): void {
    const rest = this.bytes.subarray(this.at, this.end);
    const start = buffer.length - count - rest.length;
    buffer.set(rest, start);
    this.#useBuffer(buffer, start, buffer.length);
  }

  /**
   * Appends the chunk to the unconsumed bytes, which are too many for its headroom. A frame can be
   * longer than many chunks, so the buffer doubles when it is full. That keeps the copying linear.
   */
  #copyAfterRest({ buffer, count, offset }: Chunk): void {
    if (this.end + count > this.bytes.length) {
      const rest = this.bytes.subarray(this.at, this.end);
      const bytesToEndOfFile = rest.length + this.size - offset;
      const grown = new Uint8Array(Math.min(2 * rest.length + count, bytesToEndOfFile));
      grown.set(rest);
      this.#useBuffer(grown, 0, rest.length);
    }
    this.bytes.set(buffer.subarray(buffer.length - count), this.end);
    this.end += count;
    this.#spares.release(buffer);
  }

  #useBuffer(buffer: Uint8Array, at: number, end: number): void {
    this.#spares.release(this.bytes);
    this.bytes = buffer;
    this.at = at;
    this.end = end;
  }

  /** The size of the next read. It starts small, because most of a short log's file is zeros. */
  get #chunkBytes(): number {
    return this.#nextReadOffset < 2 * CHUNK_BYTES ? CHUNK_BYTES : this.#chunkBytesMax;
  }

  #readAhead(): void {
    const count = Math.min(this.#chunkBytes, this.size - this.#nextReadOffset);
    if (count <= 0) return;
    // A chunk that is the whole file follows no other chunk, and so needs no headroom.
    const isWholeFile = count === this.size;
    const buffer = this.#spares.take(isWholeFile ? count : HEADROOM_BYTES_MIN + count);
    this.#nextChunk = this.#read(buffer, count, this.#nextReadOffset);
    this.#nextReadOffset += count;
  }

  /** Reads a chunk. It never rejects, because a failure counts only if the caller gets that far. */
  async #read(buffer: Uint8Array, count: number, offset: number): Promise<Chunk> {
    try {
      const readBytes = await this.#file.read(buffer.subarray(buffer.length - count), offset);
      if (readBytes === count) return { buffer, count, offset, error: undefined };
      const error = new Error(`only ${readBytes} bytes could be read: the file shrank meanwhile`);
      return { buffer, count, offset, error };
    } catch (error) {
      return { buffer, count, offset, error };
    }
  }

  #readError({ count, offset, error }: Chunk): WalError {
    const finding = `${this.#name}: reading ${count} bytes at byte ${offset} failed (${describeError(error)})`;
    const detail = {
      finding,
      evidence: [],
      advice: "nothing was changed: check the disk and start again",
    };
    return new WalError("WAL_READ_IO", detail, { segment: this.#name, offset }, { cause: error });
  }
}
