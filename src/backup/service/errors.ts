/** Errors of a backup, with stable codes. */
import { CodedError } from "../../base/errors.ts";
import type { Rejection } from "../../server/reports/backup-rejection.ts";

/**
 * - `BACKUP_SETTING_INVALID`: The URL, a recipient or the identity file cannot be used.
 * - `BACKUP_UNREACHABLE`: The backup storage does not respond, or fails. It may work later.
 * - `BACKUP_FULL`: The storage has no free space, or its quota is used up.
 * - `BACKUP_DENIED`: The storage rejects the credentials, or the bucket or directory does not
 *   exist.
 * - `BACKUP_NOT_FOUND`: There is no backup at the URL, or it does not reach the requested point.
 * - `BACKUP_DAMAGED`: An object is missing, truncated, changed, out of order or from another
 *   backup.
 * - `BACKUP_WRONG_KEY`: An object is encrypted, and no identity (private key) opens it.
 * - `BACKUP_OTHER_CLUSTER`: The backup belongs to another cluster, or to another history of this
 *   cluster.
 * - `BACKUP_SOURCE_FAILED`: The member's log or snapshot cannot be read, or there is no space for a
 *   copy.
 * - `BACKUP_DIFFERS`: A rehearsal, which is a test restore, has produced keys that differ from the
 *   member's.
 * - `BACKUP_THREAD_ENDED`: The thread of a member's backup has failed or hangs.
 * - `BACKUP_STOPPED`: The work was canceled.
 */
export type BackupErrorCode =
  | "BACKUP_SETTING_INVALID"
  | "BACKUP_UNREACHABLE"
  | "BACKUP_FULL"
  | "BACKUP_DENIED"
  | "BACKUP_NOT_FOUND"
  | "BACKUP_DAMAGED"
  | "BACKUP_WRONG_KEY"
  | "BACKUP_OTHER_CLUSTER"
  | "BACKUP_SOURCE_FAILED"
  | "BACKUP_DIFFERS"
  | "BACKUP_THREAD_ENDED"
  | "BACKUP_STOPPED";

/** An error of a backup, with a stable `code`. */
export class BackupError extends CodedError<BackupErrorCode> {
  override readonly name = "BackupError";

  /** Whether the backup storage has responded that it is overloaded, and asks for a retry. */
  get isBusy(): boolean {
    return false;
  }
}

/** The backup does not accept the writes of this cluster. */
export class BackupRejection extends BackupError {
  /** The cause as data, from which `walnut doctor` chooses its advice. */
  readonly rejection: Rejection;

  /** @param advice the ways out, as sentences for the reader of a log */
  constructor(rejection: Rejection & { readonly finding: string }, advice: string) {
    super("BACKUP_OTHER_CLUSTER", `${rejection.finding}. ${advice}`);
    this.rejection = rejection;
  }
}

/**
 * Whether an error means that an object is missing, is damaged, or needs another key. A retry does
 * not help then, as it might after a failure of the storage. But the reader may find the same data
 * in another object.
 */
export function isUnreadable(error: unknown): error is BackupError {
  return (
    error instanceof BackupError &&
    (error.code === "BACKUP_DAMAGED" || error.code === "BACKUP_WRONG_KEY")
  );
}
