/** Turns a message that a client has received into a buffer that the call's user may keep. */
import { GrpcError, GrpcStatus } from "../grpc/status.ts";

/**
 * A message that fills less than this share of its input buffer is copied, so that it does not keep
 * that whole buffer alive.
 */
const UNCOPIED_SHARE_MIN = 1 / 4;

/** The size of the largest message that zlib returns. */
const MESSAGE_BYTES_MAX = 2 ** 31 - 1;

/** Returns an uncompressed message as a `Buffer`: a copy if it is small, and otherwise a view. */
export function keepMessage(message: Uint8Array): Buffer {
  const { buffer, byteOffset, length } = message;
  return length < buffer.byteLength * UNCOPIED_SHARE_MIN
    ? Buffer.from(message)
    : Buffer.from(buffer, byteOffset, length);
}

/**
 * Decompresses a message.
 *
 * @param encoding the response's header `grpc-encoding`
 * @throws GrpcError if the encoding is not gzip, or if the data is invalid
 */
export async function decompress(
  message: Uint8Array,
  encoding: string | undefined,
): Promise<Buffer> {
  if (encoding !== "gzip") {
    throw new GrpcError(
      GrpcStatus.unimplemented,
      `the response is compressed with ${encoding ?? "an unnamed method"}`,
    );
  }

  // Few programs receive compressed messages, so zlib is loaded only on demand.
  const { GzipQueue } = await import("../grpc/gzip-queue.ts");
  return new Promise((resolve, reject) => {
    new GzipQueue().decompress(message, MESSAGE_BYTES_MAX, (result) => {
      if (result instanceof GrpcError) {
        reject(result);
      } else {
        resolve(Buffer.from(result.buffer, result.byteOffset, result.length));
      }
    });
  });
}
