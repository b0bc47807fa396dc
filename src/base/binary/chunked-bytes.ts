/**
 * Copies small byte arrays into shared chunks, because an allocation for each array would take
 * longer than the copy itself.
 */
import { kibibytes } from "../units.ts";

const CHUNK_BYTES = kibibytes(256);

export class ChunkedBytes {
  #chunk = new Uint8Array(CHUNK_BYTES);
  #usedBytes = 0;

  copy(bytes: Uint8Array): Uint8Array {
    const { length } = bytes;
    if (length > CHUNK_BYTES / 8) return bytes.slice();

    if (this.#usedBytes + length > CHUNK_BYTES) {
      this.#chunk = new Uint8Array(CHUNK_BYTES);
      this.#usedBytes = 0;
    }
    const copy = this.#chunk.subarray(this.#usedBytes, this.#usedBytes + length);
    copy.set(bytes);
    this.#usedBytes += length;
    return copy;
  }
}
