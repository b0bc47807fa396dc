/**
 * Decodes the strings of a JSON text whose syntax `JsonReader` has already checked. Like Go's
 * `protojson`, it is stricter than JSON: it rejects invalid UTF-8 and unpaired surrogates.
 */
import { JsonError, type TextRange } from "./json-reader.ts";
import { quoteBytes } from "../../../base/go/go-quote.ts";

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

const BACKSLASH = 0x5c;
const LETTER_U = 0x75;

/** The escapes that stand for a control character. Any other letter stands for itself. */
const CONTROL_ESCAPES: Readonly<Record<string, string>> = {
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
};

/** The length of `\uXXXX`. */
const UNICODE_ESCAPE_BYTES = 6;

/** Creates the error for an invalid string. The caller adds the string's position to the reason. */
type ErrorFactory = (reason: string) => JsonError;

/**
 * Decodes the string in a range of `text`. The range includes the quotes.
 *
 * @param documentEnd the offset at which the string's document ends
 * @throws JsonError
 */
export function stringAt(
  text: Uint8Array,
  { start, end }: TextRange,
  documentEnd: number,
  createError: ErrorFactory,
): string {
  const contentEnd = end - 1;
  let result = "";
  let offset = start + 1;
  for (;;) {
    // Decode the plain text up to the next escape.
    const escapeAt = text.subarray(0, contentEnd).indexOf(BACKSLASH, offset);
    const plainEnd = escapeAt < 0 ? contentEnd : escapeAt;
    result += decodeUtf8(text.subarray(offset, plainEnd), createError);
    if (escapeAt < 0) return result;

    const letter = String.fromCharCode(text[escapeAt + 1]!);
    if (letter !== "u") {
      result += CONTROL_ESCAPES[letter] ?? letter;
      offset = escapeAt + 2;
      continue;
    }

    const codeUnit = codeUnitAt(text, escapeAt);
    result += String.fromCharCode(codeUnit);
    offset = escapeAt + UNICODE_ESCAPE_BYTES;
    if (!isHighSurrogate(codeUnit) && !isLowSurrogate(codeUnit)) continue;

    // A surrogate must be the first half of a pair. Go first requires six more bytes, whatever they
    // are, and quotes them in its error.
    if (documentEnd - offset < UNICODE_ESCAPE_BYTES) throw new JsonError("proto: unexpected EOF");
    const isValidPair = isHighSurrogate(codeUnit) && isLowSurrogateEscape(text, offset);
    if (!isValidPair) {
      const nextBytes = text.subarray(offset, offset + UNICODE_ESCAPE_BYTES);
      throw createError(`invalid escape code ${quoteBytes(nextBytes)} in string`);
    }
    result += String.fromCharCode(codeUnitAt(text, offset));
    offset += UNICODE_ESCAPE_BYTES;
  }
}

function isHighSurrogate(codeUnit: number): boolean {
  return codeUnit >= 0xd800 && codeUnit < 0xdc00;
}

function isLowSurrogate(codeUnit: number): boolean {
  return codeUnit >= 0xdc00 && codeUnit < 0xe000;
}

function isLowSurrogateEscape(text: Uint8Array, offset: number): boolean {
  const isUnicodeEscape = text[offset] === BACKSLASH && text[offset + 1] === LETTER_U;
  return isUnicodeEscape && isLowSurrogate(codeUnitAt(text, offset));
}

/** Returns the code unit of the `\uXXXX` escape that begins at an offset. */
function codeUnitAt(text: Uint8Array, offset: number): number {
  const hexDigits = text.subarray(offset + 2, offset + UNICODE_ESCAPE_BYTES);
  return Number.parseInt(String.fromCharCode(...hexDigits), 16);
}

function decodeUtf8(bytes: Uint8Array, createError: ErrorFactory): string {
  try {
    return utf8.decode(bytes);
  } catch {
    throw createError("invalid UTF-8 in string");
  }
}
