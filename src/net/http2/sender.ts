/**
 * The output of an HTTP/2 connection, for clients and servers. The sender collects frames in one
 * buffer until the socket can accept them.
 *
 * Usually a message goes straight into the buffer. If it is larger than a frame, if it exceeds one
 * of the other side's flow-control windows, or if the buffer is full, it waits in the queue of its
 * stream instead. `pump` later serves the streams round-robin, one frame at a time, so that a large
 * response does not delay the small ones. A stream with a queue is in one of these states:
 *
 * - It is in `#roundRobin`, and waits for its slot, which is its chance to send one DATA frame.
 * - It is in `#priorityStreams`, which are served first while the connection's window is open.
 * - It is in neither list, because its own window is closed or its `BodyOnDemand` has no data.
 *   `growStreamWindow` or `resume` schedules it again.
 *
 * Invariants:
 *
 * - A field block is encoded only when it is added to the buffer, because the other side's HPACK
 *   table depends on the order of the blocks in the output.
 * - A stream sends its headers, its data in order, and its trailers, and nothing after them.
 * - The buffer exceeds `outputMarkBytes` by at most one frame or one small response, plus the
 *   headers of a client's new requests, and control frames, which the connection limits.
 * - The time to send a frame does not depend on the number of streams.
 */
import { Fifo } from "../../base/collections/fifo.ts";
import { invariant } from "../../base/errors.ts";
import { OutgoingFields } from "./fields.ts";
import {
  DEFAULT_FRAME_BYTES_MAX,
  DEFAULT_WINDOW_BYTES,
  Flag,
  FRAME_HEADER_BYTES,
  FrameType,
  WINDOW_BYTES_MAX,
  writeFrameHeader,
} from "./frames.ts";
import { encodedFieldsBytesMax, HpackEncoder } from "./hpack-encoder.ts";
import type { Http2Limits } from "./limits.ts";
import { QueueSizes } from "./queue-sizes.ts";
import type { BodyInParts, BodyOnDemand, Http2Stream } from "./stream.ts";

const NO_BYTES = new Uint8Array(0);
const BUFFER_BYTES_MIN = 4_096;

/** Larger frames are not sent even if the other side accepts them, so that streams interleave. */
const SENT_FRAME_BYTES_MAX = DEFAULT_FRAME_BYTES_MAX;

/** Up to this many bytes, a loop copies faster than `Uint8Array.set`. */
const LOOP_COPY_BYTES_MAX = 32;

/** Stands in for the trailers of a request, which ends with an empty DATA frame instead. */
const NO_TRAILERS = OutgoingFields.of();

/** Returns a buffer of at least this size. Its content does not matter. */
export type Allocate = (bytesMin: number) => Uint8Array;

export const allocateNewBuffer: Allocate = (bytesMin) => new Uint8Array(bytesMin);

type SenderLimits = Pick<Http2Limits, "outputMarkBytes" | "streamQueueMarkBytes">;

/** The events that a sender reports to its connection. */
interface SenderEvents<User> {
  /** The last frame of a stream was added to the buffer. */
  onSent(stream: Http2Stream<User>): void;
  /** The queue of a stream with `awaitsDrain` has become empty. */
  onDrained(stream: Http2Stream<User>): void;
  /** The next part of a `BodyInParts` could not be generated, so the stream must be reset. */
  onBodyFailed?(stream: Http2Stream<User>): void;
}

/** Returns whether nothing more may be sent on a stream: it is closed, or its end is sent or queued. */
export function isOutputEnded<User>(stream: Http2Stream<User>): boolean {
  return stream.closed || stream.localEnded || stream.queuedTrailers !== undefined;
}

export class Sender<User> {
  readonly queueSizes = new QueueSizes();

  readonly #limits: SenderLimits;
  readonly #events: SenderEvents<User>;
  readonly #allocate: Allocate;
  readonly #encoder = new HpackEncoder();

  /** Holds the output in `[0, #end)`. It is empty without output, so an idle connection has none. */
  #buffer: Uint8Array = NO_BYTES;
  #end = 0;

  readonly #roundRobin = new Fifo<Http2Stream<User>>();
  /** Urgent streams, and streams whose slot came while the connection's window was closed. */
  readonly #priorityStreams = new Fifo<Http2Stream<User>>();

