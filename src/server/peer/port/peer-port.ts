/**
 * The peer port: binds the listen URLs, accepts connections, checks client certificates, and passes
 * each request to a handler. `net/http` parses the requests, as on the client port, and `Routes`
 * gives them their meaning.
 *
 * The port is bound before the member has read its data. Until `serve` is called, it responds with
 * 503, except on the paths of `serveAlways`.
 *
 * A broken client must not hold resources for ever. So the port limits the number of connections
 * and the time of a TLS handshake. The connection timeout (etcd's 5 s) applies to the head of a
 * request, to a pause within a body, and to a response that is not read. Invalid HTTP is rejected
 * and counted.
 */
import * as net from "node:net";
import * as tls from "node:tls";
import { RepeatedWarnings } from "../../../base/platform/repeated-warnings.ts";
import { includesAddress, listeningHost, remoteHost } from "../../../base/addresses/addresses.ts";
import {
  PEER_BODY_BYTES_MAX,
  PIPELINE_REQUESTS_MAX,
  STREAM_WRITE_BYTES,
  TCP_KEEP_ALIVE_MS,
} from "../../../base/limits.ts";
import { isFromBrowser } from "../../../net/http/browsers.ts";
import {
  type HttpRequest,
  plainAnswer,
  type StreamedResponse,
} from "../../../net/http/messages.ts";
import { type HttpHandler, HttpServer } from "../../../net/http/server.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { Log } from "../../../base/platform/log.ts";
import { listenWithin } from "../../../base/platform/node/overlapping-ports.ts";
import { removeStaleSocket } from "../../../base/platform/node/stale-socket.ts";
import { logRejectedConnection } from "../../../net/tls/rejected-connections.ts";
import type { ServerTls } from "../../../net/tls/server-tls.ts";
import { PeerError } from "../errors.ts";
import type { PeerMetrics } from "../metrics.ts";
import type { PeerTimeouts } from "../timeouts.ts";
import { hostAndPort, isEncrypted, type PeerAddress, peerAddress } from "../urls.ts";

/** etcd's log line for a connection that is closed before any request was served. */
const REJECTED_CONNECTION = "rejected connection on peer endpoint";

/**
 * The most handshakes that a stopping peer can abandon: those of two streams, a probe, a small
 * request and the pipeline. More failed handshakes in a row have another cause.
 */
const CANCELED_DIALS_MAX = 4 + PIPELINE_REQUESTS_MAX;

export type PeerHandler = HttpHandler<StreamedResponse>;

export interface PeerPortOptions {
  readonly listenUrls: readonly string[];
  /** Required for https URLs. */
  readonly tls: ServerTls | undefined;
  readonly timeouts: Pick<PeerTimeouts, "connectionMs" | "handshakeMs">;
  readonly connectionsMax: number;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: PeerMetrics;
}

export class PeerPort {
  readonly #options: PeerPortOptions;
  readonly #http: HttpServer<StreamedResponse>;
  readonly #servers: net.Server[] = [];
  /** All open connections, including connections whose TLS handshake has not finished. */
  readonly #sockets = new Set<net.Socket>();
  readonly #urls: string[] = [];

  /** Undefined while the member is starting. */
  #handler: PeerHandler | undefined;
  /** The handlers of `serveAlways`, by path. */
  readonly #handlersByPath = new Map<string, PeerHandler>();
  /** One function for each stream request that waits for `serve`. It lets the request continue. */
  readonly #serveWaiters = new Set<() => void>();
  /** When a peer last requested a stream before `serve`. */
  #streamRequestedAt = -Infinity;

