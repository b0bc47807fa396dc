/**
 * Divides a range into _pieces_ for the call RangeStream, which etcd 3.7 added. Each piece becomes
 * one message of the stream. The next piece is read when the client has received the previous
 * piece, so only one piece is in memory.
 *
 * Invariants, as in etcd:
 *
 * - All pieces are read at the same revision: the requested revision, or the current revision at
 *   the start.
 * - The stream does not delay compactions. If its revision is compacted, it ends with that error.
 * - Together the pieces contain the response of Range. The last piece has the header, `more` and
 *   `count`.
 */
import type { ResponseHeader } from "../../../base/proto/generated/etcdserverpb/header.ts";
import {
  type RangeRequest,
  RangeRequest_SortTarget as Target,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { EncodedRange } from "../../../storage/mvcc/range/range-query.ts";
import type { EncodedRangePiece } from "../contract.ts";
import { revisionHeader } from "./encoded-responses.ts";

/** One message of a streamed range has about this many bytes of key-values. */
export const RANGE_STREAM_MESSAGE_BYTES = 512 * 1024;

/**
 * The number of keys in the first message of a streamed range. The size of the key-values is not
 * known yet at that point.
 */
const RANGE_STREAM_FIRST_KEYS = 16;

/** The most keys in a piece. With more, their bookkeeping would need more memory than their data. */
const PIECE_KEYS_MAX = 4_096;

/**
 * Yields the pieces of a range in key order. The header of the last piece has the revision that the
 * store had at the start.
 *
 * @param read reads one range from the store. The `count` of its result is used only if the request
 *   has `countOnly`.
 */
export async function* rangePieces(
  request: RangeRequest,
  read: (piece: RangeRequest) => Promise<EncodedRange>,
): AsyncGenerator<EncodedRangePiece> {
  if (request.countOnly) {
    const { revision, keyValues, more, count } = await read(request);
    yield { header: revisionHeader(revision), keyValues, more, count };
    return;
  }

  let { key, revision } = request;
  let header: ResponseHeader | undefined;
  let keysLeft = request.limit > 0 ? request.limit : Infinity;
  let keysRead = 0;
  let pieceKeys = RANGE_STREAM_FIRST_KEYS;

  for (;;) {
    const limit = Math.min(pieceKeys, keysLeft);
    const piece = await read({ ...request, key, revision, sortTarget: Target.KEY, limit });
    const { keyValues, more } = piece;
    keysRead += keyValues.length;
    keysLeft -= keyValues.length;

    // The first piece fixes the header, and the revision of all later pieces.
    header ??= revisionHeader(piece.revision);
    if (revision <= 0) revision = piece.revision;

    // The range has ended.
    if (!more) {
      yield { header, keyValues, more, count: keysRead };
      return;
    }
    key = keyAfter(piece.lastKey!);

    // The client's limit is reached, but `count` must include the keys beyond it.
    if (keysLeft === 0) {
      const rest = await read({ ...request, key, revision, limit: 0, countOnly: true });
      yield { header, keyValues, more, count: keysRead + rest.count };
      return;
    }

    yield { header: undefined, keyValues, more: false, count: 0 };
    pieceKeys = nextPieceKeys(pieceKeys, keyValues.bytes);
  }
}

/**
 * Returns how many key-values fill a message, if they are as large as those of the last piece. They
 * may be larger, so the number at most doubles from one piece to the next.
 */
function nextPieceKeys(lastKeyCount: number, lastBytes: number): number {
  const fittingKeys = Math.floor(
    (lastKeyCount * RANGE_STREAM_MESSAGE_BYTES) / Math.max(1, lastBytes),
  );
  return Math.max(1, Math.min(fittingKeys, 2 * lastKeyCount, PIECE_KEYS_MAX));
}

/** The smallest key greater than `key`. */
function keyAfter(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}