  /** The bytes of data that the other side still accepts on the whole connection. */
  #connectionWindow = DEFAULT_WINDOW_BYTES;
  #initialWindow = DEFAULT_WINDOW_BYTES;

  #dataFramesSent = 0;
  #headersFramesSent = 0;

  constructor(limits: SenderLimits, events: SenderEvents<User>, allocate: Allocate) {
    this.#limits = limits;
    this.#events = events;
    this.#allocate = allocate;
  }

  /** Whether a stream waits for `pump`. */
  get hasScheduledStreams(): boolean {
    return this.#roundRobin.size > 0 || this.#priorityStreams.size > 0;
  }

  /** The number of bytes in the buffer. */
  get outputBytes(): number {
    return this.#end;
  }

  /** The number of sent DATA frames, without the empty frames that only end a request. */
  get dataFramesSent(): number {
    return this.#dataFramesSent;
  }

  get headersFramesSent(): number {
    return this.#headersFramesSent;
  }

  /** The send window of a new stream, from the other side's SETTINGS. */
  get initialWindow(): number {
    return this.#initialWindow;
  }

  /** Removes and returns the output. The caller owns the buffer. */
  takeOutput(): Uint8Array {
    const output = this.#buffer.subarray(0, this.#end);
    this.#buffer = NO_BYTES;
    this.#end = 0;
    return output;
  }

  /** Releases the memory of a closed connection. */
  clear(): void {
    this.#roundRobin.clear();
    this.#priorityStreams.clear();
    this.#buffer = NO_BYTES;
    this.#end = 0;
  }

  // ---- Messages. Each is a `prefix`, which is copied, and a `body`, which must not change.

  /** Sends a complete response: headers, one message and trailers. */
  sendResponse(
    stream: Http2Stream<User>,
    head: OutgoingFields,
    prefix: Uint8Array,
    body: Uint8Array,
    trailers: OutgoingFields,
  ): void {
    if (!this.#canWriteMessage(stream, prefix.length + body.length)) {
      this.sendResponseHeaders(stream, head);
      this.send(stream, prefix, body);
      this.finish(stream, trailers);
      return;
    }
    this.#writeFields(stream.id, head, Flag.endHeaders);
    this.#writeData(stream, prefix, body);
    this.#writeFields(stream.id, trailers, Flag.endHeaders | Flag.endStream);
    this.#markEnded(stream);
  }

  sendResponseHeaders(stream: Http2Stream<User>, head: OutgoingFields): void {
    if (this.#canSkipQueue(stream)) {
      this.#writeFields(stream.id, head, Flag.endHeaders);
    } else {
      stream.queuedHead = head;
      this.#schedule(stream);
    }
  }

  /** Starts a request. Its headers are never queued: streams must open in the order of their IDs. */
  sendRequestHeaders(stream: Http2Stream<User>, head: OutgoingFields): void {
    this.#writeFields(stream.id, head, Flag.endHeaders);
  }

  /** Sends the last message of a request, and ends the request. */
  sendAndEndRequest(stream: Http2Stream<User>, prefix: Uint8Array, body: Uint8Array): void {
    if (this.#canWriteMessage(stream, prefix.length + body.length)) {
      this.#writeData(stream, prefix, body, Flag.endStream);
      this.#markEnded(stream);
    } else {
      this.send(stream, prefix, body);
      this.endRequest(stream);
    }
  }

  /** Ends a request after its queued data. A request has no trailers. */
  endRequest(stream: Http2Stream<User>): void {
    this.finish(stream, NO_TRAILERS);
  }

