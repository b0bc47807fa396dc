/**
 * Turns a backup's failed request to S3 into an error for the operator. The message says what was
 * tried, where, what came back, and which setting to check:
 *
 *     cannot ACTION at ENDPOINT (CAUSE): ADVICE
 */
import { BackupError } from "../../../service/errors.ts";
import { printable } from "../stores.ts";
import {
  BAD_CREDENTIALS_CODE,
  isAuthFailure,
  isTransient,
  TRANSIENT_CODE,
  type Failure,
} from "./failures.ts";
import type { SettingSources } from "./setting-sources.ts";

/** Matches a rejection that says no more than its status, or that blames the permissions itself. */
const BLAMES_PERMISSIONS =
  /^(?:access ?denied|forbidden|unauthorized)?\.?$|not authorized|permission/i;
const BAD_CERTIFICATE_CODE = /CERT|SELF_SIGNED|UNABLE_TO_VERIFY/;
const BAD_CERTIFICATE_MESSAGE = /self.signed certificate|unable to (?:verify|get).* certificate/;
/** OpenSSL's messages when it expects TLS, and gets a response in plain HTTP. */
const NO_TLS_MESSAGE = /wrong version number|packet length too long/;
const MENTIONS_ENCRYPTION = /\bkms[.: ]|server.side.encryption/i;
/** The names of error classes, which would tell the reader nothing. */
const INTERNAL_CODE = /^(?:Stall|CredentialsProvider)Error$/;

/** What a request is for, in the words that its error needs. */
export interface Purpose {
  /** The action, such as `read s3://bucket/key`. */
  readonly action: string;
  /** The permission that the request needs, such as `s3:GetObject`. */
  readonly permission: string;
}

/** The code of an error, and what the operator should do. */
interface Diagnosis {
  readonly code: "BACKUP_DENIED" | "BACKUP_FULL" | "BACKUP_UNREACHABLE";
  readonly advice: string;
}

/**
 * The error of a failed request. The SDK's error is not kept as `cause`, because it contains the
 * request's token.
 */
export class S3Error extends BackupError {
  readonly #failure: Failure;

  constructor(failure: Failure, { action, permission }: Purpose, sources: SettingSources) {
    const { code, advice } = diagnose(failure, permission, sources);
    const endpoint = sources.endpoint?.origin ?? "AWS";
    super(code, `cannot ${action} at ${endpoint} (${describeCause(failure)}): ${advice}`);
    this.#failure = failure;
  }

  get failure(): Failure {
    return this.#failure;
  }

  override get isBusy(): boolean {
    const { status, code } = this.#failure;
    const asksToSlowDown =
      status === 429 || status === 503 || /^(?:SlowDown|Throttling)/.test(code);
    return this.code === "BACKUP_UNREACHABLE" && asksToSlowDown;
  }
}

/** Whether an error is that of a request that has failed with this code of S3. */
export function hasS3Code(error: unknown, code: string): error is S3Error {
  return error instanceof S3Error && error.failure.code === code;
}

/** Returns a text such as `HTTP 403 AccessDenied: Access Denied`, without its empty parts. */
function describeCause({ status, code, message, lacksCredentials }: Failure): string {
  const statusText = status === undefined || status === 200 ? "" : `HTTP ${status}`;
  const codeText = message.includes(code) || INTERNAL_CODE.test(code) ? "" : code;
  const parts = [`${statusText} ${codeText}`.trim(), message.replace(/\.$/, "")];
  const cause = printable(parts.filter((part) => part !== "").join(": "));
  return lacksCredentials ? `no credentials: ${cause}` : cause;
}

/** Finds the likely reason for a failure. The first case that applies wins. */
function diagnose(failure: Failure, permission: string, sources: SettingSources): Diagnosis {
  const { status, code } = failure;
  const { proxy, credentials } = sources;
  if (failure.lacksCredentials) return diagnoseMissingCredentials(failure, sources);

  if (BAD_CERTIFICATE_CODE.test(code)) {
    return unreachable(
      `check the storage service's certificate, and ${authoritiesClause(sources)}${bucketUrlHint(sources)}`,
    );
  }
  if (BAD_CREDENTIALS_CODE.test(code)) {
    return denied(`renew or correct the credentials from ${credentials}${endpointHint(sources)}`);
  }
  if (proxy !== undefined && (code === "ERR_PROXY_TUNNEL" || status === 407)) {
    return unreachable(`check the proxy in ${proxy}, or add the storage service to NO_PROXY`);
  }

  if (status === undefined) return diagnoseMissingResponse(failure, sources);
  return diagnoseResponse({ ...failure, status }, permission, sources);
}

/** Diagnoses a request that was not sent, because no provider has returned credentials. */
function diagnoseMissingCredentials(
  { status, code, message }: Failure,
  sources: SettingSources,
): Diagnosis {
  // The message is tested, too, because the provider for SSO keeps only the text of an error.
  if (BAD_CERTIFICATE_CODE.test(code) || BAD_CERTIFICATE_MESSAGE.test(message)) {
    return unreachable(`check the certificate of STS or SSO, and ${authoritiesClause(sources)}`);
  }

  const isMisconfigured = ["CredentialsProviderError", "ENOENT", "EACCES"].includes(code);
  const isRejected = status !== undefined && status < 500 && !TRANSIENT_CODE.test(code);
  if (isMisconfigured || isRejected) return denied(sources.credentialsAdvice);
  return unreachable(sources.credentialsAdvice);
}

