/**
 * Carries the errors of forwarded requests across the peer protocol.
 *
 * The protocol has no error codes, only an HTTP status and a text. So the member that serves a
 * request converts its error to etcd's status and text, with a function named `…Rejection`. The
 * member that has sent the request converts them back, with a function named `…Error`. Those
 * functions return a `PeerRejection` for a final result, and a `PeerError` if a retry may succeed.
 */
import { CodedError, describeError } from "../../../base/errors.ts";
import { PeerError, PeerRejection } from "../errors.ts";

/** An error as it is sent to a peer. */
interface HttpRejection {
  readonly status: number;
  readonly text: string;
}

/** Maps the code of an error to etcd's status and text. */
type RejectionTable = Readonly<Record<string, HttpRejection>>;

const HASH_KV_REJECTIONS = {
  MVCC_COMPACTED: { status: 400, text: "mvcc: required revision has been compacted" },
  MVCC_FUTURE_REVISION: { status: 400, text: "mvcc: required revision is a future revision" },
  CLUSTER_MISMATCH: { status: 412, text: "cluster ID mismatch" },
} as const satisfies RejectionTable;

const PROMOTE_REJECTIONS = {
  MEMBER_NOT_FOUND: { status: 404, text: "membership: ID not found" },
  MEMBER_NOT_LEARNER: { status: 412, text: "membership: can only promote a learner member" },
  SERVER_LEARNER_NOT_READY: {
    status: 412,
    text: "etcdserver: can only promote a learner member which is in sync with leader",
  },
} as const satisfies RejectionTable;

const LEASE_REJECTIONS = {
  LEASE_NOT_FOUND: { status: 404, text: "lease not found" },
  SERVER_TIMEOUT_APPLIED_INDEX: {
    status: 408,
    text: "waiting for node to catch up its applied index has timed out",
  },
  SERVER_NOT_PRIMARY: { status: 400, text: "not a primary lessor" },
} as const satisfies RejectionTable;

/**
 * The errors of a promotion that a retry does not change. etcd reports only the status 500 for
 * them, and Walnut adds their code in a header.
 */
const FINAL_PROMOTE_CODES = [
  "SERVER_NOT_ENOUGH_STARTED",
  "AUTH_TOKEN_INVALID",
  "AUTH_USER_EMPTY",
  "AUTH_PERMISSION_DENIED",
  "AUTH_OLD_REVISION",
] as const;

/** Returns etcd's status and text for a failed lease request. */
export function leaseRejection(error: unknown): HttpRejection {
  return findRejection(LEASE_REJECTIONS, error) ?? { status: 400, text: describeError(error) };
}

/** Returns etcd's status and text for a failed hash request. */
export function hashKvRejection(error: unknown): HttpRejection {
  return findRejection(HASH_KV_REJECTIONS, error) ?? { status: 400, text: describeError(error) };
}

/** Returns etcd's status and text for a failed promotion, or undefined if etcd responds with 500. */
export function promoteRejection(error: unknown): HttpRejection | undefined {
  return findRejection(PROMOTE_REJECTIONS, error);
}

/** Converts the leader's rejection of a lease request. Only a missing lease is final. */
export function leaseError(status: number, text: string): PeerRejection | PeerError {
  if (status === 404) return new PeerRejection("LEASE_NOT_FOUND", "the leader has no such lease");
  return unexpectedResponse(status, text);
}

/** Converts a peer's rejection of a hash request. */
export function hashKvError(status: number, text: string): PeerRejection | PeerError {
  return findError(HASH_KV_REJECTIONS, status, text) ?? unexpectedResponse(status, text);
}

/**
 * Converts the leader's rejection of a promotion.
 *
 * @param code the code of the leader's error, which only Walnut sends
 */
export function promoteError(
  status: number,
  text: string,
  code?: string,
): PeerRejection | PeerError {
  const finalCode = FINAL_PROMOTE_CODES.find((known) => known === code);
  if (finalCode !== undefined) {
    return new PeerRejection(finalCode, "the leader rejects the promotion");
  }
  if (status === 408) {
    return new PeerRejection("SERVER_TIMEOUT", "the promotion timed out on the leader");
  }
  // On this route, 404 means an unknown member, whatever the text is.
  if (status === 404) return new PeerRejection("MEMBER_NOT_FOUND", text.trimEnd());
  return findError(PROMOTE_REJECTIONS, status, text) ?? unexpectedResponse(status, text);
}

function findRejection(table: RejectionTable, error: unknown): HttpRejection | undefined {
  return error instanceof CodedError ? table[(error as CodedError<string>).code] : undefined;
}

/** Returns the error of the row that has this status, and whose text the response contains. */
function findError<Code extends keyof typeof HASH_KV_REJECTIONS | keyof typeof PROMOTE_REJECTIONS>(
  table: Readonly<Record<Code, HttpRejection>>,
  status: number,
  text: string,
): PeerRejection | undefined {
  for (const code of Object.keys(table) as Code[]) {
    const row = table[code];
    if (row.status === status && text.includes(row.text)) {
      return new PeerRejection(code, `the other member responds: ${text.trimEnd()}`);
    }
  }
  return undefined;
}

function unexpectedResponse(status: number, text: string): PeerError {
  const excerpt = text.trimEnd().slice(0, 200);
  return new PeerError("PEER_REFUSED", `the other member responds with ${status}: ${excerpt}`);
}
