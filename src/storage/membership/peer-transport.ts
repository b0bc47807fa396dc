/**
 * The interfaces through which a member talks to the other members. `server/peer/` implements them
 * with etcd's peer protocol. `sim/` implements them with a network that loses, delays and repeats
 * messages.
 *
 * - `PeerTransport` is the peer port, and makes single requests to other members by their URLs.
 * - `Peers` sends raft messages and snapshots to other members by their IDs, like etcd's
 *   `rafthttp.Transporter`. `PeerTransport.connect` returns it.
 * - `PeerReceiver` is implemented by the member. The transport calls it with all that arrives.
 * - `AutopilotTransport` carries the requests of autopilot, Walnut's automatic management of a
 *   cluster, from one member to another.
 *
 * Invariant: sending never blocks the caller, and any message may be lost. Raft sends it again.
 */
import { mebibytes } from "../../base/units.ts";
import type { Member } from "./member.ts";
import type {
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
} from "../../base/proto/generated/etcdserverpb/lease.ts";
import type { HashKVResponse } from "../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { Message } from "../../base/proto/raft.ts";

/**
 * Why connections to a peer fail. `refused` means that nothing listens at its port, and `dns` that
 * its name has no address.
 */
export type DialFailure = "refused" | "dns";

/** How the local member identifies itself to the other members. */
export interface LocalIdentity {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  /**
   * The name of the member's history. After `--force-new-cluster`, two histories can have the same
   * cluster ID, and this name tells them apart (`historyNamesDiffer`). Autopilot sets it, and may
   * do so after `connect`.
   */
  historyName?: string | undefined;
}

/** A cluster, as one of its members reports it. */
export interface RemoteCluster {
  readonly clusterId: bigint;
  readonly members: readonly Member[];
}

/** The versions that a member reports. */
export interface PeerVersions {
  readonly server: string;
  /** The cluster version, or `not_decided` until it is set. */
  readonly cluster: string;
  /** The storage version of `db`, or `unknown`. Members report it since 3.6. */
  readonly storage?: string;
}

/** The bytes of a database that is being sent. */
export interface DatabaseStream {
  readonly totalBytes: number;
  /** The stream pins pages of `db`. Reading it to the end, or returning early, releases them. */
  readonly chunks: AsyncIterable<Uint8Array>;
  /**
   * Returns how many writes the database has had so far. While that count rises, a reader may pause
   * between chunks, so that it does not slow the writes down. The `Snapshot` call does that.
   */
  readonly writes?: () => number;
}

/** The most bytes that may be attached to a request of autopilot. */
export const ATTACHMENT_BYTES_MAX = mebibytes(1);

/**
 * Handles a request from another member's autopilot, and returns the response.
 *
 * @param readAttachment set if bytes are attached to the request. They are received only if the
 *   handler calls this function.
 */
export type AutopilotRequestHandler = (
  question: string,
  readAttachment?: () => Promise<Uint8Array>,
) => Promise<string>;

/**
 * Carries requests between members that run autopilot, even before they have a member ID. The
 * transport does not interpret the texts of the requests and responses.
 */
export interface AutopilotTransport {
  /** Starts to handle requests. Until then, the peer port responds that it has no autopilot. */
  serve(handler: AutopilotRequestHandler): void;

  /**
   * Sends a request to the member at these URLs.
   *
   * @returns the response, or `absent` if the member has no autopilot, as with etcd. It is
   *   undefined if none of the URLs responds in time.
   */
  ask(
    urls: readonly string[],
    question: string,
    timeoutMs: number,
    attachment?: Uint8Array,
  ): Promise<{ readonly text: string } | "absent" | undefined>;

  /** Returns why connections to these URLs fail, if the cause is a certificate. */
  maybeTlsFailure?(urls: readonly string[]): string | undefined;

  /**
   * Whether a peer, which may be an etcd, is trying to reach the local member, which has not
   * started yet.
   */
  isSought?(): boolean;
}

/**
 * The peer port, and single requests to other members.
 *
 * Each request takes a list of peer URLs, which are tried in order. It resolves with undefined if
 * none of them responds. The parameter `local` identifies the member that asks.
 */
export interface PeerTransport {
  /** Starts to serve the peer port, and to connect to the members that `Peers.add` adds. */
  connect(local: LocalIdentity, receiver: PeerReceiver): Peers;

  /**
   * Fetches the cluster from the first URL that responds.
   *
   * @param checkMs set for a quick check that expects many URLs not to respond. All URLs are then
   *   asked at once, with this timeout, and the first in the list that responds counts.
   */
  fetchCluster(
    urls: readonly string[],
    local?: LocalIdentity,
    checkMs?: number,
  ): Promise<RemoteCluster | undefined>;

  fetchVersions(urls: readonly string[], local?: LocalIdentity): Promise<PeerVersions | undefined>;

  /**
   * Fetches the hash of a member's keys up to a revision.
   *
   * @throws RequestError, MvccError if the other member returns such an error
   */
  fetchHashKv(
    urls: readonly string[],
    revision: number,
    local: LocalIdentity,
    timeoutMs?: number,
  ): Promise<HashKVResponse | undefined>;

