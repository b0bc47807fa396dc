/**
 * Simulates a network partition between the members of a test cluster.
 *
 * The members are divided into groups. Messages between groups are dropped, and requests get no
 * response, but the connections stay open, as when a network loses all packets. Clients still reach
 * every member.
 */
import type { Peers, PeerTransport } from "../../storage/membership/peer-transport.ts";

export class Partitions {
  /** The number of each member's group. The members without an entry form one more group. */
  #groupByPeerUrl = new Map<string, number>();

  /** Replaces the groups, each of which is a list of peer URLs. An empty list ends the partition. */
  setGroups(groups: readonly (readonly string[])[]): void {
    this.#groupByPeerUrl = new Map(
      groups.flatMap((urls, group) => urls.map((url) => [url, group] as const)),
    );
  }

  /** Whether the members with these peer URLs reach each other. */
  areConnected(firstUrl: string, secondUrl: string): boolean {
    return this.#groupByPeerUrl.get(firstUrl) === this.#groupByPeerUrl.get(secondUrl);
  }

  /** Wraps the transport of the member at `ownUrl`, so that it sends nothing to other groups. */
  wrapTransport(ownUrl: string, transport: PeerTransport): PeerTransport {
    const isReachable = (url: string): boolean => this.areConnected(ownUrl, url);
    return {
      connect: (local, receiver) => limitPeers(transport.connect(local, receiver), isReachable),
      fetchCluster: limitRequest(transport.fetchCluster.bind(transport), isReachable),
      fetchVersions: limitRequest(transport.fetchVersions.bind(transport), isReachable),
      fetchHashKv: limitRequest(transport.fetchHashKv.bind(transport), isReachable),
      promote: limitRequest(transport.promote.bind(transport), isReachable),
      renewLease: limitRequest(transport.renewLease.bind(transport), isReachable),
      leaseTimeToLive: limitRequest(transport.leaseTimeToLive.bind(transport), isReachable),
      close: () => transport.close(),
    };
  }
}

/**
 * Limits a request of the transport to the URLs that are reachable. If there is none, the request
 * resolves with undefined, as if no peer had responded.
 */
function limitRequest<Rest extends unknown[], Result>(
  request: (urls: readonly string[], ...rest: Rest) => Promise<Result>,
  isReachable: (url: string) => boolean,
): (urls: readonly string[], ...rest: Rest) => Promise<Result | undefined> {
  return (urls, ...rest) => {
    const reachableUrls = urls.filter(isReachable);
    if (reachableUrls.length === 0) return Promise.resolve(undefined);
    return request(reachableUrls, ...rest);
  };
}

/** Wraps a member's connections, so that it drops its raft messages to unreachable members. */
function limitPeers(peers: Peers, isReachable: (url: string) => boolean): Peers {
  const urlsByMemberId = new Map<bigint, readonly string[]>();
  const isMemberReachable = (id: bigint): boolean =>
    (urlsByMemberId.get(id) ?? []).every(isReachable);
  return {
    send: (messages) => peers.send(messages.filter(({ to }) => isMemberReachable(to))),
    // A snapshot is sent only to a member that has just responded, so it counts as having been on
    // its way before the partition began.
    sendSnapshot: (message, database) => peers.sendSnapshot(message, database),
    add: (id, urls) => {
      urlsByMemberId.set(id, urls);
      peers.add(id, urls);
    },
    remove: (id) => peers.remove(id),
    activeSince: (id) => (isMemberReachable(id) ? peers.activeSince(id) : undefined),
    askTokens: async (id, question) =>
      isMemberReachable(id) ? peers.askTokens?.(id, question) : undefined,
    stop: () => peers.stop(),
  };
}