  /** Sends or queues a message. Returns false if the queue is now full, and `onDrained` is due. */
  send(stream: Http2Stream<User>, prefix: Uint8Array, body: Uint8Array): boolean {
    const size = prefix.length + body.length;
    if (this.#canWriteMessage(stream, size)) {
      this.#writeData(stream, prefix, body);
      return true;
    }

    stream.queuedChunks ??= [];
    if (prefix.length > 0) stream.queuedChunks.push(prefix.slice());
    if (body.length > 0) stream.queuedChunks.push(body);
    this.#addQueuedBytes(stream, size);
    this.#schedule(stream);

    const markBytes = Math.max(stream.queueMarkBytes, this.#limits.streamQueueMarkBytes);
    if (stream.queuedBytes < markBytes) return true;
    stream.awaitsDrain = true;
    return false;
  }

  /**
   * Queues a message that is generated while it is sent. Until `onDrained` is called, only trailers
   * may follow, because the parts are sent after all chunks of the queue.
   */
  sendInParts(stream: Http2Stream<User>, prefix: Uint8Array, body: BodyInParts): void {
    stream.queuedChunks ??= [];
    stream.queuedChunks.push(prefix.slice());
    stream.queuedParts = body.parts()[Symbol.iterator]();
    stream.awaitsDrain = true;
    this.#addQueuedBytes(stream, prefix.length + body.size);
    this.#schedule(stream);
  }

  /** Queues data that takes no memory here. The queue counts as full until `onDrained`. */
  sendOnDemand(stream: Http2Stream<User>, body: BodyOnDemand): void {
    stream.queuedChunks ??= [];
    stream.queuedChunks.push(body);
    stream.queuedBytes += body.size;
    stream.awaitsDrain = true;
    this.#schedule(stream);
  }

  /** Continues a stream that has stopped because its `BodyOnDemand` had no data yet. */
  resume(stream: Http2Stream<User>): void {
    this.#schedule(stream);
  }

  /** Ends a stream after its queued data. If nothing was sent, `fields` include the headers. */
  finish(stream: Http2Stream<User>, fields: OutgoingFields): void {
    if (this.#canSkipQueue(stream)) {
      this.#writeEnd(stream, fields);
    } else {
      stream.queuedTrailers = fields;
      this.#schedule(stream);
    }
  }

  /** Returns whether the buffer has space, and the stream has no earlier output that must go first. */
  #canSkipQueue(stream: Http2Stream<User>): boolean {
    return this.#end < this.#limits.outputMarkBytes && !stream.hasQueue;
  }

