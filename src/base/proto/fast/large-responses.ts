/**
 * Encodes large Range, DeleteRange and Txn responses in parts. The parts are never joined in
 * memory, and each part is created only after the previous part has been sent.
 *
 * This works because a protobuf message is just a sequence of fields. The header, the key-values
 * and the remaining fields can be encoded separately, and together they are the whole response.
 * gRPC needs the size of a message before its first byte, and that size is calculated without
 * encoding the key-values.
 */
import type { CooperativeTask } from "../../cooperative-task.ts";
import type { ResponseHeader } from "../generated/etcdserverpb/header.ts";
import {
  DeleteRangeResponse,
  PutResponse,
  RangeResponse,
  type ResponseOp,
  TxnResponse,
} from "../generated/etcdserverpb/kv.ts";
import type { KeyValue } from "../generated/mvccpb/kv.ts";
import { encodeKeyValueInto, keyValueSize } from "./key-value.ts";
import { type PackedKeyValues, packedKeyValuesOf } from "./packed-key-values.ts";
import { varintAt, varintSize, writeVarint } from "./varint.ts";

const TAG_TXN_RESPONSES = 0x1a;
const TAG_RESPONSE_RANGE = 0x0a;
const TAG_RESPONSE_PUT = 0x12;
const TAG_RESPONSE_DELETE_RANGE = 0x1a;
const TAG_RESPONSE_TXN = 0x22;
const TAG_STREAM_RANGE = 0x0a;
const TAG_KVS = 0x12;
const TAG_PREV_KVS = 0x1a;

/**
 * A response with decoded key-values is large if it has this many key-values, or this many bytes of
 * keys and values.
 */
const LARGE_KEY_VALUES_MIN = 1_000;
const LARGE_BYTES_MIN = 1024 * 1024;
/** The sizes of this many key-values are added up between two pauses. */
const KEY_VALUES_PER_STEP = 1_000;
/**
 * Key-values are encoded into parts of at most this size. A larger key-value gets a part of its
 * own.
 */
const PART_BYTES = 64 * 1024;

/**
 * An encoded message that is produced part by part. It can be read only once, and a part is valid
 * only until the next part is requested.
 */
export interface MessageInParts {
  /** The total size of all parts. */
  readonly size: number;
  parts(): Iterable<Uint8Array>;
  /**
   * Releases the revisions that the unread key-values have pinned. Call it if the message will not
   * be read to its end.
   */
  discard?(): void;
}

/**
 * The encoded elements of a repeated field of key-values, such as `RangeResponse.kvs`. It is like a
 * `MessageInParts` whose size is `bytes`.
 */
interface KeyValueFields {
  readonly bytes: number;
  parts(): Iterable<Uint8Array>;
  discard?(): void;
}

interface RangeFields {
  readonly header: ResponseHeader | undefined;
  readonly keyValues: KeyValueFields;
  readonly more: boolean;
  readonly count: number;
}

interface TxnFields {
  readonly header: ResponseHeader;
  readonly succeeded: boolean;
  readonly ranges: readonly RangeFields[];
}

/** Encodes a `RangeResponse` whose key-values are already encoded. */
export function rangeMessage({ header, keyValues, more, count }: RangeFields): MessageInParts {
  const beginning = RangeResponse.encode({ header, kvs: [], more: false, count: 0 }).finish();
  const end = RangeResponse.encode({ header: undefined, kvs: [], more, count }).finish();
  return {
    size: beginning.length + keyValues.bytes + end.length,
    parts: () => enclosedParts(beginning, keyValues, end),
    discard: () => keyValues.discard?.(),
  };
}

/**
 * Yields `beginning`, the parts of the key-values, and `end`. All messages share this function,
 * because V8 creates a prototype for every generator function that is created.
 */
function* enclosedParts(
  beginning: Uint8Array,
  keyValues: Pick<KeyValueFields, "parts">,
  end?: Uint8Array,
): Generator<Uint8Array> {
  yield beginning;
  yield* keyValues.parts();
  if (end !== undefined) yield end;
}

/** Encodes one `RangeStreamResponse` of a streamed range. */
export function rangeStreamMessage(piece: RangeFields): MessageInParts {
  const hasOnlyKeyValues = piece.header === undefined && !piece.more && piece.count === 0;
  const range = hasOnlyKeyValues
    ? { size: piece.keyValues.bytes, parts: () => piece.keyValues.parts() }
    : rangeMessage(piece);
  const prefix = new Uint8Array(1 + varintSize(range.size));
  prefix[0] = TAG_STREAM_RANGE;
  writeVarint(prefix, 1, range.size);
  return {
    size: prefix.length + range.size,
    parts: () => enclosedParts(prefix, range),
    discard: () => piece.keyValues.discard?.(),
  };
}

