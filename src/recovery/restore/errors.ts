/**
 * The errors of restoring or reading a snapshot, and of migrating a data directory. Where etcdutl
 * has a text for the same failure, the error has that text.
 */
import { CodedError } from "../../base/errors.ts";

export type RestoreErrorCode =
  /** Several members are restored without the number that gives them the same revision. */
  | "RESTORE_BUMP_MISSING"
  /** The flags that describe the new cluster are malformed, or contradict each other. */
  | "RESTORE_CLUSTER_INVALID"
  /** The storage version cannot be changed to the target version. */
  | "RESTORE_MIGRATION_REFUSED"
  /** The data directory or the WAL directory is not free for a restore. */
  | "RESTORE_OCCUPIED"
  /** The temporary directory of another restore exists. */
  | "RESTORE_UNFINISHED"
  /** The snapshot or the `db` does not exist. */
  | "RESTORE_SNAPSHOT_MISSING"
  /** The snapshot is from a version of etcd that Walnut does not know. */
  | "RESTORE_SNAPSHOT_NEWER"
  /** The file is damaged, lacks its SHA-256, or is not a plain snapshot. */
  | "RESTORE_SNAPSHOT_INVALID";

export class RestoreError extends CodedError<RestoreErrorCode> {
  override readonly name = "RestoreError";
}

/** Returns the error for a restore of several members that lacks `flags`, which are shell words. */
export function missingBumpError(flags: readonly string[]): RestoreError {
  return new RestoreError("RESTORE_BUMP_MISSING", {
    finding: "nothing was restored, because all members must get the same new revision",
    advice: `Repeat this command on every machine with exactly these flags, and use them for no later restore: ${flags.join(" ")}`,
  });
}
