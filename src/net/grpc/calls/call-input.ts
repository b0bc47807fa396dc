/**
 * Turns the DATA frames of a gRPC call into messages. It assembles and decompresses the messages,
 * and queues them while the call cannot take them. It also manages the stream's receive window,
 * which decides how much more the client may send.
 *
 * The window opens for the rest of a large message only when the connection has set memory aside
 * for it, which is called a grant (`../connection/request-memory.ts`). A complete request that may
 * not run yet is called parked (`../connection/admission.ts`).
 *
 * Invariant: the call gets its messages in the order in which they were sent, even if some are
 * compressed, and it gets the end of the input after them.
 */
import { Deframer, PayloadFormat } from "../framing.ts";
import type { Route } from "../route.ts";
import { GrpcError, GrpcStatus } from "../status.ts";
import type { CallConnection, CallStream } from "./call-connection.ts";

/** What the input needs of its call. `ServerCall` explains these members. */
export interface ReceivingCall {
  readonly stream: CallStream;
  readonly isRunning: boolean;
  /** Whether the single request of a unary or server-streaming call has been received. */
  readonly hasRequest: boolean;
  readonly needsReservation: boolean;
  readonly grantedBytes: number;
  readonly parkedRequest: Uint8Array | undefined;
  awaitingClientSince: number;
  onMessage(message: Uint8Array): void;
  onInputEnd(): void;
  endWithError(error: unknown): void;
}

/** A complete message, and the first byte of its prefix. */
interface QueuedMessage {
  readonly message: Uint8Array;
  readonly format: number;
}

export class CallInput<Call extends ReceivingCall> {
  /** Whether the handler has paused the delivery. Call `deliverQueued` after clearing it. */
  isPaused = false;
  /** Whether the input has requested a grant, and the client may not send the rest yet. */
  isAwaitingGrant = false;

  readonly #call: Call;
  readonly #connection: CallConnection<Call>;
  readonly #route: Route;
  /** Is created with the first DATA frame. */
  #deframer: Deframer | undefined = undefined;

  /** The messages that wait for a decompression or for the end of a pause, oldest first. */
  #queue: QueuedMessage[] | undefined = undefined;
  #isDeliveringQueue = false;
  #isDecompressing = false;
  #hasClientEnded = false;

  constructor(call: Call, connection: CallConnection<Call>, route: Route) {
    this.#call = call;
    this.#connection = connection;
    this.#route = route;
  }

  /** The full size of the message that is being assembled. */
  get currentMessageBytes(): number {
    return this.#deframer!.gatheredBytes + this.#deframer!.missingBytes;
  }

  /** Allocates the whole buffer of the message that is being assembled. */
  allocateCurrentMessage(): void {
    this.#deframer?.allocateWholeMessage();
  }