/** Diagnoses a request that got no HTTP response. */
function diagnoseMissingResponse({ code, message }: Failure, sources: SettingSources): Diagnosis {
  const { endpoint, proxy } = sources;
  const andProxy = proxy === undefined ? "" : `, and the proxy in ${proxy}`;
  if (endpoint === undefined) {
    return unreachable(
      `check the network and the storage service${andProxy}${endpointHint(sources)}`,
    );
  }

  if (NO_TLS_MESSAGE.test(message)) {
    return unreachable(
      `the response is not TLS: check https:// and the port in ${endpoint.setting}${andProxy}`,
    );
  }

  const isBucketHostUnknown =
    code === "ENOTFOUND" && message.endsWith(`.${new URL(endpoint.origin).hostname}`);
  const pathStyleHint = isBucketHostUnknown
    ? "; if its buckets have no host names, set AWS_S3_FORCE_PATH_STYLE=true"
    : "";
  return unreachable(
    `check the network and the storage service in ${endpoint.setting}${andProxy}${pathStyleHint}`,
  );
}

/** Diagnoses a request to which the storage has responded. */
function diagnoseResponse(
  failure: Failure & { readonly status: number },
  permission: string,
  sources: SettingSources,
): Diagnosis {
  const { status, code, message } = failure;
  const { endpoint, credentials } = sources;

  if (status === 507 || /QuotaExceeded$|StorageFull$/.test(code)) {
    return {
      code: "BACKUP_FULL",
      advice: "free some space in the backup storage, or raise the bucket's quota",
    };
  }
  if (code === "RequestTimeTooSkewed") return unreachable("set the clock of this machine");
  if (status === 429 || code === "SlowDown") {
    return unreachable("the storage service limits the rate of requests; try again later");
  }
  if (isTransient(failure) || code === "NoSuchUpload") return unreachable("try again later");

  if (code === "NoSuchBucket") {
    return denied(
      `create the bucket, or correct its name${endpointHint(sources)}${bucketUrlHint(sources)}`,
    );
  }
  if (MENTIONS_ENCRYPTION.test(`${code} ${message}`)) {
    return denied(
      `check AWS_S3_SSE and AWS_S3_SSE_KMS_KEY_ID, and that the credentials from ${credentials} may use the key`,
    );
  }
  if (isAuthFailure(failure)) return diagnoseForbidden(failure, permission, sources);

  const endpointSetting = endpoint?.setting ?? "AWS_ENDPOINT_URL";
  const isRedirect = status >= 300 && status < 400;
  if (isRedirect || code === "AuthorizationHeaderMalformed") {
    return denied(`check AWS_REGION and ${endpointSetting}`);
  }

  // The endpoint may not be an S3 API at all. A server whose port expects TLS responds to plain
  // HTTP with the status 400, and without a document of S3.
  const mayExpectTls = status === 400 && code === "" && endpoint?.origin.startsWith("http:");
  const tlsHint = mayExpectTls === true ? "; the storage service may need https://" : "";
  const advice = `check that the endpoint in ${endpointSetting} is that of an S3 API, and the settings of the bucket${bucketUrlHint(sources)}${tlsHint}`;
  return status === 404 ? denied(advice) : unreachable(advice);
}

/** Diagnoses the statuses 401 and 403. */
function diagnoseForbidden(
  { code, message }: Failure,
  permission: string,
  sources: SettingSources,
): Diagnosis {
  // Storages also respond with 403 for an archived object, or for a cap on the stored bytes.
  const blamesPermissions = BLAMES_PERMISSIONS.test(code) && BLAMES_PERMISSIONS.test(message);
  if (!blamesPermissions) {
    return denied("the storage service rejects the request, and gives this reason");
  }

  // A policy that demands server-side encryption rejects a write without saying why.
  const encryptionHint =
    permission === "s3:PutObject" ? "; the bucket may also demand AWS_S3_SSE" : "";
  return denied(
    `check that the credentials from ${sources.credentials} have the permission ${permission}${encryptionHint}${bucketUrlHint(sources)}`,
  );
}

function denied(advice: string): Diagnosis {
  return { code: "BACKUP_DENIED", advice };
}

function unreachable(advice: string): Diagnosis {
  return { code: "BACKUP_UNREACHABLE", advice };
}

function authoritiesClause({ authorities }: SettingSources): string {
  return `that ${authorities ?? "AWS_CA_BUNDLE"} names a file with its authority`;
}

/** Returns a hint if the requests go to AWS, which the user may not have meant. */
function endpointHint({ endpoint }: SettingSources): string {
  return endpoint === undefined
    ? "; for another storage service than AWS, set AWS_ENDPOINT_URL"
    : "";
}

/** Returns a hint if the endpoint looks like the URL of the bucket. */
function bucketUrlHint({ endpoint }: SettingSources): string {
  if (endpoint?.namesBucket !== true) return "";
  return `; if ${endpoint.setting} is the URL of the bucket, remove the bucket's name from it`;
}
