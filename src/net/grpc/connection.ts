/**
 * The I/O of a connection: connects a socket, the HTTP/2 protocol (`net/http2/connection.ts`) and
 * the calls.
 *
 * All output of a turn of the event loop is sent in one write: synchronous answers when their input
 * was processed, other answers at the end of the turn. During a write, further output is collected
 * for the next one.
 *
 * Its parts decide which calls may run (`admission.ts`), how much memory requests hold
 * (`request-memory.ts`), and when a client is too slow (`timeouts.ts`, `pings.ts`).
 *
 * Invariants:
 *
 * - Only one write is pending at a time, and it never exceeds the output's limit.
 * - Queued data of a client is limited to `queuedBytesMax`, plus a share of it for each method,
 *   plus the answers of calls that were running when the limit was reached.
 * - A stream that the client does not read does not count for that: it neither holds back the
 *   others nor ends the connection. Its memory is limited by `repeatableBytesMax` or
 *   `unreadBytesMax`.
 * - When the connection ends, all calls are notified, and no timer or socket is left.
 */
import type { Duplex } from "node:stream";
import { plainBytes } from "../../base/binary/bytes.ts";
import { Http2Connection } from "../http2/connection.ts";
import type { Http2Listener } from "../http2/listener.ts";
import { type FieldBlock, OutgoingFields } from "../http2/fields.ts";
import { ErrorCode } from "../http2/frames.ts";
import type { BodyInParts, BodyOnDemand, Http2Stream } from "../http2/stream.ts";
import { Admission } from "./admission.ts";
import type { ConnectionCall, ConnectionSettings } from "./connection-settings.ts";
import { Pings } from "./pings.ts";
import { RequestMemory } from "./request-memory.ts";
import { Timeouts } from "./timeouts.ts";
import { ServerCall } from "./call.ts";
import type { CallConnection, HttpCallConnection } from "./call-connection.ts";
import { type DeadlineWheel, WheelEntry } from "./deadline-wheel.ts";
import { GzipQueue } from "./gzip-queue.ts";
import type {
  CallMeter,
  CallObserver,
  ClientSecurity,
  ConnectionMeters,
  ErrorMapper,
  Traffic,
} from "./handler.ts";
import { HttpCall } from "./http-call.ts";
import type { LimitKind } from "./limit-log.ts";
import { RepeatableMemory } from "./repeatable-messages.ts";
import type { WorkMemory } from "../../base/platform/work-memory.ts";
import type { LogFields } from "../../base/platform/log.ts";

/** The server of a connection, which also decides when it runs. */
export interface ConnectionHost extends ConnectionSettings {
  /** Calls `flush` at the end of the turn. */
  flushLater(connection: GrpcConnection): void;
  /**
   * Whether enough input was processed in this turn, so that other work must run. The first call
   * begins a turn.
   */
  isTurnOver(now: number): boolean;
  /** Calls `resume` in a later turn. */
  resumeLater(connection: GrpcConnection): void;
  onClosed(connection: GrpcConnection): void;
}

/**
 * The part of `queuedBytesMax` up to which a method queues repeatable messages like any others,
 * which is faster.
 */
const SLACK_SHARE = 1 / 4;

