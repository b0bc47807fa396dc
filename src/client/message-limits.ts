/**
 * Limits on the size of each message that a client sends and receives. The errors have the status
 * and the texts of Go's gRPC library.
 */
import { GrpcStatus } from "../net/grpc/status.ts";
import { RpcError, UnsentError } from "./errors.ts";

/** etcd's Go client has the same default. */
const REQUEST_BYTES_MAX_DEFAULT = 2 * 1024 * 1024;

/** The limits among the options of a client. */
export interface MessageLimits {
  /** Largest request that is sent; 2 MiB when omitted. */
  readonly requestBytesMax?: number | undefined;
  /** Largest response that is accepted, in streams too; no limit when omitted. */
  readonly responseBytesMax?: number | undefined;
}

/**
 * Checks the size of an encoded request, and returns the request.
 *
 * @throws UnsentError if the request is too large
 */
export function checkRequestSize(
  message: Uint8Array,
  { requestBytesMax = REQUEST_BYTES_MAX_DEFAULT }: MessageLimits,
): Uint8Array {
  if (message.length <= requestBytesMax) return message;
  const text = `trying to send ${tooLargeText(message.length, requestBytesMax)}`;
  throw new UnsentError(GrpcStatus.resourceExhausted, text);
}

/** Returns the error for a response of this size, or undefined if the size is allowed. */
export function responseSizeError(
  bytes: number,
  { responseBytesMax = Infinity }: MessageLimits,
): RpcError | undefined {
  if (bytes <= responseBytesMax) return undefined;
  const text = `grpc: received ${tooLargeText(bytes, responseBytesMax)}`;
  return new RpcError(GrpcStatus.resourceExhausted, text);
}

function tooLargeText(bytes: number, bytesMax: number): string {
  return `message larger than max (${bytes} vs. ${bytesMax})`;
}
