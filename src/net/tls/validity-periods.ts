/**
 * Finds the validity periods of a port's certificates, for the metrics. It reports only the
 * certificates that a person has to renew, and not those that the member issues for itself.
 */
import { X509Certificate } from "node:crypto";
import type { LoadedCertificates } from "./loaded-certificates.ts";

/** The validity period of a certificate, in milliseconds since 1970. */
export interface ValidityPeriod {
  /** `client` is the certificate for outgoing connections, if the port has a separate one. */
  readonly use: "server" | "client" | "authority";
  readonly from: number;
  readonly until: number;
}

/** The results so far. A bundle can have hundreds of CAs, so it must not be parsed at each scrape. */
const cache = new WeakMap<LoadedCertificates, readonly ValidityPeriod[]>();

/** Returns at most one validity period for each use. */
export function validityPeriodsOf(loaded: LoadedCertificates): readonly ValidityPeriod[] {
  return cache.getOrInsertComputed(loaded, readPeriods);
}

function readPeriods({
  server,
  client,
  authorities,
  ownAuthorities,
}: LoadedCertificates): ValidityPeriod[] {
  // An issued certificate is renewed automatically for as long as its CA is valid.
  if (ownAuthorities !== undefined) {
    return [periodOf("authority", ownAuthorities.signer.certificate.x509)];
  }

  const periods: ValidityPeriod[] = [];
  const serverCertificate = server && new X509Certificate(server.cert);
  if (serverCertificate !== undefined) periods.push(periodOf("server", serverCertificate));
  if (client !== undefined && client !== server) {
    periods.push(periodOf("client", new X509Certificate(client.cert)));
  }

  // A bundle often has CAs that were replaced or are not in use. So prefer the CAs that have issued
  // the server's certificate, and report only the CA that expires last.
  const trusted = authorities.pem.map((pem) => new X509Certificate(pem));
  const issuers = trusted.filter((authority) => serverCertificate?.checkIssued(authority) === true);
  const [lastToExpire] = (issuers.length > 0 ? issuers : trusted)
    .map((authority) => periodOf("authority", authority))
    .sort((a, b) => b.until - a.until);
  if (lastToExpire !== undefined) periods.push(lastToExpire);
  return periods;
}

function periodOf(
  use: ValidityPeriod["use"],
  { validFrom, validTo }: X509Certificate,
): ValidityPeriod {
  return { use, from: Date.parse(validFrom), until: Date.parse(validTo) };
}
