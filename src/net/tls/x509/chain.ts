/**
 * Verifies a certificate chain by the rules of Go's `crypto/x509` (`Certificate.Verify`), which
 * etcd and its clients use.
 *
 * OpenSSL's result differs in both directions: for example, it rejects client certificates whose
 * key usage lacks digital signatures, and those for any usage (`anyExtendedKeyUsage`), which Go
 * accepts. This cannot be configured, so OpenSSL's result is not used.
 *
 * Invariants:
 *
 * - A chain is accepted only if it ends with a certificate in `TrustedCertificates`.
 * - OpenSSL verifies each signature. This file contains no cryptography.
 * - The reasons for a rejection have Go's texts.
 */
import type { ParsedCertificate } from "./parsed-certificate.ts";
import { nameConstraintProblem } from "./name-constraints.ts";
import { Oid, SELF_HASHING_ALGORITHMS } from "./oids.ts";
import type { TrustedCertificates } from "./trusted.ts";

/** The role of a certificate's owner in a connection. */
export type Purpose = "server" | "client";

export interface ChainOptions {
  /** The certificates as the other side has sent them, with its own certificate first. */
  readonly sent: readonly ParsedCertificate[];
  readonly trusted: TrustedCertificates;
  /** The role in which the certificate is used. */
  readonly purpose: Purpose;
  readonly now: Date;
}

/** The extended key usage that each role needs. */
const USAGES: Readonly<Record<Purpose, string>> = {
  server: Oid.serverAuth,
  client: Oid.clientAuth,
};

/** The accepted signature algorithms, apart from RSA-PSS: those of etcd 3.5, and ML-DSA. */
const SIGNATURES: ReadonlySet<string> = new Set([
  Oid.rsaWithSha256,
  Oid.rsaWithSha384,
  Oid.rsaWithSha512,
  Oid.ecdsaWithSha256,
  Oid.ecdsaWithSha384,
  Oid.ecdsaWithSha512,
  ...SELF_HASHING_ALGORITHMS.values(),
]);

/**
 * Patterns for the RSA-PSS parameters that Go accepts, in hexadecimal DER. The message and the mask
 * must use the same hash, and the salt must have the length of that hash.
 */
const RSA_PSS_PARAMETERS = [
  { hashNumber: "01", saltLength: "20" }, // SHA-256
  { hashNumber: "02", saltLength: "30" }, // SHA-384
  { hashNumber: "03", saltLength: "40" }, // SHA-512
].map(({ hashNumber, saltLength }) => {
  const hash = `30..06096086480165030402${hashNumber}(0500)?`;
  return new RegExp(`^a0..${hash}a1..30..06092a864886f70d010108${hash}a2030201${saltLength}$`);
});

/** OpenSSL's names of the curves that Go supports. */
const CURVES = ["prime256v1", "secp224r1", "secp384r1", "secp521r1"];
const RSA_BITS_MIN = 1_024;
/** The limit for received certificates, because larger keys make the verification too expensive. */
const RSA_BITS_MAX = 8_192;

/** Go's limit, so that a sender cannot cause unlimited signature checks. */
const SIGNATURE_CHECKS_MAX = 100;

/** Returns why the first certificate that was sent is not trusted, or undefined if it is. */
export function chainProblem({ sent, trusted, purpose, now }: ChainOptions): string | undefined {
  const [leaf, ...intermediates] = sent;
  if (leaf === undefined) return "x509: no certificate";

  const leafKeyProblem = keyProblem(leaf);
  if (leafKeyProblem !== undefined) {
    return `tls: ${purpose}'s certificate contains ${leafKeyProblem}`;
  }
  if (sent.some(hasOversizedKey)) {
    return `tls: ${purpose} sent certificate containing RSA key larger than ${RSA_BITS_MAX} bits`;
  }

  const leafProblem = certificateProblem(leaf, "leaf", [], purpose, now);
  if (leafProblem !== undefined) return leafProblem;

  // A certificate that is itself trusted needs no issuer.
  if (trusted.has(leaf)) return undefined;
  return new ChainSearch(intermediates, trusted, purpose, now).problem([leaf]);
}

