/**
 * Serves a call of the gateway that streams in both directions, such as a watch. The requests are
 * consecutive JSON values in the body, and each response becomes one line.
 *
 * The handler gets the same `MessageStream` as over gRPC, and both directions have backpressure.
 * The handler can pause the reading of requests, and `send` returns false while too many lines wait
 * for the client.
 */
import type { Handler, MessagePieces, MessageStream } from "../../net/grpc/handler.ts";
import { GrpcStatus } from "../../net/grpc/status.ts";
import type { HttpAnswer } from "../../net/http/messages.ts";
import type { CallContext } from "./call-context.ts";
import { CLIENT_CANCELED } from "./gateway-call.ts";
import { JsonError } from "./json/json-reader.ts";
import { isLarge, jsonInPieces, jsonOf } from "./json/message-to-json.ts";
import { DocumentReader, requestMessageOf } from "./request-messages.ts";
import { ResponseLines } from "./response-lines.ts";
import { resultLine, SUCCESS_HEADERS } from "./responses.ts";

type BidirectionalHandler = Extract<Handler, { kind: "bidirectional" }>["handle"];

/** `MessageStream` documents the callbacks, and the public methods other than `respond`. */
export class BidirectionalStream implements MessageStream {
  onMessage: (message: Uint8Array) => void = () => undefined;
  onEnd: () => void = () => undefined;
  onDrain: () => void = () => undefined;
  onClose: () => void = () => undefined;

  readonly #context: CallContext;
  readonly #lines = new ResponseLines();
  /** The HTTP response. It is resolved by the first message, or else by the end of the call. */
  readonly #response = Promise.withResolvers<HttpAnswer>();
  #hasResponded = false;
  #isEnded = false;

  #isInputPaused = false;
  /** Wakes `#readRequests` while that waits for `resume`. */
  #wakeReader: (() => void) | undefined;

  constructor(context: CallContext) {
    this.#context = context;
  }

  /** Starts the handler. Resolves with the HTTP response as soon as its status is known. */
  respond(handle: BidirectionalHandler): Promise<HttpAnswer> {
    const { gateway, request, call, observed } = this.#context;
    observed.begin();
    if (call.hasEnded) throw CLIENT_CANCELED;

    call.onFailure = (error) => this.end(error);
    this.#lines.onDrain = () => this.onDrain();
    this.#lines.onReaderStopped = () => this.end(CLIENT_CANCELED);
    try {
      handle(this, call);
    } catch (error) {
      this.end(error);
      return this.#response.promise;
    }

    void this.#readRequests(new DocumentReader(request, gateway));
    return this.#response.promise;
  }

  send(message: Uint8Array): boolean {
    const { route, call, observed } = this.#context;
    if (call.hasEnded) return false;
    if (isLarge(message.length)) return this.#sendLongLine([message]);

    observed.onSent(message.length);
    const hasSpace = this.#lines.put(resultLine(jsonOf(route.response, message)));
    this.#beginResponse(SUCCESS_HEADERS);
    return hasSpace;
  }

  sendPieces(head: Uint8Array, body: Uint8Array): boolean {
    if (isLarge(body.length)) return this.sendLarge(head, [body]);
    return this.send(Buffer.concat([head, body]));
  }

  sendLarge(head: Uint8Array, pieces: readonly Uint8Array[]): boolean {
    if (this.#context.call.hasEnded) return false;
    // The line is converted later, and the handler may have reused `head` by then.
    return this.#sendLongLine([head.slice(), ...pieces]);
  }

  /** The gateway queues every message, and never asks the handler to repeat a message. */
  mayQueue(): boolean {
    return true;
  }

  sendRepeatable(messages: readonly MessagePieces[]): boolean {
    let hasSpace = true;
    for (const pieces of messages) hasSpace = this.sendLarge(new Uint8Array(0), pieces);
    return hasSpace;
  }

  get isCongested(): boolean {
    return this.#lines.isFull;
  }

  raiseQueueMark(bytes: number): void {
    this.#lines.raiseLimit(bytes);
  }

  end(error?: unknown): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    const { gateway, call, observed } = this.#context;
    const { errors } = gateway;

    // 1. End the call for the reader of requests, for the metrics, and for the handler.
    call.end();
    this.resume();
    observed.end(error === undefined ? GrpcStatus.ok : errors.statusOf(error));
    this.onClose();

    // 2. An error before the first message becomes the HTTP response. Invalid JSON is reported in
    //    the same format as for a unary call.
    if (error !== undefined && !this.#hasResponded) {
      this.#hasResponded = true;
      const isInvalidJson = error instanceof JsonError;
      const response = isInvalidJson ? errors.callResponse(error) : errors.streamResponse(error);
      this.#response.resolve(response);
      return;
    }

    // 3. Otherwise the status is 200, and an error is the last line.
    if (error !== undefined) this.#lines.put(errors.streamLine(error));
    this.#beginResponse({});
    this.#lines.end();
  }

  pause(): void {
    this.#isInputPaused = true;
  }

  resume(): void {
    this.#isInputPaused = false;
    this.#wakeReader?.();
    this.#wakeReader = undefined;
  }

  /** Responds with the status 200 and the queue of lines, unless the response has begun already. */
  #beginResponse(headers: Readonly<Record<string, string>>): void {
    if (this.#hasResponded) return;
    this.#hasResponded = true;
    this.#response.resolve({ status: 200, headers, body: this.#lines });
  }

  /** Queues a message, given as consecutive parts, that is converted only while it is sent. */
  #sendLongLine(parts: readonly Uint8Array[]): boolean {
    const size = parts.reduce((total, part) => total + part.length, 0);
    this.#context.observed.onSent(size);
    const hasSpace = this.#lines.putLong(() => this.#longLinePieces(parts, size), size);
    this.#beginResponse(SUCCESS_HEADERS);
    return hasSpace;
  }

  /** Yields the line of a large message in pieces, one piece in each event loop iteration. */
  async *#longLinePieces(parts: readonly Uint8Array[], size: number): AsyncGenerator<Uint8Array> {
    const { gateway, route } = this.#context;
    yield Buffer.from('{"result":');
    for (const text of jsonInPieces(route.response, { size, parts: () => parts })) {
      yield Buffer.from(text);
      await gateway.clock.yield();
    }
    yield Buffer.from("}\n");
  }

  /** Passes the client's messages to the handler, one at a time, until the body or the call ends. */
  async #readRequests(documents: DocumentReader): Promise<void> {
    const { gateway, route, call, observed } = this.#context;
    let hasReceivedMessage = false;
    try {
      for (;;) {
        const document = await documents.next();
        await this.#whenResumed();
        if (call.hasEnded) return;
        if (document === undefined) break;

        const message = requestMessageOf(route, document, gateway);
        observed.onReceived(message);
        this.onMessage(message);
        hasReceivedMessage = true;
      }
      this.onEnd();
    } catch (error) {
      if (call.hasEnded) return;
      // As in etcd, invalid JSON in a later message only ends the client's input. Unlike etcd, the
      // gateway reports invalid JSON in the first message.
      if (error instanceof JsonError && hasReceivedMessage) this.onEnd();
      else this.end(error);
    }
  }

  async #whenResumed(): Promise<void> {
    while (this.#isInputPaused) {
      const resumed = Promise.withResolvers<void>();
      this.#wakeReader = resumed.resolve;
      await resumed.promise;
    }
  }
}
