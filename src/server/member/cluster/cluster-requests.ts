/**
 * Serves the requests that concern the cluster as a whole.
 *
 * Membership changes are handled in this file. Each is checked against this member's view of the
 * cluster (`reconfiguration.ts`), and then proposed to raft as a configuration change. Its response
 * lists the members after the change has been applied. Leadership transfers and downgrades are
 * passed on to `LeaderTransfers` and `Downgrades`.
 */
import { EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import { CATCH_UP_DELAY_MS_MAX } from "../../../base/limits.ts";
import {
  computeMemberId,
  encodeChangeContext,
  encodeMember,
  memberIdText,
  type Member as ClusterMember,
} from "../../../storage/membership/member.ts";
import { MembershipError } from "../../../storage/membership/membership.ts";
import { updatesLearnersDifferently } from "../../../base/versions/patches.ts";
import type {
  DowngradeRequest,
  DowngradeResponse,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import { ConfChangeType } from "../../../base/proto/raft.ts";
import { bigintOf } from "../../../base/proto/request-id.ts";
import { type CallContext, isAbandoned, type MembersResponse } from "../contract.ts";
import { canceled, RequestError } from "../errors.ts";
import type { Metrics } from "../metrics.ts";
import { requestTimeoutMs } from "../options.ts";
import type { EtcdPeers } from "../peers/etcd-peers.ts";
import type { LocalIdentity, PeerTransport } from "../../../storage/membership/peer-transport.ts";
import type { Proposals } from "../log/proposals.ts";
import {
  isLearnerReady,
  promotionFailureLabel,
  rejectionOfAddition,
  rejectionOfPromotion,
  rejectionOfRemoval,
  type ClusterView,
} from "./reconfiguration.ts";
import type { RequestIds } from "../log/request-ids.ts";
import { Downgrades, type DowngradesDependencies } from "./downgrades.ts";
import { LeaderTransfers, type LeaderTransfersDependencies } from "./leader-transfers.ts";

export interface ClusterRequestsDependencies
  extends LeaderTransfersDependencies, DowngradesDependencies {
  readonly localIdentity: LocalIdentity;
  readonly transport: PeerTransport | undefined;
  readonly metrics: Metrics;
  readonly etcdPeers: EtcdPeers;
  readonly proposals: Proposals;
  readonly requestIds: RequestIds;
}

export class ClusterRequests {
  /**
   * Set while autopilot promotes learners. A request to add a voter to a cluster of one voter then
   * adds a learner instead, because a second voter would stop all writes until it runs.
   */
  addsSecondAsLearner = false;

  readonly #dependencies: ClusterRequestsDependencies;
  readonly #transfers: LeaderTransfers;
  readonly #downgrades: Downgrades;

  constructor(dependencies: ClusterRequestsDependencies) {
    this.#dependencies = dependencies;
    this.#transfers = new LeaderTransfers(dependencies);
    this.#downgrades = new Downgrades(dependencies);
  }

  /** Returns the cluster version, such as `3.5.0`, or undefined until an entry has set it. */
  clusterVersion(): string | undefined {
    return this.#dependencies.membership.clusterVersion;
  }

  /** Whether this member is a learner, as of the applied log. */
  isLearner(): boolean {
    const { membership, localIdentity } = this.#dependencies;
    return membership.member(localIdentity.memberId)?.isLearner ?? false;
  }

  /** Lists the members. If `linearizable`, this member first catches up with the leader. */
  async memberList(linearizable: boolean): Promise<MembersResponse> {
    if (linearizable) await this.#dependencies.keyReads.linearizable();
    return this.#responseWith(this.#dependencies.membership.members());
  }

  /** Adds a member with a newly computed ID. This is the counterpart of etcd's `AddMember`. */
  async memberAdd(
    request: { readonly peerUrls: readonly string[]; readonly isLearner: boolean },
    context?: CallContext,
  ): Promise<MembersResponse & { member: ClusterMember }> {
    const { options, clock } = this.#dependencies;
    const { peerUrls } = request;
    const isSecondVoter = this.#voters().length === 1;
    const isLearner = request.isLearner || (this.addsSecondAsLearner && isSecondVoter);
    const id = computeMemberId(peerUrls, options.initialClusterToken, clock.wallNow() / 1000);
    const member: ClusterMember = {
      id,
      peerUrls: [...peerUrls],
      isLearner,
      name: "",
      clientUrls: [],
    };
    this.#runStrictCheck("add", id, (view) => rejectionOfAddition(view, member));

    const type = isLearner ? ConfChangeType.addLearnerNode : ConfChangeType.addNode;
    const data = encodeChangeContext({ member, isPromote: false });
    const response = await this.#proposeChange(type, id, data, context);
    return { ...response, member };
  }

  /** Removes a member. This is the counterpart of etcd's `RemoveMember`. */
  async memberRemove(id: bigint, context?: CallContext): Promise<MembersResponse> {
    this.#runStrictCheck("remove", id, (view) => rejectionOfRemoval(view, id));

    // No member could apply the removal of the only voter, so it is rejected even without
    // --strict-reconfig-check.
    const voters = this.#voters();
    if (voters.length === 1 && voters[0]!.id === id) {
      throw new RequestError(
        "SERVER_NOT_ENOUGH_STARTED",
        `member ${memberIdText(id)} is the only voter`,
      );
    }
    return this.#proposeChange(ConfChangeType.removeNode, id, EMPTY_BYTES, context);
  }

  /** Replaces the peer URLs of a member. This is the counterpart of etcd's `UpdateMember`. */
  async memberUpdate(
    id: bigint,
    peerUrls: readonly string[],
    context?: CallContext,
  ): Promise<MembersResponse> {
    const { membership, etcdPeers } = this.#dependencies;
    const isLearner = membership.member(id)?.isLearner === true;
    if (isLearner && etcdPeers.some(updatesLearnersDifferently)) {
      throw new RequestError(
        "SERVER_ETCD_DIFFERS",
        `Walnut and a member of etcd would disagree on whether ${memberIdText(id)} is still a learner: remove the learner, and add it with its new URLs`,
      );
    }
    const member: ClusterMember = {
      id,
      peerUrls: [...peerUrls],
      isLearner: false,
      name: "",
      clientUrls: [],
    };
    return this.#proposeChange(ConfChangeType.updateNode, id, encodeMember(member), context);
  }

  /**
   * Makes a learner a voter. This is the counterpart of etcd's `PromoteMember`.
   *
   * Only the leader knows a learner's progress. So a follower forwards the request to the leader,
   * and repeats that until a leader responds or the request times out.
   */
  async memberPromote(id: bigint, context?: CallContext): Promise<MembersResponse> {
    const { lifecycle, leadership, transport, membership, localIdentity, clock, options } =
      this.#dependencies;
    const deadline = clock.now() + requestTimeoutMs(options);
    for (;;) {
      lifecycle.assertRunning();
      if (isAbandoned(context)) throw canceled();
      if (leadership.isLeader || transport === undefined) return this.#promoteAsLeader(id, context);

      const leader = membership.member(leadership.leader);
      if (leader !== undefined) {
        const members = await transport.promote(leader.peerUrls, id, localIdentity, context?.token);
        if (members !== undefined) return this.#responseWith([...members]);
      }

      if (clock.now() >= deadline) throw promotionTimeoutError(leader);
      await new Promise<void>(
        (resolve) => void clock.after(options.heartbeatMs, resolve, "process"),
      );
    }
  }

  /** Transfers this member's leadership at a client's request. See `LeaderTransfers.moveLeader`. */
  moveLeader(target: bigint): Promise<void> {
    return this.#transfers.moveLeader(target);
  }

  /** Transfers this member's leadership before it stops. See `LeaderTransfers.resign`. */
  resign(): Promise<void> {
    return this.#transfers.resign();
  }

  /** Validates, enables or cancels a downgrade. See `Downgrades.serve`. */
  downgrade(request: DowngradeRequest, context?: CallContext): Promise<DowngradeResponse> {
    return this.#downgrades.serve(request, context);
  }

  /** Whether a downgrade is in progress, according to a linearizable read. */
  isDowngrading(): Promise<boolean> {
    return this.#downgrades.isInProgress();
  }

  /** Ends a downgrade. See `Downgrades.end`. */
  endDowngrade(returnTo?: string): Promise<void> {
    return this.#downgrades.end(returnTo);
  }

  /** Promotes a learner, and counts the outcome in etcd's metrics. */
  async #promoteAsLeader(id: bigint, context: CallContext | undefined): Promise<MembersResponse> {
    const { lifecycle, metrics } = this.#dependencies;
    try {
      lifecycle.assertRunning();
      this.#assertCaughtUp(id);
      this.#runStrictCheck("promote", id, rejectionOfPromotion);

      const member: ClusterMember = {
        id,
        peerUrls: [],
        isLearner: false,
        name: "",
        clientUrls: [],
      };
      const data = encodeChangeContext({ member, isPromote: true });
      const response = await this.#proposeChange(ConfChangeType.addNode, id, data, context);
      metrics.count("etcd_server_learner_promote_successes");
      return response;
    } catch (error) {
      metrics.count("etcd_server_learner_promote_failures", 1, {
        Reason: promotionFailureLabel(error),
      });
      throw error;
    }
  }

  /** Throws unless this member is the leader, and the learner `id` has caught up with it. */
  #assertCaughtUp(id: bigint): void {
    const { node, localIdentity, peerLinks } = this.#dependencies;
    // Raft reports progress only on a leader.
    const { progress } = node.status();
    const leader = progress.get(localIdentity.memberId);
    if (leader === undefined) {
      throw new RequestError("SERVER_NOT_LEADER", "this member is not the leader");
    }

    const learner = progress.get(id);
    if (learner === undefined) {
      throw new MembershipError(
        "MEMBER_NOT_FOUND",
        `member ${memberIdText(id)} is not in the cluster`,
      );
    }
    if (!isLearnerReady(learner.match, leader.match)) {
      throw new RequestError(
        "SERVER_LEARNER_NOT_READY",
        `member ${memberIdText(id)} has entries up to ${learner.match}, the leader up to ${leader.match}`,
      );
    }

    // A voter counts for the quorum at once, so all messages that the throttle holds for the
    // learner would have to be sent in one burst.
    if (peerLinks.catchUp.isHolding(id)) {
      const detail = `member ${memberIdText(id)} is still being sent its missing entries, which takes up to ${CATCH_UP_DELAY_MS_MAX / 1000} seconds`;
      throw new RequestError("SERVER_LEARNER_NOT_READY", detail);
    }
  }

  /** Logs and throws the error that `check` returns, unless `--strict-reconfig-check` is off. */
  #runStrictCheck(
    action: "add" | "remove" | "promote",
    id: bigint,
    check: (view: ClusterView) => RequestError | undefined,
  ): void {
    const { lifecycle, options, log, localIdentity, peerLinks } = this.#dependencies;
    lifecycle.assertRunning();
    if (!options.strictReconfigCheck) return;

    const rejection = check(peerLinks.view());
    if (rejection === undefined) return;
    log.warn(`rejecting member ${action} request`, {
      "local-member-id": memberIdText(localIdentity.memberId),
      "requested-member-id": memberIdText(id),
      error: rejection.message,
    });
    throw rejection;
  }

  /** Proposes a configuration change and waits until it is applied, like etcd's `configure`. */
  async #proposeChange(
    type: ConfChangeType,
    nodeId: bigint,
    data: Uint8Array,
    context: CallContext | undefined,
  ): Promise<MembersResponse> {
    const { lifecycle, proposals, requestIds } = this.#dependencies;
    lifecycle.assertRunning();
    // If a follower forwarded a change for ID 0, the leader would drop it without a response.
    if (nodeId === 0n) {
      throw new MembershipError("MEMBER_NOT_FOUND", "member 0 is not in the cluster");
    }
    const change = { id: bigintOf(requestIds.next()), type, nodeId, context: data };
    const { response } = await proposals.changeConfiguration(change, context);
    return this.#responseWith(response as ClusterMember[]);
  }

  #voters(): ClusterMember[] {
    return this.#dependencies.membership.members().filter(({ isLearner }) => !isLearner);
  }

  #responseWith(members: ClusterMember[]): MembersResponse {
    return { header: { ...this.#dependencies.loggedRequests.header(), revision: 0 }, members };
  }
}

/** Returns the error for a forwarded promotion that no leader has responded to in time. */
function promotionTimeoutError(leader: ClusterMember | undefined): RequestError {
  if (leader === undefined) {
    return new RequestError("SERVER_NO_LEADER", "there is no leader to promote the learner");
  }
  return new RequestError(
    "SERVER_TIMEOUT",
    `the leader ${memberIdText(leader.id)} does not respond`,
  );
}
