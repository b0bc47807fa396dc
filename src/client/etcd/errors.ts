/**
 * Converts the errors of `Client` into those of `Etcd`. An `RpcError` has what the server or the
 * connection has said. An `EtcdError` adds a code that says what became of the call, above all
 * whether a write may have been executed.
 */
import { CodedError } from "../../base/errors.ts";
import type { WatchResponse } from "../../base/proto/generated/etcdserverpb/watch.ts";
import { GrpcStatus } from "../../net/grpc/status.ts";
import type { ErrorReason } from "../calls/error-meanings.ts";
import {
  hadNoEffect,
  isClosed,
  isMemberFault,
  isTransient,
  LoginError,
  reasonOf,
  RpcError,
  UnsentError,
} from "../errors.ts";
import { UnreachableError } from "../unreachable.ts";

/** Codes of an `EtcdError`. */
export type EtcdErrorCode =
  | "NOT_CONNECTED"
  | "CALL_TIMEOUT"
  | "WRITE_UNCERTAIN"
  | "LOGIN_FAILED"
  | "PERMISSION_DENIED"
  | "REVISION_COMPACTED"
  | "CALL_REJECTED"
  | "STM_CONFLICT"
  | "LEASE_LOST"
  | "CLIENT_CLOSED";

/** How etcd's text ends if authentication is enabled and the call has no user. */
const NO_USER_SUFFIX = ": user name is empty";
const NO_USER_ADVICE = "the cluster requires a user: connect with the options user and password";

/** A call, a watch or a lease has failed. `cause` has the server's error, if it has sent one. */
export class EtcdError extends CodedError<EtcdErrorCode> {
  override readonly name = "EtcdError";
  /**
   * Why the call failed, such as `DATABASE_FULL`, if the server has said so. `code` says what
   * became of the call.
   */
  readonly reason: ErrorReason | undefined = reasonOf(this.cause);
}

export function hasCode(error: unknown, code: EtcdErrorCode): boolean {
  return error instanceof EtcdError && error.code === code;
}

/**
 * Whether a failed call is safe to retry, and a retry may succeed.
 *
 * @param isIdempotent whether the call may be executed twice
 */
export function shouldRetry(error: RpcError, isIdempotent: boolean): boolean {
  if (!isTransient(error) || error instanceof UnreachableError) return false;
  return isIdempotent || hadNoEffect(error);
}

/**
 * Converts an `RpcError` into an `EtcdError`. Any other error, such as the reason of a signal, is
 * returned unchanged.
 *
 * @param isRead whether the call changes nothing. Only a write can become `WRITE_UNCERTAIN`.
 */
export function asEtcdError(error: unknown, isRead: boolean): unknown {
  if (!(error instanceof RpcError)) return error;

  // An outage or the end of the client says nothing about the password, so the cause is reported.
  // It counts as the failure of a read, because the call itself was not sent.
  const isInterruptedLogin =
    error instanceof LoginError && (isMemberFault(error) || isClosed(error));
  if (isInterruptedLogin) return asEtcdError(error.cause, true);

  const [code, detail] = classify(error, isRead);
  return new EtcdError(code, detail, { cause: error });
}

/** Returns the code and the text for a failed call. The first case that applies decides. */
function classify(error: RpcError, isRead: boolean): [code: EtcdErrorCode, detail: string] {
  const { text, status } = error;

  // These causes mean the same for reads and writes.
  if (error instanceof UnreachableError) {
    return ["NOT_CONNECTED", `no connection to ${error.reason}`];
  }
  if (error instanceof LoginError) return ["LOGIN_FAILED", text];
  if (isClosed(error)) return ["CLIENT_CLOSED", text];
  if (text.endsWith(NO_USER_SUFFIX)) return ["PERMISSION_DENIED", NO_USER_ADVICE];
  if (text.endsWith("has been compacted")) return ["REVISION_COMPACTED", text];
  if (isDenied(error)) return ["PERMISSION_DENIED", text];
  if (error instanceof UnsentError && isTransient(error)) {
    const code = status === GrpcStatus.deadlineExceeded ? "CALL_TIMEOUT" : "NOT_CONNECTED";
    return [code, `the call was not sent: ${text}`];
  }
  if (hadNoEffect(error)) return ["CALL_REJECTED", text];

  // The server may have executed the request.
  if (!isRead) {
    const detail = `the write may have been executed, read before you repeat it: ${text}`;
    return ["WRITE_UNCERTAIN", detail];
  }
  if (reasonOf(error) === "DATABASE_FULL") return ["CALL_REJECTED", text];
  return ["CALL_TIMEOUT", `no response in time: ${text}`];
}

/** Whether a call lacks a permission or a valid token. Some denials show only in their text. */
function isDenied({ status, text }: RpcError): boolean {
  if (status === GrpcStatus.permissionDenied || status === GrpcStatus.unauthenticated) return true;
  return /^auth: (permission denied|invalid auth token)$/.test(text);
}

/**
 * Returns the error for a response that cancels a watch.
 *
 * @param nextRevision the revision at which the watch was to continue
 */
export function cancellationError(response: WatchResponse, nextRevision: number): EtcdError {
  const { compactRevision, cancelReason } = response;
  if (compactRevision > 0) {
    // A server gives no reason for a compaction. The cancellation that `watch-restores.ts` makes up
    // after a restore has a reason.
    const reason =
      cancelReason ||
      `changes from revision ${nextRevision} on are requested, and the oldest kept is ${compactRevision}`;
    return new EtcdError("REVISION_COMPACTED", `${reason}: read the keys again, then watch`);
  }
  if (cancelReason.endsWith(NO_USER_SUFFIX)) {
    return new EtcdError("PERMISSION_DENIED", NO_USER_ADVICE);
  }
  if (/permission denied|invalid auth token/.test(cancelReason)) {
    return new EtcdError("PERMISSION_DENIED", cancelReason);
  }
  return new EtcdError("CALL_REJECTED", cancelReason || "the server canceled the watch");
}
