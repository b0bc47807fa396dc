/**
 * Classifies the errors of etcd 3.4 to 3.7. The client's retries depend on two facts about an
 * error: whether the request may have had an effect, and whether the member is at fault.
 *
 * The text of an error decides, because its status differs between versions. Only an error with an
 * unknown text is classified by its status.
 *
 * Invariant: `mayHaveEffect` is false only if etcd makes its check before it proposes the request,
 * or before it applies any part of the request.
 */
import { GrpcStatus, NO_CONNECTION_TEXT } from "../../net/grpc/status.ts";

/** Why a call has failed, for causes that a program can act on. */
export type ErrorReason =
  | "DATABASE_FULL"
  | "REQUEST_TOO_LARGE"
  | "TOO_MANY_OPERATIONS"
  | "TOO_MANY_REQUESTS"
  | "DUPLICATE_KEY"
  | "EMPTY_KEY"
  | "KEY_NOT_FOUND"
  | "FUTURE_REVISION"
  | "LEASE_NOT_FOUND"
  | "LEASE_EXISTS"
  | "LEASE_TTL_TOO_LARGE"
  | "USER_NOT_FOUND"
  | "USER_EXISTS"
  | "ROLE_NOT_FOUND"
  | "ROLE_EXISTS"
  | "NOT_GRANTED"
  | "NO_LEADER"
  | "MEMBER_IS_LEARNER"
  | "CLUSTER_CORRUPT";

/** What an error says about its request and its member. */
export interface Meaning {
  /** Whether a write that failed this way may have been executed, or may still be. */
  readonly mayHaveEffect: boolean;
  /** Whether the member or the connection has failed, and not the request. */
  readonly isMemberFault: boolean;
  readonly reason?: ErrorReason;
}

/** The request itself is wrong or not allowed, and was not executed. */
const REJECTED: Meaning = { mayHaveEffect: false, isMemberFault: false };
/** The member cannot serve now, and has not executed the request. */
const NOT_SERVED: Meaning = { mayHaveEffect: false, isMemberFault: true };
/** The member or the connection has failed, perhaps after the request was proposed. */
const INTERRUPTED: Meaning = { mayHaveEffect: true, isMemberFault: true };
/** The request may have been executed, and nothing suggests that another member would do better. */
const UNKNOWN: Meaning = { mayHaveEffect: true, isMemberFault: false };

const rejected = (reason: ErrorReason): Meaning => ({ ...REJECTED, reason });
const notServed = (reason: ErrorReason): Meaning => ({ ...NOT_SERVED, reason });

const BY_TEXT: ReadonlyMap<string, Meaning> = new Map([
  // The write that exceeds the quota is applied, and then reported with the same text as the later
  // writes, which are rejected.
  ["etcdserver: mvcc: database space exceeded", { ...UNKNOWN, reason: "DATABASE_FULL" }],
  ["etcdserver: request is too large", rejected("REQUEST_TOO_LARGE")],
  ["etcdserver: too many operations in txn request", rejected("TOO_MANY_OPERATIONS")],
  ["etcdserver: duplicate key given in txn request", rejected("DUPLICATE_KEY")],
  ["etcdserver: key is not provided", rejected("EMPTY_KEY")],
  ["etcdserver: key not found", rejected("KEY_NOT_FOUND")],
  ["etcdserver: mvcc: required revision is a future revision", rejected("FUTURE_REVISION")],
  ["etcdserver: requested lease not found", rejected("LEASE_NOT_FOUND")],
  ["etcdserver: lease already exists", rejected("LEASE_EXISTS")],
  ["etcdserver: too large lease TTL", rejected("LEASE_TTL_TOO_LARGE")],
  ["etcdserver: user name not found", rejected("USER_NOT_FOUND")],
  ["etcdserver: user name already exists", rejected("USER_EXISTS")],
  ["etcdserver: role name not found", rejected("ROLE_NOT_FOUND")],
  ["etcdserver: role name already exists", rejected("ROLE_EXISTS")],
  ["etcdserver: role is not granted to the user", rejected("NOT_GRANTED")],
  ["etcdserver: permission is not granted to the role", rejected("NOT_GRANTED")],
  ["etcdserver: re-configuration failed due to not enough started members", REJECTED],
  ["etcdserver: unhealthy cluster", REJECTED],
  ["etcdserver: cluster version not found during downgrade", REJECTED],

  ["etcdserver: no leader", notServed("NO_LEADER")],
  // Raft drops proposals during a transfer of leadership, and on a leader that was removed.
  ["raft proposal dropped", notServed("NO_LEADER")],
  // A lease renewal gets this error from a leader that is cut off, or whose disk hangs.
  ["not a primary lessor", notServed("NO_LEADER")],
  ["etcdserver: rpc not supported for learner", notServed("MEMBER_IS_LEARNER")],
  ["etcdserver: too many requests", notServed("TOO_MANY_REQUESTS")],
  ["etcdserver: corrupt cluster", notServed("CLUSTER_CORRUPT")],
  ["etcdserver: not capable", NOT_SERVED],
  // A Walnut member sends this error while its autopilot, which manages the membership, waits.
  [NO_CONNECTION_TEXT, NOT_SERVED],

  // Some calls of some versions send these errors with the status UNKNOWN.
  ["context canceled", INTERRUPTED],
  ["context deadline exceeded", INTERRUPTED],
  ["etcdserver: request cancelled", INTERRUPTED],
  ["etcdserver: server stopped", INTERRUPTED],
  ["etcdserver: leader changed", INTERRUPTED],
  ["raft: stopped", INTERRUPTED],

  // The channel creates these errors after the request was sent, with statuses that otherwise mean
  // a rejection.
  ["Bandwidth exhausted or memory limit exceeded", INTERRUPTED],
  ["Too many responses received", UNKNOWN],
  ["No message received", UNKNOWN],

  // A proxy that loses its member, or times out, ends the call without a gRPC status.
  ["the gRPC response ended without a status", INTERRUPTED],
  ["Received HTTP status code 408", INTERRUPTED],
]);

/** The meanings of the errors that are recognized by the start of their text. */
const BY_PREFIX: readonly (readonly [prefix: string, meaning: Meaning])[] = [
  // These are gRPC's size limits: the client's limit for requests, the server's limit for requests,
  // and the server's limit for responses.
  ["trying to send message larger than max", rejected("REQUEST_TOO_LARGE")],
  ["grpc: received message larger than max", rejected("REQUEST_TOO_LARGE")],
  ["grpc: trying to send message larger than max", UNKNOWN],
  ["etcdserver: request timed out", INTERRUPTED],
  ["Received RST_STREAM", INTERRUPTED],
  ["auth: ", REJECTED],
  ["bcrypt: ", REJECTED],
];

/** The meanings of unknown texts. With any other status, the server has rejected the request. */
const BY_STATUS: ReadonlyMap<number, Meaning> = new Map([
  [GrpcStatus.cancelled, INTERRUPTED],
  [GrpcStatus.deadlineExceeded, INTERRUPTED],
  [GrpcStatus.unavailable, INTERRUPTED],
  [GrpcStatus.dataLoss, INTERRUPTED],
  [GrpcStatus.unknown, UNKNOWN],
  [GrpcStatus.internal, UNKNOWN],
]);

/** Classifies an error by its whole text, or else by its prefix, or else by its status. */
export function meaningOf(error: { readonly status: number; readonly text: string }): Meaning {
  const { status, text } = error;
  return (
    BY_TEXT.get(text) ??
    BY_PREFIX.find(([prefix]) => text.startsWith(prefix))?.[1] ??
    BY_STATUS.get(status) ??
    REJECTED
  );
}
