/**
 * Collects a field block that does not fit into its HEADERS frame, and continues in CONTINUATION
 * frames (RFC 9113, section 4.3). No other frame may come between these frames, so a connection has
 * at most one incomplete block. A block in a single frame, which is the usual case, is decoded
 * straight from the input and never comes here.
 */
import type { HeaderMemory } from "../../base/header-memory.ts";

const NO_BYTES = new Uint8Array(0);
const BUFFER_BYTES_MIN = 1_024;

/** This much of a buffer is not counted in the shared `HeaderMemory`. */
const UNCOUNTED_BUFFER_BYTES = 65_536;

export class PartialBlock {
  readonly #blockBytesMax: number;
  readonly #memory: HeaderMemory | undefined;

  #streamId = 0;
  #endsStream = false;
  #buffer: Uint8Array = NO_BYTES;
  #size = 0;
  #frameCount = 0;

  /** @param memory limits the large buffers of all connections of a server. A client has none. */
  constructor(blockBytesMax: number, memory?: HeaderMemory) {
    this.#blockBytesMax = blockBytesMax;
    this.#memory = memory;
  }

  /** The stream of the incomplete block, or 0 if there is no such block. */
  get streamId(): number {
    return this.#streamId;
  }

  /** Whether the block's HEADERS frame had the flag END_STREAM. */
  get endsStream(): boolean {
    return this.#endsStream;
  }

  /** The number of bytes that were appended. */
  get size(): number {
    return this.#size;
  }

  /** The number of frames that were appended, including the HEADERS frame. */
  get frameCount(): number {
    return this.#frameCount;
  }

  /** Starts a block. The previous block must have been cleared. */
  begin(streamId: number, endsStream: boolean): void {
    this.#streamId = streamId;
    this.#endsStream = endsStream;
  }

  /**
   * Appends the content of one frame, the range `[start, end)` of `bytes`. If that would exceed a
   * limit, it appends nothing, and returns the text with which the connection must end.
   */
  append(bytes: Uint8Array, start: number, end: number): string | undefined {
    const size = this.#size + end - start;
    if (size > this.#blockBytesMax) return `a field block larger than ${this.#blockBytesMax} bytes`;

    if (size > this.#buffer.length) {
      const capacity = Math.min(this.#blockBytesMax, Math.max(BUFFER_BYTES_MIN, size * 2));
      const addedBytes = countedBytes(capacity) - countedBytes(this.#buffer.length);
      const isReserved = this.#memory?.reserve(addedBytes) ?? true;
      if (!isReserved) return "too many large field blocks";

      const grown = new Uint8Array(capacity);
      grown.set(this.#buffer.subarray(0, this.#size));
      this.#buffer = grown;
    }

    this.#buffer.set(bytes.subarray(start, end), this.#size);
    this.#size = size;
    this.#frameCount++;
    return undefined;
  }

  /** Returns the bytes of the block, and clears it. */
  take(): Uint8Array {
    const block = this.#buffer.subarray(0, this.#size);
    this.clear();
    return block;
  }

  /** Discards the block, and releases its share of the memory. */
  clear(): void {
    this.#memory?.release(countedBytes(this.#buffer.length));
    this.#streamId = 0;
    this.#buffer = NO_BYTES;
    this.#size = 0;
    this.#frameCount = 0;
  }
}

/** Returns how much of a buffer of this size is counted in the shared memory. */
function countedBytes(bufferBytes: number): number {
  return Math.max(0, bufferBytes - UNCOUNTED_BUFFER_BYTES);
}
