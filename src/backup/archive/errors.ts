/** Errors of an archive, with stable codes. */
import { CodedError } from "../../base/errors.ts";

/**
 * - `ARCHIVE_OTHER_LOG`: None of the endpoints is the member that has written the log.
 * - `ARCHIVE_NOT_FOUND`: The directory has no archive, or the archive lacks what was asked for.
 * - `ARCHIVE_FETCH_FAILED`: The restore command has failed for a file.
 * - `ARCHIVE_LIST_INVALID`: The fetched list has a line that is not the name of an archive's file.
 * - `ARCHIVE_FLAG_UNUSABLE`: The directory or the address that a flag names cannot be used.
 */
export type ArchiveErrorCode =
  | "ARCHIVE_OTHER_LOG"
  | "ARCHIVE_NOT_FOUND"
  | "ARCHIVE_FETCH_FAILED"
  | "ARCHIVE_LIST_INVALID"
  | "ARCHIVE_FLAG_UNUSABLE";

/** An error of an archive, with a stable `code`. */
export class ArchiveError extends CodedError<ArchiveErrorCode> {
  override readonly name = "ArchiveError";
}
