/**
 * Creates X.509 certificates (RFC 5280, 4.1): the self-signed certificates of `--auto-tls` and
 * `--peer-auto-tls`, CAs, and the certificates that CAs issue.
 *
 * Node can parse certificates and sign bytes, but cannot create a certificate. So they are encoded
 * in DER here.
 */
import { createHash, generateKeyPairSync, type KeyObject, randomBytes, sign } from "node:crypto";
import { isIP } from "node:net";
import { utf8FromText } from "../../base/binary/text.ts";
import { bitString, integer, oid, pem, sequence, set, Tag, time, tlv } from "./der.ts";
import { invalidTls } from "./errors.ts";
import { Oid, SELF_HASHING_ALGORITHMS } from "./x509/oids.ts";

/** The encoded boolean `true`. */
const TRUE = Uint8Array.of(Tag.boolean, 1, 0xff);

/** A new certificate and its private key. */
export interface Certificate {
  readonly certificatePem: string;
  readonly keyPem: string;
  /** Pass this as the option `issuer` to sign another certificate with this certificate. */
  readonly issuer: Issuer;
}

/** What is needed to sign a certificate. */
export interface Issuer {
  /** The encoded subject. */
  readonly name: Uint8Array;
  readonly key: KeyObject;
  /** The subject key identifier, if the issuer's certificate has one. */
  readonly keyId: Uint8Array | undefined;
}

export interface CertificateOptions {
  readonly organization?: string;
  readonly commonName?: string;
  /** The host names and IP addresses for which the certificate is valid. */
  readonly hosts?: readonly string[];
  /** The validity period, in milliseconds since 1970. */
  readonly notBefore: number;
  readonly notAfter: number;
  readonly uses: readonly ("server" | "client" | "authority")[];
  /** The signer. By default the certificate is self-signed. */
  readonly issuer?: Issuer;
  /** For a CA, the number of CAs that may be below it. By default there is no limit. */
  readonly pathLengthMax?: 0;
  /**
   * The curve of the new key, which also selects the form of the certificate. P-521, the default,
   * gives the form of etcd's self-signed certificates. P-256 gives a form that all clients accept:
   * with key identifiers, and with a key in PKCS #8.
   */
  readonly curve?: "P-256" | "P-521";
}

/**
 * Returns the hash with which a key signs, and the encoded identifier of that signature algorithm.
 * The hash is null for Ed25519 and ML-DSA, which have their own.
 *
 * @throws TlsError `TLS_INVALID` for a key that is not ECDSA, RSA, Ed25519 or ML-DSA
 */
export function signatureOf(key: KeyObject): {
  readonly hash: string | null;
  readonly algorithm: Uint8Array;
} {
  const { asymmetricKeyType: type, asymmetricKeyDetails: details } = key;
  if (details?.namedCurve === "secp521r1") {
    return { hash: "sha512", algorithm: sequence(oid(Oid.ecdsaWithSha512)) };
  }
  if (type === "ec") return { hash: "sha256", algorithm: sequence(oid(Oid.ecdsaWithSha256)) };
  const selfHashingOid = SELF_HASHING_ALGORITHMS.get(type);
  if (selfHashingOid !== undefined) return { hash: null, algorithm: sequence(oid(selfHashingOid)) };
  if (type === "rsa") {
    return {
      hash: "sha256",
      algorithm: sequence(oid(Oid.rsaWithSha256), Uint8Array.of(Tag.null, 0)),
    };
  }
  throw invalidTls(
    `an authority with a key of type ${type} cannot sign: use ECDSA, RSA, Ed25519 or ML-DSA`,
  );
}

/** Creates a certificate with a new ECDSA key. */
export function makeCertificate(options: CertificateOptions): Certificate {
  const { curve = "P-521" } = options;
  const hasEtcdForm = curve === "P-521";

  // 1. Generate the key, and choose the signer.
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: curve });
  const keyInfo = publicKey.export({ type: "spki", format: "der" });
  const keyId = hasEtcdForm
    ? undefined
    : createHash("sha256").update(keyInfo).digest().subarray(0, 20);
  const subject = subjectNameOf(options);
  const self: Issuer = { name: subject, key: privateKey, keyId };
  const { issuer = self } = options;
  const { hash, algorithm } = signatureOf(issuer.key);

  // 2. Encode the part that is signed (`TBSCertificate`).
  const version3 = tlv(Tag.explicit(0), integer(Uint8Array.of(2)));
  const extensions = [...extensionsOf(options, hasEtcdForm), ...keyIdentifiers(self, issuer)];
  const body = sequence(
    version3,
    integer(randomSerial()),
    algorithm,
    issuer.name,
    sequence(time(options.notBefore), time(options.notAfter)),
    subject,
    keyInfo,
    tlv(Tag.explicit(3), sequence(...extensions)),
  );

  // 3. Sign it.
  const signature = sign(hash, body, issuer.key);
  return {
    certificatePem: pem("CERTIFICATE", sequence(body, algorithm, bitString(signature))),
    keyPem: privateKey.export({ type: hasEtcdForm ? "sec1" : "pkcs8", format: "pem" }),
    issuer: self,
  };
}

