/**
 * Commands such as `walnut export` read a running server's database from a copy (`open.ts`). These
 * are the errors of making that copy. Damage in the file itself is reported by `BoltError` and
 * `MvccError`.
 */
import { CodedError } from "../../base/errors.ts";

export type ViewErrorCode =
  /** A running server changes the file faster than it can be copied. */
  | "VIEW_IN_USE"
  /** The temporary directory has too little free space for a copy. */
  | "VIEW_NO_SPACE"
  /** A server's snapshot has arrived incomplete, or with a wrong checksum. */
  | "VIEW_TRANSFER";

export class ViewError extends CodedError<ViewErrorCode> {
  override readonly name = "ViewError";
}
