/**
 * Parses the parts of a certificate that Go checks and Node's `X509Certificate` does not provide:
 * raw names, usages, constraints, and unknown critical extensions. This is the counterpart of Go's
 * `x509.ParseCertificate`.
 *
 * OpenSSL is less strict than Go, and a certificate that the two could interpret differently must
 * not be accepted. So what Go rejects is rejected here, too: for example lengths that are not in
 * their shortest form, negative serial numbers, duplicate extensions and non-ASCII host names. For
 * the same reason, times are parsed here and not taken from `validTo`.
 */
import { isUtf8 } from "node:buffer";
import { X509Certificate } from "node:crypto";
import { describeError } from "../../../base/errors.ts";
import { type DerField, Tag } from "../der.ts";
import { invalidTls, TlsError } from "../errors.ts";
import { parseExtensions, readExtensions } from "./extensions.ts";
import { Oid } from "./oids.ts";
import type { ParsedCertificate } from "./parsed-certificate.ts";
import {
  hexOf,
  isAscii,
  latin1,
  numberOf,
  oidOf,
  oidText,
  onlyValue,
  strictFieldsOf,
  timeOf,
} from "./strict-der.ts";

/** The fields of the signed part (`TBSCertificate`) that follow its version. */
type BodyFields = [
  serial: DerField,
  algorithm: DerField,
  issuer: DerField,
  validity: DerField,
  subject: DerField,
  key: DerField,
];

/**
 * Parses a certificate that is given in DER, or that Node has already read.
 *
 * @throws TlsError `TLS_INVALID` for an invalid certificate, or one that Go does not accept
 */
export function parseCertificate(source: X509Certificate | Uint8Array): ParsedCertificate {
  try {
    if (source instanceof X509Certificate) return parse(source);
    const x509 = new X509Certificate(source);
    // Node also accepts PEM and trailing bytes, which Go does not.
    if (!x509.raw.equals(source)) throw invalidTls("x509: trailing data, or not DER");
    return parse(x509);
  } catch (cause) {
    if (cause instanceof TlsError) throw cause;
    // OpenSSL has rejected the bytes, or `parse` has run into a missing field.
    throw invalidTls(`x509: malformed certificate: ${describeError(cause)}`, cause);
  }
}

function parse(x509: X509Certificate): ParsedCertificate {
  const [body, algorithm] = strictFieldsOf(onlyValue(x509.raw, Tag.sequence)) as [
    DerField,
    DerField,
  ];
  const fields = strictFieldsOf(body.value);
  const version = takeVersion(fields);
  const [serial, innerAlgorithm, issuer, validity, subject, key] = fields as BodyFields;

  if (version > 3) throw invalidTls("x509: invalid version");
  if ((serial.value[0] ?? 0) >= 0x80) throw invalidTls("x509: negative serial number");
  if (hexOf(innerAlgorithm.value) !== hexOf(algorithm.value)) {
    throw invalidTls("x509: inner and outer signature algorithm identifiers don't match");
  }
  assertName(issuer);
  assertName(subject);
  assertKey(key);

  const [algorithmId, parameters] = strictFieldsOf(algorithm.value);
  const [notBefore, notAfter] = strictFieldsOf(validity.value).map(timeOf);
  const extensions = readExtensions(fields);
  // Go ignores the extensions of an older version, while OpenSSL uses them. No tool creates such
  // certificates.
  if (version < 3 && extensions.size > 0) {
    throw invalidTls(`x509: extensions in a certificate of version ${version}`);
  }

  return {
    x509,
    version,
    issuer: hexOf(issuer.value),
    subject: hexOf(subject.value),
    signature: {
      algorithm: oidText(algorithmId!.value),
      parameters: hexOf(parameters?.value ?? new Uint8Array(0)),
    },
    notBefore: notBefore!,
    notAfter: notAfter!,
    ...parseExtensions(extensions),
  };
}

/**
 * Removes the optional version from the front of the fields, and returns it. The stored number is
 * one less than the version.
 */
function takeVersion(fields: DerField[]): number {
  if (fields[0]?.tag !== Tag.explicit(0)) return 1;
  const field = fields.shift()!;
  return numberOf(onlyValue(field.value, Tag.integer)) + 1;
}

// ---- names ----

/** For each string type that is allowed in a distinguished name, the check of its content. */
const STRING_CHECKS: Readonly<Record<number, (value: Uint8Array) => boolean>> = {
  [Tag.utf8]: isUtf8,
  0x12: (value) => /^[0-9 ]*$/.test(latin1(value)), // NumericString
  // PrintableString, with common extensions.
  0x13: (value) => /^[A-Za-z0-9'()+,\-./ :=?*&]*$/.test(latin1(value)),
  0x14: () => true, // T61String
  0x16: isAscii, // IA5String
  0x1e: isBmp, // BMPString
};

/** A BMPString has two bytes for each character, and no surrogates or noncharacters. */
function isBmp(value: Uint8Array): boolean {
  if (value.length % 2 !== 0) return false;
  return !/[\ud800-\udfff\ufdd0-\ufdef\ufffe\uffff]/.test(
    Buffer.from(value).swap16().toString("utf16le"),
  );
}

/** Checks that each attribute of a distinguished name is a valid string of an allowed type. */
function assertName({ value }: DerField): void {
  const attributes = strictFieldsOf(value).flatMap((set) => strictFieldsOf(set.value));
  for (const attribute of attributes) {
    const [, text] = strictFieldsOf(attribute.value);
    if (text === undefined || STRING_CHECKS[text.tag]?.(text.value) !== true) {
      throw invalidTls("x509: invalid RDNSequence");
    }
  }
}

// ---- keys ----

const CURVES: readonly string[] = [Oid.p224, Oid.p256, Oid.p384, Oid.p521];
/** The first byte of an uncompressed point on an elliptic curve. */
const UNCOMPRESSED = 4;

/**
 * Checks a public key as Go does. Go rejects an RSA or ECDSA key with an unsupported format or
 * curve, but lets keys of unknown types pass.
 */
function assertKey({ value }: DerField): void {
  const [algorithm, bits] = strictFieldsOf(value);
  const [typeId, parameters] = strictFieldsOf(algorithm!.value);
  const type = oidOf(typeId!);

  if (type === Oid.rsaKey) {
    const hasNullParameters = parameters?.tag === Tag.null && parameters.value.length === 0;
    if (!hasNullParameters) throw invalidTls("x509: RSA key missing NULL parameters");
  } else if (type === Oid.ecKey) {
    const hasKnownCurve = parameters?.tag === Tag.oid && CURVES.includes(oidOf(parameters));
    // The point follows the bit string's count of unused bits.
    const isUncompressed = bits?.value[1] === UNCOMPRESSED;
    if (!hasKnownCurve || !isUncompressed) throw invalidTls("x509: unsupported elliptic curve");
  }
}
