/**
 * The way in from the other members: the transport calls this class with raft's messages, with
 * snapshots, with the state of its connections, and with the requests that members send each other.
 * `peer-links.ts` is the way out.
 *
 * A raft message passes these stages before raft gets it:
 *
 * 1. `RepeatedProposals` drops the copies of a proposal.
 * 2. `ApplyBacklog` delays large entries while memory is short.
 * 3. `#checkAndStep` drops what raft must not see, and informs the parts that observe the peers.
 * 4. `HeldProposals` delays proposals during a leadership transfer.
 */
import type { Clock } from "../../../base/platform/clock.ts";
import { RepeatedWarnings } from "../../../base/platform/repeated-warnings.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import type { Membership } from "../../../storage/membership/membership.ts";
import type { Log } from "../../../base/platform/log.ts";
import { type Message, MessageType } from "../../../base/proto/raft.ts";
import { RaftError } from "../../../raft/errors.ts";
import type { RawNode } from "../../../raft/raw-node.ts";
import type { Access } from "../access/access.ts";
import type { TokenSharing } from "../access/token-sharing.ts";
import type { ClusterRequests } from "../cluster/cluster-requests.ts";
import type { EarlyElection } from "../cluster/early-election.ts";
import type { LeaderReach } from "../cluster/leader-reach.ts";
import { HeldProposals } from "./held-proposals.ts";
import { RepeatedProposals } from "./repeated-proposals.ts";
import type { Steering } from "../cluster/steering.ts";
import type { Abstention } from "../start/abstention.ts";
import { MemberError } from "../errors.ts";
import { invalidProposalReason } from "../log/proposal-check.ts";
import type { Leadership } from "../cluster/leadership.ts";
import type { LeaseRequests } from "../leases/lease-requests.ts";
import type { FailureHandler, Lifecycle } from "../lifecycle.ts";
import type { MaintenanceRequests } from "../maintenance/maintenance-requests.ts";
import type { EtcdPeers } from "./etcd-peers.ts";
import type { PeerLinks } from "./peer-links.ts";
import type { OwnVersion } from "../cluster/own-version.ts";
import type { PeerReceiver, PeerVersions } from "../../../storage/membership/peer-transport.ts";
import type { SnapshotExchange } from "../snapshots/snapshot-exchange.ts";
import type { Handover } from "../stalls/handover.ts";
import type { ReadyScheduler } from "../log/ready-scheduler.ts";
import type { MemberOptions } from "../options.ts";
import { doctorCommand } from "../start/doctor-advice.ts";
import { ApplyBacklog, type ApplyBacklogDependencies } from "./apply-backlog.ts";
import type { Recorder } from "../incidents/recorder.ts";

export interface PeerMessagesDependencies extends ApplyBacklogDependencies {
  readonly options: Pick<MemberOptions, "workBytes" | "dataDir" | "walDir">;
  readonly dataDir: string;
  readonly node: RawNode;
  readonly log: Log;
  readonly clock: Clock;
  readonly membership: Membership;
  readonly ownVersion: OwnVersion;
  readonly lifecycle: Lifecycle;
  readonly leadership: Leadership;
  readonly abstention: Abstention;
  readonly peerLinks: PeerLinks;
  readonly etcdPeers: EtcdPeers;
  readonly handover: Handover;
  readonly earlyElection: EarlyElection;
  readonly leaderReach: LeaderReach;
  readonly steering: Steering;
  readonly snapshotExchange: SnapshotExchange;
  readonly access: Access;
  readonly tokenSharing: TokenSharing;
  readonly leaseRequests: LeaseRequests;
  readonly clusterRequests: ClusterRequests;
  readonly maintenanceRequests: MaintenanceRequests;
  readonly readyScheduler: ReadyScheduler;
  readonly failureHandler: FailureHandler;
  readonly recorder: Recorder | undefined;
}

