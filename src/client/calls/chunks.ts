/** A unary method whose response is not decoded, and need not fit into memory. */
import { asRpcError } from "../errors.js";
import { excessOf, type MessageLimits } from "../message-limits.js";
import type { Method } from "./wire.js";

/** An encoded message, cut anywhere. */
export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** @param fits whether a response of this size can be held */
export function inChunks<Request>(
  { name, requestType }: Method<Request, unknown>,
  fits: (bytes: number) => boolean,
  limits: MessageLimits,
): Method<Request, Chunks> {
  return {
    name,
    requestType,
    responseType: { decode: (bytes) => [bytes] },
    oversize: { fits, take: (chunks, size) => checked(chunks, size, limits) },
  };
}

async function* checked(
  chunks: AsyncIterable<Uint8Array>,
  size: number,
  limits: MessageLimits,
): AsyncGenerator<Uint8Array> {
  const excess = excessOf(size, limits);
  try {
    for await (const chunk of chunks) {
      if (excess !== undefined) throw excess; // within the loop, whose end cancels the call
      yield chunk;
    }
  } catch (error) {
    throw asRpcError(error);
  }
}
