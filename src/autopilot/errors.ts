/** The errors of autopilot (`--autopilot`), which manages a cluster's members, space and repairs. */
import { CodedError } from "../base/errors.ts";

/**
 * An error of autopilot, with one of these codes:
 *
 * - `AUTOPILOT_MALFORMED`: a question, a report or a file of autopilot cannot be parsed.
 * - `AUTOPILOT_OUTDATED`: the data directory is an old copy.
 * - `AUTOPILOT_UNUSED`: the data directory has a log without entries.
 * - `AUTOPILOT_STOPPED`: the member was stopped.
 * - `AUTOPILOT_DAMAGED`: a running member has found damage in its files.
 * - `AUTOPILOT_DIVERGED`: the member's keys differ from those of a majority.
 * - `AUTOPILOT_WRONG_LOG`: the member has another member's log.
 * - `AUTOPILOT_NO_CHOICE`: a person's command does not apply to the member's situation.
 */
export class AutopilotError extends CodedError<
  | "AUTOPILOT_MALFORMED"
  | "AUTOPILOT_OUTDATED"
  | "AUTOPILOT_UNUSED"
  | "AUTOPILOT_STOPPED"
  | "AUTOPILOT_DAMAGED"
  | "AUTOPILOT_DIVERGED"
  | "AUTOPILOT_WRONG_LOG"
  | "AUTOPILOT_NO_CHOICE"
> {
  override readonly name = "AutopilotError";
}

/** Creates the error for invalid JSON from another member or from a file. */
export const malformed = (detail: string): AutopilotError =>
  new AutopilotError("AUTOPILOT_MALFORMED", detail);

/**
 * A handler for `catch`, where a failure of the disk, a peer or the backup storage only means that
 * there is no result. Any other error is a bug, and is thrown again.
 */
export function ignoreFailure(error: unknown): undefined {
  if (!(error instanceof CodedError)) throw error;
  return undefined;
}
