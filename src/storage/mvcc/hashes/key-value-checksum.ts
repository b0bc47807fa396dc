/**
 * Computes CRC-32C over a series of keys and values of `db`, for `Hash` and `HashKV`.
 *
 * In a leaf page, the keys and values follow each other without a gap. So `add` only extends a
 * pending range of bytes, and `flush` checksums the whole range in one call.
 */
import { EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import { crc32cSigned, crc32cOfRange } from "../../../base/binary/crc32c.ts";
import type { KeyValueVisitor } from "../backend/bolt-interface.ts";

export class KeyValueChecksum {
  /** The checksum of everything before the pending range, as a signed 32-bit integer. */
  #crc = 0;
  /** `#pendingBytes[#pendingStart, #pendingEnd)` has been added, but is not in `#crc` yet. */
  #pendingBytes = EMPTY_BYTES;
  #pendingStart = 0;
  #pendingEnd = 0;

  /** The checksum of everything that has been added. */
  get value(): number {
    this.flush();
    return this.#crc >>> 0;
  }

  /** Adds bytes that are not in a leaf, such as the name of a bucket. */
  addBytes(bytes: Uint8Array): void {
    this.flush();
    this.#crc = crc32cSigned(this.#crc, bytes);
  }

  /** Adds a key and its value. Their bytes must not change before the next `flush`. */
  readonly add: KeyValueVisitor = (key, keyStart, keyEnd, value, valueStart, valueEnd) => {
    this.#addRange(key, keyStart, keyEnd);
    this.#addRange(value, valueStart, valueEnd);
  };

  /** Checksums the pending range. A scan calls this before it reuses the buffer of a leaf. */
  readonly flush = (): void => {
    this.#crc = crc32cOfRange(this.#crc, this.#pendingBytes, this.#pendingStart, this.#pendingEnd);
    this.#pendingBytes = EMPTY_BYTES;
    this.#pendingStart = 0;
    this.#pendingEnd = 0;
  };

  #addRange(bytes: Uint8Array, start: number, end: number): void {
    const continuesPendingRange = bytes === this.#pendingBytes && start === this.#pendingEnd;
    if (!continuesPendingRange) {
      this.flush();
      this.#pendingBytes = bytes;
      this.#pendingStart = start;
    }
    this.#pendingEnd = end;
  }
}
