/**
 * Translates cipher suites from Go's names, which etcd's `--cipher-suites` uses, to OpenSSL's.
 *
 * By default, Go offers ten suites for TLS 1.2, all with forward secrecy. So does this module, in
 * Go's order. The three suites of TLS 1.3 are always enabled, as in Go.
 */
import { getCiphers } from "node:tls";
import { IS_BUN, IS_NODE } from "../../base/platform/node/runtime.ts";
import { invalidTls } from "./errors.ts";

const TLS13_SUITES = [
  "TLS_AES_128_GCM_SHA256",
  "TLS_AES_256_GCM_SHA384",
  "TLS_CHACHA20_POLY1305_SHA256",
];

/** OpenSSL's name for each suite below TLS 1.3 that Go supports, in Go's fixed order of preference. */
const OPENSSL_NAMES: Readonly<Record<string, string>> = {
  TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256: "ECDHE-ECDSA-AES128-GCM-SHA256",
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256: "ECDHE-RSA-AES128-GCM-SHA256",
  TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384: "ECDHE-ECDSA-AES256-GCM-SHA384",
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384: "ECDHE-RSA-AES256-GCM-SHA384",
  TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256: "ECDHE-ECDSA-CHACHA20-POLY1305",
  TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256: "ECDHE-RSA-CHACHA20-POLY1305",
  TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA: "ECDHE-ECDSA-AES128-SHA",
  TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA: "ECDHE-RSA-AES128-SHA",
  TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA: "ECDHE-ECDSA-AES256-SHA",
  TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA: "ECDHE-RSA-AES256-SHA",
  TLS_RSA_WITH_AES_128_GCM_SHA256: "AES128-GCM-SHA256",
  TLS_RSA_WITH_AES_256_GCM_SHA384: "AES256-GCM-SHA384",
  TLS_RSA_WITH_AES_128_CBC_SHA: "AES128-SHA",
  TLS_RSA_WITH_AES_256_CBC_SHA: "AES256-SHA",
  TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA: "ECDHE-RSA-DES-CBC3-SHA",
  TLS_RSA_WITH_3DES_EDE_CBC_SHA: "DES-CBC3-SHA",
  TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256: "ECDHE-ECDSA-AES128-SHA256",
  TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256: "ECDHE-RSA-AES128-SHA256",
  TLS_RSA_WITH_AES_128_CBC_SHA256: "AES128-SHA256",
  TLS_ECDHE_ECDSA_WITH_RC4_128_SHA: "ECDHE-ECDSA-RC4-SHA",
  TLS_ECDHE_RSA_WITH_RC4_128_SHA: "ECDHE-RSA-RC4-SHA",
  TLS_RSA_WITH_RC4_128_SHA: "RC4-SHA",
};
const PREFERENCE_ORDER = Object.values(OPENSSL_NAMES);
/** The suites that Go offers by default. */
const DEFAULT_SUITES = PREFERENCE_ORDER.slice(0, 10);

/** Older names that etcd also accepts, and the current names for them. */
const ALIASES: Readonly<Record<string, string>> = {
  TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305: "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
  TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305: "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
};

/**
 * Disables OpenSSL's minimum strength for keys and signatures. That minimum differs between
 * versions of OpenSSL, and would reject certificates at startup that etcd accepts. Instead, the
 * versions, suites and signature algorithms are listed explicitly, and `x509/chain.ts` checks the
 * other side's certificates.
 *
 * Bun's BoringSSL has no security levels, and rejects the keyword.
 */
const NO_SECURITY_LEVEL = IS_BUN ? [] : ["@SECLEVEL=0"];

/** The algorithms for handshakes: those of etcd 3.5 without SHA-1, and ML-DSA. */
export const SIGNATURE_ALGORITHMS = [
  "rsa_pss_rsae_sha256",
  "ecdsa_secp256r1_sha256",
  "ed25519",
  "rsa_pss_rsae_sha384",
  "rsa_pss_rsae_sha512",
  "rsa_pkcs1_sha256",
  "rsa_pkcs1_sha384",
  "rsa_pkcs1_sha512",
  "ecdsa_secp384r1_sha384",
  "ecdsa_secp521r1_sha512",
  // These are OpenSSL's names, and Bun uses BoringSSL.
  ...(IS_BUN ? [] : ["mldsa44", "mldsa65", "mldsa87"]),
].join(":");

const REQUIRED_BY_HTTP2 = [
  "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
  "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
];

/**
 * Returns the `ciphers` option of Node's TLS for these suites, or for Go's default if there are
 * none.
 *
 * @throws TlsError `TLS_INVALID` for a name that Go does not know, for a suite that this version of
 *   Node does not support, and for any suite on another runtime
 */
export function cipherList(suites: readonly string[]): string {
  if (suites.length === 0) {
    return [...TLS13_SUITES, ...DEFAULT_SUITES, ...NO_SECURITY_LEVEL].join(":");
  }

  // Another runtime may ignore the list, as Deno does, and use the suites that it excludes.
  if (!IS_NODE) {
    throw invalidTls(
      "cipher suites can be chosen only on Node: remove --cipher-suites, or run Walnut on Node",
    );
  }

  const available = new Set(getCiphers());
  const chosen = new Set<string>();
  for (const name of suites) {
    if (TLS13_SUITES.includes(name)) continue;
    const opensslName = OPENSSL_NAMES[ALIASES[name] ?? name];
    if (opensslName === undefined) throw invalidTls(`unexpected TLS cipher suite "${name}"`);
    if (!available.has(opensslName.toLowerCase())) {
      throw invalidTls(`cipher suite "${name}" is not supported by this Node's OpenSSL: remove it`);
    }
    chosen.add(opensslName);
  }
  return [
    ...TLS13_SUITES,
    ...PREFERENCE_ORDER.filter((name) => chosen.has(name)),
    ...NO_SECURITY_LEVEL,
  ].join(":");
}

/**
 * Returns why HTTP/2 is not possible with these suites, in Go's words, or undefined if it is.
 * HTTP/2 over TLS 1.2 requires one of two suites (RFC 9113, 9.2.2), and Go's server does not start
 * without one.
 */
export function http2CipherProblem(suites: readonly string[]): string | undefined {
  if (suites.length === 0 || suites.some((name) => REQUIRED_BY_HTTP2.includes(name))) {
    return undefined;
  }
  return `http2: TLSConfig.CipherSuites is missing an HTTP/2-required AES_128_GCM_SHA256 cipher (need at least one of ${REQUIRED_BY_HTTP2.join(" or ")})`;
}
