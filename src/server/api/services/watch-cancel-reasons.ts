/**
 * The texts for the field `cancel_reason` of a watch response. A rejected watcher does not end its
 * stream, so it gets no gRPC status. Clients match on this text instead, and it must be etcd's.
 */
import { CodedError } from "../../../base/errors.ts";
import { GRPC_STATUS_NAMES, GrpcError, GrpcStatus } from "../../../net/grpc/status.ts";
import { CLIENT_ERRORS, type ClientError, toClientError } from "../errors.ts";

/** The reasons for errors of the store, by error code. */
const STORE_CANCEL_REASONS: Readonly<Record<string, string>> = {
  MVCC_COMPACTED: CLIENT_ERRORS.MVCC_COMPACTED.text,
  WATCH_RANGE_EMPTY: "mvcc: watcher range is empty",
  WATCH_ID_TAKEN: "mvcc: duplicate watch ID provided on the WatchStream",
};

/** The auth errors that etcd reports as they are. It reports any other error as `NOT_PERMITTED`. */
const DISTINCT_AUTH_ERRORS = [
  "etcdserver: invalid auth token",
  "etcdserver: revision of auth store is old",
  "etcdserver: user name is empty",
];
const NOT_PERMITTED: ClientError = {
  status: GrpcStatus.permissionDenied,
  text: "etcdserver: permission denied",
};

/** Returns the cancel reason for a watcher that was not created, or has lost its permission. */
export function cancelReasonOf(rejection: unknown): string {
  if (rejection instanceof GrpcError) return rejection.text;

  if (rejection instanceof CodedError) {
    const storeReason = STORE_CANCEL_REASONS[String(rejection.code)];
    if (storeReason !== undefined) return storeReason;
  }

  // Any other error comes from authentication. Its reason is the text of a gRPC error in Go.
  const error = toClientError(rejection);
  const { status, text } = DISTINCT_AUTH_ERRORS.includes(error.text) ? error : NOT_PERMITTED;
  return `rpc error: code = ${GRPC_STATUS_NAMES[status]} desc = ${text}`;
}
