/**
 * An HTTP/1.1 server that behaves like Go's `net/http`, which etcd uses. It knows nothing of gRPC
 * or etcd.
 *
 * The server does not listen on a port, because HTTP/1.1 may share its port with gRPC. The owner of
 * the port passes sockets to `accept`. A request then takes these steps:
 *
 * 1. An `Http1Connection` reads its head. If it asks for another protocol, such as a websocket, and
 *    the gate (an optional access check, `HttpGate`) allows it, the `upgrade` handler may take over
 *    the socket.
 * 2. `answer` parses the target, and lets the gate check the request. A plain HTTP request that has
 *    arrived over HTTP/2 enters here, too.
 * 3. The handler of the path returns a response: as a whole, or in parts while it reads the body.
 * 4. An `Exchange` writes the response.
 *
 * Invariants:
 *
 * - A body is collected only up to `bodyBytesMax`, and the next part of a response is requested
 *   only when the socket has space for it.
 * - A client that does not finish its body, or does not read its response, is disconnected after a
 *   timeout (`limits.ts`).
 * - When a client disconnects, the signal of its request is aborted, and a response in parts ends.
 */
import http from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { remoteText } from "../../base/addresses/addresses.ts";
import { HeaderMemory } from "../../base/header-memory.ts";
import { type Optional, withoutUndefined } from "../../base/input/optional.ts";
import { requireFields } from "../../base/input/required-fields.ts";
import type { Clock, Timer } from "../../base/platform/clock.ts";
import { mebibytes } from "../../base/units.ts";
import { Http1Connection, type Http1Host } from "./connection.ts";
import type { RequestHead } from "./http1/head.ts";
import { InputPace } from "./input-pace.ts";
import { HTTP_LIMITS, type HttpLimits } from "./limits.ts";
import {
  type ClientSecurity,
  type HttpAnswer,
  type HttpHead,
  type HttpRequest,
  type HttpTransport,
  plainAnswer,
  type StreamedResponse,
} from "./messages.ts";
import {
  ASTERISK_TARGET_RESPONSE,
  BAD_TARGET_RESPONSE,
  BadTarget,
  cleanPath,
  movedTo,
  withParsedTarget,
} from "./target.ts";

/**
 * Returns the response to a request.
 *
 * @template Streamed is `StreamedResponse` if the handler may return a response without an end.
 *   That is not possible over HTTP/2.
 */
export type HttpHandler<Streamed = never> = (
  request: HttpRequest,
) => HttpAnswer | Streamed | Promise<HttpAnswer | Streamed>;

/** Looks up handlers by path; a `Map` can be used. */
export interface HttpTable<Streamed = never> {
  get(path: string): HttpHandler<Streamed> | undefined;
}

/** The gate's decision about a request. */
export interface GateVerdict {
  /** Headers to add to the response, unless it has its own headers of the same names. */
  readonly headers: Readonly<Record<string, string>>;
  /** If this is set, the handler is not called, and the client gets this response. */
  readonly answer?: HttpAnswer;
}

/** Decides whether a request is served, before its body is read. */
export type HttpGate = (head: HttpHead) => GateVerdict;

/** A request to upgrade the connection to another protocol. */
export interface HttpUpgrade extends HttpHead {
  /** The same request, in the form that libraries for `node:http` expect. */
  readonly request: http.IncomingMessage;
  readonly socket: Duplex;
  /** The input that has already arrived after the head. */
  readonly first: Buffer;
}

/** Returns true if it takes over the connection; otherwise the request is served normally. */
export type UpgradeHandler = (upgrade: HttpUpgrade) => boolean;

export interface HttpServerOptions {
  /** The largest body that `HttpRequest.body` collects. */
  readonly bodyBytesMax: number;
  readonly gate?: HttpGate | undefined;
  readonly upgrade?: UpgradeHandler | undefined;
  /** Returns the status of the redirect from a path with `//`, `/./` or `/../`. The default is 301. */
  readonly redirectStatus?: (() => 301 | 307) | undefined;
  /** The timeouts that differ from `HTTP_LIMITS`. */
  readonly limits?: Optional<HttpLimits> | undefined;
  /** Called when a connection ends because of invalid HTTP or an unfinished head. */
  readonly onBroken?: ((peer: string, reason: string) => void) | undefined;
}

/** The memory for the large heads of all connections together. */
const HEAD_MEMORY_BYTES = mebibytes(32);

/** Serves HTTP/1.1 on the sockets that are passed to `accept`. */
export class HttpServer<Streamed extends StreamedResponse = never> {
  readonly #clock: Clock;
  readonly #table: HttpTable<Streamed>;
  readonly #options: HttpServerOptions;
  readonly #pace: InputPace;
  /** The view of this server that its connections get. */
  readonly #host: Http1Host;

  readonly #connections = new Set<Http1Connection>();
  /** Checks the timeouts of all connections. It runs only while there are connections. */
  #sweepTimer: Timer | undefined;
  #isStopping = false;
  /** Ends the wait in `stop`. */
  #onAllClosed: (() => void) | undefined;

