/**
 * Parses PEM like Go: text around the blocks, trailing spaces and CRLF line ends are ignored, and damaged blocks are
 * skipped. OpenSSL differs in all of these, so it only receives normalized blocks.
 *
 * Unlike Go, it also reads a file with a byte-order mark, in UTF-16, or with CR alone at the end of its lines.
 */
import { textOfFile } from "../../../base/input/text-file.js";
import { pem } from "../der.js";

export interface PemBlock {
  /** The text after `BEGIN`, such as `CERTIFICATE` or `EC PRIVATE KEY`. */
  readonly label: string;
  readonly bytes: Buffer;
  /** Whether it has header lines, like an encrypted key (`Proc-Type`, `DEK-Info`). */
  readonly hasHeaders: boolean;
}

const BEGIN = /^-----BEGIN (.*)-----$/;
/** The start of a block in UTF-8, and in UTF-16 of either byte order. */
const BEGINNINGS = [Buffer.from("-----BEGIN"), Buffer.from("-----BEGIN", "utf16le")];
const END = /^-----END (.*)-----$/;
/** Without a repeated group, which could overflow the stack on a large revocation list. */
const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;

/** The blocks of a file in order. */
export function pemBlocks(file: Uint8Array): PemBlock[] {
  const bytes = Buffer.from(file.buffer, file.byteOffset, file.length);
  if (!BEGINNINGS.some((each) => bytes.includes(each))) return []; // decoding a large binary file would take seconds
  const lines = textOf(bytes)
    .split("\n")
    .map((line) => line.replace(/[ \t\r]+$/, ""));
  const blocks: PemBlock[] = [];
  // The last BEGIN before an END counts; others are ignored.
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

/** Each command with TLS may read the system's large bundle, so a plain file skips the slower decoder. */
function textOf(file: Buffer): string {
  const text = file.toString("latin1");
  return text.includes("\0") || /\r[^\r\n]|\xef\xbb\xbf/.test(text) ? textOfFile(file) : text;
}

function blockOf(label: string, lines: readonly string[]): PemBlock | undefined {
  const body = lines.findIndex((line) => !line.includes(":"));
  const text = lines.slice(Math.max(body, 0)).join("").replaceAll(/[ \t]/g, "");
  return text.length % 4 === 0 && BASE64.test(text)
    ? { label, bytes: Buffer.from(text, "base64"), hasHeaders: body > 0 }
    : undefined;
}

/** Formats the block for OpenSSL. */
export function cleanPem({ label, bytes }: PemBlock): string {
  return pem(label, bytes);
}
