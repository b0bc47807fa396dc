/**
 * Reads a segment from front to back in chunks; the next chunk is read while the current one is processed.
 *
 * Each chunk has free space before it for the beginning of a frame that the previous chunk cut off. When entries keep views of the
 * chunks, every chunk is a new buffer (nearly all of it is entry data); otherwise two buffers alternate.
 *
 * Each read goes to another thread and back, which takes milliseconds on a busy host. So a reader that has the memory may let the chunks grow.
 */
import { describeError, invariant } from "../../base/errors.js";
import { mebibytes } from "../../base/units.js";
import type { Clock } from "../../base/platform/clock.js";
import type { DiskFile } from "../../base/platform/disk.js";
import { WalError } from "./errors.js";
import { firstNonZero } from "./frames.js";

/** Size of the first chunks of a segment, and by default of all. */
export const CHUNK_BYTES = mebibytes(1);
/** Size of the reads and writes with which a member starts. Checking so many bytes takes under 10 ms. */
export const START_CHUNK_BYTES = mebibytes(4);

/** Space for the part of a frame in the previous chunk; a longer part is copied together with the chunk. */
const HEADROOM_BYTES = 16 * 1024;

/** What `skipZeros` reads at once: it stays in the processor's cache. */
const ZEROS_BYTES = 256 * 1024;
/** Number of such reads before other work gets a turn: about a millisecond. */
const READS_BETWEEN_YIELDS = 16;

export class SegmentStream {
  /** Bytes `[at, end)` are available; the reader advances `at`. */
  bytes: Uint8Array = new Uint8Array(0);
  at = 0;
  end = 0;
  readonly size: number;
  readonly #file: DiskFile;
  readonly #name: string;
  readonly #chunkBytesMax: number;
  /** File offset of `bytes[0]`. */
  #base = 0;
  #keep: boolean;
  /** Views of this chunk are in use, so it is never reused. */
  #pinned: Uint8Array | undefined;
  readonly #spares: Uint8Array[];
  /** File offset of the next chunk to read. */
  #next = 0;
  #ahead: Promise<Ahead> | undefined;
  #inTail = false;

  /** @param spares buffers that are not in use. Share them between segments: V8 would free them only after dozens of segments. */
  constructor(
    file: DiskFile,
    name: string,
    size: number,
    keep: boolean,
    spares: Uint8Array[],
    chunkBytesMax = CHUNK_BYTES,
  ) {
    this.#spares = spares;
    this.#file = file;
    this.#chunkBytesMax = chunkBytesMax;
    this.#name = name;
    this.size = size;
    this.#keep = keep;
    this.#readAhead();
  }

  /** File offset of `bytes[at]`. */
  get offset(): number {
    return this.#base + this.at;
  }

