/**
 * The interface between the gRPC server and the handlers of its methods. It depends neither on the
 * server's implementation nor on etcd, so the JSON gateway can call the same handlers.
 *
 * Messages are encoded bytes. Each handler brings its own codec.
 */
import type { Reservation } from "../../base/platform/byte-budget.ts";
import type { ClientSecurity } from "../http/messages.ts";
import { HTTP2_LIMITS } from "../http2/limits.ts";

export type { ClientSecurity } from "../http/messages.ts";

/** A running call, as its handler sees it. */
export interface Call {
  /** The path of the method, such as `/etcdserverpb.KV/Put`. */
  readonly path: string;
  /** The client's address, such as `127.0.0.1:43210`. */
  readonly peer: string;
  /** What the TLS handshake has shown about the client. Undefined without TLS. */
  readonly security?: ClientSecurity | undefined;
  /** Returns the first value of a metadata field. `name` must be in lower case. */
  metadata(name: string): string | undefined;
  /** Returns all values of a metadata field whose name ends in `-bin`, decoded from base64. */
  binaryMetadata(name: string): readonly Uint8Array[];
  /**
   * Is aborted when the call has ended: it has responded, its client has disconnected, its deadline
   * has passed, or the server has stopped. The signal is created on first use.
   */
  readonly signal: AbortSignal;
  /**
   * Whether the call has ended or its deadline has passed. This is cheaper than `signal`, and it
   * reads the clock instead of waiting for the deadline's timer.
   */
  readonly isAbandoned?: boolean;
  /**
   * The meter of this call, or undefined on a server without meters. The meter of a unary call is
   * created on first use.
   */
  readonly meter?: CallMeter | undefined;
  /** When the request's headers were read, in monotonic milliseconds. */
  readonly receivedAt?: number;
}

/**
 * Accounts for one call, on a server that tracks the usage of each client. All sizes are measured
 * without compression.
 */
export interface CallMeter {
  /** Counts a message from the client. The meter may keep `message`, but must not change it. */
  onReceived(message: Uint8Array): void;
  /** Counts a message to the client. */
  onSent(bytes: number): void;
  /**
   * Called once, at the end of the call. A call that responds in parts ends when its last part has
   * been sent, or when sending is given up.
   */
  onEnded(status: number, tookMs: number): void;
  /**
   * Schedules `work`, which sends the next piece of a large response, fairly among all clients. The
   * meter may call `work` at once or later.
   */
  sendInTurn(work: () => void): void;
}

/** Creates the meter of a call whose method has a handler. */
export type MeterFactory = (call: Call, kind: HandlerKind) => CallMeter;

/**
 * Creates the meters for the calls of one connection. A streaming call has a meter from its start.
 * Most unary calls never need a meter.
 */
export interface ConnectionMeters {
  meterOf(call: Call, kind: HandlerKind): CallMeter;
  /**
   * Called when a unary call has succeeded without a meter. If this method returns a meter, the
   * server reports the whole call to that meter: its request, its response and its end.
   *
   * @param bytes the size of the request plus the size of the response
   */
  meterOfAnswered(call: Call, bytes: number, tookMs: number): CallMeter | undefined;
}

/** Creates the `ConnectionMeters` of a new connection. */
export type Meters = () => ConnectionMeters;

/**
 * A message that is generated while it is sent, so that a large message is never in memory twice
 * and does not block the event loop. It can be read only once, and each part is valid until the
 * next part is requested.
 */
export interface MessageInParts {
  /** The total size of all parts. */
  readonly size: number;
  /**
   * Generates the parts. The iterator may throw only if the message has a reservation (`room`). The
   * stream is then reset, because no status can follow an incomplete message.
   */
  parts(): Iterable<Uint8Array>;
  /**
   * The message's reservation in a memory budget. It is revoked if the client does not read while
   * other calls wait for memory. A unary call releases the reservation when the message is sent.
   * The handler of a streaming call must release it itself.
   */
  readonly room?: Reservation | undefined;
}

/** Copies all parts of a message into one buffer. */
export function joinParts(message: MessageInParts): Uint8Array {
  const whole = new Uint8Array(message.size);
  let offset = 0;
  for (const part of message.parts()) {
    whole.set(part, offset);
    offset += part.length;
  }
  return whole;
}

/**
 * A call with one response. Its methods let a handler respond later without the cost of a promise.
 * They have no effect after the end of the call.
 */
export interface UnaryCall extends Call {
  /** Sends the response, and ends the call successfully. */
  answer(message: Uint8Array): void;
  /** Like `answer`, for a response that is generated while it is sent. */
  answerInParts(message: MessageInParts): void;
  /** Ends the call with an error, as if the handler had thrown it. */
  fail(error: unknown): void;
}

/** A message that consists of pieces. Streams may share the pieces, so they must not change. */
export type MessagePieces = readonly Uint8Array[];

/**
 * Generates the messages of a `sendRepeatable` again, and passes them to `then` in a later event
 * loop iteration. It passes undefined if they can no longer be generated.
 */
export type RepeatMessages = (
  then: (messages: readonly MessagePieces[] | undefined) => void,
) => void;

/**
 * Both directions of a streaming call. The handler must set its callbacks at once, when it is
 * called.
 */
