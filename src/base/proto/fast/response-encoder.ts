/**
 * Encodes the most frequent responses directly: those of puts, gets, simple ranges and transactions
 * of puts. A property test compares the results with those of the generated codecs.
 *
 * Key-values are copied from `db` without being decoded, because the value that is stored for a
 * revision is the same message that a response contains.
 */
import { Arena } from "../../collections/arena.ts";
import { invariant } from "../../errors.ts";
import type { ResponseHeader } from "../generated/etcdserverpb/header.ts";
import type { PutResponse, TxnResponse } from "../generated/etcdserverpb/kv.ts";
import { BinaryWriter } from "../binary.ts";
import { varintSize, writeVarint } from "./varint.ts";

const TAG_HEADER = 0x0a;
const TAG_HEADER_CLUSTER_ID = 0x08;
const TAG_HEADER_MEMBER_ID = 0x10;
const TAG_HEADER_REVISION = 0x18;
const TAG_HEADER_TERM = 0x20;

const TAG_RANGE_KVS = 0x12;
const TAG_RANGE_MORE = 0x18;
const TAG_RANGE_COUNT = 0x20;

const TAG_TXN_SUCCEEDED = 0x10;
const TAG_TXN_RESPONSE = 0x1a;
const TAG_RESPONSE_PUT = 0x12;

/** The maximum size of a header's fields: the two IDs, the revision and the term, each with its tag. */
const HEADER_BYTES_MAX = 2 * 11 + 2 * 9;

/**
 * Encodes the responses of one member. It takes only the revision and the term from a given header,
 * and always writes the IDs that it got at its construction.
 */
export class ResponseEncoder {
  /** The encoded cluster ID and member ID. */
  readonly #encodedIds: Uint8Array;
  /**
   * The last header is `#header[0, #headerBytes)`, including its tag and length. It was encoded for
   * `#revision` and `#term`.
   */
  readonly #header = new Uint8Array(2 + HEADER_BYTES_MAX);
  #headerBytes = 0;
  #revision = -1;
  #term = -1;
  /** Responses share an arena, because they are sent at about the same time. */
  readonly #responseMemory = new Arena();

  constructor(clusterId: bigint, memberId: bigint) {
    const writer = new BinaryWriter();
    if (clusterId !== 0n) writer.uint32(TAG_HEADER_CLUSTER_ID).uint64(clusterId);
    if (memberId !== 0n) writer.uint32(TAG_HEADER_MEMBER_ID).uint64(memberId);
    this.#encodedIds = writer.finish().slice();
  }

  /**
   * Encodes a response that has only a header, such as a `PutResponse` without a previous
   * key-value.
   */
  put(header: ResponseHeader): Uint8Array {
    this.#setHeader(header);
    const encoded = this.#responseMemory.take(this.#headerBytes);
    this.#copyHeader(encoded);
    return encoded;
  }

