/**
 * Reads and writes protobuf's wire format, for the hand-written codecs of raft's messages, the WAL
 * and `db`. The generated codecs use `proto/binary.ts` instead.
 *
 * A field is a tag, `fieldNumber * 8 + wireType`, followed by a value. A varint has seven bits in
 * each byte, the lowest bits first, and every byte but the last has its high bit set.
 *
 * Terms, indexes and revisions have 64 bits on disk, but are a `number` in memory, so each is
 * checked against 2^53-1 when it is read. IDs use all 64 bits, and are a `bigint`.
 */
import { CodedError, invariant } from "../errors.ts";
import { exactBigint } from "../input/exact-integers.ts";

/**
 * Reports bytes that cannot be decoded, or a value that cannot be encoded. An offset in the message
 * counts from the start of the array that the reader was given.
 */
export class WireError extends CodedError<
  "WIRE_TRUNCATED" | "WIRE_MALFORMED" | "WIRE_OUT_OF_RANGE" | "WIRE_TOO_DEEP"
> {
  override readonly name = "WireError";
}

const TWO_32 = 0x1_0000_0000;
/**
 * Converts between a bigint and its two 32-bit halves. Arithmetic would be slower: each operator on
 * a bigint allocates, and costs more than a whole varint.
 */
const HALVES = new DataView(new ArrayBuffer(8));
/**
 * Free space that a writer leaves after a large value, so that the following fields do not cause
 * another copy of the value.
 */
const TAIL_BYTES = 256;

/** The wire types of protobuf, which are the low three bits of a tag. */
export const WireType = { varint: 0, fixed64: 1, bytes: 2, fixed32: 5 } as const;

/**
 * Appends protobuf fields to a buffer that grows as needed. After `reset`, a writer can be reused
 * for another message.
 */
export class WireWriter {
  #buffer: Uint8Array;
  #length = 0;

  constructor(capacity = 256) {
    this.#buffer = new Uint8Array(capacity);
  }

  get length(): number {
    return this.#length;
  }

  reset(): void {
    this.#length = 0;
  }

  /** Returns a view of the written bytes. The view is valid until the next write or reset. */
  view(): Uint8Array {
    return this.#buffer.subarray(0, this.#length);
  }

  /** Returns a copy of the written bytes. */
  finish(): Uint8Array {
    return this.#buffer.slice(0, this.#length);
  }

