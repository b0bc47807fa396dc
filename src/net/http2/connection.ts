/**
 * The server side of an HTTP/2 connection (RFC 9113).
 *
 * Walnut has its own HTTP/2, because `node:http2` needs several times the CPU time for a call. A
 * connection is a state machine without a socket, timer or clock. Its owner drives it in a loop:
 *
 * 1. It passes the client's bytes and the time to `receive`, which calls the `Http2Listener`.
 * 2. It responds with `answer`, or with `respond`, `send` and `finish`. If the listener does so at
 *    once, a small response is usually in the output when `receive` returns.
 * 3. It calls `pump`, and writes the result of `takeOutput` to the socket.
 *
 * This file reads frames and keeps the state of the streams. The `Sender` writes frames, the
 * `HpackDecoder` decodes headers, and the `FloodGuard` counts frames that do no useful work.
 *
 * Invariants:
 *
 * - A protocol violation never throws. It ends the connection with GOAWAY, or the stream with
 *   RST_STREAM, as the RFC requires.
 * - Each stream that `onRequest` has reported is closed exactly once: when both directions have
 *   ended, by a call of `reset`, or with `onReset`.
 * - The memory is bounded: one incomplete frame, one incomplete field block, and for each stream
 *   the limits of `limits.ts`. Large field lists count in a `HeaderMemory` that all connections of
 *   a server share.
 * - Only content uses up a stream's window, because padding is granted again at once. So the
 *   listener sees every event that can close the window.
 *
 * The connection ignores priorities (section 5.3), and never uses server push.
 */
import { NumberTable } from "../../base/collections/number-table.ts";
import { HeaderMemory } from "../../base/header-memory.ts";
import { requireFields } from "../../base/input/required-fields.ts";
import { ConnectionWindow } from "./connection-window.ts";
import type { FieldBlock, OutgoingFields } from "./fields.ts";
import { ControlCost, FloodGuard } from "./flood-guard.ts";
import {
  findFrameFault,
  findSettingFault,
  type Http2Fault,
  leadingBytes,
  paddingBytes,
  WINDOW_TOO_LARGE,
} from "./frame-rules.ts";
import { FrameSplitter } from "./frame-splitter.ts";
import {
  DEFAULT_FRAME_BYTES_MAX,
  DEFAULT_WINDOW_BYTES,
  ErrorCode,
  Flag,
  FRAME_HEADER_BYTES,
  FrameType,
  PREFACE,
  SettingId,
  STREAM_ID_MAX,
  uint31At,
} from "./frames.ts";
import { HpackDecoder, HpackError } from "./hpack-decoder.ts";
import { HTTP2_LIMITS, type Http2Limits } from "./limits.ts";
import { type Http2Listener, REQUIRED_LISTENER_METHODS } from "./listener.ts";
import { PartialBlock } from "./partial-block.ts";
import { goawayPayload, SETTING_BYTES, settingAt, settingsPayload } from "./payloads.ts";
import type { QueueSize } from "./queue-sizes.ts";
import { RecentResets } from "./recent-resets.ts";
import { type Allocate, allocateNewBuffer, isOutputEnded, Sender } from "./sender.ts";
import { type BodyInParts, type BodyOnDemand, Http2Stream } from "./stream.ts";

const LIMIT_NAMES = Object.keys(HTTP2_LIMITS) as (keyof Http2Limits)[];

/**
 * A field block may have one CONTINUATION frame for each this many bytes, beyond
 * `continuationsMax`. A full frame has four times as many bytes.
 */
const BYTES_PER_CONTINUATION = 4_096;

/** A field list up to this size is not counted in the shared `HeaderMemory`. */
const UNCOUNTED_LIST_BYTES = 16_384;

/** A request with more than this many fields is charged to the budget for control frames. */
const UNCHARGED_FIELDS = 256;
/** This many further fields cost as much as one control frame. */
const FIELDS_PER_CONTROL_FRAME = 32;

/**
 * A field list above the limit in the server's SETTINGS costs as much as this many resets. Decoding
 * it is expensive, and no regular client sends such a list twice.
 */
const OVERSIZED_LIST_COST = 20;

/** `closeUntil` calls `mustPause` after this many streams. Closing a stream takes about 3 µs. */
const CLOSES_PER_PAUSE_CHECK = 1_024;

/**
 * If a client cancels a stream more than this long after its request, it has given up waiting, and
 * the reset is not charged as a rapid reset.
 */
const RAPID_RESET_SECONDS = 1;

const NO_BYTES = new Uint8Array(0);

/**
 * The server side of a connection. `User` is the type of the data that the connection's owner
 * attaches to each stream.
 */
export class Http2Connection<User> {
  readonly #limits: Http2Limits;
  readonly #listener: Http2Listener<User>;
  readonly #fieldMemory: HeaderMemory;
  readonly #sender: Sender<User>;
  readonly #decoder: HpackDecoder;
  readonly #floodGuard: FloodGuard;
  readonly #receiveWindow: ConnectionWindow;
  /** The time that was passed with the latest input. */
  #now: number;

