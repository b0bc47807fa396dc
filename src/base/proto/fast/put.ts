/**
 * Encodes and decodes puts, both as a client's request and as a log entry.
 *
 * The files in this directory are hand-written codecs for the messages on the hottest paths. Every
 * put, for example, is decoded and encoded once or twice. Property tests compare the results with
 * those of the generated codecs.
 *
 * An encoder here calculates the size first, and then writes into one buffer. A decoder of requests
 * supports only the _canonical form_, which encoders produce: the fields are in the order of their
 * numbers, and no field is repeated or unknown. For any other form it returns undefined. The caller
 * then uses the generated codec, which supports all forms and reports errors.
 */
import { Arena } from "../../collections/arena.ts";
import { EMPTY_BYTES, plainView } from "../../binary/bytes.ts";
import type { PutRequest } from "../generated/etcdserverpb/kv.ts";
import type { RequestId } from "../request-id.ts";
import {
  type EntryCaller,
  type EntrySender,
  entryHeaderSize,
  readEntryHeader,
  readCallerHeader,
  writeEntryHeader,
} from "./entry-header.ts";
import {
  bytesFieldSize,
  shortVarint,
  shortVarintSize,
  varint64Size,
  varintEnd,
  varintSize,
  readWholeVarint64,
  writeBytesField,
  writeVarint,
  writeVarint64,
} from "./varint.ts";

const TAG_KEY = 0x0a;
const TAG_VALUE = 0x12;
const TAG_LEASE = 0x18;
const TAG_PREV_KV = 0x20;
const TAG_IGNORE_VALUE = 0x28;
const TAG_IGNORE_LEASE = 0x30;

/** The tag of `InternalRaftRequest.put`, which is field 4. */
const TAG_ENTRY_PUT = 0x22;

/** Log entries share an arena, because they are released in about the order of their creation. */
const entryMemory = new Arena();

interface PutEntry {
  readonly id: RequestId;
  readonly put: PutRequest;
  /** The user who sent the request. This is left out if the header has no user. */
  readonly caller?: EntryCaller;
}

/**
 * Encodes a put as a log entry, which is an `InternalRaftRequest` whose header has the ID and the
 * sender. The sender's name must pass `isShortAsciiName`.
 */
export function encodePutEntry(id: RequestId, put: PutRequest, sender?: EntrySender): Uint8Array {
  const putBytes =
    bytesFieldSize(put.key.length) +
    bytesFieldSize(put.value.length) +
    (put.lease === 0n ? 0 : 1 + varint64Size(put.lease)) +
    (put.prevKv ? 2 : 0) +
    (put.ignoreValue ? 2 : 0) +
    (put.ignoreLease ? 2 : 0);
  const data = entryMemory.take(1 + varintSize(putBytes) + putBytes + entryHeaderSize(id, sender));

  data[0] = TAG_ENTRY_PUT;
  let offset = writeVarint(data, 1, putBytes);
  offset = writeBytesField(data, offset, TAG_KEY, put.key);
  offset = writeBytesField(data, offset, TAG_VALUE, put.value);
  if (put.lease !== 0n) {
    data[offset++] = TAG_LEASE;
    offset = writeVarint64(data, offset, put.lease);
  }
  offset = writeFlag(data, offset, TAG_PREV_KV, put.prevKv);
  offset = writeFlag(data, offset, TAG_IGNORE_VALUE, put.ignoreValue);
  offset = writeFlag(data, offset, TAG_IGNORE_LEASE, put.ignoreLease);
  writeEntryHeader(data, offset, id, sender);
  return data;
}

/**
 * Decodes the log entry of a put. Returns undefined for any other kind or form of entry, and for a
 * put of more than 16,383 bytes. The key and the value are views of `data`.
 */
export function decodePutEntry(data: Uint8Array): PutEntry | undefined {
  if (data[0] !== TAG_ENTRY_PUT) return undefined;
  const lengthBytes = shortVarintSize(data, 1);
  if (lengthBytes === 0) return undefined;
  const start = 1 + lengthBytes;
  const end = start + shortVarint(data, 1);

  const id = readEntryHeader(data, end);
  if (id !== undefined) {
    const put = decodePut(data, start, end);
    return put === undefined ? undefined : { id, put };
  }

  const header = readCallerHeader(data, end);
  if (header === undefined) return undefined;
  const put = decodePut(data, start, end);
  return put === undefined ? undefined : { id: header.id, caller: header.caller, put };
}

/**
 * Decodes the `PutRequest` in `bytes[start, end)`. Returns undefined if its form is not canonical,
 * or if the key or the value has more than 16,383 bytes. The key and the value are views of
 * `bytes`.
 */
export function decodePut(
  bytes: Uint8Array,
  start = 0,
  end = bytes.length,
): PutRequest | undefined {
  let offset = start;
  let key = EMPTY_BYTES;
  let value = EMPTY_BYTES;
  let lease = 0n;

  // If a length is not supported, its size is 0, and so `fieldStart` is `offset + 1`.
  if (offset < end && bytes[offset] === TAG_KEY) {
    const fieldStart = offset + 1 + shortVarintSize(bytes, offset + 1);
    const fieldEnd = fieldStart + shortVarint(bytes, offset + 1);
    if (fieldStart === offset + 1 || fieldEnd > end) return undefined;
    key = plainView(bytes, fieldStart, fieldEnd);
    offset = fieldEnd;
  }
  if (offset < end && bytes[offset] === TAG_VALUE) {
    const fieldStart = offset + 1 + shortVarintSize(bytes, offset + 1);
    const fieldEnd = fieldStart + shortVarint(bytes, offset + 1);
    if (fieldStart === offset + 1 || fieldEnd > end) return undefined;
    value = plainView(bytes, fieldStart, fieldEnd);
    offset = fieldEnd;
  }
  if (offset < end && bytes[offset] === TAG_LEASE) {
    const fieldEnd = varintEnd(bytes, offset + 1, end);
    const id = readWholeVarint64(bytes, offset + 1, fieldEnd);
    if (id === undefined || id === 0n || fieldEnd > end) return undefined;
    lease = BigInt.asIntN(64, id);
    offset = fieldEnd;
  }

  const prevKv = isFlagSet(bytes, offset, end, TAG_PREV_KV);
  if (prevKv) offset += 2;
  const ignoreValue = isFlagSet(bytes, offset, end, TAG_IGNORE_VALUE);
  if (ignoreValue) offset += 2;
  const ignoreLease = isFlagSet(bytes, offset, end, TAG_IGNORE_LEASE);
  if (ignoreLease) offset += 2;
  return offset === end ? { key, value, lease, prevKv, ignoreValue, ignoreLease } : undefined;
}

/** Whether the field at `offset` is a boolean with this tag and the value true. */
function isFlagSet(bytes: Uint8Array, offset: number, end: number, tag: number): boolean {
  return offset + 2 <= end && bytes[offset] === tag && bytes[offset + 1] === 1;
}

/** Writes a boolean field if it is true, and returns the offset after it. */
function writeFlag(data: Uint8Array, offset: number, tag: number, value: boolean): number {
  if (!value) return offset;
  data[offset] = tag;
  data[offset + 1] = 1;
  return offset + 2;
}
