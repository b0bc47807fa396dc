/**
 * Verifies the certificates of an established connection, for both sides.
 *
 * Node is configured to ignore OpenSSL's result, so every connection must be verified here before
 * anything is sent.
 */
import type { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { describeError } from "../../../base/errors.ts";
import { wallNow } from "../../../base/platform/node/real-time.ts";
import { parseCertificate } from "./certificate.ts";
import { type Purpose, chainProblem } from "./chain.ts";
import { hostProblem } from "./hosts.ts";
import type { TrustedCertificates } from "./trusted.ts";

/** A chain with more certificates than this is rejected before it is parsed. */
const SENT_MAX = 100;

/** Returns why a client's certificate is not trusted, in Go's words, or undefined if it is. */
export function clientCertificateProblem(
  sent: readonly X509Certificate[],
  trusted: TrustedCertificates,
  now = wallNow(),
): string | undefined {
  return verificationProblem(() => sentChainProblem(sent, trusted, "client", now));
}

/**
 * Returns why a server's certificate is not trusted or not valid for this host, in Go's words.
 * Returns undefined if it is accepted.
 */
export function serverCertificateProblem(
  sent: readonly X509Certificate[],
  trusted: TrustedCertificates,
  host: string,
): string | undefined {
  return verificationProblem(
    () => sentChainProblem(sent, trusted, "server") ?? hostProblem(sent[0]!, host),
  );
}

/**
 * Returns whether a chain is trusted at a time, in milliseconds since 1970. Host names are not
 * checked.
 */
export function isTrustedAt(
  time: number,
  sent: readonly X509Certificate[],
  trusted: TrustedCertificates,
  purpose: Purpose,
): boolean {
  return verificationProblem(() => sentChainProblem(sent, trusted, purpose, time)) === undefined;
}

/**
 * Returns advice for a rejected chain if one of its certificates is outside its validity period,
 * and otherwise undefined.
 *
 * @param now milliseconds since 1970
 */
export function maybeClockAdvice(
  sent: readonly X509Certificate[],
  now = wallNow(),
): string | undefined {
  if (sent.some(({ validFrom }) => now < Date.parse(validFrom))) {
    return "the clock of this machine is behind, or that of the certificate's issuer was ahead: correct the clock";
  }
  if (sent.some(({ validTo }) => now > Date.parse(validTo))) {
    return "renew the certificate, or correct the clock of this machine if it is ahead";
  }
  return undefined;
}

/** Runs a verification, and returns its problem with Go's prefix, or undefined if it has found none. */
function verificationProblem(verify: () => string | undefined): string | undefined {
  let problem: string | undefined;
  try {
    problem = verify();
  } catch (error) {
    // A certificate that cannot be parsed is rejected.
    problem = describeError(error);
  }
  return problem === undefined ? undefined : `tls: failed to verify certificate: ${problem}`;
}

function sentChainProblem(
  sent: readonly X509Certificate[],
  trusted: TrustedCertificates,
  purpose: Purpose,
  now = wallNow(),
): string | undefined {
  if (sent.length > SENT_MAX) return `x509: more than ${SENT_MAX} certificates were sent`;
  return chainProblem({ sent: sent.map(parseCertificate), trusted, purpose, now: new Date(now) });
}

/**
 * Returns the certificates that the other side has sent, with its own certificate first. It stops
 * one past the limit, so that a longer chain is still rejected. Node's `issuerCertificate` is
 * simply the next certificate that was sent, even if that is not the issuer.
 */
export function peerCertificatesOf(socket: TLSSocket): X509Certificate[] {
  const sent: X509Certificate[] = [];
  let next = socket.getPeerX509Certificate();
  while (next !== undefined && sent.length <= SENT_MAX) {
    sent.push(next);
    next = next.issuerCertificate;
  }
  return sent;
}
