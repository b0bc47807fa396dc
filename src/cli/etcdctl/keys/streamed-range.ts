/**
 * Receives a range in several messages, for `get --stream`. The result is one encoded response:
 * protobuf reads the parts, one after the other, as a single message with all their key-values.
 *
 * The header is printed first, but the server sends it last. So the parts are held until the end,
 * like the response of any other `get`. If they outgrow the memory, they are dropped. A small read
 * then fetches a header, and the range is read again at its revision and printed as it arrives.
 */
import type { ResponseHeader } from "../../../base/proto/generated/etcdserverpb/header.ts";
import { RangeRequest, RangeResponse } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { Chunks } from "../../../client/calls/chunks.ts";
import type { Client } from "../../../client/client.ts";

/** The methods of the client that this file uses. */
export type RangeReader = Pick<Client, "range" | "rangeStream">;

/**
 * Reads a range with `RangeStream`, and returns it as an encoded `RangeResponse` that begins with
 * its header.
 *
 * @param fitsInMemory tells whether a response of this size can be held
 */
export async function streamedRange(
  client: RangeReader,
  request: RangeRequest,
  fitsInMemory: (bytes: number) => boolean,
): Promise<Chunks> {
  const heldResponse = await maybeHeldResponse(client, request, fitsInMemory);
  if (heldResponse !== undefined) return heldResponse;

  // Fetch a header with a read of the range's first key, because the user may have no permission
  // for any key outside of the range.
  const { key, serializable } = request;
  const { header } = await client.range(
    RangeRequest.create({ key, serializable, countOnly: true }),
  );
  const revision = request.revision > 0 ? request.revision : (header?.revision ?? 0);
  return arrivingResponse(client, { ...request, revision }, header);
}

/** Receives the whole response into memory. Returns undefined as soon as it is too large. */
async function maybeHeldResponse(
  client: RangeReader,
  request: RangeRequest,
  fitsInMemory: (bytes: number) => boolean,
): Promise<Uint8Array[] | undefined> {
  const chunks: Uint8Array[] = [];
  let heldBytes = 0;
  let header: ResponseHeader | undefined;
  for await (const { rangeResponse } of client.rangeStream(request)) {
    if (rangeResponse === undefined) continue;
    header = rangeResponse.header ?? header;
    const chunk = encodeWithoutHeader(rangeResponse);
    heldBytes += chunk.length;
    if (!fitsInMemory(heldBytes)) return undefined;
    chunks.push(chunk);
  }
  return [encodeHeader(header), ...chunks];
}

/** Yields the given header, and then the parts of the range as they arrive. */
async function* arrivingResponse(
  client: RangeReader,
  request: RangeRequest,
  header: ResponseHeader | undefined,
): AsyncGenerator<Uint8Array> {
  yield encodeHeader(header);
  for await (const { rangeResponse } of client.rangeStream(request)) {
    if (rangeResponse !== undefined) yield encodeWithoutHeader(rangeResponse);
  }
}

function encodeHeader(header: ResponseHeader | undefined): Uint8Array {
  return RangeResponse.encode(RangeResponse.create({ header })).finish();
}

function encodeWithoutHeader(part: RangeResponse): Uint8Array {
  return RangeResponse.encode({ ...part, header: undefined }).finish();
}
