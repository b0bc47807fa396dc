/**
 * The I/O of a connection: connects a socket, the HTTP/2 protocol (`net/http2/connection.ts`) and the calls.
 *
 * All output of a turn of the event loop is sent in one write: synchronous answers when their input was processed,
 * other answers at the end of the turn. During a write, further output is collected for the next one.
 *
 * Invariants:
 * - Only one write is pending at a time, and it never exceeds the output's limit.
 * - Queued data of a client is limited to `queuedBytesMax`, plus a share of it for each method, plus the answers of
 *   calls that were running when the limit was reached.
 * - A stream that the client does not read does not count for that: it neither holds back the others nor ends the
 *   connection. Its memory is limited by `repeatableBytesMax` or `unreadBytesMax`.
 * - When the connection ends, all calls are notified, and no timer or socket is left.
 */
import type { Duplex } from "node:stream";
import { plainBytes } from "../../base/binary/bytes.js";
import { Fifo } from "../../base/collections/fifo.js";
import type { HeaderMemory } from "../../base/header-memory.js";
import {
  type BodyInParts,
  type BodyOnDemand,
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
import type {
  CallMeter,
  CallObserver,
  ClientSecurity,
  ConnectionMeters,
  ErrorMapper,
  Meters,
  Traffic,
} from "./handler.js";
import type { GrpcLimits } from "./limits.js";
import { HttpCall, type HttpCallHandler } from "./http-call.js";
import type { LimitKind, LimitLog } from "./limit-log.js";
import { RepeatableMemory } from "./repeatable-messages.js";
import type { Router } from "./route.js";
import { GrpcError, GrpcStatus } from "./status.js";
import { excessOf } from "./unread-streams.js";
import { SMALL_REQUEST_BYTES, type WorkMemory } from "../../base/platform/work-memory.js";
import type { LogFields } from "../../base/platform/log.js";

/** The call of a stream. */
export type ConnectionCall = ServerCall | HttpCall;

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
  readonly meters: Meters | undefined;
  readonly limitLog: LimitLog;
  readonly wheel: DeadlineWheel;
  /** Handles requests other than gRPC; without it they are rejected. */
  readonly plain: HttpCallService | undefined;
  readonly buffers: BufferPool;
  readonly fieldMemory: HeaderMemory;
  /** Both are undefined without a memory limit. */
  readonly memory: WorkMemory | undefined;
  readonly repeatableMemory: RepeatableMemory | undefined;
  now(): number;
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

/** The part of `queuedBytesMax` up to which a method queues repeatable messages like any others, which is faster. */
const SLACK_SHARE = 1 / 4;

/** Calls of a method that continue with one write: streams send only in a later turn, and all would find room. */
const UNPARKED_MAX = 256;

/** Queued data up to this size does not wait for the client's turn. */
const SENT_AT_ONCE_BYTES_MAX = 64 * 1024;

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
  readonly meters: ConnectionMeters | undefined;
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
  /** The meter of the newest large answer while one is sent, and whether its turn is awaited. */
  #largeSender: CallMeter | undefined;
  #awaitsTurn = false;

  /** Calls of this turn with a deadline, or whose client may still send; most end within the turn. */
  #newCalls: ServerCall[] = [];
  /** Input that waits for the next turn, while the socket is paused; undefined while it is not. */
  #unread: Uint8Array | undefined;
  #socketHasEnded = false;
  /** Calls that wait until the client has read enough or others have ended, by method; undefined while there are none. */
  #parked: Map<string, Fifo<ServerCall>> | undefined;
  /** The running calls of methods with large answers. */
  readonly #running = new Map<string, number>();
  /** The streams above `unreadBytesMax` at the last sweep, by method. */
  #excess: ReadonlyMap<string, unknown> | undefined;
  #requestBytes = 0;
  #grantedBytes = 0;
  readonly #waitingForGrant = new Fifo<{ readonly call: ServerCall; readonly bytes: number }>();
  #repeatableMemory: RepeatableMemory | undefined;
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
    this.meters = host.meters?.();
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
  get repeatableMemory(): RepeatableMemory {
    return (
      this.#host.repeatableMemory ??
      (this.#repeatableMemory ??= new RepeatableMemory(this.#host.limits.repeatableBytesMax))
    );
  }
  get memory(): WorkMemory | undefined {
    return this.#host.memory;
  }
  get callCount(): number {
    return this.#http2.streamCount;
  }
  get #isFull(): boolean {
    const { bytes, unreadBytes } = this.#http2.queued;
    return bytes - unreadBytes > this.#host.limits.queuedBytesMax;
  }
  /** Whether too much data waits for the client, so that this method should generate no more. */
  isCongested(path: string): boolean {
    if (this.#excess?.has(path) === true) return true;
    if (!this.#isFull) return false;
    const { bytes, unreadBytes } = this.#http2.queuedOf(path);
    return bytes - unreadBytes > this.#host.limits.queuedBytesMax * METHOD_SHARE;
  }
  hasSlack(path: string, bytes: number): boolean {
    const queued = this.#http2.queuedOf(path).bytes + (this.#gzipQueue?.waitingBytes ?? 0);
    return queued + bytes <= this.#host.limits.queuedBytesMax * SLACK_SHARE;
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
  sendInTurnsOf(meter: CallMeter): void {
    this.#largeSender = meter;
  }
  sendInParts(stream: Http2Stream<ConnectionCall>, prefix: Uint8Array, body: BodyInParts): void {
    this.#http2.sendInParts(stream, prefix, body);
    this.flushSoon();
  }
  respond(stream: Http2Stream<ConnectionCall>, head: OutgoingFields): void {
    this.#http2.respond(stream, head);
  }
  send(stream: Http2Stream<ConnectionCall>, prefix: Uint8Array, body: Uint8Array): boolean {
    return this.#http2.send(stream, prefix, body);
  }
  sendOnDemand(stream: Http2Stream<ConnectionCall>, body: BodyOnDemand): void {
    this.#http2.sendOnDemand(stream, body);
    this.flushSoon();
  }
  resumeStream(stream: Http2Stream<ConnectionCall>): void {
    this.#http2.resume(stream);
    this.flushSoon();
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

  admit(call: ServerCall, message: Uint8Array): void {
    if (this.#parked?.has(call.path) !== true && this.#mayRun(call)) return call.runRequest(message);
    this.holdRequest(call, call.granted > 0 ? 0 : message.length);
    if (!call.isRunning) return;
    // Copy it: a small message must not keep its whole input buffer alive.
    call.parkedRequest = message.slice();
    this.#park(call);
  }

  awaitRoom(call: ServerCall): void {
    if (call.awaitsRoom) return;
    call.awaitsRoom = true;
    this.#park(call);
  }

  #mayRun({ path, hasLargeAnswers }: ServerCall): boolean {
    if (hasLargeAnswers && (this.#running.get(path) ?? 0) >= this.#host.limits.runningCallsMax) return false;
    return !this.isCongested(path);
  }

  #park(call: ServerCall): void {
    const waiting = this.#parked?.get(call.path) ?? new Fifo<ServerCall>();
    // Calls that were canceled while they waited must not pile up.
    if (waiting.size > 2 * this.callCount) waiting.keep(({ isRunning }) => isRunning);
    waiting.push(call);
    (this.#parked ??= new Map()).set(call.path, waiting);
    this.flushSoon();
  }

  countRunning(path: string, change: 1 | -1): void {
    this.#running.set(path, (this.#running.get(path) ?? 0) + change);
  }

  holdRequest(call: ServerCall, bytes: number): void {
    const more = bytes - call.requestBytes;
    const limit = this.#host.limits.requestBytesMax;
    if (more > 0 && this.#requestBytes + more > limit) {
      this.#host.limitLog.report("requests", this.peer, this.now, { "limit-bytes": limit });
      call.reject();
      return;
    }
    const { memory } = this.#host;
    if (memory !== undefined) {
      if (more > 0 && bytes > SMALL_REQUEST_BYTES && !memory.mayWait(this.#requestBytes)) {
        this.report("waiting", { "limit-bytes": memory.waitingBytesMax });
        call.reject();
        return;
      }
      memory.waitingBytes += more;
    }
    this.#requestBytes += more;
    call.requestBytes = bytes;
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
    while (this.#waitingForGrant.size > 0) {
      const { call, bytes } = this.#waitingForGrant.first!;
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

  readClock(): number {
    return this.#host.now();
  }

  report(kind: LimitKind, fields: LogFields): void {
    this.#host.limitLog.report(kind, this.peer, this.now, fields);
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

  /** Ends the calls, which may be thousands: when many clients leave at once, over several turns. */
  #onSocketEnd(): void {
    if (this.#closed || this.#socketHasEnded) return;
    this.#socketHasEnded = true;
    if (this.mustPause()) this.#host.resumeLater(this);
    else this.resume();
  }

  /** Whether the client has had an answer, and is still there. */
  get isEstablished(): boolean {
    return this.#http2.answerFramesSent > 0 && !this.#socketHasEnded;
  }

  /** Continues after a pause. */
  resume(): void {
    if (this.#closed) return;
    if (this.#socketHasEnded || this.#closingAt !== undefined) {
      if (!this.#endCalls(() => this.mustPause())) this.#host.resumeLater(this);
      else if (this.#socketHasEnded) this.destroy();
      else this.#socket.resume(); // to see its end
      return;
    }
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

  onLimit(limit: "streams" | "fields"): void {
    const { limitLog, limits, http2Limits } = this.#host;
    if (limit === "fields") limitLog.report("metadata", this.peer, this.now, { "limit-bytes": limits.fieldBytesMax });
    else
      limitLog.report("streams", this.peer, this.now, {
        limit: http2Limits.streamsMax,
        flag: "--max-concurrent-streams",
      });
  }

  onRequest(stream: Http2Stream<ConnectionCall>, fields: FieldBlock, ended: boolean): void {
    const route = this.#host.router.routeOf(fields);
    if (!route.isGrpc) {
      this.#beginPlain(stream, fields, ended);
      return;
    }
    const call = new ServerCall(this, stream, fields, route, this.now);
    stream.user = call;
    if (route.handler !== undefined) {
      stream.group = route.path;
      stream.isUrgent = route.handler.kind !== "serverStreaming" && route.handler.isUrgent === true;
    }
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
   * an answer. Where gRPC shares TLS with HTTP, etcd uses Go's HTTP/2 server, which has no such rule.
   */
  onPing(): void {
    if (this.security !== undefined && this.#host.plain !== undefined) return;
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
    if (this.#closed || this.#closingAt !== undefined) return;
    if (!this.#writing) {
      if (this.#parked !== undefined) this.#unpark(this.#parked);
      if (this.#largeSender !== undefined) this.#sendLarge(this.#largeSender);
      else this.#sendQueued();
    }
    this.#closeIfDone();
  }

  #sendQueued(): void {
    if (this.#http2.hasQueue) this.#http2.pump();
    if (this.#http2.outputBytes > 0) this.#write();
  }

  /** Queued data waits for the client's turn. What is in the output already, as small answers are, does not. */
  #sendLarge(meter: CallMeter): void {
    const { bytes, unreadBytes } = this.#http2.queued;
    if (bytes - unreadBytes <= SENT_AT_ONCE_BYTES_MAX) {
      this.#largeSender = undefined;
      return this.#sendQueued();
    }
    if (this.#http2.hasQueue && !this.#awaitsTurn) {
      this.#awaitsTurn = true;
      meter.sendInTurn(() => this.#onTurn());
    }
    if (!this.#writing && this.#http2.outputBytes > 0) this.#write();
  }

  #onTurn(): void {
    this.#awaitsTurn = false;
    if (this.#closed || this.#closingAt !== undefined || this.#writing) return; // the end of the write asks again
    this.#sendQueued();
    this.#closeIfDone();
  }

  #closeIfDone(): void {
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
    if ((this.#http2.hasQueue || this.#parked !== undefined) && this.mustPause()) this.flushSoon();
    else this.flush();
  }

  /** Continues waiting calls one by one, because each may fill the queue again. */
  #unpark(parked: Map<string, Fifo<ServerCall>>): void {
    for (const [path, waiting] of parked) {
      for (let left = UNPARKED_MAX; waiting.size > 0; left--) {
        const call = waiting.first!;
        if (call.isRunning && !this.#mayRun(call)) break;
        if (left === 0) {
          this.flushSoon();
          break;
        }
        waiting.shift();
        call.awaitsRoom = false;
        if (call.parkedRequest !== undefined) call.runRequest(call.parkedRequest);
        else if (!call.stream.awaitsDrain) call.onDrain();
      }
      if (waiting.size === 0) parked.delete(path);
    }
    if (parked.size === 0) this.#parked = undefined;
  }

  /** Stops reading, sends the remaining output, and closes the socket. */
  #beginClosing(): void {
    if (this.#closingAt !== undefined) return;
    this.#closingAt = this.#host.now();
    const { fault } = this.#http2;
    if (fault?.code === ErrorCode.enhanceYourCalm) {
      this.#host.limitLog.report("closed", this.peer, this.#closingAt, { reason: fault.text });
    }
    // Do not wait for a pending write: nothing follows this output.
    if (this.#http2.outputBytes > 0) this.#socket.write(this.#http2.takeOutput());
    if (!this.#endCalls(() => this.mustPause())) this.#host.resumeLater(this);
    this.#socket.end();
  }

  /** Returns false if it has paused. */
  #endCalls(mustPause: () => boolean): boolean {
    this.#repeatableMemory?.close();
    this.#waitingForGrant.clear();
    this.#gzipQueue?.clear();
    this.#parked = undefined;
    this.#newCalls = [];
    return this.#http2.closeUntil(mustPause);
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
    this.#sweepUnread();
    this.#repeatableMemory?.sweep();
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

  /** Resets unread streams above the limit. */
  #sweepUnread(): void {
    const { unreadBytesMax, sweepMs } = this.#host.limits;
    const unread = this.#http2.sweepQueues();
    const excess = this.#http2.queued.unreadBytes > unreadBytesMax ? excessOf(unread, unreadBytesMax) : undefined;
    this.#excess = excess;
    for (const [method, streams] of excess ?? []) {
      const stallMs = this.#unreadStallMs(method, streams.length);
      const late = streams.filter(({ idleSweeps }) => idleSweeps * sweepMs >= stallMs);
      if (late.length === 0) continue;
      if (late.length === streams.length) excess!.delete(method);
      const fields = { method, streams: late.length, "limit-bytes": unreadBytesMax };
      this.#host.limitLog.report("unread", this.peer, this.now, fields);
      for (const stream of late) {
        this.#http2.reset(stream, ErrorCode.enhanceYourCalm);
        stream.user?.abort();
      }
    }
  }

  /** The time after which this number of streams above the limit are reset. */
  #unreadStallMs(method: string, count: number): number {
    const { unreadStallMs, connectionStallMs, runningCallsMax } = this.#host.limits;
    // Requests other than gRPC have no method and cannot be held back, so their number would keep growing.
    if (method === "" && count > runningCallsMax) return 0;
    return this.#parked?.has(method) === true ? unreadStallMs : connectionStallMs;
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
    const { requestStallMs, answerStallMs, sweepMs } = this.#host.limits;
    for (const stream of this.#http2.streams()) {
      const call = stream.user;
      if (call === undefined || stream.closed) continue;
      const waited = now - call.waitsSince;
      if (call.isRunning && waited >= requestStallMs) {
        if (call instanceof ServerCall && call.waitsForMemory) call.reject();
        else call.refuse(new GrpcError(GrpcStatus.cancelled, "the request was not received in time"));
      } else if (!call.isRunning && waited >= answerStallMs) {
        if (stream.heldBytes > 0 && stream.idleSweeps * sweepMs < answerStallMs) continue;
        // The client does not read the answer; or has read it, but never ended its own side.
        this.#http2.reset(stream, stream.localEnded ? ErrorCode.noError : ErrorCode.cancel);
      }
    }
  }

  /** Closes the socket immediately; running calls are aborted. */
  destroy(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#endCalls(() => false);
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
