/**
 * An HTTP/1.1 connection. It reads requests from a socket, and serves them one after the other.
 * `http1/` parses the bytes, and an `Exchange` handles each request.
 *
 * A connection is in one of these states. `limits.ts` has their timeouts.
 *
 * - It is idle, and waits for a request (`idleMs`, which is infinite on a client port).
 * - It has a part of a head, which is the request line with the headers (`headMs`).
 * - It runs an exchange (`requestStallMs` and `answerStallMs`).
 * - It has sent its last response, and gives the client time to read it (`lingerMs`).
 * - It is upgraded, and another protocol uses the socket.
 *
 * Invariants:
 *
 * - Invalid HTTP gets one response, and then the connection is closed.
 * - Large heads count in a `HeaderMemory` that all connections of the server share.
 * - Reading continues during an exchange, so that a disconnect is noticed. The socket is paused
 *   once `READ_AHEAD_BYTES` are waiting.
 */
import { STATUS_CODES } from "node:http";
import type { Duplex } from "node:stream";
import type { HeaderMemory } from "../../base/header-memory.ts";
import { Exchange, type ExchangeHost } from "./exchange.ts";
import {
  BAD_REQUEST,
  HEAD_BYTES_MAX,
  HEAD_TOO_LARGE,
  HeadBuffer,
  parseHead,
  parseRequestLine,
  type Rejection,
  type RequestHead,
  tokensOf,
} from "./http1/head.ts";
import type { ClientSecurity } from "./messages.ts";

/** The parts of the server that a connection uses. */
export interface Http1Host extends ExchangeHost {
  readonly headMemory: HeaderMemory;
  /**
   * Takes over the socket for another protocol and returns true, or returns false.
   *
   * @param firstBytes the input that has already arrived after the head
   */
  tryUpgrade(connection: Http1Connection, head: RequestHead, firstBytes: Buffer): boolean;
  /** Called when the connection ends because of invalid HTTP or an unfinished head. */
  onBroken(connection: Http1Connection, reason: string): void;
  onClosed(connection: Http1Connection): void;
}

/** This much of a head is not counted in the shared memory. */
const UNCOUNTED_HEAD_BYTES = 16_384;
/** Each distinct header of a parsed head counts with this many additional bytes. */
const HEADER_OVERHEAD_BYTES = 64;

/** The limit for the unread part of a body, together with the input after the current request. */
const READ_AHEAD_BYTES = 65_536;

export class Http1Connection {
  readonly socket: Duplex;
  /** The client's address. */
  readonly peer: string;
  readonly security: ClientSecurity | undefined;
  readonly #host: Http1Host;

  /** The input that belongs to no exchange yet: an incomplete head, or pipelined requests. */
  readonly #input = new HeadBuffer();
  /** The bytes that the current head has reserved in the shared memory. */
  #reservedBytes = 0;
  /** When the connection became idle, or when the incomplete head began. Otherwise Infinity. */
  #waitingSince: number;
  #hasPartialHead = false;
  /** Whether the request line of the incomplete head has been checked. */
  #isRequestLineChecked = false;

  #exchange: Exchange | undefined;
  #isPaused = false;
  #isUpgraded = false;
  #isDraining = false;
  /** When the last response was finished. Infinity until then. */
  #lingeringSince = Infinity;
  #isClosed = false;

  /** These two listeners are fields, because an upgrade removes them from the socket. */
  readonly #onData = (chunk: Uint8Array): void => this.#receive(chunk);
  readonly #onEnd = (): void => this.#onInputEnded();

