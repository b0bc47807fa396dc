/**
 * Collects the chunks that a connection delivers, so that a decoder can take exactly as many bytes
 * as its next field has.
 *
 * Bytes that lie within one chunk are returned as a view of that chunk. Bytes that lie in several
 * chunks are copied once. Memory is only used for bytes that have arrived, so a large length field
 * alone allocates nothing.
 */
import { concatBytes } from "../../../base/binary/bytes.ts";

export class ChunkBuffer {
  /** The chunks that have unread bytes, oldest first. */
  #chunks: Uint8Array[] = [];
  /** The offset of the first unread byte in the first chunk. */
  #readOffset = 0;
  #unreadBytes = 0;

  push(chunk: Uint8Array): void {
    if (chunk.length === 0) return;
    this.#chunks.push(chunk);
    this.#unreadBytes += chunk.length;
  }

  /** Removes and returns the next `count` bytes. Returns undefined if fewer have arrived. */
  take(count: number): Uint8Array | undefined {
    if (count > this.#unreadBytes) return undefined;
    if (count === 0) return new Uint8Array(0);

    const first = this.#chunks[0]!;
    if (first.length - this.#readOffset < count) return this.#takeAcrossChunks(count);

    const view = first.subarray(this.#readOffset, this.#readOffset + count);
    this.#readOffset += count;
    this.#unreadBytes -= count;
    if (this.#readOffset === first.length) this.#dropChunks(1, 0);
    return view;
  }

  /** Removes and returns all unread bytes. */
  takeRest(): Uint8Array {
    return this.take(this.#unreadBytes)!;
  }

  /** Takes bytes that lie in several chunks, and copies them into one array. */
  #takeAcrossChunks(count: number): Uint8Array {
    const parts: Uint8Array[] = [];
    let missingBytes = count;
    let finishedChunks = 0;
    let start = this.#readOffset;
    while (missingBytes > 0) {
      const chunk = this.#chunks[finishedChunks]!;
      const end = Math.min(chunk.length, start + missingBytes);
      parts.push(chunk.subarray(start, end));
      missingBytes -= end - start;
      start = end;
      if (end === chunk.length) {
        finishedChunks++;
        start = 0;
      }
    }

    this.#unreadBytes -= count;
    this.#dropChunks(finishedChunks, start);
    return concatBytes(parts);
  }

  /** Drops the first `count` chunks. Reading continues at the offset `start` of the next chunk. */
  #dropChunks(count: number, start: number): void {
    if (count === this.#chunks.length) this.#chunks = [];
    else if (count > 0) this.#chunks.splice(0, count);
    this.#readOffset = start;
  }
}
