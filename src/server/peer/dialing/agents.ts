/**
 * Lets Node's HTTP client use connections that the `Dialer` opens.
 *
 * An agent of Node normally connects by itself. These agents instead call a function in the
 * request's options, so that the dialer can resolve the name, choose the address and track the
 * socket. For TLS, the agent then runs the handshake on that socket.
 */
import * as http from "node:http";
import * as https from "node:https";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { TLSSocket } from "node:tls";
import { TCP_KEEP_ALIVE_MS } from "../../../base/limits.ts";
import { setImmediate } from "../../../base/platform/node/real-time.ts";

/** The options that each request through these agents must have, in addition to those of Node. */
export interface ConnectionSetup {
  /** Opens a connection for this request. It is not called if an idle connection is reused. */
  readonly openSocket: () => Promise<Socket>;
  /**
   * Checks the server's certificate after the handshake, before anything is sent. It destroys the
   * socket if it rejects the certificate.
   */
  readonly onSecured: (socket: TLSSocket) => void;
}

/** The callback of Node's agents. Its type requires a stream even with an error. */
type ConnectionCallback = (error: Error | null, stream: Duplex) => void;

/**
 * An agent for HTTP and an agent for HTTPS, with the same options. Each is created for its first
 * request, because a member without peers needs neither.
 */
export class ConnectionPool {
  readonly #options: http.AgentOptions;
  #plain: http.Agent | undefined;
  #secure: https.Agent | undefined;

  private constructor(options: http.AgentOptions) {
    this.#options = options;
  }

  /**
   * Returns a pool that reuses its connections. The peer may close an idle connection at any time,
   * so the caller must be able to repeat a request. The caller must also limit the number of
   * requests, because the pool does not limit its connections.
   *
   * @param idleMs the time after which an idle connection is closed
   */
  static withKeepAlive(idleMs: number): ConnectionPool {
    return new ConnectionPool({
      keepAlive: true,
      keepAliveMsecs: TCP_KEEP_ALIVE_MS,
      timeout: idleMs,
    });
  }

  /** Returns a pool that opens a new connection for each request. */
  static withoutKeepAlive(): ConnectionPool {
    return new ConnectionPool({});
  }

  get plain(): http.Agent {
    this.#plain ??= plainAgent(this.#options);
    return this.#plain;
  }

  get secure(): https.Agent {
    this.#secure ??= secureAgent(this.#options);
    return this.#secure;
  }

  close(): void {
    this.#plain?.destroy();
    this.#secure?.destroy();
  }
}

/** Returns an agent for requests without TLS. */
function plainAgent(options: http.AgentOptions): http.Agent {
  const agent = new http.Agent(options);
  agent.createConnection = (
    request: http.ClientRequestArgs,
    done?: ConnectionCallback,
  ): undefined => {
    void openForRequest(request, done!, (socket) => socket);
  };
  return agent;
}

/**
 * Returns an agent for requests over TLS. It resumes no sessions, so that each handshake includes
 * the certificates.
 */
export function secureAgent(options: https.AgentOptions = {}): https.Agent {
  const agent = new https.Agent({ ...options, maxCachedSessions: 0 });
  const startHandshake = agent.createConnection.bind(agent);
  agent.createConnection = (
    request: https.RequestOptions,
    done?: ConnectionCallback,
  ): undefined => {
    const addTls = (socket: Socket): Duplex => {
      const secured = startHandshake({
        ...request,
        socket: asConnecting(socket),
      } as https.RequestOptions) as TLSSocket;
      secured.once("secureConnect", () =>
        (request as unknown as ConnectionSetup).onSecured(secured),
      );
      return secured;
    };
    void openForRequest(request, done!, addTls);
  };
  return agent;
}

/**
 * Makes a connected socket look as if it were still connecting, until the request has taken it. TLS
 * starts its handshake only then.
 *
 * Node ends a request with "socket hang up" if its socket has unread input when the request takes
 * it. If the handshake began earlier, the server's part of it would count as such input.
 */
function asConnecting(socket: Socket): Socket {
  // A unix socket really is still connecting, and Node needs its flag unchanged.
  if (socket.connecting) return socket;

  Object.assign(socket, { connecting: true });
  setImmediate(() => {
    if (socket.destroyed) return;
    Object.assign(socket, { connecting: false });
    socket.emit("connect");
  });
  return socket;
}

/** Opens the socket for a request with these options, wraps it, and passes it to the agent. */
async function openForRequest(
  options: object,
  done: ConnectionCallback,
  wrap: (socket: Socket) => Duplex,
): Promise<void> {
  let socket: Socket | undefined;
  let stream: Duplex;
  try {
    socket = await (options as ConnectionSetup).openSocket();
    stream = wrap(socket);
  } catch (error) {
    socket?.destroy();
    done(error as Error, undefined as never);
    return;
  }
  done(null, stream);
}
