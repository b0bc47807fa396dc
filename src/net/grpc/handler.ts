/**
 * The interface between this module and the handlers of calls. It is independent of the gRPC
 * implementation below and of etcd.
 *
 * Messages are encoded bytes: handlers bring their own codec.
 */
import type { ClientSecurity } from "../http/messages.ts";
import { HTTP2_LIMITS } from "../http2/limits.ts";
import type { Reservation } from "../../base/platform/byte-budget.ts";

export type { ClientSecurity } from "../http/messages.ts";

/** A running call. */
export interface Call {
  /** Such as `/etcdserverpb.KV/Put`. */
  readonly path: string;
  /** The client's address, such as `127.0.0.1:43210`. */
  readonly peer: string;
  /** Undefined without TLS. */
  readonly security?: ClientSecurity | undefined;
  /** The first value of a metadata field, by lower-case name. */
  metadata(name: string): string | undefined;
  /** All values of a metadata field whose name ends in `-bin`, decoded. */
  binaryMetadata(name: string): readonly Uint8Array[];
  /**
   * Aborted when the call has ended: answered, client disconnected, deadline passed, or server
   * stopped. Created on first use.
   */
  readonly signal: AbortSignal;
  /**
   * Whether the call has ended or its deadline has passed. Cheaper than `signal`, and does not wait
   * for a timer.
   */
  readonly isAbandoned?: boolean;
  /** Undefined on a server without meters. That of a unary call is created on first use. */
  readonly meter?: CallMeter | undefined;
  /** When its headers were read, in monotonic milliseconds. */
  readonly receivedAt?: number;
}

/**
 * Follows one call, for a server that knows who uses it. Sizes are those of messages without
 * compression.
 */
export interface CallMeter {
  /** @param message stays valid, and must not change */
  onReceived(message: Uint8Array): void;
  onSent(bytes: number): void;
  /** Called once; for an answer in parts, when it was sent or given up. */
  onEnded(status: number, tookMs: number): void;
  /**
   * Calls `work`, which sends the next piece of a large answer, when it is the client's turn: now
   * or later.
   */
  sendInTurn(work: () => void): void;
}

/** Makes the meter of a call that has a handler. */
export type MeterFactory = (call: Call, kind: HandlerKind) => CallMeter;

/**
 * Makes the meters of a connection's calls. A stream has one from its start; most unary calls never
 * need one.
 */
export interface ConnectionMeters {
  meterOf(call: Call, kind: HandlerKind): CallMeter;
  /**
   * Called when a unary call has succeeded without a meter. If it returns one, that is told the
   * whole call.
   *
   * @param bytes size of the request and the answer
   */
  meterOfAnswered(call: Call, bytes: number, tookMs: number): CallMeter | undefined;
}

/** Called once for each connection. */
export type Meters = () => ConnectionMeters;

/**
 * A message that is generated while it is sent, so that a large one is never in memory twice and
 * does not block the event loop. It can be read once; each part is valid until the next one is
 * requested.
 */
export interface MessageInParts {
  /** Total size of all parts. */
  readonly size: number;
  /**
   * Only the parts of a message with a room may fail. That resets the stream, because no status can
   * follow a part of a message.
   */
  parts(): Iterable<Uint8Array>;
  /**
   * Its memory in a budget, which a client that does not read loses. A unary call releases it; the
   * handler of a stream does that itself.
   */
  readonly room?: Reservation | undefined;
}

/** The bytes of a message in one buffer. */
export function joinParts(message: MessageInParts): Uint8Array {
  const whole = new Uint8Array(message.size);
  let at = 0;
  for (const part of message.parts()) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}

/**
 * A call with one answer. These methods are for handlers that answer later without a promise; they
 * have no effect after the end of the call.
 */
export interface UnaryCall extends Call {
  answer(message: Uint8Array): void;
  answerInParts(message: MessageInParts): void;
  /** Ends the call with an error, as if the handler had thrown it. */
  fail(error: unknown): void;
}

/** A message in pieces, which may be shared with other streams and must not change. */
export type MessagePieces = readonly Uint8Array[];

/**
 * Generates the same messages again and passes them on in a later turn; undefined if that is no
 * longer possible.
 */
export type RepeatMessages = (
  then: (messages: readonly MessagePieces[] | undefined) => void,
) => void;

/**
 * Both directions of a streaming call. Callbacks must be set in the turn in which the handler is
 * called.
 */
