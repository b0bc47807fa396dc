/**
 * Reads and writes watch IDs exactly. A client may choose any 64-bit integer as the ID of a
 * watcher. But the generated codecs have a `number` for that field, and programs rely on that
 * type.
 */
import { concatBytes } from "../binary/bytes.ts";
import { WireReader, WireType } from "../binary/wire.ts";
import { WatchResponse } from "./generated/etcdserverpb/watch.ts";

/**
 * The ID of a watcher. It is a `bigint` if and only if its magnitude is at least 2^53-1, so `===`
 * can compare IDs.
 */
export type WatchId = number | bigint;

/** For each kind of `WatchRequest`, the field numbers that lead to its watch ID. */
const ID_FIELD_PATHS = { createRequest: [1, 7], cancelRequest: [2, 1] } as const;
const TAG_RESPONSE_ID = 0x10;

/**
 * Returns the exact watch ID of an encoded `WatchRequest`, which must be valid.
 *
 * @param decoded The ID according to the generated codec, which clamps large integers.
 */
export function watchIdOf(
  request: Uint8Array,
  kind: keyof typeof ID_FIELD_PATHS,
  decoded: number,
): WatchId {
  if (Math.abs(decoded) < Number.MAX_SAFE_INTEGER) return decoded;
  return BigInt.asIntN(64, lastVarint(new WireReader(request), ID_FIELD_PATHS[kind])!);
}

/**
 * Returns the varint at a path of field numbers. If a field occurs several times, its last value
 * counts, as protobuf requires.
 */
function lastVarint(
  reader: WireReader,
  [field, ...innerPath]: readonly number[],
): bigint | undefined {
  let value: bigint | undefined;
  while (!reader.done) {
    const tag = reader.tag();
    if (Math.floor(tag / 8) !== field) {
      reader.skip(tag);
    } else if (tag % 8 === WireType.varint) {
      value = reader.varint64();
    } else {
      value = lastVarint(reader.message(), innerPath) ?? value;
    }
  }
  return value;
}

/** Encodes a `WatchResponse` whose watch ID may be a `bigint`. */
export function encodeWatchResponse(
  response: Omit<WatchResponse, "watchId"> & { readonly watchId: WatchId },
): Uint8Array {
  const { header, watchId } = response;
  if (typeof watchId === "number") return WatchResponse.encode(response as WatchResponse).finish();

  // Write the ID by hand, between the header and the remaining fields.
  const head = WatchResponse.encode(WatchResponse.create({ header }))
    .uint32(TAG_RESPONSE_ID)
    .int64(watchId)
    .finish();
  const tail = WatchResponse.encode({ ...response, header: undefined, watchId: 0 }).finish();
  return concatBytes([head, tail]);
}
