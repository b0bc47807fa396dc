/**
 * An HTTP/2 request that is not gRPC. It is served by the same handlers as an HTTP/1.1 request.
 * With TLS, most clients choose HTTP/2, so `curl https://.../health` arrives here, as in etcd.
 *
 * A handler reads the request's body as a whole (`body()`), or as a stream (`pieces()`).
 *
 * Invariants:
 *
 * - A whole body is collected only up to its limit. Above it, `body()` rejects, as over HTTP/1.1.
 * - The client of a streamed body can be at most one window ahead of the handler.
 * - The next part of a streamed response is requested only when the stream's queue has space.
 */
import { concatBytes } from "../../../base/binary/bytes.ts";
import { mebibytes } from "../../../base/units.ts";
import { BodyTooLarge } from "../../http/body-errors.ts";
import {
  type BodyPart,
  type HttpAnswer,
  type HttpTransport,
  withoutChunks,
} from "../../http/messages.ts";
import { type FieldBlock, type OutgoingField, OutgoingFields } from "../../http2/fields.ts";
import { ErrorCode } from "../../http2/frames.ts";
import type { CallStream, HttpCallConnection } from "./call-connection.ts";

/** Returns the response to a request, and never rejects. `target` is the path with the query. */
export type HttpCallHandler = (target: string, request: HttpTransport) => Promise<HttpAnswer>;

const NO_BYTES = new Uint8Array(0);
const NO_FIELDS = OutgoingFields.of();

/** The window for a large body that the handler is reading. etcd uses the same size over TLS. */
const WIDE_WINDOW_BYTES = mebibytes(1);

/** Handlers may set these headers, but they apply only to HTTP/1.1, and so are left out. */
const HTTP1_HEADERS: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "transfer-encoding",
  "trailer",
]);

export class HttpCall {
  readonly stream: CallStream;
  readonly #connection: HttpCallConnection<HttpCall>;
  readonly #bodyBytesMax: number;
  readonly #disconnectController = new AbortController();

  /** The received pieces of the request's body that the handler has not taken yet. */
  #bodyPieces: Uint8Array[] = [];
  #receivedBytes = 0;
  /** How many of the received bytes the handler has consumed through `pieces()`. */
  #consumedBytes = 0;
  /**
   * Is set while the handler reads the body as a stream. It returns whether the client has to send
   * more now, so that its silence counts as a stall.
   */
  #mustClientSend: (() => boolean) | undefined;
  #hasInputEnded = false;
  /** Whether the handler is done, so that the rest of the body is received but not kept. */
  #isDiscardingBody = false;

  #isQueueFull = false;
  #hasResponded = false;
  #awaitingClientSince: number;
  /** The callers of `#until`. They wait for input, for its end, or for space in the queue. */
  #waiters: (() => void)[] = [];

  constructor(connection: HttpCallConnection<HttpCall>, stream: CallStream, bodyBytesMax: number) {
    this.#connection = connection;
    this.stream = stream;
    this.#bodyBytesMax = bodyBytesMax;
    this.#awaitingClientSince = connection.now;
  }

  get isRunning(): boolean {
    return !this.#hasResponded && !this.stream.closed;
  }

  /**
   * Since when the server has been waiting for the client to send its request or to read the
   * response. It is `Infinity` while the client owes neither.
   */
  get awaitingClientSince(): number {
    return this.#mustClientSend?.() === false ? Infinity : this.#awaitingClientSince;
  }

  /**
   * Runs the handler, and sends its response.
   *
   * @param ended whether the headers have ended the client's side, so that there is no body
   */
  async run(fields: FieldBlock, ended: boolean, handle: HttpCallHandler): Promise<void> {
    if (ended) this.endInput();
    const method = fields.get(":method") ?? "GET";
    const response = await handle(fields.get(":path") ?? "/", {
      method,
      peer: this.#connection.peer,
      security: this.#connection.security,
      signal: this.#disconnectController.signal,
      header: (name) => fields.get(name === "host" ? ":authority" : name) ?? fields.get(name),
      body: () => this.#readWholeBody(),
      pieces: (mustClientSend) => this.#readBodyPieces(mustClientSend),
      disconnect: () => this.cancel(),
    });

    const { body } = response;
    if (typeof body !== "string" && !(body instanceof Uint8Array)) {
      await this.#sendStreamed(response, body, method);
      return;
    }

    // Some clients, such as curl, read the response only after they have sent the whole body. So
    // the rest of the body is received first, unless it exceeds the limit.
    this.#mustClientSend = undefined;
    this.#isDiscardingBody = true;
    this.#bodyPieces = [];
    this.#refillWindow();
    await this.#until(() => this.#isBodyOver);
    if (this.isRunning) this.#sendWhole(response, body, method);
  }

  // ---- Events of the connection.

  /** Processes the content of a DATA frame, which is `[start, end)` of `bytes`. */
  receive(bytes: Uint8Array, start: number, end: number, ended: boolean): void {
    this.#awaitingClientSince = this.#connection.now;
    this.#receivedBytes += end - start;

    // A streamed body has no size limit.
    const isStreamed = this.#mustClientSend !== undefined;
    const fits = isStreamed || this.#receivedBytes <= this.#bodyBytesMax;
    const isWanted = !this.#hasResponded && !this.#isDiscardingBody;
    if (fits && isWanted && end > start) this.#bodyPieces.push(bytes.slice(start, end));

    if (ended) {
      this.endInput();
    } else if (!isStreamed && fits) {
      this.#refillWindow();
    } else {
      this.#wakeWaiters();
    }
  }

