/**
 * Reads an encoded `RangeResponse`, whose pairs may be too many to be decoded at once, or even to
 * be held.
 */
import { WireError, WireReader } from "../../base/binary/wire.ts";
import { RangeResponse } from "../../base/proto/generated/etcdserverpb/kv.ts";
import { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import { kibibytes } from "../../base/units.ts";
import type { Chunks } from "../../client/calls/chunks.ts";

const TAG_KVS = 0x12;
const PIECE_BYTES_MIN = kibibytes(256);

/**
 * A piece of a response. Its other fields are those that have arrived so far: a server sends the
 * header first, and the count last.
 */
export interface RangePiece extends Omit<RangeResponse, "kvs"> {
  /** The next pairs, which are decoded when it is their turn. */
  readonly kvs: Iterable<KeyValue>;
  readonly isFirst: boolean;
  readonly isLast: boolean;
}

/** Yields at least one piece. @throws WireError if the response is malformed, or ends within a field */
export async function* readRange(chunks: Chunks): AsyncGenerator<RangePiece> {
  const otherFields: Uint8Array[] = [];
  let isFirst = true;
  for await (const { fields, isLast } of inWholeFields(chunks)) {
    otherFields.push(...otherFieldsIn(fields));
    yield {
      ...RangeResponse.decode(Buffer.concat(otherFields)),
      kvs: pairsIn(fields),
      isFirst,
      isLast,
    };
    isFirst = false;
  }
}

/** Cuts a message again, between its fields. */
async function* inWholeFields(
  chunks: Chunks,
): AsyncGenerator<{ fields: Uint8Array; isLast: boolean }> {
  let unread: Uint8Array[] = [];
  let unreadBytes = 0;
  let neededBytes = PIECE_BYTES_MIN;
  for await (const chunk of chunks) {
    if (unreadBytes >= neededBytes) {
      const bytes = joined(unread);
      const end = endOfWholeFields(bytes);
      if (end > 0) yield { fields: bytes.subarray(0, end), isLast: false };
      unread = [bytes.subarray(end)];
      unreadBytes -= end;
      // Otherwise the beginning of a large value would be copied again for each of its chunks.
      neededBytes = Math.max(PIECE_BYTES_MIN, 2 * unreadBytes);
    }
    unread.push(chunk);
    unreadBytes += chunk.length;
  }
  yield { fields: joined(unread), isLast: true };
}

/** A response that is held arrives as one chunk, and must not be copied. */
function joined(chunks: readonly Uint8Array[]): Uint8Array {
  return chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks);
}

function endOfWholeFields(bytes: Uint8Array): number {
  let end = 0;
  try {
    for (const reader = new WireReader(bytes); !reader.done; end = reader.offset) {
      reader.skip(reader.tag());
    }
  } catch (error) {
    const isCutOff = error instanceof WireError && error.code === "WIRE_TRUNCATED";
    if (!isCutOff) throw error;
  }
  return end;
}

function* otherFieldsIn(fields: Uint8Array): Generator<Uint8Array> {
  for (const reader = new WireReader(fields); !reader.done;) {
    const start = reader.offset;
    const tag = reader.tag();
    reader.skip(tag);
    if (tag !== TAG_KVS) yield fields.subarray(start, reader.offset);
  }
}

function* pairsIn(fields: Uint8Array): Generator<KeyValue> {
  for (const reader = new WireReader(fields); !reader.done;) {
    const tag = reader.tag();
    if (tag === TAG_KVS) yield KeyValue.decode(reader.bytes());
    else reader.skip(tag);
  }
}
