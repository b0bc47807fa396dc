/** The parts of a connection that its calls use. */
import type { BodyInParts, ErrorCode, Http2Stream, OutgoingFields } from "../http2/index.js";
import type { DeadlineWheel } from "./deadline-wheel.js";
import type { GzipQueue } from "./gzip-queue.js";
import type { CallObserver, ClientSecurity, ErrorMapper, Traffic } from "./handler.js";

/** An HTTP/2 stream, whatever data the connection attaches to it. */
export type CallStream = Http2Stream<unknown>;

/** For all kinds of calls. */
export interface StreamConnection {
  readonly peer: string;
  readonly security: ClientSecurity | undefined;
  /** The time at which the current input arrived, or of the last periodic check. */
  readonly now: number;
  respond(stream: CallStream, head: OutgoingFields): void;
  /** False if the queue is full: wait for the stream's drain event. */
  send(stream: CallStream, prefix: Uint8Array, body: Uint8Array): boolean;
  finish(stream: CallStream, fields: OutgoingFields): void;
  reset(stream: CallStream, code: ErrorCode): void;
  /** Increases the client's window by this number of bytes. */
  allow(stream: CallStream, bytes: number): void;
  /** Writes the output at the end of the turn. */
  flushSoon(): void;
}

/** For requests other than gRPC. */
export interface HttpCallConnection<Call> extends StreamConnection {
  /** Resets the stream if the client keeps sending after its answer. */
  resetIfStillSending(call: Call): void;
}

/** For gRPC calls. */
export interface CallConnection<Call> extends StreamConnection {
  readonly messageBytesMax: number;
  readonly streamWindowBytes: number;
  readonly observer: CallObserver | undefined;
  readonly mapError: ErrorMapper;
  readonly wheel: DeadlineWheel;
  readonly traffic: Traffic;
  readonly gzipQueue: GzipQueue;
  /** Whether the client has too much unread data, so that this method should generate no more. */
  isCongested(path: string): boolean;
  /** The approximate time: read once per turn of the event loop. */
  timeOfTurn(): number;
  answer(
    stream: CallStream,
    head: OutgoingFields,
    prefix: Uint8Array,
    body: Uint8Array,
    trailers: OutgoingFields,
  ): void;
  answerInParts(
    stream: CallStream,
    head: OutgoingFields,
    prefix: Uint8Array,
    body: BodyInParts,
    trailers: OutgoingFields,
  ): void;
  /** Counts a closed stream as open until `release`. */
  hold(stream: CallStream): void;
  release(stream: CallStream): void;
  /** Called when a call has sent its status. */
  ended(call: Call): void;
  /** Holds a request back until the client has read enough. */
  park(call: Call, message: Uint8Array): void;
  /** Requests memory for a large message; granted when earlier ones are complete. */
  requestGrant(call: Call, bytes: number): void;
  releaseGrant(call: Call): void;
}
