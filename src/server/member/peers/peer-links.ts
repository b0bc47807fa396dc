/**
 * The way out to the other members: keeps the transport's list of peers up to date, and sends
 * raft's messages. `peer-messages.ts` is the way in.
 *
 * A message passes these stages before it reaches the transport. Each stage may shorten, delay or
 * drop a message, which is safe because raft expects as much of any network.
 *
 * 1. `RepeatedAppends` removes the entries from a large append that has been sent before.
 * 2. `isSuperseded` and `CommitNotices` drop or delay messages that tell the peer little.
 * 3. `CatchUpThrottle` spreads a learner's missing entries over time.
 * 4. `AppendLoader` reads the data of entries that are no longer in memory.
 * 5. `Abstention` drops the vote requests of a member whose log had a damaged end.
 */
import type { Member as ClusterMember } from "../../../storage/membership/member.ts";
import type { Membership } from "../../../storage/membership/membership.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import { type ConfChange, type Message, MessageType } from "../../../base/proto/raft.ts";
import type { FailureHandler } from "../lifecycle.ts";
import { AppendLoader, type UnreadableEntriesListener } from "./append-loader.ts";
import { CatchUpThrottle } from "./catch-up-throttle.ts";
import { CommitNotices, isSuperseded } from "./commit-notices.ts";
import type { DiskStall } from "../stalls/disk-stall.ts";
import { withDiskWait } from "../stalls/handover.ts";
import { RepeatedAppends } from "./repeated-appends.ts";
import type { Abstention } from "../start/abstention.ts";
import type {
  LocalIdentity,
  PeerTransport,
  PeerReceiver,
  Peers,
} from "../../../storage/membership/peer-transport.ts";
import type { CurrentTables } from "../tables/current-tables.ts";
import type { ClusterView } from "../cluster/reconfiguration.ts";

/** Stands in for the peers until `connect`, and for good in a member without a transport. */
const NO_PEERS: Peers = {
  send: () => undefined,
  sendSnapshot: () => undefined,
  add: () => undefined,
  remove: () => undefined,
  activeSince: () => undefined,
  stop: () => Promise.resolve(),
};

export interface PeerLinksDependencies {
  readonly localIdentity: LocalIdentity;
  readonly transport: PeerTransport | undefined;
  readonly clock: Clock;
  readonly membership: Membership;
  readonly abstention: Abstention;
  readonly currentTables: Pick<CurrentTables, "appliedIndex">;
  /**
   * Index of the entry that must be applied before this member contacts its peers. Until then, the
   * membership is that from before `--force-new-cluster`, and its members could report this member
   * as removed.
   */
  readonly othersRemovedIndex: number;
  readonly diskStall: Pick<DiskStall, "recentWaitMs">;
  readonly onUnreadableEntries: UnreadableEntriesListener;
  readonly failureHandler: FailureHandler;
}

export class PeerLinks {
  /** Stage 1, which sends the entries of a large append only once. */
  readonly repeatedAppends = new RepeatedAppends();
  /** Stage 2, which saves appends without entries, and their acknowledgements. */
  readonly commitNotices: CommitNotices;
  /** Stage 3, which keeps the catch-up of a learner from delaying other members. */
  readonly catchUp: CatchUpThrottle;
  /** Stage 4. It comes after the throttle, so that held appends take no memory for their data. */
  readonly loader: AppendLoader;

  readonly #dependencies: PeerLinksDependencies;
  #peers = NO_PEERS;
  /** URLs that are used instead of a member's stored peer URLs, by member ID. */
  #redirects: ReadonlyMap<bigint, readonly string[]> = new Map();

  constructor(dependencies: PeerLinksDependencies) {
    this.#dependencies = dependencies;
    const { clock, membership, onUnreadableEntries, failureHandler } = dependencies;
    this.commitNotices = new CommitNotices(clock, (messages) => this.catchUp.send(messages));
    this.catchUp = new CatchUpThrottle({
      clock,
      isLearner: (id) => membership.member(id)?.isLearner ?? false,
      send: (messages) => this.loader.send(messages),
    });
    this.loader = new AppendLoader({
      clock,
      send: (messages) => this.#sendToTransport(messages),
      onUnreadableEntries,
      failureHandler,
    });
  }

  /** The transport's connections, for whatever does not pass the stages, such as snapshots. */
  get peers(): Peers {
    return this.#peers;
  }

