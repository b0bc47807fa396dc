/**
 * The transport between members. It speaks the peer protocol of etcd 3.5 (`rafthttp`) over
 * HTTP/1.1, so that etcd and Walnut can be members of one cluster. The format is described in
 * docs/internals/formats/peer.md.
 *
 * `HttpPeers` goes through three states:
 *
 * 1. After `open`, the peer port is bound, but the member is still starting. The port responds with
 *    503, except to autopilot. The member can already send requests, for example to ask for the
 *    cluster that it joins.
 * 2. After `connect`, the port serves all its routes, and `ConnectedPeers` keeps raft's channels to
 *    each peer: two streams in each direction, the pipeline, and snapshots.
 * 3. After `close`, or `stop` of the connected peers, no socket, timer or promise is left.
 *
 * The directories are `port/` for incoming requests, `dialing/` for outgoing connections,
 * `channels/` for raft's messages, `calls/` for small requests, and `wire/` for the formats.
 *
 * Unlike in etcd, all of this runs on one thread, which also runs raft. The danger is a delayed
 * heartbeat, which causes an election. A heartbeat is a few bytes on an open stream, so only a
 * blocked event loop can delay it. Long work is therefore split:
 *
 * - A stream is encoded in batches of 256 KiB, and decoded in the system's chunks of 64 KiB. Each
 *   takes less than 1 ms.
 * - A snapshot has its own connection, so it is never queued before a heartbeat. Its sender waits
 *   for the receiver, and yields to the event loop after each 256 KiB.
 * - Small requests have small bodies.
 *
 * The longest event loop iteration that was measured took 7 ms, against an election timeout of 1 s.
 * That was with 200 MB and both ends in one process, and includes garbage collection. If the event
 * loop is blocked all the same, a timeout is checked again after the pending input is handled.
 *
 * The transport never blocks its caller. It never reports a failure to the member during a call
 * from the member, but only after the running code has returned.
 */
import { invariant } from "../../base/errors.ts";
import { PEER_CONNECTIONS_MAX, PEER_REQUESTS_BYTES_MAX } from "../../base/limits.ts";
import type { Member } from "../../storage/membership/member.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Log } from "../../base/platform/log.ts";
import type {
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
} from "../../base/proto/generated/etcdserverpb/lease.ts";
import type { HashKVResponse } from "../../base/proto/generated/etcdserverpb/maintenance.ts";
import type {
  AutopilotTransport,
  LocalIdentity,
  PeerTransport,
  PeerReceiver,
  Peers,
  PeerVersions,
  RemoteCluster,
} from "../../storage/membership/peer-transport.ts";
import { autopilotRoute, AUTOPILOT_PATH } from "./port/autopilot-route.ts";
import { ConnectedPeers } from "./connected-peers.ts";
import { Dialer } from "./dialing/dialer.ts";
import { noPeerMetrics, type PeerMetrics } from "./metrics.ts";
import { PeerPort } from "./port/peer-port.ts";
import { PeerClient } from "./calls/peer-client.ts";
import type { RejectedPeer } from "../reports/host-page.ts";
import type { ClientTls } from "../../net/tls/client-tls.ts";
import { loadClientTls } from "../../net/tls/load-tls.ts";
import type { ServerTls } from "../../net/tls/server-tls.ts";
import { isPeerUrl, peerAddress } from "./urls.ts";
import { type PeerTimeouts, peerTimeouts } from "./timeouts.ts";
import type { PortContext } from "./transport-context.ts";

export interface HttpPeersOptions {
  /** The URLs to listen on, such as `http://HOST:PORT`. With port 0, the system chooses a port. */
  readonly listenUrls: readonly string[];
  /** The URLs to advertise to peers. The default is the bound `listenUrls`. */
  readonly advertiseUrls?: readonly string[];
  /**
   * TLS for accepting and for dialing. Without `client`, the certificates of peers are verified
   * with the system's authorities.
   */
  readonly tls?: { readonly server?: ServerTls; readonly client?: ClientTls };
  /** The source IP address of connections to peers. By default, the system chooses it. */
  readonly localAddress?: string | undefined;
  /** The member's election timeout, on which the default timeouts depend. The default is 1000. */
  readonly electionMs?: number | undefined;
  /** Overrides single timeouts. */
  readonly timeouts?: Partial<PeerTimeouts>;
  /**
   * The size limit of a raft message that a peer posts. It must be larger than the largest entry.
   * It does not apply to the streams that this member requests, which accept any entry.
   */
  readonly messageBytesMax?: number;
  /** The most connections that the peer port accepts. The default is `PEER_CONNECTIONS_MAX`. */
  readonly connectionsMax?: number;
}

export interface HttpPeersDependencies {
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics?: PeerMetrics;
}

/** The peer port and the outgoing connections of one member. `PeerTransport` documents its methods. */
export class HttpPeers implements PeerTransport {
  /** The bound URLs, with the actual ports. */
  readonly listenUrls: readonly string[];
  readonly autopilot: AutopilotTransport = {
    serve: (handler) => this.#port.serveAlways(AUTOPILOT_PATH, autopilotRoute(handler)),
    ask: (...request) => this.#client.askAutopilot(...request),
    maybeTlsFailure: (urls) => this.#maybeTlsFailure(urls),
    isSought: () => this.#port.hasRecentStreamRequest,
  };

