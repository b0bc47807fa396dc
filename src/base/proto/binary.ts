/**
 * The reader and the writer that the generated codecs (`generated/`) use instead of those of the
 * generator's library. The names of the methods are those that the generated code calls.
 *
 * These classes differ from the library's in two ways:
 *
 * - They are faster. A 64-bit field that is a `number` in memory needs no `bigint`, and all empty
 *   byte arrays are one shared array.
 * - The reader is as strict as Go's. It rejects a known field with the wrong wire type, the end of
 *   a group, field number 0, and a message that exceeds its length. Telling the two kinds of 3.5's
 *   log entries apart depends on that (`raft-request.ts`).
 *
 * Decoded bytes are views of the input.
 *
 * A 64-bit integer outside `[-(2^53-1), 2^53-1]` in a `number` field becomes the nearest end of
 * that range. No revision, index or count is that large, so the request still refers to something
 * beyond all existing data. Data from a disk is read with stricter codecs, which throw instead
 * (`fast/`, `wal.ts`, `raft.ts`).
 */
import { Arena } from "../collections/arena.ts";
import { checkBytes, EMPTY_BYTES, plainView } from "../binary/bytes.ts";
import { tagOfVarint, WireError, WireType } from "../binary/wire.ts";
import { exactBigint, exactNumber } from "../input/exact-integers.ts";
import { TXN_LEVELS_MAX } from "../limits.ts";
import { latin1FromBytes, textFromUtf8, utf8FromText } from "../binary/text.ts";
import { bigintOf, requestIdOf } from "./request-id.ts";

/**
 * The maximum nesting of messages. Each nested transaction needs two levels, and its log entry
 * needs a few more.
 */
export const DEPTH_MAX = 2 * TXN_LEVELS_MAX + 10;

/**
 * A buffer of up to this size is kept for the next writer. A larger buffer is rarely needed, and
 * would never be released.
 */
const KEPT_BYTES_MAX = 65_536;

/**
 * Free space that a writer leaves after a large value, so that the following fields and lengths do
 * not make the buffer grow again.
 */
const TAIL_BYTES = 512;

const TWO_32 = 0x1_0000_0000;

/** The highest tag that fits into 32 bits, without its wire type. No message has this field. */
const UNKNOWN_FIELD_TAG = 0xffff_fff8;

/** The buffer of the last finished writer, which the next writer takes over. */
let keptBuffer: Uint8Array | undefined;

/**
 * The memory for the results of writers. These are log entries and responses that are created at
 * about the same time.
 */
const finishedMessages = new Arena();

/**
 * Appends fields to a buffer that grows as needed. Call `finish` once, and do not use the writer
 * afterwards.
 */
export class BinaryWriter {
  #buffer: Uint8Array;
  #length = 0;
  /** The offsets at which the open nested messages begin, outermost first. */
  readonly #messageStarts: number[] = [];

  constructor() {
    this.#buffer = keptBuffer ?? new Uint8Array(1024);
    keptBuffer = undefined;
  }

  /** Returns the written bytes, which then belong to the caller. */
  finish(): Uint8Array {
    const buffer = this.#buffer;
    const size = this.#length;
    this.#buffer = EMPTY_BYTES;
    this.#length = 0;
    if (buffer.length > KEPT_BYTES_MAX) return buffer.subarray(0, size);
    keptBuffer = buffer;
    return finishedMessages.copy(buffer, 0, size);
  }

  /** Begins a nested message. One byte is reserved for its length. */
  fork(): this {
    this.#reserve(1);
    this.#length++;
    this.#messageStarts.push(this.#length);
    return this;
  }

  /**
   * Ends a nested message, and writes its length in front of it. If the length needs more than the
   * reserved byte, the message is moved.
   */
  join(): this {
    const start = this.#messageStarts.pop()!;
    const size = this.#length - start;
    if (size < 0x80) {
      this.#buffer[start - 1] = size;
      return this;
    }

    const extraBytes = extraLengthBytes(size);
    this.#reserve(extraBytes);
    this.#buffer.copyWithin(start + extraBytes, start, this.#length);
    this.#length = start - 1;
    this.uint32(size);
    this.#length = start + extraBytes + size;
    return this;
  }

