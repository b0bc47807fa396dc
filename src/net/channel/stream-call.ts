/**
 * A call of Walnut's gRPC client with any number of messages in both directions. Its user writes
 * requests with `write`, and reads the responses by iterating over the call. Unlike a unary call,
 * it is never sent again.
 *
 * Invariants:
 *
 * - The server can be ahead of the reader by at most one message and one window
 *   (`HTTP2_CLIENT_LIMITS.streamWindowBytes`).
 * - If the server or the connection ends the call, the reader gets all earlier messages, and then
 *   the error once. After `cancel` or the deadline, it gets no further messages.
 */
import { Deframer, messagePrefix, PayloadFormat } from "../grpc/framing.ts";
import type { EarlyEnd } from "../http2/client-listener.ts";
import type { FieldBlock } from "../http2/fields.ts";
import { HTTP2_CLIENT_LIMITS } from "../http2/limits.ts";
import type { ClientStream, Connection, StreamListener } from "./connection.ts";
import type { QueuedCall } from "./queued-call.ts";
import { monotonicNow, startTimer, stopTimer } from "./real-time.ts";
import { decompress, keepMessage } from "./received-message.ts";
import type { Metadata, RequestHeaders } from "./request-headers.ts";
import {
  canceledOnClientError,
  deadlineExceededError,
  earlyEndError,
  maybeTrailersError,
  missingTrailersError,
} from "./response-status.ts";

/** The client accepts every size that a message's prefix can hold. */
const MESSAGE_BYTES_MAX = 0xffff_ffff;

export interface StreamRequest {
  /** The path of the method, such as `/etcdserverpb.Watch/Watch`. */
  readonly path: string;
  readonly metadata: Metadata;
  /** In monotonic milliseconds, or Infinity for no deadline. */
  readonly deadline: number;
}

type ReadResult = IteratorResult<Buffer, undefined>;

/** A response that the call's user has not read yet. */
interface UnreadMessage {
  /** A promise if the message has to be decompressed. */
  readonly message: Buffer | Promise<Buffer>;
  /** The size in which the message was received. */
  readonly bytes: number;
}

/** A call of `next` that waits for a response. */
interface PendingRead {
  readonly resolve: (result: ReadResult | Promise<ReadResult>) => void;
  readonly reject: (error: Error) => void;
}

