/** The errors of autopilot. */
import { CodedError } from "../../base/errors.js";

/**
 * `AUTOPILOT_MALFORMED`: a question or an answer of another member cannot be read. `AUTOPILOT_OUTDATED`: the data directory is an old copy.
 * `AUTOPILOT_UNUSED`: it has a log without entries. `AUTOPILOT_STOPPED`: a start was ended by a stop.
 */
export class AutopilotError extends CodedError<
  "AUTOPILOT_MALFORMED" | "AUTOPILOT_OUTDATED" | "AUTOPILOT_UNUSED" | "AUTOPILOT_STOPPED"
> {
  override readonly name = "AutopilotError";
}
