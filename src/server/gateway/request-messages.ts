/**
 * Reads the messages of a request. Its body is a sequence of JSON values, each of which is called a
 * document. A unary call has one document, and a stream can have any number.
 */
import { EMPTY_BYTES } from "../../base/binary/bytes.ts";
import { BodyFault } from "../../net/http/http1/body.ts";
import type { HttpRequest } from "../../net/http/messages.ts";
import { GrpcError, GrpcStatus } from "../../net/grpc/status.ts";
import type { GatewayContext } from "./call-context.ts";
import { JsonError, type JsonDocument, JsonReader } from "./json/json-reader.ts";
import { messageFromJson } from "./json/json-to-message.ts";
import type { GatewayRoute } from "./routes.ts";

/**
 * The most bytes that are parsed between two checks of the clock. The limit is needed because a
 * websocket delivers a whole message as one piece.
 */
const PARSE_SLICE_BYTES = 65_536;

/** Reads the documents of a body on demand, without blocking the event loop. */
export class DocumentReader {
  readonly #gateway: GatewayContext;
  readonly #parser = new JsonReader();
  readonly #pieces: AsyncIterator<Uint8Array>;

  /** The rest of the last piece, which the parser has not got yet. */
  #unparsed: Uint8Array = EMPTY_BYTES;
  #hasReadDocument = false;

  constructor(body: Pick<HttpRequest, "pieces">, gateway: GatewayContext) {
    this.#gateway = gateway;
    // A client may pause between two documents, but not before the first or within a document.
    const mustClientSend = (): boolean => !this.#hasReadDocument || this.#parser.isInValue;
    this.#pieces = body.pieces(mustClientSend)[Symbol.asyncIterator]();
  }

  /**
   * Returns the next document, or undefined at the end of the body.
   *
   * @throws JsonError for invalid JSON or an invalid HTTP body
   * @throws GrpcError for a document above the size limit
   */
  async next(): Promise<JsonDocument | undefined> {
    const { jsonBytesMax, pace } = this.#gateway;
    for (;;) {
      const document = this.#parser.next();
      if (document !== undefined) {
        this.#hasReadDocument = true;
        return document;
      }
      if (this.#parser.heldBytes > jsonBytesMax) {
        const text = `the request's JSON is larger than ${jsonBytesMax} bytes`;
        throw new GrpcError(GrpcStatus.resourceExhausted, text);
      }

      // The parser needs more text. Read the next piece, unless the last piece has some left.
      if (this.#unparsed.length === 0) {
        const result = await this.#pieces.next().catch((error: unknown) => {
          throw error instanceof BodyFault ? new JsonError(error.message) : error;
        });
        if (result.done === true) return this.#parser.last();
        this.#unparsed = result.value;
      }

      await pace.maybeWait(this.#unparsed.length);
      this.#parser.push(this.#unparsed.subarray(0, PARSE_SLICE_BYTES));
      // Keep no empty view, because that would keep the whole piece in memory.
      const hasRest = this.#unparsed.length > PARSE_SLICE_BYTES;
      this.#unparsed = hasRest ? this.#unparsed.subarray(PARSE_SLICE_BYTES) : EMPTY_BYTES;
    }
  }
}

/**
 * Converts a document to the encoded request message of a route.
 *
 * @throws JsonError if the document does not match the message type
 * @throws GrpcError with gRPC's text if the message is above the size limit
 */
export function requestMessageOf(
  route: GatewayRoute,
  document: JsonDocument,
  { messageBytesMax }: GatewayContext,
): Uint8Array {
  const message = messageFromJson(route.request, document);
  if (message.length > messageBytesMax) {
    const text = `grpc: received message larger than max (${message.length} vs. ${messageBytesMax})`;
    throw new GrpcError(GrpcStatus.resourceExhausted, text);
  }
  return message;
}
