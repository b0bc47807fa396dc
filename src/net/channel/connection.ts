/**
 * One connection of Walnut's gRPC client to a server. A `Channel` (`channel.ts`) opens and replaces
 * it. The connection joins the socket with the HTTP/2 state machine
 * (`net/http2/client-connection.ts`), and passes the events of each stream to that stream's call.
 *
 * Invariants:
 *
 * - All output of one event loop iteration is one write, unless the server does not read it.
 * - The socket keeps the process alive only while a call is running.
 * - `onClosed` is called once, after all streams have ended.
 */
import type { Socket } from "node:net";
import { plainBytes } from "../../base/binary/bytes.ts";
import { BufferPool } from "../grpc/buffer-pool.ts";
import { Http2ClientConnection } from "../http2/client-connection.ts";
import type { EarlyEnd, Goaway, Http2ClientListener } from "../http2/client-listener.ts";
import type { FieldBlock, OutgoingFields } from "../http2/fields.ts";
import { ErrorCode } from "../http2/frames.ts";
import { HTTP2_CLIENT_LIMITS } from "../http2/limits.ts";
import type { Http2Stream } from "../http2/stream.ts";
import { SERVER_CLOSED } from "./handshake-error.ts";
import { afterIteration, monotonicNow, startTimer, stopTimer, withNextTick } from "./real-time.ts";

/** A call, as the receiver of its stream's events. `Http2ClientListener` explains these events. */
export interface StreamListener {
  onResponseHeaders(fields: FieldBlock, ended: boolean): void;
  onData(bytes: Uint8Array, start: number, end: number, ended: boolean): void;
  onTrailers(fields: FieldBlock): void;
  /** @param cause why the connection has ended or is going away, if it is */
  onEarlyEnd(end: EarlyEnd, cause: Error | undefined): void;
  onDrain(): void;
}

/** The HTTP/2 stream of a client's call. */
export type ClientStream = Http2Stream<StreamListener>;

/** How a connection detects a server that has silently gone. */
export interface KeepAlive {
  /** While calls are running, a ping is sent after this time without data from the server. */
  readonly intervalMs: number;
  /** The connection is closed if the server sends nothing for this time after a ping. */
  readonly timeoutMs: number;
}

/** What a connection reports to its channel. */
export interface ConnectionEvents {
  /**
   * Called after each input that leaves the connection able to open a stream. The first call
   * follows the server's SETTINGS.
   */
  onCanOpen(connection: Connection): void;
  /** Called when the server has announced that it accepts no new streams. */
  onGoaway(connection: Connection, goaway: Goaway): void;
  onClosed(connection: Connection, cause: Error): void;
}

const PING_PAYLOAD = new Uint8Array(8);

/** All connections of the process share these output buffers. */
const outputBuffers = new BufferPool(HTTP2_CLIENT_LIMITS.outputMarkBytes);

export class Connection implements Http2ClientListener<StreamListener> {
  readonly #socket: Socket;
  readonly #events: ConnectionEvents;
  readonly #keepAlive: KeepAlive;
  readonly #http2: Http2ClientConnection<StreamListener>;

  readonly #runScheduledFlush = (): void => this.#flush();
  #isFlushScheduled = false;
  /** Whether the socket still buffers earlier output. Further output waits in HTTP/2 until then. */
  #isSocketFull = false;

  #hasCalls = false;
  /** When the last input arrived, or when the connection last went from no calls to one call. */
  #silentSince = monotonicNow();
  #keepAliveTimer: NodeJS.Timeout | undefined;

  #goaway: Goaway | undefined;
  /** The first known reason for the end of the connection. Later errors only follow from it. */
  #closeCause: Error | undefined;
  #isClosed = false;

