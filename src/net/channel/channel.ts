/**
 * A gRPC client's connection to one server, which is opened when it is needed and replaced when it
 * is lost. It uses Walnut's own HTTP/2, and is independent of etcd.
 *
 * States: `idle` (no connection, none wanted) → `connecting` → `ready`, or `paused` after a failed
 * attempt, until the next one. A lost connection makes the channel idle: the next call or
 * `whenReady` connects again.
 *
 * Invariants:
 *
 * - A request is sent again only if the server has stated that it did not process it.
 * - An idle channel does not keep the process alive; a closed one holds no socket and no timer.
 */
import process from "node:process";
import { Fifo } from "../../base/collections/fifo.ts";
import { GrpcError, GrpcStatus } from "../grpc/status.ts";
import type { Goaway } from "../http2/client-listener.ts";
import { ErrorCode } from "../http2/frames.ts";
import { Connection, type KeepAlive } from "./connection.ts";
import { answersTls, dial, type Security } from "./dial.ts";
import { explainHandshake, HandshakeError } from "./handshake-error.ts";
import { type Environment, placeText, type Proxy, proxyFor } from "./proxy.ts";
import type { QueuedCall } from "./queued-call.ts";
import { monotonicNow, startTimer, stopTimer } from "./real-time.ts";
import { RequestHeads } from "./request-heads.ts";
import { StreamCall, type StreamRequest } from "./stream-call.ts";
import { authorityOf, isEmptyTarget, parseTarget, type Target } from "./target.ts";
import { deadlineExceeded, UnaryCall, type UnaryRequest } from "./unary-call.ts";

export interface ChannelOptions {
  /** `host:port`, `[IPv6]:port` or `unix:path`. */
  readonly target: string;
  /** Prepares TLS before the first connection. An error is final: it is passed to all callers. */
  readonly security?: () => Promise<Security>;
  /** Replaces the target's name in `:authority`. */
  readonly authority?: string;
  readonly keepAlive?: Partial<KeepAlive>;
  /** The variables that select a proxy; those of the process when omitted. */
  readonly proxyVariables?: Environment | undefined;
}

/**
 * Pause after a failed attempt: it doubles up to the maximum, and varies by a fifth so that clients
 * spread out.
 */
const PAUSE_MS = { first: 100, max: 1_000, spread: 0.2 } as const;

/** Timeout of an attempt, from the first address to the server's SETTINGS. */
const ATTEMPT_MS_MAX = 20_000;

/** A connection without calls is closed after this time. */
const IDLE_MS_MAX = 30 * 60_000;

const KEEP_ALIVE_TIMEOUT_MS = 20_000;

interface Waiter {
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
  /** Asked after each failed attempt: whether it waits for the next one. */
  readonly isPatient: () => boolean;
}

export class Channel {
  readonly #target: Target;
  readonly #options: ChannelOptions;
  readonly #heads: RequestHeads;
  #state: "idle" | "connecting" | "ready" | "paused" | "closed" = "idle";
  #connection: Connection | undefined;
  /** Connections that accept no new calls, but still have some. */
  readonly #leaving = new Set<Connection>();
  #queue = new Fifo<QueuedCall>();
  readonly #waiters = new Set<Waiter>();
  /** Ends the current attempt. */
  #attempt: AbortController | undefined;
  #timer: NodeJS.Timeout | undefined;
  #idleTimer: NodeJS.Timeout | undefined;
  #usedAt = 0;
  #pauseMs: number = PAUSE_MS.first;
  #keepAliveMs: number;
  #failure: Error | undefined;
  /** Of the last attempt. */
  #proxy: Proxy | undefined;
  #security: Promise<Security> | undefined;
  /** Describes the client's certificate, once `#security` has resolved. */
  #ownCertificate: Security["ownCertificate"];
  #wasReady = false;

  constructor(options: ChannelOptions) {
    const { target, authority = authorityOf(target), security, keepAlive } = options;
    this.#options = options;
    this.#target = parseTarget(target);
    this.#heads = new RequestHeads(security !== undefined, authority);
    this.#keepAliveMs = keepAlive?.intervalMs ?? Number.POSITIVE_INFINITY;
  }

  /** Whether a call would be sent immediately. */
  get isReady(): boolean {
    return this.#state === "ready";
  }

  /** Bytes that the current connection has received. */
  get receivedBytes(): number {
    return this.#connection?.receivedBytes ?? 0;
  }

  /** Why the last attempt to connect has failed; undefined if it has not. */
  get failure(): Error | undefined {
    return this.#failure;
  }

