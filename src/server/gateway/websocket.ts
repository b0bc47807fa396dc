/**
 * Serves the gateway over websockets, as etcd does with grpc-websocket-proxy. A browser cannot
 * stream a request's body over HTTP, so it needs this for a bidirectional watch.
 *
 * A websocket is presented to the gateway as one HTTP request. Each message from the client is a
 * line of that request's body, and each line of the response is a message to the client.
 *
 * As in etcd, the request is a POST whatever `?method=` says. It has only the headers `Origin`,
 * `Referer` and `Authorization`. The token for `Authorization` comes from the cookie `token`, or
 * else from the requested protocols `Bearer, TOKEN`. At the end of the response, the connection is
 * closed without a close frame.
 *
 * Invariants:
 *
 * - A message from the client is no larger than the limit for the JSON of one request message.
 * - The socket is read only when the call needs input, and a line is sent only when the earlier
 *   lines are written.
 * - A client that does not read is disconnected after a timeout.
 */
import type { IncomingMessage } from "node:http";
import { type WebSocket, WebSocketServer } from "ws";
import { GRPC_LIMITS } from "../../net/grpc/limits.ts";
import type { HttpAnswer, HttpRequest, LongChunk } from "../../net/http/messages.ts";
import type { HttpUpgrade } from "../../net/http/server.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Gateway } from "./gateway.ts";
import type { InputPace } from "../../net/http/input-pace.ts";

const FORWARDED_HEADERS: ReadonlySet<string> = new Set(["origin", "referer"]);
const BEARER = "Bearer";
const LINE_FEED = 0x0a;

/** All websockets share this error, because thousands of clients may disconnect at once. */
const DISCONNECTED = new Error("the client has disconnected");

/** Accepts the websocket upgrades of the gateway's paths. */
export class GatewaySockets {
  readonly #gateway: Gateway;
  readonly #clock: Clock;
  /** Created for the first websocket, so that a start does not spend time on loading `ws`. */
  #server: WebSocketServer | undefined;

  constructor(gateway: Gateway, clock: Clock) {
    this.#gateway = gateway;
    this.#clock = clock;
  }

  /**
   * Takes over the connection of an upgrade, and returns true. Returns false if the upgrade is not
   * to a websocket, or not for a path of the gateway.
   */
  accept(upgrade: HttpUpgrade): boolean {
    const handler = this.#gateway.get(upgrade.path);
    const isWebsocket = upgrade.header("upgrade")?.toLowerCase() === "websocket";
    if (handler === undefined || !isWebsocket) return false;

    this.#server ??= makeServer(this.#gateway.jsonBytesMax);
    this.#server.handleUpgrade(upgrade.request, upgrade.socket, upgrade.first, (socket) => {
      void new GatewaySocket(socket, upgrade, this.#clock, this.#gateway.pace).run(handler);
    });
    return true;
  }
}

function makeServer(maxPayload: number): WebSocketServer {
  const server = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    perMessageDeflate: false,
    maxPayload,
    // A client that sends its token as a protocol expects the server to choose `Bearer`.
    handleProtocols: (_, request) =>
      protocolsOf(request)?.startsWith(BEARER) === true ? BEARER : false,
  });

  // As in etcd, the response to an invalid handshake has only Go's standard text for its status.
  server.on("wsClientError", (_, socket, request) => {
    const [status, text] =
      request.method === "GET" ? [400, "Bad Request"] : [405, "Method Not Allowed"];
    const head = `HTTP/1.1 ${status} ${text}\r\nConnection: close\r\nContent-Type: text/plain; charset=utf-8\r\n`;
    socket.end(
      `${head}Sec-Websocket-Version: 13\r\nContent-Length: ${text.length + 1}\r\n\r\n${text}\n`,
    );
  });
  return server;
}

/** One websocket, which carries one call. */
class GatewaySocket {
  readonly #socket: WebSocket;
  readonly #upgrade: HttpUpgrade;
  readonly #clock: Clock;
  /** Aborted when the websocket closes. */
  readonly #closeController = new AbortController();
  #isClosed = false;

