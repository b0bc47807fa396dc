/**
 * Encodes and decodes `mvccpb.KeyValue`, for every revision that is written or read.
 *
 * A property test compares this codec with the generated codec. They differ in two ways. This codec
 * calculates the size first, so that one exact allocation is enough. And it throws for a stored
 * revision or version above 2^53-1, which the generated codec would clamp.
 *
 * Fields are written in the order of their numbers, and zero fields are left out. Decoded bytes are
 * views of the input.
 */
import { EMPTY_BYTES } from "../../binary/bytes.ts";
import { WireError, WireReader } from "../../binary/wire.ts";
import type { KeyValue } from "../generated/mvccpb/kv.ts";
import {
  bytesFieldSize,
  varint64Size,
  varintSize,
  writeBytesField,
  writeVarint,
  writeVarint64,
} from "./varint.ts";

const TAG_KEY = 0x0a;
const TAG_CREATE_REVISION = 0x10;
const TAG_MOD_REVISION = 0x18;
const TAG_VERSION = 0x20;
const TAG_VALUE = 0x2a;
const TAG_LEASE = 0x30;
/** The lowest tag of field 7, which is the first field that `KeyValue` does not have. */
const UNKNOWN_TAG_MIN = 0x38;

/** Returns the number of bytes that `encodeKeyValueInto` writes. */
export function keyValueSize(kv: KeyValue): number {
  return (
    bytesFieldSize(kv.key.length) +
    integerFieldSize(kv.createRevision) +
    integerFieldSize(kv.modRevision) +
    integerFieldSize(kv.version) +
    bytesFieldSize(kv.value.length) +
    (kv.lease === 0n ? 0 : 1 + varint64Size(kv.lease))
  );
}

export function encodeKeyValue(kv: KeyValue): Uint8Array {
  const bytes = new Uint8Array(keyValueSize(kv));
  encodeKeyValueInto(bytes, 0, kv);
  return bytes;
}

/**
 * Writes a key-value at the offset `start`, where `keyValueSize` bytes must be free. Returns the
 * offset after it.
 */
export function encodeKeyValueInto(bytes: Uint8Array, start: number, kv: KeyValue): number {
  let offset = writeBytesField(bytes, start, TAG_KEY, kv.key);
  offset = writeIntegerField(bytes, offset, TAG_CREATE_REVISION, kv.createRevision);
  offset = writeIntegerField(bytes, offset, TAG_MOD_REVISION, kv.modRevision);
  offset = writeIntegerField(bytes, offset, TAG_VERSION, kv.version);
  offset = writeBytesField(bytes, offset, TAG_VALUE, kv.value);
  if (kv.lease !== 0n) {
    bytes[offset++] = TAG_LEASE;
    offset = writeVarint64(bytes, offset, kv.lease);
  }
  return offset;
}

/** The two steps of encoding, for callers that allocate the buffer themselves. */
export const KEY_VALUE_CODEC = { size: keyValueSize, write: encodeKeyValueInto } as const;

/**
 * Decodes a key-value.
 *
 * @throws WireError for invalid bytes. Its code is `WIRE_OUT_OF_RANGE` for a revision or a version
 *   above 2^53-1.
 */
export function decodeKeyValue(bytes: Uint8Array): KeyValue {
  const reader = new WireReader(bytes);
  let key = EMPTY_BYTES;
  let createRevision = 0;
  let modRevision = 0;
  let version = 0;
  let value = EMPTY_BYTES;
  let lease = 0n;
  while (!reader.done) {
    const tag = reader.tag();
    switch (tag) {
      case TAG_KEY:
        key = reader.bytes();
        break;
      case TAG_CREATE_REVISION:
        createRevision = reader.varint();
        break;
      case TAG_MOD_REVISION:
        modRevision = reader.varint();
        break;
      case TAG_VERSION:
        version = reader.varint();
        break;
      case TAG_VALUE:
        value = reader.bytes();
        break;
      case TAG_LEASE:
        lease = BigInt.asIntN(64, reader.varint64());
        break;
      default:
        if (tag < UNKNOWN_TAG_MIN) {
          throw new WireError(
            "WIRE_MALFORMED",
            `wire type ${tag & 7} for field ${tag >>> 3} of a key-value pair`,
          );
        }
        reader.skip(tag);
    }
  }
  return { key, createRevision, modRevision, version, value, lease };
}

function integerFieldSize(value: number): number {
  return value === 0 ? 0 : 1 + varintSize(value);
}

/** Writes a revision or a version, unless it is zero. Returns the offset after it. */
function writeIntegerField(bytes: Uint8Array, start: number, tag: number, value: number): number {
  if (value === 0) return start;
  const isInRange = value > 0 && value <= Number.MAX_SAFE_INTEGER;
  if (!isInRange) {
    throw new WireError(
      "WIRE_OUT_OF_RANGE",
      `${value} as a revision or version of a key-value pair`,
    );
  }
  bytes[start] = tag;
  return writeVarint(bytes, start + 1, value);
}
