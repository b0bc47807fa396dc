/**
 * Converts the error of a failed call into one of the error classes of npm `etcd3`. etcd's text
 * decides first, because several of its errors share a gRPC status. For any other text, the status
 * decides.
 */
import { LoginError, RpcError } from "../../errors.ts";
import {
  EtcdAuthenticationFailedError,
  EtcdError,
  EtcdInvalidAuthTokenError,
  EtcdLeaseInvalidError,
  EtcdPermissionDeniedError,
  EtcdRoleExistsError,
  EtcdRoleNotFoundError,
  EtcdRoleNotGrantedError,
  EtcdUserExistsError,
  EtcdUserNotFoundError,
  GRPCAbortedError,
  GRPCAlreadyExistsError,
  GRPCCancelledError,
  GRPCDataLossError,
  GRPCDeadlineExceededError,
  GRPCFailedPreconditionError,
  GRPCGenericError,
  GRPCInternalError,
  GRPCInvalidArgumentError,
  GRPCNotFoundError,
  GRPCNotImplementedError,
  GRPCOutOfRangeError,
  GRPCResourceExhastedError,
  GRPCUnauthenticatedError,
  GRPCUnavailableError,
  GRPCUnknownError,
  isRecoverableError,
} from "./errors.ts";

type ErrorClass = new (message: string) => Error;

/** The classes for the errors whose message contains one of these texts of etcd. */
const CLASSES_BY_TEXT: readonly (readonly [text: string, type: ErrorClass])[] = [
  ["etcdserver: role name already exists", EtcdRoleExistsError],
  ["etcdserver: user name already exists", EtcdUserExistsError],
  ["etcdserver: role is not granted to the user", EtcdRoleNotGrantedError],
  ["etcdserver: role name not found", EtcdRoleNotFoundError],
  ["etcdserver: user name not found", EtcdUserNotFoundError],
  ["etcdserver: authentication failed, invalid user ID or password", EtcdAuthenticationFailedError],
  ["etcdserver: permission denied", EtcdPermissionDeniedError],
  ["etcdserver: invalid auth token", EtcdInvalidAuthTokenError],
  ["etcdserver: requested lease not found", EtcdLeaseInvalidError],
];

/**
 * The name and the class of each gRPC status, at the index of its code. Messages show the name as
 * in `INVALID_ARGUMENT`, as gRPC's clients for Node do.
 */
const CLASSES_BY_STATUS: readonly (readonly [name: string, type: ErrorClass])[] = [
  ["ok", GRPCGenericError],
  ["cancelled", GRPCCancelledError],
  ["unknown", GRPCUnknownError],
  ["invalid argument", GRPCInvalidArgumentError],
  ["deadline exceeded", GRPCDeadlineExceededError],
  ["not found", GRPCNotFoundError],
  ["already exists", GRPCAlreadyExistsError],
  ["permission denied", EtcdPermissionDeniedError],
  ["resource exhausted", GRPCResourceExhastedError],
  ["failed precondition", GRPCFailedPreconditionError],
  ["aborted", GRPCAbortedError],
  ["out of range", GRPCOutOfRangeError],
  ["unimplemented", GRPCNotImplementedError],
  ["internal", GRPCInternalError],
  ["unavailable", GRPCUnavailableError],
  ["data loss", GRPCDataLossError],
  ["unauthenticated", GRPCUnauthenticatedError],
];

/** Returns the error for a message of etcd. It is an `EtcdError` if no other class applies. */
export function castGrpcErrorMessage(message: string): Error {
  const errorClass = classOfText(message) ?? EtcdError;
  return new errorClass(message);
}

/**
 * Converts a plain `Error` of a gRPC client into an error of this interface. An instance of any
 * other class is returned unchanged.
 */
export function castGrpcError(error: Error): Error {
  if (error.constructor !== Error) return error;

  const { code } = error as Error & { readonly code?: unknown };
  const statusClass = typeof code === "number" ? CLASSES_BY_STATUS[code]?.[1] : undefined;
  const fallbackClass = error.message.includes("etcdserver:") ? EtcdError : GRPCGenericError;
  const errorClass = classOfText(error.message) ?? statusClass ?? fallbackClass;
  return withCause(new errorClass(error.message), error);
}

/**
 * Converts an `RpcError` of `Client` into an error of this interface, with the `RpcError` as its
 * `cause`. Any other `Error`, such as the reason of a signal, is returned unchanged.
 */
export function asEtcd3Error(thrown: unknown): Error {
  if (!(thrown instanceof RpcError)) {
    return thrown instanceof Error ? thrown : new GRPCGenericError(String(thrown));
  }
  const [statusName, statusClass] = CLASSES_BY_STATUS[thrown.status] ?? ["", GRPCGenericError];

  // A login that timed out or found no server says nothing about the password.
  const isRejectedLogin = thrown instanceof LoginError && !isRecoverableError(new statusClass(""));
  const fallbackClass = isRejectedLogin ? EtcdAuthenticationFailedError : statusClass;
  const errorClass = classOfText(thrown.text) ?? fallbackClass;

  const shownName = statusName.toUpperCase().replaceAll(" ", "_");
  return withCause(new errorClass(`${thrown.status} ${shownName}: ${thrown.text}`), thrown);
}

function classOfText(text: string): ErrorClass | undefined {
  return CLASSES_BY_TEXT.find(([knownText]) => text.includes(knownText))?.[1];
}

/** Sets `cause` as the constructor of `Error` would. Not all of these classes take that option. */
function withCause(error: Error, cause: Error): Error {
  return Object.defineProperty(error, "cause", {
    value: cause,
    configurable: true,
    writable: true,
  });
}