/** Queued data up to this size does not wait for the client's turn. */
const SENT_AT_ONCE_BYTES_MAX = 64 * 1024;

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
  implements
    Http2Listener<ConnectionCall>,
    CallConnection<ServerCall>,
    HttpCallConnection<HttpCall>
{
  readonly #host: ConnectionHost;
  readonly #socket: Duplex;
  readonly peer: string;
  readonly security: ClientSecurity | undefined;
  readonly meters: ConnectionMeters | undefined;
  readonly #http2: Http2Connection<ConnectionCall>;
  readonly requests: RequestMemory;
  readonly admission: Admission;
  readonly #pings: Pings;
  readonly #timeouts: Timeouts;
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
  #repeatableMemory: RepeatableMemory | undefined;
  #gzipQueue: GzipQueue | undefined;

  #shutdownAt: number | undefined;
  #closingAt: number | undefined;
  #closed = false;

  constructor(
    host: ConnectionHost,
    socket: Duplex,
    peer: string,
    security: ClientSecurity | undefined,
  ) {
    this.#host = host;
    this.#socket = socket;
    this.peer = peer;
    this.security = security;
    this.meters = host.meters?.();
    this.now = host.now();
    const { buffers, http2Limits, fieldMemory } = host;
    const allocate = (bytesMin: number): Uint8Array => buffers.take(bytesMin);
    this.#http2 = new Http2Connection(http2Limits, this, this.now, allocate, fieldMemory);
    this.requests = new RequestMemory(host, this);
    this.admission = new Admission(host, this, this.#http2, this.requests);
    this.#pings = new Pings(host, this.#http2, this.now);
    this.#timeouts = new Timeouts(host.limits, this.#http2, this.now);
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
    this.#gzipQueue ??= new GzipQueue();
    return this.#gzipQueue;
  }
  get repeatableMemory(): RepeatableMemory {
    const sharedMemory = this.#host.repeatableMemory;
    if (sharedMemory !== undefined) return sharedMemory;
    this.#repeatableMemory ??= new RepeatableMemory(this.#host.limits.repeatableBytesMax);
    return this.#repeatableMemory;
  }
  get memory(): WorkMemory | undefined {
    return this.#host.memory;
  }
  get callCount(): number {
    return this.#http2.streamCount;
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
    this.#pings.onInput(this.now);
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
   * Like grpc-go, accepts calls with headers or a length that violate HTTP/2, except for those with
   * the header `connection`.
   */
  toleratesBreach(fields: FieldBlock): boolean {
    return this.#host.router.routeOf(fields).isGrpc && fields.get("connection") === undefined;
  }

  onLimit(limit: "streams" | "fields"): void {
    const { limitLog, limits, http2Limits } = this.#host;
    if (limit === "fields") {
      limitLog.report("metadata", this.peer, this.now, { "limit-bytes": limits.fieldBytesMax });
    } else {
      limitLog.report("streams", this.peer, this.now, {
        limit: http2Limits.streamsMax,
        flag: "--max-concurrent-streams",
      });
    }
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

  onData(
    stream: Http2Stream<ConnectionCall>,
    bytes: Uint8Array,
    start: number,
    end: number,
    ended: boolean,
  ): void {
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

  /** Where gRPC shares TLS with HTTP, etcd uses Go's HTTP/2 server, which does not count pings. */
  onPing(): void {
    if (this.security === undefined || this.#host.plain === undefined) this.#pings.onPing(this.now);
  }

  onPong(payload: Uint8Array): void {
    this.#pings.onPong(payload);
    if (payload[7] === SHUTDOWN_PING[7] && this.#shutdownAt !== undefined) {
      this.#http2.refuseStreams();
    }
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
      this.admission.unpark();
      if (this.#largeSender !== undefined) this.#sendLarge(this.#largeSender);
      else this.#sendQueued();
    }
    this.#closeIfDone();
  }

  #sendQueued(): void {
    if (this.#http2.hasQueue) this.#http2.pump();
    if (this.#http2.outputBytes > 0) this.#write();
  }

  /**
   * Queued data waits for the client's turn. What is in the output already, as small answers are,
   * does not.
   */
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
    // The end of the write asks again.
    if (this.#closed || this.#closingAt !== undefined || this.#writing) return;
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
    // A write that the kernel accepts at once finishes in the same turn, so a fast reader could
    // keep the event loop busy.
    if ((this.#http2.hasQueue || this.admission.hasParked) && this.mustPause()) this.flushSoon();
    else this.flush();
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
    this.requests.clear();
    this.#gzipQueue?.clear();
    this.admission.clear();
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
    if (this.#shutdownAt !== undefined && now - this.#shutdownAt >= limits.lingerMs) {
      this.#http2.refuseStreams();
    }
    if (this.#writing && now - this.#writingSince >= limits.connectionStallMs) {
      return this.destroy();
    }
    this.#timeouts.sweepGreeting(now);
    this.admission.sweep(now);
    this.#repeatableMemory?.sweep();
    this.#timeouts.sweepStall(now, this.admission.isFull);
    if (this.#pings.sweep(now) === "dead") return this.destroy();
    this.#timeouts.sweepCalls(now);
    this.flush();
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
