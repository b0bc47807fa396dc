/** The settings and objects that a server shares with all its connections and their parts. */
import type { HeaderMemory } from "../../../base/header-memory.ts";
import type { WorkMemory } from "../../../base/platform/work-memory.ts";
import type { Http2Limits } from "../../http2/limits.ts";
import type { BufferPool } from "../buffer-pool.ts";
import type { ServerCall } from "../calls/call.ts";
import type { HttpCall, HttpCallHandler } from "../calls/http-call.ts";
import type { RepeatableMemory } from "../calls/repeatable-messages.ts";
import type { DeadlineWheel } from "../deadline-wheel.ts";
import type { CallObserver, ErrorMapper, Meters, Traffic } from "../handler.ts";
import type { LimitLog } from "../limit-log.ts";
import type { GrpcLimits } from "../limits.ts";
import type { Router } from "../route.ts";

/** The call that is attached to an HTTP/2 stream: a gRPC call, or any other HTTP request. */
export type ConnectionCall = ServerCall | HttpCall;

/** `GrpcServerOptions` and `GrpcServerDependencies` explain the fields that they also have. */
export interface ConnectionSettings {
  readonly limits: GrpcLimits;
  readonly http2Limits: Http2Limits;
  readonly messageBytesMax: number;
  readonly pingGapMsMin: number;
  readonly keepAliveMs: number;
  readonly keepAliveTimeoutMs: number;
  readonly router: Router;
  readonly mapError: ErrorMapper;
  readonly observer: CallObserver | undefined;
  readonly meters: Meters | undefined;
  readonly limitLog: LimitLog;
  readonly wheel: DeadlineWheel;
  /** Handles the requests that are not gRPC. Without it, they are rejected. */
  readonly httpService: HttpCallService | undefined;
  /** The pool of output buffers. */
  readonly buffers: BufferPool;
  /** Counts large metadata against `GrpcLimits.fieldBytesMax`. */
  readonly fieldMemory: HeaderMemory;
  /** The memory that the large calls of all connections share. Undefined without a memory limit. */
  readonly memory: WorkMemory | undefined;
  /**
   * Under a memory limit, the messages that can be generated again, such as watch events, share
   * this memory across all connections. Without a limit it is undefined, and each connection has
   * its own.
   */
  readonly repeatableMemory: RepeatableMemory | undefined;
  readonly traffic: Traffic;
  /** Reads the monotonic clock. */
  now(): number;
}

/** Handles the HTTP/2 requests that are not gRPC. `HttpServer` implements it. */
export interface HttpCallService {
  /** The limit for a request body that is read as a whole. */
  readonly bodyBytesMax: number;
  readonly answer: HttpCallHandler;
}