/** Encodes the `TxnResponse` of a transaction that only has ranges. */
export function readTxnMessage({ header, succeeded, ranges }: TxnFields): MessageInParts {
  const operations = ranges.map((range) => wrapOperation(TAG_RESPONSE_RANGE, rangeMessage(range)));
  return txnMessage(header, succeeded, operations);
}

/**
 * An element of `TxnResponse.responses`. `prefix` has the tags and lengths that precede the
 * operation's response.
 */
interface EncodedOperation {
  readonly prefix: Uint8Array;
  readonly message: MessageInParts;
}

/** Wraps a response in a `ResponseOp`. `tag` is the tag of the response's field in that message. */
function wrapOperation(tag: number, message: MessageInParts): EncodedOperation {
  const operationSize = 1 + varintSize(message.size) + message.size;
  const prefix = new Uint8Array(2 + varintSize(operationSize) + varintSize(message.size));
  prefix[0] = TAG_TXN_RESPONSES;
  const offset = writeVarint(prefix, 1, operationSize);
  prefix[offset] = tag;
  writeVarint(prefix, offset + 1, message.size);
  return { prefix, message };
}

function txnMessage(
  header: ResponseHeader | undefined,
  succeeded: boolean,
  operations: readonly EncodedOperation[],
): MessageInParts {
  const beginning = TxnResponse.encode({ header, succeeded, responses: [] }).finish();
  return {
    size: operations.reduce(
      (total, { prefix, message }) => total + prefix.length + message.size,
      beginning.length,
    ),
    parts: () => partsOfTxn(beginning, operations),
    discard: () => operations.forEach(({ message }) => message.discard?.()),
  };
}

function* partsOfTxn(
  beginning: Uint8Array,
  operations: readonly EncodedOperation[],
): Generator<Uint8Array> {
  yield beginning;
  for (const { prefix, message } of operations) {
    yield prefix;
    yield* message.parts();
  }
}

/** Returns the size that a `RangeResponse` has when it is encoded. */
export function rangeResponseSize({ header, kvs, more, count }: RangeResponse): number {
  const rest = RangeResponse.encode({ header, kvs: [], more, count }).finish().length;
  return kvs.reduce((total, kv) => total + keyValueFieldSize(kv), rest);
}

// ---- Responses of writes, whose key-values may be decoded objects ----

/** Whether a Txn response is so large that it should be encoded with `writeTxnMessage`. */
export function isLargeTxn(response: TxnResponse): boolean {
  return weightOf(response) >= 1;
}

/**
 * Measures a response so that a weight of 1 or more is large. The weights of all operations are
 * added, because many small results also make a large response.
 */
function weightOf({ responses }: TxnResponse): number {
  let weight = 0;
  for (const { response } of responses) {
    if (response === undefined) continue;
    // Only large results keep their key-values packed.
    if (weight >= 1 || packedKeyValuesOf(response.value) !== undefined) return 1;

    switch (response.$case) {
      case "responseTxn":
        weight += weightOf(response.value);
        break;
      case "responseRange":
        weight = response.value.kvs.reduce(addWeight, weight);
        break;
      case "responseDeleteRange":
        weight = response.value.prevKvs.reduce(addWeight, weight);
        break;
      case "responsePut":
        if (response.value.prevKv !== undefined) weight = addWeight(weight, response.value.prevKv);
        break;
    }
  }
  return weight;
}

function addWeight(weight: number, { key, value }: KeyValue): number {
  return weight + 1 / LARGE_KEY_VALUES_MIN + (key.length + value.length) / LARGE_BYTES_MIN;
}

/** Encodes a `DeleteRangeResponse`. The task only calculates the size. */
export function* deleteRangeMessage(
  response: DeleteRangeResponse,
): CooperativeTask<MessageInParts> {
  const { header, deleted } = response;
  const beginning = DeleteRangeResponse.encode({ header, deleted, prevKvs: [] }).finish();
  const keyValues = yield* keyValueFieldsOf(TAG_PREV_KVS, response, () => response.prevKvs);
  return {
    size: beginning.length + keyValues.bytes,
    parts: () => enclosedParts(beginning, keyValues),
    discard: () => keyValues.discard?.(),
  };
}

