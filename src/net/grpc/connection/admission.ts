/**
 * Decides which calls on a connection of the gRPC server may run now.
 *
 * A small request can cause a large response, so a client that sends faster than it reads could
 * fill the server's memory. A call is therefore parked (it waits in a queue, and its handler does
 * not run yet) while:
 *
 * - its method is congested, which means that the client has not read enough of its responses; or
 * - its method has large responses, and `runningCallsMax` calls of it are running.
 *
 * Each method has its own queue of parked calls, so a congested method does not delay the other
 * methods. Streams that the client does not read at all are reset when they hold too much memory.
 */
import { Fifo } from "../../../base/collections/fifo.ts";
import type { Http2Connection } from "../../http2/connection.ts";
import { ErrorCode } from "../../http2/frames.ts";
import type { CallAdmission, StreamConnection } from "../calls/call-connection.ts";
import type { ServerCall } from "../calls/call.ts";
import type { ConnectionCall, ConnectionSettings } from "./connection-settings.ts";
import type { RequestMemory } from "./request-memory.ts";
import { findExcessStreams } from "./unread-streams.ts";

/**
 * The share of `queuedBytesMax` that each method may still use when the connection as a whole
 * exceeds that limit (`isFull`). Without it, a client that keeps reading large ranges would get no
 * events, and its writes would wait.
 */
const METHOD_SHARE = 1 / 16;

/**
 * How many parked calls of one method continue in one flush. A stream that continues sends only in
 * a later iteration. So without this limit, all streams would see free space and continue at once.
 */
const UNPARKED_CALLS_MAX = 256;

export class Admission implements CallAdmission<ServerCall> {
  readonly #settings: ConnectionSettings;
  readonly #connection: StreamConnection;
  readonly #http2: Http2Connection<ConnectionCall>;
  readonly #requestMemory: RequestMemory;

  /**
   * The parked calls of each method, oldest first. Undefined while there are none. A parked call is
   * a request that has not run yet, or a stream whose handler waits for the end of a congestion.
   */
  #parkedCalls: Map<string, Fifo<ServerCall>> | undefined;
  /** The number of running calls of each method that has large responses. */
  readonly #runningCounts = new Map<string, number>();
  /** Its keys are the methods whose unread streams exceeded `unreadBytesMax` at the last sweep. */
  #excessByMethod: ReadonlyMap<string, unknown> | undefined;

  constructor(
    settings: ConnectionSettings,
    connection: StreamConnection,
    http2: Http2Connection<ConnectionCall>,
    requestMemory: RequestMemory,
  ) {
    this.#settings = settings;
    this.#connection = connection;
    this.#http2 = http2;
    this.#requestMemory = requestMemory;
  }

  get hasParkedCalls(): boolean {
    return this.#parkedCalls !== undefined;
  }

  /** Whether the streams that the client does read have more than `queuedBytesMax` queued. */
  get isFull(): boolean {
    const { bytes, unreadBytes } = this.#http2.queued;
    return bytes - unreadBytes > this.#settings.limits.queuedBytesMax;
  }

