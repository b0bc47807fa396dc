/**
 * Encodes records into one reused buffer, with exactly the bytes that etcd's `encoder` writes.
 *
 * A segment is a sequence of frames, and each frame holds one record:
 *
 * ```text
 * | length field, 8 bytes | record: type, crc, data (protobuf) | zeros up to a multiple of 8 |
 * ```
 *
 * The padding aligns each length field to 8 bytes, so that the field never spans two sectors, and a
 * torn write cannot leave half of it.
 *
 * The checksum is a running CRC-32C: `crc` covers the `data` of all records of the log up to and
 * including its own. So a missing or misplaced record breaks the chain, too. Each segment begins
 * with a CRC record, which has no data and carries the checksum over from the previous segment.
 */
import { Crc32cBuffer, crc32cSigned, crc32cOfRange } from "../../../base/binary/crc32c.ts";
import { InvariantError } from "../../../base/errors.ts";
import { encodeHardState, type Entry, type HardState } from "../../../base/proto/raft.ts";
import { encodeWalSnapshot, type WalSnapshot } from "../../../base/proto/wal.ts";

/** The size of the length field with which each frame begins. */
export const FRAME_HEADER_BYTES = 8;
/** Each frame begins at a multiple of this number of bytes. */
export const FRAME_ALIGNMENT = 8;

/** The types of records, with the numbers that are stored. `state` is a hard state. */
export const RecordType = { metadata: 1, entry: 2, state: 3, crc: 4, snapshot: 5 } as const;

// The hot paths write protobuf's tags as literals. A record has 0x08 (type), 0x10 (crc) and 0x1a
// (data). An entry has 0x08 (type), 0x10 (term), 0x18 (index) and 0x22 (data).

/** The bit in the last byte of a length field that says that the frame has padding. */
const HAS_PADDING = 0x80;
const TWO_31 = 0x8000_0000;
const TWO_32 = 0x1_0000_0000;

/** An upper limit of the bytes around a record's data: length field, type, checksum and padding. */
const FRAME_OVERHEAD_MAX = 64;

/** Formats a checksum for error messages and outputs. */
export const checksumText = (crc: number): string => `0x${crc.toString(16).padStart(8, "0")}`;

/** Continues the running checksum `crc` over `bytes[start, end)`. The result is unsigned. */
export function chainCrc(crc: number, bytes: Uint8Array, start: number, end: number): number {
  return crc32cOfRange(crc, bytes, start, end) >>> 0;
}

/** Returns the number of zeros that follow a record of `size` bytes. */
export function paddingOf(size: number): number {
  return -size & (FRAME_ALIGNMENT - 1);
}

/**
 * Writes the length field for a record of `size` bytes (etcd's `encodeFrameSize`). The field is
 * little endian. Bits 0 to 55 are the size, and bits 56 to 58 the number of padding bytes. Bit 63
 * is set if there is padding, and the remaining bits are zero.
 */
export function writeLengthField(bytes: Uint8Array, at: number, size: number): void {
  const padding = paddingOf(size);
  bytes[at] = size;
  bytes[at + 1] = size >>> 8;
  bytes[at + 2] = size >>> 16;
  bytes[at + 3] = size >>> 24;
  const high = size < TWO_32 ? 0 : Math.floor(size / TWO_32);
  bytes[at + 4] = high;
  bytes[at + 5] = high >>> 8;
  bytes[at + 6] = high >>> 16;
  bytes[at + 7] = padding === 0 ? 0 : HAS_PADDING | padding;
}

/** Appends one frame to its buffer for each record, and keeps the running checksum. */
export class RecordEncoder {
  readonly #buffer: Crc32cBuffer;
  #length = 0;
  #recordCount = 0;
  /** The checksum is kept signed, because V8 allocates half of the unsigned values on the heap. */
  #crc: number;

  /**
   * @param crc the running checksum after the last record that the log already has
   * @param capacity the initial size of the buffer, which grows as needed
   */
  constructor(crc: number, capacity = 64 * 1024) {
    this.#crc = crc | 0;
    this.#buffer = new Crc32cBuffer(capacity);
  }

