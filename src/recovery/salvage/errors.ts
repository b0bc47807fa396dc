/**
 * The errors that prevent a salvage, which makes a new database from a damaged `db` (`salvage.ts`).
 * Damaged pages are not errors: the salvage's report lists them.
 */
import { CodedError } from "../../base/errors.ts";

export type SalvageErrorCode =
  /** The file has neither a readable root page nor a readable page with keys. */
  | "SALVAGE_NOTHING"
  /** A further source cannot be used. */
  | "SALVAGE_SOURCE"
  /** The file to write already exists. */
  | "SALVAGE_OUTPUT_EXISTS"
  /** A server has the damaged file, or a source, open. */
  | "SALVAGE_IN_USE";

export class SalvageError extends CodedError<SalvageErrorCode> {
  override readonly name = "SalvageError";
}
