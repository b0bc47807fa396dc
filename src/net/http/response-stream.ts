/**
 * The body of an answer without an end: small parts that are sent immediately, as long as the connection lasts.
 *
 * Parts are passed to the socket without copying, between the two lines of their chunk. All writes of one turn of the
 * event loop are sent together.
 */
import type { Duplex } from "node:stream";
import { nextTick } from "../../base/platform/node/real-time.js";

export interface ResponseStreamListener {
  /** Called when there is space again after `write` has returned false. */
  readonly onDrain: () => void;
  /** Called once when the connection has ended, with its error, if any. */
  readonly onClose: (error: Error | undefined) => void;
}

const CRLF = Buffer.from("\r\n");

export class ResponseStream {
  readonly #socket: Duplex;
  readonly #isChunked: boolean;
  #isCorked = false;

  constructor(socket: Duplex, isChunked: boolean) {
    this.#socket = socket;
    this.#isChunked = isChunked;
  }

  listen({ onDrain, onClose }: ResponseStreamListener): void {
    this.#socket.on("drain", onDrain);
    this.#socket.once("close", () => onClose(this.#socket.errored ?? undefined));
  }

  /**
   * Writes a non-empty part. Its bytes must not change until `onSent` is called.
   *
   * @returns false when the socket's buffer is full; `onDrain` is called later
   */
  write(piece: Uint8Array, onSent: () => void): boolean {
    this.#cork();
    if (!this.#isChunked) return this.#socket.write(piece, onSent);
    this.#socket.write(`${piece.length.toString(16)}\r\n`, "latin1");
    this.#socket.write(piece);
    return this.#socket.write(CRLF, onSent);
  }

  #cork(): void {
    if (this.#isCorked) return;
    this.#isCorked = true;
    this.#socket.cork();
    nextTick(() => {
      this.#isCorked = false;
      this.#socket.uncork();
    });
  }

  /** Closes the connection immediately; buffered data is lost. */
  destroy(): void {
    this.#socket.destroy();
  }
}