function hasOversizedKey({ x509 }: ParsedCertificate): boolean {
  return (x509.publicKey.asymmetricKeyDetails?.modulusLength ?? 0) > RSA_BITS_MAX;
}

/** Describes a certificate's key if it is not accepted, and otherwise returns undefined. */
function keyProblem({ x509: { publicKey } }: ParsedCertificate): string | undefined {
  const { asymmetricKeyType: type, asymmetricKeyDetails: details = {} } = publicKey;
  const { modulusLength = 0, publicExponent = 0n, namedCurve = "" } = details;
  if (type === "rsa") {
    if (modulusLength < RSA_BITS_MIN) return `an insecure RSA key of ${modulusLength} bits`;
    const isSound = publicExponent > 1n && publicExponent < 2n ** 31n && publicExponent % 2n === 1n;
    return isSound ? undefined : "an RSA key with an insecure exponent";
  }
  const isSupported =
    SELF_HASHING_ALGORITHMS.has(type) || (type === "ec" && CURVES.includes(namedCurve));
  return isSupported ? undefined : "an unsupported type of public key";
}

type ChainPosition = "leaf" | "intermediate" | "root";

/**
 * A certificate that may be the issuer of a chain's last certificate. A trusted certificate is a
 * `root`, and ends the chain.
 */
interface Candidate {
  readonly certificate: ParsedCertificate;
  readonly position: "intermediate" | "root";
}

/**
 * A depth-first search for a path from a leaf to a trusted certificate. The sent intermediates may
 * be in any order, and several certificates may have the same subject.
 */
class ChainSearch {
  readonly #intermediates: readonly ParsedCertificate[];
  readonly #trusted: TrustedCertificates;
  readonly #purpose: Purpose;
  readonly #now: Date;
  /** The number of candidates that the whole search has tried. */
  #signatureCheckCount = 0;

  constructor(
    intermediates: readonly ParsedCertificate[],
    trusted: TrustedCertificates,
    purpose: Purpose,
    now: Date,
  ) {
    this.#intermediates = intermediates;
    this.#trusted = trusted;
    this.#purpose = purpose;
    this.#now = now;
  }

  /**
   * Tries to extend a chain to a trusted certificate. Returns undefined if that succeeds. Otherwise
   * returns why the last issuer that has signed the chain's end led nowhere, or Go's text for an
   * unknown authority if there is no such issuer.
   *
   * @param chain the path so far, with the leaf first
   */
  problem(chain: readonly ParsedCertificate[]): string | undefined {
    const last = chain.at(-1)!;
    let lastProblem: string | undefined;
    for (const { certificate, position } of this.#candidatesFor(last)) {
      this.#signatureCheckCount++;
      if (this.#signatureCheckCount > SIGNATURE_CHECKS_MAX) {
        return "x509: signature check attempts limit reached while verifying certificate chain";
      }
      if (chain.some((link) => isSameAuthority(link, certificate))) continue;
      if (!hasSigned(certificate, last)) continue;

      let problem = certificateProblem(certificate, position, chain, this.#purpose, this.#now);
      if (problem === undefined && position === "intermediate") {
        problem = this.problem([...chain, certificate]);
      }
      if (problem === undefined) return undefined;
      lastProblem = problem;
    }
    return lastProblem ?? "x509: certificate signed by unknown authority";
  }

  /**
   * Returns the certificates whose subject is the issuer of `child`, with the trusted certificates
   * first.
   */
  #candidatesFor(child: ParsedCertificate): Candidate[] {
    const roots = this.#trusted.withSubject(child.issuer);
    const intermediates = this.#intermediates.filter(({ subject }) => subject === child.issuer);
    return [
      ...roots.map((certificate): Candidate => ({ certificate, position: "root" })),
      ...intermediates.map((certificate): Candidate => ({ certificate, position: "intermediate" })),
    ];
  }
}