export interface MessageStream {
  onMessage: (message: Uint8Array) => void;
  /** The client has finished sending. Not called if the call was aborted. */
  onEnd: () => void;
  /** The queue has space again after `send` has returned false. */
  onDrain: () => void;
  /** The call has ended for any reason. The same as `call.signal`, but cheaper. */
  onClose: () => void;
  /**
   * Queues a message. False means that the queue is full: wait for `onDrain`. No effect after the
   * end.
   */
  send(message: Uint8Array): boolean;
  /**
   * The same for a message in two parts. The first is copied; the second may be shared with other
   * streams and must not change.
   */
  sendPieces(head: Uint8Array, body: Uint8Array): boolean;
  /** The same for a large message in many parts, which are never joined. */
  sendLarge(head: Uint8Array, pieces: readonly Uint8Array[]): boolean;
  /**
   * Whether messages of this size can wait in the queue; otherwise they should be sent with
   * `sendRepeatable`.
   */
  mayQueue(bytes: number): boolean;
  /**
   * Sends messages that need not stay in memory while the client does not read them. If they are
   * needed again and `repeat` fails, the stream is reset. Returns the same as `send`.
   */
  sendRepeatable(messages: readonly MessagePieces[], repeat: RepeatMessages): boolean;
  /**
   * Whether too much data waits for the connection, also from calls of this method, so that no more
   * should be generated. For handlers that send without a request. After it was true, `onDrain` is
   * called.
   */
  readonly isCongested: boolean;
  /** Sets the queue size in bytes at which `send` returns false; the port's default is the minimum. */
  raiseQueueMark(bytes: number): void;
  /** Ends the call: successfully, or with an error as if the handler had thrown it. */
  end(error?: unknown): void;
  /** Pauses or resumes `onMessage`, so that a client cannot send faster than it is served. */
  pause(): void;
  resume(): void;
}

/**
 * Size of the messages of a server-streaming call that may wait for the client when the next one is
 * requested.
 */
export const UNSENT_BYTES_MAX = HTTP2_LIMITS.streamQueueMarkBytes;

export type Handler =
  | {
      readonly kind: "unary";
      /**
       * Whether answers can be much larger than their requests, so that only `runningCallsMax`
       * calls of a connection run at once. Such a call must not wait for other calls. Under a
       * memory limit, its request waits for room if it is large.
       */
      readonly hasLargeAnswers?: boolean | undefined;
      /**
       * Whether its answers are sent before the queued data of other calls on the connection. For
       * small ones that must not be late.
       */
      readonly isUrgent?: boolean | undefined;
      /**
       * Returns the answer, a promise, or undefined to answer later through the call, which needs
       * no promise.
       */
      readonly handle: (
        request: Uint8Array,
        call: UnaryCall,
      ) => Uint8Array | Promise<Uint8Array> | undefined;
    }
  | {
      readonly kind: "serverStreaming";
      /** As for unary calls; a call counts until its first message. */
      readonly hasLargeAnswers?: boolean | undefined;
      /**
       * The next message is requested when the client can receive it: then at most
       * `UNSENT_BYTES_MAX` of the last messages are not sent yet, and must not change. `return` is
       * called when the call is aborted.
       */
      readonly handle: (
        request: Uint8Array,
        call: Call,
      ) => AsyncIterable<Uint8Array | MessageInParts>;
    }
  | {
      /** Client streaming is a bidirectional call with one answer. */
      readonly kind: "bidirectional";
      /** As for unary calls. */
      readonly isUrgent?: boolean | undefined;
      readonly handle: (stream: MessageStream, call: Call) => void;
    };

/** Whether a method receives and returns one message or a stream. */
export type HandlerKind = Handler["kind"];

/** Handlers by path. */
export type HandlerTable = ReadonlyMap<string, Handler>;

/** Converts an error of a handler to the status that is sent to the client. */
export type ErrorMapper = (error: unknown) => { readonly status: number; readonly text: string };

/** Counters for the messages of a method's streams. */
export interface MessageCounters {
  readonly received: { add(by: number): void };
  readonly sent: { add(by: number): void };
}

/**
 * Notified of the start and end of each call, for metrics and logs. `path` is one of the handler
 * table.
 */
export interface CallObserver {
  /** Called once, before any call, with all handlers. */
  serves?(handlers: HandlerTable): void;
  /** Called once for each streaming call. */
  messagesOf?(path: string, kind: HandlerKind): MessageCounters;
  started(path: string, kind: HandlerKind): void;
  /**
   * @param tookMs since the call's first bytes were received, until its handler has answered
   * @param peer the client's address
   */
  ended(path: string, kind: HandlerKind, status: number, tookMs: number, peer: string): void;
}

/** Size of gRPC messages, without prefixes and HTTP/2 framing. */
export interface Traffic {
  receivedBytes: number;
  sentBytes: number;
}
