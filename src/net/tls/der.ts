/**
 * Reads and writes DER, the binary encoding of ASN.1, as far as certificates and revocation lists
 * need it. A DER field is a tag, a length and a value ("TLV"). The value is either plain bytes or a
 * series of further fields.
 *
 * The output is always in canonical form. The input must have definite lengths that fit the
 * enclosing field; `x509/strict-der.ts` adds the further checks that Go makes.
 */
import { concatBytes } from "../../base/binary/bytes.ts";
import { invalidTls } from "./errors.ts";

/** The first byte of a field, which gives its type. */
export const Tag = {
  boolean: 0x01,
  integer: 0x02,
  bits: 0x03,
  octets: 0x04,
  null: 0x05,
  oid: 0x06,
  utf8: 0x0c,
  utcTime: 0x17,
  /** `GeneralizedTime`, which has a year of four digits. */
  time: 0x18,
  sequence: 0x30,
  set: 0x31,
  /** The tag `[number]` of a plain value, whose meaning depends on the enclosing structure. */
  context: (number: number): number => 0x80 + number,
  /** The tag `[number]` of a value that consists of further fields. */
  explicit: (number: number): number => 0xa0 + number,
} as const;

// ---- writing ----

/** Encodes a field from its tag and its value. */
export function tlv(tag: number, value: Uint8Array): Uint8Array {
  return concatBytes([Uint8Array.of(tag, ...lengthBytes(value.length)), value]);
}

/**
 * A length below 128 is a single byte. A greater length is the number of its bytes with the top bit
 * set, followed by those bytes.
 */
function lengthBytes(length: number): number[] {
  if (length < 0x80) return [length];
  const bytes = [];
  for (let left = length; left > 0; left >>>= 8) bytes.unshift(left & 0xff);
  return [0x80 | bytes.length, ...bytes];
}

export function sequence(...parts: readonly Uint8Array[]): Uint8Array {
  return tlv(Tag.sequence, concatBytes(parts));
}

export function set(...parts: readonly Uint8Array[]): Uint8Array {
  return tlv(Tag.set, concatBytes(parts));
}

/** Encodes an integer that is given in big-endian two's complement. */
export function integer(bytes: Uint8Array): Uint8Array {
  return tlv(Tag.integer, bytes);
}

/** Encodes whole bytes as a bit string, whose first byte says that no bit is unused. */
export function bitString(bytes: Uint8Array): Uint8Array {
  return tlv(Tag.bits, concatBytes([Uint8Array.of(0), bytes]));
}

/**
 * Encodes an object identifier from its dotted form. The first two numbers share a byte. Each
 * further number is written in groups of 7 bits.
 */
export function oid(text: string): Uint8Array {
  const [first = 0, second = 0, ...rest] = text.split(".").map(Number);
  const groups = rest.flatMap((number) => {
    const bytes = [number & 0x7f];
    for (let left = number >> 7; left > 0; left >>= 7) bytes.unshift(0x80 | (left & 0x7f));
    return bytes;
  });
  return tlv(Tag.oid, Uint8Array.of(first * 40 + second, ...groups));
}

/**
 * Encodes a time in milliseconds since 1970. In certificates, years before 2050 have two digits,
 * and later years have four.
 */
export function time(milliseconds: number): Uint8Array {
  const digits = new Date(milliseconds).toISOString().replace(/[-:T]|\.\d+/g, "");
  const year = Number(digits.slice(0, 4));
  if (year >= 2050) return tlv(Tag.time, Buffer.from(digits));
  return tlv(Tag.utcTime, Buffer.from(digits.slice(2)));
}

/** Encodes bytes as a PEM block. */
export function pem(label: string, bytes: Uint8Array): string {
  const lines =
    Buffer.from(bytes)
      .toString("base64")
      .match(/.{1,64}/g) ?? [];
  return `-----BEGIN ${label}-----\n${lines.join("\n")}\n-----END ${label}-----\n`;
}

// ---- reading ----

export interface DerField {
  readonly tag: number;
  readonly value: Uint8Array;
}

/**
 * Splits bytes into consecutive fields. The values are views of `bytes`, and are not parsed
 * further.
 *
 * @throws TlsError `TLS_INVALID` if a length is invalid, or the last field is incomplete
 */
export function fieldsOf(bytes: Uint8Array): DerField[] {
  const fields: DerField[] = [];
  for (let at = 0; at < bytes.length;) {
    const tag = bytes[at]!;
    const { length, start } = lengthAt(bytes, at + 1);
    const end = start + length;
    if (end > bytes.length) {
      throw invalidTls(
        `invalid DER: a field of ${length} bytes at ${at} has only ${bytes.length - start}`,
      );
    }
    fields.push({ tag, value: bytes.subarray(start, end) });
    at = end;
  }
  return fields;
}

/** Reads the length of a field, and returns it with the offset at which the value starts. */
function lengthAt(
  bytes: Uint8Array,
  at: number,
): { readonly length: number; readonly start: number } {
  // A missing length is treated like the indefinite length 0x80, which is rejected below.
  const first = bytes[at] ?? 0x80;
  if (first < 0x80) return { length: first, start: at + 1 };

  const count = first & 0x7f;
  // A length of four bytes is enough for any file that Walnut reads.
  if (count === 0 || count > 4) {
    throw invalidTls(`invalid DER: a length of ${count} bytes at ${at}`);
  }
  let length = 0;
  for (let i = 1; i <= count; i++) length = length * 256 + (bytes[at + i] ?? 0);
  return { length, start: at + 1 + count };
}
