/**
 * The gRPC server's side of one client connection. It does the I/O, and joins the socket, the
 * HTTP/2 state machine (`net/http2/connection.ts`) and the calls.
 *
 * All output of one event loop iteration is sent in one write. Responses that handlers give at once
 * are written when the input has been processed, and later responses at the end of their iteration.
 * While a write is pending, further output is collected for the next write.
 *
 * The connection's parts decide which calls may run (`admission.ts`), how much memory requests may
 * hold (`request-memory.ts`), and when a client is too slow (`timeouts.ts`, `pings.ts`).
 *
 * A connection ends in up to three stages:
 *
 * 1. Shutting down: the server is stopping and has announced it. Running calls may finish.
 * 2. Closing: the last output has been handed to the socket, and the calls are aborted. The
 *    connection waits up to `lingerMs` for the client to close its side.
 * 3. Closed: the socket is destroyed.
 *
 * Invariants:
 *
 * - Until the connection is closing, only one write is pending at a time. A write never exceeds the
 *   limit of HTTP/2's output buffer.
 * - The queued data of a client is limited to `queuedBytesMax`, plus a share of it for each method,
 *   plus the responses of the calls that were running when the limit was reached.
 * - A stream that the client does not read does not count for that limit: it neither holds back
 *   other streams nor ends the connection. `repeatableBytesMax` or `unreadBytesMax` limits its
 *   memory.
 * - When the connection ends, all calls are notified, and no timer or socket is left.
 */
import type { Duplex } from "node:stream";
import { plainBytes } from "../../../base/binary/bytes.ts";
import type { LogFields } from "../../../base/platform/log.ts";
import type { WorkMemory } from "../../../base/platform/work-memory.ts";
import { Http2Connection } from "../../http2/connection.ts";
import { type FieldBlock, OutgoingFields } from "../../http2/fields.ts";
import { ErrorCode } from "../../http2/frames.ts";
import type { Http2Listener } from "../../http2/listener.ts";
import type { BodyInParts, BodyOnDemand, Http2Stream } from "../../http2/stream.ts";
import type { CallConnection, HttpCallConnection } from "../calls/call-connection.ts";
import { ServerCall } from "../calls/call.ts";
import { HttpCall } from "../calls/http-call.ts";
import { RepeatableMemory } from "../calls/repeatable-messages.ts";
import { type DeadlineWheel, WheelEntry } from "../deadline-wheel.ts";
import { GzipQueue } from "../gzip-queue.ts";
import type {
  CallMeter,
  CallObserver,
  ClientSecurity,
  ConnectionMeters,
  ErrorMapper,
  Traffic,
} from "../handler.ts";
import type { LimitKind } from "../limit-log.ts";
import { Admission } from "./admission.ts";
import type { ConnectionCall, ConnectionSettings } from "./connection-settings.ts";
import { Pings } from "./pings.ts";
import { RequestMemory } from "./request-memory.ts";
import { Timeouts } from "./timeouts.ts";

/** The server as a connection sees it. The server also decides when the connection may work. */
export interface ConnectionHost extends ConnectionSettings {
  /** Calls the connection's `flush` at the end of this event loop iteration. */
  flushLater(connection: GrpcConnection): void;
  /**
   * Whether the connections have used up their common time slice, so that other work must run. The
   * first call in an iteration starts the slice.
   */
  isSliceOver(now: number): boolean;
  /** Calls the connection's `resume` in a later time slice. */
  resumeLater(connection: GrpcConnection): void;
  onClosed(connection: GrpcConnection): void;
}

type Stream = Http2Stream<ConnectionCall>;

/**
 * Up to this share of `queuedBytesMax`, a method queues its repeatable messages like ordinary
 * messages, which is faster.
 */
const SLACK_SHARE = 1 / 4;

/** Queued data up to this size is sent without waiting for the fair scheduling among clients. */
const UNSCHEDULED_BYTES_MAX = 64 * 1024;