  /** Makes sure that `count` more bytes fit into the buffer. */
  #reserve(count: number): void {
    const needed = this.#length + count;
    if (needed <= this.#buffer.length) return;
    const grown = new Uint8Array(Math.max(needed + TAIL_BYTES, this.#buffer.length * 2));
    grown.set(this.#buffer.subarray(0, this.#length));
    this.#buffer = grown;
  }

  uint32(value: number): this {
    this.#reserve(5);
    const buffer = this.#buffer;
    let offset = this.#length;
    let rest = value >>> 0;
    while (rest > 0x7f) {
      buffer[offset++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    buffer[offset++] = rest;
    this.#length = offset;
    return this;
  }

  int32(value: number): this {
    return value >= 0 ? this.uint32(value) : this.int64Number(value);
  }

  bool(value: boolean): this {
    return this.uint32(value ? 1 : 0);
  }

  /** Writes an integer in `[-(2^53-1), 2^53-1]`. */
  int64Number(value: number): this {
    // A program without types may pass any value. It uses `null` for a field that is not set.
    if (typeof value !== "number") {
      return this.int64Number(exactNumber(value ?? 0, "a revision, a count or a TTL"));
    }
    if (value >= 0 && value < TWO_32) return this.uint32(value);
    if (!Number.isSafeInteger(value)) {
      throw new WireError(
        "WIRE_OUT_OF_RANGE",
        `${value} is not an integer that JavaScript can represent exactly`,
      );
    }
    return this.#writeVarint(value >>> 0, Math.floor(value / TWO_32) >>> 0);
  }

  uint64Number(value: number): this {
    if (value < 0) throw new WireError("WIRE_OUT_OF_RANGE", `${value} in an unsigned field`);
    return this.int64Number(value);
  }

  /**
   * Writes a 64-bit integer. The generated code for a oneof passes a `number`, and a program
   * without types may pass any value.
   *
   * @throws TypeError if the value is not an exact integer.
   */
  int64(value: bigint | number): this {
    if (Number.isSafeInteger(value)) return this.int64Number(value as number);
    const { high, low } = requestIdOf(exactBigint(value, "an ID or a revision"));
    return this.#writeVarint(low >>> 0, high >>> 0);
  }

  uint64(value: bigint | number): this {
    return this.int64(value);
  }

  /** Writes a 64-bit integer, given as its two unsigned halves. */
  #writeVarint(low: number, high: number): this {
    this.#reserve(10);
    const buffer = this.#buffer;
    let offset = this.#length;
    let rest = low;
    let restHigh = high;
    while (restHigh > 0) {
      buffer[offset++] = (rest & 0x7f) | 0x80;
      rest = ((rest >>> 7) | (restHigh << 25)) >>> 0;
      restHigh >>>= 7;
    }
    while (rest > 0x7f) {
      buffer[offset++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    buffer[offset++] = rest;
    this.#length = offset;
    return this;
  }

  /**
   * Writes a length-delimited value. It also accepts a plain array of bytes.
   *
   * @throws TypeError for any other value from a program without types. A string, for example,
   *   would be written as zeros.
   */
  bytes(value: Uint8Array): this {
    if (typeof value === "string") {
      const beginning = JSON.stringify((value as string).slice(0, 50));
      throw new TypeError(
        `expected bytes, found a string (${beginning}): convert it with Buffer.from()`,
      );
    }
    if (!(value instanceof Uint8Array) && !isByteList(value)) checkBytes(value, "a key or a value");
    this.uint32(value.length);
    this.#reserve(value.length);
    this.#buffer.set(value, this.#length);
    this.#length += value.length;
    return this;
  }

  string(value: string): this {
    return this.bytes(utf8FromText(value));
  }
}

function isByteList(value: unknown): boolean {
  return Array.isArray(value) && value.every((item) => item === (item & 0xff));
}

/**
 * Reads the fields of a message and of its nested messages. Its methods throw a `WireError` for
 * invalid bytes.
 */
export class BinaryReader {
  readonly #bytes: Uint8Array;
  /** The offset of the next byte. The generated loops compare it with the end of their message. */
  pos = 0;
  #depth = 0;
  /** The upper half of the last varint that `#readVarint` has read. */
  #high = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /**
   * Enters a message of `size` bytes, and returns its end. If `size` is undefined, the message is
   * the rest of the input.
   */
  begin(size: number | undefined): number {
    this.#depth++;
    if (this.#depth > DEPTH_MAX) {
      throw new WireError(
        "WIRE_TOO_DEEP",
        `more than ${DEPTH_MAX} nested messages at byte ${this.pos}`,
      );
    }
    const remainingBytes = this.#bytes.length - this.pos;
    if (size === undefined) return this.#bytes.length;
    if (size > remainingBytes) {
      throw new WireError(
        "WIRE_TRUNCATED",
        `a message of ${size} bytes at byte ${this.pos}, ${remainingBytes} left`,
      );
    }
    return this.pos + size;
  }

  /** Leaves the message that ends at `end`. */
  end(end: number): void {
    this.#depth--;
    if (this.pos !== end) {
      throw new WireError(
        "WIRE_MALFORMED",
        `a field at byte ${this.pos} exceeds the end of its message at byte ${end}`,
      );
    }
  }

  /** Throws for a known field with the wrong wire type. */
  wrongWireType(tag: number): never {
    throw new WireError(
      "WIRE_MALFORMED",
      `wire type ${tag & 7} for field ${tag >>> 3} before byte ${this.pos}`,
    );
  }

  /**
   * Reads a tag. The generated code takes the tag apart with 32-bit operators, so a larger tag is
   * replaced with the tag of another unknown field.
   */
  tag(): number {
    const start = this.pos;
    const low = this.uint32();
    // Only a varint of five or more bytes can exceed 32 bits.
    if (this.pos - start < 5) return low;
    const tag = tagOfVarint(bigintOf({ high: this.#high | 0, low: low | 0 }), this.pos);
    return tag < TWO_32 ? tag : UNKNOWN_FIELD_TAG + (tag % 8);
  }

  /**
   * Reads the length of a length-delimited value. Unlike `uint32`, it keeps the upper bits, so that
   * a huge length is not mistaken for a small length.
   */
  size(): number {
    const start = this.pos;
    const low = this.uint32();
    return this.pos - start < 5 ? low : this.#high * TWO_32 + low;
  }

  uint32(): number {
    const bytes = this.#bytes;
    const first = bytes[this.pos];
    if (first !== undefined && first < 0x80) {
      this.pos++;
      return first;
    }
    return this.#readVarint() >>> 0;
  }

  int32(): number {
    return this.#readVarint() | 0;
  }

  bool(): boolean {
    const low = this.#readVarint();
    return low !== 0 || this.#high !== 0;
  }

  int64Number(): number {
    const low = this.#readVarint();
    const high = this.#high;
    return high === 0 ? low : clampToSafeInteger((high | 0) * TWO_32 + low);
  }

  uint64Number(): number {
    const low = this.#readVarint();
    return clampToSafeInteger(this.#high * TWO_32 + low);
  }

  int64(): bigint {
    return BigInt.asIntN(64, this.uint64());
  }

  uint64(): bigint {
    const low = this.#readVarint();
    return bigintOf({ high: this.#high | 0, low: low | 0 });
  }

  /** Reads a length-delimited value, and returns a view of the input. */
  bytes(): Uint8Array {
    const size = this.size();
    const start = this.pos;
    const bytes = this.#bytes;
    if (size > bytes.length - start) {
      throw new WireError(
        "WIRE_TRUNCATED",
        `a field of ${size} bytes at byte ${start}, ${bytes.length - start} left`,
      );
    }
    this.pos = start + size;
    return plainView(bytes, start, start + size);
  }

  string(): string {
    const bytes = this.bytes();
    for (const byte of bytes) {
      if (byte > 0x7f) return textFromUtf8(bytes);
    }
    // ASCII is the same in latin1 and in UTF-8.
    return latin1FromBytes(bytes);
  }

  /** Skips the value of an unknown field. */
  skip(tag: number): void {
    if (tag < 8) throw new WireError("WIRE_MALFORMED", `field number 0 before byte ${this.pos}`);
    switch (tag & 7) {
      case WireType.varint:
        this.#readVarint();
        return;
      case WireType.fixed64:
        this.#advance(8);
        return;
      case WireType.bytes:
        this.#advance(this.size());
        return;
      case WireType.fixed32:
        this.#advance(4);
        return;
      default:
        // The wire types 3 and 4 are groups. Only proto2 has groups, and no message of etcd uses
        // them.
        throw new WireError("WIRE_MALFORMED", `wire type ${tag & 7} before byte ${this.pos}`);
    }
  }

  #advance(count: number): void {
    const remainingBytes = this.#bytes.length - this.pos;
    if (count > remainingBytes) {
      throw new WireError(
        "WIRE_TRUNCATED",
        `${count} bytes expected at byte ${this.pos}, ${remainingBytes} left`,
      );
    }
    this.pos += count;
  }

  /** Reads a varint. It returns the lower 32 bits, and leaves the upper 32 bits in `#high`. */
  #readVarint(): number {
    const bytes = this.#bytes;
    let offset = this.pos;
    let low = 0;
    let high = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      const byte = bytes[offset++];
      if (byte === undefined) {
        throw new WireError("WIRE_TRUNCATED", `a varint is cut off at byte ${bytes.length}`);
      }
      const bits = byte & 0x7f;
      if (shift < 28) {
        low |= bits << shift;
      } else if (shift === 28) {
        // The fifth byte has bits of both halves.
        low |= bits << 28;
        high = bits >>> 4;
      } else {
        high |= bits << (shift - 32);
      }
      if (byte < 0x80) {
        this.pos = offset;
        this.#high = high >>> 0;
        return low >>> 0;
      }
    }
    throw new WireError("WIRE_MALFORMED", `a varint over 10 bytes at byte ${this.pos}`);
  }
}

function clampToSafeInteger(value: number): number {
  if (value > Number.MAX_SAFE_INTEGER) return Number.MAX_SAFE_INTEGER;
  return value < -Number.MAX_SAFE_INTEGER ? -Number.MAX_SAFE_INTEGER : value;
}

/** Returns how many bytes a length of at least 0x80 needs in addition to the one reserved byte. */
function extraLengthBytes(length: number): number {
  if (length < 0x4000) return 1;
  if (length < 0x20_0000) return 2;
  if (length < 0x1000_0000) return 3;
  return 4;
}
