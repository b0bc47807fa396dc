/**
 * Bytes as a quoted string in Go's format (`%q`, `strconv.Quote`), which is used for entries in
 * raft's texts, and for keys and values in etcdctl's.
 *
 * Printable characters are unchanged; quotes, backslashes and the common control characters have
 * short escapes, others are `\x01`, `\u00ad` or `\U000e0001`; a byte that is not part of valid
 * UTF-8 is `\xff`.
 */
import { unicodeEscape } from "../display/control-characters.ts";
import { hexText, textFromUtf8 } from "../binary/text.ts";

/** Characters with a one-letter escape, and that escape. */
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
/** The longest text for one byte: `\xff`. */
const GROWTH_MAX = 4;
/** For each byte, its text if it stands alone; empty if that is the byte itself. */
const BYTE_ESCAPES = Array.from({ length: 256 }, (_, byte) => {
  const isPrintable = byte >= 0x20 && byte < 0x7f;
  return GO_ESCAPES.get(String.fromCharCode(byte)) ?? (isPrintable ? "" : `\\x${hexText(byte, 2)}`);
});
const IS_PLAIN = Uint8Array.from(BYTE_ESCAPES, (text) => Number(text === ""));
/** Used by all calls whose text fits. */
const scratch = new Uint8Array(64 * 1024);

/**
 * The bytes in double quotes. The text is built as UTF-8, because a string that grows by single
 * characters is slow.
 */
export function quoteBytes(bytes: Uint8Array): string {
  const sizeMax = GROWTH_MAX * bytes.length + 2;
  const quoted = sizeMax <= scratch.length ? scratch : new Uint8Array(sizeMax);
  let end = 0;
  quoted[end++] = QUOTE;
  for (let at = 0; at < bytes.length;) {
    const byte = bytes[at]!;
    if (IS_PLAIN[byte] === 1) {
      quoted[end++] = byte;
      at++;
      continue;
    }
    const code = byte < 0x80 ? undefined : codePointAt(bytes, at);
    const next = at + (code === undefined ? 1 : lengthOf(code));
    const text = code === undefined ? BYTE_ESCAPES[byte]! : quoteCodePoint(code);
    if (text.startsWith("\\")) {
      for (let i = 0; i < text.length; i++) quoted[end++] = text.charCodeAt(i);
    } else while (at < next) quoted[end++] = bytes[at++]!;
    at = next;
  }
  quoted[end++] = QUOTE;
  return textFromUtf8(quoted.subarray(0, end));
}

/** For a character beyond ASCII. */
function quoteCodePoint(code: number): string {
  const character = String.fromCodePoint(code);
  if (isPrintableForGo(character)) return character;
  return code < 0x1_0000 ? `\\u${hexText(code, 4)}` : `\\U${hexText(code, 8)}`;
}

/** Go prints letters, marks, numbers, punctuation, symbols and the ASCII space as they are. */
function isPrintableForGo(character: string): boolean {
  // V8 needs 2 ms to create this expression. As a constant of the module, it would delay each
  // start.
  return /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]$/u.test(character);
}

function lengthOf(code: number): number {
  if (code < 0x80) return 1;
  if (code < 0x800) return 2;
  return code < 0x1_0000 ? 3 : 4;
}

/** The character that starts at `at`; undefined when the bytes there are not valid UTF-8. */
function codePointAt(bytes: Uint8Array, at: number): number | undefined {
  const lead = bytes[at]!;
  if (lead < 0x80) return lead;
  if (lead < 0xc2 || lead > 0xf4) return undefined;
  let length = 4;
  if (lead < 0xe0) length = 2;
  else if (lead < 0xf0) length = 3;
  let code = lead & (0x7f >> length);
  for (let k = 1; k < length; k++) {
    const byte = bytes[at + k];
    if (byte === undefined || (byte & 0xc0) !== 0x80) return undefined;
    code = code * 64 + (byte & 0x3f);
  }
  const overlong = lengthOf(code) !== length;
  const surrogate = code >= 0xd800 && code < 0xe000;
  return overlong || surrogate || code > 0x10_ffff ? undefined : code;
}

/**
 * A JSON string as Go's encoder writes it: with escapes for the characters that are unsafe in HTML
 * and JavaScript.
 */
export function goJsonString(text: string): string {
  return JSON.stringify(text).replace(/[<>&\u2028\u2029]/g, unicodeEscape);
}