  private constructor(options: PeerPortOptions) {
    const { clock } = options;
    const timeoutMs = options.timeouts.connectionMs;
    this.#options = options;
    this.#http = new HttpServer<StreamedResponse>(
      {
        bodyBytesMax: PEER_BODY_BYTES_MAX,
        limits: {
          sweepMs: timeoutMs / 4,
          // etcd closes an idle connection after two read timeouts.
          idleMs: 2 * timeoutMs,
          headMs: timeoutMs,
          requestStallMs: timeoutMs,
          answerStallMs: timeoutMs,
        },
        onBroken: (peer, reason) => this.#onRejected(peer, reason),
      },
      { clock, table: { get: () => (request) => this.#handle(request) } },
    );
  }

  /**
   * Binds all listen URLs. If any of them fails, none stays bound.
   *
   * @throws PeerError PEER_LISTEN_FAILED, PEER_URL_INVALID, PEER_TLS_INVALID
   */
  static async listen(options: PeerPortOptions): Promise<PeerPort> {
    const port = new PeerPort(options);
    try {
      await port.#listen(options.listenUrls);
    } catch (error) {
      await port.close();
      throw error;
    }
    return port;
  }

  /** The bound URLs, with the actual ports. */
  get urls(): readonly string[] {
    return this.#urls;
  }

  /**
   * Whether a peer has requested a stream before `serve`, within the last connection timeout. That
   * stays true while a peer is trying, because it repeats its request as soon as that has ended.
   */
  get hasRecentStreamRequest(): boolean {
    const { clock, timeouts } = this.#options;
    return clock.now() - this.#streamRequestedAt < timeouts.connectionMs;
  }

  /** Sets the handler of all further requests, and of the stream requests that are waiting. */
  serve(handler: PeerHandler): void {
    this.#handler = handler;
    for (const endWait of this.#serveWaiters) endWait();
  }

  /** Sets the handler of one path. That path is served both before and after `serve`. */
  serveAlways(path: string, handler: PeerHandler): void {
    this.#handlersByPath.set(path, handler);
  }

  /** Stops listening, and closes all connections. Resolves when they are closed. */
  async close(): Promise<void> {
    const closed = this.#servers.map(
      (server) => new Promise<void>((resolve) => void server.close(() => resolve())),
    );
    for (const socket of this.#sockets) socket.destroy();
    for (const endWait of this.#serveWaiters) endWait();
    await Promise.all([...closed, this.#http.stop(0)]);
  }

  #handle(request: HttpRequest): ReturnType<PeerHandler> {
    // After DNS rebinding, a web page could send any header, and so act as a member.
    if (request.header("origin") !== undefined || isFromBrowser(request)) {
      return plainAnswer(403, "the peer port serves no browser");
    }

    const handler = this.#handlersByPath.get(request.path) ?? this.#handler;
    if (handler !== undefined) return handler(request);

    // The member is starting. A stream request waits for it, so that the member reaches its peers
    // at once, and not at their next attempt. Other requests must not wait, because the members of
    // a new cluster ask each other before they start.
    if (!request.path.startsWith("/raft/stream/")) return notServing(request);
    this.#streamRequestedAt = this.#options.clock.now();
    return this.#waitForServe().then(() => (this.#handler ?? notServing)(request));
  }

  /**
   * Resolves when `serve` or `close` is called. At the latest, it resolves after half of the
   * connection timeout, so that the peer gets a response before it gives up.
   */
  #waitForServe(): Promise<void> {
    const { clock, timeouts } = this.#options;
    const { promise, resolve } = Promise.withResolvers<void>();
    const endWait = (): void => {
      this.#serveWaiters.delete(endWait);
      timer.cancel();
      resolve();
    };
    const timer = clock.after(timeouts.connectionMs / 2, endWait);
    this.#serveWaiters.add(endWait);
    return promise;
  }

  /**
   * Creates a server for each URL. An address that a wider address includes, as `0.0.0.0` includes
   * `127.0.0.1`, is not bound. Its server gets its connections from the wider address, so wildcard
   * addresses are bound first.
   */
  async #listen(urls: readonly string[]): Promise<void> {
    const wildcardsFirst = urls
      .map((url, position) => ({ url, position, address: peerAddress(url) }))
      .toSorted((a, b) => Number(isWildcard(b.address)) - Number(isWildcard(a.address)));

    const bound: { readonly address: PeerAddress; readonly server: net.Server }[] = [];
    for (const { url, position, address } of wildcardsFirst) {
      const server = this.#addServer(address, url);
      const wider = bound.find((other) => mayServe(other.address, address));
      if (wider !== undefined) {
        listenWithin(wider.server, address.host, server);
        this.#urls[position] = url;
        continue;
      }

      if (address.socketPath !== undefined) await removeStaleSocket(address.socketPath);
      this.#urls[position] = await bind(server, address, url);
      bound.push({ address, server });
    }
  }

  /** Creates the server of a URL, and limits and tracks its connections. */
  #addServer(address: PeerAddress, url: string): net.Server {
    const server = this.#createServer(address, url);
    this.#servers.push(server);
    server.maxConnections = this.#options.connectionsMax;
    server.prependListener("connection", (socket: net.Socket) => {
      this.#sockets.add(socket);
      socket.once("close", () => this.#sockets.delete(socket));
    });
    server.on("drop", (data) =>
      this.#onRejected(
        remoteHost(data ?? {}),
        `more than ${this.#options.connectionsMax} connections`,
      ),
    );
    return server;
  }

  #createServer(address: PeerAddress, url: string): net.Server {
    const serverTls = this.#options.tls;
    const socketOptions: net.ServerOpts = {
      highWaterMark: STREAM_WRITE_BYTES,
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: TCP_KEEP_ALIVE_MS,
    };
    if (!isEncrypted(address, serverTls !== undefined)) {
      return net.createServer(socketOptions, (socket) => this.#http.accept(socket));
    }
    if (serverTls === undefined) {
      const detail = `${url} needs a certificate and a key: --peer-cert-file and --peer-key-file`;
      throw new PeerError("PEER_TLS_INVALID", detail);
    }
    return this.#createTlsServer(socketOptions, serverTls);
  }

  /**
   * Creates a TLS server. It reloads the member's certificate before each handshake. It checks the
   * client's certificate after the handshake, before any HTTP is read.
   */
  #createTlsServer(socketOptions: net.ServerOpts, serverTls: ServerTls): tls.Server {
    const server = tls.createServer({
      ...socketOptions,
      ALPNProtocols: ["http/1.1"],
      ...serverTls.options(),
      handshakeTimeout: this.#options.timeouts.handshakeMs,
    });
    server.prependListener("connection", (socket: net.Socket) => {
      // Reading the address caches it, so that a rejection can log it after the socket was closed.
      // oxlint-disable-next-line typescript/no-meaningless-void-operator -- the getter has an effect
      void socket.remoteAddress;
      serverTls.refresh(server);
    });

    let failuresInARow = 0;
    const warnings = new RepeatedWarnings(this.#options.log, this.#options.clock);
    const reject = (socket: tls.TLSSocket, reason: Error | string): void => {
      this.#countFailure(remoteHost(socket));
      failuresInARow++;
      const keepsFailing = failuresInARow > CANCELED_DIALS_MAX;
      logRejectedConnection(warnings, REJECTED_CONNECTION, socket, reason, keepsFailing);
      socket.destroy();
    };
    const onChecked = (socket: tls.TLSSocket, rejectionReason: string | undefined): void => {
      if (rejectionReason !== undefined) {
        reject(socket, rejectionReason);
        return;
      }
      failuresInARow = 0;
      if (!socket.destroyed) this.#http.accept(socket);
    };

    server.on("tlsClientError", (error, socket) => reject(socket, error));
    server.on("secureConnection", (socket) => {
      // The check may wait for a name lookup, and the socket has no other error listener until
      // then.
      socket.on("error", () => socket.destroy());
      const result = serverTls.rejectionReason(socket);
      if (result instanceof Promise) void result.then((reason) => onChecked(socket, reason));
      else onChecked(socket, result);
    });
    return server;
  }

  /** Records a connection that has sent invalid HTTP, or has exceeded a limit. */
  #onRejected(remote: string | undefined, error: string): void {
    this.#countFailure(undefined);
    this.#options.log.debug(REJECTED_CONNECTION, { "remote-addr": remote, error });
  }

