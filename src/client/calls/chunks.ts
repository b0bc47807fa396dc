/**
 * Turns a unary method into a method whose response is not decoded, and need not fit into memory.
 * `Client.rangeChunks` uses it for very large ranges.
 */
import { asRpcError } from "../errors.ts";
import { type MessageLimits, responseSizeError } from "../message-limits.ts";
import type { Method } from "./wire.ts";

/** The pieces of one encoded message. A piece may end anywhere, even inside a field. */
export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/**
 * Returns a method that sends the same request, and returns the response as chunks.
 *
 * @param fits says whether a response of this size may be held in memory. Such a response is one
 *   chunk, and a larger response is received at the pace of its reader.
 */
export function chunkedMethod<Request>(
  { name, requestType }: Method<Request, unknown>,
  fits: (bytes: number) => boolean,
  limits: MessageLimits,
): Method<Request, Chunks> {
  const take = (chunks: AsyncIterable<Uint8Array>, bytes: number): Chunks => {
    const sizeError = responseSizeError(bytes, limits);
    if (sizeError !== undefined) throw sizeError;
    return withRpcErrors(chunks);
  };
  return {
    name,
    requestType,
    responseType: { decode: (bytes) => [bytes] },
    oversize: { fits, take },
  };
}

/** Yields the chunks, and converts an error of the channel into an `RpcError`. */
async function* withRpcErrors(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  try {
    yield* chunks;
  } catch (error) {
    throw asRpcError(error);
  }
}
