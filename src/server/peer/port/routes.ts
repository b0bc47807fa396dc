/**
 * Dispatches the requests of the peer port, and converts a route's error to a response with etcd's
 * status and text. It is the counterpart of etcd's `etcdhttp.NewPeerHandler`.
 *
 * | request                       | purpose                                    | served by    |
 * | ----------------------------- | ------------------------------------------ | ------------ |
 * | `GET /raft/stream/msgapp/ID`  | the stream of appends to member ID         | `RaftRoutes` |
 * | `GET /raft/stream/message/ID` | the stream of all other messages to it     | `RaftRoutes` |
 * | `POST /raft`                  | one message                                | `RaftRoutes` |
 * | `POST /raft/snapshot`         | a snapshot with its database               | `RaftRoutes` |
 * | `GET /raft/probing`           | a health check, and the member's time      | `CallRoutes` |
 * | `GET /members`                | the members of the cluster                 | `CallRoutes` |
 * | `POST /members/promote/ID`    | promotes a learner                         | `CallRoutes` |
 * | `GET /members/hashkv`         | the hash at a revision                     | `CallRoutes` |
 * | `GET /version`                | the versions of the server and the cluster | `CallRoutes` |
 * | `GET /downgrade/enabled`      | whether a downgrade is in progress         | `CallRoutes` |
 * | `POST /leases`                | renews a lease                             | `CallRoutes` |
 * | `POST /leases/internal`       | reads a lease                              | `CallRoutes` |
 * | `POST /walnut/tokens`         | exchanges digests of auth tokens           | `CallRoutes` |
 */
import { CodedError } from "../../../base/errors.ts";
import {
  type HttpAnswer,
  type HttpRequest,
  plainAnswer,
  type StreamedResponse,
} from "../../../net/http/messages.ts";
import { queueMicrotask } from "../../../base/platform/node/real-time.ts";
import { AUTOPILOT_PATH } from "./autopilot-route.ts";
import { CallRoutes, PROMOTE_PATH_PREFIX, TOKENS_PATH } from "./call-routes.ts";
import { type InboundPeers, RaftRoutes } from "./raft-routes.ts";
import { RejectedPeers } from "./rejected-peers.ts";
import {
  NegativeResponse,
  RejectedRequest,
  type ResponseHeaders,
  senderAddressOf,
  SenderChecks,
} from "./request-checks.ts";
import type { TransportContext } from "../transport-context.ts";

type RouteResponse = HttpAnswer | StreamedResponse;

export class Routes {
  /** The members of other clusters whose stream requests were rejected. */
  readonly rejectedPeers: RejectedPeers;

  readonly #context: TransportContext;
  readonly #raft: RaftRoutes;
  readonly #calls: CallRoutes;

  constructor(context: TransportContext, inbound: InboundPeers) {
    this.#context = context;
    this.rejectedPeers = new RejectedPeers(context.clock);
    const checks = new SenderChecks(context, this.rejectedPeers);
    this.#raft = new RaftRoutes(context, checks, inbound);
    this.#calls = new CallRoutes(context, checks);
  }

  /** Serves a request. Never rejects. */
  async handle(request: HttpRequest): Promise<RouteResponse> {
    const headers: ResponseHeaders = {};
    try {
      const response = await this.#dispatch(request, headers);
      return { ...response, headers: { ...headers, ...response.headers } };
    } catch (error) {
      return this.#responseToError(request, headers, error);
    }
  }

  /**
   * Resolves when no snapshot is being read any more. Call it after closing the port, which makes
   * those reads fail.
   */
  whenSnapshotReadsEnded(): Promise<void> {
    return this.#raft.snapshots.whenReadsEnded();
  }

  async #dispatch(request: HttpRequest, headers: ResponseHeaders): Promise<RouteResponse> {
    const { path } = request;
    switch (path) {
      case "/raft":
        return this.#raft.receiveMessage(request, headers);
      case "/raft/snapshot":
        return this.#raft.receiveSnapshot(request, headers);
      case "/raft/probing":
        return this.#calls.probe();
      case "/members":
        return this.#calls.members(request, headers);
      case "/members/hashkv":
        return this.#calls.hashKv(request, headers);
      case "/version":
        return this.#calls.version(request, headers);
      case "/downgrade/enabled":
        return this.#calls.isDowngrading(request, headers);
      case "/leases":
        return this.#calls.renewLease(request, headers);
      case "/leases/internal":
        return this.#calls.leaseTimeToLive(request);
      case TOKENS_PATH:
        return this.#calls.tokens(request, headers);
      case AUTOPILOT_PATH:
        // With autopilot, the port serves this path itself. Without it, the request is still no
        // fault, because peers that have autopilot send it to every member.
        throw new NegativeResponse(404, "404 page not found");
    }
    if (path.startsWith("/raft/stream/")) return this.#raft.openStream(request, headers);
    if (path.startsWith(PROMOTE_PATH_PREFIX)) return this.#calls.promote(request, headers);
    throw new RejectedRequest(404, "404 page not found");
  }

  #responseToError(request: HttpRequest, headers: ResponseHeaders, error: unknown): HttpAnswer {
    if (error instanceof NegativeResponse) return plainAnswer(error.status, error.message, headers);
    if (error instanceof RejectedRequest) return this.#reject(request, headers, error);
    if (error instanceof CodedError) {
      return this.#reject(request, headers, new RejectedRequest(400, error.message));
    }

    // Any other error is a bug in Walnut, and must crash the process.
    queueMicrotask(() => {
      throw error;
    });
    return plainAnswer(500, "Internal Server Error", { connection: "close" });
  }

  /** Counts and logs a rejection, and returns a response that closes the connection. */
  #reject(request: HttpRequest, headers: ResponseHeaders, rejection: RejectedRequest): HttpAnswer {
    const { metrics, warnings } = this.#context;
    const { status, message, isJson } = rejection;
    metrics.count("etcd_network_peer_received_failures_total", 1, {
      From: senderAddressOf(request),
    });
    warnings.warn("rejected request on peer endpoint", {
      "remote-addr": request.peer,
      path: request.path.slice(0, 100),
      status,
      error: message,
    });

    const closingHeaders = { ...headers, connection: "close" };
    if (!isJson) return plainAnswer(status, message, closingHeaders);
    return {
      status,
      headers: { ...closingHeaders, "content-type": "application/json" },
      body: JSON.stringify({ message }),
    };
  }
}
