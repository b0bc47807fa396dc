/**
 * Keeps track of the client certificates that a cluster directory has issued and revoked.
 *
 * There are two files. The revocation list decides: members read it, and reject the certificates in
 * it. The record of issued certificates only informs the operator. It has a JSON object in each
 * line, and may be incomplete, because another copy of the directory can issue certificates too.
 */
import { X509Certificate } from "node:crypto";
import { fieldsOf, maybeJson, textOf } from "../../base/input/json.ts";
import {
  type FileLimit,
  PEM_FILE,
  readLimitedFile,
  REVOCATION_FILE,
} from "../../base/platform/node/limited-file.ts";
import { wallNow } from "../../base/platform/node/real-time.ts";
import { MEMBER_NAME } from "../../net/tls/authority.ts";
import { summaryOf } from "../../net/tls/certificate-summary.ts";
import { TlsError } from "../../net/tls/errors.ts";
import { revokedSerials, withRevoked } from "../../net/tls/revocation/revocation-list.ts";
import { pemBlocks } from "../../net/tls/x509/pem.ts";
import type { ClusterDir } from "./cluster-dir.ts";
import { ClusterDirError, FILES, rejectDirectory } from "./layout.ts";

/** The record grows with each certificate, as the revocation list can, so it has the same limit. */
const ISSUED_FILE: FileLimit = { ...REVOCATION_FILE, kind: "the list of issued certificates" };

const RECORD_FIELDS = ["serial", "subject", "issuer", "issuedAt", "notAfter"] as const;

/**
 * One line of the record. Times are in ISO 8601. An unknown field is "-", such as the `issuedAt` of
 * a certificate that was recorded later.
 */
export type IssuedRecord = Readonly<Record<(typeof RECORD_FIELDS)[number], string>>;

/** A recorded certificate with its present state. */
export interface IssuedCertificate extends IssuedRecord {
  /** `untrusted` means that the directory no longer has the authority that issued it. */
  readonly state: "valid" | "expired" | "revoked" | "untrusted";
}

/** Returns the first record of each certificate. A line that a crash has cut off is skipped. */
export function readIssuedRecords(directory: ClusterDir): IssuedRecord[] {
  if (!directory.has(FILES.issued)) return [];

  const recordsBySerial = new Map<string, IssuedRecord>();
  for (const line of directory.read(FILES.issued, ISSUED_FILE).toString().split("\n")) {
    const fields = fieldsOf(maybeJson(line));
    const entries = RECORD_FIELDS.map((name) => [name, textOf(fields[name]) ?? "-"]);
    const record = Object.fromEntries(entries) as IssuedRecord;
    if (record.serial !== "-") recordsBySerial.getOrInsert(record.serial, record);
  }
  return [...recordsBySerial.values()];
}

/**
 * Returns the recorded certificates, each with its state.
 *
 * @throws ClusterDirError
 */
export function issuedBy(directory: ClusterDir): IssuedCertificate[] {
  const revoked = revokedIn(directory);
  const trustedIssuers = trustedAuthoritiesOf(directory).map(
    (authority) => summaryOf(authority).subject,
  );
  const stateOf = ({ serial, issuer, notAfter }: IssuedRecord): IssuedCertificate["state"] => {
    if (revoked.has(serial)) return "revoked";
    if (!trustedIssuers.includes(issuer)) return "untrusted";
    return Date.parse(notAfter) < wallNow() ? "expired" : "valid";
  };
  return readIssuedRecords(directory).map((record) => ({ ...record, state: stateOf(record) }));
}

/**
 * Returns the certificate in a file, if a trusted client authority has issued it and it is not
 * itself an authority. Returns undefined for any other certificate.
 *
 * @throws Error if the file cannot be read or has no certificate
 */
export function maybeIssuedBy(directory: ClusterDir, path: string): X509Certificate | undefined {
  const certificate = new X509Certificate(readLimitedFile(path, PEM_FILE));
  if (certificate.ca) return undefined;
  const isTrusted = trustedAuthoritiesOf(directory).some(({ publicKey }) =>
    certificate.verify(publicKey),
  );
  return isTrusted ? certificate : undefined;
}

/**
 * Returns the user that the subject of a certificate names. That is its common name, except in a
 * certificate for etcd's gateway, whose subject has only an organization.
 */
export function userOf(subject: string): string | undefined {
  const commonName = /(?:^|, ?)CN=([^,]+)/.exec(subject)?.[1];
  return commonName ?? /^O=([^,]+)$/.exec(subject)?.[1];
}

/** Whether a subject is that of a member, as in the certificate for an etcd that replaces one. */
export function isMemberSubject(subject: string): boolean {
  return userOf(subject) === MEMBER_NAME;
}

/**
 * Returns the serial numbers in the revocation list. The set is empty if there is no list.
 *
 * @throws ClusterDirError
 */
export function revokedIn(directory: ClusterDir): ReadonlySet<string> {
  const list = maybeRevocationList(directory);
  if (list === undefined) return new Set();
  try {
    return revokedSerials(list);
  } catch (cause) {
    if (!(cause instanceof TlsError)) throw cause;
    const detail = `${directory.pathOf(FILES.revoked)} is damaged (${cause.detail}): copy it again from another machine`;
    return rejectDirectory(detail, { cause });
  }
}

/**
 * Like `revokedIn`, but a damaged list counts as empty, because `walnut doctor` must work with a
 * damaged directory.
 */
export function readableRevocations(directory: ClusterDir): string[] {
  try {
    return [...revokedIn(directory)];
  } catch (error) {
    if (!(error instanceof ClusterDirError)) throw error;
    return [];
  }
}

/**
 * Returns the directory's revocation list with further serial numbers, signed by the client
 * authority. It writes no file.
 *
 * @throws ClusterDirError, TlsError
 */
export function revocationListWith(directory: ClusterDir, serials: readonly string[]): Uint8Array {
  const revoked = revokedIn(directory);
  const addedSerials = [...new Set(serials)].filter((serial) => !revoked.has(serial));
  const list = maybeRevocationList(directory);
  return withRevoked(list, addedSerials, directory.authorities("client").signer, wallNow());
}

function maybeRevocationList(directory: ClusterDir): Buffer | undefined {
  return directory.has(FILES.revoked) ? directory.read(FILES.revoked, REVOCATION_FILE) : undefined;
}

/** Returns all trusted client authorities, including those whose keys the directory lacks. */
function trustedAuthoritiesOf(directory: ClusterDir): X509Certificate[] {
  const blocks = pemBlocks(directory.read(FILES.client.certificates));
  return blocks.map(({ bytes }) => new X509Certificate(bytes));
}
