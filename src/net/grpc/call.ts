/**
 * One gRPC call, from its headers to its status.
 *
 * Most calls are one small request in one frame, answered synchronously. Such a call creates only
 * this object, and writes its answer directly to the connection's output. Its input
 * (`call-input.ts`), an abort signal or a deadline is created only when it is needed.
 *
 * Invariants:
 *
 * - A call ends once, with one status. Nothing is sent after it.
 * - A request above the size limit is rejected after its length prefix, and the client is asked to
 *   stop sending.
 * - A response above the size limit ends the call before any of its bytes is sent.
 * - Errors of handlers are converted by the `ErrorMapper` before they are sent.
 * - A handler receives messages in the order in which they were sent, including compressed ones.
 */
import { readUint32BE } from "../../base/binary/bytes.ts";
import { type FieldBlock, type OutgoingField, OutgoingFields } from "../http2/fields.ts";
import { ErrorCode } from "../http2/frames.ts";
import type { CallConnection, CallStream } from "./call-connection.ts";
import { CallInput, type ReceivingCall } from "./call-input.ts";
import { Messages, type StreamingCall } from "./call-messages.ts";
import { WheelEntry } from "./deadline-wheel.ts";
import {
  encodeStatusText,
  maybeTooLargeToSend,
  messagePrefix,
  PREFIX_BYTES,
  tooLarge,
  writePrefix,
} from "./framing.ts";
import type {
  CallMeter,
  ClientSecurity,
  Handler,
  MessageCounters,
  MessageInParts,
  MessagePieces,
  RepeatMessages,
  UnaryCall,
} from "./handler.ts";
import {
  framed,
  RepeatableMessages,
  type RepeatableStream,
  sizeOf,
} from "./repeatable-messages.ts";
import type { Route } from "./route.ts";
import { GrpcError, GrpcStatus } from "./status.ts";
import type { Reservation } from "../../base/platform/byte-budget.ts";
import { describeError } from "../../base/errors.ts";
import { SMALL_REQUEST_BYTES, SMALL_RESPONSE_BYTES } from "../../base/platform/work-memory.ts";
import { joinParts } from "./handler.ts";
import { OutgoingParts } from "./outgoing-parts.ts";

const NO_BYTES = new Uint8Array(0);
/**
 * gRPC makes the empty message optional, but etcd sends it, and the Erlang client `eetcd` relies on
 * that.
 */
const OK_TRAILERS = OutgoingFields.constant(["grpc-status", "0"], ["grpc-message", ""]);
/** Reused for all prefixes: it is copied to the output or the queue before the next one is written. */
const sharedPrefix = messagePrefix(0);
/**
 * Reused for a prefix with the first part of a message; if that is longer, it is joined with the
 * second part.
 */
const sharedBeginning = new Uint8Array(256);

/**
 * Reasons of aborted signals. Created once, because collecting a stack trace is expensive and
 * useless here.
 */
const CALL_ENDED = new Error("the call has ended");
const CLIENT_DISCONNECTED = new Error("the client has disconnected");

/**
 * Under a memory limit, a stream queues only this much of a large message that can be generated
 * again.
 */
const QUEUED_REPEATABLE_BYTES = 16 * 1024;

type CallState =
  | "running" //
  | "ended" //   the status was sent
  | "aborted"; // the client has disconnected, or was disconnected

