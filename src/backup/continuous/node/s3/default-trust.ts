/** The certificate authorities that are trusted for an S3 storage if no CA bundle is set. */
import * as tls from "node:tls";
import { readSystemAuthorities } from "../../../../base/platform/node/system-authorities.ts";

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/**
 * Returns a TLS context that trusts the system's authorities. It also trusts Node's own, because a
 * container image may have none. It parses hundreds of certificates, so keep the result.
 */
export function defaultTrust(): tls.SecureContext {
  // This includes the authorities that Node's flags or the program have chosen.
  const nodeAuthorities = tls.getCACertificates();
  // The certificates are passed one by one, because OpenSSL stops at the first damaged certificate
  // of a file.
  const systemAuthorities = readSystemAuthorities().flatMap(
    (text) => text.match(CERTIFICATE) ?? [],
  );
  return tls.createSecureContext({ ca: [...new Set([...nodeAuthorities, ...systemAuthorities])] });
}
