/**
 * Calculates CRC-32C (Castagnoli), the checksum of etcd's WAL and snapshot files. As with Go's
 * `crc32.Update`, each call continues the checksum of the bytes before.
 *
 * There are two implementations, and each is used for the sizes at which it is faster
 * (docs/decisions/storage.md#checksums). Lookup tables in JavaScript serve very short inputs, and
 * WebAssembly (`crc32c-wasm.ts`) serves longer inputs. If WebAssembly is not available, the tables
 * serve all sizes.
 */
import { makeWasmCrc32c, WasmCrc32cMemory, type WasmCrc32c } from "./crc32c-wasm.ts";

/** From this size on, WebAssembly is faster, although the input must be copied into its memory. */
export const WASM_BYTES_MIN = 48;

/**
 * A longer range is copied even if it already lies in WebAssembly's memory. The algorithm for
 * copies may overwrite its input, which makes it up to twice as fast.
 */
export const IN_PLACE_BYTES_MAX = 1_000;

/** Castagnoli's polynomial, with its bits reflected. */
const POLYNOMIAL = 0x82f6_3b78;
/**
 * WebAssembly uses sixteen tables. JavaScript uses only the first eight, because more tables are
 * faster only without bounds checks.
 */
const TABLE_COUNT = 16;
/**
 * The tables, one after another, with 256 entries each. Table k has the effect on the checksum of a
 * byte that is followed by k more bytes.
 */
const TABLES = makeTables();
/** The implementation for inputs of at least `WASM_BYTES_MIN` bytes. */
const crc32cOfLongInput: WasmCrc32c = testedWasm() ?? crc32cPortable;

/**
 * WebAssembly memories that a `Crc32cBuffer` has released, and that the next buffer can reuse. A
 * new memory reserves gigabytes of address space. That takes a millisecond, and tests restart
 * members all the time.
 */
const spareMemories: WasmCrc32cMemory[] = [];
const SPARE_MEMORIES_MAX = 8;
const SPARE_MEMORY_BYTES_MAX = 256 * 1024;

/**
 * Continues the checksum `crc` over `bytes`, and returns it as an unsigned 32-bit integer. A new
 * checksum begins with 0.
 */
export function crc32c(crc: number, bytes: Uint8Array): number {
  return crc32cSigned(crc, bytes) >>> 0;
}

/**
 * Like `crc32c`, but returns a signed integer. Hot loops use it, because V8 allocates a number from
 * 2^31 on in its heap. `crc` may be signed or unsigned.
 */
export function crc32cSigned(crc: number, bytes: Uint8Array): number {
  if (bytes.length < WASM_BYTES_MIN) return crc32cWithTables(crc, bytes, 0, bytes.length);
  return crc32cOfLongInput(crc, bytes) | 0;
}

/** Like `crc32cSigned`, for `bytes[start, end)`. It creates no view for a short range. */
export function crc32cOfRange(crc: number, bytes: Uint8Array, start: number, end: number): number {
  if (end - start < WASM_BYTES_MIN) return crc32cWithTables(crc, bytes, start, end);
  return crc32cSigned(crc, bytes.subarray(start, end));
}

/**
 * A buffer whose bytes can be checksummed without a copy, because it lies in a WebAssembly memory
 * if WebAssembly is available. It is for a writer that encodes many small records, and needs the
 * checksum of each.
 */
export class Crc32cBuffer {
  /**
   * The whole buffer. `grow` replaces it with a larger buffer. Views of the old buffer then stay
   * readable, but do not show later writes.
   */
  bytes: Uint8Array;
  #memory: WasmCrc32cMemory | undefined;

  /**
   * The buffer gets at least `capacity` bytes. They may still have the content of an earlier
   * buffer.
   */
  constructor(capacity: number) {
    this.#memory = takeSpareMemory(capacity) ?? makeMemory(capacity);
    this.bytes = this.#memory?.bytes ?? new Uint8Array(capacity);
  }

  /** Grows the buffer to at least `capacity` bytes, and keeps its content. */
  grow(capacity: number): void {
    if (capacity <= this.bytes.length) return;
    const memory = makeMemory(capacity);
    const grown = memory?.bytes ?? new Uint8Array(capacity);
    grown.set(this.bytes);
    this.bytes = grown;
    this.#memory = memory;
  }

