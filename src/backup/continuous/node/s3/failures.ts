/**
 * A backup's request to S3 can fail with an error of the AWS SDK, of Node or of the storage. This
 * file reduces each such error to a `Failure`, and classifies it: whether to repeat the request, to
 * renew the credentials, or to do without a feature. `s3-error.ts` turns a failure into a message.
 */
import { MASK } from "../../../../base/display/mask.ts";

/** What is known about a failed request. All of it is untrusted. */
export interface Failure {
  /** The HTTP status of the response, or undefined if there was no response. */
  readonly status: number | undefined;
  /** S3's code, such as `NoSuchKey`, or the system's, such as `ECONNRESET`. It may be empty. */
  readonly code: string;
  readonly message: string;
  /** The region of the bucket, if the response names it. */
  readonly region: string | undefined;
  /** Whether the request was never sent, because no credentials could be obtained. */
  readonly lacksCredentials: boolean;
}

/** The fields that the errors of the SDK and of Node may have. */
interface SdkError {
  readonly name?: unknown;
  readonly code?: unknown;
  readonly message?: unknown;
  readonly Region?: unknown;
  readonly $metadata?: { readonly httpStatusCode?: number };
  readonly $response?: {
    readonly statusCode?: number;
    readonly headers?: Readonly<Record<string, unknown>>;
  };
}

/**
 * The codes for wrong or expired credentials. The last code is Node's, for a header that it cannot
 * send. Only the credentials get into a header unchecked.
 */
export const BAD_CREDENTIALS_CODE =
  /^(?:InvalidAccessKeyId|SignatureDoesNotMatch|ExpiredToken|InvalidToken|TokenRefreshRequired|InvalidSecurity|ERR_INVALID_CHAR)/;
/** These codes can come with a status such as 400 or 409, although another attempt may succeed. */
export const TRANSIENT_CODE =
  /^(?:RequestTimeout|RequestTimeTooSkewed|BadDigest|IncompleteBody|XAmzContentSHA256Mismatch|ConditionalRequestConflict|OperationAborted|SlowDown|Throttling|IDPCommunicationError)/;
/** The codes with which storages reject an operation or a header that they do not know. */
const UNSUPPORTED_CODE =
  /^(?:NotImplemented|NotSupported|Unsupported|InvalidArgument|InvalidRequest|MethodNotAllowed)/;
/** The names of errors that say nothing beyond the status. */
const MEANINGLESS_CODE = /^(?:Error|Unknown|UnknownError|\d+)$/;
const REGION_NAME = /^[a-z\d][a-z\d-]{0,62}$/i;

/**
 * Returns the failure for anything that a request has thrown.
 *
 * @param secrets texts to mask, in case the storage repeats them in its response
 */
export function failureOf(
  error: unknown,
  secrets: readonly string[],
  lacksCredentials = false,
): Failure {
  const thrown = (error ?? {}) as SdkError;
  const status = thrown.$metadata?.httpStatusCode ?? thrown.$response?.statusCode;
  // The SDK puts S3's code into the error's name. Node's errors have a field `code`.
  const code = maskSecrets(
    status === undefined ? (thrown.code ?? thrown.name) : thrown.name,
    secrets,
  );
  const region = thrown.$response?.headers?.["x-amz-bucket-region"] ?? thrown.Region;
  return {
    status,
    code: MEANINGLESS_CODE.test(code) ? "" : code,
    message: cleanMessage(maskSecrets(thrown.message, secrets)),
    region: typeof region === "string" && REGION_NAME.test(region) ? region : undefined,
    lacksCredentials,
  };
}

/** Returns the failure for a successful response that real S3 would never give. */
export function malformedResponse(message: string): Failure {
  return { status: 200, code: "", message, region: undefined, lacksCredentials: false };
}

/** Whether the same request may succeed if it is repeated soon. */
export function isTransient({ status, code, lacksCredentials }: Failure): boolean {
  if (lacksCredentials) return false;
  if (status === undefined) return code === "ECONNRESET" || code === "EPIPE";
  // 501 means "not implemented", which no retry changes.
  const isServerError = status >= 500 && status !== 501;
  return TRANSIENT_CODE.test(code) || status === 408 || status === 429 || isServerError;
}

/** Whether other credentials may help. */
export function isAuthFailure({ status, code, lacksCredentials }: Failure): boolean {
  if (lacksCredentials || BAD_CREDENTIALS_CODE.test(code)) return true;
  return (status === 401 || status === 403) && !TRANSIENT_CODE.test(code);
}

/** Whether the storage may lack the operation, or one of the request's headers. */
export function isUnsupported({ status, code, lacksCredentials }: Failure): boolean {
  if (lacksCredentials) return false;
  return status === 501 || status === 405 || (status === 400 && UNSUPPORTED_CODE.test(code));
}

/** Returns a text with all secrets masked. Anything but a string becomes an empty text. */
function maskSecrets(text: unknown, secrets: readonly string[]): string {
  if (typeof text !== "string") return "";
  return secrets.reduce((masked, secret) => masked.replaceAll(secret, MASK), text);
}

/** Removes the parts of a message that do not help an operator, or that may contain a secret. */
function cleanMessage(message: string): string {
  return message
    // The SDK adds advice for programmers.
    .replace(/\s*Deserialization error: .*|^Unknown(?:Error)?$/s, "")
    // Node repeats the URL of a proxy, with its password.
    .replace(/(?<=:\/\/)[^\s/]*@/g, `${MASK}@`)
    // Node advises a flag that would change nothing here.
    .replace(/; if the root CA is installed locally.*/s, "")
    // The SDK repeats the command line and the output of a `credential_process`.
    .replace(/Command failed: .*/s, "the credential_process of the profile failed");
}