  /**
   * A method is congested if its unread streams exceed their limit, or if the connection is full
   * and the method has more than its share queued.
   */
  isCongested(path: string): boolean {
    if (this.#excessByMethod?.has(path) === true) return true;
    if (!this.isFull) return false;
    const { bytes, unreadBytes } = this.#http2.queuedOf(path);
    return bytes - unreadBytes > this.#settings.limits.queuedBytesMax * METHOD_SHARE;
  }

  admit(call: ServerCall, request: Uint8Array): void {
    const hasEarlierCalls = this.#parkedCalls?.has(call.path) === true;
    if (!hasEarlierCalls && this.#mayRun(call)) {
      call.runRequest(request);
      return;
    }

    // A large request keeps its grant (see `request-memory.ts`) while it is parked, so it is not
    // counted a second time.
    this.#requestMemory.setHeldBytes(call, call.grantedBytes > 0 ? 0 : request.length);
    const wasRejected = !call.isRunning;
    if (wasRejected) return;

    // The request is copied, because a small message must not keep its whole input buffer alive.
    call.parkedRequest = request.slice();
    this.#park(call);
  }

  drainAfterCongestion(call: ServerCall): void {
    if (call.isAwaitingCongestionEnd) return;
    call.isAwaitingCongestionEnd = true;
    this.#park(call);
  }

  countRunning(path: string, change: 1 | -1): void {
    this.#runningCounts.set(path, (this.#runningCounts.get(path) ?? 0) + change);
  }

  /** Forgets the parked calls, at the end of the connection. */
  clear(): void {
    this.#parkedCalls = undefined;
  }

  #mayRun({ path, hasLargeResponses }: ServerCall): boolean {
    if (hasLargeResponses) {
      const runningCount = this.#runningCounts.get(path) ?? 0;
      if (runningCount >= this.#settings.limits.runningCallsMax) return false;
    }
    return !this.isCongested(path);
  }

  #park(call: ServerCall): void {
    const queue = this.#parkedCalls?.get(call.path) ?? new Fifo<ServerCall>();
    // Calls that were canceled while they were parked must not pile up.
    if (queue.size > 2 * this.#http2.streamCount) queue.keep(({ isRunning }) => isRunning);
    queue.push(call);

    this.#parkedCalls ??= new Map();
    this.#parkedCalls.set(call.path, queue);
    this.#connection.flushSoon();
  }

  /** Continues the parked calls that may run now. */
  unparkCalls(): void {
    const parkedCalls = this.#parkedCalls;
    if (parkedCalls === undefined) return;
    for (const [path, queue] of parkedCalls) {
      this.#unparkFrom(queue);
      if (queue.size === 0) parkedCalls.delete(path);
    }
    if (parkedCalls.size === 0) this.#parkedCalls = undefined;
  }

  /** Continues the calls of one method singly, because each call may congest the method again. */
  #unparkFrom(queue: Fifo<ServerCall>): void {
    for (let count = 0; queue.size > 0; count++) {
      const call = queue.first!;
      if (call.isRunning && !this.#mayRun(call)) return;
      if (count === UNPARKED_CALLS_MAX) {
        this.#connection.flushSoon();
        return;
      }

      queue.shift();
      call.isAwaitingCongestionEnd = false;
      if (call.parkedRequest !== undefined) {
        call.runRequest(call.parkedRequest);
      } else if (!call.stream.awaitsDrain) {
        // A stream whose own queue is full gets its drain event from HTTP/2 instead.
        call.onDrain();
      }
    }
  }

  /**
   * Finds the unread streams above `unreadBytesMax` (see `unread-streams.ts`), and resets those
   * that have stalled. The connection calls it every `sweepMs`.
   */
  sweep(now: number): void {
    const { unreadBytesMax, sweepMs } = this.#settings.limits;
    const unreadStreams = this.#http2.sweepQueues();
    if (this.#http2.queued.unreadBytes <= unreadBytesMax) {
      this.#excessByMethod = undefined;
      return;
    }

    const excessByMethod = findExcessStreams(unreadStreams, unreadBytesMax);
    this.#excessByMethod = excessByMethod;
    for (const [method, streams] of excessByMethod) {
      const stallMs = this.#unreadStallMs(method, streams.length);
      const stalledStreams = streams.filter(({ idleSweeps }) => idleSweeps * sweepMs >= stallMs);
      if (stalledStreams.length === 0) continue;
      if (stalledStreams.length === streams.length) excessByMethod.delete(method);

      const fields = { method, streams: stalledStreams.length, "limit-bytes": unreadBytesMax };
      this.#settings.limitLog.report("unread", this.#connection.peer, now, fields);
      for (const stream of stalledStreams) {
        this.#http2.reset(stream, ErrorCode.enhanceYourCalm);
        stream.user?.abort();
      }
    }
  }

  /** Returns how long a method's streams above the limit may stay unread before they are reset. */
  #unreadStallMs(method: string, streamCount: number): number {
    const { unreadStallMs, connectionStallMs, runningCallsMax } = this.#settings.limits;
    // Requests that are not gRPC have no method and cannot be parked. Their number would keep
    // growing, so they are reset at once when there are too many.
    if (method === "" && streamCount > runningCallsMax) return 0;
    const areCallsWaiting = this.#parkedCalls?.has(method) === true;
    return areCallsWaiting ? unreadStallMs : connectionStallMs;
  }
}