  readonly #port: PeerPort;
  readonly #dialer: Dialer;
  readonly #client: PeerClient;
  readonly #context: PortContext;
  /** Undefined until `connect`. */
  #connectedPeers: ConnectedPeers | undefined;

  private constructor(
    port: PeerPort,
    options: HttpPeersOptions,
    dependencies: HttpPeersDependencies,
  ) {
    const { clock, log, metrics = noPeerMetrics } = dependencies;
    const timeouts = timeoutsOf(options);
    this.#port = port;
    this.listenUrls = port.urls;

    const tls = options.tls?.client ?? loadClientTls({}, log);
    this.#dialer = new Dialer({
      clock,
      timeouts,
      tls,
      hasCertificate: options.tls?.server !== undefined,
      localAddress: options.localAddress,
    });
    this.#client = new PeerClient({ dialer: this.#dialer, clock, log, timeouts });
    this.#context = {
      advertiseUrls: options.advertiseUrls ?? port.urls,
      timeouts,
      messageBytesMax: options.messageBytesMax ?? PEER_REQUESTS_BYTES_MAX,
      clock,
      log,
      metrics,
      dialer: this.#dialer,
    };
  }

  /**
   * Binds the peer port. Until `connect`, the port responds that the member is not serving yet.
   *
   * @throws PeerError if a URL is invalid, or cannot be bound
   */
  static async open(
    options: HttpPeersOptions,
    dependencies: HttpPeersDependencies,
  ): Promise<HttpPeers> {
    // Parsing throws for an invalid URL, before any port is bound.
    for (const url of options.advertiseUrls ?? []) peerAddress(url);

    const port = await PeerPort.listen({
      listenUrls: options.listenUrls,
      tls: options.tls?.server,
      timeouts: timeoutsOf(options),
      connectionsMax: options.connectionsMax ?? PEER_CONNECTIONS_MAX,
      clock: dependencies.clock,
      log: dependencies.log,
      metrics: dependencies.metrics ?? noPeerMetrics,
    });
    return new HttpPeers(port, options, dependencies);
  }

  connect(local: LocalIdentity, receiver: PeerReceiver): Peers {
    invariant(this.#connectedPeers === undefined, "a peer port is connected once");
    const peers = new ConnectedPeers(this.#context, this.#client, local, receiver, () =>
      this.#closeSockets(),
    );
    this.#connectedPeers = peers;
    this.#port.serve((request) => peers.routes.handle(request));
    return peers;
  }

  fetchCluster(
    urls: readonly string[],
    _local?: LocalIdentity,
    checkMs?: number,
  ): Promise<RemoteCluster | undefined> {
    return this.#client.fetchCluster(urls, checkMs);
  }

  fetchVersions(urls: readonly string[]): Promise<PeerVersions | undefined> {
    return this.#client.fetchVersions(urls);
  }

  fetchHashKv(
    urls: readonly string[],
    revision: number,
    local: LocalIdentity,
    timeoutMs?: number,
  ): Promise<HashKVResponse | undefined> {
    return this.#client.fetchHashKv(urls, revision, local, timeoutMs);
  }

  promote(
    urls: readonly string[],
    memberId: bigint,
    _local?: LocalIdentity,
    token?: string,
  ): Promise<readonly Member[] | undefined> {
    return this.#client.promote(urls, memberId, token);
  }

  renewLease(urls: readonly string[], id: bigint): Promise<number | undefined> {
    return this.#client.renewLease(urls, id);
  }

  leaseTimeToLive(
    urls: readonly string[],
    request: LeaseTimeToLiveRequest,
  ): Promise<LeaseTimeToLiveResponse | undefined> {
    return this.#client.leaseTimeToLive(urls, request);
  }

  /** Returns the members of other clusters that keep requesting streams from this member. */
  rejectedPeers(): RejectedPeer[] {
    return this.#connectedPeers?.routes.rejectedPeers.recent() ?? [];
  }

  /**
   * Describes the open streams to and from a peer, for tests. An example is `append+message out,
   * append in`.
   */
  describe(id: bigint): string {
    return this.#connectedPeers?.describe(id) ?? "not connected";
  }

  async close(): Promise<void> {
    if (this.#connectedPeers === undefined) await this.#closeSockets();
    else await this.#connectedPeers.stop();
  }

  /** Returns the certificate failure of the first URL that has such a failure. */
  #maybeTlsFailure(urls: readonly string[]): string | undefined {
    for (const url of urls.filter(isPeerUrl)) {
      const failure = this.#dialer.maybeTlsFailure(url);
      if (failure !== undefined) return failure;
    }
    return undefined;
  }

  /** Closes the peer port, and all incoming and outgoing connections. */
  async #closeSockets(): Promise<void> {
    await Promise.all([this.#port.close(), this.#dialer.close()]);
  }
}

/** Returns the default timeouts for these options, with the overrides applied. */
function timeoutsOf({ electionMs, timeouts }: HttpPeersOptions): PeerTimeouts {
  return { ...peerTimeouts(electionMs, timeouts?.connectionMs), ...timeouts };
}
