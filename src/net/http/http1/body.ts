/**
 * Extracts the content of an HTTP/1.1 body and finds its end, by the rules of Go's `net/http`.
 *
 * A body has either a known length, or this chunked form:
 *
 * ```text
 * SIZE[;EXTENSION] CR LF CONTENT CR LF     for each chunk
 * 0 CR LF
 * NAME: VALUE CR LF                        for each trailer
 * CR LF
 * ```
 *
 * A size has up to 16 hexadecimal digits. Its line must end in CR LF, and contain no other CR.
 * Extensions are ignored, and trailers are checked and then ignored.
 */
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { type BodyFraming, parseFields } from "./head.ts";

/** The body of a request is invalid. The error has the same text as in Go. */
export class BodyFault extends Error {
  override readonly name = "BodyFault";
}

/** The limit for a size line, and for all trailers together, as in Go's reader. */
const LINE_BYTES_MAX = 4_096;

const SIZE_DIGITS_MAX = 16;
/** The fast path reads a size of up to this many digits. */
const FAST_SIZE_DIGITS_MAX = 7;

const CR = 0x0d;
const LF = 0x0a;

/** What the reader expects next. `chunkEnd` is the CR LF after the content of a chunk. */
type ReaderState = "sizeLine" | "content" | "chunkEnd" | "trailers" | "ended";

/** A parser for one body, which accepts its input in pieces of any size. */
export class BodyReader {
  readonly #onContent: (bytes: Uint8Array) => void;
  readonly #isChunked: boolean;

  #state: ReaderState;
  #leftBytes: number;
  /** The bytes of the incomplete line. For trailers, it collects all their lines. */
  #line: number[] = [];

  /** @param onContent is called with each piece of content, which is a view of the input */
  constructor(framing: BodyFraming, onContent: (bytes: Uint8Array) => void) {
    this.#onContent = onContent;
    this.#isChunked = framing.kind === "chunked";
    if (framing.kind === "chunked") {
      this.#leftBytes = 0;
      this.#state = "sizeLine";
    } else {
      this.#leftBytes = framing.bytes;
      this.#state = framing.bytes > 0 ? "content" : "ended";
    }
  }

  get isEnded(): boolean {
    return this.#state === "ended";
  }

  /** The bytes of content that are certain to follow: the rest of the body, or of its current chunk. */
  get leftBytes(): number {
    return this.#leftBytes;
  }

  /**
   * Reads input, and returns how many of its bytes belong to the body.
   *
   * @throws BodyFault if the body is invalid
   */
  push(bytes: Uint8Array): number {
    let at = 0;
    while (at < bytes.length && this.#state !== "ended") {
      if (this.#state === "content") {
        at = this.#readContent(bytes, at);
        continue;
      }

      const lineEnd = this.#maybeReadPlainLine(bytes, at);
      if (lineEnd !== undefined) {
        at = lineEnd;
      } else {
        this.#readLineByte(bytes[at]!);
        at++;
      }
    }
    return at;
  }

