/**
 * A response that is too large for the gRPC client to hold in memory (see `Oversize` in
 * `unary-call.ts`). The caller reads it in chunks while it arrives.
 *
 * Invariants:
 *
 * - The server can be at most one HTTP/2 flow-control window ahead of the reader.
 * - The chunks end without an error only if the message is complete and the call has succeeded.
 */
import { Readable } from "node:stream";
import { keepMessage } from "./received-message.ts";
import { canceledOnClientError, noMessageError, tooManyResponsesError } from "./response-status.ts";

/** What the response needs of its call. */
export interface ResponseSource {
  /** Lets the server send more. See `Connection.refillWindow`. */
  refillWindow(unreadBytes: number): void;
  /** Ends the call with an error, unless it has already ended. */
  abort(error: Error): void;
}

export class OversizedResponse {
  /** The bytes of the message. Destroying this stream cancels the call. */
  readonly chunks: Readable;
  readonly #source: ResponseSource;
  #missingBytes: number;

  constructor(size: number, source: ResponseSource) {
    this.#missingBytes = size;
    this.#source = source;
    this.chunks = new Readable({
      // A `Readable` asks for more only when its reader has taken nearly all that it had.
      read: () => source.refillWindow(0),
      destroy: (error, done) => {
        source.abort(canceledOnClientError());
        done(error);
      },
    });
    // The `error` event can be ignored, because a loop over the chunks throws the same error, even
    // if that loop begins after the failure.
    this.chunks.on("error", () => undefined);
  }

  /** Adds the next bytes of the message. */
  push(bytes: Uint8Array): void {
    this.#missingBytes -= bytes.length;
    if (this.#missingBytes < 0) {
      this.#source.abort(tooManyResponsesError());
    } else {
      this.chunks.push(keepMessage(bytes));
    }
  }

  /** Called when the server has reported success. */
  end(): void {
    if (this.#missingBytes > 0) {
      this.fail(noMessageError());
    } else {
      this.chunks.push(null);
    }
  }

  /** Makes the reader of the chunks throw an error. */
  fail(error: Error): void {
    this.chunks.destroy(error);
  }
}
