/**
 * Decodes a `RangeResponse` piece by piece. The response of `get` may have too many key-values to
 * decode at once, or even to hold in memory.
 *
 * The response arrives in chunks that can end anywhere. They are cut again at the boundaries of
 * protobuf fields. Each key-value is one field, so it can then be decoded on its own.
 */
import { WireError, WireReader } from "../../../base/binary/wire.ts";
import { RangeResponse } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import { kibibytes } from "../../../base/units.ts";
import type { Chunks } from "../../../client/calls/chunks.ts";

/** The protobuf tag of the field `kvs`: field number 2, length-delimited. */
const TAG_KVS = 0x12;
/** Chunks are collected until they have this size, and only then cut into a piece. */
const PIECE_BYTES_MIN = kibibytes(256);

/**
 * A piece of a response. Its fields other than `kvs` have the values that have arrived so far. A
 * server sends the header first, and the count last.
 */
export interface RangePiece extends Omit<RangeResponse, "kvs"> {
  /** The key-values of this piece. Each is decoded only when the iteration reaches it. */
  readonly kvs: Iterable<KeyValue>;
  readonly isFirst: boolean;
  readonly isLast: boolean;
}

/**
 * Yields the pieces of a response. There is at least one piece, even if the response is empty.
 *
 * @throws WireError if the response is malformed, or ends within a field
 */
export async function* readRange(chunks: Chunks): AsyncGenerator<RangePiece> {
  const otherFields: Uint8Array[] = [];
  let isFirst = true;
  for await (const { fields, isLast } of cutAtFieldBoundaries(chunks)) {
    otherFields.push(...otherFieldsIn(fields));
    yield {
      ...RangeResponse.decode(Buffer.concat(otherFields)),
      kvs: keyValuesIn(fields),
      isFirst,
      isLast,
    };
    isFirst = false;
  }
}

/**
 * Regroups the chunks of a message into runs of whole fields. The last run is whatever is left, so
 * it is incomplete if the message is.
 */
async function* cutAtFieldBoundaries(
  chunks: Chunks,
): AsyncGenerator<{ fields: Uint8Array; isLast: boolean }> {
  let unreadChunks: Uint8Array[] = [];
  let unreadBytes = 0;
  let neededBytes = PIECE_BYTES_MIN;
  for await (const chunk of chunks) {
    if (unreadBytes >= neededBytes) {
      const bytes = joinChunks(unreadChunks);
      const end = endOfWholeFields(bytes);
      if (end > 0) yield { fields: bytes.subarray(0, end), isLast: false };
      unreadChunks = [bytes.subarray(end)];
      unreadBytes -= end;
      // Wait for twice the bytes that are left over. Otherwise, the beginning of a large value
      // would be copied again for each of its chunks.
      neededBytes = Math.max(PIECE_BYTES_MIN, 2 * unreadBytes);
    }
    unreadChunks.push(chunk);
    unreadBytes += chunk.length;
  }
  yield { fields: joinChunks(unreadChunks), isLast: true };
}

/**
 * Concatenates chunks. A response that is held in memory arrives as one chunk, and must not be
 * copied.
 */
function joinChunks(chunks: readonly Uint8Array[]): Uint8Array {
  return chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks);
}

/** Returns the offset after the last field that is complete. */
function endOfWholeFields(bytes: Uint8Array): number {
  let end = 0;
  try {
    const reader = new WireReader(bytes);
    while (!reader.done) {
      reader.skip(reader.tag());
      end = reader.offset;
    }
  } catch (error) {
    const isCutOff = error instanceof WireError && error.code === "WIRE_TRUNCATED";
    if (!isCutOff) throw error;
  }
  return end;
}

/** Yields the encoded fields that are not key-values: the header, `more` and `count`. */
function* otherFieldsIn(fields: Uint8Array): Generator<Uint8Array> {
  const reader = new WireReader(fields);
  while (!reader.done) {
    const start = reader.offset;
    const tag = reader.tag();
    reader.skip(tag);
    if (tag !== TAG_KVS) yield fields.subarray(start, reader.offset);
  }
}

/** Decodes the key-values among the fields, one at a time. */
function* keyValuesIn(fields: Uint8Array): Generator<KeyValue> {
  const reader = new WireReader(fields);
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === TAG_KVS) yield KeyValue.decode(reader.bytes());
    else reader.skip(tag);
  }
}