  /** The running checksum after the last encoded record. */
  get crc(): number {
    return this.#crc >>> 0;
  }

  /** The number of bytes that were encoded since `reset`. */
  get length(): number {
    return this.#length;
  }

  /** The number of records that were encoded since `reset`. */
  get recordCount(): number {
    return this.#recordCount;
  }

  /** Returns the bytes encoded since `reset`. The view is valid until the next record or reset. */
  view(): Uint8Array {
    return this.#buffer.bytes.subarray(0, this.#length);
  }

  /** Discards the bytes, but keeps the checksum. */
  reset(): void {
    this.#length = 0;
    this.#recordCount = 0;
  }

  /**
   * Releases the memory. Call it when everything that was encoded is written; the encoder cannot be
   * used afterwards.
   */
  release(): void {
    this.#buffer.release();
    this.#length = 0;
  }

  /** Appends the CRC record with which a segment begins (etcd's `saveCrc`). */
  crcRecord(): void {
    this.#appendRecord(RecordType.crc, undefined);
  }

  /**
   * Appends a metadata record. Empty metadata gets no data field, like a nil slice in Go. A
   * member's metadata is never empty.
   */
  metadata(metadata: Uint8Array): void {
    this.#appendRecord(RecordType.metadata, metadata.length === 0 ? undefined : metadata);
  }

  /** Appends a hard state record (etcd's `saveState`). */
  state(state: HardState): void {
    this.#appendRecord(RecordType.state, encodeHardState(state));
  }

  /** Appends a snapshot record. */
  snapshot(snapshot: WalSnapshot): void {
    this.#appendRecord(RecordType.snapshot, encodeWalSnapshot(snapshot));
  }

  /**
   * Appends an entry record (etcd's `saveEntry`), and returns the offset of the entry's data in
   * `view()`.
   *
   * This is the hot path, so it allocates nothing, and encodes the entry directly into its frame.
   * But the record's checksum precedes the entry, and is a varint of 1 to 5 bytes whose length is
   * known only afterwards. So the entry is written where it belongs after five bytes, which 15 of
   * 16 checksums have, and is moved if the checksum turns out to be shorter.
   */
  entry(entry: Entry): number {
    const { type, term, index, data } = entry;
    const dataBytes = data.length;
    // The entry's head has three tags, the type, the term and the index. The tag and the size of
    // the data follow if there is data.
    let headBytes = 4 + varintBytes(term) + varintBytes(index);
    if (dataBytes > 0) headBytes += 1 + varintBytes(dataBytes);
    const size = headBytes + dataBytes;
    const buffer = this.#reserve(size + FRAME_OVERHEAD_MAX);
    const frameStart = this.#length;

    // 1. Write the entry. Before it come the record's type with two tags (3 bytes), the checksum
    //    (5 bytes), and the tag (1 byte) and size of the record's data.
    const head = frameStart + FRAME_HEADER_BYTES + 3 + 5 + 1 + varintBytes(size);
    let headEnd = head;
    buffer[headEnd++] = 0x08;
    buffer[headEnd++] = type;
    buffer[headEnd++] = 0x10;
    headEnd = writeVarint(buffer, headEnd, term);
    buffer[headEnd++] = 0x18;
    headEnd = writeVarint(buffer, headEnd, index);
    if (dataBytes > 0) {
      buffer[headEnd++] = 0x22;
      headEnd = writeVarint(buffer, headEnd, dataBytes);
    }
    const dataEnd = headEnd + dataBytes;
    if (dataBytes > 0) buffer.set(data, headEnd);

    // 2. Continue the checksum over the entry.
    const crc = this.#buffer.crc32c(this.#crc, head, dataEnd);
    this.#crc = crc;

    // 3. Write the record's fields before the entry, and close the gap after a short checksum.
    let at = frameStart + FRAME_HEADER_BYTES;
    buffer[at++] = 0x08;
    buffer[at++] = RecordType.entry;
    buffer[at++] = 0x10;
    at = writeVarint32(buffer, at, crc);
    buffer[at++] = 0x1a;
    at = writeVarint(buffer, at, size);
    if (at !== head) buffer.copyWithin(at, head, dataEnd);
    this.#finishFrame(frameStart, at + size);
    return at + headBytes;
  }