  /** The pieces of the request's body that have arrived, and that the call has not read yet. */
  readonly #unreadPieces: Uint8Array[] = [];
  /** Lets `#bodyPieces` continue if it waits. */
  #wakeReader: () => void = () => undefined;

  /** Whether the last frame that was sent ended within a line, so that its message is unfinished. */
  #isInLine = false;
  /**
   * Whether a frame is partly written. Nothing may be read meanwhile, because `ws` would respond to
   * a ping in the middle of that frame.
   */
  #isInFrame = false;

  constructor(socket: WebSocket, upgrade: HttpUpgrade, clock: Clock, pace: InputPace) {
    this.#socket = socket;
    this.#upgrade = upgrade;
    this.#clock = clock;

    // Each message pauses the socket, until the call has read that message and asks for more.
    socket.on("message", (data) => {
      this.#unreadPieces.push(asBytes(data), Buffer.from("\n"));
      socket.pause();
      this.#wakeReader();
    });

    // The socket also pauses when reading has used up the time of this event loop iteration.
    // `#bodyPieces` resumes it after the wait.
    upgrade.socket.on("data", ({ length }: Buffer) => {
      const wait = socket.isPaused ? undefined : pace.maybeWait(length);
      if (wait === undefined) return;
      socket.pause();
      void wait.then(() => this.#wakeReader());
    });

    socket.on("close", () => {
      this.#isClosed = true;
      this.#closeController.abort(DISCONNECTED);
      this.#wakeReader();
    });

    // After an invalid or too large frame, the client gets time to read the close frame with the
    // reason.
    socket.on("error", () => clock.after(GRPC_LIMITS.lingerMs, () => socket.terminate()));
  }

  /** Runs the call, sends its response, and closes the connection. Never rejects. */
  async run(handler: (request: HttpRequest) => HttpAnswer | Promise<HttpAnswer>): Promise<void> {
    try {
      const { body } = await handler(this.#request());
      if (typeof body === "string" || body instanceof Uint8Array) {
        await this.#sendFrame(body);
      } else {
        for await (const part of body) {
          if (typeof part === "function") await this.#sendLongLine(part);
          else await this.#sendLines(Array.isArray(part) ? Buffer.concat(part) : part);
        }
        // A body that does not end with a line feed leaves a message unfinished.
        if (this.#isInLine) await this.#sendFrame("");
      }
    } catch {
      // Nothing more can be sent. The client sees that the response is incomplete.
    }
    this.#socket.terminate();
  }

  /** Returns the HTTP request that this websocket stands for. */
  #request(): HttpRequest {
    const { path, query, peer, security } = this.#upgrade;
    return {
      method: "POST",
      path,
      query,
      peer,
      security,
      signal: this.#closeController.signal,
      header: (name) => this.#header(name),
      body: () => Promise.reject(new Error("the body of a websocket has no end")),
      needsWholeMessages: true,
      pieces: () => this.#bodyPieces(),
      disconnect: () => this.#socket.terminate(),
    };
  }

  #header(name: string): string | undefined {
    if (FORWARDED_HEADERS.has(name)) return this.#upgrade.header(name);
    if (name !== "authorization") return undefined;

    const cookie = /(?:^|;)\s*token=([^;]*)/.exec(this.#upgrade.header("cookie") ?? "")?.[1];
    if (cookie !== undefined) return `${BEARER} ${cookie}`;
    const token = /Bearer,(.*)$/s.exec(protocolsOf(this.#upgrade.request) ?? "")?.[1];
    return token === undefined ? undefined : `${BEARER} ${token.trim()}`;
  }

  /** Yields the request's body until the websocket closes. */
  async *#bodyPieces(): AsyncGenerator<Uint8Array> {
    for (;;) {
      const piece = this.#unreadPieces.shift();
      if (piece !== undefined) {
        yield piece;
      } else if (this.#isClosed) {
        return;
      } else {
        if (!this.#isInFrame) this.#socket.resume();
        const woken = Promise.withResolvers<void>();
        this.#wakeReader = woken.resolve;
        await woken.promise;
      }
    }
  }

  /**
   * Sends a long line as one frame, without having all of it in memory. `ws` cannot do that, so the
   * frame is written directly to the connection.
   */
  async #sendLongLine(pieces: LongChunk): Promise<void> {
    // 1. Generate the line once to learn its size, with which the frame begins.
    let size = 0;
    for await (const piece of pieces()) {
      this.#closeController.signal.throwIfAborted();
      size += withoutLineEnd(piece).length;
    }

    // 2. Stop reading, and generate the line again to write it.
    const wasPaused = this.#socket.isPaused;
    this.#isInFrame = true;
    this.#socket.pause();
    const { socket } = this.#upgrade;
    await this.#writeWithTimeout((done) => socket.write(textFrameHeader(size), done));
    for await (const piece of pieces()) {
      await this.#writeWithTimeout((done) => socket.write(withoutLineEnd(piece), done));
    }

    // 3. Let reading continue.
    this.#isInFrame = false;
    if (!wasPaused) this.#socket.resume();
    this.#wakeReader();
  }

  /**
   * Sends each line as one message. The bytes may begin or end within a line, which happens only if
   * a response did not fit into the memory. Such a line becomes one message with several frames.
   */
  async #sendLines(lines: Uint8Array): Promise<void> {
    const sent: Promise<void>[] = [];
    // Corking writes all lines with one system call.
    this.#upgrade.socket.cork();
    let start = 0;
    while (start < lines.length) {
      const lineFeedAt = lines.indexOf(LINE_FEED, start);
      const endsLine = lineFeedAt >= 0;
      const end = endsLine ? lineFeedAt : lines.length;
      // An empty frame is needed only to finish a message.
      if (end > start || this.#isInLine) {
        sent.push(this.#sendFrame(lines.subarray(start, end), endsLine));
      }
      this.#isInLine = !endsLine;
      start = end + 1;
    }
    this.#upgrade.socket.uncork();
    await Promise.all(sent);
  }

  /**
   * Sends one text frame, and resolves when it is written. `isLast` says whether it ends its
   * message.
   */
  #sendFrame(line: string | Uint8Array, isLast = true): Promise<void> {
    return this.#writeWithTimeout((done) =>
      this.#socket.send(line, { binary: false, fin: isLast }, done),
    );
  }

  /** Runs a write, and waits for its callback. Disconnects the client if that takes too long. */
  async #writeWithTimeout(write: (done: (error?: Error | null) => void) => unknown): Promise<void> {
    const timer = this.#clock.after(GRPC_LIMITS.answerStallMs, () => this.#socket.terminate());
    try {
      await new Promise<void>((resolve, reject) => {
        write((error) => {
          if (error) reject(error);
          else resolve();
        });
      });
    } finally {
      timer.cancel();
    }
  }
}

function withoutLineEnd(piece: Uint8Array): Uint8Array {
  return piece.at(-1) === LINE_FEED ? piece.subarray(0, -1) : piece;
}

/** Returns the header of a final text frame, with the size in its shortest form (RFC 6455, 5.2). */
function textFrameHeader(size: number): Uint8Array {
  if (size < 126) return Uint8Array.of(0x81, size);
  if (size < 0x1_0000) return Uint8Array.of(0x81, 126, size >> 8, size & 0xff);
  const header = Buffer.of(0x81, 127, 0, 0, 0, 0, 0, 0, 0, 0);
  header.writeUIntBE(size, 4, 6);
  return header;
}

/** Returns the protocols that a client requests, separated by commas. */
function protocolsOf(request: IncomingMessage): string | undefined {
  return request.headers["sec-websocket-protocol"];
}

function asBytes(data: Buffer | ArrayBuffer | Buffer[]): Uint8Array {
  if (Array.isArray(data)) return Buffer.concat(data);
  return data instanceof ArrayBuffer ? new Uint8Array(data) : data;
}
