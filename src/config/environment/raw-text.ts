/**
 * Preserves every byte of arguments, environment variables and lines of input.
 *
 * Keys and paths may contain any bytes. Node decodes them as UTF-8, and replaces each invalid byte
 * by U+FFFD. So a key would be stored under another name, or another data directory would be
 * opened. On Linux, `/proc` still provides the original bytes.
 *
 * A raw text is a string in which each byte that is not valid UTF-8, a raw byte, is represented by
 * the lone surrogate U+DC00 + the byte. Python's `surrogateescape` does the same. Valid UTF-8 never
 * decodes to a lone surrogate, so the original bytes can always be restored.
 */
import { isUtf8 } from "node:buffer";
import { readFileSync } from "node:fs";
import { concatBytes } from "../../base/binary/bytes.ts";
import { utf8FromText } from "../../base/binary/text.ts";

const REPLACEMENT_CHARACTER = "\ufffd";
const RAW_BYTE_BASE = 0xdc00;

/** Matches a raw byte. Because of the flag `u`, it does not match half of a surrogate pair. */
const RAW_BYTE = /[\udc80-\udcff]/u;

/** Returns the arguments of the process, after the program's name, as raw texts. */
export function rawArguments(): string[] {
  const args = process.argv.slice(2);
  if (!args.some((arg) => arg.includes(REPLACEMENT_CHARACTER))) return args;

  const originalArgs = readNulTerminated("/proc/self/cmdline").slice(-args.length);
  return originalArgs.length === args.length ? originalArgs.map(textFromRaw) : args;
}

/** Returns the environment of the process, with raw texts as its values. */
export function rawEnvironment(): Readonly<Record<string, string | undefined>> {
  if (!Object.values(process.env).some(mayHaveLostBytes)) return process.env;

  const environment = { ...process.env };
  for (const entry of readNulTerminated("/proc/self/environ").map(textFromRaw)) {
    // `/proc` has the values at the start. Only values with lost bytes are taken from there, so
    // that later changes to the environment are kept.
    const name = entry.slice(0, entry.indexOf("="));
    if (mayHaveLostBytes(environment[name])) environment[name] = entry.slice(name.length + 1);
  }
  return environment;
}

/** Whether a raw text contains bytes that are not valid UTF-8. */
export function hasRawBytes(text: string): boolean {
  return RAW_BYTE.test(text);
}

/** Returns the text with an escape such as `\xff` in place of each raw byte. */
export function escapeRawBytes(text: string): string {
  return text.replace(/[\udc80-\udcff]/gu, (character) => `\\x${byteOf(character).toString(16)}`);
}

/** Returns the raw text of a single byte. */
export function rawByte(byte: number): string {
  return String.fromCharCode(byte < 0x80 ? byte : RAW_BYTE_BASE + byte);
}

/** Returns the original bytes of a raw text. */
export function bytesFromRaw(text: string): Uint8Array {
  if (!hasRawBytes(text)) return utf8FromText(text);

  // Each part is either one raw byte or valid text.
  const parts = text.split(/([\udc80-\udcff])/u);
  return concatBytes(
    parts.map((part) => (hasRawBytes(part) ? Uint8Array.of(byteOf(part)) : utf8FromText(part))),
  );
}

/** Returns the raw text of any bytes. */
export function textFromRaw(bytes: Uint8Array): string {
  if (isUtf8(bytes)) return decodeUtf8(bytes);

  let text = "";
  let offset = 0;
  while (offset < bytes.length) {
    const length = characterLengthAt(bytes, offset);
    if (length === 0) {
      text += rawByte(bytes[offset]!);
      offset++;
    } else {
      text += decodeUtf8(bytes.subarray(offset, offset + length));
      offset += length;
    }
  }
  return text;
}

function mayHaveLostBytes(value: string | undefined): boolean {
  return value?.includes(REPLACEMENT_CHARACTER) === true;
}

/** Returns the byte that a lone surrogate represents. */
function byteOf(surrogate: string): number {
  return surrogate.charCodeAt(0) - RAW_BYTE_BASE;
}

/** Returns the length of the UTF-8 character at an offset, or 0 if no valid character begins there. */
function characterLengthAt(bytes: Uint8Array, offset: number): number {
  const length = announcedLength(bytes[offset]!);
  return length > 0 && isUtf8(bytes.subarray(offset, offset + length)) ? length : 0;
}

/** Returns the length that the first byte of a character announces, or 0 for a continuation byte. */
function announcedLength(firstByte: number): number {
  if (firstByte < 0x80) return 1;
  if (firstByte < 0xc0) return 0;
  if (firstByte < 0xe0) return 2;
  if (firstByte < 0xf0) return 3;
  return 4;
}

function decodeUtf8(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("utf8");
}

/** Reads a file whose entries each end with a NUL byte. Returns no entries if it cannot be read. */
function readNulTerminated(path: string): Buffer[] {
  let content: Buffer;
  try {
    content = readFileSync(path);
  } catch {
    // This system has no `/proc`.
    return [];
  }

  const entries: Buffer[] = [];
  let start = 0;
  while (start < content.length) {
    const end = content.indexOf(0, start);
    entries.push(content.subarray(start, end));
    start = end + 1;
  }
  return entries;
}
