/**
 * Checks a client's PEM files. It is loaded only for a command that has some, because TLS takes a
 * while to load.
 */
import { wallNow } from "../../base/platform/node/real-time.ts";
import { summaryOfPem, validityProblem } from "../../net/tls/certificate-summary.ts";
import { readKeyPair } from "../../net/tls/x509/key-pair.ts";
import { pemBlocks } from "../../net/tls/x509/pem.ts";
import { trustedFrom } from "../../net/tls/x509/trusted.ts";

/**
 * Completes "the certificate …" if it is not valid now. @throws Error if the files are not a
 * certificate and its key
 */
export function checkPair(cert: Uint8Array, key: Uint8Array): string | undefined {
  return validityProblem(summaryOfPem(readKeyPair(cert, key).cert), wallNow());
}

/** @throws TlsError if the file has anything but certificates */
export function checkAuthorities(ca: Uint8Array): void {
  trustedFrom(pemBlocks(ca));
}
