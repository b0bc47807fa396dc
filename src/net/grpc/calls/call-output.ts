/**
 * Sends the server's messages on a gRPC call: it gives them their prefixes, compresses them if the
 * client compresses, and queues them on the call's stream. A unary call needs no `CallOutput`
 * unless its response is compressed or in parts.
 *
 * There are several ways to send, which differ in how much they copy and keep in memory:
 *
 * - `send` takes a message in one buffer.
 * - `sendPieces` and `sendLarge` take a message whose body many streams share, such as an event
 *   with many watchers. That body is queued by reference.
 * - `sendParts` takes a message that is generated while it is sent.
 * - `sendRepeatable` takes messages that may be dropped while the client does not read, and are
 *   generated again later (`repeatable-messages.ts`).
 *
 * The result of a sending method says whether the handler may send more. After false, the handler
 * should wait for the call's `onDrain`. The result is false after each compressed message.
 */
import { describeError } from "../../../base/errors.ts";
import { SMALL_RESPONSE_BYTES } from "../../../base/platform/work-memory.ts";
import { ErrorCode } from "../../http2/frames.ts";
import { messagePrefix, PREFIX_BYTES, writePrefix } from "../framing.ts";
import {
  type CallMeter,
  joinParts,
  type MessageInParts,
  type MessagePieces,
  type RepeatMessages,
} from "../handler.ts";
import { OutgoingParts } from "../outgoing-parts.ts";
import type { Route } from "../route.ts";
import { GrpcStatus } from "../status.ts";
import type { CallConnection, CallStream } from "./call-connection.ts";
import type { MessageSender } from "./call-messages.ts";
import {
  framedPieces,
  RepeatableMessages,
  type RepeatableStream,
  totalBytes,
} from "./repeatable-messages.ts";

/** What the output needs of its call. */
export interface SendingCall {
  readonly stream: CallStream;
  readonly isRunning: boolean;
  readonly meter: CallMeter | undefined;
  /** Sends the headers of the response, unless they have been sent. */
  sendHeaders(): void;
  /** Adds a message's uncompressed size to the server's traffic and to the call's meter. */
  countSent(bytes: number): void;
  /** Ends the call with an error, and returns true, if a message of this size cannot be sent. */
  endIfTooLarge(size: number): boolean;
  /** Tells the handler that it may send again. */
  onDrain(): void;
  abort(status: number): void;
}

const NO_BYTES = new Uint8Array(0);

/** A scratch buffer for all calls. The connection copies a prefix before the next is written. */
const scratchPrefix = messagePrefix(0);
/** A scratch buffer of the same kind, for a prefix followed by the `head` of `sendPieces`. */
const scratchPrefixAndHead = new Uint8Array(256);

/**
 * Under a memory limit, a stream queues only this much of a large repeatable message. The rest is
 * kept by the `RepeatableMemory`, which can drop it.
 */
const QUEUED_REPEATABLE_BYTES = 16 * 1024;

export class CallOutput<Call extends SendingCall> implements MessageSender, RepeatableStream {
  readonly #call: Call;
  readonly #connection: CallConnection<Call>;
  readonly #stream: CallStream;
  readonly #route: Route;
  /** How many messages of `send` and `sendLarge` are in the connection's gzip queue. */
  #compressingCount = 0;

  constructor(call: Call, connection: CallConnection<Call>, route: Route) {
    this.#call = call;
    this.#connection = connection;
    this.#stream = call.stream;
    this.#route = route;
  }

  /** Whether messages are still being compressed. Nothing that is sent later may overtake them. */
  get isCompressing(): boolean {
    return this.#compressingCount > 0;
  }

  // ---- Messages that are in memory. `MessageStream` explains the public members.

