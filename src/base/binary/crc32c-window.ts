/**
 * Checksums many short ranges that follow each other in one buffer, such as the records of a WAL.
 *
 * WebAssembly can read only its own memory, and copying a short range there costs more than its
 * checksum. So this class copies a whole window of the buffer at once, and checksums the ranges in
 * that copy.
 */
import { EMPTY_BYTES } from "./bytes.ts";
import { Crc32cBuffer, crc32cOfRange, IN_PLACE_BYTES_MAX, WASM_BYTES_MIN } from "./crc32c.ts";

/** A window of this size stays in the processor's cache. */
const WINDOW_BYTES = 64 * 1024;

export class Crc32cWindow {
  readonly #window = new Crc32cBuffer(WINDOW_BYTES);
  /** The buffer that contains the ranges. */
  #source = EMPTY_BYTES;
  /** The window holds a copy of `#source[#start, #end)`. */
  #start = 0;
  #end = 0;

  /**
   * Sets the buffer that contains the ranges. Call it again whenever the content of the buffer has
   * changed.
   */
  setSource(source: Uint8Array): void {
    this.#source = source;
    this.#start = 0;
    this.#end = 0;
  }

  /** Continues a checksum over `source[start, end)`, and returns it as a signed integer. */
  crc32c(crc: number, start: number, end: number): number {
    if (start < this.#start || end > this.#end) return this.#crc32cOutside(crc, start, end);
    return this.#window.crc32c(crc, start - this.#start, end - this.#start);
  }

  /** Releases the window's memory for reuse. The window must not be used afterwards. */
  release(): void {
    this.#window.release();
  }

  /**
   * Checksums a range that is not in the window. Usually the window then moves to the start of that
   * range.
   */
  #crc32cOutside(crc: number, start: number, end: number): number {
    const length = end - start;
    // The window stays for two kinds of ranges. A long range is copied separately anyway. A very
    // short range needs no copy, and may lie between long ranges.
    if (length > IN_PLACE_BYTES_MAX || length < WASM_BYTES_MIN) {
      return crc32cOfRange(crc, this.#source, start, end);
    }

    this.#start = start;
    this.#end = Math.min(start + WINDOW_BYTES, this.#source.length);
    this.#window.bytes.set(this.#source.subarray(this.#start, this.#end));
    return this.#window.crc32c(crc, 0, length);
  }
}
