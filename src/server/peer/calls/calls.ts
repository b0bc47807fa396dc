/**
 * An HTTP client for calls to one peer URL. A call is a small request with its response, such as a
 * lease renewal that a follower forwards to the leader.
 *
 * Node's client sends one request at a time on a connection, so the round-trip time would limit the
 * rate of calls. This client keeps a pool of connections, and pipelines requests on them once the
 * pool may not grow. It makes two promises:
 *
 * - No call waits for a free connection.
 * - A reused connection never makes a call fail. If the connection was closed, or stays silent
 *   because a firewall has forgotten it, the request is repeated on a new connection.
 *
 * This file chooses the connection for a call, and `call-connection.ts` repeats calls.
 */
import { validateHeaderValue } from "node:http";
import {
  BLOCKING_PEER_CALL_CONNECTIONS_MAX,
  PEER_CALL_CONNECTIONS_MAX,
  PEER_RESPONSE_BYTES_MAX,
} from "../../../base/limits.ts";
import type { PeerResponse } from "./response-reader.ts";
import {
  CallConnection,
  CallPool,
  type CallsDependencies,
  OPENING_CONNECTIONS_MAX,
} from "./call-connection.ts";
import type { DialOptions } from "../dialing/dialer.ts";
import { PeerError } from "../errors.ts";
import { PIPELINING_HEADER } from "../wire/headers.ts";
import { afterSilence } from "../timeouts.ts";
import { hostAndPort, peerAddress } from "../urls.ts";

export interface Call extends Pick<DialOptions, "method" | "path" | "headers"> {
  readonly body?: string | Uint8Array;
  /** The time for the whole call, including dialing and repetitions. */
  readonly timeoutMs: number;
  /** Set if the request must not be sent twice. It then gets a new connection of its own. */
  readonly atMostOnce?: boolean;
  /** The size limit of the response's body. The default is `PEER_RESPONSE_BYTES_MAX`. */
  readonly responseBytesMax?: number;
}

export class Calls {
  readonly #url: string;
  readonly #hostHeader: string;
  readonly #dependencies: CallsDependencies;
  readonly #pool = new CallPool();

  /**
   * Whether the peer holds back the renewal of an expired lease, as etcd does. That blocks all
   * calls behind the renewal on its connection, so the pool may grow much larger. Each successful
   * renewal updates this field.
   */
  #mayPeerBlock = false;

  /** @throws PeerError for an invalid URL */
  constructor(url: string, dependencies: CallsDependencies) {
    this.#url = url;
    this.#hostHeader = hostHeaderOf(url);
    this.#dependencies = dependencies;
  }

  /**
   * Makes a call, and resolves with its response, whatever the status is.
   *
   * @throws PeerError, or the error of the connection
   */
  async send(call: Call): Promise<PeerResponse> {
    const { path, timeoutMs, atMostOnce = false } = call;
    const responseBytesMax = call.responseBytesMax ?? PEER_RESPONSE_BYTES_MAX;
    const request = encodeRequest(this.#hostHeader, call);
    const connections = new Set<CallConnection>();

    const { promise, resolve, reject } = Promise.withResolvers<PeerResponse>();
    const timer = afterSilence(this.#dependencies.clock, timeoutMs, () => {
      const detail = `${this.#url}${path} did not respond within ${timeoutMs} ms`;
      reject(new PeerError("PEER_TIMEOUT", detail));
    });

    try {
      const connection = atMostOnce ? this.#openConnection() : this.#chooseConnection();
      connection.send({ request, responseBytesMax, connections, resolve, reject });
      if (atMostOnce) connection.retire();

      const response = await promise;
      if (path === "/leases" && response.status === 200) {
        this.#mayPeerBlock = response.header(PIPELINING_HEADER) === undefined;
      }
      return response;
    } finally {
      timer.cancel();
      // A connection that still owes this response is slow or dead, so it gets no further calls.
      for (const lateConnection of connections) {
        connections.delete(lateConnection);
        lateConnection.retire();
      }
    }
  }

  /**
   * Returns an idle connection, or else a new connection, or else the least busy connection.
   * Sharing comes last, because a slow response delays all responses behind it.
   */
  #chooseConnection(): CallConnection {
    let leastBusy: CallConnection | undefined;
    let openingCount = 0;
    for (const connection of this.#pool) {
      if (connection.isOpening) openingCount++;
      if (connection.pendingCount === 0) return connection;
      if (leastBusy === undefined || connection.pendingCount < leastBusy.pendingCount) {
        leastBusy = connection;
      }
    }

    if (leastBusy === undefined || this.#mayGrowPool(openingCount)) return this.#openConnection();
    return leastBusy;
  }

  /** @param openingCount the number of connections in the pool that are not established yet */
  #mayGrowPool(openingCount: number): boolean {
    if (this.#mayPeerBlock) return this.#pool.size < BLOCKING_PEER_CALL_CONNECTIONS_MAX;
    return this.#pool.size < PEER_CALL_CONNECTIONS_MAX && openingCount < OPENING_CONNECTIONS_MAX;
  }

  #openConnection(): CallConnection {
    return new CallConnection(this.#url, this.#dependencies, this.#pool);
  }
}

/**
 * Returns the value of the header `Host` for a peer URL.
 *
 * @throws PeerError for an invalid URL
 */
export function hostHeaderOf(url: string): string {
  const { host, port } = peerAddress(url);
  return hostAndPort(host, port);
}

/** Returns the head and the body of a request, as a string that must be written as Latin-1. */
export function encodeRequest(
  host: string,
  { method, path, headers = {}, body }: Omit<Call, "timeoutMs">,
): string {
  let head = `${method} ${path} HTTP/1.1\r\nHost: ${host}\r\n`;
  for (const [name, value] of Object.entries(headers)) {
    // A value can be a client's auth token, which must not be able to add headers.
    validateHeaderValue(name, value);
    head += `${name}: ${value}\r\n`;
  }
  if (body === undefined) return `${head}\r\n`;

  const content = Buffer.from(body).toString("latin1");
  return `${head}Content-Length: ${content.length}\r\n\r\n${content}`;
}