/** Returns a random serial number that is positive, and has no leading zero byte. */
function randomSerial(): Uint8Array {
  const serial = randomBytes(16);
  serial[0] = (serial[0]! & 0x7f) | 0x01;
  return serial;
}

function subjectNameOf({ organization, commonName }: CertificateOptions): Uint8Array {
  const attribute = (id: string, value: string): Uint8Array =>
    set(sequence(oid(id), tlv(Tag.utf8, utf8FromText(value))));
  const attributes: Uint8Array[] = [];
  if (organization !== undefined) attributes.push(attribute(Oid.organization, organization));
  if (commonName !== undefined) attributes.push(attribute(Oid.commonName, commonName));
  return sequence(...attributes);
}

/** Returns the extensions that say what a certificate may be used for, and for which hosts. */
function extensionsOf(
  { hosts = [], uses, pathLengthMax }: CertificateOptions,
  hasEtcdForm: boolean,
): Uint8Array[] {
  const isAuthority = uses.includes("authority");
  const extensions = [extension(Oid.keyUsage, keyUsageOf(isAuthority, hasEtcdForm), true)];

  const purposes: string[] = [];
  if (uses.includes("server")) purposes.push(Oid.serverAuth);
  if (uses.includes("client")) purposes.push(Oid.clientAuth);
  if (purposes.length > 0) {
    extensions.push(extension(Oid.extendedKeyUsage, sequence(...purposes.map(oid))));
  }

  const pathLength = pathLengthMax === undefined ? [] : [integer(Uint8Array.of(pathLengthMax))];
  const basicConstraints = isAuthority ? sequence(TRUE, ...pathLength) : sequence();
  extensions.push(extension(Oid.basicConstraints, basicConstraints, true));

  if (hosts.length > 0) {
    extensions.push(extension(Oid.subjectAltName, sequence(...hosts.map(alternativeNameOf))));
  }
  return extensions;
}

/** Encodes the key usage as a bit string of one byte. */
function keyUsageOf(isAuthority: boolean, hasEtcdForm: boolean): Uint8Array {
  const bits = (byte: number, unusedBits: number): Uint8Array =>
    Uint8Array.of(Tag.bits, 2, unusedBits, byte);
  // The bits count from the left: 0 is digital signature, 2 key encipherment, 5 certificate
  // signing, and 6 CRL signing.
  if (isAuthority) return bits(0b0000_0110, 1);
  if (hasEtcdForm) return bits(0b1010_0000, 5);
  return bits(0b1000_0000, 7);
}

/** Encodes a host as a `GeneralName`: a `dNSName` or an `iPAddress`. */
function alternativeNameOf(host: string): Uint8Array {
  if (isIP(host) === 0) return tlv(Tag.context(2), utf8FromText(host));
  return tlv(Tag.context(7), addressBytes(host));
}

/** Returns the extensions that identify the certificate's own key and the key of its issuer. */
function keyIdentifiers(self: Issuer, issuer: Issuer): Uint8Array[] {
  const extensions: Uint8Array[] = [];
  if (self.keyId !== undefined) {
    extensions.push(extension(Oid.subjectKeyId, tlv(Tag.octets, self.keyId)));
  }
  if (issuer.keyId !== undefined) extensions.push(authorityKeyIdExtension(issuer.keyId));
  return extensions;
}

/** Encodes the extension that names the key with which a certificate or a revocation list is signed. */
export function authorityKeyIdExtension(keyId: Uint8Array): Uint8Array {
  return extension(Oid.authorityKeyId, sequence(tlv(Tag.context(0), keyId)));
}

/** Encodes an extension of a certificate or a revocation list. */
export function extension(id: string, value: Uint8Array, critical = false): Uint8Array {
  const flag = critical ? [TRUE] : [];
  return sequence(oid(id), ...flag, tlv(Tag.octets, value));
}

/** Returns an IP address as a certificate stores it: as 4 or 16 bytes. */
export function addressBytes(address: string): Uint8Array {
  if (isIP(address) === 4) return Uint8Array.from(address.split("."), Number);

  // `URL` normalizes an IPv6 address to hexadecimal groups, in which `::` stands for zeros.
  const [head = "", tail = ""] = new URL(`http://[${address}]`).hostname.slice(1, -1).split("::");
  const groupsOf = (text: string): string[] => text.split(":").filter((group) => group !== "");
  const before = groupsOf(head);
  const after = groupsOf(tail);
  const zeros = Array<string>(8 - before.length - after.length).fill("0");
  const groups = [...before, ...zeros, ...after].map((group) => Number.parseInt(group, 16));
  return Uint8Array.from(groups.flatMap((group) => [group >> 8, group & 0xff]));
}
