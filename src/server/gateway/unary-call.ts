/**
 * Serves a unary call of the gateway: runs its handler, and converts the response to JSON.
 *
 * A small response is converted at once. A large response, such as that of a range, is converted
 * piece by piece as the client reads it, so that it neither blocks the event loop nor fills the
 * memory.
 */
import { CodedError, describeError } from "../../base/errors.ts";
import type { Reservation } from "../../base/platform/byte-budget.ts";
import type { Handler, MessageInParts } from "../../net/grpc/handler.ts";
import { OutgoingParts } from "../../net/grpc/outgoing-parts.ts";
import { GrpcStatus } from "../../net/grpc/status.ts";
import type { BodyPart, HttpAnswer } from "../../net/http/messages.ts";
import type { CallContext } from "./call-context.ts";
import { CLIENT_CANCELED, type GatewayCall } from "./gateway-call.ts";
import { isLarge, jsonInPieces, jsonOf } from "./json/message-to-json.ts";
import { bytesOf, type ResponseMessage } from "./responses.ts";

type UnaryHandler = Extract<Handler, { kind: "unary" }>["handle"];

/**
 * The most retries of one call. Each retry is caused by another change of users or roles, and one
 * command can make several such changes.
 */
const RETRIES_MAX = 100;

/**
 * Runs a handler, and resolves with its response. Rejects with the handler's error, or when the
 * deadline passes or the client disconnects.
 */
export function runUnaryHandler(
  { call, gateway }: CallContext,
  handle: UnaryHandler,
  message: Uint8Array,
): Promise<ResponseMessage> {
  return new Promise((resolve, reject) => {
    call.onResponse = resolve;
    call.onFailure = reject;
    if (call.hasEnded) throw CLIENT_CANCELED;

    const retryLater = (): void => {
      void gateway.clock.yield().then(() => invokeHandler(handle, message, call));
    };
    let retryCount = 0;
    call.maybeRetry = (error) => {
      if (retryCount >= RETRIES_MAX || !isOvertakenByAuthChange(error, call)) return false;
      retryCount++;
      retryLater();
      return true;
    };
    invokeHandler(handle, message, call);
  });
}

/** Calls a handler once, and passes its result or its error to the call. */
function invokeHandler(handle: UnaryHandler, message: Uint8Array, call: GatewayCall): void {
  if (call.hasEnded) return;
  try {
    // A handler that returns undefined responds later, through the call.
    const result = handle(message, call);
    if (result instanceof Promise) {
      result.then(
        (response) => call.answer(response),
        (error: unknown) => call.fail(error),
      );
    } else if (result !== undefined) {
      call.answer(result);
    }
  } catch (error) {
    call.fail(error);
  }
}

/**
 * Whether a call without a token has failed only because users or roles changed while it ran. Its
 * user comes from the client certificate. The call has had no effect, and a retry checks its
 * permissions anew.
 *
 * The gateway retries such a call itself. Patroni would try to log in after this error, and without
 * a password it would never recover.
 */
function isOvertakenByAuthChange(error: unknown, call: GatewayCall): boolean {
  if (!isOldAuthRevision(error)) return false;
  const token = call.metadata("token") ?? call.metadata("authorization");
  return token === undefined;
}

/** Also looks at the causes of the error, because locks and elections wrap it. */
function isOldAuthRevision(error: unknown): boolean {
  if (error instanceof CodedError && error.code === "AUTH_OLD_REVISION") return true;
  return error instanceof Error && isOldAuthRevision(error.cause);
}

/**
 * Returns the HTTP body for a handler's response. The end of the call is reported once the response
 * is converted, or given up.
 */
export function unaryResponseBody(
  context: CallContext,
  response: ResponseMessage,
): HttpAnswer["body"] {
  const { route, observed } = context;
  const message: MessageInParts =
    response instanceof Uint8Array ? { size: response.length, parts: () => [response] } : response;
  if (message.room !== undefined || isLarge(message.size)) return streamedBody(context, message);

  const json = jsonOf(route.response, bytesOf(response));
  observed.onSent(message.size);
  observed.end(GrpcStatus.ok);
  return json;
}

/** Returns a body that converts a message while it is sent, and then releases its reservation. */
function streamedBody(context: CallContext, message: MessageInParts): AsyncIterable<BodyPart> {
  const { gateway, request, call, observed } = context;
  const { limitLog, clock } = gateway;
  const reservation = message.room;
  const parts = new OutgoingParts(message, {
    onStalled: () => {
      limitLog?.report("stalled", request.peer, clock.now(), { method: call.path });
      request.disconnect?.();
    },
    onFailed: (error) => {
      const fields = { method: call.path, error: describeError(error) };
      limitLog?.report("lost", request.peer, clock.now(), fields);
    },
    onEnded: (status, sentBytes) => {
      reservation?.release();
      observed.onSent(sentBytes);
      observed.end(status);
    },
  });

  // The body for a client that has disconnected may never be read, so it cannot release the parts.
  if (request.signal.aborted) parts.return();
  else request.signal.addEventListener("abort", () => parts.return(), { once: true });

  const pieces = pacedJsonPieces(context, parts);
  return bodyParts(pieces, parts, reservation, request.needsWholeMessages === true);
}

/**
 * Converts a message to JSON, one piece at a time. Each piece waits for the client's slot in the
 * fair queue, or for the next event loop iteration if the call has no meter.
 */
async function* pacedJsonPieces(
  { gateway, route, call }: CallContext,
  parts: OutgoingParts,
): AsyncGenerator<Uint8Array> {
  const { meter } = call;
  const texts = jsonInPieces(route.response, parts);

  // oxlint-disable-next-line typescript/require-await -- an error must reject, and not be thrown into the fair queue
  const convertPiece = async (): Promise<Uint8Array | undefined> => {
    const result = texts.next();
    return result.done === true ? undefined : Buffer.from(result.value);
  };
  const nextPiece = (): Promise<Uint8Array | undefined> => {
    if (meter === undefined) return gateway.clock.yield().then(convertPiece);
    return new Promise((resolve) => meter.sendInTurn(() => resolve(convertPiece())));
  };

  for (let piece = await nextPiece(); piece !== undefined; piece = await nextPiece()) yield piece;
}

/**
 * Yields the pieces of a response's JSON, and ends `parts` when it is done.
 *
 * @param prefersOnePart set for a websocket, which sends the size of a message first. The JSON can
 *   be generated only once, so all pieces are buffered, and yielded as one part. If the reservation
 *   cannot grow that far, the pieces are yielded separately after all.
 */
async function* bodyParts(
  pieces: AsyncIterable<Uint8Array>,
  parts: OutgoingParts,
  reservation: Reservation | undefined,
  prefersOnePart: boolean,
): AsyncGenerator<BodyPart> {
  const buffered: Uint8Array[] = [];
  let isBuffering = prefersOnePart;

  // oxlint-disable-next-line typescript/require-await -- a long chunk is asynchronous
  async function* bufferedPieces(): AsyncGenerator<Uint8Array> {
    for (const piece of buffered) {
      reservation?.onProgress(piece.length);
      yield piece;
    }
  }

  try {
    for await (const piece of pieces) {
      if (isBuffering) {
        const fitsInMemory = reservation === undefined || reservation.tryKeep(piece.length);
        if (fitsInMemory) {
          buffered.push(piece);
          continue;
        }
        isBuffering = false;
        yield* bufferedPieces();
      }
      yield piece;
    }
    // The generator function itself is one part, a `LongChunk`.
    if (isBuffering) yield bufferedPieces;
  } finally {
    parts.return();
  }
}
