/** Errors of an archive, with stable codes. */
import { CodedError } from "../../base/errors.js";

/**
 * - `ARCHIVE_LOCKED` another archiver uses the folder
 * - `ARCHIVE_OTHER_LOG` the archive and the log belong to different members, clusters or histories
 * - `ARCHIVE_NOT_FOUND` there is no archive in the folder
 * - `ARCHIVE_SNAPSHOT_INVALID` the received snapshot is incomplete, or its SHA-256 does not match
 * - `ARCHIVE_FETCH_FAILED` the restore command failed for a file
 * - `ARCHIVE_LIST_INVALID` the fetched list has a line that is not the name of an archive's file
 * - `ARCHIVE_FLAG_UNUSABLE` the folder or the address that a flag names cannot be used
 */
export type ArchiveErrorCode =
  | "ARCHIVE_LOCKED"
  | "ARCHIVE_OTHER_LOG"
  | "ARCHIVE_NOT_FOUND"
  | "ARCHIVE_SNAPSHOT_INVALID"
  | "ARCHIVE_FETCH_FAILED"
  | "ARCHIVE_LIST_INVALID"
  | "ARCHIVE_FLAG_UNUSABLE";

/** An error of an archive, with a stable `code`. */
export class ArchiveError extends CodedError<ArchiveErrorCode> {
  override readonly name = "ArchiveError";
}