export class StreamCall
  implements StreamListener, QueuedCall, AsyncIterableIterator<Buffer, undefined>
{
  readonly #request: StreamRequest;
  readonly #deadlineTimer: NodeJS.Timeout | undefined;
  /** Both are undefined until the channel starts the call. */
  #connection: Connection | undefined;
  #stream: ClientStream | undefined;

  /** The messages that were written before the stream was opened. */
  #earlyMessages: Uint8Array[] = [];
  #earlyMessageBytes = 0;
  /** Whether the user has called `end`. */
  #hasRequestEnded = false;
  #isSendQueueFull = false;
  /** The callers of `whenWritable`. */
  #writableWaiters: (() => void)[] = [];

  /** These three fields come from the response's headers. */
  #httpStatus = "";
  #contentType: string | undefined;
  #encoding: string | undefined;
  readonly #deframer = new Deframer(MESSAGE_BYTES_MAX, (message, format) =>
    this.#onMessage(message, format),
  );
  /** At most one of `#unreadMessages` and `#pendingReads` has elements. */
  #unreadMessages: UnreadMessage[] = [];
  #unreadBytes = 0;
  readonly #pendingReads: PendingRead[] = [];

  #hasEnded = false;
  /** The error of the call, until a read after the last message has thrown it. */
  #unreportedError: Error | undefined;

  constructor(request: StreamRequest) {
    this.#request = request;
    const { deadline } = request;
    if (deadline === Number.POSITIVE_INFINITY) return;

    const remainingMs = deadline - monotonicNow();
    if (remainingMs <= 0) {
      this.#finish(deadlineExceededError());
    } else {
      this.#deadlineTimer = startTimer(remainingMs, () => this.abort(deadlineExceededError()));
    }
  }

  /** Whether the call has ended. Some responses may still be unread. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  // ---- Sending.

  /** Opens the stream, and sends what the user has written so far. */
  start(connection: Connection, headers: RequestHeaders): void {
    const { path, metadata, deadline } = this.#request;
    const timeoutMs = deadline === Number.POSITIVE_INFINITY ? deadline : deadline - monotonicNow();
    this.#connection = connection;
    this.#stream = connection.open(this, headers.fieldsFor(path, metadata, timeoutMs));

    const earlyMessages = this.#earlyMessages;
    this.#earlyMessages = [];
    this.#isSendQueueFull = false;
    for (const message of earlyMessages) this.write(message);
    if (!this.#isSendQueueFull) this.onDrain();
    if (this.#hasRequestEnded) connection.end(this.#stream);
  }

  /**
   * Sends a message, which must not change afterwards. Returns false if the call has ended, or if
   * its queue is full. The caller should then await `whenWritable` before the next message.
   */
  write(message: Uint8Array): boolean {
    if (this.#hasEnded) return false;

    let hasSpace: boolean;
    if (this.#stream === undefined) {
      this.#earlyMessages.push(message);
      this.#earlyMessageBytes += message.length;
      hasSpace = this.#earlyMessageBytes < HTTP2_CLIENT_LIMITS.streamQueueMarkBytes;
    } else {
      hasSpace = this.#connection!.send(this.#stream, messagePrefix(message.length), message);
    }
    this.#isSendQueueFull = !hasSpace;
    return hasSpace;
  }

  /** Resolves when messages can be written again, or when the call has ended. */
  async whenWritable(): Promise<void> {
    if (this.#isSendQueueFull && !this.#hasEnded) {
      await new Promise<void>((resolve) => void this.#writableWaiters.push(resolve));
    }
  }

  /** Tells the server that no more messages follow. Responses still arrive. */
  end(): void {
    if (this.#hasRequestEnded) return;
    this.#hasRequestEnded = true;
    if (this.#stream !== undefined) this.#connection!.end(this.#stream);
  }

  onDrain(): void {
    this.#isSendQueueFull = false;
    const waiters = this.#writableWaiters;
    this.#writableWaiters = [];
    for (const resolve of waiters) resolve();
  }

  // ---- Events of the stream.

  onResponseHeaders(fields: FieldBlock, ended: boolean): void {
    // The first field of a response is always `:status`.
    this.#httpStatus = fields.values[0]!;
    this.#contentType = fields.get("content-type");
    if (ended) {
      this.onTrailers(fields);
    } else {
      this.#encoding = fields.get("grpc-encoding");
    }
  }

  onData(bytes: Uint8Array, start: number, end: number, ended: boolean): void {
    // With any other status, the content is an error page, which is ignored.
    if (this.#httpStatus === "200") this.#deframer.push(bytes, start, end);
    this.#refillWindow();
    if (ended) this.#finish(missingTrailersError(this.#httpStatus, this.#contentType));
  }

  onTrailers(fields: FieldBlock): void {
    this.#finish(maybeTrailersError(fields, this.#httpStatus, this.#contentType));
  }

  onEarlyEnd(end: EarlyEnd, cause: Error | undefined): void {
    this.#finish(earlyEndError(end, cause));
  }

  /**
   * Lets the server send more. If the reader has taken everything, the window opens wide enough for
   * the whole current message, which saves a round trip for each window of a large message.
   */
  #refillWindow(): void {
    const unreadBytes = this.#unreadBytes > 0 ? this.#unreadBytes : -this.#deframer.missingBytes;
    this.#connection!.refillWindow(this.#stream!, unreadBytes);
  }

  #onMessage(received: Uint8Array, format: number): void {
    if (this.#hasEnded) return;
    const message =
      format === PayloadFormat.compressed
        ? decompress(received.slice(), this.#encoding)
        : keepMessage(received);

    const read = this.#pendingReads.shift();
    if (read !== undefined) {
      read.resolve(readResultOf(message));
      return;
    }

    // If the decompression fails, the reader of this message gets the error later. Until then, Node
    // must not report an unhandled rejection.
    if (message instanceof Promise) message.catch(() => undefined);
    this.#unreadMessages.push({ message, bytes: received.length });
    this.#unreadBytes += received.length;
  }

  // ---- Reading.

  [Symbol.asyncIterator](): this {
    return this;
  }

  /**
   * Reads the next response.
   *
   * @throws GrpcError once, if the call has failed and no response is left
   */
  next(): Promise<ReadResult> {
    const unread = this.#unreadMessages.shift();
    if (unread !== undefined) {
      this.#unreadBytes -= unread.bytes;
      if (this.#stream !== undefined) this.#refillWindow();
      return Promise.resolve(readResultOf(unread.message));
    }

    return new Promise((resolve, reject) => {
      const read = { resolve, reject };
      if (this.#hasEnded) {
        this.#reportEnd(read);
      } else {
        this.#pendingReads.push(read);
      }
    });
  }

  /** Cancels the call. A `for await` loop over the responses calls it when it is left early. */
  return(): Promise<ReadResult> {
    this.cancel();
    this.#unreportedError = undefined;
    return Promise.resolve({ done: true, value: undefined });
  }

  // ---- The end of the call.

  /** Ends the call on both sides. A pending read is rejected with the status CANCELLED. */
  cancel(): void {
    this.abort(canceledOnClientError());
  }

  /** Drops the unread responses, and ends the call on both sides with an error. */
  abort(error: Error): void {
    this.#unreadMessages = [];
    if (this.#hasEnded) return;
    const stream = this.#stream;
    this.#finish(error);
    if (stream !== undefined) this.#connection!.cancel(stream);
  }

  /** Ends the call, successfully if `error` is undefined, and wakes its writers and readers. */
  #finish(error: Error | undefined): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    stopTimer(this.#deadlineTimer);
    this.#unreportedError = error;
    this.onDrain();
    for (const read of this.#pendingReads.splice(0)) this.#reportEnd(read);
  }

  /** Settles a read after the last response. Only the first such read gets the call's error. */
  #reportEnd(read: PendingRead): void {
    const error = this.#unreportedError;
    this.#unreportedError = undefined;
    if (error === undefined) {
      read.resolve({ done: true, value: undefined });
    } else {
      read.reject(error);
    }
  }
}

function readResultOf(message: Buffer | Promise<Buffer>): ReadResult | Promise<ReadResult> {
  if (message instanceof Promise) return message.then((value) => ({ done: false, value }));
  return { done: false, value: message };
}
