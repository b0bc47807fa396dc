/**
 * The body of an HTTP/1.1 response that has no end, such as a stream of raft messages to a peer.
 * The handler writes pieces for as long as the connection lasts, and each piece is sent at once, as
 * one chunk.
 *
 * A chunk consists of a size line, the piece and a line break. A small piece is copied between
 * these two, because one write costs less than three. A large piece is written without a copy.
 */
import type { Duplex } from "node:stream";

export interface ResponseStreamListener {
  /** Called when the socket has space again, after `write` has returned false. */
  readonly onDrain: () => void;
  /** Called once when the connection has ended, with its error, if any. */
  readonly onClose: (error: Error | undefined) => void;
}

const CRLF = Buffer.from("\r\n");

/** The largest piece that is copied. Its chunk is small enough for Node's pool of buffers. */
const COPIED_BYTES_MAX = Buffer.poolSize / 2 - 16;

export class ResponseStream {
  readonly #socket: Duplex;
  /** False for an HTTP/1.0 client, which gets the pieces without any framing. */
  readonly #isChunked: boolean;

  constructor(socket: Duplex, isChunked: boolean) {
    this.#socket = socket;
    this.#isChunked = isChunked;
  }

  listen({ onDrain, onClose }: ResponseStreamListener): void {
    this.#socket.on("drain", onDrain);
    this.#socket.once("close", () => onClose(this.#socket.errored ?? undefined));
  }

  /**
   * Writes a piece, which must not be empty. Its bytes must not change until `onSent` is called.
   *
   * @returns false if the socket's buffer is now full. `onDrain` is then called later.
   */
  write(piece: Uint8Array, onSent: () => void): boolean {
    const socket = this.#socket;
    if (!this.#isChunked) return socket.write(piece, onSent);

    const sizeLine = `${piece.length.toString(16)}\r\n`;
    if (piece.length <= COPIED_BYTES_MAX) return socket.write(joinChunk(sizeLine, piece), onSent);

    socket.cork();
    socket.write(sizeLine, "latin1");
    socket.write(piece);
    const hasSpace = socket.write(CRLF, onSent);
    socket.uncork();
    return hasSpace;
  }

  /** Closes the connection at once. Data that is still buffered is lost. */
  destroy(): void {
    this.#socket.destroy();
  }
}

/** Copies a size line, a piece and a line break into one buffer. */
function joinChunk(sizeLine: string, piece: Uint8Array): Buffer {
  const chunk = Buffer.allocUnsafe(sizeLine.length + piece.length + CRLF.length);
  for (let at = 0; at < sizeLine.length; at++) chunk[at] = sizeLine.charCodeAt(at);
  chunk.set(piece, sizeLine.length);
  chunk.set(CRLF, sizeLine.length + piece.length);
  return chunk;
}
