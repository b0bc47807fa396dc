/** Decides which user the web page of `walnut open` names as the sender of a request. */

/**
 * Returns the user who sent a request, or an empty string if the log does not prove who did.
 *
 * A leader revokes an expired lease in the name of root. That entry looks exactly like a revocation
 * that root has sent, so root is never named for a revocation.
 *
 * @param user the user in the header of the log entry
 */
export function senderOf(user: string, isLeaseRevocation: boolean): string {
  return isLeaseRevocation && user === "root" ? "" : user;
}
