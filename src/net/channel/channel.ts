/**
 * A channel is a gRPC client's link to one server. It opens a connection when a call needs one, and
 * replaces the connection when it is lost. It uses Walnut's own HTTP/2, and is independent of
 * etcd.
 *
 * ```text
 * state       meaning                                 next state
 * idle        no connection, and none is wanted       connecting, at a call or a `whenReady`
 * connecting  an attempt to connect is under way      ready, or backingOff if the attempt fails
 * ready       the server's SETTINGS have arrived      idle, at a GOAWAY or when the connection ends
 * backingOff  the pause after a failed attempt        idle, or connecting if anything waits
 * closed      `close` was called, in any other state
 * ```
 *
 * A call waits in a queue until the connection can open a stream for it. If an attempt fails, the
 * queued calls fail with it. A caller that wants to wait through failed attempts uses `whenReady`.
 *
 * Invariants:
 *
 * - A request is sent again only if the server has stated that it did not process it.
 * - An idle channel does not keep the process alive, and a closed channel holds no socket or timer.
 */
import process from "node:process";
import { backoffMs } from "../../base/backoff.ts";
import { Fifo } from "../../base/collections/fifo.ts";
import { GrpcError, GrpcStatus } from "../grpc/status.ts";
import type { Goaway } from "../http2/client-listener.ts";
import { ErrorCode } from "../http2/frames.ts";
import { Connection, type ConnectionEvents, type KeepAlive } from "./connection.ts";
import { dial, type Security, speaksTls } from "./dial.ts";
import { explainHandshake, HandshakeError } from "./handshake-error.ts";
import { type Environment, hostPortText, type Proxy, proxyFor } from "./proxy.ts";
import type { QueuedCall } from "./queued-call.ts";
import { monotonicNow, startTimer, stopTimer } from "./real-time.ts";
import { RequestHeaders } from "./request-headers.ts";
import { deadlineExceededError } from "./response-status.ts";
import { StreamCall, type StreamRequest } from "./stream-call.ts";
import { authorityOf, isEmptyTarget, parseTarget, type Target } from "./target.ts";
import { UnaryCall, type UnaryRequest } from "./unary-call.ts";

export interface ChannelOptions {
  /** The server's address: `host:port`, `[IPv6]:port` or `unix:path`. */
  readonly target: string;
  /**
   * Prepares TLS before the first connection. Without it, the channel uses no TLS. If it fails, all
   * waiting callers get its error, and the channel does not retry by itself.
   */
  readonly security?: () => Promise<Security>;
  /** Replaces the target's name in the header `:authority`. */
  readonly authority?: string;
  /** By default, no keepalive pings are sent. */
  readonly keepAlive?: Partial<KeepAlive>;
  /** The environment variables that select a proxy. The default is the process's environment. */
  readonly proxyVariables?: Environment | undefined;
}

/** The text for the calls that `close` has ended. etcd's own client has the same text. */
export const CLOSED_TEXT = "grpc: the client connection is closing";

/**
 * The pause after a failed attempt. It doubles up to the maximum, and varies by a fifth, so that
 * clients spread out.
 */
const BACKOFF = { firstMs: 100, maxMs: 1_000, jitter: 0.2 } as const;

/** The timeout of an attempt to connect, from its start until the server's SETTINGS. */
const ATTEMPT_MS_MAX = 20_000;

/** A connection without calls is closed after this time. */
const IDLE_MS_MAX = 30 * 60_000;

/** The default for `KeepAlive.timeoutMs`. */
const KEEP_ALIVE_TIMEOUT_MS = 20_000;

/** A caller of `whenReady` or `tryConnect`. Settling a waiter also removes it from the channel. */
interface ReadyWaiter {
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
  /** Called after each failed attempt. Returns whether the caller waits for the next attempt. */
  readonly keepsWaiting: () => boolean;
}

export class Channel implements ConnectionEvents {
  readonly #target: Target;
  readonly #options: ChannelOptions;
  readonly #headers: RequestHeaders;

  #state: "idle" | "connecting" | "ready" | "backingOff" | "closed" = "idle";
  /** The connection for new calls. It exists from when its socket is connected. */
  #connection: Connection | undefined;
  /** The connections that have received a GOAWAY. They take no new calls, but finish their own. */
  readonly #drainingConnections = new Set<Connection>();
  /** The calls that wait for a connection, or for a free stream on it. */
  #queuedCalls = new Fifo<QueuedCall>();
  readonly #readyWaiters = new Set<ReadyWaiter>();