  /** Makes sure that `count` more bytes fit into the buffer. */
  #reserve(count: number): void {
    const needed = this.#length + count;
    if (needed <= this.#buffer.length) return;
    const grown = new Uint8Array(Math.max(needed + TAIL_BYTES, this.#buffer.length * 2));
    grown.set(this.view());
    this.#buffer = grown;
  }

  /** Writes a tag. The field number must be between 1 and 2^28-1. */
  tag(field: number, type: number): this {
    return this.varint(field * 8 + type);
  }

  /** Writes an unsigned integer of at most 2^53-1. */
  varint(value: number): this {
    invariant(value >= 0 && Number.isSafeInteger(value), () => `varint of ${value}`);
    this.#reserve(8);
    const buffer = this.#buffer;
    let offset = this.#length;
    let rest = value;
    // Bit operators work on 32 bits, so a larger value is divided until it fits.
    while (rest >= TWO_32) {
      buffer[offset++] = (rest % 128) | 0x80;
      rest = Math.floor(rest / 128);
    }
    let low = rest >>> 0;
    while (low > 0x7f) {
      buffer[offset++] = (low & 0x7f) | 0x80;
      low >>>= 7;
    }
    buffer[offset++] = low;
    this.#length = offset;
    return this;
  }

  /**
   * Writes a 64-bit integer. A negative integer becomes its two's complement, as in protobuf's
   * `int64`.
   */
  varint64(value: bigint): this {
    this.#reserve(10);
    const buffer = this.#buffer;
    let offset = this.#length;
    // A program without types may pass a string or a number.
    HALVES.setBigUint64(0, exactBigint(value, "an ID"));
    let high = HALVES.getUint32(0);
    let low = HALVES.getUint32(4);
    while (high !== 0) {
      buffer[offset++] = (low & 0x7f) | 0x80;
      low = ((low >>> 7) | (high << 25)) >>> 0;
      high >>>= 7;
    }
    while (low > 0x7f) {
      buffer[offset++] = (low & 0x7f) | 0x80;
      low >>>= 7;
    }
    buffer[offset++] = low;
    this.#length = offset;
    return this;
  }

  /** Writes bytes without a tag or a length. */
  raw(bytes: Uint8Array): this {
    this.#reserve(bytes.length);
    this.#buffer.set(bytes, this.#length);
    this.#length += bytes.length;
    return this;
  }

  /** Writes a varint field, even if its value is zero. */
  uintField(field: number, value: number): this {
    return this.tag(field, WireType.varint).varint(value);
  }

  /** Writes a varint field with a 64-bit integer, even if its value is zero. */
  uint64Field(field: number, value: bigint): this {
    return this.tag(field, WireType.varint).varint64(value);
  }

  boolField(field: number, value: boolean): this {
    return this.uintField(field, value ? 1 : 0);
  }

  /** Writes a length-delimited field, even if it is empty. */
  bytesField(field: number, value: Uint8Array): this {
    return this.tag(field, WireType.bytes).varint(value.length).raw(value);
  }
}

/**
 * Converts a varint to the tag that etcd reads from it. etcd takes the field number as a signed
 * 32-bit integer, and drops the higher bits.
 *
 * @param endOffset Where the varint ends, for the error message.
 * @throws WireError `WIRE_MALFORMED` if the field number is below 1.
 */
export function tagOfVarint(varint: bigint, endOffset: number): number {
  const tag = Number(BigInt.asIntN(35, varint));
  if (tag < 8) {
    throw new WireError(
      "WIRE_MALFORMED",
      `field number ${Math.floor(tag / 8)} at byte ${endOffset}`,
    );
  }
  return tag;
}

/**
 * Reads protobuf fields from `bytes[start, end)`. It never decodes bytes beyond that range, and
 * never allocates more than the size of the range. Its methods throw a `WireError` for invalid
 * bytes.
 */
export class WireReader {
  readonly #bytes: Uint8Array;
  #offset: number;
  readonly #end: number;

  constructor(bytes: Uint8Array, start = 0, end = bytes.length) {
    this.#bytes = bytes;
    this.#offset = start;
    this.#end = end;
  }

  /** Offset of the next unread byte. */
  get offset(): number {
    return this.#offset;
  }

  get done(): boolean {
    return this.#offset >= this.#end;
  }

  /** Reads a tag, which is `fieldNumber * 8 + wireType` and below 2^34. */
  tag(): number {
    const start = this.#offset;
    // etcd only writes tags of one or two bytes, and those need no bigint.
    if (this.#bytes[start]! < 0x80 || this.#bytes[start + 1]! < 0x80) {
      const tag = this.varint();
      if (tag >= 8) return tag;
      // Field number 0 is invalid. Read the tag again, so that `tagOfVarint` throws the error.
      this.#offset = start;
    }
    return tagOfVarint(this.varint64(), this.#offset);
  }

  /** Reads an unsigned integer of at most 2^53-1. */
  varint(): number {
    let value = 0;
    let scale = 1;
    for (let count = 0; count < 10; count++) {
      if (this.#offset >= this.#end) {
        throw new WireError("WIRE_TRUNCATED", `a varint is cut off at byte ${this.#offset}`);
      }
      const byte = this.#bytes[this.#offset++]!;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (value > Number.MAX_SAFE_INTEGER) {
          throw new WireError(
            "WIRE_OUT_OF_RANGE",
            `an integer over 2^53-1 ends at byte ${this.#offset}`,
          );
        }
        return value;
      }
      scale *= 128;
    }
    throw new WireError("WIRE_MALFORMED", `a varint over 10 bytes ends at byte ${this.#offset}`);
  }

  /** Reads an unsigned 64-bit integer. */
  varint64(): bigint {
    let low = 0;
    let high = 0;
    for (let count = 0; count < 10; count++) {
      if (this.#offset >= this.#end) {
        throw new WireError("WIRE_TRUNCATED", `a varint is cut off at byte ${this.#offset}`);
      }
      const byte = this.#bytes[this.#offset++]!;
      const bits = byte & 0x7f;
      // The fifth byte has the last four bits of the low half, and the first three of the high
      // half.
      if (count <= 4) low |= bits << (7 * count);
      if (count >= 4) high |= count === 4 ? bits >>> 4 : bits << (7 * count - 32);
      if (byte >= 0x80) continue;
      HALVES.setInt32(0, high);
      HALVES.setInt32(4, low);
      return HALVES.getBigUint64(0);
    }
    throw new WireError("WIRE_MALFORMED", `a varint over 10 bytes ends at byte ${this.#offset}`);
  }

  bool(): boolean {
    return this.varint64() !== 0n;
  }

  /** Reads a length-delimited value, and returns a view of the input. */
  bytes(): Uint8Array {
    const size = this.varint();
    if (size > this.#end - this.#offset) {
      throw new WireError(
        "WIRE_TRUNCATED",
        `a field of ${size} bytes at byte ${this.#offset}, ${this.#end - this.#offset} left`,
      );
    }
    const start = this.#offset;
    this.#offset += size;
    return this.#bytes.subarray(start, this.#offset);
  }

  /** Reads a length-delimited value, and returns a reader for the message in it. */
  message(): WireReader {
    return new WireReader(this.bytes());
  }

  /** Skips the value of an unknown field. */
  skip(tag: number): void {
    switch (tag % 8) {
      case WireType.varint:
        this.varint64();
        return;
      case WireType.fixed64:
        this.#advance(8);
        return;
      case WireType.bytes:
        this.bytes();
        return;
      case WireType.fixed32:
        this.#advance(4);
        return;
      default:
        throw new WireError("WIRE_MALFORMED", `wire type ${tag % 8} at byte ${this.#offset}`);
    }
  }

  #advance(count: number): void {
    if (count > this.#end - this.#offset) {
      throw new WireError(
        "WIRE_TRUNCATED",
        `${count} bytes wanted at byte ${this.#offset}, ${this.#end - this.#offset} left`,
      );
    }
    this.#offset += count;
  }
}
