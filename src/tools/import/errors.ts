/**
 * The error of `walnut import`, which imports keys, and of `walnut auth import`, which imports
 * users and roles. Both first compare their input, the source, with the cluster, and plan their
 * writes.
 */
import { CodedError } from "../../base/errors.ts";

/**
 * - `IMPORT_REFUSED`: The source does not fit the cluster or the flags. Nothing was written.
 * - `IMPORT_CONFLICT`: The cluster has changed since the plan was made, or a key to write has a
 *   lease there.
 * - `IMPORT_UNCERTAIN`: It is not known whether the last transaction was written, or whether the
 *   cluster equals the source.
 */
export class ImportError extends CodedError<
  "IMPORT_REFUSED" | "IMPORT_CONFLICT" | "IMPORT_UNCERTAIN"
> {
  override readonly name = "ImportError";
}
