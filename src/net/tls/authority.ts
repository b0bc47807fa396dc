/**
 * A certificate authority (CA) whose private key is at hand, and the certificates that it issues
 * for members and clients (docs/start/secure-cluster.md).
 *
 * A member that has a CA's key needs no files with certificates for itself, because it issues them.
 * The commands that set up a cluster use the same functions. This file does no I/O.
 */
import { createPrivateKey, type KeyObject, randomBytes } from "node:crypto";
import { isIP } from "node:net";
import { DAY_MS } from "../../base/units.ts";
import { addressBytes, type CertificateOptions, makeCertificate } from "./certificates.ts";
import { sequence } from "./der.ts";
import { invalidTls } from "./errors.ts";
import { parseCertificate } from "./x509/certificate.ts";
import { isPermitted } from "./x509/name-constraints.ts";
import type { KeyPair } from "./x509/key-pair.ts";
import type { GeneralName, NameConstraints, ParsedCertificate } from "./x509/parsed-certificate.ts";
import { cleanPem, pemBlocks } from "./x509/pem.ts";

export const YEAR_MS = 365.25 * DAY_MS;
const AUTHORITY_LIFE_MS = 50 * YEAR_MS;
/**
 * How far the start of a new certificate's validity lies in the past. A machine whose clock is
 * behind, or in the wrong time zone, must accept the certificate at once.
 */
const BACKDATED_MS = DAY_MS;
const DEFAULT_CERTIFICATE_LIFE_MS = 10 * YEAR_MS;
/** The hosts that mean "all interfaces" in a listen address, and so do not belong in a certificate. */
const WILDCARD_HOSTS = ["", "0.0.0.0", "::"];
const LOOPBACK_HOSTS = ["localhost", "127.0.0.1", "::1"];

/** The common name in the certificates that members issue for themselves. */
export const MEMBER_NAME = "walnut-member";

/** A CA that can sign, because its private key is known. */
export interface Authority {
  readonly certificate: ParsedCertificate;
  readonly key: KeyObject;
  /** The name constraints of this CA, and of the CAs above it that are in the same file. */
  readonly constraints: readonly NameConstraints[];
}

/**
 * The CAs in a file of certificates whose keys are in a file of keys. Usually there is one. There
 * are two while a new CA replaces an old CA.
 */
export interface OwnAuthorities {
  /** The CAs in the order of the file of certificates, so the newest CA is last. */
  readonly all: readonly Authority[];
  /** The CA of the first key in the file of keys. It signs the certificates of members. */
  readonly signer: Authority;
}

/** A PEM file, with its name for errors. */
export interface PemFile {
  readonly name: string;
  readonly bytes: Uint8Array;
}

/**
 * Creates a self-signed CA, which cannot sign further CAs.
 *
 * @param now milliseconds since 1970
 */
export function createAuthority(port: "client" | "peer", now: number): KeyPair {
  const { certificatePem, keyPem } = makeCertificate({
    // The name is unique because some clients distinguish CAs only by name.
    commonName: `Walnut ${port} authority ${randomBytes(4).toString("hex")}`,
    uses: ["authority"],
    pathLengthMax: 0,
    curve: "P-256",
    notBefore: now - BACKDATED_MS,
    notAfter: now + AUTHORITY_LIFE_MS,
  });
  return { cert: certificatePem, key: keyPem };
}

/**
 * Matches the keys in a file of keys with the CAs in a file of certificates. Any key but the first
 * is ignored if it has no certificate, so that the two files can be copied in any order.
 *
 * @throws TlsError `TLS_INVALID` unless the first key belongs to an authority in the file of
 *   certificates
 */
export function readAuthorities(certificateFile: PemFile, keyFile: PemFile): OwnAuthorities {
  const keys = readKeys(keyFile);
  const certificates = pemBlocks(certificateFile.bytes, certificateFile.name).map(({ bytes }) =>
    parseCertificate(bytes),
  );

  // Find the certificate of each key. A renewed CA may be in the file twice, with the same key;
  // then the certificate that expires last counts.
  const latestFirst = certificates.toSorted((a, b) => b.notAfter.getTime() - a.notAfter.getTime());
  const keyCertificates = keys.map((key) =>
    latestFirst.find(({ x509 }) => x509.ca && x509.checkPrivateKey(key)),
  );
  const all = certificates
    .filter((certificate) => keyCertificates.includes(certificate))
    .map((certificate) => ({
      certificate,
      key: keys[keyCertificates.indexOf(certificate)]!,
      constraints: constraintsOf(certificate, certificates),
    }));

  const signer = all.find(({ key }) => key === keys[0]);
  if (signer === undefined) {
    throw invalidTls(
      `${keyFile.name} is not the key of an authority in ${certificateFile.name}: use the certificate and the key of the same authority`,
    );
  }
  return { all, signer };
}

