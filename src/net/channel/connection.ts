/**
 * One connection to a server: connects the socket with the state machine in
 * `net/http2/client-connection.ts`, and streams with their calls.
 *
 * Invariants:
 *
 * - All output of a turn of the event loop is one write, unless the server does not read it.
 * - The socket keeps the process alive only while a call is running.
 * - `onClosed` is called once, after all streams have ended.
 */
import type { Socket } from "node:net";
import { plainBytes } from "../../base/binary/bytes.ts";
import { BufferPool } from "../grpc/buffer-pool.ts";
import type { FieldBlock, OutgoingFields } from "../http2/fields.ts";
import { Http2ClientConnection } from "../http2/client-connection.ts";
import type { EarlyEnd, Goaway, Http2ClientListener } from "../http2/client-listener.ts";
import { ErrorCode } from "../http2/frames.ts";
import { HTTP2_CLIENT_LIMITS } from "../http2/limits.ts";
import type { Http2Stream } from "../http2/stream.ts";
import { SERVER_CLOSED } from "./handshake-error.ts";
import { afterTurn, monotonicNow, startTimer, stopTimer, withNextTick } from "./real-time.ts";

/** A call, as the receiver of its stream's answer. */
export interface StreamUser {
  onAnswer(fields: FieldBlock, ended: boolean): void;
  onData(bytes: Uint8Array, start: number, end: number, ended: boolean): void;
  onTrailers(fields: FieldBlock): void;
  /** @param cause the error that ended the connection, if one did */
  onEarlyEnd(end: EarlyEnd, cause: Error | undefined): void;
  onDrain(): void;
}

export interface KeepAlive {
  /** A ping is sent after this time without data from the server, while calls are running. */
  readonly intervalMs: number;
  /** The connection is closed when there is no answer to a ping for this time. */
  readonly timeoutMs: number;
}

export interface ConnectionEvents {
  /** The server's SETTINGS were received, or a stream has ended: calls can be started. */
  onRoom(connection: Connection): void;
  onGoaway(connection: Connection, farewell: Goaway): void;
  onClosed(connection: Connection, cause: Error): void;
}

const PING = new Uint8Array(8);

/** For the output of all connections. */
const buffers = new BufferPool(HTTP2_CLIENT_LIMITS.outputMarkBytes);

export class Connection implements Http2ClientListener<StreamUser> {
  readonly #socket: Socket;
  readonly #events: ConnectionEvents;
  readonly #keepAlive: KeepAlive;
  readonly #http2: Http2ClientConnection<StreamUser>;
  readonly #flush = (): void => this.#flushNow();
  #flushScheduled = false;
  /** Whether the socket has not accepted the last output yet. */
  #writing = false;
  #hasCalls = false;
  #receivedAt = monotonicNow();
  #pingTimer: NodeJS.Timeout | undefined;
  #farewell: Goaway | undefined;
  #cause: Error | undefined;
  #closed = false;

