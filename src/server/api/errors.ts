/**
 * Converts the errors of all modules to what a client gets: a gRPC status and a text.
 *
 * Inside Walnut, an error has a code and a detailed sentence. But etcd's clients recognize an error
 * by its status and its exact text, and decide by them whether to retry. So one table maps each
 * code to the status and the text of etcd 3.5. `toClientErrorOfVersion` adds the changes of later
 * versions.
 *
 * As in etcd, an error without an entry is reported as UNKNOWN, with its own message. Stack traces
 * are never sent.
 */
import type { WireError } from "../../base/binary/wire.ts";
import { CodedError, InvariantError } from "../../base/errors.ts";
import { GrpcError, GrpcStatus } from "../../net/grpc/status.ts";
import type { ResponseBehaviour } from "../../base/versions/responses.ts";

/** An error in the form in which it is sent to a client. */
export interface ClientError {
  readonly status: GrpcStatus;
  readonly text: string;
}

const {
  invalidArgument,
  outOfRange,
  resourceExhausted,
  notFound,
  failedPrecondition,
  unavailable,
  unknown,
} = GrpcStatus;

/** An error with etcd's usual prefix. */
function etcdError(status: GrpcStatus, text: string): ClientError {
  return { status, text: `etcdserver: ${text}` };
}

/** An error that etcd passes on from another Go package, without a status and without its prefix. */
function plainGoError(text: string): ClientError {
  return { status: unknown, text };
}

/**
 * The errors that clients get, by error code. The codes that begin with `API_` are thrown by the
 * handlers in this directory.
 *
 * The status is UNKNOWN wherever etcd 3.5 sends no status of its own. Most of these errors are
 * missing in etcd's `toGRPCErrorMap`. `SERVER_TOO_MANY_REQUESTS` and `SERVER_NOT_ENOUGH_STARTED`
 * are listed there, but with the error type of etcd's Go client, in which the gRPC library finds no
 * status.
 */
