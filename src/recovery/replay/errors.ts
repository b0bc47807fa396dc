/**
 * The errors of replaying a log, and of `walnut recover`. The base of a replay is the database to
 * which it applies the log, and the target is the entry or revision at which it stops.
 */
import { CodedError } from "../../base/errors.ts";

export type ReplayErrorCode =
  /** The log does not have all keys, and there is no base that it continues without a gap. */
  | "REPLAY_BASE_MISSING"
  /** A server changes the base faster than it can be copied. */
  | "REPLAY_BASE_IN_USE"
  /** The base and the log belong to different histories. */
  | "REPLAY_BASE_MISMATCH"
  /** Neither a replay nor the key history of a database reaches the target. */
  | "REPLAY_NOT_REACHED"
  /** The output file exists, and is never replaced. */
  | "REPLAY_OUTPUT_EXISTS";

export class ReplayError extends CodedError<ReplayErrorCode> {
  override readonly name = "ReplayError";
}
