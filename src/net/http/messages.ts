/**
 * Requests and responses in the form that handlers use. The form does not depend on the transport,
 * so that one handler can serve HTTP/1.1, HTTP/2 and websockets.
 */
import type { ResponseStream } from "./response-stream.ts";

/** TLS information about a client. */
export interface ClientSecurity {
  /** The common name of the verified client certificate. Undefined if none was requested. */
  readonly commonName: string | undefined;
  /**
   * Whether the certificate also identifies the user at the JSON gateway. Requests that a web page
   * makes through a browser must then be rejected, so that no page can act as that user.
   */
  readonly gatewayCertAuth?: boolean | undefined;
  /** Collects the names of the users whose tokens were sent with this certificate. */
  readonly tokenUsers?: Set<string> | undefined;
}

/** A request without its body. */
export interface HttpHead {
  readonly method: string;
  /** The decoded path, without the query. */
  readonly path: string;
  readonly query: URLSearchParams;
  /** The client's address. */
  readonly peer: string;
  /** Undefined if the connection has no TLS. */
  readonly security?: ClientSecurity | undefined;
  /**
   * Whether the request has `host:` instead of `Host:`, which helps `isFromBrowser`. It is omitted
   * for HTTP/2, where all names are in lower case.
   */
  readonly hasLowerCaseHost?: boolean;
  /** Returns the value of a header. `name` must be in lower case. */
  header(name: string): string | undefined;
}

/** A request with its body. */
export interface HttpRequest extends HttpHead {
  /** Aborted when the client disconnects before it has received the whole response. */
  readonly signal: AbortSignal;

  /** Reads the whole body. Rejects if the body is larger than the server's limit. */
  body(): Promise<Uint8Array>;

  /**
   * Reads the body in pieces as it arrives, for a handler that responds meanwhile. The client is
   * held back while the handler requests no piece.
   *
   * The iteration fails when the client disconnects, with `BodyFault` for invalid data, and over
   * HTTP/1.1 with `BodyStalled` after a timeout.
   *
   * @param mustSend returns whether the client has to send more soon. While it returns false, the
   *   client may pause without a timeout.
   */
  pieces(mustSend: () => boolean): AsyncIterable<Uint8Array>;

  /** Ends the request at once, so that the client sees an incomplete response. */
  disconnect?(): void;

  /** Whether the transport needs each message as one `BodyPart`, because it sends the size first. */
  readonly needsWholeMessages?: boolean;
}

/** A request as a transport delivers it. `target.ts` then adds the path and the query. */
export type HttpTransport = Omit<HttpRequest, "path" | "query">;

/** The response to a request. */
export interface HttpAnswer {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  /**
   * A string is sent as UTF-8. Of an iterable, the next part is requested only when the client can
   * receive it.
   */
  readonly body: string | Uint8Array | AsyncIterable<BodyPart>;
}

/** A part of a response's body: one HTTP/1.1 chunk, several chunks for one write, or a long chunk. */
export type BodyPart = Uint8Array | Uint8Array[] | LongChunk;

/**
 * Generates the pieces of a chunk that is never in memory as a whole. A chunk begins with its size,
 * so this function may be called twice: once to measure the pieces, and once to send them.
 */
export type LongChunk = () => AsyncIterable<Uint8Array>;

/** Yields the plain bytes of a body, for a protocol that has no chunks. */
export async function* withoutChunks(body: AsyncIterable<BodyPart>): AsyncGenerator<Uint8Array> {
  for await (const part of body) {
    if (typeof part === "function") {
      yield* part();
    } else if (Array.isArray(part)) {
      yield Buffer.concat(part);
    } else {
      yield part;
    }
  }
}

/**
 * A response without an end, such as a stream of raft messages to a peer. Its handler can write at
 * any time, until one side closes the connection.
 */
export interface StreamedResponse {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  /** Called once, after the head has been written, with the stream for the body. */
  readonly begin: (stream: ResponseStream) => void;
}

/** Returns a response in the format of Go's `http.Error`: plain text with a line break. */
export function plainAnswer(
  status: number,
  text: string,
  headers: Readonly<Record<string, string>> = {},
): HttpAnswer & { readonly body: string } {
  return {
    status,
    headers: {
      "content-type": "text/plain; charset=utf-8",
      "x-content-type-options": "nosniff",
      ...headers,
    },
    body: `${text}\n`,
  };
}