  get isCongested(): boolean {
    const { admission } = this.#connection;
    if (!admission.isCongested(this.#route.path)) return false;
    admission.drainAfterCongestion(this.#call);
    return true;
  }

  raiseQueueMark(bytes: number): void {
    this.#stream.queueMarkBytes = bytes;
  }

  send(message: Uint8Array): boolean {
    if (!this.#beginMessage(message.length)) return false;
    if (!this.#route.gzip) return this.#queueMessage(message, false);
    this.#connection.gzipQueue.compress(message, this.#expectCompressed());
    return false;
  }

  sendPieces(head: Uint8Array, body: Uint8Array): boolean {
    if (head.length === 0) return this.send(body);
    const headEnd = PREFIX_BYTES + head.length;
    const mustJoin = this.#route.gzip || headEnd > scratchPrefixAndHead.length;
    if (mustJoin) return this.send(Buffer.concat([head, body]));

    const size = head.length + body.length;
    if (!this.#beginMessage(size)) return false;
    writePrefix(scratchPrefixAndHead, size, false);
    for (let i = 0; i < head.length; i++) scratchPrefixAndHead[PREFIX_BYTES + i] = head[i]!;
    return this.#queue(scratchPrefixAndHead.subarray(0, headEnd), body);
  }

  sendLarge(head: Uint8Array, pieces: readonly Uint8Array[]): boolean {
    const size = head.length + totalBytes(pieces);
    if (!this.#beginMessage(size)) return false;

    if (this.#route.gzip) {
      const parts = [head.slice(), ...pieces];
      const message = { size, parts: () => parts };
      this.#connection.gzipQueue.compressParts(message, this.#expectCompressed());
      return false;
    }

    // The connection keeps a body by reference. So the head is copied, and the pieces are not.
    writePrefix(scratchPrefix, size, false);
    let hasSpace = this.#connection.send(this.#stream, scratchPrefix, head.slice());
    for (const piece of pieces) hasSpace = this.#connection.send(this.#stream, NO_BYTES, piece);
    this.#connection.flushSoon();
    return hasSpace;
  }

  /**
   * Does what precedes each message: checks its size, sends the headers, and counts it. Returns
   * false if the message is too large, which has ended the call.
   */
  #beginMessage(size: number): boolean {
    const call = this.#call;
    if (call.endIfTooLarge(size)) return false;
    call.sendHeaders();
    call.countSent(size);
    return true;
  }

  /** Counts a message as being compressed. Returns the callback that sends the compressed bytes. */
  #expectCompressed(): (bytes: Uint8Array) => void {
    this.#compressingCount++;
    return (bytes) => {
      this.#compressingCount--;
      if (this.#stream.closed) return;
      const hasSpace = this.#queueMessage(bytes, true);
      if (hasSpace) this.#call.onDrain();
    };
  }

  #queueMessage(bytes: Uint8Array, isCompressed: boolean): boolean {
    writePrefix(scratchPrefix, bytes.length, isCompressed);
    return this.#queue(scratchPrefix, bytes);
  }

  #queue(prefix: Uint8Array, body: Uint8Array): boolean {
    const hasSpace = this.#connection.send(this.#stream, prefix, body);
    this.#connection.flushSoon();
    return hasSpace;
  }

  // ---- Messages that are generated while they are sent.

  /** Sends a message that a server-streaming handler has produced. */
  sendWholeOrInParts(message: Uint8Array | MessageInParts): boolean {
    if (message instanceof Uint8Array) return this.send(message);
    if (this.#call.endIfTooLarge(message.size)) return false;

    if (this.tryReserveCompression(message)) {
      this.compressParts(message, (compressed) => this.sendParts(compressed, message.size));
    } else {
      this.sendParts(message);
    }
    return false;
  }

  /**
   * Returns whether a message in parts is to be compressed. A compressed message is in memory as a
   * whole, so this adds its size to the message's reservation, if it has one. If the budget cannot
   * spare that, the message is sent uncompressed, which gRPC allows on any stream.
   */
  tryReserveCompression({ size, room: reservation }: MessageInParts): boolean {
    if (!this.#route.gzip) return false;
    if (reservation === undefined) return true;
    return reservation.tryKeep(size);
  }

  /** Compresses a message in parts. `onCompressed` is not called if the call has ended by then. */
  compressParts(message: MessageInParts, onCompressed: (message: MessageInParts) => void): void {
    const { room } = message;
    const onBytes = (bytes: Uint8Array): void => {
      if (this.#call.isRunning) onCompressed({ size: bytes.length, parts: () => [bytes], room });
    };

    if (room === undefined) {
      this.#connection.gzipQueue.compressParts(message, onBytes);
    } else {
      // The parts of a message with a reservation may throw. They are therefore read here, where
      // the call can still end with their error.
      this.#connection.gzipQueue.compress(joinParts(message), onBytes);
    }
  }

  /**
   * Queues a message in parts. If the call has a meter, that meter schedules the sending.
   *
   * @param uncompressedBytes the original size if the message is compressed, and else undefined
   * @param onEnded called once, when the message is sent or given up. Without it, a message that is
   *   given up aborts the call.
   */
  sendParts(
    message: MessageInParts,
    uncompressedBytes?: number,
    onEnded?: (status: number) => void,
  ): void {
    const call = this.#call;
    const connection = this.#connection;
    const { meter } = call;
    const method = this.#route.path;

    const parts = new OutgoingParts(message, {
      onStalled: () => {
        connection.logLimit("stalled", { method });
        connection.reset(this.#stream, ErrorCode.enhanceYourCalm);
      },
      onFailed: (error) => connection.logLimit("lost", { method, error: describeError(error) }),
      onEnded: (status, sentBytes) => {
        const isComplete = status === GrpcStatus.ok;
        call.countSent(isComplete ? (uncompressedBytes ?? sentBytes) : sentBytes);
        if (onEnded !== undefined) {
          onEnded(status);
        } else if (!isComplete) {
          call.abort(status);
        }
      },
    });

    call.sendHeaders();
    if (meter !== undefined) connection.scheduleSendingBy(meter);
    writePrefix(scratchPrefix, message.size, uncompressedBytes !== undefined);
    connection.sendInParts(this.#stream, scratchPrefix, parts);
  }

  // ---- Messages that can be generated again.

  mayQueue(bytes: number): boolean {
    // Repeatable messages do not pass through the gzip queue, so they would overtake its messages.
    if (this.#compressingCount > 0) return true;

    const isLarge =
      bytes > QUEUED_REPEATABLE_BYTES && this.#stream.queuedBytes + bytes > SMALL_RESPONSE_BYTES;
    if (isLarge && this.#connection.memory !== undefined) return false;

    // The size after compression is not known yet, so only what is already queued counts.
    if (this.#route.gzip) return this.#connection.hasSlack(this.#route.path, 0);
    return bytes <= this.#freeWindowBytes || this.#connection.hasSlack(this.#route.path, bytes);
  }

  /** The part of the client's window that the queued data does not need. It may be negative. */
  get #freeWindowBytes(): number {
    return this.#stream.sendWindow - this.#stream.queuedBytes;
  }

  /** Repeatable messages are never compressed, which gRPC allows on any stream. */
  sendRepeatable(messages: readonly MessagePieces[], repeat: RepeatMessages): boolean {
    const call = this.#call;
    for (const message of messages) {
      if (call.endIfTooLarge(totalBytes(message))) return false;
    }
    call.sendHeaders();
    for (const message of messages) call.countSent(totalBytes(message));
    const pieces = framedPieces(messages);

    // 1. Queue as much as fills the client's window. The stream asks for the rest only while that
    //    window is open. So once the window is full, the client must read before the messages are
    //    generated again.
    const hasMemoryLimit = this.#connection.memory !== undefined;
    const queuedBytesMax = hasMemoryLimit ? QUEUED_REPEATABLE_BYTES : Infinity;
    const fittingBytes = Math.min(this.#freeWindowBytes, queuedBytesMax, totalBytes(pieces));
    const queuedBytes = Math.max(0, fittingBytes);
    const hasSpace = this.#queueBeginning(pieces, queuedBytes);

    // 2. Leave the rest to the repeatable memory, from which the stream reads it on demand.
    const memory = this.#connection.repeatableMemory;
    const rest = new RepeatableMessages(memory, pieces, queuedBytes, repeat, this);
    if (rest.size === 0) return hasSpace;
    memory.add(rest);
    this.#connection.sendOnDemand(this.#stream, rest);
    return false;
  }

  /** Queues the first `byteCount` bytes of the pieces. The result is false if `byteCount` is 0. */
  #queueBeginning(pieces: readonly Uint8Array[], byteCount: number): boolean {
    let bytesLeft = byteCount;
    let hasSpace = false;
    for (const piece of pieces) {
      if (bytesLeft === 0) break;
      // The beginning of a piece is copied, so that it does not keep the rest of the piece alive.
      const isWhole = piece.length <= bytesLeft;
      const bytes = isWhole ? piece : new Uint8Array(piece.subarray(0, bytesLeft));
      hasSpace = this.#queue(NO_BYTES, bytes);
      bytesLeft -= bytes.length;
    }
    return hasSpace;
  }

  onRepeated(): void {
    this.#connection.resumeStream(this.#stream);
  }

  /**
   * Resets the stream, because no status can follow an incomplete message. After INTERNAL_ERROR,
   * etcd's clients resume on a new stream.
   */
  onLost(): void {
    this.#connection.reset(this.#stream, ErrorCode.internalError);
    this.#call.abort(GrpcStatus.internal);
  }
}
