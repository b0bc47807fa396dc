/**
 * A gRPC server on Walnut's own HTTP/2 (`src/net/http2/`). It is given sockets, finds the handler
 * of each call, and carries messages and statuses between the clients and the handlers.
 *
 * It does not use `node:http2`, which needs several times the processor time for an empty call, and
 * whose texts, limits and memory use cannot be controlled (docs/decisions/network.md#grpc). Unknown
 * methods and messages above the size limit are rejected with grpc-go's texts, which clients of
 * etcd expect.
 *
 * The server shares its thread with raft, and its memory with all clients. So no client may take
 * much of either:
 *
 * - All connections share one time slice in each event loop iteration. When it is over, they pause
 *   until a later iteration, and heartbeats can run.
 * - The memory for a connection's requests and responses is limited (`limits.ts`). A call that
 *   would exceed a limit waits or is rejected, and a client that stalls is disconnected.
 *
 * The server has two timers, however many connections and calls there are: one for all deadlines
 * (`deadline-wheel.ts`), and one for the sweep, which checks the timeouts of all connections.
 *
 * A request passes through `port.ts`, `connection/connection.ts` and `calls/call.ts`, and reaches a
 * handler of `handler.ts`.
 */
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { remoteText } from "../../base/addresses/addresses.ts";
import { HeaderMemory } from "../../base/header-memory.ts";
import { requireFields } from "../../base/input/required-fields.ts";
import type { Clock, Timer } from "../../base/platform/clock.ts";
import { type Log, silentLog } from "../../base/platform/log.ts";
import { setImmediate } from "../../base/platform/node/real-time.ts";
import type { WorkMemory } from "../../base/platform/work-memory.ts";
import { HTTP2_LIMITS } from "../http2/limits.ts";
import { BufferPool } from "./buffer-pool.ts";
import { RepeatableMemory } from "./calls/repeatable-messages.ts";
import type { HttpCallService } from "./connection/connection-settings.ts";
import { type ConnectionHost, GrpcConnection } from "./connection/connection.ts";
import { PausedConnections } from "./connection/paused-connections.ts";
import { DeadlineWheel } from "./deadline-wheel.ts";
import type {
  CallObserver,
  ClientSecurity,
  ErrorMapper,
  HandlerTable,
  Meters,
  Traffic,
} from "./handler.ts";
import { LimitLog } from "./limit-log.ts";
import { GRPC_LIMITS, type GrpcLimits } from "./limits.ts";
import { Router } from "./route.ts";

/**
 * The flow-control windows under a memory limit. They are small, because everything that a waiting
 * request has sent counts towards `WorkMemory.waitingBytesMax`.
 */
const LIMITED_WINDOWS = { streamWindowBytes: 32 * 1024, connectionWindowBytes: 4 * 1024 * 1024 };

/** Options of a server. Times are in milliseconds. */
export interface GrpcServerOptions {
  /** The size of the largest request that is accepted, in bytes. */
  readonly messageBytesMax: number;
  /** The maximum number of concurrent calls on a connection. */
  readonly streamsMax: number;
  /**
   * The minimum interval between the pings of a client that has running calls (etcd: 5 s). A client
   * that pings more often is disconnected.
   */
  readonly pingGapMsMin: number;
  /** The idle time before the server sends a keepalive ping (etcd: 2 h). */
  readonly keepAliveMs: number;
  /** How long a client may stay silent after that ping before it is disconnected (etcd: 20 s). */
  readonly keepAliveTimeoutMs: number;
  /**
   * Whether a call may compress its messages with gzip. Its responses are then compressed, too. The
   * default is true, as in etcd.
   */
  readonly gzip?: boolean | undefined;
  /** Replaces the default timeouts and memory limits. */
  readonly limits?: GrpcLimits | undefined;
}

/** The default options. Only `messageBytesMax` has no default. */
export const GRPC_SERVER_DEFAULTS: Omit<GrpcServerOptions, "messageBytesMax"> = {
  streamsMax: HTTP2_LIMITS.streamsMax,
  pingGapMsMin: 5000,
  keepAliveMs: 7_200_000,
  keepAliveTimeoutMs: 20_000,
};

const REQUIRED_OPTIONS = [
  "messageBytesMax",
  "streamsMax",
  "pingGapMsMin",
  "keepAliveMs",
  "keepAliveTimeoutMs",
] as const;

/** The handlers of a server, and the objects that it reports to. */
export interface GrpcServerDependencies {
  readonly clock: Clock;
  readonly handlers: HandlerTable;
  readonly mapError: ErrorMapper;
  readonly observer?: CallObserver | undefined;
  readonly meters?: Meters | undefined;
  /** Limits the memory of large calls over all connections. */
  readonly memory?: WorkMemory | undefined;
  /** Receives warnings about clients that reach a limit. */
  readonly log?: Log | undefined;
  /** An `HttpServer` for the HTTP/2 requests that are not gRPC. Without it, they are rejected. */
  readonly plain?: HttpCallService | undefined;
}

/** Serves gRPC on the connections that are passed to `accept`. */
export class GrpcServer {
  /** The total size of the messages of all connections. */
  readonly traffic: Traffic = { receivedBytes: 0, sentBytes: 0 };

  readonly #clock: Clock;
  readonly #wheel: DeadlineWheel;
  /** The server as its connections see it. */
  readonly #host: ConnectionHost;
  readonly #connections = new Set<GrpcConnection>();
  /** Runs the sweep. Undefined while there is no connection. */
  #sweepTimer: Timer | undefined;

