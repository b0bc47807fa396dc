/**
 * The client side of an HTTP/2 connection (RFC 9113).
 *
 * Like the server side in `connection.ts`, it is a state machine without a socket, timer or clock.
 * Its owner passes the server's bytes to `receive`, which calls the `Http2ClientListener`. After
 * that, and after sending, the owner calls `pump` and writes the result of `takeOutput`.
 *
 * Invariants:
 *
 * - A protocol violation of the server never throws. It ends the connection (`fault`) or the
 *   stream.
 * - For the owner, each stream ends exactly once: with the last frame of a complete response, by a
 *   call of `reset`, or with `onEarlyEnd`.
 * - Streams are opened only while `canOpen`: after the server's SETTINGS, up to its limit of
 *   streams, and never after a GOAWAY.
 * - The memory is bounded: one incomplete frame, one incomplete field block, and one window of data
 *   for each stream.
 */
import { NumberTable } from "../../base/collections/number-table.ts";
import type { EarlyEnd, Http2ClientListener } from "./client-listener.ts";
import { ConnectionWindow } from "./connection-window.ts";
import type { FieldBlock, OutgoingFields } from "./fields.ts";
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
  DEFAULT_HEADER_TABLE_BYTES,
  ErrorCode,
  Flag,
  FRAME_HEADER_BYTES,
  FrameType,
  PREFACE,
  SettingId,
  STREAM_ID_MAX,
  uint31At,
  WINDOW_BYTES_MAX,
} from "./frames.ts";
import { HpackDecoder, HpackError } from "./hpack-decoder.ts";
import type { Http2ClientLimits } from "./limits.ts";
import { PartialBlock } from "./partial-block.ts";
import {
  GOAWAY_FIXED_BYTES,
  goawayPayload,
  SETTING_BYTES,
  settingAt,
  settingsPayload,
} from "./payloads.ts";
import { RecentResets } from "./recent-resets.ts";
import { findResponseHeadersFlaw, findResponseTrailersFlaw } from "./response-rules.ts";
import { type Allocate, allocateNewBuffer, isOutputEnded, Sender } from "./sender.ts";
import { describeWrongProtocol } from "./server-greeting.ts";
import { Http2Stream } from "./stream.ts";

/** More acknowledgements than this between two calls of `takeOutput` are a PING or SETTINGS flood. */
const UNSENT_ACKNOWLEDGEMENTS_MAX = 10_000;

/**
 * A field block may have this many frames, and one more for each `BYTES_PER_BLOCK_FRAME` of its
 * size. That stops a flood of empty CONTINUATION frames.
 */
const BLOCK_FRAMES_ALLOWED = 64;
const BYTES_PER_BLOCK_FRAME = 1_024;

/** The debug data of a GOAWAY is truncated to this size. */
const GOAWAY_TEXT_BYTES_MAX = 256;

const WRONG_CONTENT_LENGTH = "the content differs from the content-length";
const NO_BYTES = new Uint8Array(0);

class ClientStream<User> extends Http2Stream<User> {
  /** Whether the response's headers have arrived, so that the next field block is its trailers. */
  hasResponseHeaders = false;
}