  /** @param socket connected, and nothing was read from it */
  constructor(socket: Socket, keepAlive: KeepAlive, events: ConnectionEvents) {
    this.#socket = socket;
    this.#keepAlive = keepAlive;
    this.#events = events;
    this.#http2 = new Http2ClientConnection(HTTP2_CLIENT_LIMITS, this, (bytesMin) =>
      buffers.take(bytesMin),
    );
    withNextTick(() => {
      socket.on("data", (bytes: Uint8Array) => this.#receive(plainBytes(bytes)));
      socket.on("error", (error) => {
        this.#cause ??= error;
      });
      socket.on("end", () => this.#socket.destroy());
      socket.on("close", () => this.close(new Error(SERVER_CLOSED)));
      this.#flushNow();
      socket.resume(); // a proxy's answer was read before
      socket.unref();
    });
  }

  get isEstablished(): boolean {
    return this.#http2.isEstablished;
  }
  /** Whether the server accepts another call now. */
  get canOpen(): boolean {
    return !this.#closed && this.#http2.canOpen;
  }
  /** Whether the server accepts other calls, now or when some have ended. */
  get isServing(): boolean {
    return !this.#closed && this.#http2.isOpenForStreams;
  }
  get hasCalls(): boolean {
    return this.#hasCalls;
  }
  get receivedBytes(): number {
    return this.#socket.bytesRead;
  }

  // ---- Calls.

  /** Starts a call with a single message. Only while `canOpen`. */
  request(
    call: StreamUser,
    head: OutgoingFields,
    prefix: Uint8Array,
    message: Uint8Array,
  ): Http2Stream<StreamUser> {
    this.#noteCall();
    return this.#http2.request(call, head, prefix, message);
  }

  /** Starts a call whose messages follow. Only while `canOpen`. */
  open(call: StreamUser, head: OutgoingFields): Http2Stream<StreamUser> {
    this.#noteCall();
    return this.#http2.open(call, head);
  }

  /** False if the queue is full: wait for `onDrain`. */
  send(stream: Http2Stream<StreamUser>, prefix: Uint8Array, message: Uint8Array): boolean {
    this.flushSoon();
    return this.#http2.send(stream, prefix, message);
  }

  end(stream: Http2Stream<StreamUser>): void {
    this.#http2.end(stream);
    this.flushSoon();
  }

  cancel(stream: Http2Stream<StreamUser>): void {
    this.#http2.reset(stream, ErrorCode.cancel);
    this.flushSoon();
    this.#noteEnd();
  }

  /** Lets the server send more. @param unreadBytes what the call's user has not read yet */
  refill(stream: Http2Stream<StreamUser>, unreadBytes: number): void {
    this.#http2.refill(stream, unreadBytes);
    if (this.#http2.outputBytes > 0) this.flushSoon();
  }

  #noteCall(): void {
    this.flushSoon();
    if (this.#hasCalls) return;
    this.#hasCalls = true;
    this.#socket.ref();
    this.#receivedAt = monotonicNow();
    this.#watchSilence();
  }

  /** After a stream may have ended. */
  #noteEnd(): void {
    if (this.#http2.streamCount > 0 || !this.#hasCalls) return;
    this.#hasCalls = false;
    this.#socket.unref();
    stopTimer(this.#pingTimer);
    this.#pingTimer = undefined;
  }

  // ---- Input.

  #receive(bytes: Uint8Array): void {
    this.#receivedAt = monotonicNow();
    this.#http2.receive(bytes);
    const { fault } = this.#http2;
    if (fault !== undefined && !this.#closed) return this.close(new Error(fault.text));
    if (this.#http2.outputBytes > 0 || this.#http2.hasQueue) this.flushSoon();
    this.#noteEnd();
    if (this.#http2.canOpen) this.#events.onRoom(this);
    else if (this.#farewell !== undefined && this.#http2.streamCount === 0) {
      this.close(farewellError(this.#farewell));
    }
  }

  onSettings(): void {
    // `onRoom` follows after the input.
  }
  onResponseHeaders(stream: Http2Stream<StreamUser>, fields: FieldBlock, ended: boolean): void {
    stream.user!.onAnswer(fields, ended);
    if (ended) this.#http2.conclude(stream);
  }
  onData(
    stream: Http2Stream<StreamUser>,
    bytes: Uint8Array,
    start: number,
    end: number,
    ended: boolean,
  ): void {
    stream.user!.onData(bytes, start, end, ended);
    if (ended) this.#http2.conclude(stream);
  }
  onTrailers(stream: Http2Stream<StreamUser>, fields: FieldBlock): void {
    stream.user!.onTrailers(fields);
    this.#http2.conclude(stream);
  }
  onEarlyEnd(stream: Http2Stream<StreamUser>, end: EarlyEnd): void {
    stream.user!.onEarlyEnd(end, this.#cause);
  }
  onDrain(stream: Http2Stream<StreamUser>): void {
    stream.user!.onDrain();
  }
  onPong(): void {
    // Any input shows that the server is alive.
  }
  onGoaway(farewell: Goaway): void {
    this.#farewell = farewell;
    this.#cause ??= farewellError(farewell);
    this.#events.onGoaway(this, farewell);
  }

  // ---- Keepalive.

  /** Sends a ping after each interval without input, and closes the connection when none follows. */
  #watchSilence(): void {
    const { intervalMs, timeoutMs } = this.#keepAlive;
    if (intervalMs === Number.POSITIVE_INFINITY) return;
    const look = (): void => {
      const asked = monotonicNow();
      const silence = asked - this.#receivedAt;
      if (silence < intervalMs) return this.#lookLater(intervalMs - silence, look);
      this.#http2.ping(PING);
      this.flushSoon();
      this.#lookLater(timeoutMs, () => {
        if (this.#receivedAt < asked) this.close(new Error("the server does not answer pings"));
        else look();
      });
    };
    this.#lookLater(intervalMs, look);
  }

  #lookLater(delayMs: number, look: () => void): void {
    stopTimer(this.#pingTimer);
    this.#pingTimer = startTimer(delayMs, look).unref();
  }

  // ---- Output.

  flushSoon(): void {
    if (this.#flushScheduled) return;
    this.#flushScheduled = true;
    afterTurn(this.#flush);
  }

  #flushNow(): void {
    this.#flushScheduled = false;
    while (!this.#writing && !this.#closed) {
      if (this.#http2.hasQueue) this.#http2.pump();
      if (this.#http2.outputBytes === 0) return;
      const output = this.#http2.takeOutput();
      this.#socket.write(output, () => {
        if (!this.#closed) buffers.give(output);
        this.#continueWriting();
      });
      this.#writing = this.#socket.writableLength > 0;
    }
  }

  #continueWriting(): void {
    if (!this.#writing || this.#socket.writableLength > 0) return;
    this.#writing = false;
    this.#flushNow();
  }

  // ---- The end.

  /** Closes the socket and ends all calls. */
  close(cause: Error): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#cause ??= cause;
    stopTimer(this.#pingTimer);
    const output = this.#http2.takeOutput(); // the last resets, or a GOAWAY that explains a fault
    if (output.length > 0 && !this.#writing && !this.#socket.destroyed) this.#socket.write(output);
    this.#socket.destroy();
    this.#http2.close();
    this.#events.onClosed(this, this.#cause);
  }
}

function farewellError({ code, text }: Goaway): Error {
  return new Error(
    `${SERVER_CLOSED}${text === "" ? "" : `: ${text}`}${code === 0 ? "" : ` (${code})`}`,
  );
}