export const CLIENT_ERRORS = {
  API_EMPTY_KEY: etcdError(invalidArgument, "key is not provided"),
  API_VALUE_PROVIDED: etcdError(invalidArgument, "value is provided"),
  API_LEASE_PROVIDED: etcdError(invalidArgument, "lease is provided"),
  API_TOO_MANY_OPERATIONS: etcdError(invalidArgument, "too many operations in txn request"),
  API_DUPLICATE_KEY: etcdError(invalidArgument, "duplicate key given in txn request"),
  // This is the text of etcd 3.6. etcd 3.5 crashes on an unknown sort target.
  API_INVALID_SORT: etcdError(invalidArgument, "invalid sort option"),
  API_BAD_CLIENT_VERSION: etcdError(invalidArgument, "invalid client api version"),
  // etcd 3.5 crashes on an unknown alarm, so it has no text for this.
  API_UNKNOWN_ALARM: etcdError(invalidArgument, "unknown alarm"),
  // These two are the texts of etcd 3.7, where they have no prefix either.
  API_STREAM_SORTED: {
    status: GrpcStatus.unimplemented,
    text: "RangeStream does not support custom sort orders",
  },
  API_STREAM_FILTERED: {
    status: GrpcStatus.unimplemented,
    text: "RangeStream does not support revision filters",
  },
  API_NOT_FOR_LEARNER: etcdError(unavailable, "rpc not supported for learner"),
  API_BAD_TRANSFEREE: etcdError(failedPrecondition, "bad leader transferee"),
  API_BAD_URLS: etcdError(invalidArgument, "given member URLs are invalid"),

  AUTH_ROOT_USER_MISSING: etcdError(failedPrecondition, "root user does not exist"),
  AUTH_ROOT_ROLE_MISSING: etcdError(failedPrecondition, "root user does not have root role"),
  AUTH_USER_EXISTS: etcdError(failedPrecondition, "user name already exists"),
  AUTH_USER_EMPTY: etcdError(invalidArgument, "user name is empty"),
  AUTH_USER_NOT_FOUND: etcdError(failedPrecondition, "user name not found"),
  AUTH_ROLE_EXISTS: etcdError(failedPrecondition, "role name already exists"),
  AUTH_ROLE_NOT_FOUND: etcdError(failedPrecondition, "role name not found"),
  AUTH_ROLE_EMPTY: etcdError(invalidArgument, "role name is empty"),
  AUTH_ROLE_NOT_GRANTED: etcdError(failedPrecondition, "role is not granted to the user"),
  AUTH_FAILED: etcdError(invalidArgument, "authentication failed, invalid user ID or password"),
  AUTH_PERMISSION_NOT_GIVEN: etcdError(invalidArgument, "permission not given"),
  AUTH_PERMISSION_NOT_GRANTED: etcdError(
    failedPrecondition,
    "permission is not granted to the role",
  ),
  AUTH_PERMISSION_DENIED: etcdError(GrpcStatus.permissionDenied, "permission denied"),
  AUTH_NOT_ENABLED: etcdError(failedPrecondition, "authentication is not enabled"),
  AUTH_OLD_REVISION: etcdError(invalidArgument, "revision of auth store is old"),
  AUTH_TOKEN_INVALID: etcdError(GrpcStatus.unauthenticated, "invalid auth token"),
  AUTH_MANAGEMENT_INVALID: etcdError(invalidArgument, "invalid auth management"),
  // These three have no status in etcd. Their prefix names the Go package that creates them.
  AUTH_NO_PASSWORD_USER: plainGoError(
    "auth: authentication failed, password was given for no password user",
  ),
  AUTH_PASSWORD_TOO_LONG: plainGoError("bcrypt: password length exceeds 72 bytes"),
  AUTH_VERIFY_ONLY: plainGoError("auth: token signing attempted with verify-only key"),
  // etcd crashes on such a name, so it has no text for this.
  AUTH_NAME_TOO_LONG: etcdError(invalidArgument, "name is too long"),

  KEY_NOT_FOUND: etcdError(invalidArgument, "key not found"),
  MVCC_COMPACTED: etcdError(outOfRange, "mvcc: required revision has been compacted"),
  MVCC_FUTURE_REVISION: etcdError(outOfRange, "mvcc: required revision is a future revision"),

  LEASE_NOT_FOUND: etcdError(notFound, "requested lease not found"),
  LEASE_EXISTS: etcdError(failedPrecondition, "lease already exists"),
  LEASE_TTL_TOO_LARGE: etcdError(outOfRange, "too large lease TTL"),

  // These are errors of etcd's Lock and Election services, and of the internal client behind them.
  LOCK_SESSION_EXPIRED: plainGoError("mutex: session is expired"),
  ELECTION_NOT_LEADER: plainGoError("election: not leader"),
  ELECTION_NO_LEADER: plainGoError("election: no leader"),
  ELECTION_LEADER_MISSING: plainGoError('"leader" field must be provided'),

  MEMBER_ID_REMOVED: etcdError(notFound, "member not found"),
  MEMBER_NOT_FOUND: etcdError(notFound, "member not found"),
  MEMBER_EXISTS: etcdError(failedPrecondition, "member ID already exist"),
  MEMBER_PEER_URL_EXISTS: etcdError(failedPrecondition, "Peer URLs already exists"),
  MEMBER_NOT_LEARNER: etcdError(failedPrecondition, "can only promote a learner member"),
  MEMBER_TOO_MANY_LEARNERS: etcdError(failedPrecondition, "too many learner members in cluster"),

  SERVER_NO_SPACE: etcdError(resourceExhausted, "mvcc: database space exceeded"),
  // This must not have the status of NOSPACE, on which clients retry or treat the whole cluster as
  // full. `toClientError` appends the error's detail, which names the key prefix.
  SERVER_PREFIX_FULL: { status: failedPrecondition, text: "walnut: prefix quota exceeded" },
  SERVER_CORRUPT: etcdError(GrpcStatus.dataLoss, "corrupt cluster"),
  SERVER_TOO_MANY_REQUESTS: etcdError(unknown, "too many requests"),
  SERVER_REQUEST_TOO_LARGE: etcdError(invalidArgument, "request is too large"),
  SERVER_TIMEOUT: etcdError(unavailable, "request timed out"),
  SERVER_TIMEOUT_LEADER_FAILED: etcdError(
    unavailable,
    "request timed out, possibly due to previous leader failure",
  ),
  SERVER_TIMEOUT_CONNECTION_LOST: etcdError(
    unavailable,
    "request timed out, possibly due to connection lost",
  ),
  SERVER_TIMEOUT_APPLIED_INDEX: etcdError(
    unavailable,
    "request timed out, waiting for the applied index took too long",
  ),
  SERVER_TIMEOUT_LEADER_TRANSFER: etcdError(
    unknown,
    "request timed out, leader transfer took too long",
  ),
  // The caller has canceled, so nobody reads this text.
  SERVER_CANCELED: etcdError(unknown, "request cancelled"),
  SERVER_LEADER_CHANGED: etcdError(unavailable, "leader changed"),
  SERVER_NO_LEADER: etcdError(unavailable, "no leader"),
  SERVER_NOT_LEADER: etcdError(failedPrecondition, "not leader"),
  SERVER_DISK_STALLED: { status: unavailable, text: "walnut: the disk is stalled" },
  // This is an error of etcd's lessor, which gets neither a status nor etcd's prefix.
  SERVER_NOT_PRIMARY: plainGoError("not a primary lessor"),
  SERVER_STOPPED: etcdError(unavailable, "server stopped"),
  SERVER_UNHEALTHY: etcdError(unavailable, "unhealthy cluster"),
  SERVER_NOT_CAPABLE: etcdError(unavailable, "not capable"),
  SERVER_NOT_ENOUGH_STARTED: etcdError(
    unknown,
    "re-configuration failed due to not enough started members",
  ),
  SERVER_LEARNER_NOT_READY: etcdError(
    failedPrecondition,
    "can only promote a learner member which is in sync with leader",
  ),
  SERVER_BAD_TRANSFEREE: etcdError(failedPrecondition, "bad leader transferee"),
  SERVER_DOWNGRADE_FORMAT: etcdError(invalidArgument, "wrong downgrade target version format"),
  SERVER_DOWNGRADE_TARGET: etcdError(invalidArgument, "invalid downgrade target version"),
  SERVER_DOWNGRADE_RUNNING: etcdError(
    failedPrecondition,
    "cluster has a downgrade job in progress",
  ),
  SERVER_NO_DOWNGRADE: etcdError(failedPrecondition, "no inflight downgrade job"),
  SERVER_NO_CLUSTER_VERSION: etcdError(unavailable, "cluster version not found during downgrade"),
  API_UNKNOWN_METHOD: etcdError(unknown, "unknown method"),
  SERVER_CLUSTER_MISMATCH: etcdError(failedPrecondition, "cluster ID mismatch"),
} as const satisfies Record<string, ClientError>;

