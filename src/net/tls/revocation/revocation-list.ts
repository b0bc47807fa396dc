/**
 * Reads and writes certificate revocation lists (CRLs; RFC 5280, 5). They are read as etcd reads
 * them: only the serial numbers count. The signature and the age of a list, and the issuer of a
 * certificate, are ignored.
 */
import { sign, type X509Certificate } from "node:crypto";
import { concatBytes } from "../../../base/binary/bytes.ts";
import { decodeTextFile } from "../../../base/input/text-file.ts";
import type { Authority } from "../authority.ts";
import { authorityKeyIdExtension, extension, signatureOf } from "../certificates.ts";
import { bitString, fieldsOf, type DerField, integer, sequence, Tag, time, tlv } from "../der.ts";
import { invalidTls } from "../errors.ts";
import { Oid } from "../x509/oids.ts";
import { pemBlocks } from "../x509/pem.ts";

/**
 * Returns the serial numbers in a file of one or more lists, in DER or PEM. They have the format of
 * `serialOf`.
 *
 * @throws TlsError `TLS_INVALID` if the file is invalid
 */
export function revokedSerials(bytes: Uint8Array): ReadonlySet<string> {
  return new Set(entriesOf(bytes).map(serialOfEntry));
}

/**
 * Returns a signed list with the entries of an existing file and further serial numbers. It is in
 * DER, because etcd 3.6 reads no other form.
 *
 * @param before the existing file, or undefined for the first list
 * @param now milliseconds since 1970
 * @throws TlsError `TLS_INVALID`
 */
export function withRevoked(
  before: Uint8Array | undefined,
  serials: readonly string[],
  { certificate, key }: Authority,
  now: number,
): Uint8Array {
  const oldEntries = before === undefined ? [] : entriesOf(before);
  const entries = [
    ...oldEntries.map(({ tag, value }) => tlv(tag, value)),
    ...serials.map((serial) => sequence(integerOf(serial), time(now))),
  ];

  const { subject, keyId, notAfter } = certificate;
  const extensions = keyId === undefined ? [] : [authorityKeyIdExtension(keyId)];
  // The list's number must grow with each new list, as the number of its entries does.
  extensions.push(extension(Oid.crlNumber, integerOf(normalizeHex(entries.length.toString(16)))));

  const version2 = integer(Uint8Array.of(1));
  // No update is due for as long as the CA is valid.
  const nextUpdate = time(notAfter.getTime());
  const { hash, algorithm } = signatureOf(key);
  const body = sequence(
    version2,
    algorithm,
    sequence(Buffer.from(subject, "hex")),
    time(now),
    nextUpdate,
    ...(entries.length === 0 ? [] : [tlv(Tag.sequence, concatBytes(entries))]),
    tlv(Tag.explicit(0), sequence(...extensions)),
  );
  return sequence(body, algorithm, bitString(sign(hash, body, key)));
}

/**
 * Encodes a positive integer from its hexadecimal digits. If its first bit is set, it needs a
 * leading zero byte, or it would be negative.
 */
function integerOf(hex: string): Uint8Array {
  return integer(Buffer.from(/^[0-7]/.test(hex) ? hex : `00${hex}`, "hex"));
}

/** Returns the entries of all lists in a file. */
function entriesOf(bytes: Uint8Array): DerField[] {
  const lists = derOf(bytes).flatMap((der) => fieldsOf(der));
  if (lists.length === 0) throw invalidTls("this is not a certificate revocation list");
  return lists.flatMap(entriesOfList);
}

/**
 * Returns the DER of a file's lists. Unlike elsewhere, a damaged PEM block is an error: skipping a
 * list would make its certificates valid again.
 */
function derOf(file: Uint8Array): Uint8Array[] {
  // `cat` joins two lines if a file lacks its last line end, so put each BEGIN on a line of its
  // own.
  const text = decodeTextFile(file).text.replaceAll("-----BEGIN", "\n$&");
  // 0x06 is the tag of an object identifier. Every list in DER contains that byte, and no PEM text
  // does.
  if (text.includes("\x06")) return [file];

  const blocks = pemBlocks(Buffer.from(text)).filter(({ label }) => label === "X509 CRL");
  // Each block has two markers. Count them in the raw bytes, because lists that were joined into
  // one file may have different text encodings.
  const markers = Buffer.from(file)
    .toString("latin1")
    .replaceAll("\0", "")
    .match(/(?:BEGIN|END) X509 CRL/g);
  if (2 * blocks.length !== (markers?.length ?? 0)) {
    throw invalidTls("a PEM block of the certificate revocation list is damaged");
  }
  return blocks.map(({ bytes }) => bytes);
}

/** Returns the entries (`revokedCertificates`) of one list. */
function entriesOfList(list: DerField): DerField[] {
  const [body] = list.tag === Tag.sequence ? fieldsOf(list.value) : [];
  if (body?.tag !== Tag.sequence) throw invalidTls("this is not a certificate revocation list");

  // The fields are the version, the algorithm, the issuer, two times, the entries and the
  // extensions. The version, the second time and all that follows are optional.
  const fields = fieldsOf(body.value);
  if (fields[0]?.tag === Tag.integer) fields.shift();
  const [algorithm, issuer, thisUpdate, ...rest] = fields;
  if (algorithm?.tag !== Tag.sequence || issuer?.tag !== Tag.sequence || !isTime(thisUpdate)) {
    throw invalidTls("this is not a certificate revocation list");
  }
  if (isTime(rest[0])) rest.shift();
  const [entries] = rest;
  return entries?.tag === Tag.sequence ? fieldsOf(entries.value) : [];
}

function isTime(field: DerField | undefined): boolean {
  return field?.tag === Tag.utcTime || field?.tag === Tag.time;
}

function serialOfEntry({ tag, value }: DerField): string {
  const [serial] = tag === Tag.sequence ? fieldsOf(value) : [];
  if (serial?.tag !== Tag.integer) {
    throw invalidTls("an entry of the certificate revocation list has no serial number");
  }
  return normalizeHex(Buffer.from(serial.value).toString("hex"));
}

/**
 * Normalizes a hexadecimal number to an even number of lower-case digits, without a sign or leading
 * zero bytes.
 */
function normalizeHex(digits: string): string {
  const number = digits.toLowerCase().replace(/^-?(00)*/, "");
  return number.length % 2 === 0 ? number : `0${number}`;
}

/** Returns the serial number of a certificate, in normalized hexadecimal. */
export function serialOf(certificate: X509Certificate): string {
  const digits = certificate.serialNumber;
  return normalizeHex(digits.length % 2 === 0 ? digits : `0${digits}`);
}
