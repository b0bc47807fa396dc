/**
 * Parses the head of an HTTP/1.1 request: the request line and the headers, up to the empty line.
 * It follows the rules of Go's `net/http` (1.26), which etcd uses, and rejects with Go's texts.
 *
 * The main danger is request smuggling: if a proxy and this server disagree on where a request
 * ends, its body can pass for another request. So the parser rejects a request whose length is
 * ambiguous. That includes unequal or non-numeric lengths, a coding other than `chunked`, a space
 * before a colon, and a CR without LF.
 *
 * Like Go, it also accepts some input that the RFC does not require it to:
 *
 * - lines that end in LF alone;
 * - folded lines, which continue the previous header;
 * - several equal `Content-Length` headers;
 * - a `Content-Length` beside `Transfer-Encoding: chunked`, in which case the body is chunked.
 *
 * Invariant: the same bytes result in the same requests here and in Go's server.
 */
import { latin1FromBytes } from "../../../base/binary/text.ts";

/** How the end of a body is found: by its known length, or by its last chunk. */
export type BodyFraming =
  | { readonly kind: "length"; readonly bytes: number }
  | { readonly kind: "chunked" };

export interface RequestHead {
  readonly method: string;
  /** The target as it stands in the request line, not decoded. */
  readonly target: string;
  /** The minor version of HTTP, which is 0 for HTTP/1.0. */
  readonly minor: number;
  /** The values of the headers by their lower-case name, in the order of their arrival. */
  readonly fields: ReadonlyMap<string, readonly string[]>;
  /** Whether the name of the `Host` header was sent in lower case. */
  readonly hasLowerCaseHost: boolean;
  readonly body: BodyFraming;
  /** Whether the client wants to reuse the connection. */
  readonly keepsAlive: boolean;
}

/**
 * The response to an invalid head. The connection must be closed after it, because the start of the
 * next request is uncertain.
 */
export interface Rejection {
  readonly status: number;
  /** The whole body of the response. */
  readonly text: string;
}

/** The head is invalid, in a way for which Go gives no reason. */
export const BAD_REQUEST: Rejection = { status: 400, text: "400 Bad Request" };

export const HEAD_TOO_LARGE: Rejection = {
  status: 431,
  text: "431 Request Header Fields Too Large",
};

const UNSUPPORTED_ENCODING: Rejection = { status: 501, text: "Unsupported transfer encoding" };

const UNSUPPORTED_VERSION: Rejection = {
  status: 505,
  text: "505 HTTP Version Not Supported: unsupported protocol version",
};

function badRequest(reason: string): Rejection {
  return { status: 400, text: `${BAD_REQUEST.text}: ${reason}` };
}

/** Go's limit for a head: 1 MiB, and the 4 KiB that its reader tolerates beyond that. */
export const HEAD_BYTES_MAX = 1_048_576 + 4_096;

/** Go limits only the size of a head. But no client sends so many lines, and parsing them is slow. */
const HEADER_LINES_MAX = 10_000;

/** Go holds a length in a signed 64-bit integer. */
const CONTENT_LENGTH_MAX = 2n ** 63n - 1n;

const NO_BYTES = new Uint8Array(0);
const LF = 0x0a;
const CR = 0x0d;
const BUFFER_BYTES_MIN = 1_024;

/** Collects input until it contains a complete head. The input after that head stays in it. */
export class HeadBuffer {
  /** Holds the input in `[0, #size)`. */
  #bytes: Uint8Array = NO_BYTES;
  #size = 0;
  /** The offset at which the search for the empty line continues, after more input. */
  #searchOffset = 0;

  /** The number of collected bytes. */
  get size(): number {
    return this.#size;
  }

  /** The size of the buffer, which may be larger than `size`. */
  get allocatedBytes(): number {
    return this.#bytes.length;
  }

