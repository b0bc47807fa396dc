/**
 * Reads all fields of a stored `mvccpb.KeyValue` except its value, usually without allocating
 * anything. At its start, a member reads millions of key-values to build its key index. An object
 * with views for each would create too much garbage.
 *
 * Invariant: the result equals that of `decodeKeyValue` for the same bytes. That function is also
 * the fallback for a key-value with a lease, and for a form that is not canonical.
 */
import { EMPTY_BYTES } from "../../binary/bytes.ts";
import { decodeKeyValue } from "./key-value.ts";
import { shortVarint, shortVarintSize, varintEnd } from "./varint.ts";

const TAG_KEY = 0x0a;
const TAG_CREATE_REVISION = 0x10;
const TAG_MOD_REVISION = 0x18;
const TAG_VERSION = 0x20;
const TAG_VALUE = 0x2a;

/** From this value on, a `number` cannot tell neighbouring integers apart. */
const UNSAFE_INTEGER = 2 ** 53;
/** A varint of this length has 56 bits, which is enough for every safe integer. */
const VARINT_BYTES_MAX = 8;

/**
 * The fields of the key-value that was read last. One object serves a whole scan, because `read`
 * overwrites the previous result.
 */
export class StoredKeyValue {
  /** The key is `bytes[keyStart, keyEnd)`. */
  bytes = EMPTY_BYTES;
  keyStart = 0;
  keyEnd = 0;
  createRevision = 0;
  modRevision = 0;
  version = 0;
  lease = 0n;

  /**
   * Reads the key-value `bytes[start, end)`.
   *
   * @throws WireError as `decodeKeyValue` does.
   */
  read(bytes: Uint8Array, start = 0, end = bytes.length): void {
    if (this.#readCanonical(bytes, start, end)) return;

    const { key, createRevision, modRevision, version, lease } = decodeKeyValue(
      bytes.subarray(start, end),
    );
    this.bytes = key;
    this.keyStart = 0;
    this.keyEnd = key.length;
    this.createRevision = createRevision;
    this.modRevision = modRevision;
    this.version = version;
    this.lease = lease;
  }

  /**
   * Reads a key-value that has a key, both revisions, a version and perhaps a value, in this order.
   * Returns false for any other key-value.
   */
  #readCanonical(bytes: Uint8Array, start: number, end: number): boolean {
    if (start >= end || bytes[start] !== TAG_KEY) return false;
    const keyLengthBytes = shortVarintSize(bytes, start + 1);
    if (keyLengthBytes === 0) return false;
    const keyStart = start + 1 + keyLengthBytes;

    // Find the offset of each field's tag. The key's length may have been read from beyond `end`,
    // but then the first offset is beyond `end`, too.
    const createOffset = keyStart + shortVarint(bytes, start + 1);
    if (createOffset >= end || bytes[createOffset] !== TAG_CREATE_REVISION) return false;
    const modOffset = varintEnd(bytes, createOffset + 1, end);
    if (modOffset >= end || bytes[modOffset] !== TAG_MOD_REVISION) return false;
    const versionOffset = varintEnd(bytes, modOffset + 1, end);
    if (versionOffset >= end || bytes[versionOffset] !== TAG_VERSION) return false;
    const valueOffset = varintEnd(bytes, versionOffset + 1, end);
    if (valueOffset !== end && !endsWithValue(bytes, valueOffset, end)) return false;

    this.createRevision = decodeInteger(bytes, createOffset + 1, modOffset);
    this.modRevision = decodeInteger(bytes, modOffset + 1, versionOffset);
    this.version = decodeInteger(bytes, versionOffset + 1, valueOffset);
    const areIntegersSafe =
      this.createRevision < UNSAFE_INTEGER &&
      this.modRevision < UNSAFE_INTEGER &&
      this.version < UNSAFE_INTEGER;
    if (!areIntegersSafe) return false;

    this.bytes = bytes;
    this.keyStart = keyStart;
    this.keyEnd = createOffset;
    this.lease = 0n;
    return true;
  }
}

/** Whether `bytes[offset, end)` is exactly one field `value`. */
function endsWithValue(bytes: Uint8Array, offset: number, end: number): boolean {
  if (offset >= end || bytes[offset] !== TAG_VALUE) return false;
  const lengthBytes = shortVarintSize(bytes, offset + 1);
  return lengthBytes > 0 && offset + 1 + lengthBytes + shortVarint(bytes, offset + 1) === end;
}

/**
 * Decodes the varint `bytes[start, end)`. The result is at least `UNSAFE_INTEGER` if it may not be
 * exact.
 */
function decodeInteger(bytes: Uint8Array, start: number, end: number): number {
  if (end - start > VARINT_BYTES_MAX) return UNSAFE_INTEGER;
  let value = 0;
  for (let offset = end - 1; offset >= start; offset--) {
    value = value * 128 + (bytes[offset]! & 0x7f);
  }
  return value;
}
