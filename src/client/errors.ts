/**
 * The errors of calls, locks and elections, and the questions that decide about a retry: has the
 * member failed or the request, and may the request have had an effect? For the errors of a server,
 * the table in `calls/error-meanings.ts` decides.
 */
import { CodedError } from "../base/errors.ts";
import { CLOSED_TEXT } from "../net/channel/channel.ts";
import { GRPC_STATUS_NAMES, GrpcError, GrpcStatus } from "../net/grpc/status.ts";
import { type ErrorReason, meaningOf } from "./calls/error-meanings.ts";

/** A failed call. `message` has the format of etcd's own client. */
export class RpcError extends Error {
  override readonly name: string = "RpcError";
  /** The gRPC status code. */
  readonly status: number;
  /** The text that was sent with the status. */
  readonly text: string;

  constructor(status: number, text: string, options?: ErrorOptions) {
    super(messageOf(status, text), options);
    this.status = status;
    this.text = text;
  }
}

/** A call has failed before its request reached a server, so the request has had no effect. */
export class UnsentError extends RpcError {}

/** Authentication failed: the call was not sent. */
export class LoginError extends RpcError {
  override readonly name = "LoginError";
}

/**
 * Why a session, a mutex or an election cannot continue. Where etcd's Go client has the same error,
 * the detail is that client's text.
 *
 * - `SESSION_OVER`: the session has ended, or its key in the queue is gone.
 * - `QUEUE_LEFT`: `unlock` or `resign` was called while the call waited.
 * - `ELECTION_NOT_LEADER`: `proclaim` was called without a key in the election.
 * - `WATCH_LOST`: the server has canceled the watch that a wait depends on.
 */
export class SessionError extends CodedError<
  "SESSION_OVER" | "QUEUE_LEFT" | "ELECTION_NOT_LEADER" | "WATCH_LOST"
> {
  override readonly name = "SessionError";
}

/** Whether a call has failed because the client was closed. No later call can succeed then. */
export function isClosed(error: unknown): boolean {
  return (
    error instanceof RpcError && error.status === GrpcStatus.cancelled && error.text === CLOSED_TEXT
  );
}

/**
 * Whether a retry may succeed, perhaps at another endpoint. That is so for each fault of a member
 * except the alarm CORRUPT, which stops the writes of all members.
 */
export function isTransient(error: unknown): boolean {
  return isMemberFault(error) && reasonOf(error) !== "CLUSTER_CORRUPT";
}

/**
 * Whether the member or the connection to it has failed, and not the request. Another member may
 * then be able to serve the request.
 */
export function isMemberFault(error: unknown): error is RpcError {
  return error instanceof RpcError && !isClosed(error) && meaningOf(error).isMemberFault;
}

/** Whether it is certain that the failed request has changed nothing, and never will. */
export function hadNoEffect(error: RpcError): boolean {
  const wasNotSent = error instanceof UnsentError || error instanceof LoginError;
  return wasNotSent || !meaningOf(error).mayHaveEffect;
}

/**
 * Whether the server has rejected the request itself, or the client is closed. In both cases, it
 * does not help to send the same request again.
 */
export function isRejection(error: unknown): boolean {
  if (isClosed(error)) return true;
  return error instanceof RpcError && !isMemberFault(error) && hadNoEffect(error);
}

/** Returns the cause of an error, if it is among the causes that a program can act on. */
export function reasonOf(error: unknown): ErrorReason | undefined {
  return error instanceof RpcError ? meaningOf(error).reason : undefined;
}

/**
 * Converts what a channel has thrown into an `RpcError`. An `Error` that is no `GrpcError`, such as
 * the reason of a signal, is returned unchanged.
 */
export function asRpcError(error: unknown): Error {
  if (error instanceof GrpcError) {
    // A channel wraps what a decoder throws, such as the error for a response that is too large.
    if (error.cause instanceof RpcError) return error.cause;
    return new RpcError(error.status, error.text, { cause: error.cause ?? error });
  }
  return error instanceof Error ? error : new RpcError(GrpcStatus.unknown, String(error));
}

/** Formats an error as etcd's Go client does. */
function messageOf(status: number, text: string): string {
  if (text.startsWith("etcdserver: ")) return text;
  if (status === GrpcStatus.deadlineExceeded) return "context deadline exceeded";
  return `rpc error: code = ${GRPC_STATUS_NAMES[status] ?? status} desc = ${text}`;
}
