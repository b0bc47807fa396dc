/**
 * Loads a certificate and its private key as Go's `tls.X509KeyPair` does: it takes all certificates
 * of the first file, and the first key of the second file.
 */
import { createPrivateKey } from "node:crypto";
import { createSecureContext } from "node:tls";
import { describeError } from "../../../base/errors.ts";
import { cipherList } from "../cipher-suites.ts";
import { SELF_HASHING_ALGORITHMS } from "./oids.ts";
import { cleanPem, type PemBlock, pemBlocks } from "./pem.ts";

/** A certificate with its intermediates, and its key, as PEM for OpenSSL. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

/** RSA, and OpenSSL's names of the curves that TLS signs with. */
const CLASSIC_KEY_KINDS = ["rsa", "prime256v1", "secp384r1", "secp521r1"];

function isKey({ label }: PemBlock): boolean {
  return label === "PRIVATE KEY" || label.endsWith(" PRIVATE KEY");
}

/**
 * Parses the two files, and checks that the key belongs to the certificate.
 *
 * @throws Error with Go's text if a file is invalid, or if the key does not match; also for a kind
 *   of key with which every handshake would fail
 */
export function readKeyPair(certificateFile: Uint8Array, keyFile: Uint8Array): KeyPair {
  const certificates = pemBlocks(certificateFile);
  const keys = pemBlocks(keyFile);
  const chain = certificates.filter(({ label }) => label === "CERTIFICATE");
  if (chain.length === 0) throw new Error(certificatePemProblem(certificates));
  const key = keys.find(isKey);
  if (key === undefined) throw new Error(keyPemProblem(keys));

  const pair = { cert: chain.map(cleanPem).join(""), key: cleanPem(key) };
  try {
    // OpenSSL checks the pair when it creates a context. Without `ca`, Node would load its built-in
    // CAs, which takes 25 ms.
    createSecureContext({ ...pair, ciphers: cipherList([]), ca: [] });
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    const isMismatch =
      code === "ERR_OSSL_X509_KEY_VALUES_MISMATCH" || code === "ERR_OSSL_X509_KEY_TYPE_MISMATCH";
    const message = isMismatch
      ? "tls: private key does not match public key"
      : `tls: ${describeError(cause)}`;
    throw new Error(message, { cause });
  }
  checkKeyKind(pair.key);
  return pair;
}

/** Rejects a key that OpenSSL loads, but that none of `SIGNATURE_ALGORITHMS` can sign with. */
function checkKeyKind(keyPem: string): void {
  const { asymmetricKeyType: type, asymmetricKeyDetails: details } = createPrivateKey(keyPem);
  const kind = details?.namedCurve ?? type ?? "unknown";
  if (CLASSIC_KEY_KINDS.includes(kind) || SELF_HASHING_ALGORITHMS.has(kind)) return;
  throw new Error(
    `tls: no handshake works with a key of the kind ${kind}: use RSA, ECDSA on P-256, P-384 or P-521, Ed25519 or ML-DSA`,
  );
}

/** Returns Go's text for a certificate file that has these blocks, but no certificate. */
function certificatePemProblem(found: readonly PemBlock[]): string {
  if (found.length === 0) return "tls: failed to find any PEM data in certificate input";
  if (found.length === 1 && isKey(found[0]!)) {
    return "tls: failed to find certificate PEM data in certificate input, but did find a private key; PEM inputs may have been switched";
  }
  return `tls: failed to find "CERTIFICATE" PEM block in certificate input after skipping PEM blocks of the following types: ${labelsOf(found)}`;
}

/** Returns Go's text for a key file that has these blocks, but no key. */
function keyPemProblem(found: readonly PemBlock[]): string {
  if (found.length === 0) return "tls: failed to find any PEM data in key input";
  if (found.length === 1 && found[0]!.label === "CERTIFICATE") {
    return "tls: found a certificate rather than a key in the PEM for the private key";
  }
  return `tls: failed to find PEM block with type ending in "PRIVATE KEY" in key input after skipping PEM blocks of the following types: ${labelsOf(found)}`;
}

/** Lists the labels as Go prints a slice. */
function labelsOf(blocks: readonly PemBlock[]): string {
  return `[${blocks.map(({ label }) => label).join(" ")}]`;
}
