/**
 * The trusted certificates, with which a chain may end. They come from a file of trusted CAs, or
 * from the system.
 */
import { parseCertificate } from "./certificate.ts";
import type { ParsedCertificate } from "./parsed-certificate.ts";
import type { PemBlock } from "./pem.ts";

/** A set of certificates that is indexed by subject, like Go's `x509.CertPool`. */
export class TrustedCertificates {
  readonly #bySubject = new Map<string, ParsedCertificate[]>();

  constructor(certificates: readonly ParsedCertificate[]) {
    for (const certificate of certificates) {
      if (this.has(certificate)) continue;
      this.#bySubject.getOrInsert(certificate.subject, []).push(certificate);
    }
  }

  /** Returns whether the set contains a certificate with the same bytes. */
  has({ subject, x509 }: ParsedCertificate): boolean {
    return this.withSubject(subject).some((trusted) => trusted.x509.raw.equals(x509.raw));
  }

  /** Returns the certificates with a subject, which has the form of `ParsedCertificate.subject`. */
  withSubject(subject: string): readonly ParsedCertificate[] {
    return this.#bySubject.get(subject) ?? [];
  }
}

/**
 * Parses the blocks of a file of trusted CAs. Every block must be a certificate, as in etcd.
 *
 * @throws TlsError `TLS_INVALID` if a block is not a valid certificate
 */
export function trustedFrom(blocks: readonly PemBlock[]): TrustedCertificates {
  return new TrustedCertificates(blocks.map(({ bytes }) => parseCertificate(bytes)));
}
