/**
 * One connection for calls to a peer. A call is a small HTTP request with its response, such as a
 * lease renewal that a follower forwards to the leader. Requests are written without waiting for
 * earlier responses, and the responses arrive in the same order (HTTP/1.1 pipelining).
 *
 * A connection is in one of three states:
 *
 * - Pooled: it takes further calls, even while it is still being opened.
 * - Retired: it has left the pool, and stays open only while a call waits for its response.
 * - Closed.
 *
 * If a connection fails before its first response, the peer is the likely cause, so its calls fail.
 * If it has delivered a response before, it may just be stale. Its calls are therefore repeated on
 * a new connection when it closes or falls silent. A silent connection stays open, so a call can be
 * pending on several connections, and the first response counts.
 */
import type { Socket } from "node:net";
import { plainBytes } from "../../../base/binary/bytes.ts";
import type { Clock, Timer } from "../../../base/platform/clock.ts";
import { nextTick } from "../../../base/platform/node/real-time.ts";
import { type PeerResponse, type ResponseListener, ResponseReader } from "./response-reader.ts";
import type { Dialer } from "../dialing/dialer.ts";
import { closedWithoutResponse } from "../errors.ts";
import { PIPELINING_HEADER } from "../wire/headers.ts";
import { afterSilence, CONNECTION_AGE_MS_MAX, type PeerTimeouts } from "../timeouts.ts";

/**
 * A header that makes a pipelined request larger than etcd's read buffer of 4 KiB. It replaces the
 * line break after the request line.
 *
 * After a response, etcd may wait five seconds for further input, although the next request is
 * already in that buffer: its read timeout overrides the way in which Go interrupts a read. A
 * padded request never fits into the buffer, so there is always further input.
 */
const PADDING = `\r\nX-Padding: ${"0".repeat(4_096)}\r\n`;

/**
 * The most connections that are opened to a Walnut member at a time. Each TLS handshake takes
 * milliseconds of the event loops on both sides.
 */
export const OPENING_CONNECTIONS_MAX = 8;

export interface CallsDependencies {
  readonly dialer: Dialer;
  readonly clock: Clock;
  readonly timeouts: PeerTimeouts;
}

/** A call that waits for its response. */
export interface PendingCall {
  /** The head and the body, with one character for each byte. */
  readonly request: string;
  readonly responseBytesMax: number;
  /** The connections on which the call still waits. It is emptied when the call ends. */
  readonly connections: Set<CallConnection>;
  resolve(response: PeerResponse): void;
  reject(error: unknown): void;
}

/** The connections to one URL that take further calls. */
export class CallPool extends Set<CallConnection> {
  /** The number of connections to the URL that are being opened, including retired connections. */
  openingCount = 0;
}

export class CallConnection implements ResponseListener {
  readonly #url: string;
  readonly #dependencies: CallsDependencies;
  readonly #pool: CallPool;
  readonly #openedAt: number;
  readonly #dialController = new AbortController();

  /** Undefined while the connection is being opened. */
  #socket: Socket | undefined;
  #isClosed = false;

  /** The calls whose responses have not arrived, oldest first. Some may have ended already. */
  readonly #calls: PendingCall[] = [];
  /** The requests that are not written yet. */
  #unsentRequests = "";

  #hasResponded = false;
  /** Whether a response has shown that the peer is a Walnut member that handles pipelining well. */
  #isPeerPipelining = false;
  /** Runs while a connection that has responded before waits for the start of a response. */
  #silenceTimer: Timer | undefined;