  /** Returns whether a message of this size can go straight into the buffer, as one DATA frame. */
  #canWriteMessage(stream: Http2Stream<User>, size: number): boolean {
    return (
      size <= SENT_FRAME_BYTES_MAX &&
      size <= stream.sendWindow &&
      size <= this.#connectionWindow &&
      this.#canSkipQueue(stream)
    );
  }

  // ---- The other side's windows and settings.

  /** Applies a WINDOW_UPDATE. Returns false, without a change, if the window would be too large. */
  growConnectionWindow(increment: number): boolean {
    if (this.#connectionWindow + increment > WINDOW_BYTES_MAX) return false;
    this.#connectionWindow += increment;
    return true;
  }

  /** Like `growConnectionWindow`, for one stream. SETTINGS can cause a negative `increment`. */
  growStreamWindow(stream: Http2Stream<User>, increment: number): boolean {
    if (stream.sendWindow + increment > WINDOW_BYTES_MAX) return false;
    stream.sendWindow += increment;
    if (this.#isReadyToSend(stream)) this.#schedule(stream);
    return true;
  }

  /**
   * Applies SETTINGS_INITIAL_WINDOW_SIZE to new streams, and its change to the open `streams`.
   * Returns false if the window of a stream would be too large.
   */
  setInitialWindow(size: number, streams: Iterable<Http2Stream<User>>): boolean {
    const difference = size - this.#initialWindow;
    this.#initialWindow = size;
    if (difference === 0) return true;

    for (const stream of streams) {
      if (!this.growStreamWindow(stream, difference)) return false;
    }
    return true;
  }

  /** Applies SETTINGS_HEADER_TABLE_SIZE to the HPACK encoder. */
  limitTable(bytesMax: number): void {
    this.#encoder.limitTable(bytesMax);
  }

  // ---- The queues of the streams.

  /** Moves queued data to the buffer, until the buffer is full or no stream can send. */
  pump(): void {
    while (this.#end < this.#limits.outputMarkBytes) {
      const stream = this.#takeNextStream();
      if (stream === undefined) return;
      stream.inRing = false;
      if (stream.closed) continue;

      const hasSent = this.#sendFromQueue(stream);
      if (!this.#isReadyToSend(stream)) continue;
      if (hasSent) {
        this.#schedule(stream);
      } else if (this.#connectionWindow <= 0) {
        // The stream could not use its slot, because the connection's window is closed. So it goes
        // first when that window opens.
        stream.inRing = true;
        this.#priorityStreams.push(stream);
      }
    }
  }

  /** Discards the queue of a stream that has closed, and releases the bodies in it. */
  discardQueue(stream: Http2Stream<User>): void {
    if (stream.heldBytes > 0) this.#addQueuedBytes(stream, -stream.heldBytes);
    const chunks = stream.queuedChunks;
    stream.queuedBytes = 0;
    stream.queuedHead = undefined;
    stream.queuedChunks = undefined;
    closeParts(stream);
    stream.queuedFrom = 0;
    stream.queuedTrailers = undefined;

    if (chunks === undefined) return;
    for (const chunk of chunks) {
      if (!(chunk instanceof Uint8Array)) chunk.release();
    }
  }

  /**
   * Marks a stream as unread if its window is closed and it has sent nothing since the previous
   * call. Call it at regular intervals for each stream with queued data.
   */
  sweep(stream: Http2Stream<User>): void {
    const isIdleSinceLastSweep = stream.idleSweeps > 0;
    stream.idleSweeps++;
    if (isIdleSinceLastSweep && stream.sendWindow <= 0) this.#setUnread(stream, true);
  }

  #setUnread(stream: Http2Stream<User>, isUnread: boolean): void {
    if (stream.isUnread === isUnread) return;
    stream.isUnread = isUnread;
    if (stream.heldBytes > 0) {
      this.queueSizes.add(stream.group, 0, isUnread ? stream.heldBytes : -stream.heldBytes);
    }
  }

  /** Counts queued data that takes memory. `change` is negative when data leaves the queue. */
  #addQueuedBytes(stream: Http2Stream<User>, change: number): void {
    stream.queuedBytes += change;
    stream.heldBytes += change;
    this.queueSizes.add(stream.group, change, stream.isUnread ? change : 0);
  }

  /** Lets a stream wait for `pump`, unless it already does. */
  #schedule(stream: Http2Stream<User>): void {
    if (stream.inRing) return;
    stream.inRing = true;
    const list = stream.isUrgent ? this.#priorityStreams : this.#roundRobin;
    list.push(stream);
  }

  #takeNextStream(): Http2Stream<User> | undefined {
    const servesPriority = this.#connectionWindow > 0 && this.#priorityStreams.size > 0;
    return servesPriority ? this.#priorityStreams.shift() : this.#roundRobin.shift();
  }

  /** Returns whether a stream has queued output that its own window does not hold back. */
  #isReadyToSend(stream: Http2Stream<User>): boolean {
    if (!stream.hasQueue || stream.closed) return false;
    // Headers and trailers are not subject to flow control.
    const isFieldBlockNext = stream.queuedHead !== undefined || stream.queuedBytes === 0;
    return isFieldBlockNext || stream.sendWindow > 0;
  }

  /**
   * Uses one slot of a stream: sends its queued headers, one DATA frame, and after the last data
   * its trailers. Returns false if the stream has data, but could send none of it.
   */
  #sendFromQueue(stream: Http2Stream<User>): boolean {
    if (stream.queuedHead !== undefined) {
      const head = stream.queuedHead;
      stream.queuedHead = undefined;
      this.#writeFields(stream.id, head, Flag.endHeaders);
      if (!stream.hasQueue) return true;
    }

    if (stream.queuedBytes > 0) {
      const sizeMax = Math.min(
        stream.queuedBytes,
        SENT_FRAME_BYTES_MAX,
        stream.sendWindow,
        this.#connectionWindow,
      );
      if (sizeMax <= 0) return false;
      if (!this.#writeQueuedData(stream, sizeMax)) return false;
    }
    if (stream.queuedBytes > 0) return true;

    closeParts(stream);
    if (stream.queuedTrailers !== undefined) {
      const trailers = stream.queuedTrailers;
      stream.queuedTrailers = undefined;
      this.#writeEnd(stream, trailers);
    } else if (stream.awaitsDrain) {
      stream.awaitsDrain = false;
      this.#events.onDrained(stream);
    }
    return true;
  }

  /**
   * Writes one DATA frame with at most `sizeMax` bytes from a stream's queue. Returns false, and
   * writes nothing, if a `BodyOnDemand` has no data yet or a `BodyInParts` has failed.
   */
  #writeQueuedData(stream: Http2Stream<User>, sizeMax: number): boolean {
    stream.idleSweeps = 0;
    this.#setUnread(stream, false);

    const chunks = stream.queuedChunks!;
    const first = chunks[0];
    if (first !== undefined && !(first instanceof Uint8Array)) {
      return this.#writeOnDemand(stream, first, sizeMax);
    }

    // Fill the payload from as many chunks as fit.
    const buffer = this.#reserve(FRAME_HEADER_BYTES + sizeMax);
    const start = this.#end + FRAME_HEADER_BYTES;
    const end = start + sizeMax;
    let at = start;
    let sentChunks = 0;
    while (at < end) {
      if (sentChunks === chunks.length) {
        const part = nextPart(stream);
        if (part === undefined) {
          this.#events.onBodyFailed?.(stream);
          return false;
        }
        chunks.push(part);
      }

      const chunk = chunks[sentChunks]!;
      // A `BodyOnDemand` gets frames of its own.
      if (!(chunk instanceof Uint8Array)) break;

      const from = stream.queuedFrom;
      const count = Math.min(chunk.length - from, end - at);
      const isWholeChunk = from === 0 && count === chunk.length;
      buffer.set(isWholeChunk ? chunk : chunk.subarray(from, from + count), at);
      at += count;
      if (from + count === chunk.length) {
        sentChunks++;
        stream.queuedFrom = 0;
      } else {
        stream.queuedFrom = from + count;
      }
    }
    if (sentChunks > 0) chunks.splice(0, sentChunks);

    // The frame header comes last, because the size is known only now.
    const size = at - start;
    writeFrameHeader(buffer, this.#end, size, FrameType.data, Flag.none, stream.id);
    this.#addQueuedBytes(stream, start - at);
    this.#countDataFrame(stream, size);
    this.#end = at;
    return true;
  }

  /** Writes one DATA frame from the body at the front of the queue. Returns false if it has no data. */
  #writeOnDemand(stream: Http2Stream<User>, body: BodyOnDemand, sizeMax: number): boolean {
    const bytes = body.read(stream.queuedFrom)?.subarray(0, sizeMax);
    if (bytes === undefined) return false;
    this.#writeData(stream, NO_BYTES, bytes);
    stream.queuedBytes -= bytes.length;
    stream.queuedFrom += bytes.length;
    if (stream.queuedFrom < body.size) return true;

    stream.queuedFrom = 0;
    stream.queuedChunks!.shift();
    body.release();
    return true;
  }

  // ---- Writing to the buffer. These methods check neither the windows nor the buffer's limit.

  /** Writes bytes that are not a frame, such as the client's preface. */
  writeBytes(bytes: Uint8Array): void {
    const buffer = this.#reserve(bytes.length);
    buffer.set(bytes, this.#end);
    this.#end += bytes.length;
  }

  /** Writes a frame that uses up no flow-control window. */
  writeFrame(type: number, flags: number, streamId: number, payload: Uint8Array): void {
    const buffer = this.#reserve(FRAME_HEADER_BYTES + payload.length);
    writeFrameHeader(buffer, this.#end, payload.length, type, flags, streamId);
    buffer.set(payload, this.#end + FRAME_HEADER_BYTES);
    this.#end += FRAME_HEADER_BYTES + payload.length;
  }

  /** Writes a frame whose payload is one 32-bit number: RST_STREAM or WINDOW_UPDATE. */
  writeNumberFrame(type: number, streamId: number, value: number): void {
    const buffer = this.#reserve(FRAME_HEADER_BYTES + 4);
    const at = this.#end + FRAME_HEADER_BYTES;
    writeFrameHeader(buffer, this.#end, 4, type, Flag.none, streamId);
    buffer[at] = value >>> 24;
    buffer[at + 1] = value >>> 16;
    buffer[at + 2] = value >>> 8;
    buffer[at + 3] = value;
    this.#end = at + 4;
  }

  /** Returns the buffer, after enlarging it if it has fewer than `count` free bytes. */
  #reserve(count: number): Uint8Array {
    const neededBytes = this.#end + count;
    if (neededBytes <= this.#buffer.length) return this.#buffer;

    const grown = this.#allocate(Math.max(neededBytes, this.#buffer.length * 2, BUFFER_BYTES_MIN));
    if (this.#end > 0) grown.set(this.#buffer.subarray(0, this.#end));
    this.#buffer = grown;
    return grown;
  }

  /** Writes the last frame of a stream. */
  #writeEnd(stream: Http2Stream<User>, trailers: OutgoingFields): void {
    if (trailers === NO_TRAILERS) {
      this.writeFrame(FrameType.data, Flag.endStream, stream.id, NO_BYTES);
    } else {
      this.#writeFields(stream.id, trailers, Flag.endHeaders | Flag.endStream);
    }
    this.#markEnded(stream);
  }

  #markEnded(stream: Http2Stream<User>): void {
    stream.localEnded = true;
    this.#events.onSent(stream);
  }

  /** Writes `prefix` and `body` as one DATA frame. */
  #writeData(
    stream: Http2Stream<User>,
    prefix: Uint8Array,
    body: Uint8Array,
    flags: number = Flag.none,
  ): void {
    const size = prefix.length + body.length;
    const buffer = this.#reserve(FRAME_HEADER_BYTES + size);
    let at = this.#end;
    writeFrameHeader(buffer, at, size, FrameType.data, flags, stream.id);
    at += FRAME_HEADER_BYTES;

    for (let i = 0; i < prefix.length; i++) buffer[at++] = prefix[i]!;
    if (body.length > LOOP_COPY_BYTES_MAX) {
      buffer.set(body, at);
    } else {
      for (let i = 0; i < body.length; i++) buffer[at + i] = body[i]!;
    }
    this.#end = at + body.length;
    this.#countDataFrame(stream, size);
  }

  /** Counts a written DATA frame, and subtracts its size from both windows. */
  #countDataFrame(stream: Http2Stream<User>, size: number): void {
    stream.sendWindow -= size;
    stream.hasAnswered = true;
    this.#connectionWindow -= size;
    this.#dataFramesSent++;
  }

  /** Writes headers or trailers. */
  #writeFields(streamId: number, fields: OutgoingFields, flags: number): void {
    this.#headersFramesSent++;

    // The usual case is a cached encoding of a few bytes.
    const cached = this.#encoder.keptBytes(fields);
    if (cached !== undefined) {
      const buffer = this.#reserve(FRAME_HEADER_BYTES + cached.length);
      writeFrameHeader(buffer, this.#end, cached.length, FrameType.headers, flags, streamId);
      let at = this.#end + FRAME_HEADER_BYTES;
      for (let i = 0; i < cached.length; i++) buffer[at++] = cached[i]!;
      this.#end = at;
      return;
    }

    // Otherwise encode the block in place, behind the space for a frame header.
    const sizeMax = encodedFieldsBytesMax(fields);
    const framesMax = Math.ceil(sizeMax / SENT_FRAME_BYTES_MAX);
    const buffer = this.#reserve(sizeMax + framesMax * FRAME_HEADER_BYTES);
    const start = this.#end + FRAME_HEADER_BYTES;
    const end = this.#encoder.write(buffer, start, fields);
    const size = end - start;
    if (size <= SENT_FRAME_BYTES_MAX) {
      writeFrameHeader(buffer, this.#end, size, FrameType.headers, flags, streamId);
      this.#end = end;
    } else {
      this.#writeLargeBlock(buffer.slice(start, end), flags, streamId);
    }
  }

  /** Writes a field block that is larger than a frame, as HEADERS and CONTINUATION frames. */
  #writeLargeBlock(block: Uint8Array, flags: number, streamId: number): void {
    for (let at = 0; at < block.length; at += SENT_FRAME_BYTES_MAX) {
      const fragment = block.subarray(at, at + SENT_FRAME_BYTES_MAX);
      const endFlag = at + fragment.length === block.length ? Flag.endHeaders : Flag.none;
      if (at === 0) {
        const headersFlags = (flags & ~Flag.endHeaders) | endFlag;
        this.writeFrame(FrameType.headers, headersFlags, streamId, fragment);
      } else {
        this.writeFrame(FrameType.continuation, endFlag, streamId, fragment);
      }
    }
  }
}

/** Tells the stream's `BodyInParts`, if it has one, that no more parts are needed. */
function closeParts<User>(stream: Http2Stream<User>): void {
  const parts = stream.queuedParts;
  stream.queuedParts = undefined;
  parts?.return?.();
}

/** Returns the next non-empty part of the stream's `BodyInParts`, or undefined if it has failed. */
function nextPart<User>(stream: Http2Stream<User>): Uint8Array | undefined {
  for (;;) {
    let next: IteratorResult<Uint8Array> | undefined;
    try {
      next = stream.queuedParts?.next();
    } catch {
      // The body reports its own error.
      return undefined;
    }
    invariant(
      next !== undefined && next.done !== true,
      "the parts of a body have its announced size",
    );
    if (next.value.length > 0) return next.value;
  }
}