  /** From the next chunk on, no views are kept, and nothing is read ahead, so that `skipZeros` can take over. */
  beginTail(): void {
    if (this.#keep) this.#pinned = this.bytes;
    this.#keep = false;
    this.#inTail = true;
  }

  /**
   * Skips zeros after the available bytes, which must be used up. A log's last segment is allocated in advance, so most of it are zeros.
   * Those that were never written are not read. The system has the others in memory: reading them in this thread takes a third of the time.
   */
  async skipZeros(clock: Clock): Promise<void> {
    if (this.#ahead !== undefined || this.#next >= this.size) return;
    const buffer = new Uint8Array(ZEROS_BYTES);
    const dataEnd = Math.min(this.size, this.#file.endOfData?.(this.#next) ?? this.size);
    for (let reads = 1; this.#next < dataEnd; reads++) {
      const part = buffer.subarray(0, Math.min(ZEROS_BYTES, this.size - this.#next));
      try {
        if (this.#file.readNow(part, this.#next) < part.length) return;
      } catch {
        return; // `more` reads the same place and reports the failure
      }
      if (firstNonZero(part, 0, part.length) < part.length) return;
      this.#next += part.length;
      if (reads % READS_BETWEEN_YIELDS === 0) await clock.yield();
    }
    this.#next = this.size;
  }

  /** Adds the next chunk to the available bytes; returns false at the end of the file. */
  async more(): Promise<boolean> {
    if (this.#inTail && this.#ahead === undefined) this.#readAhead();
    const ahead = this.#ahead;
    if (ahead === undefined) return false;
    const { chunk, count, offset, error } = await ahead;
    if (error !== undefined) {
      const finding = `${this.#name}: reading ${count} bytes at byte ${offset} failed (${describeError(error)})`;
      const detail = { finding, evidence: [], advice: "nothing was changed: check the disk and start again" };
      throw new WalError("WAL_READ_IO", detail, { segment: this.#name, offset }, { cause: error });
    }
    const rest = this.end - this.at;
    const base = offset - rest;
    const spent = this.bytes;
    if (rest <= HEADROOM_BYTES) {
      chunk.set(this.bytes.subarray(this.at, this.end), HEADROOM_BYTES - rest);
      this.bytes = chunk;
      this.at = HEADROOM_BYTES - rest;
      this.end = HEADROOM_BYTES + count;
    } else {
      // A frame longer than a chunk: doubling the buffer keeps the copying linear.
      const room = Math.max(rest + count, this.at === 0 ? Math.min(this.bytes.length * 2, this.size + rest) : 0);
      const fits = this.at === 0 && this.bytes.length >= rest + count;
      const grown = fits ? this.bytes : new Uint8Array(room);
      if (!fits) grown.set(this.bytes.subarray(this.at, this.end), 0);
      grown.set(chunk.subarray(HEADROOM_BYTES, HEADROOM_BYTES + count), rest);
      this.bytes = grown;
      this.at = 0;
      this.end = rest + count;
    }
    this.#base = base - this.at;
    if (spent !== this.bytes) this.#release(spent);
    this.#ahead = undefined;
    if (!this.#inTail) this.#readAhead();
    return true;
  }

  /** Waits for a read in progress, so that the file can be closed. `bytes` must not be used afterwards. */
  async finish(): Promise<void> {
    await this.#ahead;
    this.#ahead = undefined;
    this.#release(this.bytes);
  }

  #release(chunk: Uint8Array): void {
    if (!this.#keep && chunk !== this.#pinned && chunk.length > 0) this.#spares.push(chunk);
  }

  /** Small at first: what is read ahead of a short log is only zeros. */
  get #chunkBytes(): number {
    return this.#next < 2 * CHUNK_BYTES ? CHUNK_BYTES : this.#chunkBytesMax;
  }

  #readAhead(): void {
    const count = Math.min(this.#chunkBytes, this.size - this.#next);
    if (count <= 0) return;
    const length = HEADROOM_BYTES + (this.#next > 0 ? this.#chunkBytes : count);
    const spare = this.#spares.pop();
    const chunk = spare?.length === length ? spare : new Uint8Array(length);
    const offset = this.#next;
    this.#next += count;
    invariant(chunk.length >= HEADROOM_BYTES + count, "a chunk holds what is read into it");
    this.#ahead = this.#read(chunk, count, offset);
  }

  async #read(chunk: Uint8Array, count: number, offset: number): Promise<Ahead> {
    try {
      const read = await this.#file.read(chunk.subarray(HEADROOM_BYTES, HEADROOM_BYTES + count), offset);
      if (read === count) return { chunk, count, offset, error: undefined };
      return { chunk, count, offset, error: new Error(`only ${read} bytes could be read: the file shrank meanwhile`) };
    } catch (error) {
      return { chunk, count, offset, error };
    }
  }
}

interface Ahead {
  readonly chunk: Uint8Array;
  readonly count: number;
  /** File offset of the chunk. */
  readonly offset: number;
  readonly error: unknown;
}
