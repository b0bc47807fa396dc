/** The errors of reading the log of a running cluster. */
import { CodedError } from "../../base/errors.ts";
import { RpcError } from "../../client/errors.ts";

/**
 * - `LOG_NOT_SERVED`: the server is etcd, a proxy of etcd, or a release of Walnut before 0.10.
 * - `LOG_DENIED`: the member does not take the caller for an administrator.
 * - `LOG_MEMBER_LOST`: the member has failed, restarted or fallen behind during the reading.
 * - `LOG_OTHER_HISTORY`: the log of the next member does not continue what has been read.
 */
export class RemoteLogError extends CodedError<
  "LOG_NOT_SERVED" | "LOG_DENIED" | "LOG_MEMBER_LOST" | "LOG_OTHER_HISTORY"
> {
  override readonly name = "RemoteLogError";
}

/** Whether a cluster works, but does not give this caller its log. */
export function isLogWithheld(error: unknown): error is RemoteLogError {
  if (!(error instanceof RemoteLogError)) return false;
  return error.code === "LOG_NOT_SERVED" || error.code === "LOG_DENIED";
}

/** Whether a call was denied because of its user, and not because of its port or its proxy. */
export function lacksRoleRoot(error: unknown): boolean {
  return error instanceof RpcError && error.text === "etcdserver: permission denied";
}
