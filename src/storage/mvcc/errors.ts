/**
 * The errors of the store and of its backend. `server/api/` maps their codes to etcd's gRPC status
 * codes and texts.
 */
import { latin1FromBytes } from "../../base/binary/text.ts";
import { CodedError } from "../../base/errors.ts";
import { describeRevision } from "./revisions/revision.ts";

export type MvccErrorCode =
  /** The requested revision has been compacted. */
  | "MVCC_COMPACTED"
  /** The requested revision does not exist yet. */
  | "MVCC_FUTURE_REVISION"
  /** A put names a lease that does not exist. */
  | "LEASE_NOT_FOUND"
  /** A put with `ignore_value` or `ignore_lease` names a key that does not exist. */
  | "KEY_NOT_FOUND"
  /** `db` holds data that no server writes. Stop the member, and restore it from a healthy member. */
  | "MVCC_CORRUPT"
  /** The store was closed during the operation. */
  | "MVCC_CLOSED";

/** The store has rejected a request, or has found corruption. */
export class MvccError extends CodedError<MvccErrorCode> {
  override readonly name = "MvccError";
  /** With `MVCC_CORRUPT`, the path of the corrupt database. */
  declare readonly path?: string;
}

export function compactedError(requested: number, compactRevision: number): MvccError {
  return new MvccError(
    "MVCC_COMPACTED",
    `revision ${requested} was requested, but all revisions before ${compactRevision} are compacted`,
  );
}

export function futureRevisionError(requested: number, currentRevision: number): MvccError {
  return new MvccError(
    "MVCC_FUTURE_REVISION",
    `revision ${requested} was requested, but the newest one is ${currentRevision}`,
  );
}

export function keyNotFoundError(key: Uint8Array): MvccError {
  const quotedKey = JSON.stringify(latin1FromBytes(key));
  return new MvccError(
    "KEY_NOT_FOUND",
    `the put keeps the value or lease of the key ${quotedKey}, which does not exist`,
  );
}

export function leaseNotFoundError(lease: bigint): MvccError {
  const hexId = BigInt.asUintN(64, lease).toString(16);
  return new MvccError("LEASE_NOT_FOUND", `the put names lease ${hexId}, which does not exist`);
}

export const RESTORE_ADVICE = "restore this member from a healthy one";

/**
 * Returns `MVCC_CORRUPT` for the row of one revision.
 *
 * @param finding continues a sentence that begins with the revision, such as "is missing"
 */
export function corruptRowError(
  path: string,
  main: number,
  sub: number,
  finding: string,
  cause?: unknown,
): MvccError {
  const revision = describeRevision(main, sub);
  return corruptDatabaseError(path, `revision ${revision} ${finding}`, RESTORE_ADVICE, cause);
}

/** Returns `MVCC_CORRUPT` for any finding in the database at `path`. */
export function corruptDatabaseError(
  path: string,
  finding: string,
  advice?: string,
  cause?: unknown,
): MvccError {
  const detail = { finding: `${path}: ${finding}`, advice };
  return Object.assign(new MvccError("MVCC_CORRUPT", detail, { cause }), { path });
}

type BackendErrorCode =
  /** A commit has failed, so all writes are rejected. */
  | "BACKEND_FAILED"
  /** The backend has been closed, or its member has failed (`Backend.abandon`). */
  | "BACKEND_CLOSED"
  /** The defragmented copy could not be made. `db` is unchanged, and stays in use. */
  | "DEFRAGMENT_FAILED"
  /** Another defragmentation is running. */
  | "DEFRAGMENT_BUSY";

/** The backend cannot carry out a write, a commit or a defragmentation. */
export class BackendError extends CodedError<BackendErrorCode> {
  override readonly name = "BackendError";
}