export class ServerCall
  extends WheelEntry
  implements UnaryCall, RepeatableStream, ReceivingCall, StreamingCall
{
  readonly #connection: CallConnection<ServerCall>;
  readonly #stream: CallStream;
  readonly #fields: FieldBlock;
  readonly #route: Route;
  #state: CallState = "running";
  #abortController: AbortController | undefined = undefined;
  #abortReason: Error | undefined = undefined;
  #headSent = false;
  /** Whether the single request of a unary or server-streaming call was received. */
  #hasRequest = false;
  /** Whether a handler will answer later, and whether it is still running after the call has ended. */
  #answersLater = false;
  #isHeld = false;
  /** Only for a request that is not one plain frame, and for streams. */
  #input: CallInput<ServerCall> | undefined = undefined;
  /** Number of outgoing messages that are being compressed. */
  #compressing = 0;
  #messages: Messages | undefined = undefined;
  #onDrained: (() => void) | undefined = undefined;
  /** Bytes granted from the connection's budget for large messages. */
  granted = 0;
  /**
   * Under a memory limit: the room of a large request until its handler is done, or of an answer
   * while it is compressed.
   */
  #room: Reservation | undefined = undefined;
  /** Bytes of an incomplete or waiting request that no grant or room covers. */
  requestBytes = 0;
  /** The request, while it is held back. */
  parkedRequest: Uint8Array | undefined = undefined;
  /** Whether the call waits for the end of a congestion. */
  awaitsRoom = false;
  /** Whether it counts for `runningCallsMax`. */
  #isCounted = false;
  /** When the headers were received. */
  readonly receivedAt: number;
  /**
   * Since when the client has to send a message or to read the answer; `Infinity` if it has to do
   * neither.
   */
  waitsSince: number;
  #meter: CallMeter | undefined = undefined;
  /** What a meter that is created later has missed. */
  #unmeteredRequest: Uint8Array | undefined = undefined;
  #unmeteredSentBytes = 0;

  constructor(
    connection: CallConnection<ServerCall>,
    stream: CallStream,
    fields: FieldBlock,
    route: Route,
    now: number,
  ) {
    super();
    this.#connection = connection;
    this.#stream = stream;
    this.#fields = fields;
    this.#route = route;
    this.receivedAt = now;
    this.waitsSince = now;
  }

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
    const { timeoutMs } = this.#route;
    if (this.#state !== "running") return true;
    return timeoutMs !== undefined && this.#connection.readClock() >= this.receivedAt + timeoutMs;
  }
  get meter(): CallMeter | undefined {
    return (
      this.#meter ??
      this.#useMeter(this.#connection.meters?.meterOf(this, this.#route.handler!.kind))
    );
  }
  get stream(): CallStream {
    return this.#stream;
  }
  get isRunning(): boolean {
    return this.#state === "running";
  }
  /** Whether the client has received everything, or has disconnected. */
  get isOver(): boolean {
    return this.#stream.closed;
  }
  get hasLargeAnswers(): boolean {
    const handler = this.#route.handler!;
    return handler.kind !== "bidirectional" && handler.hasLargeAnswers === true;
  }
  /** Whether the client cannot send the rest of its request, because of the memory limit. */
  get waitsForMemory(): boolean {
    return this.#input?.asksGrant === true && this.#connection.memory !== undefined;
  }
  get timeoutMs(): number | undefined {
    return this.#route.timeoutMs;
  }

  metadata(name: string): string | undefined {
    return this.#fields.get(name);
  }

  binaryMetadata(name: string): readonly Uint8Array[] {
    // Several values may be sent as separate headers, or in one with commas.
    const texts = this.#fields.all(name).flatMap((value) => value.split(","));
    return texts.map((text) => Buffer.from(text, "base64"));
  }

  /** Starts the call after its headers. `ended`: there is no body. */
  begin(ended: boolean): void {
    const { handler, refusal } = this.#route;
    if (handler !== undefined) {
      this.#connection.observer?.started(this.path, handler.kind);
      if (handler.kind !== "unary") {
        this.#meter = this.#connection.meters?.meterOf(this, handler.kind);
      }
    }
    if (refusal !== undefined) this.refuse(refusal);
    else if (handler!.kind === "bidirectional") this.#runBidirectional(handler!.handle);
    if (ended) this.endInput();
  }

  // ---- Request.

  receive(bytes: Uint8Array, start: number, end: number, ended: boolean): void {
    if (this.#state !== "running") return;
    if (this.#messages === undefined) {
      if (this.#hasRequest) {
        // Like grpc-go, ignore everything after the single request.
        if (ended) this.endInput();
        return;
      }
      const size = end - start - PREFIX_BYTES;
      const whole =
        this.#input === undefined &&
        size >= 0 &&
        bytes[start] === 0 &&
        readUint32BE(bytes, start + 1) === size;
      if (whole) {
        const max = this.#connection.messageBytesMax;
        if (size > max) this.refuse(tooLarge(size, max));
        else this.takeMessage(bytes.subarray(start + PREFIX_BYTES, end));
        return;
      }
    }
    this.#room?.onProgress(end - start);
    this.#useInput().receive(bytes, start, end, ended);
  }

  #useInput(): CallInput<ServerCall> {
    this.#input ??= new CallInput<ServerCall>(this, this.#connection, this.#route);
    return this.#input;
  }

  /** Called when the connection has memory for the rest of a large message. */
  onGrant(): void {
    const input = this.#input!;
    if (!this.needsRoom) return input.allowRest();
    this.#withRoom(input.messageBytes, () => {
      this.waitsSince = this.#connection.now;
      input.reserve();
      input.allowRest();
    });
  }

  get needsRoom(): boolean {
    return this.#connection.memory !== undefined && this.hasLargeAnswers;
  }

  /**
   * Continues when the budget has room for the request. Until its handler runs, a stalled client
   * loses that room.
   */
  #withRoom(bytes: number, then: () => void): void {
    this.#releaseRoom();
    const room = this.#connection.memory!.requestReservation(this.peer, bytes);
    this.#room = room;
    const proceed = (): void => {
      if (this.#room !== room) return;
      room.watchClient(() => {
        this.#connection.report("stalled", { method: this.path });
        this.reject();
      });
      then();
    };
    const wait = room.take(bytes);
    if (wait === undefined) proceed();
    else void wait.then(proceed);
  }

  #releaseRoom(): void {
    this.#room?.release();
    this.#room = undefined;
  }

  get hasRequest(): boolean {
    return this.#hasRequest;
  }

  /** The client has finished sending. */
  endInput(): void {
    if (this.#state !== "running") return;
    this.waitsSince = Infinity;
    // Like grpc-go, ignore everything after the single request.
    if (!this.#hasRequest) this.#useInput().end();
  }

  onInputEnd(): void {
    if (this.#messages !== undefined) this.#messages.ended();
    else this.refuse(new GrpcError(GrpcStatus.unknown, "EOF"));
  }

  takeMessage(message: Uint8Array): void {
    this.#connection.traffic.receivedBytes += message.length;
    if (this.#meter !== undefined) this.#meter.onReceived(message);
    else if (this.#connection.meters !== undefined) this.#unmeteredRequest ??= message;
    if (this.#messages !== undefined) this.#guard(() => this.#messages!.take(message));
    else if (!this.#hasRequest) this.#takeRequest(message);
  }

  #takeRequest(message: Uint8Array): void {
    this.#hasRequest = true;
    this.waitsSince = Infinity;
    if (message.length > SMALL_REQUEST_BYTES && this.needsRoom) this.#admitLarge(message);
    else this.#connection.admission.admit(this, message);
  }

  /**
   * Reserves memory for a large request. None is reserved yet if the request needed no grant, and
   * too little if it was compressed.
   */
  #admitLarge(message: Uint8Array): void {
    if (this.#room !== undefined && !this.#route.gzip) {
      return this.#connection.admission.admit(this, message);
    }
    this.#withRoom(message.length, () => this.#connection.admission.admit(this, message));
    if (this.#room?.isWaiting !== true) return;
    this.parkedRequest = message;
    this.#connection.requests.hold(this, message.length);
  }

  /** Calls the handler with the single request. */
  runRequest(request: Uint8Array): void {
    if (this.#state !== "running") return;
    if (this.parkedRequest !== undefined || this.requestBytes > 0) this.#releaseRequest();
    this.#room?.unwatchClient();
    this.#isCounted = this.hasLargeAnswers;
    if (this.#isCounted) this.#connection.admission.countRunning(this.path, 1);
    const handler = this.#route.handler!;
    if (handler.kind === "unary") this.#runUnary(handler.handle, request);
    else if (handler.kind === "serverStreaming") {
      void this.#runServerStreaming(handler.handle, request);
    }
  }

  /** Ends the call for lack of memory. Clients send a request again that no handler has seen. */
  reject(): void {
    if (this.#messages !== undefined) {
      this.refuse(
        new GrpcError(
          GrpcStatus.unavailable,
          "too many requests of this connection are incomplete",
        ),
      );
      return;
    }
    this.#connection.reset(this.#stream, ErrorCode.refusedStream);
    this.abort(GrpcStatus.unavailable);
  }

  #releaseRequest(): void {
    this.parkedRequest = undefined;
    if (this.requestBytes > 0) this.#connection.requests.hold(this, 0);
    this.#connection.requests.releaseGrant(this);
  }

  #endCount(): void {
    if (!this.#isCounted) return;
    this.#isCounted = false;
    this.#connection.admission.countRunning(this.path, -1);
  }

  // ---- Handlers.

  #runUnary(handle: Extract<Handler, { kind: "unary" }>["handle"], request: Uint8Array): void {
    try {
      const answer = handle(request, this);
      if (answer instanceof Promise) this.#awaitAnswer(answer);
      else if (answer !== undefined) this.#answer(answer);
      else if (this.#state === "running" && !this.#headSent) this.#answersLater = true;
    } catch (error) {
      this.refuse(error);
    }
  }

  #awaitAnswer(answer: Promise<Uint8Array>): void {
    this.#answersLater = true;
    answer.then(
      (message) => this.answer(message),
      (error: unknown) => this.fail(error),
    );
  }

  answer(message: Uint8Array): void {
    if (this.#answersLater) this.#settle();
    this.#answer(message);
  }

  answerInParts(message: MessageInParts): void {
    if (this.#answersLater) this.#settle();
    const { room, size } = message;
    if (this.#state !== "running" || this.#endsIfTooLarge(size)) return room?.release();
    if (!this.#compresses(message)) return this.#answerInParts(message);
    this.#releaseRoom();
    this.#sendHead();
    this.#room = room;
    this.#compressParts(message, (compressed) => {
      this.#room = undefined;
      this.#answerInParts(compressed, size);
    });
  }

  /** @param plainBytes the size before the compression, if the message is compressed */
  #answerInParts(message: MessageInParts, plainBytes?: number): void {
    const { room } = message;
    this.#close(GrpcStatus.ok, true);
    this.#sendParts(message, plainBytes, (status) => {
      room?.release();
      this.meter?.onEnded(status, this.#connection.readClock() - this.receivedAt);
    });
    this.#connection.finish(this.#stream, OK_TRAILERS);
    this.#connection.ended(this);
  }

  /**
   * A compressed message is in memory as a whole. Without room for that it is sent as it is, which
   * gRPC allows on any stream.
   */
  #compresses({ size, room }: MessageInParts): boolean {
    return this.#route.gzip && (room === undefined || room.tryKeep(size));
  }

  /** @param then not called if the call has ended meanwhile */
  #compressParts(message: MessageInParts, then: (compressed: MessageInParts) => void): void {
    const { room } = message;
    const onCompressed = (bytes: Uint8Array): void => {
      if (this.#state === "running") then({ size: bytes.length, parts: () => [bytes], room });
    };
    // Parts that may fail are read here, where the call can still end with their error.
    if (room === undefined) this.#connection.gzipQueue.compressParts(message, onCompressed);
    else this.#connection.gzipQueue.compress(joinParts(message), onCompressed);
  }

  /**
   * Sends a message in the client's turns. @param plainBytes the size before the compression, if it
   * is compressed
   */
  #sendParts(
    message: MessageInParts,
    plainBytes?: number,
    onEnded?: (status: number) => void,
  ): void {
    const connection = this.#connection;
    const { meter, path: method } = this;
    const parts = new OutgoingParts(message, {
      onStalled: () => {
        connection.report("stalled", { method });
        connection.reset(this.#stream, ErrorCode.enhanceYourCalm);
      },
      onFailed: (error) => connection.report("lost", { method, error: describeError(error) }),
      onEnded: (status, sentBytes) => {
        this.#countSent(status === GrpcStatus.ok ? (plainBytes ?? sentBytes) : sentBytes);
        if (onEnded !== undefined) onEnded(status);
        else if (status !== GrpcStatus.ok) this.abort(status);
      },
    });
    this.#sendHead();
    if (meter !== undefined) connection.sendInTurnsOf(meter);
    writePrefix(sharedPrefix, message.size, plainBytes !== undefined);
    connection.sendInParts(this.#stream, sharedPrefix, parts);
  }

  #settle(): void {
    this.#answersLater = false;
    this.#releaseRoom();
    if (this.#isHeld) this.#connection.release(this.#stream);
  }

  /** The call ends. A handler that is still running keeps its stream and its room. */
  #leaveHandler(): void {
    if (!this.#answersLater) return this.#releaseRoom();
    this.#isHeld = true;
    this.#connection.hold(this.#stream);
  }

  /** @returns whether the call has ended, because a message of this size cannot be sent */
  #endsIfTooLarge(size: number): boolean {
    const error = maybeTooLargeToSend(size);
    if (error !== undefined) this.refuse(error);
    return error !== undefined;
  }

  #answer(message: Uint8Array): void {
    if (this.#state !== "running" || this.#endsIfTooLarge(message.length)) return;
    if (this.#route.gzip) {
      this.send(message);
      this.#end(OK_TRAILERS, GrpcStatus.ok);
      return;
    }
    this.#headSent = true;
    this.#countSent(message.length);
    this.#close(GrpcStatus.ok);
    writePrefix(sharedPrefix, message.length, false);
    this.#connection.answer(this.#stream, this.#route.head, sharedPrefix, message, OK_TRAILERS);
    this.#connection.ended(this);
  }

  async #runServerStreaming(
    handle: Extract<Handler, { kind: "serverStreaming" }>["handle"],
    request: Uint8Array,
  ): Promise<void> {
    this.#answersLater = true;
    const counters = this.#countersOfStream();
    counters?.received.add(1);
    try {
      for await (const message of handle(request, this)) {
        if (this.#state !== "running") break;
        counters?.sent.add(1);
        this.#endCount();
        this.#releaseRoom();
        if (!this.#sendNext(message)) await this.#drained();
      }
      this.#settle();
      if (this.#state !== "running") return;
      this.#sendHead();
      this.#end(OK_TRAILERS, GrpcStatus.ok);
    } catch (error) {
      this.#settle();
      this.refuse(error);
    }
  }

  #sendNext(message: Uint8Array | MessageInParts): boolean {
    if (message instanceof Uint8Array) return this.send(message);
    if (this.#endsIfTooLarge(message.size)) return false;
    if (this.#compresses(message)) {
      this.#compressParts(message, (compressed) => this.#sendParts(compressed, message.size));
    } else this.#sendParts(message);
    return false;
  }

  /** Resolves when more can be written, or the call has ended. */
  #drained(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#state === "running") this.#onDrained = resolve;
      else resolve();
    });
  }

  #runBidirectional(handle: Extract<Handler, { kind: "bidirectional" }>["handle"]): void {
    this.waitsSince = Infinity;
    const counters = this.#countersOfStream();
    const messages = new Messages(this, counters);
    this.#messages = messages;
    this.#guard(() => handle(messages, this));
  }

  /** Ends a stream. */
  endStream(error: unknown): void {
    if (error !== undefined) this.refuse(error);
    else if (this.#state === "running") {
      this.#sendHead();
      this.#end(OK_TRAILERS, GrpcStatus.ok);
    }
  }

  get isCongested(): boolean {
    if (!this.#connection.admission.isCongested(this.path)) return false;
    this.#connection.admission.awaitRoom(this);
    return true;
  }

  raiseQueueMark(bytes: number): void {
    this.#stream.queueMarkBytes = bytes;
  }

  /** Only called for streaming calls: unary ones count their messages themselves. */
  #countersOfStream(): MessageCounters | undefined {
    return this.#connection.observer?.messagesOf?.(this.path, this.#route.handler!.kind);
  }

  /** Stops or continues the input of a stream. */
  pause(paused: boolean): void {
    const input = this.#useInput();
    if (input.isPaused === paused) return;
    input.isPaused = paused;
    if (paused) return;
    this.#guard(() => input.readInbox());
    this.#connection.flushSoon();
  }

  #guard(run: () => void): void {
    if (this.#state !== "running") return;
    try {
      run();
    } catch (error) {
      this.refuse(error);
    }
  }

  // ---- Answer.

  /** False if the queue is full: wait for `onDrain`. */
  send(message: Uint8Array): boolean {
    if (this.#endsIfTooLarge(message.length)) return false;
    this.#sendHead();
    this.#countSent(message.length);
    if (!this.#route.gzip) return this.#sendFrame(message, false);
    this.#sendCompressed((then) => this.#connection.gzipQueue.compress(message, then));
    return false;
  }

  #sendCompressed(compress: (then: (bytes: Uint8Array) => void) => void): void {
    this.#sendHead();
    this.#compressing++;
    compress((bytes) => {
      this.#compressing--;
      if (this.#stream.closed) return;
      if (this.#sendFrame(bytes, true)) this.onDrain();
    });
  }

  #sendFrame(bytes: Uint8Array, compressed: boolean): boolean {
    writePrefix(sharedPrefix, bytes.length, compressed);
    return this.#queue(sharedPrefix, bytes);
  }

  sendPieces(head: Uint8Array, body: Uint8Array): boolean {
    if (head.length === 0) return this.send(body);
    const beginning = PREFIX_BYTES + head.length;
    if (this.#route.gzip || beginning > sharedBeginning.length) {
      return this.send(Buffer.concat([head, body]));
    }
    const size = head.length + body.length;
    if (this.#endsIfTooLarge(size)) return false;
    this.#sendHead();
    this.#countSent(size);
    writePrefix(sharedBeginning, size, false);
    for (let i = 0; i < head.length; i++) sharedBeginning[PREFIX_BYTES + i] = head[i]!;
    return this.#queue(sharedBeginning.subarray(0, beginning), body);
  }

  sendLarge(head: Uint8Array, pieces: readonly Uint8Array[]): boolean {
    const size = pieces.reduce((sum, { length }) => sum + length, head.length);
    if (this.#endsIfTooLarge(size)) return false;
    this.#sendHead();
    this.#countSent(size);
    if (this.#route.gzip) {
      const parts = [head.slice(), ...pieces];
      this.#sendCompressed((then) =>
        this.#connection.gzipQueue.compressParts({ size, parts: () => parts }, then),
      );
      return false;
    }
    writePrefix(sharedPrefix, size, false);
    let more = this.#connection.send(this.#stream, sharedPrefix, head.slice());
    // Parts are queued by reference.
    for (const piece of pieces) more = this.#connection.send(this.#stream, NO_BYTES, piece);
    this.#connection.flushSoon();
    return more;
  }

  mayQueue(bytes: number): boolean {
    // The size of compressed messages is not known yet, and none may overtake them.
    if (this.#compressing > 0) return true;
    const isLarge =
      bytes > QUEUED_REPEATABLE_BYTES && this.#stream.queuedBytes + bytes > SMALL_RESPONSE_BYTES;
    if (isLarge && this.#connection.memory !== undefined) return false;
    if (this.#route.gzip) return this.#connection.hasSlack(this.path, 0);
    return bytes <= this.#windowLeft || this.#connection.hasSlack(this.path, bytes);
  }

  /** The part of the client's window that queued data leaves. */
  get #windowLeft(): number {
    return this.#stream.sendWindow - this.#stream.queuedBytes;
  }

  /** The messages are not compressed, which gRPC allows on any stream. */
  sendRepeatable(messages: readonly MessagePieces[], repeat: RepeatMessages): boolean {
    if (messages.some((pieces) => this.#endsIfTooLarge(sizeOf(pieces)))) return false;
    this.#sendHead();
    for (const pieces of messages) this.#countSent(sizeOf(pieces));
    const pieces = framed(messages);
    // Fill the window in any case: only a client that reads on causes the messages to be generated
    // again.
    const sentMax = this.#connection.memory === undefined ? Infinity : QUEUED_REPEATABLE_BYTES;
    const sent = Math.max(0, Math.min(this.#windowLeft, sentMax, sizeOf(pieces)));
    let left = sent;
    let more = false;
    for (const piece of pieces) {
      if (left === 0) break;
      // Copy the beginning of a piece, so that it does not keep the rest alive.
      const bytes = piece.length <= left ? piece : new Uint8Array(piece.subarray(0, left));
      more = this.#queue(NO_BYTES, bytes);
      left -= bytes.length;
    }
    const memory = this.#connection.repeatableMemory;
    const rest = new RepeatableMessages(memory, pieces, sent, repeat, this);
    if (rest.size === 0) return more;
    memory.add(rest);
    this.#connection.sendOnDemand(this.#stream, rest);
    return false;
  }

  onRepeated(): void {
    this.#connection.resumeStream(this.#stream);
  }

  /**
   * No status can follow an incomplete message. After this code, etcd's clients resume on a new
   * stream.
   */
  onLost(): void {
    this.#connection.reset(this.#stream, ErrorCode.internalError);
    this.abort(GrpcStatus.internal);
  }

  #countSent(bytes: number): void {
    this.#connection.traffic.sentBytes += bytes;
    if (this.#meter === undefined) this.#unmeteredSentBytes += bytes;
    else this.#meter.onSent(bytes);
  }

  #queue(prefix: Uint8Array, body: Uint8Array): boolean {
    const more = this.#connection.send(this.#stream, prefix, body);
    this.#connection.flushSoon();
    return more;
  }

  #sendHead(): void {
    if (this.#headSent) return;
    this.#headSent = true;
    this.#connection.respond(this.#stream, this.#route.head);
    this.#connection.flushSoon();
  }

  /** The queue has space again. */
  onDrain(): void {
    if (this.#compressing > 0) return;
    const waiting = this.#onDrained;
    this.#onDrained = undefined;
    waiting?.();
    if (this.#messages !== undefined) this.#guard(() => this.#messages!.onDrain());
  }

  fail(error: unknown): void {
    if (this.#answersLater) this.#settle();
    this.refuse(error);
  }

  /** Ends the call with an error, even if its handler is still running. No effect after the end. */
  refuse(error: unknown): void {
    if (this.#state !== "running") return;
    // The mapper sees every error, so that it can log its cause.
    const mapped = this.#connection.mapError(error);
    const { status, text } = error instanceof GrpcError ? error : mapped;
    const trailers: OutgoingField[] = [
      { name: "grpc-status", value: String(status), reused: true },
      { name: "grpc-message", value: encodeStatusText(text) },
      ...(error instanceof GrpcError ? metadataFields(error) : []),
    ];
    const fields = OutgoingFields.of(
      ...(this.#headSent ? trailers : [...this.#route.headAlone, ...trailers]),
    );
    this.#end(fields, status);
  }

  #end(fields: OutgoingFields, status: number): void {
    this.#close(status);
    const finish = (): void => {
      this.#connection.finish(this.#stream, fields);
      this.#connection.ended(this);
      this.#connection.flushSoon();
    };
    if (this.#compressing > 0) this.#connection.gzipQueue.after(finish);
    else finish();
  }

  /** @param isSending whether an answer in parts follows, at whose end the meter is told */
  #close(status: number, isSending = false): void {
    this.#state = "ended";
    this.#input?.dropInbox();
    this.waitsSince = this.#connection.now;
    this.#leaveHandler();
    this.#releaseRequest();
    this.#endCount();
    this.#wakeDrained();
    this.#observeEnd(status, isSending);
    this.#signalAbort(CALL_ENDED);
    this.#messages?.closed();
  }

  #signalAbort(reason: Error): void {
    if (this.#abortReason !== undefined) return;
    this.#abortReason = reason;
    this.#abortController?.abort(reason);
  }

  /** The client has disconnected or is being disconnected: nothing more is sent. */
  abort(status: number = GrpcStatus.cancelled): void {
    this.#connection.wheel.cancel(this);
    if (this.#state !== "running") return;
    this.#state = "aborted";
    this.#signalAbort(CLIENT_DISCONNECTED);
    this.#input?.discard();
    this.#leaveHandler();
    this.#releaseRequest();
    this.#endCount();
    this.#wakeDrained();
    this.#observeEnd(status);
    this.#messages?.closed();
  }

  #wakeDrained(): void {
    const waiting = this.#onDrained;
    this.#onDrained = undefined;
    waiting?.();
  }

  #observeEnd(status: number, isSending = false): void {
    const { handler } = this.#route;
    const { observer, meters } = this.#connection;
    if (handler === undefined || (observer === undefined && meters === undefined)) return;
    const tookMs = this.#connection.readClock() - this.receivedAt;
    observer?.ended(this.path, handler.kind, status, tookMs, this.peer);
    if (meters === undefined || isSending) return;
    if (status !== GrpcStatus.ok || this.#meter !== undefined) this.meter!.onEnded(status, tookMs);
    else {
      const bytes = (this.#unmeteredRequest?.length ?? 0) + this.#unmeteredSentBytes;
      this.#useMeter(meters.meterOfAnswered(this, bytes, tookMs))?.onEnded(status, tookMs);
    }
  }

  #useMeter(meter: CallMeter | undefined): CallMeter | undefined {
    if (meter === undefined) return undefined;
    if (this.#unmeteredRequest !== undefined) meter.onReceived(this.#unmeteredRequest);
    if (this.#unmeteredSentBytes > 0) meter.onSent(this.#unmeteredSentBytes);
    this.#meter = meter;
    return meter;
  }

  /**
   * The deadline has passed; or, after the end of the call, the time that the client has to stop
   * sending.
   */
  override onDue(): void {
    if (this.#state === "running") {
      this.refuse(new GrpcError(GrpcStatus.deadlineExceeded, "context deadline exceeded"));
    } else if (!this.#stream.closed && !this.#stream.remoteEnded && this.#stream.localEnded) {
      this.#connection.reset(this.#stream, ErrorCode.noError);
    }
  }
}

/** Headers that are sent with a status. Bytes are encoded as base64, with names that end in `-bin`. */
function metadataFields(error: GrpcError): OutgoingField[] {
  return Object.entries(error.metadata).map(([name, value]) => ({
    name,
    value:
      typeof value === "string" ? value : Buffer.from(value).toString("base64").replace(/=+$/, ""),
  }));
}