  constructor(host: Http1Host, socket: Duplex, peer: string, security: ClientSecurity | undefined) {
    this.#host = host;
    this.socket = socket;
    this.peer = peer;
    this.security = security;
    this.#waitingSince = host.clock.now();

    // A client may finish sending and then wait for its response.
    socket.allowHalfOpen = true;
    socket.on("data", this.#onData);
    socket.on("end", this.#onEnd);
    socket.on("error", () => socket.destroy());
    socket.on("drain", () => this.#exchange?.onDrain());
    socket.on("close", () => this.#onClosed());
  }

  /** Whether `drain` was called, so that the connection accepts no further request. */
  get isDraining(): boolean {
    return this.#isDraining;
  }

  /**
   * Closes the connection after the current exchange, or at once if there is none. An upgraded
   * connection stays open.
   */
  drain(): void {
    this.#isDraining = true;
    const isUnused = this.#exchange === undefined && !this.#isUpgraded && !this.#isClosed;
    if (isUnused) this.socket.destroy();
  }

  /** Checks the timeout of the current state. The server calls it at regular intervals. */
  sweep(now: number): void {
    const { headMs, idleMs, lingerMs } = this.#host.limits;
    const waitMsMax = this.#hasPartialHead ? headMs : idleMs;

    if (now - this.#lingeringSince >= lingerMs) {
      this.socket.destroy();
    } else if (now - this.#waitingSince >= waitMsMax) {
      // There is no complete request, so the client gets no response.
      if (this.#hasPartialHead) {
        this.#host.onBroken(this, "the head of a request was not completed in time");
      }
      this.socket.destroy();
    } else {
      this.#exchange?.sweep(now);
    }
  }

  /** Called when the handler has read a part of the request's body. */
  onBodyRead(): void {
    this.#pauseOrResume();
  }

  // ---- Input.

  #receive(chunk: Uint8Array): void {
    // Input after the last response is ignored.
    if (this.#lingeringSince !== Infinity) return;

    // The exchange takes its body. If other input is already waiting, that body has ended.
    let rest = chunk;
    if (this.#exchange !== undefined && this.#input.size === 0) {
      const bodyBytes = this.#exchange.receive(chunk);
      rest = chunk.subarray(bodyBytes);
    }

    if (rest.length > 0) {
      this.#input.add(rest);
      if (this.#exchange === undefined) this.#readHead();
    }
    this.#pauseOrResume();
  }

  #onInputEnded(): void {
    if (this.#exchange !== undefined) {
      this.#exchange.onDisconnected();
    } else if (this.#hasPartialHead) {
      this.#reject(BAD_REQUEST);
    } else {
      this.socket.end();
    }
  }

  /** Pauses the socket while too much input is waiting, and resumes it afterwards. */
  #pauseOrResume(): void {
    const mustPause =
      this.#exchange !== undefined &&
      this.#input.size + this.#exchange.unreadBytes >= READ_AHEAD_BYTES;
    if (mustPause === this.#isPaused || this.#isClosed) return;

    this.#isPaused = mustPause;
    if (mustPause) {
      this.socket.pause();
    } else {
      this.socket.resume();
    }
  }

  // ---- The head of a request.

  /** Starts the next request if its head is complete. */
  #readHead(): void {
    const headBytes = this.#input.takeHead();
    if (headBytes === undefined) return this.#checkPartialHead();
    this.#waitingSince = Infinity;
    this.#hasPartialHead = false;
    this.#isRequestLineChecked = false;

    if (headBytes.length > HEAD_BYTES_MAX) return this.#reject(HEAD_TOO_LARGE);
    const head = parseHead(headBytes);
    if ("status" in head) return this.#reject(head);

    const memoryBytes = headBytes.length + HEADER_OVERHEAD_BYTES * head.fields.size;
    if (!this.#reserveMemory(memoryBytes)) return this.#reject(HEAD_TOO_LARGE);

    if (asksForUpgrade(head) && this.#tryUpgrade(head)) return;
    this.#startExchange(head);
  }

  /** Applies the limits to an incomplete head, and starts its timeout. */
  #checkPartialHead(): void {
    const { size, allocatedBytes, firstLine } = this.#input;
    if (size > HEAD_BYTES_MAX) return this.#reject(HEAD_TOO_LARGE);
    if (!this.#reserveMemory(allocatedBytes)) return this.#reject(HEAD_TOO_LARGE);

    if (!this.#hasPartialHead) this.#waitingSince = this.#host.clock.now();
    this.#hasPartialHead = true;

    // Reject another protocol after its first line, instead of waiting for the end of a head.
    if (this.#isRequestLineChecked || firstLine === undefined) return;
    this.#isRequestLineChecked = true;
    if (parseRequestLine(firstLine) === undefined) this.#reject(BAD_REQUEST);
  }

  /** Enlarges the reservation for a head that takes `headBytes`. Returns false if memory is short. */
  #reserveMemory(headBytes: number): boolean {
    const missingBytes = Math.max(0, headBytes - UNCOUNTED_HEAD_BYTES) - this.#reservedBytes;
    if (missingBytes <= 0) return true;
    if (!this.#host.headMemory.reserve(missingBytes)) return false;
    this.#reservedBytes += missingBytes;
    return true;
  }

  #releaseMemory(): void {
    this.#host.headMemory.release(this.#reservedBytes);
    this.#reservedBytes = 0;
  }

  // ---- Serving a request.

  /** Offers the socket to another protocol. Returns false, with nothing changed, if it declines. */
  #tryUpgrade(head: RequestHead): boolean {
    this.socket.off("data", this.#onData);
    this.socket.off("end", this.#onEnd);
    const firstBytes = Buffer.from(this.#input.takeRest());
    this.#isUpgraded = this.#host.tryUpgrade(this, head, firstBytes);
    if (this.#isUpgraded) return true;

    this.socket.on("data", this.#onData);
    this.socket.on("end", this.#onEnd);
    this.#input.add(firstBytes);
    return false;
  }

  #startExchange(head: RequestHead): void {
    const exchange = new Exchange(this, head, this.#host);
    this.#exchange = exchange;

    // A part of the body may have arrived with the head, and further requests after the body.
    if (this.#input.size > 0) {
      const bytes = this.#input.takeRest();
      const bodyBytes = exchange.receive(bytes);
      if (bodyBytes < bytes.length) this.#input.add(bytes.subarray(bodyBytes));
    }

    void exchange.serve().then((keepsAlive) => this.#onExchangeEnded(keepsAlive));
  }

  #onExchangeEnded(keepsAlive: boolean): void {
    if (this.#isClosed) return;
    this.#exchange = undefined;
    this.#releaseMemory();
    if (!keepsAlive || this.#isDraining) return this.#beginLingering();

    if (this.#input.size > 0) {
      this.#readHead();
    } else {
      this.#waitingSince = this.#host.clock.now();
    }
    this.#pauseOrResume();
  }

  // ---- The end of the connection.

  /** Responds to invalid HTTP as Go's server does, and ends the connection. */
  #reject({ status, text }: Rejection): void {
    this.#host.onBroken(this, text);
    const statusLine = `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ""}`;
    const headers = "Content-Type: text/plain; charset=utf-8\r\nConnection: close";
    this.socket.write(`${statusLine}\r\n${headers}\r\n\r\n${text}`);
    this.#beginLingering();
  }

  /**
   * Ends the output, and from now on reads and discards all input. `sweep` closes the socket when
   * the client has had time to read the last response.
   */
  #beginLingering(): void {
    this.#input.takeRest();
    this.#releaseMemory();
    this.#waitingSince = Infinity;
    this.#hasPartialHead = false;
    this.#lingeringSince = this.#host.clock.now();
    this.socket.resume();
    this.socket.end();
  }

  #onClosed(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#releaseMemory();
    this.#exchange?.onDisconnected();
    this.#host.onClosed(this);
  }
}

/** Returns whether a request asks for another protocol. A request with a body is never upgraded. */
function asksForUpgrade({ fields, body }: RequestHead): boolean {
  const hasNoBody = body.kind === "length" && body.bytes === 0;
  return hasNoBody && tokensOf(fields.get("connection")).has("upgrade");
}
