/**
 * Quotes and parses strings and integers as Go's `strconv` does, so that the output and the error
 * messages equal etcdctl's byte for byte. The strings are raw texts (`raw-text.ts`), so they may
 * contain any bytes.
 */
import { hexText } from "../../base/binary/text.ts";
import { GO_ESCAPES, quoteBytes } from "../../base/go/go-quote.ts";
import { parseGoInteger } from "../../base/go/go-values.ts";
import { bytesFromRaw, rawByte } from "../../config/environment/raw-text.ts";

/** Matches a string literal of Go, in double quotes or back quotes. */
export const GO_QUOTED = /"(?:[^"\\]|\\.)*"|`[^`]*`/;

/** Matches an escape sequence: `\xff`, `\377`, `\u00ff`, `\U000000ff`, or one such as `\n`. */
const ESCAPE_SEQUENCE = /\\(?:x[0-9a-fA-F]{2}|[0-7]{3}|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8}|.)/g;

/** The characters that the short escape sequences stand for, such as a line feed for `\n`. */
const SHORT_ESCAPES = new Map([...GO_ESCAPES].map(([character, escape]) => [escape, character]));

/**
 * For each byte, the four characters of its escape `\xHH`, packed into one number. So `hexEscaped`
 * needs only one store for each byte.
 */
const HEX_ESCAPES = packHexEscapes();

/**
 * Returns the value of a literal that matches `GO_QUOTED`, like `strconv.Unquote`. Returns
 * undefined if it has an invalid escape sequence.
 */
export function goUnquote(literal: string): string | undefined {
  const content = literal.slice(1, -1);
  if (literal.startsWith("`")) return content;

  let isValid = true;
  const text = content.replace(ESCAPE_SEQUENCE, (sequence) => {
    const character = maybeUnescape(sequence);
    if (character === undefined) isValid = false;
    return character ?? "";
  });
  return isValid ? text : undefined;
}

/** Quotes a text as Go's `%q` does. */
export function quoteText(text: string): string {
  return quoteBytes(bytesFromRaw(text));
}

/** Quotes a text as the errors of Go's package `time` do, which also escape all bytes beyond ASCII. */
export function quoteAscii(text: string): string {
  return quoteText(text).replace(/[^ -~]/gu, (character) =>
    hexEscaped(bytesFromRaw(character)).toString(),
  );
}

/** Writes each byte as `\xHH`, as etcdctl's `--hex` does. */
export function hexEscaped(bytes: Uint8Array): Buffer {
  const escapes = new Uint32Array(bytes.length);
  for (let index = 0; index < bytes.length; index++) escapes[index] = HEX_ESCAPES[bytes[index]!]!;
  return Buffer.from(escapes.buffer);
}

/**
 * Parses a 64-bit ID in hexadecimal, like `strconv.ParseUint`.
 *
 * @returns the ID, or Go's error message
 */
export function parseHexId(text: string): bigint | string {
  if (!/^[0-9a-fA-F]+$/.test(text)) return strconvError("ParseUint", text, "invalid syntax");
  const id = BigInt(`0x${text}`);
  return id < 1n << 64n ? id : strconvError("ParseUint", text, "value out of range");
}

/**
 * Parses a decimal number like `strconv.ParseUint`, but only up to 2^53-1.
 *
 * @returns the number, or Go's error message
 */
export function parseUnsigned(text: string): number | string {
  if (!/^\d+$/.test(text)) return strconvError("ParseUint", text, "invalid syntax");
  const value = Number(text);
  return Number.isSafeInteger(value)
    ? value
    : strconvError("ParseUint", text, "value out of range");
}

/**
 * Parses a signed 64-bit integer in the given base, like `strconv.ParseInt`.
 *
 * @returns the integer, or Go's error message
 */
export function parseInteger64(text: string, base: 10 | 16): bigint | string {
  const syntax = base === 16 ? /^[+-]?[0-9a-fA-F]+$/ : /^[+-]?\d+$/;
  if (!syntax.test(text)) return strconvError("ParseInt", text, "invalid syntax");

  const digits = text.replace(/^[+-]/, "");
  const magnitude = BigInt(base === 16 ? `0x${digits}` : digits);
  const value = text.startsWith("-") ? -magnitude : magnitude;
  return isInt64(value) ? value : strconvError("ParseInt", text, "value out of range");
}

/**
 * Parses a signed 64-bit integer as Go's flags do, where a prefix such as `0x` selects the base.
 * Returns undefined if the text is invalid or out of range.
 */
export function goInteger(text: string): bigint | undefined {
  const value = parseGoInteger(text);
  return value !== undefined && isInt64(value) ? value : undefined;
}

/**
 * Converts an integer to a number. Beyond ±(2^53-1), where numbers are inexact, it returns that
 * limit.
 */
export function clampInteger(value: bigint): number {
  const max = BigInt(Number.MAX_SAFE_INTEGER);
  if (value > max) return Number(max);
  if (value < -max) return Number(-max);
  return Number(value);
}

/** Returns what a match of `ESCAPE_SEQUENCE` stands for, or undefined if it is invalid. */
function maybeUnescape(sequence: string): string | undefined {
  if (sequence.length === 2) return SHORT_ESCAPES.get(sequence);

  switch (sequence[1]) {
    case "x":
      return rawByte(Number.parseInt(sequence.slice(2), 16));
    case "u":
    case "U": {
      const codePoint = Number.parseInt(sequence.slice(2), 16);
      const isSurrogate = codePoint >= 0xd800 && codePoint <= 0xdfff;
      return codePoint > 0x10_ffff || isSurrogate ? undefined : String.fromCodePoint(codePoint);
    }
    default:
      return rawByte(Number.parseInt(sequence.slice(1), 8) & 0xff);
  }
}

function packHexEscapes(): Uint32Array {
  const escapes = Array.from({ length: 256 }, (_, byte) => `\\x${hexText(byte, 2)}`);
  // The copy gets an `ArrayBuffer` of its own, whereas a small `Buffer` lies in Node's shared pool.
  const bytes = Uint8Array.from(Buffer.from(escapes.join("")));
  return new Uint32Array(bytes.buffer);
}

function isInt64(value: bigint): boolean {
  return BigInt.asIntN(64, value) === value;
}

function strconvError(
  goFunction: "ParseInt" | "ParseUint",
  text: string,
  reason: "invalid syntax" | "value out of range",
): string {
  return `strconv.${goFunction}: parsing ${quoteText(text)}: ${reason}`;
}