  /** Starts to dial. The connection adds itself to the pool, and later removes itself. */
  constructor(url: string, dependencies: CallsDependencies, pool: CallPool) {
    this.#url = url;
    this.#dependencies = dependencies;
    this.#pool = pool;
    this.#openedAt = dependencies.clock.now();

    pool.add(this);
    pool.openingCount++;
    dependencies.dialer
      .connect(url, this.#dialController.signal)
      .finally(() => {
        pool.openingCount--;
      })
      .then(
        (socket) => this.#onConnected(socket),
        (error: unknown) => this.#close(error),
      );
  }

  /** The number of responses that have yet to arrive. */
  get pendingCount(): number {
    return this.#calls.length;
  }

  get isOpening(): boolean {
    return this.#socket === undefined;
  }

  get responseBytesMax(): number {
    return this.#calls[0]?.responseBytesMax ?? 0;
  }

  /** Sends a call's request. The requests of one tick leave in one write. */
  send(call: PendingCall): void {
    call.connections.add(this);
    this.#calls.push(call);
    const isPipelined = this.pendingCount > 1;
    if (!isPipelined) this.#restartSilenceTimer();

    if (this.#unsentRequests === "") nextTick(() => this.#flush());
    const needsPadding = isPipelined && !this.#isPeerPipelining;
    this.#unsentRequests += needsPadding ? call.request.replace("\r\n", PADDING) : call.request;
  }

  /** Leaves the pool, and closes unless a call still waits for this connection. */
  retire(): void {
    this.#pool.delete(this);
    // Search from the end, because the newest call is the most likely to be still waiting.
    const waitingCall = this.#calls.findLast(({ connections }) => connections.has(this));
    if (waitingCall === undefined) this.#close();
  }

  onResponse(response: PeerResponse): void {
    const call = this.#calls.shift();
    if (call === undefined) {
      // The peer has sent a response without a request.
      this.#close();
      return;
    }

    this.#hasResponded = true;
    if (response.header(PIPELINING_HEADER) !== undefined) this.#isPeerPipelining = true;
    this.#restartSilenceTimer();
    call.connections.delete(this);
    call.resolve(response);

    if (response.closesConnection) {
      this.#close();
    } else if (!this.#pool.has(this) || this.#isTooOld(response)) {
      this.retire();
    }
  }

  /**
   * Whether the connection is too old for further calls. The age limit is lower after a rejected
   * request. A 404 is a normal result of a call, and does not count as a rejection.
   */
  #isTooOld({ status }: PeerResponse): boolean {
    const wasServed = status === 200 || status === 404;
    const ageMsMax = wasServed ? CONNECTION_AGE_MS_MAX.served : CONNECTION_AGE_MS_MAX.rejected;
    return this.#dependencies.clock.now() - this.#openedAt > ageMsMax;
  }

  #onConnected(socket: Socket): void {
    if (this.#isClosed) {
      socket.destroy();
      return;
    }
    this.#socket = socket;

    const reader = new ResponseReader(this);
    socket.on("data", (chunk: Uint8Array) => {
      // Any data shows that the connection works. The rest of a large response may take long.
      this.#silenceTimer?.cancel();
      try {
        reader.push(plainBytes(chunk));
      } catch (error) {
        this.#close(error);
      }
    });
    socket.on("end", () => reader.end());
    socket.on("error", (error) => this.#close(error));
    socket.on("close", () => this.#close());
    socket.setTimeout(this.#dependencies.timeouts.connectionMs).on("timeout", () => {
      const isIdle = this.pendingCount === 0;
      if (isIdle) this.#close();
    });

    this.#flush();
  }

  #flush(): void {
    if (this.#socket === undefined || this.#unsentRequests === "") return;
    this.#socket.write(this.#unsentRequests, "latin1");
    this.#unsentRequests = "";
  }

  /** Cancels the silence timer, and starts it anew if a reused connection owes a response. */
  #restartSilenceTimer(delayMs = this.#dependencies.timeouts.dialMs / 2): void {
    this.#silenceTimer?.cancel();
    if (this.#hasResponded && this.pendingCount > 0) {
      this.#silenceTimer = afterSilence(this.#dependencies.clock, delayMs, () => this.#onSilence());
    }
  }

  /** Repeats the calls of a silent connection on new connections. */
  #onSilence(): void {
    // If a Walnut peer is slow, all connections to it fall silent at once. Replacing them all would
    // keep it busy with handshakes, so check again a little later.
    if (this.#isPeerPipelining && this.#pool.openingCount >= OPENING_CONNECTIONS_MAX) {
      this.#restartSilenceTimer(this.#dependencies.timeouts.dialMs / 20);
      return;
    }
    this.#pool.delete(this);

    // The peer may be holding back the oldest call. That call gets a connection of its own, so that
    // it does not block the other calls again.
    const oldestCall = this.#calls[0]!;
    if (this.#isOnlyConnectionOf(oldestCall)) {
      const ownConnection = new CallConnection(this.#url, this.#dependencies, this.#pool);
      ownConnection.send(oldestCall);
      ownConnection.retire();
    }
    this.#repeatCalls();
  }

  /** Repeats the calls that wait only for this connection, on a replacement that joins the pool. */
  #repeatCalls(): void {
    const calls = this.#calls.filter((call) => this.#isOnlyConnectionOf(call));
    if (calls.length === 0) return;
    this.#pool.delete(this);
    const replacement = new CallConnection(this.#url, this.#dependencies, this.#pool);
    for (const call of calls) replacement.send(call);
  }

  #isOnlyConnectionOf({ connections }: PendingCall): boolean {
    return connections.size === 1 && connections.has(this);
  }

  /** Closes the connection. Each waiting call is repeated, continues elsewhere, or fails. */
  #close(cause?: unknown): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    const error = cause ?? closedWithoutResponse(this.#url);
    this.#pool.delete(this);
    this.#silenceTimer?.cancel();
    this.#dialController.abort(error);
    this.#socket?.destroy();

    if (this.#hasResponded) this.#repeatCalls();
    for (const call of this.#calls.splice(0)) {
      const wasWaitingHere = call.connections.delete(this);
      if (wasWaitingHere && call.connections.size === 0) call.reject(error);
    }
  }
}