  /**
   * Releases the memory, which another buffer may then reuse. No view of `bytes` may be used
   * afterwards.
   */
  release(): void {
    const memory = this.#memory;
    this.#memory = undefined;
    this.bytes = new Uint8Array(0);
    if (memory === undefined) return;

    const isWorthKeeping =
      spareMemories.length < SPARE_MEMORIES_MAX && memory.bytes.length <= SPARE_MEMORY_BYTES_MAX;
    if (isWorthKeeping) spareMemories.push(memory);
  }

  /** Continues a checksum over `bytes[start, end)`, and returns it as a signed integer. */
  crc32c(crc: number, start: number, end: number): number {
    const memory = this.#memory;
    if (memory === undefined || end - start > IN_PLACE_BYTES_MAX) {
      return crc32cOfRange(crc, this.bytes, start, end);
    }
    return memory.crc32c(crc, start, end);
  }
}

/** Like `crc32c`, for `bytes[start, end)`, but it never uses WebAssembly. */
export function crc32cPortable(
  crc: number,
  bytes: Uint8Array,
  start = 0,
  end = bytes.length,
): number {
  return crc32cWithTables(crc, bytes, start, end) >>> 0;
}

/** Continues a checksum with the lookup tables, and returns it as a signed integer. */
function crc32cWithTables(crc: number, bytes: Uint8Array, start: number, end: number): number {
  const tables = TABLES;
  let state = ~crc;
  let offset = start;
  // Process eight bytes at a time ("slicing-by-8"), and then the remaining bytes one by one.
  for (; offset + 8 <= end; offset += 8) {
    state ^=
      bytes[offset]! |
      (bytes[offset + 1]! << 8) |
      (bytes[offset + 2]! << 16) |
      (bytes[offset + 3]! << 24);
    state =
      tables[0x700 + (state & 0xff)]! ^
      tables[0x600 + ((state >>> 8) & 0xff)]! ^
      tables[0x500 + ((state >>> 16) & 0xff)]! ^
      tables[0x400 + (state >>> 24)]! ^
      tables[0x300 + bytes[offset + 4]!]! ^
      tables[0x200 + bytes[offset + 5]!]! ^
      tables[0x100 + bytes[offset + 6]!]! ^
      tables[bytes[offset + 7]!]!;
  }
  for (; offset < end; offset++) state = tables[(state ^ bytes[offset]!) & 0xff]! ^ (state >>> 8);
  return ~state;
}

function takeSpareMemory(capacity: number): WasmCrc32cMemory | undefined {
  const position = spareMemories.findIndex(({ bytes }) => bytes.length >= capacity);
  return position < 0 ? undefined : spareMemories.splice(position, 1)[0];
}

/** Returns undefined if WebAssembly cannot be used, or cannot provide the memory. */
function makeMemory(capacity: number): WasmCrc32cMemory | undefined {
  const hasWasm = crc32cOfLongInput !== crc32cPortable;
  return hasWasm ? WasmCrc32cMemory.make(TABLES, capacity) : undefined;
}

/** Returns the WebAssembly implementation, unless it is not available or fails a self-test. */
function testedWasm(): WasmCrc32c | undefined {
  const candidate = makeWasmCrc32c(TABLES);
  if (candidate === undefined) return undefined;
  return agreesWithTables(candidate) ? candidate : undefined;
}

/** Whether an implementation continues a checksum over a sample input as the tables do. */
function agreesWithTables(implementation: WasmCrc32c): boolean {
  const sample = Uint8Array.from({ length: 900 }, (_, i) => (i * 7) & 0xff);
  const chained = implementation(crc32cPortable(0, sample.subarray(0, 9)), sample.subarray(9));
  return chained >>> 0 === crc32cPortable(0, sample);
}

function makeTables(): Int32Array {
  const tables = new Int32Array(TABLE_COUNT * 256);

  // Table 0 divides each byte by the polynomial, bit by bit.
  for (let byte = 0; byte < 256; byte++) {
    let state = byte;
    for (let bit = 0; bit < 8; bit++) {
      state = (state & 1) !== 0 ? (state >>> 1) ^ POLYNOMIAL : state >>> 1;
    }
    tables[byte] = state;
  }

  // Each further table continues the entries of the table before it over one zero byte.
  for (let table = 1; table < TABLE_COUNT; table++) {
    for (let byte = 0; byte < 256; byte++) {
      const previous = tables[(table - 1) * 256 + byte]!;
      tables[table * 256 + byte] = (previous >>> 8) ^ tables[previous & 0xff]!;
    }
  }
  return tables;
}