  /** Processes the content of a DATA frame, which is `[start, end)` of `bytes`. */
  receive(bytes: Uint8Array, start: number, end: number, ended: boolean): void {
    const call = this.#call;
    this.#deframer ??= new Deframer(this.#connection.messageBytesMax, (message, format) => {
      this.#deliver(message, format);
      // A parked request keeps its grant, so that the client cannot send many more large requests.
      if (call.parkedRequest === undefined) this.#connection.requestMemory.releaseGrant(call);
    });

    try {
      this.#deframer.push(bytes, start, end);
    } catch (error) {
      call.endWithError(error);
      return;
    }

    // Count the incomplete message, unless it is arriving under a grant. A parked request was
    // counted when it was parked.
    const isUnderGrant = call.grantedBytes !== 0 && !this.isAwaitingGrant;
    if (call.isRunning && call.parkedRequest === undefined && !isUnderGrant) {
      this.#connection.requestMemory.setHeldBytes(call, this.#deframer.gatheredBytes);
    }

    if (ended) {
      this.end();
    } else {
      this.#refillWindow();
    }
  }

  /** Called when the client has finished sending. */
  end(): void {
    if (!this.#call.isRunning) return;
    this.#hasClientEnded = true;
    this.#call.awaitingClientSince = Infinity;
    this.deliverQueued();
  }

  /** Enlarges the window so that the client can send the rest of a large message. */
  allowRestOfMessage(): void {
    const { stream } = this.#call;
    this.isAwaitingGrant = false;
    const missingBytes = this.#deframer?.missingBytes ?? 0;
    this.#connection.growWindow(stream, missingBytes - stream.receiveWindow);
  }

  /** Delivers the queued messages, and then the end of the input if the client has ended. */
  deliverQueued(): void {
    // A handler may pause and resume while it takes a message. The running loop then goes on by
    // itself. A nested loop for each message would overflow the stack.
    if (this.#isDeliveringQueue) return;
    this.#isDeliveringQueue = true;
    try {
      while (this.#queue !== undefined && this.#queue.length > 0 && !this.#isBlocked) {
        const { message, format } = this.#queue.shift()!;
        this.#deliver(message, format);
      }
    } finally {
      this.#isDeliveringQueue = false;
    }

    if (this.#isBlocked || !this.#call.isRunning) return;
    // Like grpc-go, ignore everything after the single request.
    if (this.#call.hasRequest) return;

    if (!this.#hasClientEnded) {
      if (this.#deframer !== undefined) this.#refillWindow();
    } else if (this.#deframer?.isMidMessage === true) {
      const text = this.#deframer.hasPrefix ? "unexpected EOF" : "EOF";
      this.#call.endWithError(new GrpcError(GrpcStatus.unknown, text));
    } else {
      this.#call.onInputEnd();
    }
  }

  /** Frees the queued messages. */
  dropQueued(): void {
    this.#queue = undefined;
  }

  /** Frees the queued messages and the incomplete message. */
  discard(): void {
    this.#queue = undefined;
    this.#deframer = undefined;
  }

  /** Whether complete messages must be queued instead of delivered. */
  get #isBlocked(): boolean {
    return this.isPaused || this.#isDecompressing;
  }

  /**
   * Lets the client send more, if the call can take more. The window is refilled when it is half
   * used, or too small for the current message. The rest of a large message needs a grant first.
   */
  #refillWindow(): void {
    const call = this.#call;
    const wantsInput = call.isRunning && !call.hasRequest && !this.#hasClientEnded;
    if (!wantsInput || this.#isBlocked) return;

    // Between the messages of a bidirectional call, the client may be silent for any time.
    const { isMidMessage, missingBytes } = this.#deframer!;
    const mustClientSend = isMidMessage || this.#route.handler!.kind !== "bidirectional";
    call.awaitingClientSince = mustClientSend ? this.#connection.now : Infinity;

    // The window must not grow while a grant is pending. If the message were completed before its
    // grant, nothing would release that grant.
    if (this.isAwaitingGrant) return;

    // A message may take one more window without a grant. But a request that needs a reservation in
    // the server's memory budget must hold at most one window while it waits.
    const windowBytes = call.stream.receiveWindow;
    const fullWindowBytes = this.#connection.streamWindowBytes;
    const extraBytesWithoutGrant = call.needsReservation ? 0 : fullWindowBytes;

    if (missingBytes > windowBytes + extraBytesWithoutGrant) {
      this.isAwaitingGrant = true;
      this.#connection.requestMemory.requestGrant(call, missingBytes);
    } else if (windowBytes < missingBytes || windowBytes * 2 < fullWindowBytes) {
      const wantedWindowBytes = Math.max(fullWindowBytes, missingBytes);
      this.#connection.growWindow(call.stream, wantedWindowBytes - windowBytes);
    }
  }

  /** Passes a complete message to the call, or queues it. The errors have grpc-go's texts. */
  #deliver(message: Uint8Array, format: number): void {
    const call = this.#call;
    if (!call.isRunning) return;

    if (this.#isBlocked) {
      // The message is copied, because a small message must not keep its whole input buffer alive.
      this.#queue ??= [];
      this.#queue.push({ message: message.slice(), format });
    } else if (format === PayloadFormat.plain) {
      call.onMessage(message);
    } else if (format !== PayloadFormat.compressed) {
      const text = `grpc: received unexpected payload format ${format}`;
      call.endWithError(new GrpcError(GrpcStatus.internal, text));
    } else if (!this.#route.gzip) {
      const text = "grpc: compressed flag set with identity or empty encoding";
      call.endWithError(new GrpcError(GrpcStatus.internal, text));
    } else {
      this.#decompress(message);
    }
  }

  /** Decompresses a message and delivers it. Later messages are queued until then. */
  #decompress(message: Uint8Array): void {
    this.#isDecompressing = true;
    this.#connection.gzipQueue.decompress(message, this.#connection.messageBytesMax, (result) => {
      this.#isDecompressing = false;
      if (!this.#call.isRunning) return;

      if (result instanceof GrpcError) {
        this.#call.endWithError(result);
      } else {
        this.#call.onMessage(result);
        this.deliverQueued();
      }
      this.#connection.flushSoon();
    });
  }
}
