/**
 * Decodes a file that `walnut import` or `walnut diff` reads into pieces of text, so that a file
 * with one JSON object on each line needs only bounded memory. No line is split between two
 * pieces.
 */
import { decodeTextFile } from "../../base/input/text-file.ts";
import { MAP_CHARACTERS_MAX, TOO_LARGE_ADVICE } from "./budget.ts";
import { invalidFileError, MalformedFileError } from "./errors.ts";
import { maybePlaceholder } from "./foreign-formats.ts";

const LINE_FEED = 0x0a;
/** The byte order mark of UTF-16 begins with 0xfe or 0xff, and UTF-8 has neither byte. */
const UTF16_MARK_BYTE_MIN = 0xfe;

/** The largest piece. A piece is in memory several times: as bytes, as text, and as its keys. */
const PIECE_BYTES_MAX = 2 * MAP_CHARACTERS_MAX;

/** The most line ends to replace in a piece. Each takes about 64 bytes until all are replaced. */
const CARRIAGE_RETURNS_MAX = 1_000_000;

export interface TextPiece {
  /** The text, with every line end converted to a line feed. */
  readonly text: string;
  /** The number of the piece's first line in the file, from 1. */
  readonly firstLine: number;
}

/**
 * Yields the text of a file in pieces. The first piece has at least two lines if the file does, so
 * that it shows the file's format. A file in UTF-16 is one piece, because a single byte does not
 * show where its lines end.
 *
 * @throws KeyFileError
 */
export async function* textPieces(
  chunks: AsyncIterable<Uint8Array>,
  name: string,
): AsyncGenerator<TextPiece> {
  // These chunks have been read, but belong to a later piece.
  let pending: Uint8Array[] = [];
  let pendingBytes = 0;
  let firstLine = 1;
  let hasWholeLine = false;
  let firstByte: number | undefined;

  for await (const chunk of chunks) {
    if (firstByte === undefined) rejectPlaceholder(chunk, name);
    firstByte ??= chunk[0];

    // A piece ends at the last line feed of a chunk, unless that is the first chunk to have one.
    // That chunk may have only one whole line, and the first piece needs two. An `end` of 0 means
    // that no piece ends in this chunk.
    const isUtf8 = (firstByte ?? 0) < UTF16_MARK_BYTE_MIN;
    const linesEnd = isUtf8 ? chunk.lastIndexOf(LINE_FEED) + 1 : 0;
    const end = hasWholeLine ? linesEnd : 0;
    if (linesEnd > 0) hasWholeLine = true;

    if (end > 0) {
      const text = decode([...pending, chunk.subarray(0, end)], name, firstLine);
      pending = [];
      pendingBytes = 0;
      yield { text, firstLine };
      firstLine += countOf("\n", text);
    }

    pending.push(chunk.subarray(end));
    pendingBytes += chunk.length - end;
    if (pendingBytes > PIECE_BYTES_MAX) throw tooLongError(name);
  }
  yield { text: decode(pending, name, firstLine), firstLine };
}

/** Returns the error for a piece or a map that is too long to hold in memory. */
export function tooLongError(name: string): MalformedFileError {
  const limits =
    "a line, and a file in UTF-16, may have 32 MB, and a map may have 16 million characters at most";
  return new MalformedFileError(name, `${limits}; ${TOO_LARGE_ADVICE}`);
}

/** Counts how often a character occurs in a text. */
export function countOf(character: string, text: string): number {
  let count = 0;
  let offset = text.indexOf(character);
  while (offset >= 0) {
    count++;
    offset = text.indexOf(character, offset + 1);
  }
  return count;
}

/** Rejects a file that git-crypt, Ansible Vault or Git LFS has left in place of the real content. */
function rejectPlaceholder(firstChunk: Uint8Array, name: string): void {
  const placeholder = maybePlaceholder(firstChunk);
  if (placeholder !== undefined) throw invalidFileError(name, placeholder);
}

function decode(parts: readonly Uint8Array[], name: string, firstLine: number): string {
  const { text, fault } = decodeTextFile(Buffer.concat(parts));
  if (fault === undefined) return withLineFeeds(text, name);

  // Put one empty line in front for each earlier line, and decode again, so that the error names
  // the line in the file, and not the line in the piece.
  const inFile = decodeTextFile(Buffer.concat([Buffer.alloc(firstLine - 1, LINE_FEED), ...parts]));
  throw new MalformedFileError(name, `the file ${inFile.fault ?? fault}; save it as UTF-8`);
}

/**
 * Replaces the line ends of Windows and of the classic Mac OS by line feeds.
 *
 * @throws KeyFileError if there are too many
 */
export function withLineFeeds(text: string, name: string): string {
  if (countOf("\r", text) > CARRIAGE_RETURNS_MAX) {
    throw invalidFileError(
      name,
      "more than a million lines end with CR; save it with LF, in UTF-8",
    );
  }
  return text.replaceAll(/\r\n?/g, "\n");
}
