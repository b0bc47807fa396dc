/**
 * The body of an HTTP/1.1 request, on its way from the socket to the handler.
 *
 * The connection pushes input into `receive`, and the handler pulls the content out of `read`. The
 * content waits here in between, and the connection pauses its socket when too much is waiting.
 *
 * A handler need not read the whole body. But the next request begins only after it, so the rest is
 * skipped after the response. If the rest is large, the connection is closed instead.
 */
import type { Duplex } from "node:stream";
import type { Clock } from "../../base/platform/clock.ts";
import { BodyStalled, BodyTooLarge } from "./body-errors.ts";
import { type BodyFault, BodyReader } from "./http1/body.ts";
import { type RequestHead, tokensOf } from "./http1/head.ts";
import type { SocketEvents } from "./socket-events.ts";

/** Up to this size, an unread body is skipped so that the connection can be reused, as in Go. */
const SKIPPED_BYTES_MAX = 262_144;

const CONTINUE_RESPONSE = "HTTP/1.1 100 Continue\r\n\r\n";

/** The parts of a connection that a body uses. */
export interface BodyConnection {
  readonly socket: Duplex;
  /** Called when `unreadBytes` may have decreased, so that a paused socket can resume. */
  onBodyRead(): void;
}

export class RequestBody {
  readonly #connection: BodyConnection;
  readonly #clock: Clock;
  readonly #events: SocketEvents;
  readonly #reader: BodyReader;

  /** The content that has arrived, and that the handler has not read yet. */
  #unreadPieces: Uint8Array[] = [];
  #unreadBytes = 0;

  /** Whether further content is skipped, because nobody will read it. */
  #isSkipping = false;
  #skippedBytes = 0;

  /** Whether the client waits for "100 Continue", which is sent when the handler begins to read. */
  #awaitsContinue: boolean;

  /** Since when more of the body has been awaited. Infinity while nobody waits for it. */
  #waitingSince = Infinity;
  /** Returns whether the client must send more soon, so that its silence counts as a stall. */
  #mustSend: () => boolean = () => true;
  /** Why the body cannot be read to its end: a `BodyFault` or a `BodyStalled`. */
  #error: Error | undefined;

  constructor(connection: BodyConnection, head: RequestHead, clock: Clock, events: SocketEvents) {
    this.#connection = connection;
    this.#clock = clock;
    this.#events = events;
    this.#reader = new BodyReader(head.body, (content) => this.#onContent(content));
    this.#awaitsContinue = head.minor > 0 && !this.#reader.isEnded && expectsContinue(head);
  }

  /** The size of the content that has arrived, and that the handler has not read yet. */
  get unreadBytes(): number {
    return this.#unreadBytes;
  }

  /**
   * Whether `skipRest` can succeed, as far as that is known now. A client that still waits for "100
   * Continue" may or may not send its body, so the start of its next request is uncertain.
   */
  get isSkippable(): boolean {
    const restBytes = this.#reader.leftBytes + this.#unreadBytes;
    return this.#error === undefined && !this.#awaitsContinue && restBytes <= SKIPPED_BYTES_MAX;
  }

  /**
   * Processes input, and returns how many of its bytes belong to the body. After an error all bytes
   * do, so that none of them is mistaken for the next request.
   */
  receive(bytes: Uint8Array): number {
    if (this.#error !== undefined) return bytes.length;
    if (this.#reader.isEnded) return 0;

    let usedBytes = bytes.length;
    try {
      usedBytes = this.#reader.push(bytes);
    } catch (error) {
      this.#error = error as BodyFault;
    }
    this.#events.wake();
    return usedBytes;
  }

  #onContent(content: Uint8Array): void {
    if (this.#isSkipping) {
      this.#skippedBytes += content.length;
    } else {
      this.#unreadPieces.push(content);
      this.#unreadBytes += content.length;
    }
  }

  /** Fails the body with `BodyStalled` if the client has left a reader waiting for `stallMs`. */
  checkStall(now: number, stallMs: number): void {
    if (now - this.#waitingSince >= stallMs && this.#mustSend()) {
      this.#error ??= new BodyStalled(stallMs);
      this.#events.wake();
    }
  }

  /** Yields the content as it arrives. This implements `HttpRequest.pieces`. */
  async *read(mustSend: () => boolean): AsyncGenerator<Uint8Array> {
    this.#mustSend = mustSend;
    if (this.#awaitsContinue) {
      this.#awaitsContinue = false;
      this.#connection.socket.write(CONTINUE_RESPONSE, "latin1");
    }

    try {
      for (;;) {
        const piece = this.#unreadPieces.shift();
        if (piece !== undefined) {
          this.#waitingSince = Infinity;
          this.#unreadBytes -= piece.length;
          this.#connection.onBodyRead();
          yield piece;
          continue;
        }

        if (this.#error !== undefined) throw this.#error;
        if (this.#reader.isEnded) return;
        if (this.#events.isDisconnected) throw new Error("the client has disconnected");

        if (this.#waitingSince === Infinity) this.#waitingSince = this.#clock.now();
        await this.#events.next();
      }
    } finally {
      this.#waitingSince = Infinity;
    }
  }

  /** Resolves with the whole content. Rejects with `BodyTooLarge` if it exceeds `bytesMax`. */
  async readAll(bytesMax: number): Promise<Uint8Array> {
    const pieces: Uint8Array[] = [];
    let size = 0;
    for await (const piece of this.read(() => true)) {
      size += piece.length;
      if (size > bytesMax) throw new BodyTooLarge(bytesMax);
      pieces.push(piece);
    }
    return Buffer.concat(pieces);
  }

  /** Discards the content that has arrived and was not read. */
  discardUnread(): void {
    this.#unreadPieces = [];
    this.#unreadBytes = 0;
  }

  /** Discards all content that arrives from now on. */
  beginSkipping(): void {
    this.#isSkipping = true;
  }

  /**
   * Skips the rest of the body. Resolves with true at its end, and with false if it is too large,
   * invalid or stalled, or if the client has disconnected.
   */
  async skipRest(): Promise<boolean> {
    this.beginSkipping();
    this.#connection.onBodyRead();
    this.#waitingSince = this.#clock.now();

    while (!this.#reader.isEnded) {
      if (this.#error !== undefined || this.#events.isDisconnected) return false;
      if (this.#skippedBytes > SKIPPED_BYTES_MAX) return false;
      await this.#events.next();
    }
    this.#waitingSince = Infinity;
    return true;
  }
}

/** Returns whether a request has the header `Expect: 100-continue`. */
export function expectsContinue(head: RequestHead): boolean {
  return tokensOf(head.fields.get("expect")).has("100-continue");
}
