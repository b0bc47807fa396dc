/**
 * The I/O of a connection: connects a socket, the HTTP/2 protocol (`http2/connection.ts`) and the calls.
 *
 * All output of a turn of the event loop is sent in one write: synchronous answers when their input was processed,
 * other answers at the end of the turn. During a write, further output is collected for the next one.
 *
 * Invariants:
 * - Only one write is pending at a time, and it never exceeds the output's limit.
 * - Unread data of a client is limited to `queuedBytesMax`, plus a share of it for each method, plus the answers of
 *   calls that were running when the limit was reached.
 * - When the connection ends, all calls are notified, and no timer or socket is left.
 */
import type { Duplex } from "node:stream";
import { plainBytes } from "../base/bytes.js";
import type { HeaderMemory } from "../base/header-memory.js";
import {
  type BodyInParts,
  ErrorCode,
  type FieldBlock,
  Http2Connection,
  type Http2Limits,
  type Http2Listener,
  type Http2Stream,
  OutgoingFields,
} from "../http2/index.js";
import type { BufferPool } from "./buffer-pool.js";
import { ServerCall } from "./call.js";
import type { CallConnection, HttpCallConnection } from "./call-connection.js";
import { type DeadlineWheel, WheelEntry } from "./deadline-wheel.js";
import { GzipQueue } from "./gzip-queue.js";
import type { CallObserver, ClientSecurity, ErrorMapper, Traffic } from "./handler.js";
import type { GrpcLimits } from "./limits.js";
import { HttpCall, type HttpCallHandler } from "./http-call.js";
import type { Router } from "./route.js";
import { GrpcError, GrpcStatus } from "./status.js";

/** The call of a stream. */
export type ConnectionCall = ServerCall | HttpCall;

interface ParkedRequest {
  readonly call: ServerCall;
  readonly message: Uint8Array;
}

/** Shared by all connections of a server. */
export interface ConnectionHost {
  readonly limits: GrpcLimits;
  readonly http2Limits: Http2Limits;
  readonly messageBytesMax: number;
  readonly pingGapMsMin: number;
  readonly keepAliveMs: number;
  readonly keepAliveTimeoutMs: number;
  readonly router: Router;
  readonly mapError: ErrorMapper;
  readonly observer: CallObserver | undefined;
  readonly wheel: DeadlineWheel;
  /** Handles requests other than gRPC; without it they are rejected. */
  readonly plain: HttpCallService | undefined;
  readonly buffers: BufferPool;
  readonly fieldMemory: HeaderMemory;
  now(): number;
  /** The time of this turn of the event loop: the clock is read once per turn. */
  timeOfTurn(): number;
  /** Size of received and sent messages. */
  readonly traffic: Traffic;
  /** Calls `flush` at the end of the turn. */
  flushLater(connection: GrpcConnection): void;
  /** Whether enough input was processed in this turn, so that other work must run. The first call begins a turn. */
  isTurnOver(now: number): boolean;
  /** Calls `resume` in a later turn. */
  resumeLater(connection: GrpcConnection): void;
  onClosed(connection: GrpcConnection): void;
}

/** Handles requests other than gRPC, with a size limit. */
export interface HttpCallService {
  readonly bodyBytesMax: number;
  readonly answer: HttpCallHandler;
}

/**
 * The part of `queuedBytesMax` that each method may still use on a full connection. Without it, a client that keeps
 * reading large ranges would get no events, and its writes would wait.
 */
const METHOD_SHARE = 1 / 16;

/** Number of tolerated pings before a connection is closed, as in grpc-go. */
const PING_STRIKES_MAX = 2;
/**
 * Minimum interval between pings without active calls: 2 hours, as in grpc-go, because etcd does not permit such
 * pings.
 */
const PING_GAP_IDLE_MS_MIN = 7_200_000;

const KEEP_ALIVE_PING = Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 1);
const SHUTDOWN_PING = Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 2);

const NO_BYTES = new Uint8Array(0);

