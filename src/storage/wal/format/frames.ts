/**
 * Parses the frames of a segment into records (etcd's `decodeRecord`). `encoder.ts` shows the
 * layout of a frame.
 *
 * The checksum covers only the `data` of a record, and not the length field, type, tags or padding.
 * So this parser is stricter than etcd's: it accepts a frame only if etcd's encoder would have
 * written exactly these bytes. The caller checks the checksum.
 *
 * This is the hot path of a restart, which explains two things:
 *
 * - `FrameParser` keeps its last result in fields, and creates no object for a record.
 * - V8 discards optimized code when it reaches an operation that has never run. The parser first
 *   meets the end of a segment, and the next record without data, after 64 MB. So it handles both
 *   with the same operations as any other frame.
 */
import { equalBytes, isAllZero } from "../../../base/binary/bytes.ts";
import { SECTOR_BYTES } from "../../../base/limits.ts";
import { FRAME_HEADER_BYTES, paddingOf, RecordType } from "./encoder.ts";

/** What the parser has found at one offset of a segment. */
export type ParseResult =
  /** A well-formed record, which is now in the parser's fields. */
  | "record"
  /** The frame continues after the available bytes. `frameBytes` says how many bytes are needed. */
  | "more"
  /** The file ends here, or after fewer than 8 zeros. */
  | "end"
  /** The length field is zero, as it is where nothing was written. */
  | "zero"
  /** The file ends inside the length field. */
  | "partial-length"
  /** The length field exceeds the rest of the file. */
  | "oversize"
  /** The length field has the wrong number of padding bytes, a stray bit, or too small a size. */
  | "bad-length"
  /** The record's type, tags or varints are not what an encoder writes. */
  | "bad-record"
  /** The padding is not zero. */
  | "bad-padding";

const TWO_32 = 0x1_0000_0000;

/** The smallest record has only a type and a checksum, each with a tag and a value of one byte. */
const RECORD_BYTES_MIN = 4;

const ZERO_BLOCK = new Uint8Array(32 * 1024);

/** Parses one frame at a time. Its fields describe the frame that was parsed last. */
export class FrameParser {
  /** The size of the frame, including its length field and its padding. */
  frameBytes = 0;
  /** The record's `RecordType`. */
  type = 0;
  /**
   * The checksum stored in the record, as a signed integer. V8 would allocate half of the unsigned
   * values on the heap.
   */
  signedCrc = 0;
  /** The record's data is `bytes[dataStart, dataEnd)`. */
  dataStart = 0;
  dataEnd = 0;

  /** The checksum stored in the record, as an unsigned integer. */
  get crc(): number {
    return this.signedCrc >>> 0;
  }