/** The payload of the ping that follows a shutdown's first GOAWAY. Its last byte identifies it. */
const SHUTDOWN_PING = Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 2);

const NO_BYTES = new Uint8Array(0);
const NO_FIELDS = OutgoingFields.of();

const NOT_GRPC_HEADERS = OutgoingFields.of(
  { name: ":status", value: "415" },
  { name: "content-type", value: "text/plain; charset=utf-8" },
);
const NOT_GRPC_BODY = Buffer.from(
  "this port serves gRPC over HTTP/2; use HTTP/1.1 for /version, /health and /metrics\n",
);

export class GrpcConnection
  implements
    Http2Listener<ConnectionCall>,
    CallConnection<ServerCall>,
    HttpCallConnection<HttpCall>
{
  readonly peer: string;
  readonly security: ClientSecurity | undefined;
  readonly meters: ConnectionMeters | undefined;
  readonly requestMemory: RequestMemory;
  readonly admission: Admission;
  /** When the current input arrived, or when `sweep` last ran. It saves reading the clock. */
  now: number;

  readonly #host: ConnectionHost;
  readonly #socket: Duplex;
  readonly #http2: Http2Connection<ConnectionCall>;
  readonly #pings: Pings;
  readonly #timeouts: Timeouts;
  /** These two parts are created on first use. */
  #ownRepeatableMemory: RepeatableMemory | undefined;
  #gzipQueue: GzipQueue | undefined;

  /** Whether HTTP/2 is processing input. A flush follows that, so none needs to be scheduled. */
  #isReceiving = false;
  /** The input that waits for a later time slice. Undefined unless the socket is paused. */
  #unprocessedInput: Uint8Array | undefined;
  /**
   * The calls of the current input that may need a timer: they have a deadline, or they have ended
   * while their client may still send. Most are complete when the input has been processed, so
   * their timers are set only then.
   */
  #callsToTime: ServerCall[] = [];

  #isFlushScheduled = false;
  #isWriting = false;
  #writeStartedAt = 0;
  /** The buffer of the pending write. It returns to the pool when the write has finished. */
  #writeBuffer: Uint8Array = NO_BYTES;
  readonly #onWritten = (): void => this.#finishWrite();

  /**
   * While large responses are being sent, the meter of the call with the newest such response. It
   * decides when the queued data is sent, so that clients share the server fairly.
   */
  #schedulingMeter: CallMeter | undefined;
  /** Whether a meter has been asked for a slot to send in, and has not granted it yet. */
  #isAwaitingSendSlot = false;

  #hasSocketEnded = false;
  /** When the connection entered the stages that the header lists. */
  #shutdownAt: number | undefined;
  #closingAt: number | undefined;
  #isClosed = false;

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
    this.requestMemory = new RequestMemory(host, this);
    this.admission = new Admission(host, this, this.#http2, this.requestMemory);
    this.#pings = new Pings(host, this.#http2, this.now);
    this.#timeouts = new Timeouts(host.limits, this.#http2, this.now);

    socket.on("data", (chunk: Uint8Array) => this.#receive(plainBytes(chunk)));
    for (const event of ["end", "error", "close"]) socket.on(event, () => this.#onSocketEnd());
    // The output already has the server's SETTINGS.
    this.flush();
  }

  /** The number of calls whose streams are open. */
  get callCount(): number {
    return this.#http2.streamCount;
  }

  /** Whether the client has been sent a response, and has not closed the socket. */
  get isEstablished(): boolean {
    return this.#http2.answerFramesSent > 0 && !this.#hasSocketEnded;
  }

  // ---- What the calls use. `../calls/call-connection.ts` explains these members.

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

  get memory(): WorkMemory | undefined {
    return this.#host.memory;
  }

  get gzipQueue(): GzipQueue {
    this.#gzipQueue ??= new GzipQueue();
    return this.#gzipQueue;
  }

  get repeatableMemory(): RepeatableMemory {
    const sharedMemory = this.#host.repeatableMemory;
    if (sharedMemory !== undefined) return sharedMemory;
    this.#ownRepeatableMemory ??= new RepeatableMemory(this.#host.limits.repeatableBytesMax);
    return this.#ownRepeatableMemory;
  }

  readClock(): number {
    return this.#host.now();
  }

  logLimit(kind: LimitKind, fields: LogFields): void {
    this.#host.limitLog.report(kind, this.peer, this.now, fields);
  }

  hasSlack(path: string, bytes: number): boolean {
    const queuedBytes = this.#http2.queuedOf(path).bytes + (this.#gzipQueue?.waitingBytes ?? 0);
    return queuedBytes + bytes <= this.#host.limits.queuedBytesMax * SLACK_SHARE;
  }

  sendWholeResponse(
    stream: Stream,
    headers: OutgoingFields,
    prefix: Uint8Array,
    body: Uint8Array,
    trailers: OutgoingFields,
  ): void {
    this.#http2.answer(stream, headers, prefix, body, trailers);
    this.flushSoon();
  }

  sendHeaders(stream: Stream, headers: OutgoingFields): void {
    this.#http2.respond(stream, headers);
  }

  send(stream: Stream, prefix: Uint8Array, body: Uint8Array): boolean {
    return this.#http2.send(stream, prefix, body);
  }

  scheduleSendingBy(meter: CallMeter): void {
    this.#schedulingMeter = meter;
  }

  sendInParts(stream: Stream, prefix: Uint8Array, body: BodyInParts): void {
    this.#http2.sendInParts(stream, prefix, body);
    this.flushSoon();
  }

  sendOnDemand(stream: Stream, body: BodyOnDemand): void {
    this.#http2.sendOnDemand(stream, body);
    this.flushSoon();
  }

  resumeStream(stream: Stream): void {
    this.#http2.resume(stream);
    this.flushSoon();
  }

  finish(stream: Stream, fields: OutgoingFields): void {
    this.#http2.finish(stream, fields);
  }

  reset(stream: Stream, code: ErrorCode): void {
    this.#http2.reset(stream, code);
    this.flushSoon();
  }

  growWindow(stream: Stream, bytes: number): void {
    this.#http2.allow(stream, bytes);
    this.flushSoon();
  }

  holdStream(stream: Stream): void {
    this.#http2.hold(stream);
  }

  releaseStream(stream: Stream): void {
    this.#http2.release(stream);
  }

  onStatusSent(call: ServerCall): void {
    if (call.isStreamClosed) {
      this.wheel.cancel(call);
    } else if (this.#isReceiving) {
      this.#callsToTime.push(call);
    } else {
      this.#updateTimer(call);
    }
  }

  resetIfStillSending(call: HttpCall): void {
    const stream = call.stream as Stream;
    if (stream.remoteEnded || stream.closed) return;
    const check = new DelayedCheck(() => {
      if (stream.localEnded && !stream.remoteEnded) this.reset(stream, ErrorCode.noError);
    });
    this.wheel.set(check, this.#host.now() + this.#host.limits.lateClientMs);
  }

  // ---- Input from the socket.

  #receive(chunk: Uint8Array): void {
    if (this.#isClosed || this.#closingAt !== undefined) return;
    this.now = this.#host.now();
    this.#pings.onInput(this.now);

    let processedBytes = 0;
    if (!this.#host.isSliceOver(this.now)) processedBytes = this.#process(chunk);
    if (this.#isClosed || !this.mustPause()) return;

    // Each socket can deliver two megabytes in one iteration, unless it is paused.
    this.#socket.pause();
    this.#unprocessedInput = chunk.subarray(processedBytes);
    this.#host.resumeLater(this);
  }

  /**
   * Passes input to HTTP/2, and writes the responses that it has caused. Returns the number of
   * processed bytes, which is less than all if the time slice has ended.
   */
  #process(chunk: Uint8Array): number {
    this.#isReceiving = true;
    const processedBytes = this.#http2.receive(chunk, this.now);
    this.#isReceiving = false;

    if (this.#callsToTime.length > 0) this.#setTimersOfNewCalls();
    this.flush();
    return processedBytes;
  }

  /** Whether the time slice of the connections is over. */
  mustPause(): boolean {
    return this.#host.isSliceOver(this.#host.now());
  }

  /**
   * Aborts the calls and closes the connection. There may be thousands of calls, and many clients
   * may leave at once, so this work keeps to the time slices, too.
   */
  #onSocketEnd(): void {
    if (this.#isClosed || this.#hasSocketEnded) return;
    this.#hasSocketEnded = true;
    if (this.mustPause()) {
      this.#host.resumeLater(this);
    } else {
      this.resume();
    }
  }

  /** Continues the work that the end of a time slice has interrupted. */
  resume(): void {
    if (this.#isClosed) return;
    if (this.#hasSocketEnded || this.#closingAt !== undefined) {
      this.#continueClosing();
      return;
    }

    const input = this.#unprocessedInput;
    this.#unprocessedInput = undefined;
    if (input !== undefined && input.length > 0) this.#receive(input);

    const isPausedAgain = this.#unprocessedInput !== undefined;
    if (!isPausedAgain) this.#socket.resume();
  }

  #setTimersOfNewCalls(): void {
    const calls = this.#callsToTime;
    this.#callsToTime = [];
    for (const call of calls) this.#updateTimer(call);
  }

  /** Sets or cancels the one timer that a call has in the wheel. See `ServerCall.onDue`. */
  #updateTimer(call: ServerCall): void {
    if (call.isStreamClosed) {
      this.wheel.cancel(call);
    } else if (call.isRunning) {
      if (call.timeoutMs !== undefined) this.wheel.set(call, this.now + call.timeoutMs);
    } else if (call.stream.remoteEnded) {
      this.wheel.cancel(call);
    } else {
      // The call has ended, but its client is still sending.
      this.wheel.set(call, this.#host.now() + this.#host.limits.lateClientMs);
    }
  }

  // ---- Events of HTTP/2. `Http2Listener` explains these methods.

  /**
   * Like grpc-go, the server accepts a gRPC call whose headers or content length violate HTTP/2,
   * unless it has the header `connection`.
   */
  toleratesBreach(fields: FieldBlock): boolean {
    return this.#host.router.routeOf(fields).isGrpc && fields.get("connection") === undefined;
  }

  onLimit(limit: "streams" | "fields"): void {
    const { limits, http2Limits } = this.#host;
    if (limit === "fields") {
      this.logLimit("metadata", { "limit-bytes": limits.fieldBytesMax });
    } else {
      this.logLimit("streams", { limit: http2Limits.streamsMax, flag: "--max-concurrent-streams" });
    }
  }

  onRequest(stream: Stream, fields: FieldBlock, ended: boolean): void {
    const route = this.#host.router.routeOf(fields);
    if (!route.isGrpc) {
      this.#startHttpCall(stream, fields, ended);
      return;
    }

    const call = new ServerCall(this, stream, fields, route, this.now);
    stream.user = call;
    if (route.handler !== undefined) {
      // HTTP/2 counts the queued data of each group, so the limits can apply to each method.
      stream.group = route.path;
      stream.isUrgent = route.handler.kind !== "serverStreaming" && route.handler.isUrgent === true;
    }
    if (route.timeoutMs !== undefined) this.#callsToTime.push(call);
    call.start(ended);
  }

  #startHttpCall(stream: Stream, fields: FieldBlock, ended: boolean): void {
    const { httpService } = this.#host;
    if (httpService === undefined || fields.get(":method") === "CONNECT") {
      this.#rejectAsNotGrpc(stream);
      return;
    }
    const call = new HttpCall(this, stream, httpService.bodyBytesMax);
    stream.user = call;
    void call.run(fields, ended, httpService.answer);
  }

  #rejectAsNotGrpc(stream: Stream): void {
    this.#http2.respond(stream, NOT_GRPC_HEADERS);
    this.#http2.send(stream, NO_BYTES, NOT_GRPC_BODY);
    this.#http2.finish(stream, NO_FIELDS);
    if (!stream.remoteEnded) this.#http2.reset(stream, ErrorCode.noError);
  }

  onData(stream: Stream, bytes: Uint8Array, start: number, end: number, ended: boolean): void {
    stream.user?.receive(bytes, start, end, ended);
  }

  onTrailers(stream: Stream): void {
    stream.user?.endInput();
  }

  onReset(stream: Stream): void {
    stream.user?.abort();
  }

  onDrain(stream: Stream): void {
    stream.user?.onDrain();
  }

  /**
   * Counts the ping, except where gRPC shares a TLS port with HTTP. etcd serves such a port with
   * Go's HTTP/2 server, which does not limit pings.
   */
  onPing(): void {
    const sharesTlsWithHttp = this.security !== undefined && this.#host.httpService !== undefined;
    if (!sharesTlsWithHttp) this.#pings.onPing(this.now);
  }

  onPong(payload: Uint8Array): void {
    this.#pings.onPong(payload);
    const hasClientSeenShutdown = payload[7] === SHUTDOWN_PING[7] && this.#shutdownAt !== undefined;
    if (hasClientSeenShutdown) this.#http2.refuseStreams();
  }

  // ---- Output to the socket.

  /** Writes the output after the current input, or else at the end of this iteration. */
  flushSoon(): void {
    if (this.#isReceiving || this.#isFlushScheduled || this.#isClosed) return;
    this.#isFlushScheduled = true;
    this.#host.flushLater(this);
  }

  /**
   * Runs the parked calls that may run now, and writes the output. While a write is pending, both
   * wait for its end, which flushes again.
   */
  flush(): void {
    this.#isFlushScheduled = false;
    if (this.#isClosed || this.#closingAt !== undefined) return;

    if (!this.#isWriting) {
      this.admission.unparkCalls();
      if (this.#schedulingMeter === undefined) {
        this.#sendQueued();
      } else {
        this.#sendQueuedFairly(this.#schedulingMeter);
      }
    }
    this.#closeIfDone();
  }

  /** Moves data from the streams' queues to the output buffer, and writes that buffer. */
  #sendQueued(): void {
    if (this.#http2.hasQueue) this.#http2.pump();
    if (this.#http2.outputBytes > 0) this.#write();
  }

  /**
   * Sends the streams' queued data when the meter grants this client a slot. Small responses are
   * already in the output buffer, and do not wait.
   */
  #sendQueuedFairly(meter: CallMeter): void {
    const { bytes, unreadBytes } = this.#http2.queued;
    if (bytes - unreadBytes <= UNSCHEDULED_BYTES_MAX) {
      this.#schedulingMeter = undefined;
      this.#sendQueued();
      return;
    }

    if (this.#http2.hasQueue && !this.#isAwaitingSendSlot) {
      this.#isAwaitingSendSlot = true;
      meter.sendInTurn(() => this.#onSendSlot());
    }
    // The meter may have granted the slot at once, which has started a write.
    if (!this.#isWriting && this.#http2.outputBytes > 0) this.#write();
  }

  #onSendSlot(): void {
    this.#isAwaitingSendSlot = false;
    if (this.#isClosed || this.#closingAt !== undefined) return;
    // The end of the pending write asks for another slot.
    if (this.#isWriting) return;
    this.#sendQueued();
    this.#closeIfDone();
  }

  #write(): void {
    this.#isWriting = true;
    this.#writeStartedAt = this.now;
    this.#writeBuffer = this.#http2.takeOutput();
    this.#socket.write(this.#writeBuffer, this.#onWritten);
  }

  #finishWrite(): void {
    this.#isWriting = false;
    if (!this.#isClosed) this.#host.buffers.give(this.#writeBuffer);
    this.#writeBuffer = NO_BYTES;

    // A write that the kernel accepts at once finishes in the same iteration. Without the check of
    // the time slice, a fast reader could therefore keep the event loop busy.
    const hasMoreWork = this.#http2.hasQueue || this.admission.hasParkedCalls;
    if (hasMoreWork && this.mustPause()) {
      this.flushSoon();
    } else {
      this.flush();
    }
  }

  // ---- Timeouts, and the end of the connection.

  /** Checks all timeouts of the connection and its calls. The server calls it every `sweepMs`. */
  sweep(now: number): void {
    this.now = now;
    const { lingerMs, connectionStallMs } = this.#host.limits;
    if (this.#closingAt !== undefined) {
      if (now - this.#closingAt >= lingerMs) this.destroy();
      return;
    }

    // A client that does not acknowledge the shutdown's ping must not be served forever.
    const isShutdownOverdue = this.#shutdownAt !== undefined && now - this.#shutdownAt >= lingerMs;
    if (isShutdownOverdue) this.#http2.refuseStreams();

    const isWriteStalled = this.#isWriting && now - this.#writeStartedAt >= connectionStallMs;
    if (isWriteStalled) {
      this.destroy();
      return;
    }

    this.#timeouts.checkProtocol(now);
    this.admission.sweep(now);
    this.#ownRepeatableMemory?.sweep();
    this.#timeouts.checkSendProgress(now, this.admission.isFull);
    if (this.#pings.sweep(now) === "dead") {
      this.destroy();
      return;
    }
    this.#timeouts.checkCalls(now);
    this.flush();
  }

  /**
   * Starts a graceful shutdown, which lets the running calls finish. New calls may already be on
   * their way, so they are served until a ping shows that the client has received the GOAWAY.
   */
  shutDown(): void {
    if (this.#shutdownAt !== undefined || this.#isClosed) return;
    this.now = this.#host.now();
    this.#shutdownAt = this.now;
    this.#http2.announceShutdown();
    this.#http2.ping(SHUTDOWN_PING);
    this.flush();
  }

  /** Starts closing if HTTP/2 has failed, or if all streams and output after a GOAWAY are done. */
  #closeIfDone(): void {
    const http2 = this.#http2;
    const isDone = http2.fault !== undefined || (http2.isDrained && http2.outputBytes === 0);
    if (isDone) this.#startClosing();
  }

  /** Stops processing input, sends the remaining output, and ends this side of the socket. */
  #startClosing(): void {
    if (this.#closingAt !== undefined) return;
    this.#closingAt = this.#host.now();

    const { fault } = this.#http2;
    if (fault?.code === ErrorCode.enhanceYourCalm) {
      this.#host.limitLog.report("closed", this.peer, this.#closingAt, { reason: fault.text });
    }

    // Nothing follows this output, so it need not wait for a pending write.
    if (this.#http2.outputBytes > 0) this.#socket.write(this.#http2.takeOutput());
    const areCallsAborted = this.#abortCalls(() => this.mustPause());
    if (!areCallsAborted) this.#host.resumeLater(this);
    this.#socket.end();
  }

  #continueClosing(): void {
    const areCallsAborted = this.#abortCalls(() => this.mustPause());
    if (!areCallsAborted) {
      this.#host.resumeLater(this);
    } else if (this.#hasSocketEnded) {
      this.destroy();
    } else {
      // A paused socket would not report that the client has closed its side.
      this.#socket.resume();
    }
  }

  /** Aborts all calls. Returns false if `mustPause` has interrupted it, and some calls are left. */
  #abortCalls(mustPause: () => boolean): boolean {
    this.#ownRepeatableMemory?.close();
    this.requestMemory.clear();
    this.#gzipQueue?.clear();
    this.admission.clear();
    this.#callsToTime = [];
    return this.#http2.closeUntil(mustPause);
  }

  /** Closes the socket immediately, and aborts the running calls. */
  destroy(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#abortCalls(() => false);
    this.#socket.destroy();
    this.#host.onClosed(this);
  }
}

/** An entry of the deadline wheel that calls a function when it is due. */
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
