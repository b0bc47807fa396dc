/**
 * An exchange is one request on an HTTP/1.1 connection, together with its response. It passes the
 * request to the handler, writes the response, and decides whether the connection can be reused.
 *
 * Both directions have backpressure. The body of the request is read only as fast as the handler
 * consumes it (`request-body.ts`), and the next part of a response is requested only when the
 * socket has space for it.
 */
import { STATUS_CODES } from "node:http";
import type { Clock } from "../../base/platform/clock.ts";
import { wallNow } from "../../base/platform/node/real-time.ts";
import { encodeChunks } from "./chunks.ts";
import type { RequestHead } from "./http1/head.ts";
import type { HttpLimits } from "./limits.ts";
import {
  type BodyPart,
  type ClientSecurity,
  type HttpAnswer,
  type HttpTransport,
  type StreamedResponse,
  withoutChunks,
} from "./messages.ts";
import { type BodyConnection, expectsContinue, RequestBody } from "./request-body.ts";
import { ResponseStream } from "./response-stream.ts";
import { SocketEvents } from "./socket-events.ts";

/** A body up to this size is copied behind the head of its response, so that one write sends both. */
const COPIED_BODY_BYTES_MAX = 65_536;

/** A response with this status has no body, and must have no `Content-Length`. */
const NO_CONTENT_STATUS = 204;

/** The empty chunk that ends a chunked body. */
const LAST_CHUNK = "0\r\n\r\n";

const EXPECTATION_FAILED: HttpAnswer = { status: 417, headers: { connection: "close" }, body: "" };

/** The parts of a connection that an exchange uses. */
interface ExchangeConnection extends BodyConnection {
  readonly peer: string;
  readonly security: ClientSecurity | undefined;
  /** Whether the connection accepts no further request. */
  readonly isDraining: boolean;
}

/** The parts of the server that an exchange uses. */
export interface ExchangeHost {
  readonly clock: Clock;
  readonly limits: HttpLimits;
  readonly bodyBytesMax: number;
  /** Runs the handler of a request, and resolves with its response. It never rejects. */
  handle(target: string, request: HttpTransport): Promise<HttpAnswer | StreamedResponse>;
}

export class Exchange {
  readonly #connection: ExchangeConnection;
  readonly #head: RequestHead;
  readonly #host: ExchangeHost;
  readonly #events = new SocketEvents();
  readonly #body: RequestBody;

  /** Since when a write has waited for the client. Infinity while no write is pending. */
  #writingSince = Infinity;

  constructor(connection: ExchangeConnection, head: RequestHead, host: ExchangeHost) {
    this.#connection = connection;
    this.#head = head;
    this.#host = host;
    this.#body = new RequestBody(connection, head, host.clock, this.#events);
  }

  /** The size of the request's content that has arrived, and that the handler has not read yet. */
  get unreadBytes(): number {
    return this.#body.unreadBytes;
  }

  /** Processes input, and returns how many of its bytes belong to the request's body. */
  receive(bytes: Uint8Array): number {
    return this.#body.receive(bytes);
  }

  /** Called when the socket has space for output again. */
  onDrain(): void {
    this.#events.wake();
  }

  /** Called when the client has disconnected, or has finished sending. */
  onDisconnected(): void {
    this.#events.onDisconnected();
  }

  /**
   * Checks the timeouts. If the client has stopped sending its body, the reader of the body gets an
   * error. If the client has stopped reading its response, it is disconnected.
   */
  sweep(now: number): void {
    const { requestStallMs, answerStallMs } = this.#host.limits;
    this.#body.checkStall(now, requestStallMs);
    if (now - this.#writingSince >= answerStallMs) this.#connection.socket.destroy();
  }

  /**
   * Runs the handler and sends its response. Resolves with whether the connection can be used for
   * another request, and never rejects.
   */
  async serve(): Promise<boolean> {
    try {
      if (hasUnknownExpectation(this.#head)) {
        await this.#sendResponse(EXPECTATION_FAILED);
        return false;
      }

      const response = await this.#host.handle(this.#head.target, this.#createRequest());
      if ("begin" in response) return await this.#sendEndlessResponse(response);
      return await this.#sendResponse(response);
    } catch {
      // The body of the response has failed midway. An incomplete response must not look complete.
      this.#connection.socket.destroy();
      return false;
    }
  }

  #createRequest(): HttpTransport {
    const { method, fields, hasLowerCaseHost } = this.#head;
    return {
      method,
      peer: this.#connection.peer,
      security: this.#connection.security,
      signal: this.#events.signal,
      hasLowerCaseHost,
      header: (name) => fields.get(name)?.[0],
      body: () => this.#body.readAll(this.#host.bodyBytesMax),
      pieces: (mustSend) => this.#body.read(mustSend),
      disconnect: () => void this.#connection.socket.destroy(),
    };
  }

  /** Sends a response that has an end. Resolves with whether the connection can be reused. */
  async #sendResponse({ status, headers = {}, body }: HttpAnswer): Promise<boolean> {
    const { method, minor } = this.#head;
    const omitsBody = method === "HEAD";
    const content = typeof body === "string" ? Buffer.from(body) : body;

    // 1. Choose how the client finds the end of the body. HTTP/1.0 has no chunks, so there a body
    //    of unknown size ends only when the connection is closed.
    const hasKnownSize = content instanceof Uint8Array;
    const isChunked = !hasKnownSize && minor > 0;
    const keepsAlive = (hasKnownSize || isChunked) && this.#canReuseConnection(headers);
    const contentLength = hasKnownSize && status !== NO_CONTENT_STATUS ? content.length : undefined;
    const connection = connectionHeader(keepsAlive, minor);
    const head = formatHead(status, { ...headers, connection }, contentLength, isChunked);

    // 2. Write the response. The socket completes its writes in order, so only the last write needs
    //    to be awaited.
    this.#writingSince = this.#host.clock.now();
    if (!hasKnownSize) {
      void this.#write(head);
      await this.#sendParts(content, omitsBody, isChunked);
    } else if (omitsBody || content.length === 0) {
      await this.#write(Buffer.from(head, "latin1"));
    } else if (content.length <= COPIED_BODY_BYTES_MAX) {
      await this.#write(Buffer.concat([Buffer.from(head, "latin1"), content]));
    } else {
      void this.#write(Buffer.from(head, "latin1"));
      await this.#write(content);
    }

    // 3. Skip what the handler has not read of the request, to reach the next request.
    this.#body.discardUnread();
    if (!keepsAlive) return false;
    const hasReachedNextRequest = await this.#body.skipRest();
    return hasReachedNextRequest;
  }