  /**
   * Starts to send and to receive.
   *
   * @param joined the members of a cluster that this member joins, which are not in its log yet
   */
  connect(receiver: PeerReceiver, joined: readonly ClusterMember[]): void {
    const { transport, localIdentity } = this.#dependencies;
    if (transport !== undefined) this.#peers = transport.connect(localIdentity, receiver);
    for (const member of joined) this.#addPeer(member);
    this.sync();
  }

  /** Sends a batch of raft's messages through the stages. */
  send(batch: readonly Message[]): void {
    const messages: Message[] = [];
    for (let position = 0; position < batch.length; position++) {
      const message = this.repeatedAppends.shorten(batch[position]!);
      if (isSuperseded(batch, position)) continue;
      if (this.commitNotices.maySend(message)) messages.push(message);
    }
    if (messages.length === 0) return;

    const diskWaitMs = this.#dependencies.diskStall.recentWaitMs;
    this.catchUp.send(diskWaitMs === 0 ? messages : reportingDiskWait(messages, diskWaitMs));
  }

  /**
   * Returns the time since which a member is connected, on the monotonic clock, or undefined if it
   * is not connected.
   */
  activeSince(id: bigint): number | undefined {
    return this.#peers.activeSince(id);
  }

  /** Returns the peer URLs in use for a member, or an empty list while it is not connected. */
  connectedUrls({ id, peerUrls }: ClusterMember): readonly string[] {
    if (this.activeSince(id) === undefined) return [];
    return this.#redirects.get(id) ?? peerUrls;
  }

  /** Returns the members and their connections, for the checks of a membership change. */
  view(): ClusterView {
    const { localIdentity, membership, clock } = this.#dependencies;
    return {
      localId: localIdentity.memberId,
      members: membership.members(),
      now: clock.now(),
      activeSince: (id) => this.activeSince(id),
    };
  }

  /**
   * Brings the transport's peers in line with the whole membership. This is needed at the start,
   * and after a snapshot has replaced the membership.
   */
  sync(): void {
    const { members, removed } = this.#dependencies.membership.state();
    for (const id of removed) this.#peers.remove(id);
    for (const member of members) this.#addPeer(member);
  }

  /** Replaces the URLs that are used instead of stored peer URLs. See `Steering.redirect`. */
  redirect(urls: ReadonlyMap<bigint, readonly string[]>): void {
    const previousUrls = this.#redirects;
    this.#redirects = urls;
    for (const member of this.#dependencies.membership.members()) {
      const hasChanged = previousUrls.get(member.id)?.join() !== urls.get(member.id)?.join();
      if (hasChanged) this.#addPeer(member);
    }
  }

  /** Adds, updates or removes the peer that a change concerns. Call it when the change is applied. */
  onMembershipChanged({ nodeId }: ConfChange): void {
    const member = this.#dependencies.membership.member(nodeId);
    if (member === undefined) {
      this.catchUp.drop(nodeId);
      this.commitNotices.forget(nodeId);
      this.#peers.remove(nodeId);
      return;
    }
    this.#addPeer(member);
    if (!member.isLearner) this.catchUp.release(member.id);
  }

  async stop(): Promise<void> {
    this.commitNotices.stop();
    await this.#peers.stop();
    const wasNeverConnected = this.#peers === NO_PEERS;
    if (wasNeverConnected) await this.#dependencies.transport?.close();
  }

  #sendToTransport(messages: readonly Message[]): void {
    const { abstention } = this.#dependencies;
    if (abstention.isActive) {
      this.#peers.send(messages.filter((message) => abstention.maySend(message)));
    } else {
      this.#peers.send(messages);
    }
  }

  /** Adds a member to the transport, or updates its URLs there. */
  #addPeer({ id, peerUrls }: ClusterMember): void {
    const { localIdentity, currentTables, othersRemovedIndex } = this.#dependencies;
    if (id === localIdentity.memberId) return;
    if (currentTables.appliedIndex >= othersRemovedIndex) {
      this.#peers.add(id, this.#redirects.get(id) ?? peerUrls);
    }
  }
}

/** Returns the messages, with the wait of this member's disk added to each heartbeat response. */
function reportingDiskWait(messages: readonly Message[], waitMs: number): Message[] {
  return messages.map((message) =>
    message.type === MessageType.heartbeatResponse ? withDiskWait(message, waitMs) : message,
  );
}