  constructor(
    options: HttpServerOptions,
    dependencies: { readonly clock: Clock; readonly table: HttpTable<NoInfer<Streamed>> },
  ) {
    requireFields("HttpServer: the options", options, ["bodyBytesMax"]);
    requireFields("HttpServer: the dependencies", dependencies, ["clock", "table"]);
    this.#clock = dependencies.clock;
    this.#table = dependencies.table;
    this.#options = options;
    this.#pace = new InputPace(dependencies.clock);
    this.#host = {
      clock: dependencies.clock,
      limits: { ...HTTP_LIMITS, ...withoutUndefined(options.limits) },
      bodyBytesMax: options.bodyBytesMax,
      headMemory: new HeaderMemory(HEAD_MEMORY_BYTES),
      handle: (target, request) => this.#handleWithPacing(target, request),
      tryUpgrade: (connection, head, firstBytes) => this.#tryUpgrade(connection, head, firstBytes),
      onBroken: (connection, reason) => options.onBroken?.(connection.peer, reason),
      onClosed: (connection) => this.#onClosed(connection),
    };
  }

  /** The largest body that `HttpRequest.body` collects. */
  get bodyBytesMax(): number {
    return this.#options.bodyBytesMax;
  }

  /** Serves a connection. If the caller has read bytes from the socket, it must put them back. */
  accept(socket: Duplex, security?: ClientSecurity): void {
    if (this.#isStopping) {
      socket.destroy();
      return;
    }
    const peer = remoteText(socket as Socket);
    this.#connections.add(new Http1Connection(this.#host, socket, peer, security));
    this.#sweepTimer ??= this.#clock.every(this.#host.limits.sweepMs, () => void this.#sweep());
  }

  /**
   * Resolves with the response to a request that has arrived over any transport. It never rejects.
   *
   * @param target the request target as the client has sent it, usually a path with a query
   */
  async answer(target: string, transport: HttpTransport): Promise<HttpAnswer | Streamed> {
    try {
      if (target === "*") {
        if (transport.method !== "OPTIONS") return ASTERISK_TARGET_RESPONSE;
        return { status: 200, body: "" };
      }

      const request = withParsedTarget(target, transport);
      const verdict = this.#options.gate?.(request);
      if (verdict === undefined) return await this.#route(request);

      let response: HttpAnswer | Streamed | undefined = verdict.answer;
      response ??= await this.#route(request);
      return { ...response, headers: { ...verdict.headers, ...response.headers } };
    } catch (error) {
      if (error instanceof BadTarget) return BAD_TARGET_RESPONSE;
      // Handlers turn their own errors into responses, so this is a bug. Its details must not be
      // sent to the client.
      return plainAnswer(500, "Internal Server Error");
    }
  }

  /**
   * Closes the idle connections at once, and each other connection after its current response.
   * Connections that are still open after `graceMs` are destroyed. Resolves when all are closed.
   */
  async stop(graceMs: number): Promise<void> {
    this.#isStopping = true;
    for (const connection of this.#connections) connection.drain();
    if (this.#connections.size === 0) return;

    const allClosed = Promise.withResolvers<void>();
    this.#onAllClosed = allClosed.resolve;
    const graceTimer = this.#clock.after(graceMs, () => this.destroy());
    await allClosed.promise;
    graceTimer.cancel();
  }

  /** Closes all connections at once, and accepts no new connections. */
  destroy(): void {
    this.#isStopping = true;
    for (const { socket } of this.#connections) socket.destroy();
  }

  /** Calls `answer`, in a later event loop iteration if the current time slice is over. */
  #handleWithPacing(target: string, request: HttpTransport): Promise<HttpAnswer | Streamed> {
    const laterIteration = this.#pace.maybeWait(0);
    if (laterIteration === undefined) return this.answer(target, request);
    return laterIteration.then(() => this.answer(target, request));
  }

  /** Calls the handler of a path. Like Go's `ServeMux`, it first redirects an unclean path. */
  #route(request: HttpRequest): ReturnType<HttpHandler<Streamed>> {
    const cleanedPath = cleanPath(request.path);
    if (cleanedPath !== request.path && request.method !== "CONNECT") {
      return movedTo(cleanedPath, request, this.#options.redirectStatus?.());
    }

    const handler = this.#table.get(request.path);
    const response = handler?.(request);
    return response ?? plainAnswer(404, "404 page not found");
  }

  /** Offers a connection to the `upgrade` handler. Returns whether the handler has taken it. */
  #tryUpgrade(connection: Http1Connection, head: RequestHead, first: Buffer): boolean {
    const { upgrade, gate } = this.#options;
    if (upgrade === undefined) return false;

    const { socket, peer, security } = connection;
    const { method, target, fields, hasLowerCaseHost } = head;
    const header = (name: string): string | undefined => fields.get(name)?.join(", ");
    try {
      const request = withParsedTarget(target, {
        method,
        peer,
        security,
        hasLowerCaseHost,
        header,
      });
      const isRejected = gate?.(request).answer !== undefined;
      if (isRejected) return false;
      return upgrade({ ...request, request: toIncomingMessage(socket, head), socket, first });
    } catch {
      // The request is now served as a normal request, which reports the error.
      return false;
    }
  }

  async #sweep(): Promise<void> {
    // Let pending input be read first. A client must not time out because this process was busy.
    await this.#clock.yield();
    const now = this.#clock.now();
    for (const connection of this.#connections) connection.sweep(now);
  }

  #onClosed(connection: Http1Connection): void {
    this.#connections.delete(connection);
    if (this.#connections.size > 0) return;
    this.#sweepTimer?.cancel();
    this.#sweepTimer = undefined;
    this.#onAllClosed?.();
  }
}

/** Converts a request for libraries that take over a connection from `node:http`. */
function toIncomingMessage(
  socket: Duplex,
  { method, target, minor, fields }: RequestHead,
): http.IncomingMessage {
  const message = new http.IncomingMessage(socket as Socket);
  message.method = method;
  message.url = target;
  message.httpVersion = `1.${minor}`;
  message.headers = Object.fromEntries(
    [...fields].map(([name, values]) => [name, values.join(", ")]),
  );
  return message;
}