/**
 * Encodes the `TxnResponse` of any transaction. The task calculates the size, and the key-values
 * are encoded when their parts are read.
 */
export function* writeTxnMessage({
  header,
  succeeded,
  responses,
}: TxnResponse): CooperativeTask<MessageInParts> {
  const operations: EncodedOperation[] = [];
  for (const { response } of responses) {
    if (response === undefined) {
      operations.push({ prefix: Uint8Array.of(TAG_TXN_RESPONSES, 0), message: EMPTY_MESSAGE });
    } else {
      operations.push(yield* encodeOperation(response));
    }
    yield;
  }
  return txnMessage(header, succeeded, operations);
}

const EMPTY_MESSAGE: MessageInParts = { size: 0, parts: () => [] };

function* encodeOperation(
  response: NonNullable<ResponseOp["response"]>,
): CooperativeTask<EncodedOperation> {
  switch (response.$case) {
    case "responseRange": {
      const { value } = response;
      const { header, more, count } = value;
      const keyValues = yield* keyValueFieldsOf(TAG_KVS, value, () => value.kvs);
      return wrapOperation(TAG_RESPONSE_RANGE, rangeMessage({ header, keyValues, more, count }));
    }
    case "responsePut": {
      const bytes = PutResponse.encode(response.value).finish();
      return wrapOperation(TAG_RESPONSE_PUT, { size: bytes.length, parts: () => [bytes] });
    }
    case "responseDeleteRange":
      return wrapOperation(TAG_RESPONSE_DELETE_RANGE, yield* deleteRangeMessage(response.value));
    case "responseTxn":
      return wrapOperation(TAG_RESPONSE_TXN, yield* writeTxnMessage(response.value));
  }
}

/**
 * Prepares the key-values of a response as the repeated field with the given tag.
 *
 * @param getDecoded Returns the key-values of a response that has no packed key-values. It is a
 *   function, because reading the field would decode packed key-values.
 */
function* keyValueFieldsOf(
  tag: number,
  response: object,
  getDecoded: () => readonly KeyValue[],
): CooperativeTask<KeyValueFields> {
  const packed = packedKeyValuesOf(response);
  if (packed !== undefined) {
    if (tag === TAG_KVS) return packed;
    return {
      bytes: packed.bytes,
      parts: () => retaggedParts(tag, packed),
      discard: () => packed.discard?.(),
    };
  }

  const kvs = getDecoded();
  let bytes = 0;
  for (let i = 0; i < kvs.length; i++) {
    bytes += keyValueFieldSize(kvs[i]!);
    if (i % KEY_VALUES_PER_STEP === KEY_VALUES_PER_STEP - 1) yield;
  }
  return { bytes, parts: () => encodeInParts(tag, kvs) };
}

/**
 * Turns packed key-values into the elements of another repeated field, by overwriting their tags.
 * The new tag must have one byte, too.
 */
function* retaggedParts(tag: number, packed: PackedKeyValues): Iterable<Uint8Array> {
  for (const part of packed.parts()) {
    for (let offset = 0; offset < part.length;) {
      part[offset++] = tag;
      const size = varintAt(part, offset);
      offset += varintSize(size) + size;
    }
    yield part;
  }
}

/** Encodes key-values as the elements of a repeated field, in parts of about `PART_BYTES`. */
function* encodeInParts(tag: number, kvs: readonly KeyValue[]): Iterable<Uint8Array> {
  let first = 0;
  while (first < kvs.length) {
    // Choose the key-values `[first, end)` of this part. It has at least one.
    let size = keyValueFieldSize(kvs[first]!);
    let end = first + 1;
    for (; end < kvs.length; end++) {
      const nextSize = size + keyValueFieldSize(kvs[end]!);
      if (nextSize > PART_BYTES) break;
      size = nextSize;
    }

    const part = new Uint8Array(size);
    let offset = 0;
    for (let i = first; i < end; i++) {
      const kv = kvs[i]!;
      part[offset] = tag;
      offset = writeVarint(part, offset + 1, keyValueSize(kv));
      offset = encodeKeyValueInto(part, offset, kv);
    }
    yield part;
    first = end;
  }
}

/** Returns the size of a key-value as an element of a repeated field, including its tag and length. */
function keyValueFieldSize(kv: KeyValue): number {
  const size = keyValueSize(kv);
  return 1 + varintSize(size) + size;
}