  /** Returns whether the connection can be reused, as far as that is known before the response. */
  #canReuseConnection(responseHeaders: Readonly<Record<string, string>>): boolean {
    if (responseHeaders["connection"] === "close") return false;
    if (!this.#head.keepsAlive || this.#connection.isDraining) return false;
    // A client that has finished sending has no further request.
    if (this.#connection.socket.readableEnded) return false;
    return this.#body.isSkippable;
  }

  /** Sends a body of unknown size. Each part is requested when the socket has space for it. */
  async #sendParts(
    body: AsyncIterable<BodyPart>,
    omitsBody: boolean,
    isChunked: boolean,
  ): Promise<void> {
    const { socket } = this.#connection;
    // The callback of an earlier write may come after a later write has begun to wait for the
    // client. So the timeout stops only when nothing is left to write.
    const onWritten = (): void => {
      this.#writingSince = socket.writableLength === 0 ? Infinity : this.#host.clock.now();
    };

    for await (const part of isChunked ? encodeChunks(body) : withoutChunks(body)) {
      if (omitsBody || this.#events.isDisconnected) break;
      const pieces = Array.isArray(part) ? part : [part];
      if (pieces.length === 0) continue;

      this.#writingSince = this.#host.clock.now();
      socket.cork();
      for (const piece of pieces) socket.write(piece, onWritten);
      socket.uncork();
      while (socket.writableNeedDrain && !this.#events.isDisconnected) await this.#events.next();
    }
    if (isChunked && !omitsBody) await this.#write(LAST_CHUNK);
  }

  /**
   * Sends the head of a response that has no end, and lets the handler write its body. Resolves
   * when the client has disconnected or has finished sending, and closes the connection then.
   */
  async #sendEndlessResponse({ status, headers = {}, begin }: StreamedResponse): Promise<false> {
    const { socket } = this.#connection;
    const isChunked = this.#head.minor > 0;
    this.#body.beginSkipping();
    socket.write(formatHead(status, headers, undefined, isChunked), "latin1");
    begin(new ResponseStream(socket, isChunked));

    const { signal } = this.#events;
    if (!signal.aborted) {
      await new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
    }
    socket.destroy();
    return false;
  }

  /** Writes to the socket. Resolves when the system has accepted the data, or the write has failed. */
  #write(data: string | Uint8Array): Promise<void> {
    return new Promise((resolve) => {
      const onWritten = (): void => {
        this.#writingSince = Infinity;
        resolve();
      };
      if (typeof data === "string") {
        this.#connection.socket.write(data, "latin1", onWritten);
      } else {
        this.#connection.socket.write(data, onWritten);
      }
    });
  }
}

/** Returns whether a request has an `Expect` header that does not ask for "100 Continue". */
function hasUnknownExpectation(head: RequestHead): boolean {
  const expectation = head.fields.get("expect")?.[0] ?? "";
  return expectation !== "" && !expectsContinue(head);
}

/**
 * Returns the value of the `Connection` header, or undefined if the default of the client's HTTP
 * version applies. HTTP/1.0 closes a connection by default, and HTTP/1.1 keeps it.
 */
function connectionHeader(keepsAlive: boolean, minorVersion: number): string | undefined {
  if (minorVersion === 0) return keepsAlive ? "keep-alive" : undefined;
  return keepsAlive ? undefined : "close";
}

/** Formats the status line and the headers of a response, with the empty line after them. */
function formatHead(
  status: number,
  headers: Readonly<Record<string, string | undefined>>,
  contentLength: number | undefined,
  isChunked: boolean,
): string {
  let text = `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? "status code"}\r\n`;
  for (const [name, value] of Object.entries(headers)) {
    if (value === undefined) continue;
    // A line break in a value would begin another header.
    text += `${canonicalName(name)}: ${value.replaceAll(/[\r\n]/g, " ")}\r\n`;
  }

  text += `Date: ${new Date(wallNow()).toUTCString()}\r\n`;
  if (contentLength !== undefined) text += `Content-Length: ${contentLength}\r\n`;
  if (isChunked) text += "Transfer-Encoding: chunked\r\n";
  return `${text}\r\n`;
}

/** Capitalizes each word of a header name, like Go's `CanonicalHeaderKey`. */
function canonicalName(name: string): string {
  return name.toLowerCase().replaceAll(/(?:^|-)[a-z]/g, (wordStart) => wordStart.toUpperCase());
}