/** Returns the name constraints of a CA, and of all CAs above it that are among `candidates`. */
function constraintsOf(
  authority: ParsedCertificate,
  candidates: readonly ParsedCertificate[],
): NameConstraints[] {
  // The loop also visits the certificates that it adds to the set.
  const chain = new Set([authority]);
  for (const { issuer, x509 } of chain) {
    for (const candidate of candidates) {
      const isIssuer = candidate.subject === issuer && x509.verify(candidate.x509.publicKey);
      if (isIssuer) chain.add(candidate);
    }
  }
  return [...chain].flatMap(({ nameConstraints }) => nameConstraints ?? []);
}

/** Returns all private keys of a PEM file, in order. */
function readKeys({ name, bytes }: PemFile): KeyObject[] {
  const blocks = pemBlocks(bytes, name).filter(({ label }) => label.endsWith("PRIVATE KEY"));
  if (blocks.length === 0) throw invalidTls(`${name} contains no private key in PEM form`);
  if (blocks.some(({ label, hasHeaders }) => hasHeaders || label.startsWith("ENCRYPTED"))) {
    throw invalidTls(`${name} is encrypted: decrypt it with \`openssl pkey\``);
  }
  try {
    return blocks.map((block) => createPrivateKey(cleanPem(block)));
  } catch (cause) {
    throw invalidTls(`${name} contains a damaged private key: copy the file again`, cause);
  }
}

/** What a certificate is issued for. */
export interface CertificateRequest extends Pick<
  CertificateOptions,
  "commonName" | "organization" | "hosts"
> {
  readonly uses: readonly ("server" | "client")[];
  /** The lifetime, ten years by default. A certificate never outlasts its CA. */
  readonly lifeMs?: number | undefined;
  /**
   * Makes the certificate valid only from a day ago. By default its validity starts with that of
   * its CA, so that no wrong clock on either side can make it seem too new.
   */
  readonly isDated?: boolean;
}

/**
 * Issues a certificate with a new key.
 *
 * @param now milliseconds since 1970
 * @throws TlsError `TLS_INVALID` if the CA has expired
 */
export function issue(
  { certificate, key }: Authority,
  request: CertificateRequest,
  now: number,
): KeyPair {
  const { x509, subject, issuer, keyId, notBefore, notAfter } = certificate;
  if (now > notAfter.getTime()) {
    const what = `the authority ${x509.subject.replaceAll("\n", ",")} expired at ${notAfter.toISOString()}`;
    throw invalidTls(`${what}: replace it, or correct the clock of this machine`);
  }

  // A clock that is before the CA's start is wrong, as on a machine that boots in 1970. The
  // lifetime then counts from the CA's start.
  const lifeStartsAt = Math.max(now, notBefore.getTime());
  const expiresAt = lifeStartsAt + (request.lifeMs ?? DEFAULT_CERTIFICATE_LIFE_MS);
  const { certificatePem, keyPem } = makeCertificate({
    ...request,
    issuer: { name: sequence(Buffer.from(subject, "hex")), key, keyId },
    curve: "P-256",
    notBefore: request.isDated === true ? now - BACKDATED_MS : notBefore.getTime(),
    notAfter: Math.min(expiresAt, notAfter.getTime()),
  });

  // An intermediate CA is added to the chain, because the other side may trust only the root above
  // it.
  const isRoot = subject === issuer;
  return { cert: isRoot ? certificatePem : certificatePem + x509.toString(), key: keyPem };
}

/**
 * Returns the hosts for a member's certificate: the given hosts without wildcard addresses, plus
 * loopback. A host that the CA may not sign is omitted, because it would make the certificate
 * invalid for all hosts.
 */
export function memberHosts(authority: Authority, hosts: readonly string[]): string[] {
  const namedHosts = hosts.filter((host) => !WILDCARD_HOSTS.includes(host)).map(withoutDotOrZone);
  const distinctHosts = new Set([...namedHosts, ...LOOPBACK_HOSTS]);
  return [...distinctHosts].filter((host) => maySign(authority, host));
}

/** Returns whether the name constraints of a CA permit a host name or an IP address. */
export function maySign({ constraints }: Authority, host: string): boolean {
  const plainHost = withoutDotOrZone(host);
  const name: GeneralName =
    isIP(plainHost) === 0
      ? { kind: "dns", value: Buffer.from(plainHost) }
      : { kind: "ip", value: Buffer.from(addressBytes(plainHost)) };
  return constraints.every((constraint) => isPermitted(name, constraint));
}

/** Removes the final dot of a name, or the zone of an IPv6 address. A certificate has neither. */
function withoutDotOrZone(host: string): string {
  return host.replace(/\.$|%.*/, "");
}