  /** Appends a record whose data is encoded already. */
  #appendRecord(type: number, data: Uint8Array | undefined): void {
    if (data !== undefined) this.#crc = crc32cSigned(this.#crc, data);
    const buffer = this.#reserve((data?.length ?? 0) + FRAME_OVERHEAD_MAX);
    const frameStart = this.#length;
    let at = frameStart + FRAME_HEADER_BYTES;
    buffer[at++] = 0x08;
    buffer[at++] = type;
    buffer[at++] = 0x10;
    at = writeVarint32(buffer, at, this.#crc);
    if (data !== undefined) {
      buffer[at++] = 0x1a;
      at = writeVarint(buffer, at, data.length);
      buffer.set(data, at);
      at += data.length;
    }
    this.#finishFrame(frameStart, at);
  }

  /** Writes the length field and the padding of the frame whose record ends at `end`. */
  #finishFrame(frameStart: number, end: number): void {
    const { bytes } = this.#buffer;
    const size = end - frameStart - FRAME_HEADER_BYTES;
    writeLengthField(bytes, frameStart, size);
    // This always writes seven zeros, the longest padding, so that no branch depends on the size.
    // The next frame overwrites the excess.
    bytes[end] = 0;
    bytes[end + 1] = 0;
    bytes[end + 2] = 0;
    bytes[end + 3] = 0;
    bytes[end + 4] = 0;
    bytes[end + 5] = 0;
    bytes[end + 6] = 0;
    this.#length = end + paddingOf(size);
    this.#recordCount++;
  }

  /** Makes sure that the buffer has `count` free bytes, and returns the buffer. */
  #reserve(count: number): Uint8Array {
    const buffer = this.#buffer;
    const needed = this.#length + count;
    if (needed > buffer.bytes.length) buffer.grow(Math.max(needed, buffer.bytes.length * 2));
    return buffer.bytes;
  }
}

/** Returns the number of bytes that `value` takes as an unsigned varint. */
function varintBytes(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x4000) return 2;
  if (value < 0x20_0000) return 3;
  return value < 0x1000_0000 ? 4 : longVarintBytes(value);
}

/** The rare case of `varintBytes`. It is separate, so that V8 can inline `varintBytes`. */
function longVarintBytes(value: number): number {
  let bytes = 5;
  for (let rest = Math.floor(value / 0x8_0000_0000); rest > 0; rest = Math.floor(rest / 128)) {
    bytes++;
  }
  return bytes;
}

/** Writes an unsigned varint at the offset `at`, and returns the offset after it. */
function writeVarint(bytes: Uint8Array, at: number, value: number): number {
  if (value >= TWO_31) return writeLongVarint(bytes, at, value);
  let rest = value;
  while (rest > 0x7f) {
    bytes[at++] = (rest & 0x7f) | 0x80;
    rest >>>= 7;
  }
  bytes[at++] = rest;
  return at;
}

/** The case of `writeVarint` for values beyond the range of the bitwise operators. */
function writeLongVarint(bytes: Uint8Array, at: number, value: number): number {
  if (!Number.isSafeInteger(value)) throw new InvariantError(`varint of ${value}`);
  let rest = value;
  while (rest >= TWO_31) {
    bytes[at++] = (rest % 128) | 0x80;
    rest = Math.floor(rest / 128);
  }
  return writeVarint(bytes, at, rest);
}

/**
 * Writes the unsigned 32-bit integer that has the same bits as the signed `value`. Unlike
 * `writeVarint`, it needs neither a heap number nor a division for the upper half of that range.
 */
function writeVarint32(bytes: Uint8Array, at: number, value: number): number {
  let rest = value;
  while (rest >>> 7 !== 0) {
    bytes[at++] = rest | 0x80;
    rest >>>= 7;
  }
  bytes[at++] = rest;
  return at;
}
