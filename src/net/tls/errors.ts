/** Errors of certificates and TLS settings. */
import { CodedError } from "../../base/errors.ts";

/**
 * A failure of TLS, with one of these codes:
 *
 * - `TLS_INVALID`: a certificate, a key, a revocation list or a setting is invalid.
 * - `TLS_REFUSED`: the other side's certificate was rejected.
 */
export class TlsError extends CodedError<"TLS_INVALID" | "TLS_REFUSED"> {
  override readonly name = "TlsError";
}

/** Creates the error for an invalid file or setting. */
export function invalidTls(detail: string, cause?: unknown): TlsError {
  return new TlsError("TLS_INVALID", detail, cause === undefined ? undefined : { cause });
}