  /**
   * Parses the frame that begins at `bytes[at]`.
   *
   * @param end the end of the available bytes
   * @param bytesLeft the number of bytes from `at` to the end of the file
   */
  parse(bytes: Uint8Array, at: number, end: number, bytesLeft: number): ParseResult {
    const headerBytes = Math.min(bytesLeft, FRAME_HEADER_BYTES);
    this.frameBytes = headerBytes;
    if (bytesLeft === 0) return "end";
    if (end - at < headerBytes) return "more";
    if (bytesLeft < FRAME_HEADER_BYTES) return isAllZero(bytes, at, end) ? "end" : "partial-length";

    // Decode the length field: seven bytes of size, and one byte that describes the padding.
    const sizeLow =
      (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0;
    const sizeHigh = bytes[at + 4]! | (bytes[at + 5]! << 8) | (bytes[at + 6]! << 16);
    const paddingByte = bytes[at + 7]!;
    if (sizeLow === 0 && sizeHigh === 0 && paddingByte === 0) return "zero";
    // The usual case avoids the product, which would turn every offset that is derived from the
    // size into a floating-point number.
    const size = sizeHigh === 0 ? sizeLow : sizeHigh * TWO_32 + sizeLow;
    // The top bit says that the frame has padding, and the lowest three bits say how many bytes.
    const padding = (paddingByte & 0x80) === 0 ? 0 : paddingByte & 0x07;
    const frameBytes = FRAME_HEADER_BYTES + size + padding;
    this.frameBytes = frameBytes;
    if (frameBytes > bytesLeft) return "oversize";

    // Even a bad length is reported only with the whole frame, which the test for a torn write
    // needs.
    if (end - at < frameBytes) return "more";
    const expectedPadding = paddingOf(size);
    const expectedPaddingByte = expectedPadding === 0 ? 0 : 0x80 | expectedPadding;
    if (paddingByte !== expectedPaddingByte || size < RECORD_BYTES_MIN) return "bad-length";

    const recordStart = at + FRAME_HEADER_BYTES;
    return this.#parseRecord(bytes, recordStart, recordStart + size, at + frameBytes);
  }

  /** Parses the record in `bytes[start, end)`, and checks the padding up to `frameEnd`. */
  #parseRecord(bytes: Uint8Array, start: number, end: number, frameEnd: number): ParseResult {
    // Field 1 (tag 0x08) is the type.
    const type = bytes[start + 1]!;
    if (bytes[start] !== 0x08 || type < RecordType.metadata || type > RecordType.snapshot) {
      return "bad-record";
    }

    // Field 2 (tag 0x10) is the checksum, a varint of at most 5 bytes. A last byte of 0 would not
    // be the shortest encoding, and a fifth byte above 15 would exceed 32 bits.
    if (bytes[start + 2] !== 0x10) return "bad-record";
    let at = start + 3;
    let crc = bytes[at++]!;
    if (crc > 0x7f) {
      crc &= 0x7f;
      for (let shift = 7; ; shift += 7) {
        if (at >= end) return "bad-record";
        const byte = bytes[at++]!;
        if (shift === 28) {
          if (byte === 0 || byte > 0x0f) return "bad-record";
          crc |= byte << 28;
          break;
        }
        crc |= (byte & 0x7f) << shift;
        if (byte < 0x80) {
          if (byte === 0) return "bad-record";
          break;
        }
      }
    }
    this.type = type;
    this.signedCrc = crc;

    // Field 3 (tag 0x1a) is the data, which must fill the rest of the record. A CRC record has no
    // data, and neither has empty metadata.
    if (at !== end) {
      if (bytes[at++] !== 0x1a) return "bad-record";
      let size = 0;
      let scale = 1;
      for (;;) {
        if (at >= end) return "bad-record";
        const byte = bytes[at++]!;
        size += (byte & 0x7f) * scale;
        if (byte < 0x80) {
          if (byte === 0 && scale > 1) return "bad-record";
          break;
        }
        scale *= 128;
      }
      if (size !== end - at) return "bad-record";
    }
    this.dataStart = at;
    this.dataEnd = end;

    for (let i = end; i < frameEnd; i++) {
      if (bytes[i] !== 0) return "bad-padding";
    }
    return "record";
  }
}

/**
 * Whether a frame has only zeros in one of the 512-byte sectors that it touches. This is etcd's
 * test for a torn write, `isTornEntry`. The file was filled with zeros, and when the power fails, a
 * disk writes each sector completely or not at all.
 *
 * @param start,end the range of the frame's record and padding, without its length field
 * @param offset the offset of `bytes[start]` in the file
 */
export function hasZeroSector(
  bytes: Uint8Array,
  start: number,
  end: number,
  offset: number,
): boolean {
  let at = start;
  let position = offset;
  while (at < end) {
    const sectorEnd = Math.min(end, at + SECTOR_BYTES - (position % SECTOR_BYTES));
    let i = at;
    while (i < sectorEnd && bytes[i] === 0) i++;
    if (i === sectorEnd) return true;
    position += sectorEnd - at;
    at = sectorEnd;
  }
  return false;
}

/** Returns the offset of the first byte in `[start, end)` that is not zero, or `end`. */
export function firstNonZero(bytes: Uint8Array, start: number, end: number): number {
  let at = start;
  // Most of the last segment is zeros. A native comparison has skipped them before V8 would have
  // compiled a loop.
  while (at < end) {
    const block = bytes.subarray(at, Math.min(at + ZERO_BLOCK.length, end));
    if (!equalBytes(block, ZERO_BLOCK.subarray(0, block.length))) break;
    at += block.length;
  }
  while (at < end && bytes[at] === 0) at++;
  return at;
}

/** Returns the end of `bytes[start, end)` without its trailing zeros. */
export function endWithoutZeros(bytes: Uint8Array, start: number, end: number): number {
  let at = end;
  while (at > start && bytes[at - 1] === 0) at--;
  return at;
}