  /** Called when the client has finished sending. */
  endInput(): void {
    this.#hasInputEnded = true;
    this.#awaitingClientSince = Infinity;
    this.#wakeWaiters();
  }

  /** Called when the stream was reset or the connection was lost. */
  abort(): void {
    this.#disconnectController.abort(new Error("the client has disconnected"));
    this.#wakeWaiters();
  }

  /** Called when the stream's queue has space again. */
  onDrain(): void {
    this.#isQueueFull = false;
    this.#wakeWaiters();
  }

  /** Resets the stream, because its client has stalled or its handler has called `disconnect`. */
  cancel(): void {
    this.#connection.reset(this.stream, ErrorCode.cancel);
    this.abort();
  }

  // ---- The request's body.

  /** Whether waiting for a whole body is over: it is complete or too large, or the client left. */
  get #isBodyOver(): boolean {
    return this.#hasInputEnded || this.#receivedBytes > this.#bodyBytesMax || this.stream.closed;
  }

  async #readWholeBody(): Promise<Uint8Array> {
    await this.#until(() => this.#isBodyOver);
    if (this.#receivedBytes > this.#bodyBytesMax) throw new BodyTooLarge(this.#bodyBytesMax);
    if (!this.#hasInputEnded) throw new Error("the client has disconnected");
    return concatBytes(this.#bodyPieces);
  }

  async *#readBodyPieces(mustClientSend: () => boolean): AsyncGenerator<Uint8Array> {
    this.#mustClientSend = mustClientSend;
    for (;;) {
      await this.#until(
        () => this.#bodyPieces.length > 0 || this.#hasInputEnded || this.stream.closed,
      );
      const piece = this.#bodyPieces.shift();
      if (piece === undefined) {
        if (this.#hasInputEnded) return;
        throw new Error("the client has disconnected");
      }

      yield piece;
      this.#consumedBytes += piece.length;
      this.#refillWindow();
    }
  }

  /**
   * Refills the client's window when half of it is used. The window grows to `WIDE_WINDOW_BYTES`
   * only after a whole ordinary window has been consumed, because the handler may be waiting for
   * memory until then. It returns to its ordinary size once the response has sent content.
   */
  #refillWindow(): void {
    const { streamWindowBytes } = this.#connection;
    const isStreamed = this.#mustClientSend !== undefined;
    const consumedBytes = isStreamed ? this.#consumedBytes : this.#receivedBytes;
    const unconsumedBytes = this.#receivedBytes - consumedBytes;

    const isWide = consumedBytes >= streamWindowBytes && !this.stream.hasAnswered;
    const fullWindowBytes = isWide ? WIDE_WINDOW_BYTES : streamWindowBytes;
    const addedBytes = fullWindowBytes - this.stream.receiveWindow - unconsumedBytes;
    if (addedBytes * 2 >= fullWindowBytes) this.#connection.growWindow(this.stream, addedBytes);
  }

  // ---- The response.

  #sendWhole(response: HttpAnswer, body: string | Uint8Array, method: string): void {
    const bytes = typeof body === "string" ? Buffer.from(body) : body;
    const headers = responseHeaders(response, { "content-length": String(bytes.length) });
    if (bytes.length === 0 || method === "HEAD") {
      this.#connection.finish(this.stream, headers);
    } else {
      this.#connection.sendHeaders(this.stream, headers);
      this.#connection.send(this.stream, NO_BYTES, bytes);
      this.#connection.finish(this.stream, NO_FIELDS);
    }
    this.#markResponded();
  }

  async #sendStreamed(
    response: HttpAnswer,
    body: AsyncIterable<BodyPart>,
    method: string,
  ): Promise<void> {
    if (!this.isRunning) return;
    this.#connection.sendHeaders(this.stream, responseHeaders(response));
    this.#connection.flushSoon();

    try {
      for await (const piece of withoutChunks(body)) {
        if (this.stream.closed || method === "HEAD") break;
        const hasSpace = this.#connection.send(this.stream, NO_BYTES, piece);
        this.#isQueueFull = !hasSpace;
        this.#connection.flushSoon();
        await this.#until(() => !this.#isQueueFull || this.stream.closed);
      }
    } catch {
      // The body has failed after the headers were sent. Only a reset can now keep the incomplete
      // response from looking complete.
      if (!this.stream.closed) this.#connection.reset(this.stream, ErrorCode.internalError);
      return;
    }

    if (this.stream.closed) return;
    this.#connection.finish(this.stream, NO_FIELDS);
    this.#markResponded();
  }

  #markResponded(): void {
    this.#hasResponded = true;
    this.#mustClientSend = undefined;
    this.#awaitingClientSince = this.#connection.now;
    this.#bodyPieces = [];
    this.#connection.resetIfStillSending(this);
    this.#connection.flushSoon();
  }

  /** Resolves when `condition` holds. The condition is checked again at each `#wakeWaiters`. */
  async #until(condition: () => boolean): Promise<void> {
    while (!condition()) await new Promise<void>((resolve) => this.#waiters.push(resolve));
  }

  #wakeWaiters(): void {
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const resolve of waiters) resolve();
  }
}

/** Converts the status and the headers of a handler's response to HTTP/2's fields. */
function responseHeaders(
  { status, headers = {} }: HttpAnswer,
  extraHeaders: Readonly<Record<string, string>> = {},
): OutgoingFields {
  const fields: OutgoingField[] = [{ name: ":status", value: String(status) }];
  for (const [givenName, value] of Object.entries({ ...headers, ...extraHeaders })) {
    const name = givenName.toLowerCase();
    if (!HTTP1_HEADERS.has(name)) fields.push({ name, value });
  }
  return OutgoingFields.of(...fields);
}
