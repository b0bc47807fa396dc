/** Errors of calls, locks and elections, with etcd's texts. */
import { CodedError } from "../base/errors.js";
import { CLOSED_TEXT } from "../net/channel/index.js";
import { GRPC_STATUS_NAMES, GrpcStatus } from "../net/grpc/status.js";

/** A failed call. `message` has the format of etcd's own client. */
export class RpcError extends Error {
  override readonly name: string = "RpcError";
  readonly status: number;
  /** The text that was sent with the status. */
  readonly text: string;

  constructor(status: number, text: string, options?: ErrorOptions) {
    super(messageOf(status, text), options);
    this.status = status;
    this.text = text;
  }
}

/** Authentication failed: the call was not sent. */
export class LoginError extends RpcError {
  override readonly name = "LoginError";
}

/** Whether the client was closed: no call of it can succeed any more. */
export function isClosed(error: unknown): boolean {
  return error instanceof RpcError && error.status === GrpcStatus.cancelled && error.text === CLOSED_TEXT;
}

/** Whether a retry, or another endpoint, may succeed. */
export function isTransient(error: unknown): boolean {
  if (!(error instanceof RpcError) || isClosed(error)) return false;
  const { unavailable, deadlineExceeded, cancelled } = GrpcStatus;
  return error.status === unavailable || error.status === deadlineExceeded || error.status === cancelled;
}

/** Why a session, a mutex or an election cannot continue. The details are the texts of etcd's client. */
export class SessionError extends CodedError<"SESSION_OVER" | "ELECTION_NOT_LEADER" | "WATCH_LOST"> {
  override readonly name = "SessionError";
}

function messageOf(status: number, text: string): string {
  if (text.startsWith("etcdserver: ")) return text;
  if (status === GrpcStatus.deadlineExceeded) return "context deadline exceeded";
  return `rpc error: code = ${GRPC_STATUS_NAMES[status] ?? status} desc = ${text}`;
}
