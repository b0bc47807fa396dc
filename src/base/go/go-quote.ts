/**
 * Quotes bytes like Go's `%q` and `strconv.Quote`. Raft's texts show entries in this format, and
 * etcdctl shows keys and values in it.
 *
 * - A printable character stays unchanged.
 * - Double quotes, backslashes and the common control characters get short escapes, such as `\n`.
 * - Any other character becomes `\x01`, `\u00ad` or `\U000e0001`.
 * - A byte that is not part of valid UTF-8 becomes `\xff`.
 */
import { unicodeEscape } from "../display/control-characters.ts";
import { hexText, textFromUtf8 } from "../binary/text.ts";

/** Maps each character that has a short escape to that escape. */
export const GO_ESCAPES: ReadonlyMap<string, string> = new Map([
  ['"', '\\"'],
  ["\\", "\\\\"],
  ["\u0007", "\\a"],
  ["\b", "\\b"],
  ["\f", "\\f"],
  ["\n", "\\n"],
  ["\r", "\\r"],
  ["\t", "\\t"],
  ["\v", "\\v"],
]);

const QUOTE = 0x22;
/** One byte becomes at most this many bytes, as in `\xff`. */
const GROWTH_MAX = 4;
/**
 * The escape of each byte that is not part of a multi-byte character. It is empty if the byte needs
 * no escape.
 */
const BYTE_ESCAPES = Array.from({ length: 256 }, (_, byte) => {
  const isPrintable = byte >= 0x20 && byte < 0x7f;
  return GO_ESCAPES.get(String.fromCharCode(byte)) ?? (isPrintable ? "" : `\\x${hexText(byte, 2)}`);
});
/** For each byte, 1 if the byte is copied unchanged. */
const IS_PLAIN = Uint8Array.from(BYTE_ESCAPES, (text) => Number(text === ""));
/** The output buffer of all calls whose result is sure to fit into it. */
const scratch = new Uint8Array(64 * 1024);

/**
 * Returns the bytes in double quotes. The result is built as UTF-8, because appending single
 * characters to a string is slow.
 */
export function quoteBytes(bytes: Uint8Array): string {
  const sizeMax = GROWTH_MAX * bytes.length + 2;
  const quoted = sizeMax <= scratch.length ? scratch : new Uint8Array(sizeMax);
  let end = 0;
  quoted[end++] = QUOTE;

  let offset = 0;
  while (offset < bytes.length) {
    const byte = bytes[offset]!;
    if (IS_PLAIN[byte] === 1) {
      quoted[end++] = byte;
      offset++;
      continue;
    }

    // The byte begins a multi-byte character, or else it is escaped by itself.
    const codePoint = byte < 0x80 ? undefined : multiByteCodePointAt(bytes, offset);
    const nextOffset = offset + (codePoint === undefined ? 1 : utf8Length(codePoint));
    const escape = codePoint === undefined ? BYTE_ESCAPES[byte]! : escapeOfCodePoint(codePoint);
    if (escape === "") {
      for (let i = offset; i < nextOffset; i++) quoted[end++] = bytes[i]!;
    } else {
      for (let i = 0; i < escape.length; i++) quoted[end++] = escape.charCodeAt(i);
    }
    offset = nextOffset;
  }

  quoted[end++] = QUOTE;
  return textFromUtf8(quoted.subarray(0, end));
}

/**
 * Returns the escape of a character beyond ASCII. The result is empty if the character needs no
 * escape.
 */
function escapeOfCodePoint(codePoint: number): string {
  if (isPrintableForGo(String.fromCodePoint(codePoint))) return "";
  return codePoint < 0x1_0000 ? `\\u${hexText(codePoint, 4)}` : `\\U${hexText(codePoint, 8)}`;
}

/** Go prints letters, marks, numbers, punctuation, symbols and the ASCII space as they are. */
function isPrintableForGo(character: string): boolean {
  // V8 needs 2 ms to create this expression. As a constant of the module, it would delay each
  // start.
  return /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]$/u.test(character);
}

function utf8Length(codePoint: number): number {
  if (codePoint < 0x80) return 1;
  if (codePoint < 0x800) return 2;
  return codePoint < 0x1_0000 ? 3 : 4;
}

/**
 * Decodes the multi-byte character at an offset. Returns undefined if the bytes there are not such
 * a character in valid UTF-8.
 */
function multiByteCodePointAt(bytes: Uint8Array, offset: number): number | undefined {
  const leadByte = bytes[offset]!;
  if (leadByte < 0xc2 || leadByte > 0xf4) return undefined;
  let length = 4;
  if (leadByte < 0xe0) length = 2;
  else if (leadByte < 0xf0) length = 3;

  let codePoint = leadByte & (0x7f >> length);
  for (let i = 1; i < length; i++) {
    const byte = bytes[offset + i];
    if (byte === undefined || (byte & 0xc0) !== 0x80) return undefined;
    codePoint = codePoint * 64 + (byte & 0x3f);
  }

  const isOverlong = utf8Length(codePoint) !== length;
  const isSurrogate = codePoint >= 0xd800 && codePoint < 0xe000;
  return isOverlong || isSurrogate || codePoint > 0x10_ffff ? undefined : codePoint;
}

/**
 * Encodes a JSON string as Go does, which also escapes the characters that are unsafe in HTML and
 * JavaScript.
 */
export function goJsonString(text: string): string {
  return JSON.stringify(text).replace(/[<>&\u2028\u2029]/g, unicodeEscape);
}
