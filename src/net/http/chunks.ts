/**
 * Encodes the body of a response with `Transfer-Encoding: chunked`. It never merges or splits the
 * handler's chunks, because some clients parse each chunk on its own.
 */
import type { BodyPart, LongChunk } from "./messages.ts";

const LINE_END = Buffer.from("\r\n");

/**
 * Yields the encoded body, without the empty chunk that ends it. Each yielded list is meant for one
 * write, and may be empty.
 */
export async function* encodeChunks(body: AsyncIterable<BodyPart>): AsyncGenerator<Uint8Array[]> {
  for await (const part of body) {
    if (typeof part === "function") {
      yield* encodeLongChunk(part);
    } else if (Array.isArray(part)) {
      yield [Buffer.concat(part.flatMap(encodeChunk))];
    } else {
      yield encodeChunk(part);
    }
  }
}

/** Returns the pieces of one chunk. Empty content gets no chunk, because that would end the body. */
function encodeChunk(content: Uint8Array): Uint8Array[] {
  return content.length === 0 ? [] : [sizeLine(content.length), content, LINE_END];
}

async function* encodeLongChunk(generatePieces: LongChunk): AsyncGenerator<Uint8Array[]> {
  // The first pass only measures the chunk. Its empty lists let the writer stop if the client has
  // disconnected.
  let size = 0;
  for await (const { length } of generatePieces()) {
    size += length;
    yield [];
  }
  if (size === 0) return;

  yield [sizeLine(size)];
  for await (const piece of generatePieces()) yield [piece];
  yield [LINE_END];
}

function sizeLine(size: number): Uint8Array {
  return Buffer.from(`${size.toString(16)}\r\n`, "latin1");
}