  /**
   * Encodes the `RangeResponse` of a get. `keyValue` is an encoded `KeyValue`, or undefined if the
   * key does not exist.
   */
  get(header: ResponseHeader, keyValue: Uint8Array | undefined): Uint8Array {
    if (keyValue === undefined) return this.put(header);
    this.#setHeader(header);
    const size = keyValue.length;
    const encoded = this.#responseMemory.take(this.#headerBytes + 1 + varintSize(size) + size + 2);
    this.#copyHeader(encoded);
    encoded[this.#headerBytes] = TAG_RANGE_KVS;
    const offset = writeVarint(encoded, this.#headerBytes + 1, size);
    encoded.set(keyValue, offset);
    encoded[offset + size] = TAG_RANGE_COUNT;
    encoded[offset + size + 1] = 1;
    return encoded;
  }

  /**
   * Encodes a `RangeResponse`. `keyValues` are encoded `KeyValue`s, and `count` is the number of
   * keys in the whole range.
   */
  range(header: ResponseHeader, keyValues: readonly Uint8Array[], count: number): Uint8Array {
    if (count === 0) return this.put(header);
    this.#setHeader(header);
    const more = keyValues.length < count;
    let size = this.#headerBytes + (more ? 2 : 0) + 1 + varintSize(count);
    for (const { length } of keyValues) size += 1 + varintSize(length) + length;

    const encoded = this.#responseMemory.take(size);
    this.#copyHeader(encoded);
    let offset = this.#headerBytes;
    for (const keyValue of keyValues) {
      encoded[offset] = TAG_RANGE_KVS;
      offset = writeVarint(encoded, offset + 1, keyValue.length);
      encoded.set(keyValue, offset);
      offset += keyValue.length;
    }
    if (more) {
      encoded[offset++] = TAG_RANGE_MORE;
      encoded[offset++] = 1;
    }
    encoded[offset] = TAG_RANGE_COUNT;
    writeVarint(encoded, offset + 1, count);
    return encoded;
  }

  /**
   * Encodes a `TxnResponse` that contains only put responses without previous key-values. Returns
   * undefined for any other response.
   */
  txn(header: ResponseHeader, txnResponse: TxnResponse): Uint8Array | undefined {
    const { succeeded, responses } = txnResponse;
    let operationsBytes = 0;
    for (const { response } of responses) {
      if (response?.$case !== "responsePut") return undefined;
      const putBytes = nestedPutSize(response.value);
      if (putBytes === undefined) return undefined;
      // The `ResponseOp` and the `PutResponse` each have a tag and a length of one byte.
      operationsBytes += 2 + 2 + putBytes;
    }

    this.#setHeader(header);
    const encoded = this.#responseMemory.take(
      this.#headerBytes + (succeeded ? 2 : 0) + operationsBytes,
    );
    this.#copyHeader(encoded);
    let offset = this.#headerBytes;
    if (succeeded) {
      encoded[offset++] = TAG_TXN_SUCCEEDED;
      encoded[offset++] = 1;
    }

    // Each operation is a `ResponseOp`, which contains a `PutResponse`, which contains a header
    // with only the revision.
    for (const { response } of responses) {
      const { revision } = (response!.value as PutResponse).header!;
      const revisionBytes = 1 + varintSize(revision);
      encoded[offset++] = TAG_TXN_RESPONSE;
      encoded[offset++] = revisionBytes + 4;
      encoded[offset++] = TAG_RESPONSE_PUT;
      encoded[offset++] = revisionBytes + 2;
      encoded[offset++] = TAG_HEADER;
      encoded[offset++] = revisionBytes;
      encoded[offset++] = TAG_HEADER_REVISION;
      offset = writeVarint(encoded, offset, revision);
    }
    return encoded;
  }

  /**
   * Encodes a header into `#header`, unless it is there already. Consecutive responses often have
   * the same header, such as all reads between two writes.
   */
  #setHeader({ revision, raftTerm }: ResponseHeader): void {
    if (revision === this.#revision && raftTerm === this.#term) return;
    this.#revision = revision;
    this.#term = raftTerm;
    const header = this.#header;
    header.set(this.#encodedIds, 2);
    let offset = 2 + this.#encodedIds.length;
    if (revision !== 0) {
      header[offset] = TAG_HEADER_REVISION;
      offset = writeVarint(header, offset + 1, revision);
    }
    if (raftTerm !== 0) {
      header[offset] = TAG_HEADER_TERM;
      offset = writeVarint(header, offset + 1, raftTerm);
    }
    invariant(offset - 2 < 0x80, "a header's length is one byte");
    header[0] = TAG_HEADER;
    header[1] = offset - 2;
    this.#headerBytes = offset;
  }

  #copyHeader(encoded: Uint8Array): void {
    const header = this.#header;
    for (let i = 0; i < this.#headerBytes; i++) encoded[i] = header[i]!;
  }
}

/**
 * Returns the size of a put response inside a transaction's response, or undefined unless it
 * contains exactly a revision.
 */
function nestedPutSize({ header, prevKv }: PutResponse): number | undefined {
  if (header === undefined || prevKv !== undefined || header.revision === 0) return undefined;
  if (header.clusterId !== 0n || header.memberId !== 0n || header.raftTerm !== 0) return undefined;
  return 2 + 1 + varintSize(header.revision);
}
