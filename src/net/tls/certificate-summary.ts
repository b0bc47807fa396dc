/** Describes certificates for the log, for `walnut doctor` and for the errors of commands. */
import { X509Certificate } from "node:crypto";
import type { CertificateSummary } from "../../base/certificates.ts";

/** Returns the facts about a certificate that people need, with its dates in ISO 8601. */
export function summaryOf(certificate: X509Certificate): CertificateSummary {
  const iso = (text: string): string => new Date(text).toISOString().replace(".000", "");
  return {
    subject: subjectOf(certificate),
    issuer: oneLine(certificate.issuer),
    notBefore: iso(certificate.validFrom),
    notAfter: iso(certificate.validTo),
    canSign: certificate.ca,
  };
}

/**
 * Joins the lines of a distinguished name. Node has no subject for a certificate that has only
 * alternative names.
 */
function oneLine(name: string | undefined): string {
  return (name ?? "").replaceAll("\n", ",");
}

/** Returns the subject on one line, such as `O=etcd,CN=alice`. */
export function subjectOf(certificate: X509Certificate): string {
  return oneLine(certificate.subject);
}

/** Describes the first certificate of a PEM text. */
export function summaryOfPem(pem: string): CertificateSummary {
  return summaryOf(new X509Certificate(pem));
}

/**
 * Returns why a certificate is not valid at a time, as a phrase that completes "the certificate …".
 * Returns undefined if it is valid.
 *
 * @param now milliseconds since 1970
 */
export function validityProblem(
  { notBefore, notAfter }: CertificateSummary,
  now: number,
): string | undefined {
  if (now > Date.parse(notAfter)) return `expired at ${notAfter}`;
  if (now < Date.parse(notBefore)) return `is not valid before ${notBefore}`;
  return undefined;
}
