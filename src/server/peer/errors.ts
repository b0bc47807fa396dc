/**
 * The two kinds of errors of the peer transport. A `PeerError` means that the transport has failed,
 * so another URL or a later attempt may succeed. A `PeerRejection` is a peer's final response.
 */
import { CodedError } from "../../base/errors.ts";

/**
 * - `PEER_LISTEN_FAILED`: the peer port cannot be bound
 * - `PEER_URL_INVALID`: a peer URL is invalid
 * - `PEER_TLS_INVALID`: a peer URL uses https without a certificate
 * - `PEER_MALFORMED`: a peer has sent invalid data
 * - `PEER_TOO_LARGE`: a message is above the size limit
 * - `PEER_REFUSED`: a peer has rejected the request, or a certificate was rejected
 * - `PEER_TIMEOUT`: a peer did not respond or make progress in time
 * - `PEER_CUT`: the connection was closed too early
 * - `PEER_CLOSED`: this member's peer port is closed
 */
export type PeerErrorCode =
  | "PEER_LISTEN_FAILED"
  | "PEER_URL_INVALID"
  | "PEER_TLS_INVALID"
  | "PEER_MALFORMED"
  | "PEER_TOO_LARGE"
  | "PEER_REFUSED"
  | "PEER_TIMEOUT"
  | "PEER_CUT"
  | "PEER_CLOSED";

export class PeerError extends CodedError<PeerErrorCode> {
  override readonly name = "PeerError";
}

/**
 * The reasons for which a peer rejects a valid request. They are the codes with which a member
 * rejects the same request locally, so that a client gets the same error in both cases.
 */
export type PeerRejectionCode =
  | "MVCC_COMPACTED"
  | "MVCC_FUTURE_REVISION"
  | "MEMBER_NOT_FOUND"
  | "MEMBER_NOT_LEARNER"
  | "SERVER_LEARNER_NOT_READY"
  | "SERVER_TIMEOUT"
  | "SERVER_NOT_ENOUGH_STARTED"
  | "AUTH_TOKEN_INVALID"
  | "AUTH_USER_EMPTY"
  | "AUTH_PERMISSION_DENIED"
  | "AUTH_OLD_REVISION"
  | "LEASE_NOT_FOUND"
  | "CLUSTER_MISMATCH";

export class PeerRejection extends CodedError<PeerRejectionCode> {
  override readonly name = "PeerRejection";
}

/** Returns the error for a request whose connection was closed before the response arrived. */
export function closedWithoutResponse(url: string): PeerError {
  return new PeerError("PEER_CUT", `${url} closed the connection without a response`);
}
