/**
 * The errors of commands such as `walnut log` and `walnut undo`, when the log does not show which
 * entry belongs to a revision or to a time, or does not continue another log.
 */
import { CodedError } from "../../base/errors.ts";

/**
 * - `HISTORY_REVISION_NOT_FOUND`: no entry is known to have made the wanted revision.
 * - `HISTORY_TIME_NOT_FOUND`: no entry is known to be the last entry up to the wanted time.
 * - `LOG_OTHER_HISTORY`: the log of the next member does not continue what has been read.
 */
export type HistoryErrorCode =
  | "HISTORY_REVISION_NOT_FOUND"
  | "HISTORY_TIME_NOT_FOUND"
  | "LOG_OTHER_HISTORY";

export class HistoryError extends CodedError<HistoryErrorCode> {
  override readonly name = "HistoryError";
}