export type ClientErrorCode = keyof typeof CLIENT_ERRORS;

/** The texts that auth errors have in etcd's package `auth`, before they are given a gRPC status. */
const PLAIN_AUTH_TEXTS: Readonly<Record<string, string>> = {
  AUTH_USER_EMPTY: "auth: user name is empty",
  AUTH_USER_NOT_FOUND: "auth: user not found",
  AUTH_PERMISSION_DENIED: "auth: permission denied",
  AUTH_TOKEN_INVALID: "auth: invalid auth token",
};

/**
 * Converts an auth error for the Maintenance calls in which etcd 3.5 gives it no status. Any other
 * error is returned as it is.
 */
export function withoutAuthStatus(thrown: unknown): unknown {
  if (!(thrown instanceof CodedError)) return thrown;
  const text = PLAIN_AUTH_TEXTS[String(thrown.code)];
  return text === undefined ? thrown : new GrpcError(unknown, text, { cause: thrown });
}

/** A request has failed one of the checks that this module makes before it calls the member. */
export class ApiError extends CodedError<
  Extract<ClientErrorCode, `API_${string}` | "KEY_NOT_FOUND" | "SERVER_NOT_LEADER">
> {
  override readonly name = "ApiError";
}

/**
 * The bytes of a request are not a protobuf message. This is not a `GrpcError`, which would be sent
 * as it is, because its text depends on the etcd version.
 */
export class MalformedRequest extends Error {
  override readonly name = "MalformedRequest";
  /** The part of the text before the reason. It is the same in all versions. */
  readonly prefix: string;

  constructor(prefix: string, cause: WireError) {
    const reason = cause.code === "WIRE_TRUNCATED" ? "unexpected EOF" : cause.detail;
    super(`${prefix}: ${reason}`, { cause });
    this.prefix = prefix;
  }
}

/** Like `toClientError`, for the version of etcd that has this behaviour. */
export function toClientErrorOfVersion(
  { failedPreconditions, malformedReason }: ResponseBehaviour,
  thrown: unknown,
): ClientError {
  const { status, text } = toClientError(thrown);
  if (thrown instanceof MalformedRequest && malformedReason !== undefined) {
    return { status, text: `${thrown.prefix}: ${malformedReason}` };
  }
  if (thrown instanceof CodedError && failedPreconditions.includes(String(thrown.code))) {
    return { status: failedPrecondition, text };
  }
  return { status, text };
}

/** Converts anything that was thrown to the error that etcd 3.5 sends, like etcd's `togRPCError`. */
export function toClientError(thrown: unknown): ClientError {
  if (thrown instanceof GrpcError) return thrown;
  if (thrown instanceof MalformedRequest) {
    return { status: GrpcStatus.internal, text: thrown.message };
  }

  if (thrown instanceof CodedError) {
    const code = String(thrown.code);
    if (code === "SERVER_PREFIX_FULL") {
      const { status, text } = CLIENT_ERRORS.SERVER_PREFIX_FULL;
      return { status, text: `${text}: ${thrown.detail}` };
    }
    const errorsByCode: Readonly<Record<string, ClientError>> = CLIENT_ERRORS;
    return errorsByCode[code] ?? { status: unknown, text: thrown.message };
  }

  // This is a bug in Walnut. Its details belong in the log, and are not sent to the client.
  if (thrown instanceof InvariantError) {
    return { status: GrpcStatus.internal, text: "walnut: internal error" };
  }
  return { status: unknown, text: thrown instanceof Error ? thrown.message : String(thrown) };
}