const NOT_GRPC = OutgoingFields.of(
  { name: ":status", value: "415" },
  { name: "content-type", value: "text/plain; charset=utf-8" },
);
const NOT_GRPC_TEXT = Buffer.from(
  "this port serves gRPC over HTTP/2; use HTTP/1.1 for /version, /health and /metrics\n",
);
const NO_FIELDS = OutgoingFields.of();

export class GrpcConnection
  implements Http2Listener<ConnectionCall>, CallConnection<ServerCall>, HttpCallConnection<HttpCall>
{
  readonly #host: ConnectionHost;
  readonly #socket: Duplex;
  readonly peer: string;
  readonly security: ClientSecurity | undefined;
  readonly #http2: Http2Connection<ConnectionCall>;
  readonly #startedAt: number;
  /** The time at which the current input arrived, or of the last periodic check. */
  now: number;
  #receiving = false;
  #flushScheduled = false;
  #writing = false;
  #writingSince = 0;
  #written: Uint8Array = NO_BYTES;
  readonly #onWritten = (): void => this.#finishWrite();

  /** Calls of this turn with a deadline, or whose client may still send; most end within the turn. */
  #newCalls: ServerCall[] = [];
  /** Input that waits for the next turn, while the socket is paused; undefined while it is not. */
  #unread: Uint8Array | undefined;
  #socketHasEnded = false;
  /** Requests that wait until the client has read enough, by method; undefined while there are none. */
  #parked: Map<string, ParkedRequest[]> | undefined;
  #grantedBytes = 0;
  #waitingForGrant: { readonly call: ServerCall; readonly bytes: number }[] = [];
  #gzipQueue: GzipQueue | undefined;

  #pingStrikes = 0;
  #lastPingAt = -Infinity;
  #answersAtPing = 0;
  #receivedAt: number;
  #keepAlivePingAt: number | undefined;
  #progress = 0;
  #progressAt: number;
  #shutdownAt: number | undefined;
  #closingAt: number | undefined;
  #sweeps = 0;
  #closed = false;

  constructor(host: ConnectionHost, socket: Duplex, peer: string, security: ClientSecurity | undefined) {
    this.#host = host;
    this.#socket = socket;
    this.peer = peer;
    this.security = security;
    this.now = host.now();
    this.#startedAt = this.now;
    this.#receivedAt = this.now;
    this.#progressAt = this.now;
    const { buffers, http2Limits, fieldMemory } = host;
    const allocate = (bytesMin: number): Uint8Array => buffers.take(bytesMin);
    this.#http2 = new Http2Connection(http2Limits, this, this.now, allocate, fieldMemory);
    socket.on("data", (chunk: Uint8Array) => this.#receive(plainBytes(chunk)));
    for (const end of ["end", "error", "close"]) socket.on(end, () => this.#onSocketEnd());
    this.flush();
  }

  // ---- Used by calls.

  get messageBytesMax(): number {
    return this.#host.messageBytesMax;
  }
  get streamWindowBytes(): number {
    return this.#host.http2Limits.streamWindowBytes;
  }
  get observer(): CallObserver | undefined {
    return this.#host.observer;
  }
  get mapError(): ErrorMapper {
    return this.#host.mapError;
  }
  get wheel(): DeadlineWheel {
    return this.#host.wheel;
  }
  get traffic(): Traffic {
    return this.#host.traffic;
  }
  get gzipQueue(): GzipQueue {
    return (this.#gzipQueue ??= new GzipQueue());
  }
  get callCount(): number {
    return this.#http2.streamCount;
  }
  get #isFull(): boolean {
    return this.#http2.queuedBytes > this.#host.limits.queuedBytesMax;
  }
  /** Whether the client has too much unread data, so that this method should generate no more. */
  isCongested(path: string): boolean {
    return this.#isFull && this.#http2.queuedBytesOf(path) > this.#host.limits.queuedBytesMax * METHOD_SHARE;
  }

  answer(
    stream: Http2Stream<ConnectionCall>,
    head: OutgoingFields,
    prefix: Uint8Array,
    body: Uint8Array,
    trailers: OutgoingFields,
  ): void {
    this.#http2.answer(stream, head, prefix, body, trailers);
    this.flushSoon();
  }
  answerInParts(
    stream: Http2Stream<ConnectionCall>,
    head: OutgoingFields,
    prefix: Uint8Array,
    body: BodyInParts,
    trailers: OutgoingFields,
  ): void {
    this.#http2.answerInParts(stream, head, prefix, body, trailers);
    this.flushSoon();
  }
  respond(stream: Http2Stream<ConnectionCall>, head: OutgoingFields): void {
    this.#http2.respond(stream, head);
  }
  send(stream: Http2Stream<ConnectionCall>, prefix: Uint8Array, body: Uint8Array): boolean {
    return this.#http2.send(stream, prefix, body);
  }
  finish(stream: Http2Stream<ConnectionCall>, fields: OutgoingFields): void {
    this.#http2.finish(stream, fields);
  }
  reset(stream: Http2Stream<ConnectionCall>, code: ErrorCode): void {
    this.#http2.reset(stream, code);
    this.flushSoon();
  }
  allow(stream: Http2Stream<ConnectionCall>, bytes: number): void {
    this.#http2.allow(stream, bytes);
    this.flushSoon();
  }
  hold(stream: Http2Stream<ConnectionCall>): void {
    this.#http2.hold(stream);
  }
  release(stream: Http2Stream<ConnectionCall>): void {
    this.#http2.release(stream);
  }

  /** Called when a call has sent its status. */
  ended(call: ServerCall): void {
    if (call.isOver) this.wheel.cancel(call);
    else if (this.#receiving) this.#newCalls.push(call);
    else this.#watch(call);
  }

  /** Holds a request back until the client has read enough. */
  park(call: ServerCall, message: Uint8Array): void {
    const waiting = this.#parked?.get(call.path) ?? [];
    // Copy it: a small message must not keep its whole input buffer alive.
    waiting.push({ call, message: message.slice() });
    (this.#parked ??= new Map()).set(call.path, waiting);
  }

  /** Requests memory for a large message; granted when earlier ones are complete. */
  requestGrant(call: ServerCall, bytes: number): void {
    this.#waitingForGrant.push({ call, bytes });
    this.#giveGrants();
  }

  releaseGrant(call: ServerCall): void {
    if (call.granted === 0) return;
    this.#grantedBytes -= call.granted;
    call.granted = 0;
    this.#giveGrants();
  }

  #giveGrants(): void {
    while (this.#waitingForGrant.length > 0) {
      const { call, bytes } = this.#waitingForGrant[0]!;
      const wanted = call.isRunning && !call.isOver;
      const fits = this.#grantedBytes === 0 || this.#grantedBytes + bytes <= this.#host.limits.gatheredBytesMax;
      if (wanted && !fits) return;
      this.#waitingForGrant.shift();
      if (!wanted) continue;
      this.#grantedBytes += bytes;
      call.granted = bytes;
      call.onGrant();
    }
  }

  /** The approximate time: read once per turn of the event loop. */
  timeOfTurn(): number {
    return this.#receiving ? this.now : this.#host.timeOfTurn();
  }

  // ---- Input.

  #receive(chunk: Uint8Array): void {
    if (this.#closed || this.#closingAt !== undefined) return;
    this.now = this.#host.now();
    this.#receivedAt = this.now;
    const read = this.#host.isTurnOver(this.now) ? 0 : this.#process(chunk);
    if (this.#closed || !this.mustPause()) return;
    // A socket can deliver two megabytes in one turn, and every socket as much.
    this.#socket.pause();
    this.#unread = chunk.subarray(read);
    this.#host.resumeLater(this);
  }

  /** Returns the number of processed bytes. */
  #process(chunk: Uint8Array): number {
    this.#receiving = true;
    const read = this.#http2.receive(chunk, this.now);
    this.#receiving = false;
    if (this.#newCalls.length > 0) this.#endTurn();
    this.flush();
    return read;
  }

  mustPause(): boolean {
    return this.#host.isTurnOver(this.#host.now());
  }

  /** Ends the calls, which may be a thousand: when many clients leave at once, over several turns. */
  #onSocketEnd(): void {
    if (this.#closed || this.#socketHasEnded) return;
    this.#socketHasEnded = true;
    if (this.mustPause()) this.#host.resumeLater(this);
    else this.destroy();
  }

  /** Continues after a pause. */
  resume(): void {
    if (this.#socketHasEnded) this.destroy();
    if (this.#closed) return;
    const unread = this.#unread;
    this.#unread = undefined;
    if (unread !== undefined && unread.length > 0) this.#receive(unread);
    if (this.#unread === undefined) this.#socket.resume();
  }

  /** Sets the deadlines of calls that did not end within the turn. */
  #endTurn(): void {
    const calls = this.#newCalls;
    this.#newCalls = [];
    for (const call of calls) this.#watch(call);
  }

  #watch(call: ServerCall): void {
    if (call.isOver) this.wheel.cancel(call);
    else if (!call.isRunning) {
      if (call.stream.remoteEnded) this.wheel.cancel(call);
      else this.wheel.set(call, this.#host.now() + this.#host.limits.lateClientMs);
    } else if (call.timeoutMs !== undefined) this.wheel.set(call, this.now + call.timeoutMs);
  }

  /**
   * Like grpc-go, accepts calls with headers or a length that violate HTTP/2, except for those with the header
   * `connection`.
   */
  toleratesBreach(fields: FieldBlock): boolean {
    return this.#host.router.routeOf(fields).isGrpc && fields.get("connection") === undefined;
  }

  onRequest(stream: Http2Stream<ConnectionCall>, fields: FieldBlock, ended: boolean): void {
    const route = this.#host.router.routeOf(fields);
    if (!route.isGrpc) {
      this.#beginPlain(stream, fields, ended);
      return;
    }
    const call = new ServerCall(this, stream, fields, route, this.now);
    stream.user = call;
    if (route.handler !== undefined) stream.group = route.path;
    if (route.timeoutMs !== undefined) this.#newCalls.push(call);
    call.begin(ended);
  }

  #beginPlain(stream: Http2Stream<ConnectionCall>, fields: FieldBlock, ended: boolean): void {
    const { plain } = this.#host;
    if (plain === undefined || fields.get(":method") === "CONNECT") {
      this.#refuseOther(stream);
      return;
    }
    const call = new HttpCall(this, stream, plain.bodyBytesMax);
    stream.user = call;
    void call.begin(fields, ended, plain.answer);
  }

  /** Resets the stream if the client keeps sending after its answer. */
  resetIfStillSending(call: HttpCall): void {
    const stream = call.stream as Http2Stream<ConnectionCall>;
    if (stream.remoteEnded || stream.closed) return;
    const late = new DelayedCheck(() => {
      if (stream.localEnded && !stream.remoteEnded) this.reset(stream, ErrorCode.noError);
    });
    this.wheel.set(late, this.#host.now() + this.#host.limits.lateClientMs);
  }

  #refuseOther(stream: Http2Stream<ConnectionCall>): void {
    this.#http2.respond(stream, NOT_GRPC);
    this.#http2.send(stream, NO_BYTES, NOT_GRPC_TEXT);
    this.#http2.finish(stream, NO_FIELDS);
    if (!stream.remoteEnded) this.#http2.reset(stream, ErrorCode.noError);
  }

  onData(stream: Http2Stream<ConnectionCall>, bytes: Uint8Array, start: number, end: number, ended: boolean): void {
    stream.user?.receive(bytes, start, end, ended);
  }

  onTrailers(stream: Http2Stream<ConnectionCall>): void {
    stream.user?.endInput();
  }

  onReset(stream: Http2Stream<ConnectionCall>): void {
    stream.user?.abort();
  }

  onDrain(stream: Http2Stream<ConnectionCall>): void {
    stream.user?.onDrain();
  }

  /**
   * etcd's rule (grpc-go's): pings that are too frequent are counted, and the count is reset by the first ping after
   * an answer.
   */
  onPing(): void {
    const answers = this.#http2.answerFramesSent;
    const gap = this.now - this.#lastPingAt;
    this.#lastPingAt = this.now;
    if (answers !== this.#answersAtPing) {
      this.#answersAtPing = answers;
      this.#pingStrikes = 0;
      return;
    }
    const gapMin = this.#http2.streamCount === 0 ? PING_GAP_IDLE_MS_MIN : this.#host.pingGapMsMin;
    if (gap >= gapMin) return;
    this.#pingStrikes++;
    if (this.#pingStrikes > PING_STRIKES_MAX) this.#http2.fail(ErrorCode.enhanceYourCalm, "too_many_pings");
  }

  onPong(payload: Uint8Array): void {
    if (payload[7] === KEEP_ALIVE_PING[7]) this.#keepAlivePingAt = undefined;
    if (payload[7] === SHUTDOWN_PING[7] && this.#shutdownAt !== undefined) this.#http2.refuseStreams();
  }

  // ---- Output.

  /** Writes the output at the end of the turn, or after the current input. */
  flushSoon(): void {
    if (this.#receiving || this.#flushScheduled || this.#closed) return;
    this.#flushScheduled = true;
    this.#host.flushLater(this);
  }

  flush(): void {
    this.#flushScheduled = false;
    if (this.#closed) return;
    if (!this.#writing) {
      if (this.#parked !== undefined) this.#unpark(this.#parked);
      if (this.#http2.hasQueue) this.#http2.pump();
      if (this.#http2.outputBytes > 0) this.#write();
    }
    if (this.#http2.fault !== undefined) this.#beginClosing();
    else if (this.#http2.isDrained && this.#http2.outputBytes === 0) this.#beginClosing();
  }

  #write(): void {
    this.#writing = true;
    this.#writingSince = this.now;
    this.#written = this.#http2.takeOutput();
    this.#socket.write(this.#written, this.#onWritten);
  }

  #finishWrite(): void {
    this.#writing = false;
    if (!this.#closed) this.#host.buffers.give(this.#written);
    this.#written = NO_BYTES;
    // A write that the kernel accepts at once finishes in the same turn, so a fast reader could keep the event loop busy.
    if (this.#http2.hasQueue && this.mustPause()) this.flushSoon();
    else this.flush();
  }

  /** Starts waiting requests one by one, because each may fill the queue again. */
  #unpark(parked: Map<string, ParkedRequest[]>): void {
    for (const [path, waiting] of parked) {
      while (waiting.length > 0 && !this.isCongested(path)) {
        const { call, message } = waiting.shift()!;
        call.runRequest(message);
      }
      if (waiting.length === 0) parked.delete(path);
    }
    if (parked.size === 0) this.#parked = undefined;
  }

  /** Stops reading, sends the remaining output, and closes the socket. */
  #beginClosing(): void {
    if (this.#closingAt !== undefined) return;
    this.#closingAt = this.#host.now();
    // Do not wait for a pending write: nothing follows this output.
    if (this.#http2.outputBytes > 0) this.#socket.write(this.#http2.takeOutput());
    this.#endCalls();
    this.#socket.end();
  }

  #endCalls(): void {
    this.#http2.close();
    this.#gzipQueue?.clear();
    this.#parked = undefined;
    this.#waitingForGrant = [];
    this.#newCalls = [];
  }

  // ---- Timeouts and shutdown.

  /** Lets running calls finish; new ones are served until the client has received the announcement. */
  shutDown(): void {
    if (this.#shutdownAt !== undefined || this.#closed) return;
    this.now = this.#host.now();
    this.#shutdownAt = this.now;
    this.#http2.announceShutdown();
    this.#http2.ping(SHUTDOWN_PING);
    this.flush();
  }

  /** Checks all timeouts. Called every `sweepMs`. */
  sweep(now: number): void {
    this.now = now;
    const { limits } = this.#host;
    if (this.#closingAt !== undefined) {
      if (now - this.#closingAt >= limits.lingerMs) this.destroy();
      return;
    }
    if (this.#shutdownAt !== undefined && now - this.#shutdownAt >= limits.lingerMs) this.#http2.refuseStreams();
    if (this.#writing && now - this.#writingSince >= limits.connectionStallMs) return this.destroy();
    this.#sweepGreeting(now);
    this.#sweepStall(now);
    this.#sweepKeepAlive(now);
    // There are many streams, and their timeouts are minutes.
    if (this.#sweeps++ % 8 === 0) this.#sweepCalls(now);
    this.flush();
  }

  #sweepGreeting(now: number): void {
    const { limits } = this.#host;
    const age = now - this.#startedAt;
    const { partialSince } = this.#http2;
    if (!this.#http2.isEstablished && age >= limits.greetingMs) {
      this.#http2.fail(ErrorCode.protocolError, "no SETTINGS received in time");
    } else if (!this.#http2.settingsAcknowledged && age >= limits.settingsMs) {
      this.#http2.fail(ErrorCode.settingsTimeout, "SETTINGS not acknowledged in time");
    } else if (!this.#http2.hasServed && age >= limits.firstRequestMs) {
      this.#http2.fail(ErrorCode.noError, "no request received in time");
    } else if (partialSince !== undefined && now - partialSince >= limits.frameMs) {
      this.#http2.fail(ErrorCode.enhanceYourCalm, "frame not completed in time");
    }
  }

  #sweepStall(now: number): void {
    const progress = this.#http2.dataFramesSent;
    if (progress !== this.#progress || !this.#isFull) {
      this.#progress = progress;
      this.#progressAt = now;
    } else if (now - this.#progressAt >= this.#host.limits.connectionStallMs) {
      this.#http2.fail(ErrorCode.enhanceYourCalm, "answers are not being read");
    }
  }

  #sweepKeepAlive(now: number): void {
    const { keepAliveMs, keepAliveTimeoutMs } = this.#host;
    if (this.#keepAlivePingAt !== undefined) {
      if (this.#receivedAt > this.#keepAlivePingAt) this.#keepAlivePingAt = undefined;
      else if (now - this.#keepAlivePingAt >= keepAliveTimeoutMs) this.destroy();
    } else if (now - this.#receivedAt >= keepAliveMs && this.#http2.isEstablished) {
      this.#keepAlivePingAt = now;
      this.#http2.ping(KEEP_ALIVE_PING);
    }
  }

  #sweepCalls(now: number): void {
    const { requestStallMs, answerStallMs } = this.#host.limits;
    for (const stream of this.#http2.streams()) {
      const call = stream.user;
      if (call === undefined || stream.closed) continue;
      const waited = now - call.waitsSince;
      if (call.isRunning && waited >= requestStallMs) {
        call.refuse(new GrpcError(GrpcStatus.cancelled, "the request was not received in time"));
      } else if (!call.isRunning && waited >= answerStallMs) {
        // The client does not read the answer; or has read it, but never ended its own side.
        this.#http2.reset(stream, stream.localEnded ? ErrorCode.noError : ErrorCode.cancel);
      }
    }
  }

  /** Closes the socket immediately; running calls are aborted. */
  destroy(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#endCalls();
    this.#socket.destroy();
    this.#host.onClosed(this);
  }
}

/** A stream that is checked once more after a delay. */
class DelayedCheck extends WheelEntry {
  readonly #check: () => void;

  constructor(check: () => void) {
    super();
    this.#check = check;
  }

  override onDue(): void {
    this.#check();
  }
}
