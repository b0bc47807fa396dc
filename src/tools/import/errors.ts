/** The error of an import of keys, or of users and roles. */
import { CodedError } from "../../base/errors.ts";

/**
 * - `IMPORT_REFUSED`: The source does not fit the cluster or the flags. Nothing was written.
 * - `IMPORT_CONFLICT`: The cluster is not as a plan saw it, or a key to write has a lease there.
 * - `IMPORT_UNCERTAIN`: It is not known whether the last transaction was written, or whether the
 *   cluster equals the source.
 */
export class ImportError extends CodedError<
  "IMPORT_REFUSED" | "IMPORT_CONFLICT" | "IMPORT_UNCERTAIN"
> {
  override readonly name = "ImportError";
}