  /** The first line without its line break, or undefined if it is incomplete. */
  get firstLine(): string | undefined {
    const end = this.#bytes.subarray(0, this.#size).indexOf(LF);
    if (end === -1) return undefined;
    return latin1FromBytes(this.#bytes, 0, end).replace(/\r$/, "");
  }

  /** Appends input. The chunk may be kept without a copy, so the caller must not change it. */
  add(chunk: Uint8Array): void {
    const size = this.#size + chunk.length;
    if (this.#size === 0) {
      // Keep the chunk itself, because a copy would be repeated for each pipelined message. The
      // chunk is never written to: it is full, so more input moves it to a new buffer.
      this.#bytes = chunk;
      this.#size = size;
      return;
    }

    if (size > this.#bytes.length) {
      const grown = new Uint8Array(Math.max(size, this.#bytes.length * 2, BUFFER_BYTES_MIN));
      grown.set(this.#bytes.subarray(0, this.#size));
      this.#bytes = grown;
    }
    this.#bytes.set(chunk, this.#size);
    this.#size = size;
  }

  /** Removes and returns the first head with its empty line, or undefined if it is incomplete. */
  takeHead(): Uint8Array | undefined {
    const end = this.#findEndOfHead();
    if (end === undefined) return undefined;

    const head = this.#bytes.subarray(0, end);
    this.#bytes = this.#bytes.subarray(end);
    this.#size -= end;
    this.#searchOffset = 0;
    return head;
  }

  /** Removes and returns all bytes. */
  takeRest(): Uint8Array {
    const rest = this.#bytes.subarray(0, this.#size);
    this.#bytes = NO_BYTES;
    this.#size = 0;
    this.#searchOffset = 0;
    return rest;
  }

  /** Returns the offset after the first `LF LF` or `LF CR LF`, or undefined if there is none. */
  #findEndOfHead(): number | undefined {
    const bytes = this.#bytes;
    let from = this.#searchOffset;
    for (;;) {
      const lineEnd = bytes.indexOf(LF, from);
      if (lineEnd === -1 || lineEnd >= this.#size) {
        this.#searchOffset = this.#size;
        return undefined;
      }

      const secondLineEnd = bytes[lineEnd + 1] === CR ? lineEnd + 2 : lineEnd + 1;
      if (secondLineEnd >= this.#size) {
        // The next line may still turn out to be empty.
        this.#searchOffset = lineEnd;
        return undefined;
      }
      if (bytes[secondLineEnd] === LF) return secondLineEnd + 1;
      from = lineEnd + 1;
    }
  }
}

/** Matches a method or a header name. */
const TOKEN = /^[!#$%&'*+\-.^_`|~0-9A-Za-z]+$/;
/** Matches any control character except tab. */
const CONTROL_CHARACTER = /[^\t\x20-\x7e\x80-\xff]/;
const TARGET = /^[\x21-\x7e\x80-\xff]+$/;
const HOST = /^[!$%&'()*+,\-.:;=[\]_~0-9A-Za-z]*$/;
const VERSION = /^HTTP\/([0-9])\.([0-9])$/;

/** The headers that a request may not announce as trailers. */
const FORBIDDEN_TRAILERS: readonly string[] = ["transfer-encoding", "trailer", "content-length"];

interface RequestLine {
  readonly method: string;
  readonly target: string;
  readonly major: number;
  readonly minor: number;
}

/** Parses a line like `GET /path HTTP/1.1`. Returns undefined if it is invalid. */
export function parseRequestLine(line: string): RequestLine | undefined {
  const [, method = "", target = "", version = ""] = /^([^ ]*) ([^ ]*) (.*)$/s.exec(line) ?? [];
  const versionMatch = VERSION.exec(version);
  if (!TOKEN.test(method) || !TARGET.test(target) || versionMatch === null) return undefined;
  return { method, target, major: Number(versionMatch[1]), minor: Number(versionMatch[2]) };
}

/**
 * Parses a complete head, including its empty line. The order of the checks decides which rejection
 * a head with several errors gets.
 */
export function parseHead(bytes: Uint8Array): RequestHead | Rejection {
  // 1. Parse the lines. Splitting stops as soon as it is certain that there are too many.
  const text = latin1FromBytes(bytes).replace(/\r?\n\r?\n$/, "");
  const headerLines = text.split(/\r?\n/, HEADER_LINES_MAX + 2);
  const firstLine = headerLines.shift()!;
  if (headerLines.length > HEADER_LINES_MAX) return HEAD_TOO_LARGE;

  const requestLine = parseRequestLine(firstLine);
  if (requestLine === undefined) return BAD_REQUEST;
  const fields = parseFields(headerLines);
  if (fields === undefined) return BAD_REQUEST;
  const { method, target, major, minor } = requestLine;

  // 2. Find out where the body ends.
  const body = parseBodyFraming(fields, minor);
  if ("status" in body) return body;

  // 3. Check the version, the host and the names.
  if (major !== 1) return UNSUPPORTED_VERSION;
  const hosts = fields.get("host") ?? [];
  const needsHost = minor > 0 && method !== "CONNECT";
  if (hosts.length > 1) return BAD_REQUEST;
  if (hosts.length === 0 && needsHost) return badRequest("missing required Host header");
  if (!HOST.test(hosts[0] ?? "")) return badRequest("malformed Host header");
  if ([...fields.keys()].some((name) => name.includes(" "))) {
    return badRequest("invalid header name");
  }

  const connectionOptions = tokensOf(fields.get("connection"));
  const keepsAlive =
    minor === 0 ? connectionOptions.has("keep-alive") : !connectionOptions.has("close");
  const hasLowerCaseHost = headerLines.some((line) => line.startsWith("host:"));
  return { method, target, minor, fields, hasLowerCaseHost, body, keepsAlive };
}

/** Returns the elements of a header whose values are comma-separated lists, in lower case. */
export function tokensOf(values: readonly string[] = []): ReadonlySet<string> {
  return new Set(
    values.flatMap((value) => value.split(",").map((token) => token.trim().toLowerCase())),
  );
}

/** Parses header lines into values by lower-case name. Returns undefined if a line is invalid. */
export function parseFields(lines: readonly string[]): Map<string, string[]> | undefined {
  const fields = new Map<string, string[]>();
  // These are the values of the previous line's header. A folded line continues the last of them.
  let values: string[] | undefined;

  for (const line of lines) {
    if (CONTROL_CHARACTER.test(line)) return undefined;

    const isFolded = line.startsWith(" ") || line.startsWith("\t");
    if (isFolded) {
      if (values === undefined) return undefined;
      const start = values.pop()!;
      values.push(trimBlanks(`${start} ${trimBlanks(line)}`));
      continue;
    }

    const colon = line.indexOf(":");
    if (colon === -1) return undefined;
    const name = line.slice(0, colon).toLowerCase();
    // A space in a name passes here, because `parseHead` rejects it later with another text.
    if (!TOKEN.test(name.replaceAll(" ", ""))) return undefined;

    values = fields.getOrInsert(name, []);
    values.push(trimBlanks(line.slice(colon + 1)));
  }
  return fields;
}

/** Removes spaces and tabs from both ends. `String.trim` would remove other characters, too. */
function trimBlanks(text: string): string {
  return text.replace(/^[ \t]+/, "").replace(/[ \t]+$/, "");
}

/** Determines how the body ends, from `Transfer-Encoding` and `Content-Length`. */
function parseBodyFraming(
  fields: ReadonlyMap<string, readonly string[]>,
  minor: number,
): BodyFraming | Rejection {
  // HTTP/1.0 has no transfer codings, so the header is ignored there.
  const codings = minor === 0 ? undefined : fields.get("transfer-encoding");
  if (codings !== undefined) {
    const isOnlyChunked = codings.length === 1 && codings[0]!.toLowerCase() === "chunked";
    if (!isOnlyChunked) return UNSUPPORTED_ENCODING;
  }

  // The length must be valid even if the body is chunked. A missing or empty length means 0.
  const [length = "", ...otherLengths] = fields.get("content-length") ?? [];
  if (otherLengths.some((otherLength) => otherLength !== length)) return BAD_REQUEST;
  if (length !== "" && !isValidLength(length)) return BAD_REQUEST;
  if (codings === undefined) return { kind: "length", bytes: Number(length) };

  const announcedTrailers = tokensOf(fields.get("trailer"));
  if (FORBIDDEN_TRAILERS.some((name) => announcedTrailers.has(name))) return BAD_REQUEST;
  return { kind: "chunked" };
}

function isValidLength(text: string): boolean {
  return /^\d+$/.test(text) && BigInt(text) <= CONTENT_LENGTH_MAX;
}