/**
 * Returns whether two certificates have the same subject, key and alternative names. A chain with
 * both would be circular.
 */
function isSameAuthority(a: ParsedCertificate, b: ParsedCertificate): boolean {
  return a.subject === b.subject && a.x509.publicKey.equals(b.x509.publicKey) && hasSameNames(a, b);
}

function hasSameNames({ names: a }: ParsedCertificate, { names: b }: ParsedCertificate): boolean {
  if (a === undefined || b === undefined) return a === b;
  return (
    a.length === b.length &&
    a.every(({ kind, value }, index) => kind === b[index]!.kind && value.equals(b[index]!.value))
  );
}

/**
 * Returns whether `authority` may sign certificates, and has signed `child` with a secure key and
 * algorithm. This is the counterpart of Go's `CheckSignatureFrom`.
 */
function hasSigned(authority: ParsedCertificate, child: ParsedCertificate): boolean {
  const { version, basicConstraints, maySignCertificates, x509 } = authority;
  // Before version 3, certificates have no extensions, so a CA need not be marked as such.
  const isAuthority = basicConstraints === undefined ? version !== 3 : basicConstraints.isAuthority;
  if (!isAuthority || !maySignCertificates) return false;
  if (!hasSecureSignature(child) || keyProblem(authority) !== undefined) return false;
  return child.x509.verify(x509.publicKey);
}

/**
 * Returns whether Go supports a certificate's signature algorithm and considers it secure, which
 * excludes MD5 and SHA-1.
 */
function hasSecureSignature({ signature: { algorithm, parameters } }: ParsedCertificate): boolean {
  if (algorithm === Oid.rsaPss) {
    return RSA_PSS_PARAMETERS.some((pattern) => pattern.test(parameters));
  }
  return SIGNATURES.has(algorithm);
}

/**
 * Returns why a certificate cannot stand at this position of a chain, or undefined if it can. Its
 * signature is not checked here.
 *
 * @param chain the certificates below this certificate, with the leaf first
 */
function certificateProblem(
  certificate: ParsedCertificate,
  position: ChainPosition,
  chain: readonly ParsedCertificate[],
  purpose: Purpose,
  now: Date,
): string | undefined {
  const { notBefore, notAfter, extendedKeyUsage, basicConstraints, unhandledExtension } =
    certificate;
  if (unhandledExtension !== undefined) return "x509: unhandled critical extension";
  if (now < notBefore) {
    return expiredText(`current time ${goTime(now)} is before ${goTime(notBefore)}`);
  }
  if (now > notAfter) {
    return expiredText(`current time ${goTime(now)} is after ${goTime(notAfter)}`);
  }
  const allowsPurpose =
    extendedKeyUsage.length === 0 ||
    extendedKeyUsage.includes(Oid.anyExtendedKeyUsage) ||
    extendedKeyUsage.includes(USAGES[purpose]);
  if (!allowsPurpose) {
    return "x509: certificate specifies an incompatible key usage";
  }
  if (position === "leaf") return undefined;

  // The remaining rules apply only to CAs.
  if (position === "intermediate" && basicConstraints?.isAuthority !== true) {
    return "x509: certificate is not authorized to sign other certificates";
  }
  const intermediatesBelow = chain.length - 1;
  if (basicConstraints !== undefined && intermediatesBelow > basicConstraints.pathLengthMax) {
    return "x509: too many intermediates for path length constraint";
  }
  return nameConstraintProblem(certificate, chain);
}

function expiredText(detail: string): string {
  return `x509: certificate has expired or is not yet valid: ${detail}`;
}

/** Formats a time as Go's errors do: in RFC 3339, without fractions of a second. */
function goTime(time: Date): string {
  return time.toISOString().replace(/\.\d+/, "");
}
