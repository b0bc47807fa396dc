/**
 * Decodes the values in a certificate as strictly as Go does. Each value has only one accepted
 * encoding. Any other encoding throws a `TlsError` with the code `TLS_INVALID`.
 */
import { type DerField, fieldsOf, Tag } from "../der.ts";
import { invalidTls } from "../errors.ts";

/** These bits of a tag are all set if the tag continues in further bytes. */
const LONG_TAG = 0x1f;

/**
 * Like `fieldsOf`, but rejects lengths that are not in their shortest form, and tags of several
 * bytes.
 */
export function strictFieldsOf(bytes: Uint8Array): DerField[] {
  const fields = fieldsOf(bytes);
  let shortestBytes = 0;
  for (const { value } of fields) {
    shortestBytes += 2 + extraLengthBytes(value.length) + value.length;
  }
  const hasLongTag = fields.some(({ tag }) => (tag & LONG_TAG) === LONG_TAG);
  if (shortestBytes !== bytes.length || hasLongTag) {
    throw invalidTls("x509: malformed certificate: a tag or a length is not in its shortest form");
  }
  return fields;
}

/** Returns how many bytes follow the first byte in the shortest encoding of a length. */
function extraLengthBytes(length: number): number {
  return length < 0x80 ? 0 : Math.ceil(Math.log2(length + 1) / 8);
}

/**
 * Returns the value of the only field in `bytes`, which must have this tag. Go ignores further data
 * after some such fields, but no tool writes any.
 */
export function onlyValue(bytes: Uint8Array, tag: number): Uint8Array {
  const [field, ...extra] = strictFieldsOf(bytes);
  if (field?.tag !== tag || extra.length > 0) {
    throw invalidTls("x509: malformed certificate: another field is expected");
  }
  return field.value;
}

/**
 * Decodes an integer. It must not be negative, be larger than Go's integers, or have a needless
 * leading zero.
 */
export function numberOf(bytes: Uint8Array): number {
  const [first, second = 0x80] = bytes;
  const isOutOfRange = first === undefined || first >= 0x80 || bytes.length > 8;
  const hasLeadingZero = first === 0 && second < 0x80;
  if (isOutOfRange || hasLeadingZero) {
    throw invalidTls("x509: malformed certificate: a number is out of its range");
  }
  return Number(`0x${hexOf(bytes)}`);
}

/**
 * Removes an optional boolean from the front of the fields, and returns it. A missing boolean is
 * false.
 */
export function takeBoolean(fields: DerField[]): boolean {
  if (fields[0]?.tag !== Tag.boolean) return false;
  const [value, ...extra] = fields.shift()!.value;
  if ((value !== 0 && value !== 0xff) || extra.length > 0) {
    throw invalidTls("x509: malformed certificate: invalid boolean");
  }
  return value !== 0;
}

/**
 * The two formats of a time that certificates may have (RFC 5280, 4.1.2.5), by tag. Both have
 * seconds, and are in UTC.
 */
const TIME_PATTERNS: Readonly<Record<number, RegExp>> = {
  [Tag.utcTime]: /^(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/,
  [Tag.time]: /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/,
};

/** Decodes a time. A year of two digits lies between 1950 and 2049. */
export function timeOf({ tag, value }: DerField): Date {
  const [, year = "", month, day, hours, minutes, seconds] =
    TIME_PATTERNS[tag]?.exec(latin1(value)) ?? [];
  let century = "";
  if (year.length !== 4) century = Number(year) < 50 ? "20" : "19";
  const text = `${century}${year}-${month}-${day}T${hours}:${minutes}:${seconds}`;
  const time = new Date(`${text}Z`);
  // Compare the texts, because `Date` would turn an invalid day into a day of the next month.
  if (Number.isNaN(time.getTime()) || !time.toISOString().startsWith(text)) {
    throw invalidTls("x509: malformed time");
  }
  return time;
}

/** Returns the dotted form of a field that must be an object identifier. */
export function oidOf({ tag, value }: DerField): string {
  if (tag !== Tag.oid) throw invalidTls("x509: malformed OID");
  return oidText(value);
}

/**
 * Go requires each number of an OID to be below this limit, and in its shortest form. Every OID
 * then has a unique text.
 */
const OID_NUMBER_END = 2 ** 31;

/** Decodes the value of an object identifier to its dotted form. */
export function oidText(bytes: Uint8Array): string {
  // Each number is written in groups of 7 bits. The top bit of a byte says that another group
  // follows.
  const numbers: number[] = [];
  let partial: number | undefined;
  for (const byte of bytes) {
    if (partial === undefined && byte === 0x80) throw invalidTls("x509: malformed OID");
    partial = (partial ?? 0) * 128 + (byte & 0x7f);
    if (partial >= OID_NUMBER_END) throw invalidTls("x509: malformed OID");
    if (byte < 0x80) {
      numbers.push(partial);
      partial = undefined;
    }
  }

  // The first encoded number holds the first two numbers of the dotted form.
  const [first, ...rest] = numbers;
  if (first === undefined || partial !== undefined) throw invalidTls("x509: malformed OID");
  const top = Math.min(Math.floor(first / 40), 2);
  return [top, first - top * 40, ...rest].join(".");
}

export function isAscii(value: Uint8Array): boolean {
  return value.every((byte) => byte < 0x80);
}

/** Returns a text with one character for each byte. */
export function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("latin1");
}

export function hexOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex");
}
