/**
 * Caches the verification of client certificate chains, because many clients connect again and
 * again with the same chain.
 *
 * Invariant: a cached chain would pass the verification again. The result depends only on the
 * certificates that were sent, on the trusted CAs, and on the time. So the cache is cleared when
 * the CAs change, and an entry ends when any certificate involved becomes valid or expires.
 *
 * Revocations, allowed names and addresses are not cached. Each connection is checked for them.
 */
import type { X509Certificate } from "node:crypto";
import { parseCertificate } from "./x509/certificate.ts";
import { clientCertificateProblem } from "./x509/connection.ts";
import type { TrustedCertificates } from "./x509/trusted.ts";

/** Beyond this number of chains, the least recently used chain is forgotten. */
export const CHAINS_MAX = 1_000;

/** A chain that has passed the verification. */
export interface VerifiedChain {
  /**
   * The certificates, with the client's own first. All connections with this chain share them, so
   * each connection's own copies can be freed at once.
   */
  readonly sent: readonly X509Certificate[];
  /** The result holds in `[verifiedAt, endsAt)`, in milliseconds since 1970. */
  readonly verifiedAt: number;
  readonly endsAt: number;
  /** The common name of the client's certificate, which is cached here when it is first read. */
  commonName?: string;
}

export class VerifiedChains {
  /**
   * The chains by the fingerprints of all their certificates, with the most recently used chain
   * last.
   */
  readonly #chains = new Map<string, VerifiedChain>();
  /** The CAs with which the cached chains were verified. */
  #trusted: TrustedCertificates | undefined;

  /**
   * Verifies a client's chain, unless the cache has a result that still holds.
   *
   * @param now milliseconds since 1970
   * @returns the chain if it is trusted, and otherwise the reason in Go's words
   */
  verify(
    sent: readonly X509Certificate[],
    trusted: TrustedCertificates,
    now: number,
  ): VerifiedChain | string {
    if (trusted !== this.#trusted) this.#chains.clear();
    this.#trusted = trusted;

    const id = sent.map(({ fingerprint256 }) => fingerprint256).join();
    let chain = this.#chains.get(id);
    this.#chains.delete(id);
    if (chain === undefined || now < chain.verifiedAt || now >= chain.endsAt) {
      const problem = clientCertificateProblem(sent, trusted, now);
      if (problem !== undefined) return problem;
      chain = { sent, verifiedAt: now, endsAt: nextValidityChange(sent, trusted, now) };
    }

    this.#chains.set(id, chain);
    if (this.#chains.size > CHAINS_MAX) this.#chains.delete(this.#chains.keys().next().value!);
    return chain;
  }
}

/**
 * Returns the next time at which a certificate that could be part of the chain becomes valid or
 * expires.
 */
function nextValidityChange(
  sent: readonly X509Certificate[],
  trusted: TrustedCertificates,
  now: number,
): number {
  return sent
    .map(parseCertificate)
    .flatMap((certificate) => [certificate, ...trusted.withSubject(certificate.issuer)])
    .flatMap(({ notBefore, notAfter }) => [notBefore.getTime(), notAfter.getTime()])
    .reduce((next, date) => (date >= now ? Math.min(next, date) : next), Infinity);
}
