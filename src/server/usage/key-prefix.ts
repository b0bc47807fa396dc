/**
 * A table with a row for each key would be endless, so usage is counted by key prefix. This file
 * decides where a key's prefix ends, and how reports and the request log print a key.
 */
import { quoteBytes } from "../../base/go/go-quote.ts";
import { latin1FromBytes, textFromUtf8 } from "../../base/binary/text.ts";

/** The maximum length of a prefix. Later bytes of a key are not examined. */
export const PREFIX_BYTES_MAX = 64;

/** The number of path segments in a prefix. */
const PREFIX_LEVELS = 2;

const SPACE = 0x20;
const SLASH = 0x2f;
const DIGIT_0 = 0x30;
const DIGIT_9 = 0x39;

/** In UTF-8, a character has at most this many bytes after its first byte. */
const CONTINUATION_BYTES_MAX = 3;

/**
 * Returns the offset at which the prefix of the key in `[start, end)` ends.
 *
 *     key                   prefix            rule
 *     /registry/pods/web    /registry/pods/   the first two levels
 *     jobs/17               jobs/             the only level
 *     job17                 job               without a level, up to a digit or control character
 *     17                    1                 at least one byte
 */
export function prefixEnd(bytes: Uint8Array, start: number, end: number): number {
  const limit = Math.min(end, start + PREFIX_BYTES_MAX);

  // A slash ends a level, unless it is the first byte of the key.
  let levels = 0;
  let levelEnd = start;
  for (let offset = start + 1; offset < limit && levels < PREFIX_LEVELS; offset++) {
    if (bytes[offset] !== SLASH) continue;
    levels++;
    levelEnd = offset + 1;
  }
  if (levels > 0) return levelEnd;

  let wordEnd = start;
  while (wordEnd < limit && isWordByte(bytes[wordEnd]!)) wordEnd++;
  // The prefix of a key must not be empty, because the empty prefix stands for calls without a key.
  return Math.min(limit, Math.max(wordEnd, start + 1));
}

/** Whether a byte is neither a control character below the space nor a digit. */
function isWordByte(byte: number): boolean {
  return byte >= SPACE && (byte < DIGIT_0 || byte > DIGIT_9);
}

/**
 * Converts a key to text. A key in UTF-8 is shown as it is, and any other key in Go's quotes. A key
 * that is longer than `bytesMax` is cut, and ends with `…`.
 */
export function keyText(key: Uint8Array, bytesMax = Infinity): string {
  if (key.length > bytesMax) {
    // Cut between two characters, or the rest would no longer be UTF-8.
    let end = bytesMax;
    while (end > bytesMax - CONTINUATION_BYTES_MAX && isContinuationByte(key[end]!)) end--;
    return `${keyText(key.subarray(0, end))}…`;
  }

  const isAscii = key.every((byte) => byte < 0x80);
  if (isAscii) return latin1FromBytes(key);

  // The decoder replaces each invalid sequence by U+FFFD.
  const text = textFromUtf8(key);
  return text.includes("\ufffd") ? quoteBytes(key) : text;
}

function isContinuationByte(byte: number): boolean {
  return (byte & 0xc0) === 0x80;
}