/** `User` is the type of the data that the connection's owner attaches to each stream. */
export class Http2ClientConnection<User> {
  readonly #limits: Http2ClientLimits;
  readonly #listener: Http2ClientListener<User>;
  readonly #sender: Sender<User>;
  readonly #decoder: HpackDecoder;
  readonly #receiveWindow: ConnectionWindow;
  readonly #frameSplitter = new FrameSplitter({
    hasFailed: () => this.#fault !== undefined,
    onFrame: (bytes, at, length) => this.#readFrame(bytes, at, length),
    onOversizedFrame: (bytes, at, length) => this.#rejectOversizedFrame(bytes, at, length),
  });
  readonly #partialBlock: PartialBlock;

  /** The open streams, by ID. */
  readonly #streams = new NumberTable<ClientStream<User>>();
  readonly #recentResets = new RecentResets();
  #nextStreamId = 1;

  #hasServerSettings = false;
  /** The server's SETTINGS_MAX_CONCURRENT_STREAMS. */
  #streamsMax = Number.POSITIVE_INFINITY;
  /** The number of PING and SETTINGS acknowledgements in the output. */
  #unsentAcknowledgements = 0;

  /**
   * The headers and the trailers that passed their checks last. A server repeats them, and the
   * decoder then returns the same object, which needs no second check.
   */
  #lastValidHeaders: FieldBlock | undefined;
  #lastValidTrailers: FieldBlock | undefined;

  /** The last stream that the server processes, from its GOAWAY. Undefined before a GOAWAY. */
  #lastServedId: number | undefined;
  #fault: Http2Fault | undefined;
  #isClosed = false;

  /**
   * Creates a connection, with the preface and the client's SETTINGS in its output.
   *
   * @param allocate provides the buffers that `takeOutput` returns
   */
  constructor(
    limits: Http2ClientLimits,
    listener: Http2ClientListener<User>,
    allocate: Allocate = allocateNewBuffer,
  ) {
    this.#limits = limits;
    this.#listener = listener;
    this.#partialBlock = new PartialBlock(limits.headerBlockBytesMax);
    this.#decoder = new HpackDecoder({
      tableBytesMax: DEFAULT_HEADER_TABLE_BYTES,
      listBytesMax: limits.headerListBytesMax,
      fieldsMax: limits.headerFieldsMax,
    });
    this.#sender = new Sender<User>(
      limits,
      {
        onSent: (stream) => this.#onRequestSent(stream),
        onDrained: (stream) => listener.onDrain(stream),
      },
      allocate,
    );
    this.#receiveWindow = new ConnectionWindow(limits.connectionWindowBytes, this.#sender);

    this.#sender.writeBytes(PREFACE);
    this.#sendSettings();
    this.#receiveWindow.open();
  }

  // ---- State.

  /** The number of open streams. */
  get streamCount(): number {
    return this.#streams.size;
  }

  /**
   * Why the connection has ended, or undefined if it has not. Once it has ended, all input is
   * ignored. After `fail` or a protocol violation, GOAWAY is in the output.
   */
  get fault(): Http2Fault | undefined {
    return this.#fault;
  }

  /** Whether the server's SETTINGS have arrived. */
  get isEstablished(): boolean {
    return this.#hasServerSettings;
  }

  /** Whether the server accepts another stream now. */
  get canOpen(): boolean {
    return this.isOpenForStreams && this.#streams.size < this.#streamsMax;
  }

  /** Whether the server accepts another stream, either now or when an open stream has ended. */
  get isOpenForStreams(): boolean {
    const isEnding = this.#lastServedId !== undefined || this.#fault !== undefined;
    return this.#hasServerSettings && !isEnding && this.#nextStreamId <= STREAM_ID_MAX;
  }

  /** Whether a stream waits for `pump`. A stream that waits for its own window does not count. */
  get hasQueue(): boolean {
    return this.#sender.hasScheduledStreams;
  }

  /** The number of bytes that `takeOutput` would return. */
  get outputBytes(): number {
    return this.#sender.outputBytes;
  }

  // ---- Output.

  /** Moves queued data to the output, as far as the server's windows and `outputMarkBytes` allow. */
  pump(): void {
    this.#sender.pump();
  }

  /** Removes and returns the bytes to write to the socket. The caller owns the buffer. */
  takeOutput(): Uint8Array {
    this.#unsentAcknowledgements = 0;
    return this.#sender.takeOutput();
  }

  /**
   * Sends a whole request with one message. Call it only while `canOpen`. The message consists of
   * `prefix`, which is copied, and `body`, which must not change afterwards.
   */
  request(
    user: User,
    head: OutgoingFields,
    prefix: Uint8Array,
    body: Uint8Array,
  ): Http2Stream<User> {
    const stream = this.open(user, head);
    this.#sender.sendAndEndRequest(stream, prefix, body);
    return stream;
  }

  /** Starts a request whose messages follow with `send`. Call it only while `canOpen`. */
  open(user: User, head: OutgoingFields): Http2Stream<User> {
    const stream = new ClientStream<User>(
      this.#nextStreamId,
      this.#limits.streamWindowBytes,
      this.#sender.initialWindow,
    );
    this.#nextStreamId += 2;
    stream.user = user;
    this.#streams.add(stream.id, stream);
    this.#sender.sendRequestHeaders(stream, head);
    return stream;
  }

  /**
   * Sends one message of a request. `prefix` is copied, and `body` must not change afterwards.
   *
   * @returns false if the request has ended, or if its queue is now full. In the second case the
   *   message is queued, and the caller should wait for `onDrain`.
   */
  send(stream: Http2Stream<User>, prefix: Uint8Array, body: Uint8Array): boolean {
    if (isOutputEnded(stream)) return false;
    return this.#sender.send(stream, prefix, body);
  }

  /** Ends a request after its queued messages. */
  end(stream: Http2Stream<User>): void {
    if (!isOutputEnded(stream)) this.#sender.endRequest(stream);
  }

  /**
   * Ends a stream whose response is complete. The server no longer needs the rest of the request,
   * so queued messages are discarded with a reset.
   */
  conclude(stream: Http2Stream<User>): void {
    if (stream.hasQueue) {
      this.reset(stream, ErrorCode.noError);
    } else {
      this.end(stream);
    }
  }

  /** Resets a stream, and discards its queue. `onEarlyEnd` is not called. */
  reset(stream: Http2Stream<User>, code: ErrorCode): void {
    if (stream.closed) return;
    if (!stream.remoteEnded) this.#recentResets.add(stream.id);
    this.#sender.writeNumberFrame(FrameType.rstStream, stream.id, code);
    this.#closeStream(stream);
  }

  /**
   * Lets the server send more on a stream, so that its window and the unread data together make
   * `streamWindowBytes`. An increment of less than half of that size is not worth a frame.
   *
   * @param unreadBytes the data that the owner has received but not consumed. A negative number
   *   enlarges the window by that much, for example for the rest of a large message.
   */
  refill(stream: Http2Stream<User>, unreadBytes: number): void {
    if (stream.closed || stream.remoteEnded) return;
    const { streamWindowBytes } = this.#limits;
    const targetWindow = Math.min(WINDOW_BYTES_MAX, streamWindowBytes - unreadBytes);
    const increment = targetWindow - stream.receiveWindow;
    if (increment * 2 < streamWindowBytes) return;

    stream.receiveWindow += increment;
    this.#sender.writeNumberFrame(FrameType.windowUpdate, stream.id, increment);
  }

  /** Sends a PING with a payload of eight bytes. `onPong` reports its acknowledgement. */
  ping(payload: Uint8Array): void {
    this.#sender.writeFrame(FrameType.ping, Flag.none, 0, payload);
  }

  /**
   * Ends the connection: adds GOAWAY to the output, and ignores further input. `text` is only for
   * `fault`, and is not sent. The streams stay open until `close` is called.
   */
  fail(code: ErrorCode, text: string): void {
    if (this.#fault !== undefined) return;
    this.#fault = { code, text };
    this.#sender.writeFrame(FrameType.goaway, Flag.none, 0, goawayPayload(0, code, ""));
  }

  /**
   * Ends all streams as `lost`, and discards the output. Call it when the socket is closed, or is
   * about to be.
   */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#fault ??= { code: ErrorCode.noError, text: "the connection is closed" };

    for (const stream of this.#streams.values()) {
      if (!stream.closed) this.#endEarly(stream, { kind: "lost" });
    }
    this.#sender.clear();
    this.#frameSplitter.clear();
  }

  #sendSettings(): void {
    const payload = settingsPayload([
      [SettingId.enablePush, 0],
      [SettingId.initialWindowSize, this.#limits.streamWindowBytes],
      [SettingId.maxHeaderListSize, this.#limits.headerListBytesMax],
    ]);
    this.#sender.writeFrame(FrameType.settings, Flag.none, 0, payload);
  }

  // ---- Reading frames.

  /** Processes bytes from the server, which may begin and end anywhere in a frame. */
  receive(bytes: Uint8Array): void {
    if (this.#fault === undefined) this.#frameSplitter.split(bytes, 0);
  }

  /** The first bytes of other protocols read as an oversized frame, so this also reports them. */
  #rejectOversizedFrame(bytes: Uint8Array, at: number, length: number): void {
    const text = this.#hasServerSettings
      ? `a frame of ${length} bytes, the limit is ${DEFAULT_FRAME_BYTES_MAX}`
      : describeWrongProtocol(bytes, at);
    this.fail(ErrorCode.frameSizeError, text);
  }

  /** Reads the complete frame at `at`, whose payload has `length` bytes. */
  #readFrame(bytes: Uint8Array, at: number, length: number): void {
    const blockStreamId = this.#partialBlock.streamId;
    const fault = findFrameFault(bytes, at, length, blockStreamId, this.#hasServerSettings);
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
        return this.#readRstStream(uint31At(bytes, start), streamId);
      case FrameType.ping:
        return this.#readPing(bytes, start, end, flags);
      case FrameType.settings:
        return this.#readSettings(bytes, start, end, flags);
      case FrameType.continuation:
        return this.#readContinuation(bytes, start, end, flags);
      case FrameType.goaway:
        return this.#readGoaway(bytes, start, end);
      case FrameType.pushPromise:
        return this.fail(ErrorCode.protocolError, "PUSH_PROMISE, which was disabled");
      default:
      // PRIORITY is ignored, and so are frames of unknown types (section 5.5).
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
    if (!this.#wasOpened(streamId)) {
      return this.fail(ErrorCode.protocolError, `HEADERS on stream ${streamId}`);
    }

    const start = payloadStart + leadingBytes(FrameType.headers, flags);
    const end = payloadEnd - paddingBytes(flags, bytes, payloadStart);
    const endsStream = (flags & Flag.endStream) !== 0;
    if ((flags & Flag.endHeaders) !== 0) {
      return this.#readBlock(streamId, bytes, start, end, endsStream);
    }

    this.#partialBlock.begin(streamId, endsStream);
    this.#appendToBlock(bytes, start, end);
  }

  #readContinuation(bytes: Uint8Array, start: number, end: number, flags: number): void {
    this.#appendToBlock(bytes, start, end);
    if (this.#fault !== undefined || (flags & Flag.endHeaders) === 0) return;

    const { streamId, endsStream } = this.#partialBlock;
    const block = this.#partialBlock.take();
    this.#readBlock(streamId, block, 0, block.length, endsStream);
  }

  #appendToBlock(bytes: Uint8Array, start: number, end: number): void {
    const exceededLimit = this.#partialBlock.append(bytes, start, end);
    if (exceededLimit !== undefined) return this.fail(ErrorCode.enhanceYourCalm, exceededLimit);

    const { frameCount, size } = this.#partialBlock;
    if (frameCount > BLOCK_FRAMES_ALLOWED + size / BYTES_PER_BLOCK_FRAME) {
      this.fail(ErrorCode.enhanceYourCalm, "too many CONTINUATION frames");
    }
  }

  /**
   * Reads a complete field block. The block is decoded even if its stream is closed, because it may
   * change the HPACK table on which later blocks depend.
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

    const stream = this.#streams.get(streamId);
    if (stream === undefined) return this.#readFrameOnClosedStream(streamId, "HEADERS");
    if (stream.remoteEnded) {
      const text = "HEADERS after the end of the response";
      return this.#failStream(stream, ErrorCode.streamClosed, text);
    }
    if (fields.overLimit) {
      return this.#failStream(stream, ErrorCode.enhanceYourCalm, "headers larger than the limit");
    }

    if (stream.hasResponseHeaders) {
      this.#readTrailers(stream, fields, endsStream);
    } else {
      this.#readResponseHeaders(stream, fields, endsStream);
    }
  }

  #readResponseHeaders(stream: ClientStream<User>, fields: FieldBlock, ended: boolean): void {
    if (fields !== this.#lastValidHeaders) {
      const flaw = findResponseHeadersFlaw(fields);
      if (flaw !== undefined) {
        return this.#failStream(stream, ErrorCode.protocolError, `invalid headers: ${flaw}`);
      }

      // An informational response (1xx) is skipped. The final response must follow it.
      const isInformational = fields.values[0]!.startsWith("1");
      if (isInformational && ended) {
        const text = "an informational response ends the stream";
        return this.#failStream(stream, ErrorCode.protocolError, text);
      }
      if (isInformational) return;
      this.#lastValidHeaders = fields;
    }
    if (ended && fields.contentLength > 0) {
      return this.#failStream(stream, ErrorCode.protocolError, WRONG_CONTENT_LENGTH);
    }

    stream.hasResponseHeaders = true;
    stream.contentLeft = fields.contentLength;
    if (ended) this.#onResponseEnded(stream);
    this.#listener.onResponseHeaders(stream, fields, ended);
  }

  #readTrailers(stream: ClientStream<User>, fields: FieldBlock, ended: boolean): void {
    if (!ended) {
      const text = "trailers that do not end the stream";
      return this.#failStream(stream, ErrorCode.protocolError, text);
    }
    if (fields !== this.#lastValidTrailers) {
      const flaw = findResponseTrailersFlaw(fields);
      if (flaw !== undefined) {
        return this.#failStream(stream, ErrorCode.protocolError, `invalid trailers: ${flaw}`);
      }
      this.#lastValidTrailers = fields;
    }
    if (stream.contentLeft > 0) {
      return this.#failStream(stream, ErrorCode.protocolError, WRONG_CONTENT_LENGTH);
    }

    this.#onResponseEnded(stream);
    this.#listener.onTrailers(stream, fields);
  }

  // ---- Data.

  #readData(
    bytes: Uint8Array,
    payloadStart: number,
    payloadEnd: number,
    flags: number,
    streamId: number,
  ): void {
    if (!this.#wasOpened(streamId)) {
      return this.fail(ErrorCode.protocolError, `DATA on stream ${streamId}`);
    }
    const start = payloadStart + leadingBytes(FrameType.data, flags);
    const end = payloadEnd - paddingBytes(flags, bytes, payloadStart);
    const payloadBytes = payloadEnd - payloadStart;
    const ended = (flags & Flag.endStream) !== 0;

    // 1. Count the frame in the connection's window. Padding counts, too, and so does a frame that
    //    is ignored (section 6.9.1).
    if (!this.#receiveWindow.consume(payloadBytes)) {
      return this.fail(ErrorCode.flowControlError, "DATA exceeds the connection's window");
    }

    // 2. Check that the stream expects this much data.
    const stream = this.#streams.get(streamId);
    if (stream === undefined) return this.#readFrameOnClosedStream(streamId, "DATA");
    if (stream.remoteEnded) {
      return this.#failStream(stream, ErrorCode.streamClosed, "DATA after the end of the response");
    }
    if (!stream.hasResponseHeaders) {
      return this.#failStream(stream, ErrorCode.protocolError, "DATA before the headers");
    }
    if (payloadBytes > stream.receiveWindow) {
      return this.#failStream(stream, ErrorCode.flowControlError, "DATA exceeds the window");
    }
    stream.receiveWindow -= payloadBytes;

    // 3. Compare the content with the content-length, if the response has one.
    if (stream.contentLeft >= 0) {
      stream.contentLeft -= end - start;
      const hasWrongLength = stream.contentLeft < 0 || (ended && stream.contentLeft > 0);
      if (hasWrongLength) {
        return this.#failStream(stream, ErrorCode.protocolError, WRONG_CONTENT_LENGTH);
      }
    }

    if (ended) this.#onResponseEnded(stream);
    this.#listener.onData(stream, bytes, start, end, ended);
  }

  // ---- Control frames.

  #readWindowUpdate(increment: number, streamId: number): void {
    if (streamId === 0) {
      if (increment === 0) return this.fail(ErrorCode.protocolError, "WINDOW_UPDATE by 0");
      if (!this.#sender.growConnectionWindow(increment)) {
        this.fail(ErrorCode.flowControlError, WINDOW_TOO_LARGE);
      }
      return;
    }

    if (!this.#wasOpened(streamId)) {
      return this.fail(ErrorCode.protocolError, `WINDOW_UPDATE on stream ${streamId}`);
    }
    const stream = this.#streams.get(streamId);
    if (stream === undefined) return;
    if (increment === 0) {
      return this.#failStream(stream, ErrorCode.protocolError, "WINDOW_UPDATE by 0");
    }
    if (!this.#sender.growStreamWindow(stream, increment)) {
      this.#failStream(stream, ErrorCode.flowControlError, WINDOW_TOO_LARGE);
    }
  }

  #readRstStream(code: number, streamId: number): void {
    if (!this.#wasOpened(streamId)) {
      return this.fail(ErrorCode.protocolError, `RST_STREAM on stream ${streamId}`);
    }
    const stream = this.#streams.get(streamId);
    if (stream === undefined) return;

    if (stream.remoteEnded) {
      // Section 8.1: after a complete response, a reset only ends the request.
      this.#closeStream(stream);
    } else if (code === ErrorCode.refusedStream) {
      this.#endEarly(stream, { kind: "refused" });
    } else {
      this.#endEarly(stream, { kind: "reset", code });
    }
  }

  #readPing(bytes: Uint8Array, start: number, end: number, flags: number): void {
    if ((flags & Flag.ack) !== 0) return this.#listener.onPong();
    this.#acknowledge(FrameType.ping, bytes.subarray(start, end));
  }

  #readSettings(bytes: Uint8Array, start: number, end: number, flags: number): void {
    if ((flags & Flag.ack) !== 0) return;

    let initialWindow = this.#sender.initialWindow;
    for (let at = start; at < end; at += SETTING_BYTES) {
      const { id, value } = settingAt(bytes, at);
      const fault = findSettingFault("server", id, value);
      if (fault !== undefined) return this.fail(fault.code, fault.text);
      if (id === SettingId.headerTableSize) this.#sender.limitTable(value);
      if (id === SettingId.maxConcurrentStreams) this.#streamsMax = value;
      if (id === SettingId.initialWindowSize) initialWindow = value;
    }

    // A new initial window changes every stream, so only the frame's last value is applied.
    if (!this.#sender.setInitialWindow(initialWindow, this.#streams.values())) {
      return this.fail(ErrorCode.flowControlError, WINDOW_TOO_LARGE);
    }
    this.#hasServerSettings = true;
    this.#acknowledge(FrameType.settings, NO_BYTES);
    this.#listener.onSettings();
  }

  /** Acknowledges a PING or SETTINGS frame, or ends the connection if too many have piled up. */
  #acknowledge(type: number, payload: Uint8Array): void {
    this.#unsentAcknowledgements++;
    if (this.#unsentAcknowledgements > UNSENT_ACKNOWLEDGEMENTS_MAX) {
      return this.fail(ErrorCode.enhanceYourCalm, "acknowledgements are not being read");
    }
    this.#sender.writeFrame(type, Flag.ack, 0, payload);
  }

  /**
   * A GOAWAY names the last stream that the server processes (section 6.8). The streams up to that
   * stream continue, and the later streams end as `refused`.
   */
  #readGoaway(bytes: Uint8Array, start: number, end: number): void {
    const lastServedId = uint31At(bytes, start);
    if (lastServedId > (this.#lastServedId ?? STREAM_ID_MAX)) {
      return this.fail(ErrorCode.protocolError, "a GOAWAY with a later stream than the one before");
    }
    this.#lastServedId = lastServedId;

    const textStart = start + GOAWAY_FIXED_BYTES;
    const textEnd = Math.min(end, textStart + GOAWAY_TEXT_BYTES_MAX);
    const text = String.fromCharCode(...bytes.subarray(textStart, textEnd));
    this.#listener.onGoaway({
      code: uint31At(bytes, start + 4),
      text: text.replace(/[^\x20-\x7e]/g, "?"),
    });

    for (const stream of this.#streams.values()) {
      if (stream.id > lastServedId && !stream.closed) this.#endEarly(stream, { kind: "refused" });
    }
  }

  // ---- The end of a stream.

  #onRequestSent(stream: Http2Stream<User>): void {
    if (stream.remoteEnded) this.#closeStream(stream);
  }

  #onResponseEnded(stream: ClientStream<User>): void {
    stream.remoteEnded = true;
    if (stream.localEnded) this.#closeStream(stream);
  }

  /** Resets a stream on which the server has violated the protocol (section 5.4.2). */
  #failStream(stream: ClientStream<User>, code: ErrorCode, text: string): void {
    const isResponseComplete = stream.remoteEnded;
    this.reset(stream, code);
    if (!isResponseComplete) this.#listener.onEarlyEnd(stream, { kind: "invalid", text });
  }

  /** Closes a stream without a reset, and reports `end` unless the response is complete. */
  #endEarly(stream: ClientStream<User>, end: EarlyEnd): void {
    const isResponseComplete = stream.remoteEnded;
    this.#closeStream(stream);
    if (!isResponseComplete) this.#listener.onEarlyEnd(stream, end);
  }

  #closeStream(stream: Http2Stream<User>): void {
    if (stream.closed) return;
    stream.closed = true;
    this.#sender.discardQueue(stream);
    this.#streams.delete(stream.id);
  }

  /** Returns whether this client has opened the stream. It uses odd IDs, in ascending order. */
  #wasOpened(streamId: number): boolean {
    return (streamId & 1) === 1 && streamId < this.#nextStreamId;
  }

  /**
   * Ignores a frame that the server may have sent before it learned of the stream's reset. Any
   * other frame on a closed stream ends the connection (section 5.1).
   */
  #readFrameOnClosedStream(streamId: number, frameName: string): void {
    if (this.#recentResets.mayHaveHad(streamId)) return;
    this.fail(ErrorCode.streamClosed, `${frameName} on stream ${streamId}, which is closed`);
  }
}
