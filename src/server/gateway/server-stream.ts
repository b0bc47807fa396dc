/**
 * Serves a call of the gateway that has one request and a stream of responses, such as a snapshot.
 * Each response becomes one line. The handler is asked for its next message only when the
 * connection asks for the next line, so a slow client needs no queue.
 */
import type { Handler } from "../../net/grpc/handler.ts";
import { GrpcStatus } from "../../net/grpc/status.ts";
import type { HttpAnswer } from "../../net/http/messages.ts";
import type { CallContext } from "./call-context.ts";
import { CLIENT_CANCELED, type GatewayCall } from "./gateway-call.ts";
import { jsonInSlices } from "./json/message-to-json.ts";
import { bytesOf, type ResponseMessage, resultLine, SUCCESS_HEADERS } from "./responses.ts";

type StreamingHandler = Extract<Handler, { kind: "serverStreaming" }>["handle"];

/** Starts a handler, and waits for its first message or its error, which decides the HTTP status. */
export async function respondWithStream(
  context: CallContext,
  handle: StreamingHandler,
  requestMessage: Uint8Array,
): Promise<HttpAnswer> {
  const { gateway, call, observed } = context;
  if (call.hasEnded) throw CLIENT_CANCELED;
  const messages = new HandlerMessages(call, handle, requestMessage);

  let firstResult: IteratorResult<ResponseMessage>;
  try {
    firstResult = await messages.next();
  } catch (error) {
    messages.close();
    observed.end(gateway.errors.statusOf(error));
    return gateway.errors.streamResponse(error);
  }

  const headers = firstResult.done === true ? {} : SUCCESS_HEADERS;
  return { status: 200, headers, body: responseLines(context, firstResult, messages) };
}

/** Yields a line for each message, and a last line with the error if the handler fails. */
async function* responseLines(
  { gateway, route, observed }: CallContext,
  firstResult: IteratorResult<ResponseMessage>,
  messages: HandlerMessages,
): AsyncGenerator<Uint8Array> {
  try {
    for (let result = firstResult; result.done !== true; result = await messages.next()) {
      const message = bytesOf(result.value);
      observed.onSent(message.length);
      const json = await jsonInSlices(route.response, message, gateway.clock);
      yield Buffer.from(resultLine(json));
    }
    observed.end(GrpcStatus.ok);
  } catch (error) {
    observed.end(gateway.errors.statusOf(error));
    if (error !== CLIENT_CANCELED) yield Buffer.from(gateway.errors.streamLine(error));
  } finally {
    // The call is still unreported here only if the connection has stopped reading the lines.
    observed.end(GrpcStatus.cancelled);
    messages.close();
  }
}

/** The messages of a running handler. The wait for a message ends early if the call fails. */
class HandlerMessages {
  readonly #call: GatewayCall;
  readonly #iterator: AsyncIterator<ResponseMessage>;
  /** Rejects when the deadline passes or the client disconnects. */
  readonly #callFailed: Promise<never>;

  constructor(call: GatewayCall, handle: StreamingHandler, requestMessage: Uint8Array) {
    const { promise, reject } = Promise.withResolvers<never>();
    call.onFailure = reject;
    // The call may fail while nobody waits for a message. The next wait then reports the error.
    promise.catch(() => undefined);

    this.#call = call;
    this.#callFailed = promise;
    this.#iterator = handle(requestMessage, call)[Symbol.asyncIterator]();
  }

  next(): Promise<IteratorResult<ResponseMessage>> {
    return Promise.race([this.#iterator.next(), this.#callFailed]);
  }

  /** Ends the call, and stops the handler. */
  close(): void {
    this.#call.end();
    // The handler may still be working on a message. Nobody needs that message, or its error.
    void this.#iterator.return?.().catch(() => undefined);
  }
}