  /**
   * Asks the leader to promote a learner, and returns the members after the promotion. If the
   * leader returns an error, the promise rejects with it.
   *
   * @param token the auth token of the user who has requested the promotion
   */
  promote(
    urls: readonly string[],
    memberId: bigint,
    local: LocalIdentity,
    token?: string,
  ): Promise<readonly Member[] | undefined>;

  /**
   * Asks the leader to renew a lease, and returns its TTL in seconds. If the leader returns an
   * error, the promise rejects with it.
   */
  renewLease(
    urls: readonly string[],
    id: bigint,
    local: LocalIdentity,
  ): Promise<number | undefined>;

  /** Asks the leader for the state of a lease. It fails in the same way as `renewLease`. */
  leaseTimeToLive(
    urls: readonly string[],
    request: LeaseTimeToLiveRequest,
    local: LocalIdentity,
  ): Promise<LeaseTimeToLiveResponse | undefined>;

  /** Closes the peer port of a member whose start has ended before `connect`. */
  close(): Promise<void>;
}

/** The connections to the other members of the cluster. */
export interface Peers {
  /** Sends raft messages other than snapshots. A message to an unknown member is dropped. */
  send(messages: readonly Message[]): void;

  /** Sends a snapshot with its database. `onSnapshotSent` reports the result, exactly once. */
  sendSnapshot(message: Message, database: DatabaseStream): void;

  /** Adds a member of the cluster, or changes its URLs. */
  add(id: bigint, urls: readonly string[]): void;

  remove(id: bigint): void;

  /**
   * Returns the time (`Clock.now`) since which messages from a peer have been arriving, or
   * undefined while the peer is not connected.
   */
  activeSince(id: bigint): number | undefined;

  /**
   * Returns why the last connection to a peer has failed. Returns undefined while the peer is
   * connected, or if the failure says nothing about the peer.
   */
  failureOf?(id: bigint): DialFailure | undefined;

  /**
   * Exchanges digests of auth tokens with a peer. That keeps a simple token that is in use on one
   * member valid on all members, which etcd does not do (`server/member/access/token-sharing.ts`).
   *
   * @returns the response, or `absent` if the peer does not know this kind of request. It is
   *   undefined if the peer does not respond.
   */
  askTokens?(
    id: bigint,
    question: string,
  ): Promise<{ readonly text: string } | "absent" | undefined>;

  /** Closes all connections. Once the promise resolves, nothing is received and no callback runs. */
  stop(): Promise<void>;
}

/** Handles the messages and requests of other members, and the events of the connections. */
export interface PeerReceiver {
  // ---- Raft's messages ----

  receive(message: Message): void;

  /**
   * Receives a snapshot with its database. The promise resolves when both are saved, and rejects if
   * they are not. The stream must be read to its end.
   */
  receiveSnapshot(message: Message, database: AsyncIterable<Uint8Array>): Promise<void>;

  /** Whether the member with this ID was permanently removed from the cluster. */
  isRemoved(id: bigint): boolean;

  // ---- Events of the connections ----

  /**
   * Called when a peer opens a stream.
   *
   * @param etcdRelease the release of etcd that the peer runs, or undefined if it runs Walnut
   */
  onConnected?(id: bigint, etcdRelease: string | undefined): void;

  /** Called when messages to a peer cannot be delivered. */
  onUnreachable(id: bigint): void;

  /**
   * Called once when all streams with a peer have ended, and a new connection is refused. Most
   * likely the peer's process has ended.
   */
  onGone?(id: bigint): void;

  /** Reports the result of `Peers.sendSnapshot`. */
  onSnapshotSent(id: bigint, delivered: boolean): void;

  /** Called in addition to `onSnapshotSent` if the peer has rejected the database as damaged. */
  onSnapshotDamaged?(): void;

  /** Called when a peer reports that the local member was removed from the cluster. */
  onRemoved(): void;

  // ---- Requests of other members ----

  /** Responds to `PeerTransport.fetchCluster`. */
  members(): readonly Member[];

  /** Responds to `PeerTransport.fetchVersions`. */
  versions(): PeerVersions;

  /** Responds to `PeerTransport.fetchHashKv`. */
  hashKv(revision: number): Promise<HashKVResponse>;

  /** Whether a downgrade is in progress. A quorum confirms that the result is current. */
  isDowngrading(): Promise<boolean>;

  /**
   * Promotes a learner. The request is meant for the leader.
   *
   * @param token the auth token of the user whose request the peer has forwarded
   */
  promote(id: bigint, token?: string): Promise<readonly Member[]>;

  /**
   * Responds to `Peers.askTokens`.
   *
   * @throws CodedError if the request is malformed
   */
  handleTokenRequest?(question: string): string;

  /** Renews a lease, and returns its TTL in seconds. The request is meant for the leader. */
  renewLease(id: bigint): Promise<number>;

  /**
   * Returns the state of a lease, with a `TTL` of -1 if the lease does not exist. The request is
   * meant for the leader.
   */
  leaseTimeToLive(request: LeaseTimeToLiveRequest): Promise<LeaseTimeToLiveResponse>;
}
