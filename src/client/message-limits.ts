/** Limits on the size of each message that a client sends and receives, with gRPC's errors. */
import { GrpcStatus } from "../net/grpc/status.js";
import { RpcError, UnsentError } from "./errors.js";

/** Largest request that etcd's client sends. */
const REQUEST_BYTES_MAX = 2 * 1024 * 1024;

/** The limits among the options of a client. */
export interface MessageLimits {
  /** Largest request that is sent; 2 MiB when omitted. */
  readonly requestBytesMax?: number | undefined;
  /** Largest response that is accepted, in streams too; no limit when omitted. */
  readonly responseBytesMax?: number | undefined;
}

/** Returns the message. @throws RpcError if it is too large */
export function checkRequest(message: Uint8Array, { requestBytesMax = REQUEST_BYTES_MAX }: MessageLimits): Uint8Array {
  return limited(message, requestBytesMax, "trying to send", UnsentError);
}

/** Returns the message. @throws RpcError if it is too large */
export function checkResponse(message: Uint8Array, { responseBytesMax = Infinity }: MessageLimits): Uint8Array {
  return limited(message, responseBytesMax, "grpc: received", RpcError);
}

function limited(message: Uint8Array, bytesMax: number, action: string, Failure: typeof RpcError): Uint8Array {
  if (message.length <= bytesMax) return message;
  const text = `${action} message larger than max (${message.length} vs. ${bytesMax})`;
  throw new Failure(GrpcStatus.resourceExhausted, text);
}
