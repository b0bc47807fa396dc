/**
 * Parses PEM like Go: text around the blocks, trailing spaces and CRLF line ends are ignored, and
 * damaged blocks are skipped. OpenSSL differs in all of these, so it only receives normalized
 * blocks.
 *
 * Unlike Go, it honours a byte-order mark, and takes all line ends of RFC 7468.
 */
import { decodeTextFile } from "../../../base/input/text-file.ts";
import { pem } from "../der.ts";
import { invalidTls } from "../errors.ts";

export interface PemBlock {
  /** The text after `BEGIN`, such as `CERTIFICATE` or `EC PRIVATE KEY`. */
  readonly label: string;
  readonly bytes: Buffer;
  /** Whether the block has header lines, as an encrypted key does (`Proc-Type`, `DEK-Info`). */
  readonly hasHeaders: boolean;
}

/** Files that were joined with `cat` may have a byte-order mark before each part. */
const BEGIN = /^\ufeff?-----BEGIN (.*)-----$/;
/** The start of a block in a UTF-16 file that was read as UTF-8. */
const MISREAD_BEGIN = "-\0B\0E\0G\0I\0N";
const END = /^-----END (.*)-----$/;
/**
 * Matches base64. It has no repeated group, which could overflow the stack on a large revocation
 * list.
 */
const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;

/**
 * Returns the blocks of a file in order.
 *
 * @param name the file's name, for the error
 * @throws TlsError `TLS_INVALID` if the file is UTF-16 without a byte-order mark, which hides its
 *   blocks
 */
export function pemBlocks(file: Uint8Array, name = "the PEM file"): PemBlock[] {
  const { text } = decodeTextFile(file);
  const blocks = pemBlocksOfText(text);
  if (blocks.length === 0 && text.includes(MISREAD_BEGIN)) {
    throw invalidTls(`${name} is UTF-16 without a byte-order mark: save it as UTF-8`);
  }
  return blocks;
}

/** Returns the blocks of a text in order. */
export function pemBlocksOfText(text: string): PemBlock[] {
  // Splitting a large binary file into lines would take seconds.
  if (!text.includes("-----BEGIN")) return [];

  const lines = text.split(/\r*\n|\r/).map((line) => line.replace(/[ \t]+$/, ""));
  const blocks: PemBlock[] = [];
  // A block reaches from the last BEGIN line before an END line to that END line. Earlier BEGIN
  // lines are ignored.
  let begin: { readonly label: string; readonly line: number } | undefined;
  for (const [at, line] of lines.entries()) {
    const label = BEGIN.exec(line)?.[1];
    if (label !== undefined) begin = { label, line: at };
    if (!line.startsWith("-----END ")) continue;
    if (begin !== undefined && END.exec(line)?.[1] === begin.label) {
      const block = blockOf(begin.label, lines.slice(begin.line + 1, at));
      if (block !== undefined) blocks.push(block);
    }
    begin = undefined;
  }
  return blocks;
}

/** Decodes the lines between BEGIN and END. Returns undefined if the block is damaged. */
function blockOf(label: string, lines: readonly string[]): PemBlock | undefined {
  // Header lines come first, and are recognized by their colon.
  const bodyStart = lines.findIndex((line) => !line.includes(":"));
  const text = lines.slice(Math.max(bodyStart, 0)).join("").replaceAll(/[ \t]/g, "");
  if (text.length % 4 !== 0 || !BASE64.test(text)) return undefined;
  return { label, bytes: Buffer.from(text, "base64"), hasHeaders: bodyStart > 0 };
}

/** Returns a block in the canonical form, which OpenSSL reads in the same way as Go. */
export function cleanPem({ label, bytes }: PemBlock): string {
  return pem(label, bytes);
}
