/** Decodes the text files that people write, as their editors and shells save them. PowerShell's `>` writes UTF-16, for example. */
import { hexText, textFromUtf8, utf8FromText } from "../binary/text.js";

/** The content of a text file. */
export interface TextFile {
  /** Without the byte-order mark, and with the line ends of the file. Invalid bytes are U+FFFD, which does no harm in a comment. */
  readonly text: string;
  /** Set if some bytes are invalid. It continues a sentence that begins with the file's name, and may show one byte. */
  readonly fault: string | undefined;
}

type ByteOrder = "little" | "big";

/** The text of a file in UTF-8 or UTF-16, with or without a byte-order mark. Its lines end with LF, and invalid bytes are U+FFFD. */
export function textOfFile(bytes: Uint8Array): string {
  const order = unmarkedOrder(bytes);
  const { text } = order === undefined ? decodeTextFile(bytes) : fromUtf16(bytes, order);
  // Files that were joined with `cat` have a mark at the start of each part.
  return text.replaceAll(/\r\n?/g, "\n").replaceAll(/^\ufeff/gm, "");
}

/** For files in which each character counts, so nothing is guessed: they are UTF-8, unless they have the byte-order mark of UTF-16. */
export function decodeTextFile(bytes: Uint8Array): TextFile {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return fromUtf16(bytes.subarray(2), "little");
  if (bytes[0] === 0xfe && bytes[1] === 0xff) return fromUtf16(bytes.subarray(2), "big");
  const text = textFromUtf8(bytes);
  return { text: text.replace(/^\ufeff/, ""), fault: text.includes("\ufffd") ? utf8Fault(bytes, text) : undefined };
}

/** Recognizes UTF-16 without a mark by two ASCII characters at the start. */
function unmarkedOrder(bytes: Uint8Array): ByteOrder | undefined {
  const zeros = Array.from(bytes.subarray(0, 4), (byte) => (byte === 0 ? "0" : "x")).join("");
  return zeros === "x0x0" ? "little" : zeros === "0x0x" ? "big" : undefined;
}

function fromUtf16(bytes: Uint8Array, order: ByteOrder): TextFile {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let units = "";
  for (let at = 0; at + 1 < bytes.length; at += 2) units += String.fromCharCode(view.getUint16(at, order === "little"));
  const text = units.replaceAll(/\p{Surrogate}/gu, "\ufffd") + (bytes.length % 2 === 0 ? "" : "\ufffd");
  return { text, fault: text === units ? undefined : "begins with the byte-order mark of UTF-16, and is not UTF-16" };
}

/** The file itself may contain U+FFFD, so the place is the first byte that the text has lost. */
function utf8Fault(bytes: Uint8Array, text: string): string | undefined {
  const encoded = utf8FromText(text);
  const differing = encoded.findIndex((byte, at) => byte !== bytes[at]);
  if (differing === -1) return undefined;
  const at = Math.min(differing, bytes.length - 1);
  const line = textFromUtf8(bytes.subarray(0, at)).split(/\r\n?|\n/).length;
  return `is not UTF-8: byte 0x${hexText(bytes[at]!, 2)} in line ${line}`;
}
