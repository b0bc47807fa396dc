/**
 * One gRPC call on the server, from its headers to its status. The call receives the request, runs
 * the handler, and decides how the call ends.
 *
 * Most calls are one small request in one frame, with one response. Such a call needs only this
 * object, and writes its response directly to the connection's output. Everything else is created
 * on first use: the abort signal, the meter (which records the client's usage), a `CallInput` for
 * input that is more than one plain frame, and a `CallOutput` for output that is more than one
 * plain message. For the same reason, the call is its own entry in the server's list of deadlines
 * (`../deadline-wheel.ts`).
 *
 * A request may have to wait three times before its handler runs:
 *
 * 1. A large message waits for a grant, which is memory that its connection sets aside for it
 *    (`../connection/request-memory.ts`).
 * 2. Under a memory limit, a large request waits for a reservation in the server's budget.
 * 3. A complete request is parked (queued) while its method has too many running calls, or is
 *    congested, which means that the client has not read enough of its responses
 *    (`../connection/admission.ts`).
 *
 * Invariants:
 *
 * - A call ends once, with one status. Nothing is sent after the status.
 * - A request above the size limit is rejected after its length prefix, and the client is asked to
 *   stop sending.
 * - A response above the size limit ends the call before any of its bytes is sent.
 * - The `ErrorMapper` sees every error before a status is sent for it.
 * - A handler receives messages in the order in which they were sent, even if some are compressed.
 */
import { readUint32BE } from "../../../base/binary/bytes.ts";
import type { Reservation } from "../../../base/platform/byte-budget.ts";
import { SMALL_REQUEST_BYTES } from "../../../base/platform/work-memory.ts";
import { type FieldBlock, type OutgoingField, OutgoingFields } from "../../http2/fields.ts";
import { ErrorCode } from "../../http2/frames.ts";
import { WheelEntry } from "../deadline-wheel.ts";
import {
  encodeStatusText,
  maybeTooLargeToSend,
  messagePrefix,
  PayloadFormat,
  PREFIX_BYTES,
  tooLargeToReceive,
  writePrefix,
} from "../framing.ts";
import type {
  CallMeter,
  ClientSecurity,
  Handler,
  HandlerKind,
  MessageCounters,
  MessageInParts,
  UnaryCall,
} from "../handler.ts";
import type { Route } from "../route.ts";
import { GrpcError, GrpcStatus } from "../status.ts";
import type { CallConnection, CallStream } from "./call-connection.ts";
import { CallInput, type ReceivingCall } from "./call-input.ts";
import { CallMessages, type StreamingCall } from "./call-messages.ts";
import { CallOutput, type SendingCall } from "./call-output.ts";

/**
 * The trailers of a successful call. gRPC makes the empty `grpc-message` optional, but etcd sends
 * it, and the Erlang client `eetcd` relies on that.
 */
const OK_TRAILERS = OutgoingFields.constant(["grpc-status", "0"], ["grpc-message", ""]);

/** A scratch buffer for all calls. The connection copies a prefix before the next is written. */
const scratchPrefix = messagePrefix(0);

/**
 * The reasons of aborted signals. They are created once, because collecting a stack trace is
 * expensive, and useless here.
 */
const CALL_ENDED = new Error("the call has ended");
const CLIENT_DISCONNECTED = new Error("the client has disconnected");

type CallState =
  | "running"
  /** The status is decided. It may still be queued behind the response. */
  | "ended"
  /** The stream was reset or the connection was lost, so the client gets no status. */
  | "aborted";

/** The `handle` function of one kind of handler. */
type Handle<Kind extends HandlerKind> = Extract<Handler, { kind: Kind }>["handle"];

