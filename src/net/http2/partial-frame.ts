/**
 * Collects a frame that is split between several reads from the socket. Complete frames are read
 * straight from the input, and never come here.
 */
import { DEFAULT_FRAME_BYTES_MAX, FRAME_HEADER_BYTES, frameLengthAt } from "./frames.ts";

const NO_BYTES = new Uint8Array(0);

export class PartialFrame {
  /** Has the size of the whole frame, or of a frame header while the header is incomplete. */
  #buffer: Uint8Array = NO_BYTES;
  #filledBytes = 0;

  get isEmpty(): boolean {
    return this.#filledBytes === 0;
  }

  /** The length field of the frame header, or 0 while the header is incomplete. */
  get payloadLength(): number {
    return this.#filledBytes < FRAME_HEADER_BYTES ? 0 : frameLengthAt(this.#buffer, 0);
  }

  /** The bytes of the frame that have arrived, for error texts. */
  get receivedBytes(): Uint8Array {
    return this.#buffer.subarray(0, this.#filledBytes);
  }

  /**
   * Starts a frame with the input from `at` on, which must be shorter than the frame. If the input
   * has a whole frame header, the caller must have checked its length.
   */
  begin(bytes: Uint8Array, at: number): void {
    const count = bytes.length - at;
    const payloadLength = count < FRAME_HEADER_BYTES ? 0 : frameLengthAt(bytes, at);
    this.#buffer = new Uint8Array(FRAME_HEADER_BYTES + payloadLength);
    this.#buffer.set(bytes.subarray(at));
    this.#filledBytes = count;
  }

  /**
   * Appends the input from `at` on, up to the end of the frame. Returns the offset of the first
   * byte that it has not used. If the frame turns out to be too large, only its header is appended,
   * so the caller must check `payloadLength` before `maybeTake`.
   */
  append(bytes: Uint8Array, at: number): number {
    if (this.#filledBytes >= FRAME_HEADER_BYTES) return this.#fillBuffer(bytes, at);

    // Complete the header first, because it has the size of the frame.
    const afterHeader = this.#fillBuffer(bytes, at);
    const { payloadLength } = this;
    if (payloadLength === 0 || payloadLength > DEFAULT_FRAME_BYTES_MAX) return afterHeader;

    const frame = new Uint8Array(FRAME_HEADER_BYTES + payloadLength);
    frame.set(this.#buffer);
    this.#buffer = frame;
    return this.#fillBuffer(bytes, afterHeader);
  }

  /** Removes and returns the frame if it is complete. */
  maybeTake(): Uint8Array | undefined {
    if (this.#filledBytes < this.#buffer.length) return undefined;
    const frame = this.#buffer;
    this.clear();
    return frame;
  }

  clear(): void {
    this.#buffer = NO_BYTES;
    this.#filledBytes = 0;
  }

  /** Copies input until the buffer is full or the input ends. Returns the next offset. */
  #fillBuffer(bytes: Uint8Array, at: number): number {
    const end = Math.min(bytes.length, at + this.#buffer.length - this.#filledBytes);
    this.#buffer.set(bytes.subarray(at, end), this.#filledBytes);
    this.#filledBytes += end - at;
    return end;
  }
}
