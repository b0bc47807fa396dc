/**
 * Errors in the value of `--auth-token`, or in the key files that it names. A member does not start
 * with them.
 */
import { CodedError } from "../../base/errors.ts";

export type CredentialsErrorCode = "TOKEN_OPTION_INVALID" | "TOKEN_KEY_UNUSABLE";

export class CredentialsError extends CodedError<CredentialsErrorCode> {
  override readonly name = "CredentialsError";
}