  /**
   * Whether the target is empty, or TLS or a certificate is certainly set up wrongly. Never true
   * after a connection has worked: a server whose certificates are being replaced is worth waiting
   * for.
   */
  get isRejected(): boolean {
    if (this.#failure !== undefined && isEmptyTarget(this.#target)) return true;
    return !this.#wasReady && this.#failure instanceof HandshakeError && this.#failure.isCertain;
  }

  /** `host:port` of the proxy of the last attempt to connect; undefined if that was direct. */
  get proxy(): string | undefined {
    return this.#proxy === undefined ? undefined : placeText(this.#proxy);
  }

  /**
   * Connects if necessary. Resolves when the server can be called; failed attempts are repeated
   * until then.
   *
   * @param deadline in monotonic milliseconds; Infinity for none
   * @param signal ends the wait: it rejects with the signal's reason
   * @param onFailure called after each failed attempt
   * @throws GrpcError `DEADLINE_EXCEEDED`, whose `cause` is the failure of the last attempt;
   *   `CANCELLED` after `close`; the error of `security`
   */
  whenReady(deadline: number, signal?: AbortSignal, onFailure?: () => void): Promise<void> {
    return this.#wait(deadline, signal, () => {
      onFailure?.();
      return true;
    });
  }

  /**
   * Like `whenReady`, but gives up when an attempt fails, or has just failed. @returns whether the
   * channel is ready
   */
  async tryConnect(deadline: number, signal?: AbortSignal): Promise<boolean> {
    if (this.#state !== "paused") {
      await this.#wait(deadline, signal, () => false).catch(() => undefined);
    }
    return this.isReady;
  }

  #wait(
    deadline: number,
    signal: AbortSignal | undefined,
    isPatient: () => boolean,
  ): Promise<void> {
    if (this.#state === "ready") return Promise.resolve();
    return new Promise((resolve, reject) => {
      const left = deadline - monotonicNow();
      const end = (): void => {
        this.#waiters.delete(waiter);
        stopTimer(timer);
        signal?.removeEventListener("abort", onAbort);
      };
      // It also keeps the process alive during a pause.
      const timer = startTimer(left, () => waiter.reject(deadlineExceeded(this.#failure)));
      const waiter: Waiter = {
        isPatient,
        resolve: () => {
          end();
          resolve();
        },
        reject: (error) => {
          end();
          reject(error);
        },
      };
      const onAbort = (): void => waiter.reject(signal!.reason as Error);
      if (signal?.aborted === true) return onAbort();
      if (this.#state === "closed") return waiter.reject(closedError());
      signal?.addEventListener("abort", onAbort);
      this.#waiters.add(waiter);
      this.#connect();
    });
  }

  /**
   * Sends a request and returns its call. Without a connection, it waits for the current or next
   * attempt.
   */
  call<Answer>(request: UnaryRequest<Answer>): UnaryCall<Answer> {
    const call = new UnaryCall(request, (again) => this.#start(again));
    this.#start(call);
    return call;
  }

  /** Starts a call with several messages. */
  stream(request: StreamRequest): StreamCall {
    const call = new StreamCall(request);
    this.#start(call);
    return call;
  }

  /** Ends all calls with the status CANCELLED, and closes the connection. */
  close(): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    stopTimer(this.#timer);
    stopTimer(this.#idleTimer);
    this.#attempt?.abort(closedError());
    for (const waiter of this.#waiters) waiter.reject(closedError());
    this.#failQueue(closedError());
    this.#connection?.close(closedError());
    for (const connection of this.#leaving) connection.close(closedError());
  }

  #start(call: QueuedCall): void {
    if (this.#state === "closed") return call.abort(closedError());
    if (call.isOver) return; // its deadline had passed
    if (this.#queue.size === 0 && this.#connection?.canOpen === true) {
      return call.start(this.#connection, this.#heads);
    }
    this.#queue.push(call);
    this.#connect();
  }

  #failQueue(error: Error): void {
    const queue = this.#queue;
    this.#queue = new Fifo();
    while (queue.size > 0) queue.shift()!.abort(error);
  }

  // ---- Connecting.

  #connect(): void {
    if (this.#state !== "idle") return;
    this.#state = "connecting";
    const attempt = new AbortController();
    this.#attempt = attempt;
    const text = `no connection within ${ATTEMPT_MS_MAX / 1000} s`;
    this.#timer = startTimer(ATTEMPT_MS_MAX, () => this.#endAttempt(new Error(text))).unref();
    void this.#open(attempt);
  }

  async #open(attempt: AbortController): Promise<void> {
    let security: Security | undefined;
    try {
      if (this.#options.security !== undefined) {
        security = await (this.#security ??= this.#options.security());
      }
    } catch (error) {
      return this.#refuse(error as Error);
    }
    this.#ownCertificate = security?.ownCertificate;
    try {
      const target = this.#target;
      if (target.kind === "tcp") {
        this.#proxy = proxyFor(target, this.#options.proxyVariables ?? process.env);
      }
      const socket = await dial(target, this.#proxy, security, attempt.signal);
      if (attempt.signal.aborted) return void socket.destroy();
      this.#connection = new Connection(socket, this.#keepAlive, this);
    } catch (error) {
      if (!attempt.signal.aborted) this.#endAttempt(error as Error);
    }
  }

  get #keepAlive(): KeepAlive {
    return {
      intervalMs: this.#keepAliveMs,
      timeoutMs: this.#options.keepAlive?.timeoutMs ?? KEEP_ALIVE_TIMEOUT_MS,
    };
  }

  /** The settings are unusable: no attempt can succeed. */
  #refuse(error: Error): void {
    if (this.#state === "closed") return;
    stopTimer(this.#timer);
    this.#state = "idle";
    this.#security = undefined;
    for (const waiter of this.#waiters) waiter.reject(error);
    this.#failQueue(error);
  }

  /** An attempt has failed: pauses before the next one. */
  #endAttempt(failure: Error): void {
    if (this.#state !== "connecting") return;
    this.#state = "paused";
    this.#failure = failure;
    stopTimer(this.#timer);
    this.#attempt?.abort(failure);
    const connection = this.#connection;
    this.#connection = undefined;
    connection?.close(failure);
    const via = this.proxy === undefined ? "" : ` through proxy ${this.proxy}`;
    const text = `No connection established${via}. Last error: ${failure.message}`;
    this.#failQueue(new GrpcError(GrpcStatus.unavailable, text, { cause: failure }));
    for (const waiter of this.#waiters) if (!waiter.isPatient()) waiter.reject(failure);
    const pause = this.#pauseMs * (1 + PAUSE_MS.spread * (Math.random() * 2 - 1));
    this.#pauseMs = Math.min(this.#pauseMs * 2, PAUSE_MS.max);
    this.#timer = startTimer(pause, () => {
      this.#state = "idle";
      if (this.#waiters.size > 0 || this.#queue.size > 0) this.#connect();
    }).unref();
  }

  // ---- Events of connections.

  onRoom(connection: Connection): void {
    if (connection !== this.#connection) return;
    if (this.#state === "connecting") this.#becomeReady();
    while (this.#queue.size > 0 && connection.canOpen) {
      const call = this.#queue.shift()!;
      if (!call.isOver) call.start(connection, this.#heads);
    }
    if (!connection.hasCalls) this.#noteIdle();
  }

  #becomeReady(): void {
    this.#state = "ready";
    this.#wasReady = true;
    this.#failure = undefined;
    this.#pauseMs = PAUSE_MS.first;
    stopTimer(this.#timer);
    for (const waiter of this.#waiters) waiter.resolve();
  }

  /** Running calls continue on the old connection. */
  onGoaway(connection: Connection, { code, text }: Goaway): void {
    if (code === ErrorCode.enhanceYourCalm && text === "too_many_pings") this.#keepAliveMs *= 2;
    if (connection !== this.#connection || this.#state !== "ready") return;
    this.#leaving.add(connection);
    this.#becomeIdle();
  }

  onClosed(connection: Connection, cause: Error): void {
    this.#leaving.delete(connection);
    if (connection !== this.#connection) return;
    if (this.#state === "connecting") void this.#endUnanswered(cause);
    else if (this.#state !== "closed") this.#becomeIdle();
  }

  /**
   * The connection has ended before the server's SETTINGS. With TLS 1.3, a rejected certificate
   * shows only now.
   */
  async #endUnanswered(cause: Error): Promise<void> {
    if (this.#options.security !== undefined) {
      return this.#endAttempt(explainHandshake(cause, "complete", this.#ownCertificate?.()));
    }
    if (this.#wasReady) return this.#endAttempt(cause);
    // A port with TLS closes a plain connection without a word, and so does a forwarded port
    // without a server.
    const attempt = this.#attempt!;
    const needsTls = await answersTls(this.#target, this.#proxy, attempt.signal);
    if (attempt.signal.aborted) return;
    this.#endAttempt(
      needsTls
        ? new HandshakeError("needs-tls", "the server requires TLS on this port", { cause })
        : cause,
    );
  }

  #becomeIdle(): void {
    this.#state = "idle";
    this.#connection = undefined;
    stopTimer(this.#idleTimer);
    this.#idleTimer = undefined;
    if (this.#queue.size > 0 || this.#waiters.size > 0) this.#connect();
  }

  /** Closes the connection when there was no call for a long time. */
  #noteIdle(): void {
    this.#usedAt = monotonicNow();
    if (this.#idleTimer !== undefined) return;
    const look = (): void => {
      const left = this.#usedAt + IDLE_MS_MAX - monotonicNow();
      const isBusy = this.#connection?.hasCalls === true;
      if (left > 0 || isBusy) {
        this.#idleTimer = startTimer(isBusy ? IDLE_MS_MAX : left, look).unref();
      } else this.#connection?.close(new Error("the connection was idle"));
    };
    this.#idleTimer = startTimer(IDLE_MS_MAX, look).unref();
  }
}

/** The text of calls that `close` has ended, as in etcd's own client. */
export const CLOSED_TEXT = "grpc: the client connection is closing";

function closedError(): GrpcError {
  return new GrpcError(GrpcStatus.cancelled, CLOSED_TEXT);
}