  /** Passes on the content that begins at `at`, and returns the offset after it. */
  #readContent(bytes: Uint8Array, at: number): number {
    const end = Math.min(bytes.length, at + this.#leftBytes);
    this.#leftBytes -= end - at;
    if (this.#leftBytes === 0) this.#state = this.#isChunked ? "chunkEnd" : "ended";
    this.#onContent(bytes.subarray(at, end));
    return end;
  }

  /**
   * The fast path for the lines before and after a chunk. It matters because a peer sends raft
   * messages in many small chunks. It reads a line that is complete in the input and has the usual
   * form, and returns the offset after it. For any other line it changes nothing, and returns
   * undefined.
   */
  #maybeReadPlainLine(bytes: Uint8Array, start: number): number | undefined {
    if (this.#line.length > 0 || this.#state === "trailers") return undefined;

    // A size line has digits before its CR LF, and the end of a chunk has none.
    const isSizeLine = this.#state === "sizeLine";
    const digitsEnd = isSizeLine ? Math.min(bytes.length, start + FAST_SIZE_DIGITS_MAX) : start;
    let at = start;
    let size = 0;
    while (at < digitsEnd) {
      const digit = hexDigit(bytes[at]!);
      if (digit < 0) break;
      size = 16 * size + digit;
      at++;
    }

    const endsHere = at + 2 <= bytes.length && bytes[at] === CR && bytes[at + 1] === LF;
    if (!endsHere) return undefined;
    // The last chunk, and a line without digits, are left to the slow path.
    if (isSizeLine && size === 0) return undefined;

    this.#leftBytes = size;
    this.#state = isSizeLine ? "content" : "sizeLine";
    return at + 2;
  }

  /** The slow path, which collects a line byte by byte. */
  #readLineByte(byte: number): void {
    this.#line.push(byte);
    if (this.#state === "chunkEnd") return this.#checkChunkEnd();

    const isSizeLine = this.#state === "sizeLine";
    if (byte === LF) {
      const text = latin1FromBytes(Uint8Array.from(this.#line));
      if (isSizeLine) {
        this.#readSizeLine(text);
      } else {
        this.#readTrailers(text);
      }
    } else if (this.#line.length >= LINE_BYTES_MAX) {
      throw new BodyFault(
        isSizeLine ? "header line too long" : "http: suspiciously long trailer after chunked body",
      );
    }
  }

  /** Checks the one or two bytes that have arrived of the CR LF after a chunk. */
  #checkChunkEnd(): void {
    const isComplete = this.#line.length === 2;
    if (this.#line[0] !== CR || (isComplete && this.#line[1] !== LF)) {
      throw new BodyFault("malformed chunked encoding");
    }
    if (!isComplete) return;
    this.#line = [];
    this.#state = "sizeLine";
  }

  #readSizeLine(line: string): void {
    this.#line = [];
    this.#leftBytes = parseChunkSize(line);
    this.#state = this.#leftBytes > 0 ? "content" : "trailers";
  }

  /** Checks the trailers and ends the body, once the collected `text` ends with an empty line. */
  #readTrailers(text: string): void {
    const endsWithEmptyLine = /(?:^|\n)\r?\n$/.test(text);
    if (!endsWithEmptyLine) return;

    this.#line = [];
    const lines = text.split(/\r?\n/).filter((line) => line !== "");
    if (parseFields(lines) === undefined) throw new BodyFault("malformed MIME header line");
    this.#state = "ended";
  }
}

/** Returns the value of a hexadecimal digit in lower case, or -1 for any other byte. */
function hexDigit(byte: number): number {
  if (byte >= 0x30 && byte <= 0x39) return byte - 0x30;
  if (byte >= 0x61 && byte <= 0x66) return byte - 0x61 + 10;
  return -1;
}

/** Parses a size line, including its line break. Throws `BodyFault` if the line is invalid. */
function parseChunkSize(line: string): number {
  if (!line.endsWith("\r\n")) throw new BodyFault("chunked line ends with bare LF");
  if (line.indexOf("\r") < line.length - 2) throw new BodyFault("invalid CR in chunked line");

  // Remove the trailing white space, and then the extension.
  const digits = line.replace(/[ \t\r\n]+$/, "").replace(/;.*$/s, "");
  if (digits === "") throw new BodyFault("empty hex number for chunk length");

  // Go checks the digits from left to right, and reports the first error that it meets.
  const invalidIndex = digits.search(/[^0-9a-fA-F]/);
  const hasEarlyInvalidByte = invalidIndex !== -1 && invalidIndex < SIZE_DIGITS_MAX;
  if (hasEarlyInvalidByte) throw new BodyFault("invalid byte in chunk length");
  if (digits.length > SIZE_DIGITS_MAX) throw new BodyFault("http chunk length too large");
  return Number.parseInt(digits, 16);
}
