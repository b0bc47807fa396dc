/**
 * Encodes and decodes transactions, both as a client's request and as a log entry. `put.ts`
 * explains how these fast codecs relate to the generated codecs.
 *
 * This codec supports transactions in canonical form that are not nested. A compare must not be
 * about a lease. An operation must be a deletion, a put that `decodePut` accepts, or a range
 * without a sort order or revision filters. For any other transaction, the decoders return
 * undefined.
 *
 * Encoding such a transaction again would give the same bytes, which a property test checks. So the
 * log entry simply contains the bytes of the client's request.
 */
import { Arena } from "../../collections/arena.ts";
import { EMPTY_BYTES } from "../../binary/bytes.ts";
import type {
  Compare,
  DeleteRangeRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from "../generated/etcdserverpb/kv.ts";
import type { RequestId } from "../request-id.ts";
import {
  type EntryCaller,
  type EntrySender,
  entryHeaderSize,
  readEntryHeader,
  readCallerHeader,
  writeEntryHeader,
} from "./entry-header.ts";
import { decodePut } from "./put.ts";
import { varintSize, writeVarint } from "./varint.ts";

/** The tag of `InternalRaftRequest.txn`, which is field 6. */
const TAG_ENTRY_TXN = 0x32;

const TAG_COMPARE = 0x0a;
const TAG_SUCCESS = 0x12;
const TAG_FAILURE = 0x1a;

const TAG_OPERATION_RANGE = 0x0a;
const TAG_OPERATION_PUT = 0x12;
const TAG_OPERATION_DELETE = 0x1a;

const TAG_COMPARE_RESULT = 0x08;
const TAG_COMPARE_TARGET = 0x10;
const TAG_COMPARE_KEY = 0x1a;
const TAG_COMPARE_VERSION = 0x20;
const TAG_COMPARE_CREATE = 0x28;
const TAG_COMPARE_MOD = 0x30;
const TAG_COMPARE_VALUE = 0x3a;
/** `range_end` is field 64, so its tag has two bytes. */
const TAG_COMPARE_END_LOW = 0x82;
const TAG_COMPARE_END_HIGH = 0x04;

const TAG_KEY = 0x0a;
const TAG_RANGE_END = 0x12;
const TAG_RANGE_LIMIT = 0x18;
const TAG_RANGE_REVISION = 0x20;
const TAG_RANGE_SERIALIZABLE = 0x38;
const TAG_RANGE_KEYS_ONLY = 0x40;
const TAG_RANGE_COUNT_ONLY = 0x48;
const TAG_DELETE_PREV_KV = 0x18;

/**
 * The highest supported values of the enums `CompareResult` (`NOT_EQUAL`) and `CompareTarget`
 * (`VALUE`).
 */
const COMPARE_RESULT_MAX = 3;
const COMPARE_TARGET_MAX = 3;

/** The longest supported varint, which has 49 bits. */
const VARINT_BYTES_MAX = 7;

/** Log entries share an arena, because they are released in about the order of their creation. */
const entryMemory = new Arena();

interface TxnEntry {
  readonly id: RequestId;
  readonly txn: TxnRequest;
  /** The user who sent the request. This is left out if the header has no user. */
  readonly caller?: EntryCaller;
}

/**
 * Encodes a transaction as a log entry.
 *
 * @param encoded The client's request, which `decodeTxn` must have accepted.
 * @param sender The user or the certificate, whose name must pass `isShortAsciiName`.
 */
export function encodeTxnEntry(
  id: RequestId,
  encoded: Uint8Array,
  sender?: EntrySender,
): Uint8Array {
  const { length } = encoded;
  const data = entryMemory.take(1 + varintSize(length) + length + entryHeaderSize(id, sender));
  data[0] = TAG_ENTRY_TXN;
  const offset = writeVarint(data, 1, length);
  data.set(encoded, offset);
  writeEntryHeader(data, offset + length, id, sender);
  return data;
}

/**
 * Decodes the log entry of a transaction. Returns undefined for any other kind or form of entry.
 * Keys and values are views of `data`.
 */
export function decodeTxnEntry(data: Uint8Array): TxnEntry | undefined {
  if (data[0] !== TAG_ENTRY_TXN) return undefined;
  const reader = new FieldReader(data, 1, data.length);
  const size = reader.number();
  const start = reader.offset;
  const end = start + size;
  if (reader.isUnsupported || end > data.length) return undefined;

  const id = readEntryHeader(data, end);
  if (id !== undefined) {
    const txn = decodeTxn(data, start, end);
    return txn === undefined ? undefined : { id, txn };
  }

  const header = readCallerHeader(data, end);
  if (header === undefined) return undefined;
  const txn = decodeTxn(data, start, end);
  return txn === undefined ? undefined : { id: header.id, caller: header.caller, txn };
}

/**
 * Decodes the `TxnRequest` in `bytes[start, end)`. Returns undefined if this codec does not support
 * the transaction.
 */
export function decodeTxn(
  bytes: Uint8Array,
  start = 0,
  end = bytes.length,
): TxnRequest | undefined {
  const reader = new FieldReader(bytes, start, end);
  const compare: Compare[] = [];
  while (reader.takeTag(TAG_COMPARE)) compare.push(readCompare(reader));
  const success = readOperations(reader, TAG_SUCCESS);
  const failure = readOperations(reader, TAG_FAILURE);
  return reader.isComplete ? { compare, success, failure } : undefined;
}

function readCompare(reader: FieldReader): Compare {
  const outerEnd = reader.enter();
  const result = reader.takeTag(TAG_COMPARE_RESULT) ? reader.nonZeroNumber() : 0;
  const target = reader.takeTag(TAG_COMPARE_TARGET) ? reader.nonZeroNumber() : 0;
  // The compare of a lease, and values that etcd does not know, need the generated codec.
  if (result > COMPARE_RESULT_MAX || target > COMPARE_TARGET_MAX) reader.isUnsupported = true;
  const key = reader.takeTag(TAG_COMPARE_KEY) ? reader.bytes() : EMPTY_BYTES;
  const targetUnion = readTargetUnion(reader);
  const rangeEnd = reader.takeTwoByteTag(TAG_COMPARE_END_LOW, TAG_COMPARE_END_HIGH)
    ? reader.bytes()
    : EMPTY_BYTES;
  reader.leave(outerEnd);
  return { result, target, key, targetUnion, rangeEnd } as Compare;
}

/**
 * Reads the operand of a compare. It belongs to a oneof, so it is written even if it is zero or
 * empty.
 */
function readTargetUnion(reader: FieldReader): Compare["targetUnion"] {
  if (reader.takeTag(TAG_COMPARE_VERSION)) return { $case: "version", value: reader.number() };
  if (reader.takeTag(TAG_COMPARE_CREATE)) {
    return { $case: "createRevision", value: reader.number() };
  }
  if (reader.takeTag(TAG_COMPARE_MOD)) return { $case: "modRevision", value: reader.number() };
  if (reader.takeTag(TAG_COMPARE_VALUE)) {
    return { $case: "value", value: reader.view(reader.number()) };
  }
  return undefined;
}

function readOperations(reader: FieldReader, tag: number): RequestOp[] {
  const operations: RequestOp[] = [];
  while (reader.takeTag(tag)) {
    const outerEnd = reader.enter();
    operations.push({ request: readOperation(reader) });
    reader.leave(outerEnd);
  }
  return operations;
}

function readOperation(reader: FieldReader): RequestOp["request"] {
  if (reader.takeTag(TAG_OPERATION_PUT)) return readPutOperation(reader);

  if (reader.takeTag(TAG_OPERATION_RANGE)) {
    const outerEnd = reader.enter();
    const value = readRange(reader);
    reader.leave(outerEnd);
    return { $case: "requestRange", value };
  }

  if (reader.takeTag(TAG_OPERATION_DELETE)) {
    const outerEnd = reader.enter();
    const value = readDeletion(reader);
    reader.leave(outerEnd);
    return { $case: "requestDeleteRange", value };
  }

  reader.isUnsupported = true;
  return undefined;
}

function readPutOperation(reader: FieldReader): RequestOp["request"] {
  const outerEnd = reader.enter();
  if (reader.isUnsupported) return undefined;
  const value = decodePut(reader.source, reader.offset, reader.end);
  if (value === undefined) {
    reader.isUnsupported = true;
    return undefined;
  }
  reader.offset = reader.end;
  reader.leave(outerEnd);
  return { $case: "requestPut", value };
}

function readRange(reader: FieldReader): RangeRequest {
  return {
    key: reader.takeTag(TAG_KEY) ? reader.bytes() : EMPTY_BYTES,
    rangeEnd: reader.takeTag(TAG_RANGE_END) ? reader.bytes() : EMPTY_BYTES,
    limit: reader.takeTag(TAG_RANGE_LIMIT) ? reader.nonZeroNumber() : 0,
    revision: reader.takeTag(TAG_RANGE_REVISION) ? reader.nonZeroNumber() : 0,
    sortOrder: 0,
    sortTarget: 0,
    serializable: reader.flag(TAG_RANGE_SERIALIZABLE),
    keysOnly: reader.flag(TAG_RANGE_KEYS_ONLY),
    countOnly: reader.flag(TAG_RANGE_COUNT_ONLY),
    minModRevision: 0,
    maxModRevision: 0,
    minCreateRevision: 0,
    maxCreateRevision: 0,
  };
}

function readDeletion(reader: FieldReader): DeleteRangeRequest {
  return {
    key: reader.takeTag(TAG_KEY) ? reader.bytes() : EMPTY_BYTES,
    rangeEnd: reader.takeTag(TAG_RANGE_END) ? reader.bytes() : EMPTY_BYTES,
    prevKv: reader.flag(TAG_DELETE_PREV_KV),
  };
}

/**
 * Reads the fields of a message in the order in which the caller asks for them. It never throws.
 * Instead, any form that is not canonical sets `isUnsupported`, and all results are invalid from
 * then on.
 */
class FieldReader {
  readonly source: Uint8Array;
  offset: number;
  /** The end of the current message. It is never after the end of the enclosing message. */
  end: number;
  isUnsupported = false;

  constructor(source: Uint8Array, offset: number, end: number) {
    this.source = source;
    this.offset = offset;
    this.end = end;
  }

  /** Whether the whole message has been read, and was supported. */
  get isComplete(): boolean {
    return !this.isUnsupported && this.offset === this.end;
  }

  /** If the next field has this tag, skips the tag and returns true. */
  takeTag(tag: number): boolean {
    if (this.isUnsupported || this.offset >= this.end || this.source[this.offset] !== tag) {
      return false;
    }
    this.offset++;
    return true;
  }

  /** Like `takeTag`, for a tag of two bytes. */
  takeTwoByteTag(low: number, high: number): boolean {
    if (this.isUnsupported || this.offset + 1 >= this.end) return false;
    if (this.source[this.offset] !== low || this.source[this.offset + 1] !== high) return false;
    this.offset += 2;
    return true;
  }

  /** Reads an optional boolean field. In canonical form, the field is present only if it is true. */
  flag(tag: number): boolean {
    if (!this.takeTag(tag)) return false;
    if (this.number() !== 1) this.isUnsupported = true;
    return true;
  }

  /** Reads a varint. */
  number(): number {
    let value = 0;
    let scale = 1;
    for (let count = 1; count <= VARINT_BYTES_MAX && this.offset < this.end; count++) {
      const byte = this.source[this.offset++]!;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        const isShortestForm = byte !== 0 || count === 1;
        if (!isShortestForm) break;
        return value;
      }
      scale *= 128;
    }
    this.isUnsupported = true;
    return 0;
  }

  /** Reads a varint that the canonical form leaves out if it is zero. */
  nonZeroNumber(): number {
    const value = this.number();
    if (value === 0) this.isUnsupported = true;
    return value;
  }

  /** Reads a length-delimited value that the canonical form leaves out if it is empty. */
  bytes(): Uint8Array {
    return this.view(this.nonZeroNumber());
  }

  /**
   * Returns a view of the next `size` bytes. It does not use `subarray`, because the result must be
   * a plain `Uint8Array` even if the input is a `Buffer`.
   */
  view(size: number): Uint8Array {
    const { source, offset } = this;
    if (this.isUnsupported || size > this.end - offset) {
      this.isUnsupported = true;
      return EMPTY_BYTES;
    }
    this.offset = offset + size;
    return size === 0
      ? EMPTY_BYTES
      : new Uint8Array(source.buffer, source.byteOffset + offset, size);
  }

  /**
   * Reads the length of a nested message, and enters that message. Returns the end of the enclosing
   * message, for `leave`.
   */
  enter(): number {
    const outerEnd = this.end;
    const size = this.number();
    if (size > outerEnd - this.offset) this.isUnsupported = true;
    else this.end = this.offset + size;
    return outerEnd;
  }

  /** Leaves a nested message, which must have been read completely. */
  leave(outerEnd: number): void {
    if (this.offset !== this.end) this.isUnsupported = true;
    this.end = outerEnd;
  }
}