  /** How many bytes of the client's preface have arrived. */
  #prefaceBytes = 0;
  #hasClientSettings = false;
  #settingsAcknowledged = false;

  readonly #frameSplitter = new FrameSplitter({
    hasFailed: () => this.#fault !== undefined,
    onFrame: (bytes, at, length) => this.#readFrame(bytes, at, length),
    onOversizedFrame: (_bytes, _at, length) => this.#rejectOversizedFrame(length),
    onPartialFrame: () => this.#notePartialFrame(),
    mustPause: () => this.#listener.mustPause?.() === true,
  });
  readonly #partialBlock: PartialBlock;
  /** When the incomplete field block began, or else the incomplete frame. */
  #partialSince = 0;

  /** The open streams, by ID. */
  readonly #streams = new NumberTable<Http2Stream<User>>();
  readonly #recentResets = new RecentResets();
  /** The highest stream ID that the client has used, even if that stream was not served. */
  #lastStreamId = 0;
  /** The number of closed streams whose work is still running. See `hold`. */
  #heldStreamCount = 0;
  /**
   * The receive window of a new stream. It is at least the protocol's default until the client has
   * acknowledged the server's SETTINGS, because the client may not know of a smaller window.
   */
  #initialReceiveWindow: number;

  /** The stream ID in the GOAWAY of `refuseStreams`. Undefined until that method is called. */
  #lastServedId: number | undefined;
  #clientHasSentGoaway = false;
  #fault: Http2Fault | undefined;
  /** The streams that `closeUntil` has yet to close, with the oldest stream last. */
  #streamsToClose: Http2Stream<User>[] | undefined;

  /**
   * Creates a connection, with the server's SETTINGS in its output.
   *
   * @param now the time in milliseconds, on the same clock as for `receive`
   * @param allocate provides the buffers that `takeOutput` returns. By default, each buffer is new.
   * @param fieldMemory limits the large field lists of all connections that share it
   */
  constructor(
    limits: Http2Limits,
    listener: Http2Listener<User>,
    now: number,
    allocate: Allocate = allocateNewBuffer,
    fieldMemory: HeaderMemory = new HeaderMemory(),
  ) {
    requireFields("Http2Connection: the limits (see HTTP2_LIMITS)", limits, LIMIT_NAMES);
    requireFields("Http2Connection: the listener", listener, REQUIRED_LISTENER_METHODS);
    this.#limits = limits;
    this.#listener = listener;
    this.#fieldMemory = fieldMemory;
    this.#now = now;
    this.#initialReceiveWindow = Math.max(DEFAULT_WINDOW_BYTES, limits.streamWindowBytes);
    this.#floodGuard = new FloodGuard(limits, now);
    this.#partialBlock = new PartialBlock(limits.headerBlockBytesMax, fieldMemory);
    this.#decoder = new HpackDecoder({
      tableBytesMax: limits.headerTableBytes,
      listBytesMax: limits.headerListBytesMax,
      fieldsMax: limits.headerFieldsMax,
    });
    this.#sender = new Sender<User>(
      limits,
      {
        onSent: (stream) => this.#onResponseSent(stream),
        onDrained: (stream) => listener.onDrain(stream),
        onBodyFailed: (stream) => this.#onBodyFailed(stream),
      },
      allocate,
    );
    this.#receiveWindow = new ConnectionWindow(limits.connectionWindowBytes, this.#sender);

    this.#sendSettings();
    this.#receiveWindow.open();
  }

  // ---- State.

  /** The number of open streams. */
  get streamCount(): number {
    return this.#streams.size;
  }

  /** Returns the open streams, in any order. */
  streams(): readonly Http2Stream<User>[] {
    return this.#streams.unorderedValues();
  }

  /**
   * Why the connection has ended, or undefined if it has not. Once it has ended, all input is
   * ignored. After `fail` or a protocol violation, GOAWAY is in the output.
   */
  get fault(): Http2Fault | undefined {
    return this.#fault;
  }

  /** Whether the client's preface and SETTINGS have arrived. */
  get isEstablished(): boolean {
    return this.#hasClientSettings;
  }

  /** Whether the client has acknowledged the server's SETTINGS. */
  get settingsAcknowledged(): boolean {
    return this.#settingsAcknowledged;
  }

  /** Whether any request has arrived. */
  get hasServed(): boolean {
    return this.#lastStreamId > 0;
  }

  /**
   * Since when a frame or a field block has been incomplete, in the time that is passed to
   * `receive`. Undefined if nothing is incomplete.
   */
  get partialSince(): number | undefined {
    const isIncomplete = this.#frameSplitter.isInFrame || this.#partialBlock.streamId !== 0;
    return isIncomplete ? this.#partialSince : undefined;
  }

  /** The size of the data in the queues of all streams. */
  get queued(): Readonly<QueueSize> {
    return this.#sender.queueSizes.total;
  }

  /** Returns the size of the data in the queues of the streams with this `Http2Stream.group`. */
  queuedOf(group: string): Readonly<QueueSize> {
    return this.#sender.queueSizes.ofGroup(group);
  }

  /** The same as `queued.bytes`. */
  get queuedBytes(): number {
    return this.queued.bytes;
  }

  /** The same as `queuedOf(group).bytes`. */
  queuedBytesOf(group: string): number {
    return this.queuedOf(group).bytes;
  }

  /** Whether a stream waits for `pump`. A stream that waits for its own window does not count. */
  get hasQueue(): boolean {
    return this.#sender.hasScheduledStreams;
  }

  /** The number of bytes that `takeOutput` would return. */
  get outputBytes(): number {
    return this.#sender.outputBytes;
  }

  /** The number of DATA frames that the connection has sent. */
  get dataFramesSent(): number {
    return this.#sender.dataFramesSent;
  }

  /**
   * The number of sent HEADERS and DATA frames. The gRPC layer limits a client's pings as grpc-go
   * does: it forgives the pings that came too early once either kind of frame has been sent.
   */
  get answerFramesSent(): number {
    return this.#sender.dataFramesSent + this.#sender.headersFramesSent;
  }

  /**
   * Whether the connection can be closed without loss: no stream is open, and either
   * `refuseStreams` was called or the client has sent GOAWAY.
   */
  get isDrained(): boolean {
    const isShuttingDown = this.#lastServedId !== undefined || this.#clientHasSentGoaway;
    return isShuttingDown && this.#streams.size === 0;
  }

  /** The size of the dynamic HPACK table for the client's headers. Only tests read it. */
  get tableBytes(): number {
    return this.#decoder.tableBytes;
  }

  // ---- Output. Whatever is sent on a stream after its end is discarded.

  /** Moves queued data to the output, as far as the client's windows and `outputMarkBytes` allow. */
  pump(): void {
    this.#sender.pump();
  }

  /** Removes and returns the bytes to write to the socket. The caller owns the buffer. */
  takeOutput(): Uint8Array {
    return this.#sender.takeOutput();
  }

  /**
   * Sends a whole response: headers, one message and trailers. The message consists of `prefix`,
   * which is copied, and `body`, which must not change afterwards.
   */
  answer(
    stream: Http2Stream<User>,
    head: OutgoingFields,
    prefix: Uint8Array,
    body: Uint8Array,
    trailers: OutgoingFields,
  ): void {
    if (!isOutputEnded(stream)) this.#sender.sendResponse(stream, head, prefix, body, trailers);
  }

  /** Sends a whole response whose message is generated while it is sent. */
  answerInParts(
    stream: Http2Stream<User>,
    head: OutgoingFields,
    prefix: Uint8Array,
    body: BodyInParts,
    trailers: OutgoingFields,
  ): void {
    this.respond(stream, head);
    this.sendInParts(stream, prefix, body);
    this.finish(stream, trailers);
  }

  /** Starts a response with its headers. */
  respond(stream: Http2Stream<User>, head: OutgoingFields): void {
    if (!isOutputEnded(stream)) this.#sender.sendResponseHeaders(stream, head);
  }

  /**
   * Sends one message of a response. `prefix` is copied, and `body` must not change afterwards.
   *
   * @returns false if the stream has ended, or if its queue is now full. In the second case the
   *   message is queued, and the caller should wait for `onDrain`.
   */
  send(stream: Http2Stream<User>, prefix: Uint8Array, body: Uint8Array): boolean {
    if (isOutputEnded(stream)) return false;
    return this.#sender.send(stream, prefix, body);
  }

  /**
   * Queues a message that is generated while it is sent. Until `onDrain` is called, only `finish`
   * may follow.
   */
  sendInParts(stream: Http2Stream<User>, prefix: Uint8Array, body: BodyInParts): void {
    if (!isOutputEnded(stream)) this.#sender.sendInParts(stream, prefix, body);
  }

  /**
   * Queues data that is read only when the client's window allows sending it. The caller should
   * wait for `onDrain` afterwards.
   */
  sendOnDemand(stream: Http2Stream<User>, body: BodyOnDemand): void {
    if (isOutputEnded(stream)) {
      body.release();
    } else {
      this.#sender.sendOnDemand(stream, body);
    }
  }

  /** Continues a stream that has stopped because its `BodyOnDemand` had no data yet. */
  resume(stream: Http2Stream<User>): void {
    this.#sender.resume(stream);
  }

  /** Ends a response. `fields` are its trailers, or if nothing was sent, headers and trailers. */
  finish(stream: Http2Stream<User>, fields: OutgoingFields): void {
    if (!isOutputEnded(stream)) this.#sender.finish(stream, fields);
  }

  /**
   * Returns the streams that the client does not read: they have queued data in memory, and their
   * windows have stayed closed since the previous call. Call it at regular intervals.
   */
  sweepQueues(): Http2Stream<User>[] {
    const unreadStreams: Http2Stream<User>[] = [];
    if (this.queued.bytes === 0) return unreadStreams;

    for (const stream of this.streams()) {
      if (stream.heldBytes === 0) continue;
      this.#sender.sweep(stream);
      if (stream.isUnread) unreadStreams.push(stream);
    }
    return unreadStreams;
  }

  /** Resets a stream, and discards its queue. `onReset` is not called. */
  reset(stream: Http2Stream<User>, code: ErrorCode): void {
    if (stream.closed) return;
    if (!stream.remoteEnded) this.#recentResets.add(stream.id);
    this.#sender.writeNumberFrame(FrameType.rstStream, stream.id, code);
    this.#closeStream(stream);
  }

  /** Allows the client to send this many more bytes on a stream, with a WINDOW_UPDATE. */
  allow(stream: Http2Stream<User>, bytes: number): void {
    if (stream.closed || stream.remoteEnded || bytes <= 0) return;
    stream.receiveWindow += bytes;
    this.#sender.writeNumberFrame(FrameType.windowUpdate, stream.id, bytes);
  }

  /**
   * Keeps counting a closed stream towards `streamsMax` until `release`, because its work is still
   * running. Otherwise a client could start any amount of work by resetting its streams. If
   * `stream` is given, the memory of its fields keeps counting, too.
   */
  hold(stream?: Http2Stream<User>): void {
    this.#heldStreamCount++;
    if (stream !== undefined) this.#fieldMemory.reserveAnyway(stream.fieldBytes);
  }

  /** Ends a `hold`. It must get the same argument. */
  release(stream?: Http2Stream<User>): void {
    this.#heldStreamCount--;
    if (stream !== undefined) this.#fieldMemory.release(stream.fieldBytes);
  }

  /** Sends a PING with a payload of eight bytes. `onPong` reports its acknowledgement. */
  ping(payload: Uint8Array): void {
    this.#sender.writeFrame(FrameType.ping, Flag.none, 0, payload);
  }

  #sendSettings(): void {
    const payload = settingsPayload([
      [SettingId.maxConcurrentStreams, this.#limits.streamsMax],
      [SettingId.initialWindowSize, this.#limits.streamWindowBytes],
      [SettingId.maxHeaderListSize, this.#limits.headerListBytesMax],
      [SettingId.headerTableSize, this.#limits.headerTableBytes],
    ]);
    this.#sender.writeFrame(FrameType.settings, Flag.none, 0, payload);
  }

  // ---- The end of the connection.

  /**
   * Sends the first of the two GOAWAYs of a graceful shutdown (section 6.8). New streams are still
   * served, because the client may have sent them already.
   */
  announceShutdown(): void {
    if (this.#lastServedId === undefined) this.#sendGoaway(STREAM_ID_MAX, ErrorCode.noError, "");
  }

  /** Sends the second GOAWAY of a graceful shutdown. Streams that arrive later are ignored. */
  refuseStreams(): void {
    if (this.#lastServedId !== undefined) return;
    this.#lastServedId = this.#lastStreamId;
    this.#sendGoaway(this.#lastStreamId, ErrorCode.noError, "");
  }

  /**
   * Ends the connection: adds GOAWAY to the output, and ignores further input. The streams stay
   * open until `close` is called.
   */
  fail(code: ErrorCode, text: string): void {
    if (this.#fault !== undefined) return;
    this.#fault = { code, text };
    this.#sendGoaway(this.#lastStreamId, code, text);
  }

  /**
   * Closes all streams with `onReset`, and discards the output. Call it when the socket is closed,
   * or is about to be.
   */
  close(): void {
    this.closeUntil(() => false);
  }

  /**
   * Like `close`, but pauses when `mustPause` returns true, because there may be very many streams.
   *
   * @returns false if it has paused, and must be called again
   */
  closeUntil(mustPause: () => boolean): boolean {
    this.#fault ??= { code: ErrorCode.noError, text: "the connection is closed" };
    this.#streamsToClose ??= this.#streams.values().reverse();

    const streams = this.#streamsToClose;
    for (let count = 1; streams.length > 0; count++) {
      if (count % CLOSES_PER_PAUSE_CHECK === 0 && mustPause()) return false;
      const stream = streams.pop()!;
      // The listener may have closed the stream since the list was made.
      if (stream.closed) continue;
      this.#closeStream(stream);
      this.#listener.onReset(stream);
    }

    this.#sender.clear();
    this.#frameSplitter.clear();
    this.#partialBlock.clear();
    return true;
  }

  #sendGoaway(lastStreamId: number, code: ErrorCode, text: string): void {
    const payload = goawayPayload(lastStreamId, code, text);
    this.#sender.writeFrame(FrameType.goaway, Flag.none, 0, payload);
  }

  // ---- Reading frames.

  /**
   * Processes bytes from the client, which may begin and end anywhere in a frame.
   *
   * @param now the time in milliseconds, which must not decrease
   * @returns the number of processed bytes. It is less than `bytes.length` if the listener has
   *   requested a pause, and the caller must then pass the rest again.
   */
  receive(bytes: Uint8Array, now: number): number {
    if (this.#fault !== undefined) return bytes.length;
    this.#now = now;

    const start = this.#prefaceBytes < PREFACE.length ? this.#readPreface(bytes) : 0;
    return this.#frameSplitter.split(bytes, start);
  }

  /** Checks the next bytes of the preface. Returns the offset after them. */
  #readPreface(bytes: Uint8Array): number {
    let at = 0;
    while (at < bytes.length && this.#prefaceBytes < PREFACE.length) {
      if (bytes[at] !== PREFACE[this.#prefaceBytes]) {
        this.fail(ErrorCode.protocolError, "invalid HTTP/2 preface");
        return bytes.length;
      }
      at++;
      this.#prefaceBytes++;
    }
    return at;
  }

  #rejectOversizedFrame(length: number): void {
    this.fail(
      ErrorCode.frameSizeError,
      `a frame of ${length} bytes, the limit is ${DEFAULT_FRAME_BYTES_MAX}`,
    );
  }

  #notePartialFrame(): void {
    if (this.#partialBlock.streamId === 0) this.#partialSince = this.#now;
  }

  /** Reads the complete frame at `at`, whose payload has `length` bytes. */
  #readFrame(bytes: Uint8Array, at: number, length: number): void {
    const blockStreamId = this.#partialBlock.streamId;
    const fault = findFrameFault(bytes, at, length, blockStreamId, this.#hasClientSettings);
    if (fault !== undefined) return this.fail(fault.code, fault.text);

    const type = bytes[at + 3]!;
    const flags = bytes[at + 4]!;
    const streamId = uint31At(bytes, at + 5);
    const start = at + FRAME_HEADER_BYTES;
    const end = start + length;
    switch (type) {
      case FrameType.headers:
        return this.#readHeaders(bytes, start, end, flags, streamId);
      case FrameType.data:
        return this.#readData(bytes, start, end, flags, streamId);
      case FrameType.windowUpdate:
        return this.#readWindowUpdate(uint31At(bytes, start), streamId);
      case FrameType.rstStream:
        return this.#readRstStream(streamId);
      case FrameType.ping:
        return this.#readPing(bytes, start, end, flags);
      case FrameType.settings:
        return this.#readSettings(bytes, start, end, flags);
      case FrameType.continuation:
        return this.#readContinuation(bytes, start, end, flags);
      case FrameType.goaway:
        return this.#readGoaway();
      case FrameType.pushPromise:
        return this.fail(ErrorCode.protocolError, "PUSH_PROMISE from a client");
      default:
        // PRIORITY is ignored, and so are frames of unknown types (section 5.5).
        return this.#chargeControl(ControlCost.other);
    }
  }

  /**
   * Charges the budget for control frames. Ends the connection if the budget is exhausted, or if
   * the client lets the server's control frames pile up unread.
   */
  #chargeControl(cost: number): void {
    if (!this.#floodGuard.spendControl(cost, this.#sender.dataFramesSent, this.#now)) {
      this.fail(ErrorCode.enhanceYourCalm, "too many control frames");
    } else if (this.#sender.outputBytes > this.#floodGuard.outputBytesMax) {
      this.fail(ErrorCode.enhanceYourCalm, "responses to control frames are not being read");
    }
  }

  /** Charges the budget for reset streams. Ends the connection if the budget is exhausted. */
  #chargeReset(cost = 1): void {
    if (!this.#floodGuard.spendReset(cost, this.#now)) {
      this.fail(ErrorCode.enhanceYourCalm, "too many reset streams");
    }
  }

  // ---- Headers and trailers.

  #readHeaders(
    bytes: Uint8Array,
    payloadStart: number,
    payloadEnd: number,
    flags: number,
    streamId: number,
  ): void {
    const isClientStreamId = (streamId & 1) === 1;
    if (!isClientStreamId) {
      return this.fail(ErrorCode.protocolError, `HEADERS on stream ${streamId}`);
    }

    const start = payloadStart + leadingBytes(FrameType.headers, flags);
    const end = payloadEnd - paddingBytes(flags, bytes, payloadStart);
    const endsStream = (flags & Flag.endStream) !== 0;
    if ((flags & Flag.endHeaders) !== 0) {
      return this.#readBlock(streamId, bytes, start, end, endsStream);
    }

    this.#partialBlock.begin(streamId, endsStream);
    this.#partialSince = this.#now;
    this.#appendToBlock(bytes, start, end);
  }

  #readContinuation(bytes: Uint8Array, start: number, end: number, flags: number): void {
    const { streamId, endsStream, size, frameCount } = this.#partialBlock;
    // `frameCount` includes the HEADERS frame but not this frame, so it equals the number of
    // CONTINUATION frames with this frame.
    if (frameCount > this.#limits.continuationsMax + size / BYTES_PER_CONTINUATION) {
      return this.fail(ErrorCode.enhanceYourCalm, "too many CONTINUATION frames");
    }

    this.#appendToBlock(bytes, start, end);
    if (this.#fault !== undefined || (flags & Flag.endHeaders) === 0) return;

    const block = this.#partialBlock.take();
    this.#readBlock(streamId, block, 0, block.length, endsStream);
  }

  #appendToBlock(bytes: Uint8Array, start: number, end: number): void {
    const exceededLimit = this.#partialBlock.append(bytes, start, end);
    if (exceededLimit !== undefined) this.fail(ErrorCode.enhanceYourCalm, exceededLimit);
  }

  /**
   * Reads a complete field block. The block is decoded even if its stream is then ignored, because
   * it may change the HPACK table on which later blocks depend.
   */
  #readBlock(
    streamId: number,
    bytes: Uint8Array,
    start: number,
    end: number,
    endsStream: boolean,
  ): void {
    let fields: FieldBlock;
    try {
      fields = this.#decoder.decode(bytes, start, end);
    } catch (error) {
      if (!(error instanceof HpackError)) throw error;
      return this.fail(ErrorCode.compressionError, error.detail);
    }
    if (fields.abandoned) {
      return this.fail(ErrorCode.enhanceYourCalm, "a field list far above the limit");
    }

    if (streamId > this.#lastStreamId) {
      this.#readRequest(streamId, fields, endsStream);
    } else {
      this.#readTrailers(streamId, fields, endsStream);
    }
  }

  /** Opens a stream for the headers of a new request, or rejects the request. */
  #readRequest(streamId: number, fields: FieldBlock, ended: boolean): void {
    this.#lastStreamId = streamId;
    // Section 6.8: new streams are ignored after the last GOAWAY.
    if (this.#lastServedId !== undefined) return;

    // 1. Check the size of the headers.
    if (fields.overLimit) {
      return this.#rejectRequest(streamId, ended, ErrorCode.enhanceYourCalm, OVERSIZED_LIST_COST);
    }
    if (fields.names.length > UNCHARGED_FIELDS) {
      this.#chargeControl((fields.names.length - UNCHARGED_FIELDS) / FIELDS_PER_CONTROL_FRAME);
      if (this.#fault !== undefined) return;
    }

    // 2. Check that the headers are a valid request. A malformation, such as an invalid character,
    //    is always rejected. A breach is a flaw that a server may ignore, such as a missing
    //    `:scheme`. The listener decides whether to tolerate that, and a wrong content-length.
    if (fields.malformation !== undefined) {
      return this.#rejectRequest(streamId, ended, ErrorCode.protocolError);
    }
    const isTolerant = this.#listener.toleratesBreach?.(fields) ?? false;
    if (!isTolerant) {
      const lacksContent = ended && fields.contentLength > 0;
      if (fields.breach !== undefined || lacksContent) {
        return this.#rejectRequest(streamId, ended, ErrorCode.protocolError);
      }
    }

    // 3. Check that the server has capacity. A client that obeys the limit of streams queues
    //    further requests itself, where the server cannot see them. So the limit is reported as
    //    soon as the last slot is taken.
    const freeSlots = this.#limits.streamsMax - this.#streams.size - this.#heldStreamCount;
    if (freeSlots <= 1) this.#listener.onLimit?.("streams");
    if (freeSlots <= 0) return this.#rejectRequest(streamId, ended, ErrorCode.refusedStream);

    const fieldBytes = fields.listBytes > UNCOUNTED_LIST_BYTES ? fields.heldBytes : 0;
    if (!this.#fieldMemory.reserve(fieldBytes)) {
      this.#listener.onLimit?.("fields");
      return this.#rejectRequest(streamId, ended, ErrorCode.refusedStream);
    }

    // 4. Open the stream.
    const stream = new Http2Stream<User>(
      streamId,
      this.#initialReceiveWindow,
      this.#sender.initialWindow,
    );
    stream.fieldBytes = fieldBytes;
    if (!isTolerant) stream.contentLeft = fields.contentLength;
    stream.remoteEnded = ended;
    stream.openedAt = Math.floor(this.#now / 1000);
    this.#streams.add(streamId, stream);
    this.#floodGuard.onStreamOpened(this.#streams.size);
    this.#listener.onRequest(stream, fields, ended);
  }

  /** Resets a new stream without reporting it to the listener. */
  #rejectRequest(streamId: number, ended: boolean, code: ErrorCode, cost = 1): void {
    if (!ended) this.#recentResets.add(streamId);
    this.#sender.writeNumberFrame(FrameType.rstStream, streamId, code);
    this.#chargeReset(cost);
  }

  #readTrailers(streamId: number, fields: FieldBlock, endsStream: boolean): void {
    const stream = this.#streams.get(streamId);
    if (stream === undefined) {
      if (this.#ignoresLateFrames(streamId)) return;
      return this.fail(ErrorCode.streamClosed, `HEADERS on stream ${streamId}, which is closed`);
    }
    if (stream.remoteEnded) return this.#failStream(stream, ErrorCode.streamClosed);

    const isValid = endsStream && !fields.overLimit && fields.trailersFlaw === undefined;
    const lacksContent = stream.contentLeft > 0;
    if (!isValid || lacksContent) return this.#failStream(stream, ErrorCode.protocolError);

    stream.remoteEnded = true;
    if (stream.localEnded) {
      this.#closeStream(stream);
    } else {
      this.#listener.onTrailers(stream, fields);
    }
  }

  // ---- Data.

  #readData(
    bytes: Uint8Array,
    payloadStart: number,
    payloadEnd: number,
    flags: number,
    streamId: number,
  ): void {
    const start = payloadStart + leadingBytes(FrameType.data, flags);
    const end = payloadEnd - paddingBytes(flags, bytes, payloadStart);
    const payloadBytes = payloadEnd - payloadStart;
    const contentBytes = end - start;
    const ended = (flags & Flag.endStream) !== 0;

    // 1. Count the frame in both windows. Padding counts, too, and a frame that is ignored still
    //    counts for the connection (section 6.9.1).
    if (!this.#receiveWindow.consume(payloadBytes)) {
      return this.fail(ErrorCode.flowControlError, "DATA exceeds the connection's window");
    }
    const stream = this.#streams.get(streamId);
    if (stream === undefined) return this.#readDataWithoutStream(streamId);
    if (stream.remoteEnded) return this.#failStream(stream, ErrorCode.streamClosed);
    if (payloadBytes > stream.receiveWindow) {
      return this.#failStream(stream, ErrorCode.flowControlError);
    }
    stream.receiveWindow -= payloadBytes;

    // 2. Compare the content with the content-length, if the request has one.
    if (stream.contentLeft >= 0) {
      stream.contentLeft -= contentBytes;
      const hasWrongLength = stream.contentLeft < 0 || (ended && stream.contentLeft > 0);
      if (hasWrongLength) return this.#failStream(stream, ErrorCode.protocolError);
    }
    if (contentBytes === 0 && !ended) this.#chargeControl(ControlCost.other);
    if (ended) stream.remoteEnded = true;

    // 3. Discard the content if the response is already complete.
    if (stream.localEnded) {
      if (ended) this.#closeStream(stream);
      return;
    }

    // 4. Grant the padding again, since the listener sees only the content. Padding costs nothing
    //    in the budget. The charge of 0 only ends the connection of a client that lets these
    //    WINDOW_UPDATEs pile up unread.
    if (contentBytes < payloadBytes) {
      this.allow(stream, payloadBytes - contentBytes);
      this.#chargeControl(0);
    }
    this.#listener.onData(stream, bytes, start, end, ended);
  }

  /** Handles a DATA frame on a stream that is closed, or that was never opened. */
  #readDataWithoutStream(streamId: number): void {
    if (this.#wasNeverOpened(streamId)) return this.#failForUnopenedStream(streamId, "DATA");
    if (this.#ignoresLateFrames(streamId)) return;

    this.#sender.writeNumberFrame(FrameType.rstStream, streamId, ErrorCode.streamClosed);
    this.#recentResets.add(streamId);
    this.#chargeReset();
  }

  // ---- Control frames.

  #readWindowUpdate(increment: number, streamId: number): void {
    this.#chargeControl(ControlCost.other);
    if (streamId === 0) {
      if (increment === 0) return this.fail(ErrorCode.protocolError, "WINDOW_UPDATE by 0");
      if (!this.#sender.growConnectionWindow(increment)) {
        this.fail(ErrorCode.flowControlError, WINDOW_TOO_LARGE);
      }
      return;
    }

    const stream = this.#streams.get(streamId);
    if (stream === undefined) {
      if (this.#wasNeverOpened(streamId)) this.#failForUnopenedStream(streamId, "a WINDOW_UPDATE");
      return;
    }
    if (increment === 0) return this.#failStream(stream, ErrorCode.protocolError);
    if (!this.#sender.growStreamWindow(stream, increment)) {
      this.#failStream(stream, ErrorCode.flowControlError);
    }
  }

  #readRstStream(streamId: number): void {
    const stream = this.#streams.get(streamId);
    if (stream === undefined) {
      if (this.#wasNeverOpened(streamId)) this.#failForUnopenedStream(streamId, "a RST_STREAM");
      return this.#chargeControl(ControlCost.other);
    }
    this.#closeStream(stream);
    this.#listener.onReset(stream);

    // A client may cancel a stream for free after it has waited, or after it has received the
    // response that it needed. Go's client does the latter when it renews a lease once.
    const hasWaited = Math.floor(this.#now / 1000) - stream.openedAt > RAPID_RESET_SECONDS;
    if (!stream.hasAnswered && !hasWaited) this.#chargeReset();
  }

  #readPing(bytes: Uint8Array, start: number, end: number, flags: number): void {
    const cost = this.#floodGuard.recordPing(this.#sender.dataFramesSent);
    this.#chargeControl(cost);
    if (this.#fault !== undefined) return;

    const payload = bytes.subarray(start, end);
    if ((flags & Flag.ack) !== 0) return this.#listener.onPong(payload);
    this.#sender.writeFrame(FrameType.ping, Flag.ack, 0, payload);
    this.#listener.onPing();
  }

  #readSettings(bytes: Uint8Array, start: number, end: number, flags: number): void {
    if ((flags & Flag.ack) !== 0) return this.#readSettingsAck();
    const { settingsMax } = this.#limits;
    if ((end - start) / SETTING_BYTES > settingsMax) {
      return this.fail(ErrorCode.enhanceYourCalm, `more than ${settingsMax} settings in a frame`);
    }
    this.#hasClientSettings = true;
    this.#chargeControl(this.#floodGuard.settingsCost);
    if (this.#fault !== undefined) return;

    // Only two settings matter. The server's output is below any limit on streams or field lists,
    // and unknown settings are ignored (section 6.5.2).
    let initialWindow = this.#sender.initialWindow;
    for (let at = start; at < end; at += SETTING_BYTES) {
      const { id, value } = settingAt(bytes, at);
      const fault = findSettingFault("client", id, value);
      if (fault !== undefined) return this.fail(fault.code, fault.text);
      if (id === SettingId.headerTableSize) this.#sender.limitTable(value);
      if (id === SettingId.initialWindowSize) initialWindow = value;
    }

    // A new initial window changes every stream, so only the frame's last value is applied.
    if (!this.#sender.setInitialWindow(initialWindow, this.streams())) {
      return this.fail(ErrorCode.flowControlError, WINDOW_TOO_LARGE);
    }
    this.#sender.writeFrame(FrameType.settings, Flag.ack, 0, NO_BYTES);
  }

  #readSettingsAck(): void {
    if (this.#settingsAcknowledged) return this.#chargeControl(ControlCost.settings);
    this.#settingsAcknowledged = true;

    // If the server's initial window is below the default, the client has now shrunk the windows of
    // its open streams, too (section 6.9.2). Grant those streams the difference again.
    const shrunkBytes = this.#initialReceiveWindow - this.#limits.streamWindowBytes;
    this.#initialReceiveWindow -= shrunkBytes;
    for (const stream of this.#streams.values()) {
      stream.receiveWindow -= shrunkBytes;
      this.allow(stream, shrunkBytes);
    }
  }

  #readGoaway(): void {
    this.#clientHasSentGoaway = true;
    this.#chargeControl(ControlCost.settings);
  }

  // ---- The end of a stream.

  #onResponseSent(stream: Http2Stream<User>): void {
    this.#floodGuard.onResponseSent();
    if (stream.remoteEnded) this.#closeStream(stream);
  }

  #onBodyFailed(stream: Http2Stream<User>): void {
    this.reset(stream, ErrorCode.internalError);
    this.#listener.onReset(stream);
  }

  /** Resets a stream on which the client has violated the protocol (section 5.4.2). */
  #failStream(stream: Http2Stream<User>, code: ErrorCode): void {
    this.reset(stream, code);
    this.#listener.onReset(stream);
    this.#chargeReset();
  }

  #closeStream(stream: Http2Stream<User>): void {
    if (!stream.closed) this.#fieldMemory.release(stream.fieldBytes);
    stream.closed = true;
    this.#sender.discardQueue(stream);
    this.#streams.delete(stream.id);
  }

  /** Returns whether a stream is idle (section 5.1). Clients use odd IDs, in ascending order. */
  #wasNeverOpened(streamId: number): boolean {
    return streamId > this.#lastStreamId || (streamId & 1) === 0;
  }

  #failForUnopenedStream(streamId: number, frameName: string): void {
    const text = `${frameName} on stream ${streamId}, which was never opened`;
    this.fail(ErrorCode.protocolError, text);
  }

  /**
   * Returns whether frames on a closed stream are ignored. That is so if the server has closed the
   * stream, by a reset or by its last GOAWAY, because the client may not know that yet.
   */
  #ignoresLateFrames(streamId: number): boolean {
    if (this.#lastServedId !== undefined && streamId > this.#lastServedId) return true;
    return this.#recentResets.has(streamId);
  }
}