export class ServerCall
  extends WheelEntry
  implements UnaryCall, ReceivingCall, SendingCall, StreamingCall
{
  /** When the request's headers were received. */
  readonly receivedAt: number;
  /**
   * Since when the server has been waiting for the client to send a message or, after the end of
   * the call, to read the response. It is `Infinity` while the client owes neither, so that no
   * timeout applies.
   */
  awaitingClientSince: number;

  /** The size of this call's grant for a large message. `RequestMemory` sets it. */
  grantedBytes = 0;
  /** The bytes of an incomplete or waiting request that `RequestMemory` counts without a grant. */
  heldBytes = 0;
  /** The complete request, while it waits for a reservation or for `Admission`. */
  parkedRequest: Uint8Array | undefined = undefined;
  /** Whether `Admission` will call `onDrain` when the method is no longer congested. */
  isAwaitingCongestionEnd = false;

  readonly #connection: CallConnection<ServerCall>;
  readonly #stream: CallStream;
  readonly #requestFields: FieldBlock;
  readonly #route: Route;

  #state: CallState = "running";
  /** Whether the single request of a unary or server-streaming call has been received. */
  #hasRequest = false;
  #hasSentHeaders = false;
  /** Whether a unary or server-streaming handler has been called, and has not finished. */
  #isHandlerPending = false;
  /** Whether the call ended while its handler was pending, so that the connection holds its stream. */
  #isStreamHeld = false;
  /** Whether the call counts towards `runningCallsMax`. */
  #isCountedAsRunning = false;

  #input: CallInput<ServerCall> | undefined = undefined;
  #output: CallOutput<ServerCall> | undefined = undefined;
  /** The handler's view of a bidirectional call. Undefined for the other kinds of calls. */
  #messages: CallMessages | undefined = undefined;
  /** Wakes a server-streaming call that waits for space in its queue. */
  #drainWaiter: (() => void) | undefined = undefined;

  /**
   * Under a memory limit, the reservation of a large request until its handler is done, or the
   * reservation of a response while it is compressed.
   */
  #reservation: Reservation | undefined = undefined;

  #abortController: AbortController | undefined = undefined;
  /** Is set at the end of the call, so that a signal that is created later is aborted, too. */
  #abortReason: Error | undefined = undefined;

  #meter: CallMeter | undefined = undefined;
  /** What the call has received and sent without a meter. A later meter is told about both. */
  #unmeteredRequest: Uint8Array | undefined = undefined;
  #unmeteredSentBytes = 0;

  constructor(
    connection: CallConnection<ServerCall>,
    stream: CallStream,
    requestFields: FieldBlock,
    route: Route,
    now: number,
  ) {
    super();
    this.#connection = connection;
    this.#stream = stream;
    this.#requestFields = requestFields;
    this.#route = route;
    this.receivedAt = now;
    this.awaitingClientSince = now;
  }

  // ---- What the handler reads. The interface `Call` explains these members.

  get path(): string {
    return this.#route.path;
  }

  get peer(): string {
    return this.#connection.peer;
  }

  get security(): ClientSecurity | undefined {
    return this.#connection.security;
  }

  get signal(): AbortSignal {
    if (this.#abortController === undefined) {
      this.#abortController = new AbortController();
      if (this.#abortReason !== undefined) this.#abortController.abort(this.#abortReason);
    }
    return this.#abortController.signal;
  }

  get isAbandoned(): boolean {
    if (this.#state !== "running") return true;
    const { timeoutMs } = this.#route;
    return timeoutMs !== undefined && this.#connection.readClock() >= this.receivedAt + timeoutMs;
  }

  get meter(): CallMeter | undefined {
    if (this.#meter === undefined) {
      const meter = this.#connection.meters?.meterOf(this, this.#route.handler!.kind);
      if (meter !== undefined) this.#attachMeter(meter);
    }
    return this.#meter;
  }

  metadata(name: string): string | undefined {
    return this.#requestFields.get(name);
  }

  binaryMetadata(name: string): readonly Uint8Array[] {
    // Several values may be sent as separate headers, or in one header with commas between them.
    const texts = this.#requestFields.all(name).flatMap((value) => value.split(","));
    return texts.map((text) => Buffer.from(text, "base64"));
  }

  // ---- What the connection and its parts read.

  get stream(): CallStream {
    return this.#stream;
  }

  get isRunning(): boolean {
    return this.#state === "running";
  }

  /** Whether both directions of the stream have ended, or the stream was reset. */
  get isStreamClosed(): boolean {
    return this.#stream.closed;
  }

  /** The timeout that the client has set, counted from `receivedAt`. */
  get timeoutMs(): number | undefined {
    return this.#route.timeoutMs;
  }

  get hasRequest(): boolean {
    return this.#hasRequest;
  }

  get hasLargeResponses(): boolean {
    const handler = this.#route.handler!;
    return handler.kind !== "bidirectional" && handler.hasLargeAnswers === true;
  }

  /** Whether a large request of this call must wait for a reservation under the memory limit. */
  get needsReservation(): boolean {
    return this.#connection.memory !== undefined && this.hasLargeResponses;
  }

  /**
   * Whether the call waits for a grant or a reservation under the server's memory limit. Its client
   * cannot send the rest of the message until then.
   */
  get isWaitingForMemory(): boolean {
    return this.#input?.isAwaitingGrant === true && this.#connection.memory !== undefined;
  }

  // ---- Receiving the request.

  /**
   * Starts the call after its headers. A bidirectional handler runs at once, and any other handler
   * when the request has arrived.
   *
   * @param ended whether the headers have ended the client's side, so that there is no body
   */
  start(ended: boolean): void {
    const { handler, rejection } = this.#route;
    if (handler !== undefined) {
      this.#connection.observer?.started(this.path, handler.kind);
      if (handler.kind !== "unary") {
        this.#meter = this.#connection.meters?.meterOf(this, handler.kind);
      }
    }

    if (rejection !== undefined) {
      this.endWithError(rejection);
    } else if (handler!.kind === "bidirectional") {
      this.#runBidirectional(handler!.handle);
    }
    if (ended) this.endInput();
  }

  /** Processes the content of a DATA frame, which is `[start, end)` of `bytes`. */
  receive(bytes: Uint8Array, start: number, end: number, ended: boolean): void {
    if (this.#state !== "running") return;

    const takesSingleRequest = this.#messages === undefined;
    if (takesSingleRequest) {
      // Like grpc-go, ignore everything after the single request.
      if (this.#hasRequest) {
        if (ended) this.endInput();
        return;
      }

      // The usual request is one uncompressed message that fills its frame. It needs no
      // `CallInput`.
      const size = end - start - PREFIX_BYTES;
      const isOnePlainMessage =
        this.#input === undefined &&
        size >= 0 &&
        bytes[start] === PayloadFormat.plain &&
        readUint32BE(bytes, start + 1) === size;
      if (isOnePlainMessage) {
        const { messageBytesMax } = this.#connection;
        if (size > messageBytesMax) {
          this.endWithError(tooLargeToReceive(size, messageBytesMax));
        } else {
          this.onMessage(bytes.subarray(start + PREFIX_BYTES, end));
        }
        return;
      }
    }

    this.#reservation?.onProgress(end - start);
    this.#ensureInput().receive(bytes, start, end, ended);
  }

  /** Called when the client has finished sending. Earlier messages may still wait in the input. */
  endInput(): void {
    if (this.#state !== "running") return;
    this.awaitingClientSince = Infinity;
    // Like grpc-go, ignore everything after the single request.
    if (!this.#hasRequest) this.#ensureInput().end();
  }

  /** Called when the client has finished sending, and all its messages have been delivered. */
  onInputEnd(): void {
    if (this.#messages !== undefined) {
      this.#messages.deliverEnd();
    } else {
      // The client has ended its side without sending the request.
      this.endWithError(new GrpcError(GrpcStatus.unknown, "EOF"));
    }
  }

  /** Takes a complete, uncompressed message from the client. */
  onMessage(message: Uint8Array): void {
    this.#connection.traffic.receivedBytes += message.length;
    if (this.#meter !== undefined) {
      this.#meter.onReceived(message);
    } else if (this.#connection.meters !== undefined) {
      this.#unmeteredRequest ??= message;
    }

    if (this.#messages !== undefined) {
      this.#guard(() => this.#messages!.deliver(message));
    } else if (!this.#hasRequest) {
      this.#onRequest(message);
    }
  }

  #onRequest(request: Uint8Array): void {
    this.#hasRequest = true;
    this.awaitingClientSince = Infinity;
    if (request.length > SMALL_REQUEST_BYTES && this.needsReservation) {
      this.#admitWithReservation(request);
    } else {
      this.#connection.admission.admit(this, request);
    }
  }

  #ensureInput(): CallInput<ServerCall> {
    this.#input ??= new CallInput<ServerCall>(this, this.#connection, this.#route);
    return this.#input;
  }

  // ---- The memory of the request.

  /**
   * Called when the connection has granted memory for the rest of a large message. The client may
   * send that rest as soon as the call also has a reservation, if it needs one.
   */
  onGrant(): void {
    const input = this.#input!;
    if (!this.needsReservation) {
      input.allowRestOfMessage();
      return;
    }
    this.#reserve(input.currentMessageBytes, () => {
      this.awaitingClientSince = this.#connection.now;
      input.allocateCurrentMessage();
      input.allowRestOfMessage();
    });
  }

  /**
   * Admits a large, complete request once it has a reservation. A new reservation is needed in two
   * cases. A request that needed no grant has no reservation yet. And a compressed request has
   * reserved only its compressed size.
   */
  #admitWithReservation(request: Uint8Array): void {
    const isFullyReserved = this.#reservation !== undefined && !this.#route.gzip;
    if (isFullyReserved) {
      this.#connection.admission.admit(this, request);
      return;
    }

    this.#reserve(request.length, () => this.#connection.admission.admit(this, request));
    if (this.#reservation?.isWaiting === true) {
      this.parkedRequest = request;
      this.#connection.requestMemory.setHeldBytes(this, request.length);
    }
  }

  /**
   * Replaces the call's reservation by one of `bytes`, and calls `onReserved` when the budget has
   * granted it. Until the handler runs, the budget may revoke the reservation of a stalled client.
   */
  #reserve(bytes: number, onReserved: () => void): void {
    this.#releaseReservation();
    const reservation = this.#connection.memory!.requestReservation(this.peer, bytes);
    this.#reservation = reservation;

    const proceed = (): void => {
      // Releasing a reservation also ends the wait for it.
      const wasReleased = this.#reservation !== reservation;
      if (wasReleased) return;
      reservation.watchClient(() => {
        this.#connection.logLimit("stalled", { method: this.path });
        this.rejectForMemory();
      });
      onReserved();
    };

    const wait = reservation.take(bytes);
    if (wait === undefined) {
      proceed();
    } else {
      void wait.then(proceed);
    }
  }

  #releaseReservation(): void {
    this.#reservation?.release();
    this.#reservation = undefined;
  }

  /** Releases what the request has taken of its connection's `RequestMemory`. */
  #releaseRequestMemory(): void {
    this.parkedRequest = undefined;
    if (this.heldBytes > 0) this.#connection.requestMemory.setHeldBytes(this, 0);
    this.#connection.requestMemory.releaseGrant(this);
  }

  /**
   * Ends the call for lack of memory. A single request is reset with REFUSED_STREAM, which tells
   * the client that no handler has seen it, so that the client sends it again. The handler of a
   * bidirectional call has already run, so that call gets a status instead.
   */
  rejectForMemory(): void {
    if (this.#messages !== undefined) {
      const text = "too many requests of this connection are incomplete";
      this.endWithError(new GrpcError(GrpcStatus.unavailable, text));
      return;
    }
    this.#connection.reset(this.#stream, ErrorCode.refusedStream);
    this.abort(GrpcStatus.unavailable);
  }

  // ---- Running the handler.

  /** Calls the handler with the single request. `Admission` decides when. */
  runRequest(request: Uint8Array): void {
    if (this.#state !== "running") return;
    if (this.parkedRequest !== undefined || this.heldBytes > 0) this.#releaseRequestMemory();
    this.#reservation?.unwatchClient();

    this.#isCountedAsRunning = this.hasLargeResponses;
    if (this.#isCountedAsRunning) this.#connection.admission.countRunning(this.path, 1);

    const handler = this.#route.handler!;
    if (handler.kind === "unary") {
      this.#runUnary(handler.handle, request);
    } else if (handler.kind === "serverStreaming") {
      void this.#runServerStreaming(handler.handle, request);
    }
  }

  #stopCountingAsRunning(): void {
    if (!this.#isCountedAsRunning) return;
    this.#isCountedAsRunning = false;
    this.#connection.admission.countRunning(this.path, -1);
  }

  /** Frees what the call has kept for its pending handler, which has now finished. */
  #onHandlerDone(): void {
    this.#isHandlerPending = false;
    this.#releaseReservation();
    if (this.#isStreamHeld) this.#connection.releaseStream(this.#stream);
  }

  /** Runs code of a bidirectional handler, unless the call has ended. An exception ends the call. */
  #guard(work: () => void): void {
    if (this.#state !== "running") return;
    try {
      work();
    } catch (error) {
      this.endWithError(error);
    }
  }

  /** Returns the observer's counters for a streaming call. Unary calls do not use counters. */
  #messageCounters(): MessageCounters | undefined {
    return this.#connection.observer?.messagesOf?.(this.path, this.#route.handler!.kind);
  }

  // ---- Unary calls.

  #runUnary(handle: Handle<"unary">, request: Uint8Array): void {
    try {
      const response = handle(request, this);
      if (response instanceof Promise) {
        this.#awaitResponse(response);
      } else if (response !== undefined) {
        this.#respond(response);
      } else if (this.#state === "running" && !this.#hasSentHeaders) {
        // The handler has not used `answer`, `answerInParts` or `fail` yet, so it will do so later.
        this.#isHandlerPending = true;
      }
    } catch (error) {
      this.endWithError(error);
    }
  }

  #awaitResponse(response: Promise<Uint8Array>): void {
    this.#isHandlerPending = true;
    response.then(
      (message) => this.answer(message),
      (error: unknown) => this.fail(error),
    );
  }

  answer(message: Uint8Array): void {
    if (this.#isHandlerPending) this.#onHandlerDone();
    this.#respond(message);
  }

  fail(error: unknown): void {
    if (this.#isHandlerPending) this.#onHandlerDone();
    this.endWithError(error);
  }

  answerInParts(message: MessageInParts): void {
    if (this.#isHandlerPending) this.#onHandlerDone();
    const { room: reservation, size } = message;
    if (this.#state !== "running" || this.endIfTooLarge(size)) {
      reservation?.release();
      return;
    }

    const output = this.#ensureOutput();
    if (!output.tryReserveCompression(message)) {
      this.#respondInParts(message);
      return;
    }

    // During the compression, the call owns the response's reservation. So the reservation is
    // released if the call ends meanwhile.
    this.#releaseReservation();
    this.sendHeaders();
    this.#reservation = reservation;
    output.compressParts(message, (compressed) => {
      this.#reservation = undefined;
      this.#respondInParts(compressed, size);
    });
  }

  /** Sends the response of a unary call, and ends the call. */
  #respond(message: Uint8Array): void {
    if (this.#state !== "running" || this.endIfTooLarge(message.length)) return;
    if (this.#route.gzip) {
      this.#ensureOutput().send(message);
      this.#endWithTrailers(OK_TRAILERS, GrpcStatus.ok);
      return;
    }

    this.#hasSentHeaders = true;
    this.countSent(message.length);
    this.#markEnded(GrpcStatus.ok);
    writePrefix(scratchPrefix, message.length, false);
    const { headers } = this.#route;
    this.#connection.sendWholeResponse(this.#stream, headers, scratchPrefix, message, OK_TRAILERS);
    this.#connection.onStatusSent(this);
  }

  /**
   * Queues a response in parts, and ends the call. The response's reservation and the call's meter
   * last until the parts have been sent.
   *
   * @param uncompressedBytes the original size if the message is compressed, and else undefined
   */
  #respondInParts(message: MessageInParts, uncompressedBytes?: number): void {
    const { room: reservation } = message;
    this.#markEnded(GrpcStatus.ok, true);
    this.#ensureOutput().sendParts(message, uncompressedBytes, (status) => {
      reservation?.release();
      this.meter?.onEnded(status, this.#connection.readClock() - this.receivedAt);
    });
    this.#connection.finish(this.#stream, OK_TRAILERS);
    this.#connection.onStatusSent(this);
  }

  // ---- Streaming calls.

  async #runServerStreaming(handle: Handle<"serverStreaming">, request: Uint8Array): Promise<void> {
    this.#isHandlerPending = true;
    const counters = this.#messageCounters();
    counters?.received.add(1);

    try {
      for await (const message of handle(request, this)) {
        if (this.#state !== "running") break;
        counters?.sent.add(1);
        // The call counts as running, and keeps its request's reservation, until its first message.
        this.#stopCountingAsRunning();
        this.#releaseReservation();

        const hasSpace = this.#ensureOutput().sendWholeOrInParts(message);
        if (!hasSpace) await this.#whenDrained();
      }
      this.#onHandlerDone();
      this.#endStreamSuccessfully();
    } catch (error) {
      this.#onHandlerDone();
      this.endWithError(error);
    }
  }

  /** Resolves when the stream's queue has space again, or when the call has ended. */
  #whenDrained(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#state === "running") {
        this.#drainWaiter = resolve;
      } else {
        resolve();
      }
    });
  }

  #wakeDrainWaiter(): void {
    const resolve = this.#drainWaiter;
    this.#drainWaiter = undefined;
    resolve?.();
  }

  #runBidirectional(handle: Handle<"bidirectional">): void {
    this.awaitingClientSince = Infinity;
    const counters = this.#messageCounters();
    const messages = new CallMessages(this, this.#ensureOutput(), counters);
    this.#messages = messages;
    this.#guard(() => handle(messages, this));
  }

  setInputPaused(isPaused: boolean): void {
    const input = this.#ensureInput();
    if (input.isPaused === isPaused) return;
    input.isPaused = isPaused;
    if (isPaused) return;
    this.#guard(() => input.deliverQueued());
    this.#connection.flushSoon();
  }

  endStream(error: unknown): void {
    if (error === undefined) {
      this.#endStreamSuccessfully();
    } else {
      this.endWithError(error);
    }
  }

  #endStreamSuccessfully(): void {
    if (this.#state !== "running") return;
    this.sendHeaders();
    this.#endWithTrailers(OK_TRAILERS, GrpcStatus.ok);
  }

  // ---- What the output uses. `SendingCall` explains these methods.

  #ensureOutput(): CallOutput<ServerCall> {
    this.#output ??= new CallOutput<ServerCall>(this, this.#connection, this.#route);
    return this.#output;
  }

  sendHeaders(): void {
    if (this.#hasSentHeaders) return;
    this.#hasSentHeaders = true;
    this.#connection.sendHeaders(this.#stream, this.#route.headers);
    this.#connection.flushSoon();
  }

  countSent(bytes: number): void {
    this.#connection.traffic.sentBytes += bytes;
    if (this.#meter === undefined) {
      this.#unmeteredSentBytes += bytes;
    } else {
      this.#meter.onSent(bytes);
    }
  }

  endIfTooLarge(size: number): boolean {
    const error = maybeTooLargeToSend(size);
    if (error === undefined) return false;
    this.endWithError(error);
    return true;
  }

  onDrain(): void {
    // The handler must not send more until its last message has been compressed and queued.
    if (this.#output?.isCompressing === true) return;
    this.#wakeDrainWaiter();
    if (this.#messages !== undefined) this.#guard(() => this.#messages!.onDrain());
  }

  // ---- The end of the call.

  /** Ends the call with an error, even if its handler is pending. It has no effect after the end. */
  endWithError(error: unknown): void {
    if (this.#state !== "running") return;
    // A `GrpcError` has its own status, but the mapper sees it, too, so that it can log the cause.
    const mapped = this.#connection.mapError(error);
    const { status, text } = error instanceof GrpcError ? error : mapped;

    const trailers: OutgoingField[] = [
      { name: "grpc-status", value: String(status), reused: true },
      { name: "grpc-message", value: encodeStatusText(text) },
      ...(error instanceof GrpcError ? metadataFields(error) : []),
    ];
    const headers = this.#hasSentHeaders ? [] : this.#route.trailersOnlyHeaders;
    this.#endWithTrailers(OutgoingFields.of(...headers, ...trailers), status);
  }

  /** Ends the call, and sends its status after the messages that are still being compressed. */
  #endWithTrailers(trailers: OutgoingFields, status: number): void {
    this.#markEnded(status);
    const sendStatus = (): void => {
      this.#connection.finish(this.#stream, trailers);
      this.#connection.onStatusSent(this);
      this.#connection.flushSoon();
    };
    if (this.#output?.isCompressing === true) {
      this.#connection.gzipQueue.afterEarlierTasks(sendStatus);
    } else {
      sendStatus();
    }
  }

  /**
   * Enters the state "ended": frees the call's resources, and notifies the observer and the
   * handler. The caller sends the status.
   *
   * @param isSendingParts whether a response in parts follows, at whose end the meter is notified
   */
  #markEnded(status: number, isSendingParts = false): void {
    this.#state = "ended";
    this.#input?.dropQueued();
    this.awaitingClientSince = this.#connection.now;
    this.#releaseResources();
    this.#reportEnd(status, isSendingParts);
    this.#abortSignal(CALL_ENDED);
    this.#messages?.deliverClose();
  }

  /**
   * Ends the call without sending anything, because its stream was reset or its connection lost.
   *
   * @param status what the observer and the meter record for the call
   */
  abort(status: number = GrpcStatus.cancelled): void {
    this.#connection.wheel.cancel(this);
    if (this.#state !== "running") return;
    this.#state = "aborted";
    this.#abortSignal(CLIENT_DISCONNECTED);
    this.#input?.discard();
    this.#releaseResources();
    this.#reportEnd(status, false);
    this.#messages?.deliverClose();
  }

  /**
   * Frees what an ended or aborted call holds. A pending handler still uses time and memory, so its
   * stream and its reservation keep counting until `#onHandlerDone`.
   */
  #releaseResources(): void {
    if (this.#isHandlerPending) {
      this.#isStreamHeld = true;
      this.#connection.holdStream(this.#stream);
    } else {
      this.#releaseReservation();
    }
    this.#releaseRequestMemory();
    this.#stopCountingAsRunning();
    this.#wakeDrainWaiter();
  }

  #abortSignal(reason: Error): void {
    if (this.#abortReason !== undefined) return;
    this.#abortReason = reason;
    this.#abortController?.abort(reason);
  }

  /** Reports the end of the call to the observer and, unless parts are being sent, to the meter. */
  #reportEnd(status: number, isSendingParts: boolean): void {
    const { handler } = this.#route;
    const { observer, meters } = this.#connection;
    if (handler === undefined) return;
    if (observer === undefined && meters === undefined) return;

    const tookMs = this.#connection.readClock() - this.receivedAt;
    observer?.ended(this.path, handler.kind, status, tookMs, this.peer);
    if (meters === undefined || isSendingParts) return;

    // A failed call always gets a meter.
    if (status !== GrpcStatus.ok || this.#meter !== undefined) {
      this.meter!.onEnded(status, tookMs);
      return;
    }

    // For a successful unary call without a meter, the meters decide whether it is recorded.
    const bytes = (this.#unmeteredRequest?.length ?? 0) + this.#unmeteredSentBytes;
    const meter = meters.meterOfAnswered(this, bytes, tookMs);
    if (meter === undefined) return;
    this.#attachMeter(meter);
    meter.onEnded(status, tookMs);
  }

  /** Gives the call a meter, and reports to that meter what the call has transferred so far. */
  #attachMeter(meter: CallMeter): void {
    if (this.#unmeteredRequest !== undefined) meter.onReceived(this.#unmeteredRequest);
    if (this.#unmeteredSentBytes > 0) meter.onSent(this.#unmeteredSentBytes);
    this.#meter = meter;
  }

  /**
   * Called by the deadline wheel. For a running call, the client's deadline has passed. For an
   * ended call, the client's time to stop sending (`lateClientMs`) has passed.
   */
  override onDue(): void {
    if (this.#state === "running") {
      this.endWithError(new GrpcError(GrpcStatus.deadlineExceeded, "context deadline exceeded"));
      return;
    }
    const stream = this.#stream;
    const isOnlyClientSending = !stream.closed && !stream.remoteEnded && stream.localEnded;
    if (isOnlyClientSending) this.#connection.reset(stream, ErrorCode.noError);
  }
}

/** Returns the trailers for an error's metadata. Binary values are sent as unpadded base64. */
function metadataFields(error: GrpcError): OutgoingField[] {
  return Object.entries(error.metadata).map(([name, value]) => {
    if (typeof value === "string") return { name, value };
    return { name, value: Buffer.from(value).toString("base64").replace(/=+$/, "") };
  });
}
