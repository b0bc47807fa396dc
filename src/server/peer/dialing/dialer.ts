/**
 * Opens all connections to the peer ports of other members. It resolves names, limits the time for
 * connecting and for the TLS handshake, and verifies certificates. It tracks every socket, so that
 * `close` leaves none open.
 *
 * There are two ways to use it:
 *
 * - `request` starts a request with Node's HTTP client, for the pipeline and for snapshots.
 * - `connect` returns a bare socket, for streams and small requests, which write and parse HTTP by
 *   themselves.
 */
import { once } from "node:events";
import * as http from "node:http";
import * as https from "node:https";
import { connect, isIP, type NetConnectOpts, type Socket } from "node:net";
import { connect as connectTls, type TLSSocket } from "node:tls";
import { TCP_KEEP_ALIVE_MS } from "../../../base/limits.ts";
import type { Clock, Timer } from "../../../base/platform/clock.ts";
import { ConnectionPool, type ConnectionSetup } from "./agents.ts";
import { PeerError } from "../errors.ts";
import { connectToHost } from "../../../base/platform/node/host-connection.ts";
import { lookupRemark, resolveHost } from "../../../base/platform/node/dns/names.ts";
import type { ClientTls } from "../../../net/tls/client-tls.ts";
import { withDirectReads } from "./direct-reads.ts";
import { CertificateFailures } from "./certificate-failures.ts";
import { afterSilence, type PeerTimeouts } from "../timeouts.ts";
import { isEncrypted, type PeerAddress, peerAddress } from "../urls.ts";

export interface DialOptions {
  readonly method: "GET" | "POST";
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** The pool whose idle connections may be reused. Without it, the request gets a new connection. */
  readonly pool?: ConnectionPool | undefined;
}

export interface DialerDependencies {
  readonly clock: Clock;
  readonly timeouts: Pick<PeerTimeouts, "dialMs" | "handshakeMs">;
  readonly tls: ClientTls;
  /**
   * Whether this member has a certificate. Without a certificate, `unixs` URLs are dialed as
   * `unix`.
   */
  readonly hasCertificate: boolean;
  /** The source IP address of TCP connections. */
  readonly localAddress?: string | undefined;
}

/** A request or a connection that can be aborted, from the start of its dialing until it closes. */
interface Attempt {
  destroy(error: Error): void;
}

/** Where and how a URL is dialed. */
interface Target {
  readonly address: PeerAddress;
  readonly usesTls: boolean;
  /** `HOST:PORT`, or the path of a unix socket. */
  readonly endpoint: string;
}

export class Dialer {
  readonly #clock: Clock;
  readonly #timeouts: DialerDependencies["timeouts"];
  readonly #tls: ClientTls;
  readonly #hasCertificate: boolean;
  /** The option of `net.connect` that sets the source address. Empty if the system chooses it. */
  readonly #sourceOption: { readonly localAddress?: string };
  readonly #defaultPool = ConnectionPool.withoutKeepAlive();
  readonly #certificateFailures: CertificateFailures;
  /** For each host name, whether its last lookup has succeeded. False during the first lookup. */
  readonly #isResolved = new Map<string, boolean>();

  readonly #attempts = new Set<Attempt>();
  readonly #sockets = new Set<Socket>();
  #isClosed = false;
  /** Set by `close`, which waits until `#sockets` is empty. */
  #onAllSocketsClosed: (() => void) | undefined;

  constructor({ clock, timeouts, tls, hasCertificate, localAddress }: DialerDependencies) {
    this.#clock = clock;
    this.#timeouts = timeouts;
    this.#tls = tls;
    this.#hasCertificate = hasCertificate;
    this.#sourceOption = localAddress === undefined ? {} : { localAddress };
    this.#certificateFailures = new CertificateFailures(clock);
  }

