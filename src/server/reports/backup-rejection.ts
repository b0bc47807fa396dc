/**
 * Reports why a backup rejects the writes of a cluster (`BACKUP_OTHER_CLUSTER`). A member sends
 * this report beside its error message, and `walnut doctor` chooses its advice by the cause.
 */

/**
 * The causes of a rejection:
 *
 * - `other-owner`: the backup belongs to another cluster, or to another history of this cluster.
 * - `old-disk`: this cluster is at the owner's addresses, but lacks client writes that the backup
 *   has. It has no client write of its own.
 * - `other-addresses`: this cluster has everything that the backup has. But it may be a clone whose
 *   original is only switched off.
 * - `left-over`: this cluster was restored. It gets the backup once the last member of the former
 *   cluster has stopped.
 * - `copy`: this cluster comes from `snapshot restore --copy`, and never gets the backup of another
 *   cluster.
 */
const CAUSES = ["other-owner", "old-disk", "other-addresses", "left-over", "copy"] as const;
type RejectionCause = (typeof CAUSES)[number];

export function isKnownCause(cause: string | undefined): cause is RejectionCause {
  return CAUSES.some((knownCause) => knownCause === cause);
}

/**
 * A rejection as a member reports it. A reader of the report sets `Cause` to `string`, because a
 * newer member may send a cause that this release does not know.
 */
export interface Rejection<Cause extends string = RejectionCause> {
  readonly cause: Cause;
  /**
   * The reason as a sentence, without the advice that the member's log adds. Only root gets this
   * field.
   */
  readonly finding?: string | undefined;
  /**
   * For `old-disk`, the revision up to which the cluster had no writes of its own. A client may
   * have written since. Only root gets this field.
   */
  readonly revision?: number | undefined;
}
