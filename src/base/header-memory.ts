/**
 * The memory budget for large HTTP request headers, which all connections of a server share. It
 * keeps many clients with much metadata from using up all memory. Small headers are not counted.
 */

/** The budget of a server that is not given another budget: 32 MiB. */
const BYTES_MAX_DEFAULT = 33_554_432;

export class HeaderMemory {
  #freeBytes: number;

  constructor(bytesMax = BYTES_MAX_DEFAULT) {
    this.#freeBytes = bytesMax;
  }

  /** The bytes that are left. This is negative if `reserveAnyway` has exceeded the budget. */
  get freeBytes(): number {
    return this.#freeBytes;
  }

  /** Reserves bytes. If too few bytes are left, it reserves nothing and returns false. */
  reserve(bytes: number): boolean {
    if (bytes > 0 && bytes > this.#freeBytes) return false;
    this.#freeBytes -= bytes;
    return true;
  }

  /** Reserves bytes, even if that exceeds the budget. */
  reserveAnyway(bytes: number): void {
    this.#freeBytes -= bytes;
  }

  release(bytes: number): void {
    this.#freeBytes += bytes;
  }
}