  /**
   * Starts a request. The caller writes and ends its body, and must listen for `error` before it
   * returns to the event loop.
   *
   * @throws PeerError if the URL cannot be dialed now
   */
  request(url: string, { method, path, headers, pool }: DialOptions): http.ClientRequest {
    const target = this.#targetOf(url);
    const { host, port } = target.address;
    const opening = new AbortController();
    const setup: ConnectionSetup = {
      openSocket: () => this.#openSocket(target.address, opening.signal, connect),
      onSecured: (socket) => this.#tls.verify(socket, host),
    };
    const options: http.RequestOptions = {
      host,
      port,
      method,
      path,
      headers: { ...headers },
      ...setup,
    };
    const agents = pool ?? this.#defaultPool;
    const request = target.usesTls
      ? https.request({ ...options, ...this.#tls.options(), agent: agents.secure })
      : http.request({ ...options, agent: agents.plain });

    this.#attempts.add(request);
    request.once("close", () => this.#attempts.delete(request));
    abortOnDestroy(request, opening);
    this.#superviseDialing(request, target);
    return request;
  }

  /**
   * Opens a connection. With TLS, it also completes the handshake and verifies the certificate.
   * Listen for `data` before you write, because the socket buffers no input (`direct-reads.ts`).
   *
   * @param signal aborts the dialing, and later destroys the connection
   * @throws PeerError, or the error of the connection
   */
  async connect(url: string, signal: AbortSignal): Promise<Socket> {
    const target = this.#targetOf(url);
    const dial = this.#dialFunctionFor(target);

    // 1. Make the attempt abortable by the caller, by a timeout, and by `close`.
    const opening = new AbortController();
    let socket: Socket | undefined;
    const attempt: Attempt = {
      destroy: (error) => {
        opening.abort(error);
        socket?.destroy(error);
      },
    };
    this.#attempts.add(attempt);
    signal.addEventListener("abort", () => attempt.destroy(signal.reason as Error));

    let timer = this.#startDialTimer(attempt, target);
    try {
      // 2. Connect.
      socket = await this.#openSocket(target.address, opening.signal, dial);

      // 3. Wait for the handshake, which has its own timeout, and check the peer's certificate.
      if (target.usesTls) {
        timer.cancel();
        timer = this.#startHandshakeTimer(attempt, target);
        const tlsSocket = socket as TLSSocket;
        if (tlsSocket.errored !== null) throw tlsSocket.errored;
        await once(tlsSocket, "secureConnect", { signal: opening.signal });
        this.#certificateFailures.watch(tlsSocket, target.endpoint, (onResponse) =>
          tlsSocket.once("data", onResponse),
        );
        this.#tls.verify(tlsSocket, target.address.host);
      }

      // A failed verification has destroyed the socket with its error.
      if (socket.errored !== null) throw socket.errored;
      socket.once("close", () => this.#attempts.delete(attempt));
      return socket;
    } catch (error) {
      this.#attempts.delete(attempt);
      socket?.destroy();
      throw opening.signal.aborted ? opening.signal.reason : error;
    } finally {
      timer.cancel();
    }
  }

  /**
   * Whether the last lookup of the URL's host has failed, or its first lookup is still running. A
   * later lookup that is slow does not count, because the last known address is used then.
   */
  isUnresolved(url: string): boolean {
    return this.#isResolved.get(peerAddress(url).host) === false;
  }

  /** Returns why connections to a URL are failing now, if the cause is a certificate. */
  maybeTlsFailure(url: string): string | undefined {
    return this.#certificateFailures.maybeReason(endpointOf(peerAddress(url)));
  }

  /** Aborts all requests and connections, and rejects new ones. Resolves when no socket is left. */
  close(): Promise<void> {
    this.#isClosed = true;
    const reason = new PeerError("PEER_CLOSED", "this member's peer port is closed");
    for (const attempt of this.#attempts) attempt.destroy(reason);
    for (const socket of this.#sockets) socket.destroy();

    if (this.#sockets.size === 0) return Promise.resolve();
    const allClosed = Promise.withResolvers<void>();
    this.#onAllSocketsClosed = allClosed.resolve;
    return allClosed.promise;
  }

  /** @throws PeerError if the dialer is closed, the URL is invalid, or dialing it is paused */
  #targetOf(url: string): Target {
    if (this.#isClosed) {
      throw new PeerError("PEER_CLOSED", `no request to ${url}: this member's peer port is closed`);
    }
    const address = peerAddress(url);
    const endpoint = endpointOf(address);
    this.#certificateFailures.assertNotPaused(endpoint);
    return { address, usesTls: isEncrypted(address, this.#hasCertificate), endpoint };
  }

  /**
   * Returns the function with which `connect` creates a socket. It creates a TLS socket right away,
   * because Node ignores the option for direct reads if TLS is added to an existing socket.
   */
  #dialFunctionFor({ address, usesTls }: Target): (to: NetConnectOpts) => Socket {
    if (!usesTls) return (to) => withDirectReads((reads) => connect({ ...to, ...reads }));

    // A unix socket gets no server name. With a name, `connectTls` throws for an invalid path, and
    // the error of the socket that it has lost ends the process.
    const hasServerName = isIP(address.host) === 0 && address.socketPath === undefined;
    const tlsOptions = {
      ...this.#tls.options(),
      ...(hasServerName ? { servername: address.host } : {}),
    };
    return (to) => withDirectReads((reads) => connectTls({ ...to, ...reads, ...tlsOptions }));
  }

  /**
   * Opens a socket with `dial`, which may be called for several IP addresses of the host. A TCP
   * socket is returned once it is connected, and a unix socket at once.
   */
  async #openSocket(
    { host, port, socketPath }: PeerAddress,
    signal: AbortSignal,
    dial: (to: NetConnectOpts) => Socket,
  ): Promise<Socket> {
    if (socketPath !== undefined) return this.#track(dial({ path: socketPath }));

    const socket = await connectToHost({ host, port }, signal, {
      clock: this.#clock,
      open: (address) => this.#track(dial({ host: address, port, ...this.#sourceOption })),
      resolve: (name) => this.#resolve(name),
    });
    return socket.setNoDelay().setKeepAlive(true, TCP_KEEP_ALIVE_MS);
  }

  /**
   * Looks a name up, and records whether that has succeeded. While DNS is slow or down, the last
   * known addresses are used. An outdated address does no harm, because members check the cluster
   * ID.
   */
  async #resolve(name: string): Promise<readonly string[]> {
    if (!this.#isResolved.has(name)) this.#isResolved.set(name, false);
    try {
      const mayBeOld = true;
      const addresses = await resolveHost(name, mayBeOld);
      this.#isResolved.set(name, true);
      return addresses;
    } catch (error) {
      this.#isResolved.set(name, false);
      throw error;
    }
  }

  /** Keeps a socket in `#sockets` until it is closed. */
  #track(socket: Socket): Socket {
    this.#sockets.add(socket);
    // Node leaves a connection open after a TLS error.
    socket.on("error", (error) => socket.destroy(error));
    socket.once("close", () => {
      this.#sockets.delete(socket);
      if (this.#sockets.size === 0) this.#onAllSocketsClosed?.();
    });
    return socket;
  }

  /**
   * Destroys a request whose connection or TLS handshake takes too long; each has its own timeout.
   * After a handshake, it watches whether a certificate is rejected.
   */
  #superviseDialing(request: http.ClientRequest, target: Target): void {
    let timer = this.#startDialTimer(request, target);
    request.once("close", () => timer.cancel());
    request.once("socket", (socket) => {
      timer.cancel();
      if (!isInHandshake(socket)) return;

      timer = this.#startHandshakeTimer(request, target);
      socket.once("secureConnect", () => {
        timer.cancel();
        this.#certificateFailures.watch(socket as TLSSocket, target.endpoint, (onResponse) =>
          request.once("response", onResponse),
        );
      });
    });
  }

  #startDialTimer(attempt: Attempt, { address, endpoint }: Target): Timer {
    const awaited = `connection to ${endpoint}`;
    return this.#startTimer(attempt, awaited, address.host, this.#timeouts.dialMs);
  }

  #startHandshakeTimer(attempt: Attempt, { address, endpoint }: Target): Timer {
    const awaited = `TLS handshake with ${endpoint}`;
    return this.#startTimer(attempt, awaited, address.host, this.#timeouts.handshakeMs);
  }

  /** Destroys an attempt after `limitMs`, with an error that says what it has waited for. */
  #startTimer(attempt: Attempt, awaited: string, host: string, limitMs: number): Timer {
    return afterSilence(this.#clock, limitMs, () => {
      const detail = `no ${awaited} within ${limitMs} ms${lookupRemark(host)}`;
      attempt.destroy(new PeerError("PEER_TIMEOUT", detail));
    });
  }
}

function endpointOf({ host, port, socketPath }: PeerAddress): string {
  return socketPath ?? `${host}:${port}`;
}

/**
 * Makes `request.destroy` also abort the opening of the request's connection. Node cannot do that,
 * because the request has no socket yet.
 */
function abortOnDestroy(request: http.ClientRequest, opening: AbortController): void {
  const destroy = request.destroy.bind(request);
  request.destroy = (error) => {
    destroy(error);
    opening.abort(
      error ?? new PeerError("PEER_CLOSED", "the request was aborted before it was connected"),
    );
    return request;
  };
}

/** Whether a socket's TLS handshake is in progress. Node's types lack the property. */
function isInHandshake(socket: Socket & { readonly secureConnecting?: boolean }): boolean {
  return socket.secureConnecting === true;
}