  #countFailure(from: string | undefined): void {
    this.#options.metrics.count("etcd_network_peer_received_failures_total", 1, {
      From: from ?? "unknown",
    });
  }
}

/** Whether an address stands for all interfaces, like `0.0.0.0`. */
function isWildcard(address: PeerAddress): boolean {
  return listeningHost(address.host) === undefined;
}

/** Whether the listener of the address `wider` can accept the connections for `narrower`. */
function mayServe(wider: PeerAddress, narrower: PeerAddress): boolean {
  if (wider.socketPath !== undefined || narrower.socketPath !== undefined) return false;
  if (!includesAddress(wider, narrower)) return false;

  // The same address cannot have both schemes, because the peer port does not detect TLS.
  const isSameAddress = includesAddress(narrower, wider);
  return !isSameAddress || wider.secure === narrower.secure;
}

/** Makes a server listen. Resolves with the bound URL, which has the actual port. */
function bind(
  server: net.Server,
  { host, port, secure, socketPath }: PeerAddress,
  url: string,
): Promise<string> {
  return new Promise((resolve, reject) => {
    server.once("error", (cause: NodeJS.ErrnoException) => {
      const reason =
        cause.code === "EADDRINUSE"
          ? "the port is in use by another process: stop what listens there, or choose another --listen-peer-urls"
          : `${cause.message}: set --listen-peer-urls to an address of this machine that this user may listen on`;
      reject(new PeerError("PEER_LISTEN_FAILED", `cannot listen on ${url}: ${reason}`, { cause }));
    });

    const endpoint =
      socketPath === undefined ? { host: listeningHost(host), port } : { path: socketPath };
    server.listen({ ...endpoint, exclusive: true }, () => {
      // Later errors are failed accepts, such as "too many open files". The client gets a reset,
      // and the server continues.
      server.removeAllListeners("error");
      server.on("error", () => undefined);

      if (socketPath !== undefined) {
        resolve(url);
        return;
      }
      const boundPort = (server.address() as net.AddressInfo).port;
      resolve(`${secure ? "https" : "http"}://${hostAndPort(host, boundPort)}`);
    });
  });
}

/** Responds while the member is starting. The connection stays open for the next attempt. */
const notServing: PeerHandler = () => plainAnswer(503, "member is not serving yet");
