/**
 * Checks the content of a client's PEM files. This is a file of its own so that only a command that
 * uses TLS loads the code for certificates, which takes a while.
 */
import { wallNow } from "../../base/platform/node/real-time.ts";
import { summaryOfPem, validityProblem } from "../../net/tls/certificate-summary.ts";
import { readKeyPair } from "../../net/tls/x509/key-pair.ts";
import { pemBlocks } from "../../net/tls/x509/pem.ts";
import { trustedFrom } from "../../net/tls/x509/trusted.ts";

/**
 * Checks that a certificate and a private key belong together.
 *
 * @returns undefined if the certificate is valid now, or else a text that completes the sentence
 *   "the certificate …"
 * @throws Error if the files are not a certificate and its key
 */
export function checkCertificateAndKey(cert: Uint8Array, key: Uint8Array): string | undefined {
  return validityProblem(summaryOfPem(readKeyPair(cert, key).cert), wallNow());
}

/**
 * Checks a file of CA certificates.
 *
 * @throws TlsError if the file has anything but certificates
 */
export function checkAuthorities(ca: Uint8Array): void {
  trustedFrom(pemBlocks(ca));
}
