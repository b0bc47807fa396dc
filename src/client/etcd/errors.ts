/** The errors of `Etcd`, from those of its calls. */
import { CodedError } from "../../base/errors.js";
import { GrpcStatus } from "../../net/grpc/status.js";
import { isClosed, LoginError, RpcError } from "../errors.js";
import { UnreachableError } from "../unreachable.js";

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

/** A call, a watch or a lease has failed. `cause` has the server's answer, if there was one. */
export class EtcdError extends CodedError<EtcdErrorCode> {
  override readonly name = "EtcdError";
}

/** Texts with which a server rejects a write before it does anything. */
const NOT_EXECUTED: readonly string[] = ["etcdserver: too many requests", "etcdserver: no leader"];

/** With any other status, the server has rejected the call. */
const MAY_BE_EXECUTED: readonly number[] = [
  GrpcStatus.cancelled,
  GrpcStatus.unknown,
  GrpcStatus.deadlineExceeded,
  GrpcStatus.internal,
  GrpcStatus.unavailable,
];

/** @param isRepeatable whether the call may be executed twice */
export function isWorthRepeating(error: unknown, isRepeatable: boolean): boolean {
  if (!(error instanceof RpcError) || error instanceof UnreachableError) return false;
  return NOT_EXECUTED.includes(error.text) || (isRepeatable && error.status === GrpcStatus.unavailable);
}

/** @param isRead whether the call changes nothing; the error of a write says whether it may have been executed */
export function asEtcdError(error: unknown, isRead: boolean): unknown {
  if (!(error instanceof RpcError)) return error;
  if (error instanceof LoginError && error.cause instanceof UnreachableError) return asEtcdError(error.cause, isRead);
  const [code, detail] = describe(error, isRead);
  return new EtcdError(code, detail, { cause: error });
}

function describe(error: RpcError, isRead: boolean): [code: EtcdErrorCode, detail: string] {
  const { text, status } = error;
  if (error instanceof UnreachableError) return ["NOT_CONNECTED", `no connection to ${error.reason}`];
  if (error instanceof LoginError) return ["LOGIN_FAILED", text];
  if (isClosed(error)) return ["CLIENT_CLOSED", text];
  if (text === "etcdserver: user name is empty") {
    return ["PERMISSION_DENIED", "the cluster requires a user: connect with the options user and password"];
  }
  if (text.endsWith("has been compacted")) return ["REVISION_COMPACTED", text];
  if (status === GrpcStatus.permissionDenied || status === GrpcStatus.unauthenticated) {
    return ["PERMISSION_DENIED", text];
  }
  if (!MAY_BE_EXECUTED.includes(status) || NOT_EXECUTED.includes(text)) return ["CALL_REJECTED", text];
  if (isRead) return ["CALL_TIMEOUT", `no answer in time: ${text}`];
  return ["WRITE_UNCERTAIN", `the write may have been executed, read before you repeat it: ${text}`];
}