export interface MessageStream {
  /** Called for each message from the client, in order. */
  onMessage: (message: Uint8Array) => void;
  /** Called when the client has finished sending, but not if the call was aborted. */
  onEnd: () => void;
  /** Called when the send queue has space again after `send` has returned false. */
  onDrain: () => void;
  /** Called when the call has ended for any reason. It is cheaper than `call.signal`. */
  onClose: () => void;
  /**
   * Queues a message. Returns false if the queue is full, and the handler should then wait for
   * `onDrain`. It has no effect after the end of the call.
   */
  send(message: Uint8Array): boolean;
  /**
   * Like `send`, for a message in two pieces. `head` is copied. `body` may be shared with other
   * streams, and must not change.
   */
  sendPieces(head: Uint8Array, body: Uint8Array): boolean;
  /** Like `sendPieces`, for a large message in many pieces. The pieces are never joined. */
  sendLarge(head: Uint8Array, pieces: readonly Uint8Array[]): boolean;
  /**
   * Whether messages of this total size may wait in the send queue. If not, the handler should send
   * them with `sendRepeatable`.
   */
  mayQueue(bytes: number): boolean;
  /**
   * Sends messages that the server may drop from memory while the client does not read them. When
   * the client reads on, `repeat` generates them again. If that fails, the stream is reset. The
   * result means the same as that of `send`.
   */
  sendRepeatable(messages: readonly MessagePieces[], repeat: RepeatMessages): boolean;
  /**
   * Whether the calls of this method have more than their share of unsent data on the connection,
   * so that the handler should generate no more. It is meant for handlers that send without being
   * asked. After it has been read as true, `onDrain` is called when the congestion ends.
   */
  readonly isCongested: boolean;
  /**
   * Sets the size of the send queue, in bytes, at which `send` returns false. A size below the
   * server's default has no effect.
   */
  raiseQueueMark(bytes: number): void;
  /** Ends the call: successfully, or with an error as if the handler had thrown it. */
  end(error?: unknown): void;
  /** Stops calling `onMessage`, so that a client cannot send faster than it is served. */
  pause(): void;
  /** Ends a pause, and delivers the messages that have arrived during it. */
  resume(): void;
}

/**
 * How many bytes of a server-streaming call's earlier messages may still be unsent when the server
 * requests the next message from the handler.
 */
export const UNSENT_BYTES_MAX = HTTP2_LIMITS.streamQueueMarkBytes;

/** The implementation of one gRPC method. */
export type Handler =
  | {
      readonly kind: "unary";
      /**
       * Whether responses can be much larger than their requests. A connection then runs only
       * `runningCallsMax` calls of the method at once, so such a call must not wait for other
       * calls. Under a memory limit, a large request of the method first waits for a reservation.
       */
      readonly hasLargeAnswers?: boolean | undefined;
      /**
       * Whether responses are sent before the queued data of the connection's other calls. This is
       * meant for small responses that must not be late.
       */
      readonly isUrgent?: boolean | undefined;
      /**
       * Returns the response or a promise of it. A handler that returns undefined responds through
       * the methods of `call`, which needs no promise.
       */
      readonly handle: (
        request: Uint8Array,
        call: UnaryCall,
      ) => Uint8Array | Promise<Uint8Array> | undefined;
    }
  | {
      readonly kind: "serverStreaming";
      /** See the unary handler. A streaming call counts as running until its first message. */
      readonly hasLargeAnswers?: boolean | undefined;
      /**
       * Generates the responses. The server requests the next message when the client can receive
       * it. Up to `UNSENT_BYTES_MAX` of the earlier messages may then still be unsent, and those
       * bytes must not change. The iterator's `return` is called when the call is aborted.
       */
      readonly handle: (
        request: Uint8Array,
        call: Call,
      ) => AsyncIterable<Uint8Array | MessageInParts>;
    }
  | {
      /** A client-streaming method is implemented as a bidirectional method with one response. */
      readonly kind: "bidirectional";
      /** See the unary handler. */
      readonly isUrgent?: boolean | undefined;
      readonly handle: (stream: MessageStream, call: Call) => void;
    };

/** Whether a method receives and returns one message or a stream. */
export type HandlerKind = Handler["kind"];

/** The handlers of a server, by the path of their method. */
export type HandlerTable = ReadonlyMap<string, Handler>;

/** Converts an error of a handler to the status that is sent to the client. */
export type ErrorMapper = (error: unknown) => { readonly status: number; readonly text: string };

/** Counts the messages of a streaming method. */
export interface MessageCounters {
  readonly received: { add(by: number): void };
  readonly sent: { add(by: number): void };
}

/**
 * Is notified of the start and the end of each call, for metrics and logs. Calls of unknown methods
 * are not reported, so `path` is always a key of the handler table.
 */
export interface CallObserver {
  /** Called once, before any call, with all handlers. */
  serves?(handlers: HandlerTable): void;
  /** Returns the counters for the messages of a streaming call. Called once for each such call. */
  messagesOf?(path: string, kind: HandlerKind): MessageCounters;
  started(path: string, kind: HandlerKind): void;
  /**
   * @param tookMs the time from the call's first bytes until its handler has responded
   * @param peer the client's address
   */
  ended(path: string, kind: HandlerKind, status: number, tookMs: number, peer: string): void;
}

/** The total size of gRPC messages, without their prefixes and without HTTP/2's framing. */
export interface Traffic {
  receivedBytes: number;
  sentBytes: number;
}