export class PeerMessages implements PeerReceiver {
  readonly #dependencies: PeerMessagesDependencies;
  readonly #repeatedProposals = new RepeatedProposals(
    () => this.#dependencies.node.basicStatus().term,
  );
  /** Undefined without a memory limit. */
  readonly #backlog: ApplyBacklog | undefined;
  readonly #heldProposals: HeldProposals;
  readonly #warnings: RepeatedWarnings;

  constructor(dependencies: PeerMessagesDependencies) {
    this.#dependencies = dependencies;
    const { node, log, clock } = dependencies;
    const { workBytes } = dependencies.options;
    this.#warnings = new RepeatedWarnings(log, clock);
    this.#heldProposals = new HeldProposals(
      node,
      (message) => this.#callRaft(() => node.step(message)),
      workBytes,
    );
    if (workBytes !== undefined) {
      this.#backlog = new ApplyBacklog(dependencies, workBytes, (message) =>
        this.#checkAndStep(message),
      );
    }
  }

  /** Takes a raft message from a peer. This is the counterpart of etcd's `EtcdServer.Process`. */
  receive(arrived: Message): void {
    this.#dependencies.recorder?.onMessage(arrived);
    const message = this.#repeatedProposals.admit(arrived);
    if (message === undefined) return;
    const isHeldBack = this.#backlog?.holdsBack(message) === true;
    if (!isHeldBack) this.#checkAndStep(message);
  }

  /** Stores the database that comes with a snapshot, and then passes the message to raft. */
  async receiveSnapshot(message: Message, database: AsyncIterable<Uint8Array>): Promise<void> {
    const completeMessage = await this.#dependencies.snapshotExchange.receive(message, database);
    this.receive(completeMessage);
  }

  /** Call it after raft's tick, because raft ends a failed leadership transfer at a tick. */
  onTick(): void {
    this.#heldProposals.releaseIfOver();
  }

  // What the transport asks and reports about its connections. `PeerReceiver` describes each
  // method.

  isRemoved(id: bigint): boolean {
    return this.#dependencies.membership.isRemoved(id);
  }

  onUnreachable(id: bigint): void {
    this.#dependencies.peerLinks.catchUp.drop(id);
    this.#callRaft(() => this.#dependencies.node.reportUnreachable(id));
  }

  onConnected(id: bigint, etcdRelease: string | undefined): void {
    this.#dependencies.etcdPeers.onConnected(id, etcdRelease);
  }

  onGone(id: bigint): void {
    this.#callRaft(() => this.#dependencies.earlyElection.onPeerGone(id));
  }

  onSnapshotSent(id: bigint, delivered: boolean): void {
    this.#dependencies.snapshotExchange.onSent(id);
    this.#callRaft(() => this.#dependencies.node.reportSnapshot(id, delivered));
  }

  onSnapshotDamaged(): void {
    this.#dependencies.snapshotExchange.ownDatabase.begin();
  }

  onRemoved(): void {
    this.#dependencies.failureHandler.fail(
      new MemberError(
        "MEMBER_REMOVED",
        "the member has been permanently removed from the cluster, as reported by another member: " +
          `its data in ${this.#dependencies.dataDir} can no longer be used; add it again as a new member with an empty directory`,
      ),
    );
  }

  // The requests of other members. `PeerReceiver` describes each method.

  members(): ReturnType<PeerReceiver["members"]> {
    return this.#dependencies.membership.members();
  }

  versions(): PeerVersions {
    return this.#dependencies.ownVersion.report();
  }

  async hashKv(revision: number): ReturnType<PeerReceiver["hashKv"]> {
    const response = await this.#dependencies.maintenanceRequests.hashKv({ revision });
    if (this.#dependencies.ownVersion.behaviour.reportsHashRevisionToPeers) return response;
    return { ...response, hashRevision: 0 };
  }

  isDowngrading(): Promise<boolean> {
    return this.#dependencies.clusterRequests.isDowngrading();
  }

  async promote(id: bigint, token: string | undefined): ReturnType<PeerReceiver["promote"]> {
    const { access, clusterRequests } = this.#dependencies;
    await access.requireAdmin(token === undefined ? undefined : { token });
    const { members } = await clusterRequests.memberPromote(id);
    return members;
  }

  handleTokenRequest(question: string): string {
    return this.#dependencies.tokenSharing.respond(question);
  }

  renewLease(id: bigint): ReturnType<PeerReceiver["renewLease"]> {
    return this.#dependencies.leaseRequests.renewAsLeader(id, true);
  }

  leaseTimeToLive(
    request: Parameters<PeerReceiver["leaseTimeToLive"]>[0],
  ): ReturnType<PeerReceiver["leaseTimeToLive"]> {
    return this.#dependencies.leaseRequests.timeToLiveAsLeader(request);
  }

  /** Passes a message on towards raft, unless its sender or its content rules that out. */
  #checkAndStep(message: Message): void {
    const { membership, abstention } = this.#dependencies;
    if (membership.isRemoved(message.from)) {
      this.#warnings.warn("rejected Raft message from removed member", {
        "removed-member-id": memberIdText(message.from),
      });
      return;
    }
    if (!abstention.mayReceive(message)) return;

    this.#notifyObservers(message);

    const invalidReason = invalidProposalReason(message);
    if (invalidReason !== undefined) {
      this.#warnings.warn("dropped an invalid proposal from another member", {
        "remote-peer-id": memberIdText(message.from),
        error: invalidReason,
      });
      return;
    }

    if (this.#isVoteRequestOfLastVoter(message)) {
      // Nothing was committed without the last voter, so entries that only a removed leader has
      // must not cost it the election. The higher `logTerm` makes its log look up to date to raft.
      this.#heldProposals.receive({ ...message, logTerm: message.term });
    } else {
      this.#heldProposals.receive(message);
    }
  }

  /** Informs the parts of the member that keep track of what the peers send. */
  #notifyObservers(message: Message): void {
    const { membership, abstention, leadership, handover, steering, leaderReach, peerLinks } =
      this.#dependencies;
    const { type, from } = message;
    if (from === leadership.leader) {
      abstention.onLeaderMessage();
      leadership.onLeaderMessage();
    }

    if (type === MessageType.heartbeat) {
      leadership.onHeartbeat(from);
    } else if (type === MessageType.heartbeatResponse) {
      if (membership.member(from) === undefined) return;
      handover.onHeartbeatResponse(message);
      steering.onHeartbeatResponse(from);
      leaderReach.onHeartbeatResponse(from);
    } else if (type === MessageType.appendResponse) {
      if (!message.reject) peerLinks.repeatedAppends.onAccepted(from);
    } else if (type === MessageType.propose || type === MessageType.readIndex) {
      peerLinks.commitNotices.onRequest(from);
    }
  }

  /** Whether this member was removed, and the only remaining voter asks for its vote. */
  #isVoteRequestOfLastVoter({ type, from }: Message): boolean {
    if (type !== MessageType.preVote && type !== MessageType.vote) return false;
    const { membership } = this.#dependencies;
    if (!membership.isRemoved(membership.localId)) return false;
    return membership.members().every(({ id, isLearner }) => isLearner || id === from);
  }

  /** Runs a call into raft unless the member has stopped, and then schedules the Ready loop. */
  #callRaft(call: () => void): void {
    const { lifecycle, readyScheduler } = this.#dependencies;
    if (!lifecycle.isRunning) return;
    try {
      call();
    } catch (error) {
      this.#onRaftCallFailed(error);
      return;
    }
    readyScheduler.schedule();
  }

  /**
   * A message that raft rejects is dropped, so that a peer's invalid message does not stop this
   * member. The member stops only for a bug, or for proof that its own log has lost entries.
   */
  #onRaftCallFailed(error: unknown): void {
    const { log, failureHandler, abstention, options } = this.#dependencies;
    if (!(error instanceof RaftError)) {
      failureHandler.fail(error);
    } else if (error.code === "RAFT_LOG_LOST") {
      // A member that abstains cannot harm an election. So it can run again under a new leader,
      // which does not know what this member had acknowledged.
      if (abstention.isActive) {
        error.addAdvice(
          `Or change the leader, and start it again: \`${doctorCommand(options)}\` prints the commands.`,
        );
      }
      failureHandler.fail(error);
    } else if (error.code !== "RAFT_PROPOSAL_DROPPED") {
      log.warn("dropped a raft message", { error: error.message });
    }
  }
}