  /** Aborts the current attempt to connect. */
  #attempt: AbortController | undefined;
  /** Ends the current state: it is the timeout of an attempt, or the end of a backoff. */
  #stateTimer: NodeJS.Timeout | undefined;
  #backoffCount = 0;
  #lastFailure: Error | undefined;
  /** The proxy of the last attempt. */
  #proxy: Proxy | undefined;
  #hasEverBeenReady = false;

  /** The result of `options.security`. It is kept unless it fails. */
  #security: Promise<Security> | undefined;
  /** Describes the client's certificate, once `#security` has resolved. */
  #ownCertificate: Security["ownCertificate"];

  /** The keepalive interval of the next connection. It grows if the server objects to the pings. */
  #keepAliveIntervalMs: number;
  #idleTimer: NodeJS.Timeout | undefined;
  /** When the connection last received input that left it without calls. */
  #idleSince = 0;

  constructor(options: ChannelOptions) {
    const { target, authority = authorityOf(target), security, keepAlive } = options;
    this.#options = options;
    this.#target = parseTarget(target);
    this.#headers = new RequestHeaders(security !== undefined, authority);
    this.#keepAliveIntervalMs = keepAlive?.intervalMs ?? Number.POSITIVE_INFINITY;
  }

  /** Whether the channel has a connection on which the server accepts calls. */
  get isReady(): boolean {
    return this.#state === "ready";
  }

  /** How many bytes the current connection has received. */
  get receivedBytes(): number {
    return this.#connection?.receivedBytes ?? 0;
  }

  /** Why the last attempt to connect has failed. Undefined if it has not failed. */
  get failure(): Error | undefined {
    return this.#lastFailure;
  }

  /**
   * Whether further attempts are pointless: the target is empty, or TLS or a certificate is
   * certainly set up wrongly. It is never true after a connection has worked, because a server
   * whose certificates are being replaced is worth waiting for.
   */
  get isRejected(): boolean {
    const failure = this.#lastFailure;
    if (failure !== undefined && isEmptyTarget(this.#target)) return true;
    return !this.#hasEverBeenReady && failure instanceof HandshakeError && failure.isCertain;
  }

  /** `host:port` of the proxy of the last attempt to connect. Undefined if that was direct. */
  get proxy(): string | undefined {
    return this.#proxy === undefined ? undefined : hostPortText(this.#proxy);
  }

  /**
   * Connects if necessary, and resolves when the server can be called. Failed attempts are repeated
   * until then.
   *
   * @param deadline in monotonic milliseconds, or Infinity for no deadline
   * @param signal ends the wait, which then rejects with the signal's reason
   * @param onFailure called after each failed attempt
   * @throws GrpcError `DEADLINE_EXCEEDED`, whose `cause` is the failure of the last attempt;
   *   `CANCELLED` after `close`; or the error of `options.security`
   */
  whenReady(deadline: number, signal?: AbortSignal, onFailure?: () => void): Promise<void> {
    return this.#waitUntilReady(deadline, signal, () => {
      onFailure?.();
      return true;
    });
  }

  /**
   * Like `whenReady`, but gives up when an attempt fails, or if an attempt has just failed. It
   * returns whether the channel is ready, and never rejects.
   */
  async tryConnect(deadline: number, signal?: AbortSignal): Promise<boolean> {
    if (this.#state !== "backingOff") {
      // The result reports a failure, and the getter `failure` has the error of an attempt.
      await this.#waitUntilReady(deadline, signal, () => false).catch(() => undefined);
    }
    return this.isReady;
  }