  /** The connections that write their output at the end of this event loop iteration. */
  #connectionsToFlush: GrpcConnection[] = [];
  #isFlushScheduled = false;

  /** When the current time slice began. Undefined until a connection asks in this iteration. */
  #sliceStartedAt: number | undefined;
  readonly #pausedConnections = new PausedConnections();

  #isStopping = false;
  /** Wakes `stop` when the last connection has closed. */
  #onAllClosed: (() => void) | undefined;

  constructor(options: GrpcServerOptions, dependencies: GrpcServerDependencies) {
    requireFields("GrpcServer: the options (see GRPC_SERVER_DEFAULTS)", options, REQUIRED_OPTIONS);
    requireFields("GrpcServer: the dependencies", dependencies, ["clock", "handlers", "mapError"]);
    const { clock, handlers, mapError, observer, meters, memory, plain } = dependencies;
    const { log = silentLog } = dependencies;
    const { streamsMax, messageBytesMax, pingGapMsMin, keepAliveMs, keepAliveTimeoutMs } = options;
    const { gzip = true, limits = GRPC_LIMITS } = options;

    observer?.serves?.(handlers);
    this.#clock = clock;
    this.#wheel = new DeadlineWheel(clock);
    this.#host = {
      limits,
      http2Limits: { ...limits.http2, streamsMax, ...(memory && LIMITED_WINDOWS) },
      messageBytesMax,
      pingGapMsMin,
      keepAliveMs,
      keepAliveTimeoutMs,
      router: new Router(handlers, gzip),
      mapError,
      observer,
      meters,
      memory,
      repeatableMemory: memory && new RepeatableMemory(memory.eventBytesMax),
      limitLog: new LimitLog(log),
      wheel: this.#wheel,
      buffers: new BufferPool(limits.spareBytesMax),
      fieldMemory: new HeaderMemory(limits.fieldBytesMax),
      httpService: plain && {
        bodyBytesMax: plain.bodyBytesMax,
        answer: async (...request) => plain.answer(...request),
      },
      now: () => clock.now(),
      traffic: this.traffic,
      flushLater: (connection) => this.#flushLater(connection),
      isSliceOver: (now) => this.#isSliceOver(now),
      resumeLater: (connection) => this.#pausedConnections.add(connection),
      onClosed: (connection) => this.#onClosed(connection),
    };
  }

  /**
   * Serves a connection that starts with HTTP/2's preface. If the caller has already read bytes
   * from the connection, it must have put them back.
   */
  accept(connection: Duplex, security?: ClientSecurity): void {
    if (this.#isStopping) {
      connection.destroy();
      return;
    }
    const peer = remoteText(connection as Partial<Socket>);
    this.#connections.add(new GrpcConnection(this.#host, connection, peer, security));
    this.#sweepTimer ??= this.#clock.every(this.#host.limits.sweepMs, () => this.#sweep());
  }

  /** The limits of this server's connections. The port takes its own timeouts from them. */
  get limits(): GrpcLimits {
    return this.#host.limits;
  }

  /** The number of calls whose streams are open. */
  get callCount(): number {
    let count = 0;
    for (const connection of this.#connections) count += connection.callCount;
    return count;
  }

  /** Stops accepting calls, lets the running calls finish, and aborts them after `graceMs`. */
  async stop(graceMs: number): Promise<void> {
    this.#isStopping = true;
    for (const connection of this.#connections) connection.shutDown();

    if (this.#connections.size > 0) {
      const allClosed = Promise.withResolvers<void>();
      this.#onAllClosed = allClosed.resolve;
      const graceTimer = this.#clock.after(graceMs, () => this.destroy());
      await allClosed.promise;
      graceTimer.cancel();
    }
    this.#wheel.stop();
  }

  /** Closes all connections immediately, and aborts their calls. */
  destroy(): void {
    this.#isStopping = true;
    for (const connection of this.#connections) connection.destroy();
    this.#wheel.stop();
  }

  #flushLater(connection: GrpcConnection): void {
    this.#connectionsToFlush.push(connection);
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    setImmediate(() => this.#flushAll());
  }

  #flushAll(): void {
    this.#isFlushScheduled = false;
    const connections = this.#connectionsToFlush;
    this.#connectionsToFlush = [];
    for (const connection of connections) connection.flush();
  }

  /** Whether the time slice of this iteration is used up. The first call starts the slice. */
  #isSliceOver(now: number): boolean {
    if (this.#sliceStartedAt === undefined) {
      this.#sliceStartedAt = now;
      setImmediate(() => this.#renewSlice());
    }
    return now - this.#sliceStartedAt >= this.#host.limits.turnMs;
  }

  /** Ends the current time slice. Paused connections are the first to use the next slice. */
  #renewSlice(): void {
    this.#sliceStartedAt = undefined;
    this.#pausedConnections.resumeUntil(() => this.#isSliceOver(this.#clock.now()));
  }

  #sweep(): void {
    const now = this.#clock.now();
    for (const connection of this.#connections) connection.sweep(now);
    this.#host.repeatableMemory?.sweep();
  }

  #onClosed(connection: GrpcConnection): void {
    this.#connections.delete(connection);
    if (this.#connections.size > 0) return;
    this.#sweepTimer?.cancel();
    this.#sweepTimer = undefined;
    this.#onAllClosed?.();
  }
}