  /** @param socket a connected socket, from which none of the server's data has been read */
  constructor(socket: Socket, keepAlive: KeepAlive, events: ConnectionEvents) {
    this.#socket = socket;
    this.#keepAlive = keepAlive;
    this.#events = events;
    const allocate = (bytesMin: number): Uint8Array => outputBuffers.take(bytesMin);
    this.#http2 = new Http2ClientConnection(HTTP2_CLIENT_LIMITS, this, allocate);

    withNextTick(() => {
      socket.on("data", (bytes: Uint8Array) => this.#receive(plainBytes(bytes)));
      socket.on("error", (error) => {
        this.#closeCause ??= error;
      });
      socket.on("end", () => this.#socket.destroy());
      socket.on("close", () => this.close(new Error(SERVER_CLOSED)));
      this.#flush();
      // The socket is paused if the response of a proxy has been read from it.
      socket.resume();
      socket.unref();
    });
  }

  /** Whether the server accepts another call now. */
  get canOpen(): boolean {
    return !this.#isClosed && this.#http2.canOpen;
  }

  get hasCalls(): boolean {
    return this.#hasCalls;
  }

  get receivedBytes(): number {
    return this.#socket.bytesRead;
  }

  /** Closes the socket, and ends all calls. */
  close(cause: Error): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#closeCause ??= cause;
    stopTimer(this.#keepAliveTimer);

    // The remaining output has the last resets, or a GOAWAY that explains a fault of the server.
    const output = this.#http2.takeOutput();
    const canWrite = !this.#isSocketFull && !this.#socket.destroyed;
    if (output.length > 0 && canWrite) this.#socket.write(output);

    this.#socket.destroy();
    this.#http2.close();
    this.#events.onClosed(this, this.#closeCause);
  }

  // ---- What the calls use.

  /** Opens a stream, and sends a whole request with a single message. It requires `canOpen`. */
  request(
    call: StreamListener,
    headers: OutgoingFields,
    prefix: Uint8Array,
    message: Uint8Array,
  ): ClientStream {
    this.#onCallStarting();
    return this.#http2.request(call, headers, prefix, message);
  }

  /** Opens a stream whose messages follow through `send`. It requires `canOpen`. */
  open(call: StreamListener, headers: OutgoingFields): ClientStream {
    this.#onCallStarting();
    return this.#http2.open(call, headers);
  }

  /** Sends a message. Returns false if the queue is full, and the call should await `onDrain`. */
  send(stream: ClientStream, prefix: Uint8Array, message: Uint8Array): boolean {
    this.#flushSoon();
    return this.#http2.send(stream, prefix, message);
  }

  /** Ends the client's side of a stream. */
  end(stream: ClientStream): void {
    this.#http2.end(stream);
    this.#flushSoon();
  }

  /** Resets a stream, so that the server cancels its call. */
  cancel(stream: ClientStream): void {
    this.#http2.reset(stream, ErrorCode.cancel);
    this.#flushSoon();
    this.#checkForLastCallEnded();
  }

  /**
   * Lets the server send more on a stream.
   *
   * @param unreadBytes what the call has received but its user has not read, which narrows the
   *   window. A negative number widens the window by that much, so that the rest of an incomplete
   *   message can arrive at once.
   */
  refillWindow(stream: ClientStream, unreadBytes: number): void {
    this.#http2.refill(stream, unreadBytes);
    if (this.#http2.outputBytes > 0) this.#flushSoon();
  }

  /** The first running call makes the socket keep the process alive, and starts the keepalive. */
  #onCallStarting(): void {
    this.#flushSoon();
    if (this.#hasCalls) return;
    this.#hasCalls = true;
    this.#socket.ref();
    this.#silentSince = monotonicNow();

    const { intervalMs } = this.#keepAlive;
    if (intervalMs !== Number.POSITIVE_INFINITY) this.#pingIfSilentAfter(intervalMs);
  }

  /** Undoes `#onCallStarting` if no stream is left. Call it whenever a stream may have ended. */
  #checkForLastCallEnded(): void {
    if (this.#http2.streamCount > 0 || !this.#hasCalls) return;
    this.#hasCalls = false;
    this.#socket.unref();
    stopTimer(this.#keepAliveTimer);
    this.#keepAliveTimer = undefined;
  }

  // ---- Input, and the events of HTTP/2.

  #receive(bytes: Uint8Array): void {
    this.#silentSince = monotonicNow();
    this.#http2.receive(bytes);
    const { fault } = this.#http2;
    if (fault !== undefined && !this.#isClosed) {
      this.close(new Error(fault.text));
      return;
    }

    if (this.#http2.outputBytes > 0 || this.#http2.hasQueue) this.#flushSoon();
    this.#checkForLastCallEnded();
    if (this.#http2.canOpen) {
      this.#events.onCanOpen(this);
    } else if (this.#goaway !== undefined && this.#http2.streamCount === 0) {
      this.close(goawayError(this.#goaway));
    }
  }

  onSettings(): void {
    // `#receive` calls `onCanOpen` when the whole input has been processed.
  }

  onResponseHeaders(stream: ClientStream, fields: FieldBlock, ended: boolean): void {
    stream.user!.onResponseHeaders(fields, ended);
    if (ended) this.#http2.conclude(stream);
  }

  onData(
    stream: ClientStream,
    bytes: Uint8Array,
    start: number,
    end: number,
    ended: boolean,
  ): void {
    stream.user!.onData(bytes, start, end, ended);
    if (ended) this.#http2.conclude(stream);
  }

  onTrailers(stream: ClientStream, fields: FieldBlock): void {
    stream.user!.onTrailers(fields);
    this.#http2.conclude(stream);
  }

  onEarlyEnd(stream: ClientStream, end: EarlyEnd): void {
    stream.user!.onEarlyEnd(end, this.#closeCause);
  }

  onDrain(stream: ClientStream): void {
    stream.user!.onDrain();
  }

  onPong(): void {
    // Any input shows that the server is alive, and `#receive` has recorded that.
  }

  onGoaway(goaway: Goaway): void {
    this.#goaway = goaway;
    this.#closeCause ??= goawayError(goaway);
    this.#events.onGoaway(this, goaway);
  }

  // ---- Keepalive.

  #pingIfSilentAfter(delayMs: number): void {
    this.#setKeepAliveTimer(delayMs, () => this.#pingIfSilent());
  }

  /** Sends a ping after an interval without input, and closes the connection if no input follows. */
  #pingIfSilent(): void {
    const { intervalMs, timeoutMs } = this.#keepAlive;
    const now = monotonicNow();
    const silenceMs = now - this.#silentSince;
    if (silenceMs < intervalMs) {
      this.#pingIfSilentAfter(intervalMs - silenceMs);
      return;
    }

    this.#http2.ping(PING_PAYLOAD);
    this.#flushSoon();
    this.#setKeepAliveTimer(timeoutMs, () => {
      const isSilentSincePing = this.#silentSince < now;
      if (isSilentSincePing) {
        this.close(new Error("the server does not respond to pings"));
      } else {
        this.#pingIfSilent();
      }
    });
  }

  #setKeepAliveTimer(delayMs: number, run: () => void): void {
    stopTimer(this.#keepAliveTimer);
    this.#keepAliveTimer = startTimer(delayMs, run).unref();
  }

  // ---- Output.

  /** Writes the output at the end of this event loop iteration. */
  #flushSoon(): void {
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    afterIteration(this.#runScheduledFlush);
  }

  /** Writes output until none is left, or until the socket has to buffer it. */
  #flush(): void {
    this.#isFlushScheduled = false;
    while (!this.#isSocketFull && !this.#isClosed) {
      if (this.#http2.hasQueue) this.#http2.pump();
      if (this.#http2.outputBytes === 0) return;

      const output = this.#http2.takeOutput();
      this.#socket.write(output, () => {
        if (!this.#isClosed) outputBuffers.give(output);
        this.#flushIfSocketDrained();
      });
      this.#isSocketFull = this.#socket.writableLength > 0;
    }
  }

  #flushIfSocketDrained(): void {
    if (!this.#isSocketFull || this.#socket.writableLength > 0) return;
    this.#isSocketFull = false;
    this.#flush();
  }
}

function goawayError({ code, text }: Goaway): Error {
  const reason = text === "" ? "" : `: ${text}`;
  const codeSuffix = code === 0 ? "" : ` (${code})`;
  return new Error(`${SERVER_CLOSED}${reason}${codeSuffix}`);
}