  /**
   * Starts a unary call. Without a connection, the call waits for the result of the current or the
   * next attempt to connect.
   */
  call<Response>(request: UnaryRequest<Response>): UnaryCall<Response> {
    const call = new UnaryCall(request, (refusedCall) => this.#startOrQueue(refusedCall));
    this.#startOrQueue(call);
    return call;
  }

  /** Starts a streaming call. It waits for a connection in the same way as a unary call. */
  stream(request: StreamRequest): StreamCall {
    const call = new StreamCall(request);
    this.#startOrQueue(call);
    return call;
  }

  /** Ends all calls with the status CANCELLED, and closes all connections. */
  close(): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    stopTimer(this.#stateTimer);
    stopTimer(this.#idleTimer);
    this.#attempt?.abort(closedError());
    for (const waiter of this.#readyWaiters) waiter.reject(closedError());
    this.#failQueuedCalls(closedError());
    this.#connection?.close(closedError());
    for (const connection of this.#drainingConnections) connection.close(closedError());
  }

  // ---- Calls and callers that wait for a connection.

  #startOrQueue(call: QueuedCall): void {
    if (this.#state === "closed") {
      call.abort(closedError());
      return;
    }
    // A call ends at its creation if its deadline has already passed.
    if (call.hasEnded) return;

    if (this.#queuedCalls.size === 0 && this.#connection?.canOpen === true) {
      call.start(this.#connection, this.#headers);
    } else {
      this.#queuedCalls.push(call);
      this.#connectIfIdle();
    }
  }

  #failQueuedCalls(error: Error): void {
    const calls = this.#queuedCalls;
    this.#queuedCalls = new Fifo();
    while (calls.size > 0) calls.shift()!.abort(error);
  }

  #waitUntilReady(
    deadline: number,
    signal: AbortSignal | undefined,
    keepsWaiting: () => boolean,
  ): Promise<void> {
    if (this.#state === "ready") return Promise.resolve();
    if (signal?.aborted === true) return Promise.reject(signal.reason as Error);
    if (this.#state === "closed") return Promise.reject(closedError());

    const { promise, resolve, reject } = Promise.withResolvers<void>();
    // This timer also keeps the process alive during a backoff, so it runs even without a deadline.
    const deadlineTimer = startTimer(deadline - monotonicNow(), () => {
      waiter.reject(deadlineExceededError(this.#lastFailure));
    });
    const onAbort = (): void => waiter.reject(signal!.reason as Error);
    const removeWaiter = (): void => {
      this.#readyWaiters.delete(waiter);
      stopTimer(deadlineTimer);
      signal?.removeEventListener("abort", onAbort);
    };
    const waiter: ReadyWaiter = {
      keepsWaiting,
      resolve: () => {
        removeWaiter();
        resolve();
      },
      reject: (error) => {
        removeWaiter();
        reject(error);
      },
    };

    signal?.addEventListener("abort", onAbort);
    this.#readyWaiters.add(waiter);
    this.#connectIfIdle();
    return promise;
  }

  get #isConnectionWanted(): boolean {
    return this.#queuedCalls.size > 0 || this.#readyWaiters.size > 0;
  }

  // ---- Attempts to connect.

  #connectIfIdle(): void {
    if (this.#state !== "idle") return;
    this.#state = "connecting";
    const attempt = new AbortController();
    this.#attempt = attempt;
    this.#stateTimer = startTimer(ATTEMPT_MS_MAX, () => {
      this.#failAttempt(new Error(`no connection within ${ATTEMPT_MS_MAX / 1000} s`));
    }).unref();
    void this.#openConnection(attempt.signal);
  }

  /** Prepares TLS and dials. The attempt succeeds only later, when `onCanOpen` is called. */
  async #openConnection(signal: AbortSignal): Promise<void> {
    let security: Security | undefined;
    try {
      if (this.#options.security !== undefined) {
        this.#security ??= this.#options.security();
        security = await this.#security;
      }
    } catch (error) {
      this.#onSecurityFailed(error as Error);
      return;
    }
    this.#ownCertificate = security?.ownCertificate;

    try {
      const target = this.#target;
      if (target.kind === "tcp") {
        this.#proxy = proxyFor(target, this.#options.proxyVariables ?? process.env);
      }
      const socket = await dial(target, this.#proxy, security, signal);
      if (signal.aborted) {
        socket.destroy();
        return;
      }
      const keepAlive: KeepAlive = {
        intervalMs: this.#keepAliveIntervalMs,
        timeoutMs: this.#options.keepAlive?.timeoutMs ?? KEEP_ALIVE_TIMEOUT_MS,
      };
      this.#connection = new Connection(socket, keepAlive, this);
    } catch (error) {
      if (!signal.aborted) this.#failAttempt(error as Error);
    }
  }

  /** Fails everything that waits, because no attempt can succeed with unusable TLS settings. */
  #onSecurityFailed(error: Error): void {
    if (this.#state === "closed") return;
    stopTimer(this.#stateTimer);
    this.#state = "idle";
    this.#security = undefined;
    for (const waiter of this.#readyWaiters) waiter.reject(error);
    this.#failQueuedCalls(error);
  }

  /** Ends the current attempt, reports its failure, and starts the backoff. */
  #failAttempt(failure: Error): void {
    if (this.#state !== "connecting") return;
    this.#state = "backingOff";
    this.#lastFailure = failure;

    stopTimer(this.#stateTimer);
    this.#attempt?.abort(failure);
    const connection = this.#connection;
    this.#connection = undefined;
    connection?.close(failure);

    const viaProxy = this.proxy === undefined ? "" : ` through proxy ${this.proxy}`;
    const text = `No connection established${viaProxy}. Last error: ${failure.message}`;
    this.#failQueuedCalls(new GrpcError(GrpcStatus.unavailable, text, { cause: failure }));
    for (const waiter of this.#readyWaiters) {
      if (!waiter.keepsWaiting()) waiter.reject(failure);
    }

    const jitterFactor = 1 + BACKOFF.jitter * (Math.random() * 2 - 1);
    const pauseMs = backoffMs(BACKOFF, this.#backoffCount) * jitterFactor;
    this.#backoffCount++;
    this.#stateTimer = startTimer(pauseMs, () => {
      this.#state = "idle";
      if (this.#isConnectionWanted) this.#connectIfIdle();
    }).unref();
  }

  /** Fails an attempt whose connection has ended before the server's SETTINGS, and explains why. */
  async #failAttemptWithoutSettings(cause: Error): Promise<void> {
    // With TLS 1.3, the rejection of the client's certificate shows only after the handshake.
    if (this.#options.security !== undefined) {
      this.#failAttempt(explainHandshake(cause, "complete", this.#ownCertificate?.()));
      return;
    }
    if (this.#hasEverBeenReady) {
      this.#failAttempt(cause);
      return;
    }

    // A port with TLS closes a plaintext connection silently, but so does a forwarded port without
    // a server. A second connection tells these cases apart.
    const { signal } = this.#attempt!;
    const needsTls = await speaksTls(this.#target, this.#proxy, signal);
    if (signal.aborted) return;
    const failure = needsTls
      ? new HandshakeError("needs-tls", "the server requires TLS on this port", { cause })
      : cause;
    this.#failAttempt(failure);
  }

  // ---- Events of connections. `ConnectionEvents` explains the public methods.

  onCanOpen(connection: Connection): void {
    if (connection !== this.#connection) return;
    if (this.#state === "connecting") this.#becomeReady();
    while (this.#queuedCalls.size > 0 && connection.canOpen) {
      const call = this.#queuedCalls.shift()!;
      if (!call.hasEnded) call.start(connection, this.#headers);
    }
    if (!connection.hasCalls) this.#restartIdleTime();
  }

  /** New calls get a new connection, and the running calls continue on the old connection. */
  onGoaway(connection: Connection, { code, text }: Goaway): void {
    const objectsToPings = code === ErrorCode.enhanceYourCalm && text === "too_many_pings";
    if (objectsToPings) this.#keepAliveIntervalMs *= 2;

    if (connection !== this.#connection || this.#state !== "ready") return;
    this.#drainingConnections.add(connection);
    this.#becomeIdle();
  }

  onClosed(connection: Connection, cause: Error): void {
    this.#drainingConnections.delete(connection);
    if (connection !== this.#connection) return;
    if (this.#state === "connecting") {
      void this.#failAttemptWithoutSettings(cause);
    } else if (this.#state !== "closed") {
      this.#becomeIdle();
    }
  }

  #becomeReady(): void {
    this.#state = "ready";
    this.#hasEverBeenReady = true;
    this.#lastFailure = undefined;
    this.#backoffCount = 0;
    stopTimer(this.#stateTimer);
    for (const waiter of this.#readyWaiters) waiter.resolve();
  }

  #becomeIdle(): void {
    this.#state = "idle";
    this.#connection = undefined;
    stopTimer(this.#idleTimer);
    this.#idleTimer = undefined;
    if (this.#isConnectionWanted) this.#connectIfIdle();
  }

  // ---- Closing an unused connection.

  /** This may run after every call, so it only notes the time, and leaves a running timer alone. */
  #restartIdleTime(): void {
    this.#idleSince = monotonicNow();
    if (this.#idleTimer === undefined) this.#checkIdleAfter(IDLE_MS_MAX);
  }

  #checkIdleAfter(delayMs: number): void {
    this.#idleTimer = startTimer(delayMs, () => this.#closeConnectionIfIdle()).unref();
  }

  #closeConnectionIfIdle(): void {
    const remainingMs = this.#idleSince + IDLE_MS_MAX - monotonicNow();
    if (this.#connection?.hasCalls === true) {
      this.#checkIdleAfter(IDLE_MS_MAX);
    } else if (remainingMs > 0) {
      this.#checkIdleAfter(remainingMs);
    } else {
      this.#connection?.close(new Error("the connection was idle"));
    }
  }
}

function closedError(): GrpcError {
  return new GrpcError(GrpcStatus.cancelled, CLOSED_TEXT);
}
