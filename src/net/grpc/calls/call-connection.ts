/**
 * A connection of the gRPC server and its parts, as the connection's calls see them. The classes in
 * `../connection/` implement these interfaces. The type parameter `Call` stands for the class of
 * the calls, which this file cannot import without a cycle.
 */
import type { LogFields } from "../../../base/platform/log.ts";
import type { WorkMemory } from "../../../base/platform/work-memory.ts";
import type { OutgoingFields } from "../../http2/fields.ts";
import type { ErrorCode } from "../../http2/frames.ts";
import type { BodyInParts, BodyOnDemand, Http2Stream } from "../../http2/stream.ts";
import type { DeadlineWheel } from "../deadline-wheel.ts";
import type { GzipQueue } from "../gzip-queue.ts";
import type {
  CallMeter,
  CallObserver,
  ClientSecurity,
  ConnectionMeters,
  ErrorMapper,
  Traffic,
} from "../handler.ts";
import type { LimitKind } from "../limit-log.ts";
import type { RepeatableMemory } from "./repeatable-messages.ts";

/** The HTTP/2 stream of a call. The call does not use the data that is attached to the stream. */
export type CallStream = Http2Stream<unknown>;

/**
 * What both gRPC calls and other HTTP requests need of their connection. `sendHeaders`, `send` and
 * `finish` only add to the output, so their caller must call `flushSoon`.
 */
export interface StreamConnection {
  /** The client's address. */
  readonly peer: string;
  /** Undefined without TLS. */
  readonly security: ClientSecurity | undefined;
  /**
   * When the current input arrived, or when the last sweep (the periodic check of all timeouts)
   * ran. It saves reading the clock.
   */
  readonly now: number;
  /** The ordinary size of a stream's receive window. */
  readonly streamWindowBytes: number;

  sendHeaders(stream: CallStream, headers: OutgoingFields): void;
  /**
   * Sends data. `prefix` is copied, and `body` must not change. Returns false if the stream's queue
   * is full, and the caller should then wait for its drain event.
   */
  send(stream: CallStream, prefix: Uint8Array, body: Uint8Array): boolean;
  /** Ends the response with trailers. If no headers were sent, `fields` must include them. */
  finish(stream: CallStream, fields: OutgoingFields): void;
  /** Sends RST_STREAM. The stream's call is not notified. */
  reset(stream: CallStream, code: ErrorCode): void;
  /** Lets the client send this many more bytes on the stream. */
  growWindow(stream: CallStream, bytes: number): void;
  /** Writes the output after the current input, or else at the end of this event loop iteration. */
  flushSoon(): void;
}

/** What a request that is not gRPC needs of its connection. */
export interface HttpCallConnection<Call> extends StreamConnection {
  /** Resets the stream after `lateClientMs`, if the client is then still sending its request. */
  resetIfStillSending(call: Call): void;
}

/** What a gRPC call needs of its connection. */
export interface CallConnection<Call> extends StreamConnection {
  /** The size of the largest message that the client may send. */
  readonly messageBytesMax: number;
  readonly observer: CallObserver | undefined;
  readonly meters: ConnectionMeters | undefined;
  readonly mapError: ErrorMapper;
  readonly wheel: DeadlineWheel;
  readonly traffic: Traffic;
  readonly gzipQueue: GzipQueue;
  readonly repeatableMemory: RepeatableMemory;
  readonly admission: CallAdmission<Call>;
  readonly requestMemory: CallRequestMemory<Call>;
  /** The memory that the large calls of all connections share. Undefined without a memory limit. */
  readonly memory: WorkMemory | undefined;

  /** Returns the exact time, whereas `now` may be old. */
  readClock(): number;
  /** Logs that this client has reached a limit. */
  logLimit(kind: LimitKind, fields: LogFields): void;
  /**
   * Whether a method has so little data queued that it can add these bytes, even if the client
   * never reads them.
   */
  hasSlack(path: string, bytes: number): boolean;

  /** Sends the headers, the single message and the trailers of a response in one step. */
  sendWholeResponse(
    stream: CallStream,
    headers: OutgoingFields,
    prefix: Uint8Array,
    body: Uint8Array,
    trailers: OutgoingFields,
  ): void;
  /**
   * Lets the meter of a call with a large response decide when the connection's queued data is
   * sent, so that clients share the server fairly. This lasts until little data is queued.
   */
  scheduleSendingBy(meter: CallMeter): void;
  /**
   * Queues a message that is generated while it is sent. Until the stream's drain event, only
   * `finish` may follow it.
   */
  sendInParts(stream: CallStream, prefix: Uint8Array, body: BodyInParts): void;
  /** Queues data that is read only when the client's window has space for it. */
  sendOnDemand(stream: CallStream, body: BodyOnDemand): void;
  /** Continues a stream that has stopped because the data of `sendOnDemand` was not in memory. */
  resumeStream(stream: CallStream): void;

  /**
   * Counts a stream towards the limit of concurrent streams even after it has closed, until
   * `releaseStream`. A client therefore cannot start unlimited work by resetting its streams.
   */
  holdStream(stream: CallStream): void;
  releaseStream(stream: CallStream): void;
  /** Called when a call has sent or queued its status, so that its timer is changed or canceled. */
  onStatusSent(call: Call): void;
}

/** Decides when calls may run. `../connection/admission.ts` explains the rules. */
export interface CallAdmission<Call> {
  /**
   * Runs a request now, or parks it until the client has read enough and earlier calls have
   * responded.
   */
  admit(call: Call, request: Uint8Array): void;
  /**
   * Counts that a call starts (1) or stops (-1) running. Only methods with large responses are
   * counted.
   */
  countRunning(path: string, change: 1 | -1): void;
  /** Whether so much data waits for the client that this method should generate no more. */
  isCongested(path: string): boolean;
  /** Calls the call's `onDrain` when its method is no longer congested. */
  drainAfterCongestion(call: Call): void;
}

/** Limits the memory of requests. `../connection/request-memory.ts` explains the terms. */
export interface CallRequestMemory<Call> {
  /**
   * Sets how many bytes a call holds of a request that is incomplete or waits to be run. If that
   * exceeds a limit, the call is rejected.
   */
  setHeldBytes(call: Call, bytes: number): void;
  /** Asks for memory for the rest of a large message. The call's `onGrant` follows, now or later. */
  requestGrant(call: Call, bytes: number): void;
  /** Releases the call's grant, if it has one. */
  releaseGrant(call: Call): void;
}
