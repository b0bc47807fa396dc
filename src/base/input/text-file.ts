/**
 * Decodes the text files that people write. A file is UTF-8, unless it begins with the byte-order
 * mark of UTF-16, which PowerShell's `>` writes. The encoding is never guessed, and invalid content
 * is never repaired.
 */

/** The content of a text file. */
interface TextFile {
  /**
   * The text, without the byte-order mark. Line ends are unchanged, and invalid bytes are replaced
   * with U+FFFD.
   */
  readonly text: string;
  /**
   * Why the file is not valid text, or undefined if it is valid. This continues a sentence that
   * begins with the file's name, and never shows the file's content.
   */
  readonly fault: string | undefined;
}

type Encoding = "UTF-8" | "UTF-16LE" | "UTF-16BE";

/**
 * Decodes a text file. All of Walnut uses this function for that. Where each character counts, as
 * in YAML and JSON, the caller must reject a file that has a `fault`.
 */
export function decodeTextFile(bytes: Uint8Array): TextFile {
  const encoding = encodingOf(bytes);
  const text = new TextDecoder(encoding).decode(bytes);
  if (text.includes("\0")) {
    return {
      text,
      fault: `has a zero byte in line ${lineOf(text, "\0")} (is it UTF-16 without a byte-order mark?)`,
    };
  }

  // U+FFFD alone proves nothing, because a valid file may contain that character.
  if (!text.includes("\ufffd") || isValid(bytes, encoding)) return { text, fault: undefined };
  return { text, fault: `is not ${encoding} in line ${lineOf(text, "\ufffd")}` };
}

/**
 * Decodes a file of lines that end with LF or CR LF. Invalid bytes are not rejected here. They do
 * no harm in a comment, so the caller's parser judges them.
 *
 * @param reject Throws the caller's error. `reason` continues a sentence that begins with the
 *   file's name.
 */
export function textOfFile(bytes: Uint8Array, reject: (reason: string) => never): string {
  const { text, fault } = decodeTextFile(bytes);
  // Programs in C may write a zero byte after the text.
  if (/\0[^\0]/.test(text)) reject(`${fault}: save it as UTF-8`);
  if (/\r[^\r\n]/.test(text)) reject("has lines that end with CR alone: save it with LF");
  return text;
}

function encodingOf([first, second]: Uint8Array): Encoding {
  if (first === 0xff && second === 0xfe) return "UTF-16LE";
  return first === 0xfe && second === 0xff ? "UTF-16BE" : "UTF-8";
}

function isValid(bytes: Uint8Array, encoding: Encoding): boolean {
  try {
    new TextDecoder(encoding, { fatal: true }).decode(bytes);
    return true;
  } catch {
    // The error is of no use, because it does not say where the invalid bytes are.
    return false;
  }
}

/** Returns the number of the first line that contains a character, counted from 1. */
export function lineOf(text: string, character: string): number {
  return text.slice(0, text.indexOf(character)).split("\n").length;
}
