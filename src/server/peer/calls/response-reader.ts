/**
 * Parses the HTTP/1.1 responses that arrive on one connection, one after another. Streams and small
 * requests use it in place of Node's HTTP client.
 */
import { concatBytes } from "../../../base/binary/bytes.ts";
import { latin1FromBytes, textFromUtf8 } from "../../../base/binary/text.ts";
import { BodyReader } from "../../../net/http/http1/body.ts";
import {
  type BodyFraming,
  HEAD_BYTES_MAX,
  HeadBuffer,
  parseFields,
} from "../../../net/http/http1/head.ts";
import { PeerError } from "../errors.ts";

/** A peer's response. It is created from its head, and the reader adds the body as that arrives. */
export class PeerResponse {
  readonly status: number;
  /** Whether the peer closes the connection after this response. */
  readonly closesConnection: boolean;
  /** The body so far. It stays empty if the listener streams the body. */
  readonly bodyParts: Uint8Array[] = [];
  readonly #headers: ReadonlyMap<string, readonly string[]>;

  /**
   * @param head the status line and the headers
   * @throws PeerError PEER_MALFORMED
   */
  constructor(head: Uint8Array) {
    const [statusLine, ...headerLines] = latin1FromBytes(head).trimEnd().split(/\r?\n/);
    const match = /^HTTP\/1\.([01]) ([2-5]\d\d)/.exec(statusLine!);
    const headers = parseFields(headerLines);
    if (match === null || headers === undefined) throw invalidHttp();

    const [, minorVersion, status] = match;
    this.status = Number(status);
    this.#headers = headers;
    this.closesConnection = minorVersion === "0" || this.header("connection") === "close";
  }

  /** The body in one array. */
  get bytes(): Uint8Array {
    return this.bodyParts.length === 1 ? this.bodyParts[0]! : concatBytes(this.bodyParts);
  }

  /** The body, decoded as UTF-8. */
  get text(): string {
    return textFromUtf8(this.bytes);
  }

  /** Returns the first value of a header. The name must be in lower case. */
  header(name: string): string | undefined {
    return this.#headers.get(name)?.[0];
  }
}

export interface ResponseListener {
  /** The size limit of the next response's body. */
  readonly responseBytesMax: number;
  /**
   * Called when the head of a response has arrived. If it returns a function, that function gets
   * the body part by part, and the body is neither collected nor limited.
   */
  maybeStream?(response: PeerResponse): ((part: Uint8Array) => void) | undefined;
  /** Called when a response is complete. */
  onResponse(response: PeerResponse): void;
}

export class ResponseReader {
  readonly #listener: ResponseListener;
  readonly #headBuffer = new HeadBuffer();
  /** The response whose body is being read. Undefined while a head is being read. */
  #current: { readonly response: PeerResponse; readonly body: BodyReader } | undefined;

  constructor(listener: ResponseListener) {
    this.#listener = listener;
  }

  /**
   * Parses the next chunk from the connection, which may complete any number of responses.
   *
   * @throws PeerError, BodyFault for invalid HTTP or a body above the limit
   */
  push(chunk: Uint8Array): void {
    let unread = chunk;
    while (unread.length > 0) {
      // Read a head, unless a body is in progress.
      if (this.#current === undefined) {
        this.#headBuffer.add(unread);
        const head = this.#headBuffer.takeHead();
        if (head === undefined) {
          if (this.#headBuffer.size > HEAD_BYTES_MAX) throw invalidHttp();
          return;
        }
        const response = new PeerResponse(head);
        this.#current = { response, body: this.#createBodyReader(response) };
        unread = this.#headBuffer.takeRest();
      }

      // Read the body. The bytes after its end belong to the next response.
      const { response, body } = this.#current;
      const usedBytes = body.push(unread);
      if (!body.isEnded) return;
      unread = unread.subarray(usedBytes);
      this.#current = undefined;
      this.#listener.onResponse(response);
    }
  }

  /** Call this when the connection has ended. That completes a response that has no length. */
  end(): void {
    const current = this.#current;
    if (current?.body.leftBytes === Infinity) this.#listener.onResponse(current.response);
  }

  #createBodyReader(response: PeerResponse): BodyReader {
    const onStreamedPart = this.#listener.maybeStream?.(response);
    if (onStreamedPart !== undefined) return new BodyReader(framingOf(response), onStreamedPart);

    const bytesMax = this.#listener.responseBytesMax;
    let size = 0;
    return new BodyReader(framingOf(response), (part) => {
      size += part.length;
      if (size > bytesMax) {
        throw new PeerError("PEER_TOO_LARGE", `a body of more than ${bytesMax} bytes`);
      }
      response.bodyParts.push(part);
    });
  }
}

/** Returns how the end of a body is found. A body without a length ends with the connection. */
function framingOf(response: PeerResponse): BodyFraming {
  if (response.header("transfer-encoding") !== undefined) return { kind: "chunked" };
  if (response.status === 204) return { kind: "length", bytes: 0 };

  const length = response.header("content-length");
  if (length === undefined) return { kind: "length", bytes: Infinity };
  if (!/^\d{1,15}$/.test(length)) throw invalidHttp();
  return { kind: "length", bytes: Number(length) };
}

function invalidHttp(): PeerError {
  return new PeerError("PEER_MALFORMED", "the response is not valid HTTP");
}
