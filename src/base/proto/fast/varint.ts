/**
 * Protobuf's variable-length integers (varints), for the fast codecs. A varint has seven bits in
 * each byte, the lowest bits first, and every byte but the last has its high bit set.
 *
 * The writers produce the shortest form, and return the offset after the written bytes. The caller
 * must have made enough space. The validating readers accept only the shortest form. For any other
 * form, or for a varint that is longer than they support, they return undefined or a size of 0.
 */

import { bigintOf, requestIdOf, type RequestId } from "../request-id.ts";

const TWO_32 = 0x1_0000_0000;
/**
 * The largest _short_ varint, which has two bytes. Longer fields are so rare that the generated
 * codec can read them.
 */
const SHORT_VARINT_MAX = 0x3fff;

/** Returns the encoded size of an integer in `[0, 2^53)`. */
export function varintSize(value: number): number {
  if (value < 0x80) return 1;
  if (value <= SHORT_VARINT_MAX) return 2;
  if (value < 0x20_0000) return 3;
  let size = 4;
  for (let rest = Math.floor(value / 0x20_0000); rest > 0x7f; rest = Math.floor(rest / 128)) size++;
  return size;
}

/** Returns the encoded size of a 64-bit integer. A negative integer counts as its two's complement. */
export function varint64Size(value: bigint): number {
  return requestIdSize(requestIdOf(value));
}

/** Like `varint64Size`, for an integer that is given as two halves. */
export function requestIdSize(value: RequestId): number {
  const high = value.high >>> 0;
  if (high === 0) return varintSize(value.low >>> 0);
  // Five bytes hold 35 bits, which are the low half and three bits of the high half.
  if (high < 0x8) return 5;
  if (high < 0x400) return 6;
  if (high < 0x2_0000) return 7;
  if (high < 0x100_0000) return 8;
  if (high < 0x8000_0000) return 9;
  return 10;
}

/** Writes an integer in `[0, 2^53)`. */
export function writeVarint(bytes: Uint8Array, start: number, value: number): number {
  let offset = start;
  let rest = value;
  // Bit operators work on 32 bits, so a larger value is divided until it fits.
  while (rest >= TWO_32) {
    bytes[offset++] = (rest % 128) | 0x80;
    rest = Math.floor(rest / 128);
  }
  let low = rest >>> 0;
  while (low > 0x7f) {
    bytes[offset++] = (low & 0x7f) | 0x80;
    low >>>= 7;
  }
  bytes[offset++] = low;
  return offset;
}

/** Writes a 64-bit integer. */
export function writeVarint64(bytes: Uint8Array, start: number, value: bigint): number {
  return writeRequestId(bytes, start, requestIdOf(value));
}

/**
 * Like `writeVarint64`, for an integer that is given as two halves. One shift of a bigint would
 * cost more than writing all bytes.
 */
export function writeRequestId(bytes: Uint8Array, start: number, value: RequestId): number {
  let low = value.low >>> 0;
  let high = value.high >>> 0;
  let offset = start;
  while (high !== 0) {
    bytes[offset++] = (low & 0x7f) | 0x80;
    low = ((low >>> 7) | (high << 25)) >>> 0;
    high >>>= 7;
  }
  return writeVarint(bytes, offset, low);
}

/**
 * Returns the size of a length-delimited field whose tag has one byte. An empty field is not
 * written, so its size is 0.
 */
export function bytesFieldSize(length: number): number {
  return length === 0 ? 0 : 1 + varintSize(length) + length;
}

/** Writes a length-delimited field whose tag has one byte, unless the value is empty. */
export function writeBytesField(
  bytes: Uint8Array,
  start: number,
  tag: number,
  value: Uint8Array,
): number {
  if (value.length === 0) return start;
  bytes[start] = tag;
  const offset = writeVarint(bytes, start + 1, value.length);
  bytes.set(value, offset);
  return offset + value.length;
}

/**
 * Returns the size of the varint at `offset` if it has one or two bytes and is in the shortest
 * form. Otherwise returns 0.
 */
export function shortVarintSize(bytes: Uint8Array, offset: number): number {
  if (offset >= bytes.length) return 0;
  if (bytes[offset]! < 0x80) return 1;
  const second = bytes[offset + 1];
  return second !== undefined && second > 0 && second < 0x80 ? 2 : 0;
}

/** Decodes a short varint. The result is meaningful only if `shortVarintSize` is not 0. */
export function shortVarint(bytes: Uint8Array, offset: number): number {
  const first = bytes[offset]!;
  return first < 0x80 ? first : (first & 0x7f) | (bytes[offset + 1]! << 7);
}

/**
 * Returns the offset after the varint that begins at `offset`. If the varint is cut off at `end`,
 * the result is greater than `end`.
 */
export function varintEnd(bytes: Uint8Array, offset: number, end: number): number {
  let last = offset;
  while (last < end && bytes[last]! >= 0x80) last++;
  return last + 1;
}

/**
 * Decodes the unsigned 64-bit integer that fills exactly `bytes[start, end)`. Returns undefined if
 * the varint has another length, or is not in the shortest form.
 */
export function readWholeVarint64(
  bytes: Uint8Array,
  start: number,
  end: number,
): bigint | undefined {
  const halves = readWholeRequestId(bytes, start, end);
  return halves === undefined ? undefined : bigintOf(halves);
}

/** Like `readWholeVarint64`, but it returns two halves. */
export function readWholeRequestId(
  bytes: Uint8Array,
  start: number,
  end: number,
): RequestId | undefined {
  const size = end - start;
  if (size < 1 || size > 10 || end > bytes.length) return undefined;
  const lastByte = bytes[end - 1]!;
  if (lastByte >= 0x80) return undefined;
  const isShortestForm = size === 1 || lastByte !== 0;
  const exceeds64Bits = size === 10 && lastByte > 1;
  if (!isShortestForm || exceeds64Bits) return undefined;
  let low = 0;
  let high = 0;
  for (let i = 0; i < size; i++) {
    const byte = bytes[start + i]!;
    if (byte < 0x80 && i < size - 1) return undefined;
    const bits = byte & 0x7f;
    if (i < 4) {
      low |= bits << (7 * i);
    } else if (i === 4) {
      // The fifth byte has bits of both halves.
      low |= bits << 28;
      high = bits >>> 4;
    } else {
      high |= bits << (7 * i - 32);
    }
  }
  return { high, low };
}

/**
 * Decodes the varint at `offset` without any check. Use it only for bytes that this program has
 * written.
 */
export function varintAt(bytes: Uint8Array, offset: number): number {
  let value = 0;
  for (let i = offset, scale = 1; ; i++, scale *= 128) {
    value += (bytes[i]! & 0x7f) * scale;
    if (bytes[i]! < 0x80) return value;
  }
}
