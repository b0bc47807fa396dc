/**
 * Tracks what the other members report about their space in each round, which is autopilot's
 * periodic survey (`../rounds.ts`). All members hold the same data, and a compaction affects them
 * all, so their quotas, disks and watchers count when this member decides to compact.
 */
import type { Member } from "../../server/member/member.ts";
import type { SpaceReport } from "../report.ts";
import type { Run } from "../run.ts";
import { runningOf, type SurveyResponse, type MemberAddress } from "../survey.ts";
import { majorityLimitOf } from "./levels.ts";

/** Another member of the cluster. */
export interface SpacePeer extends MemberAddress {
  readonly id: bigint;
  /** The time since its last response; 0 if it has responded in this round. */
  readonly silentMs: number;
  readonly hasLeader: boolean;
  /**
   * The report in the member's last response; undefined if it has never responded, or lacks the
   * part `space`.
   */
  readonly space: SpaceReport | undefined;
}

/**
 * A member that has left this many questions in a row unanswered is no longer asked for its
 * watchers. It is more than 1, because a compaction must not cancel a member's watchers just
 * because one response was lost.
 */
const MISSES_MAX = 3;

export class SpacePeers {
  readonly #run: Run;
  readonly #member: Member;
  #peers: readonly SpacePeer[] = [];
  #lastRoundAt: number;
  /** For each peer, the number of questions in a row that it has left unanswered. */
  #missesById = new Map<bigint, number>();
  /**
   * The smallest quota of the other members; Infinity if none is known. A member that has been away
   * for long does not count.
   */
  quotaBytesMin = Infinity;

  constructor(run: Run, member: Member) {
    this.#run = run;
    this.#member = member;
    this.#lastRoundAt = run.context.platform.clock.now();
  }

  /**
   * Whether this member should compact before the others do. Normally the leader goes first. If the
   * leader runs without autopilot's part `space`, the member with the lowest ID goes first, among
   * those that have the part and know a leader.
   */
  get isSelfFirst(): boolean {
    const { leadership, memberId } = this.#member;
    const ablePeers = this.#peers.filter(
      ({ space, hasLeader }) => space !== undefined && hasLeader,
    );
    return (
      leadership.isLeader || !ablePeers.some(({ id }) => id === leadership.leader || id < memberId)
    );
  }

  /**
   * Returns the limit that the disks set for this member's compactions. That is the limit of its
   * own disk, unless a majority of the voters has more space.
   */
  diskLimitBytes(ownBytes: number): number {
    const { steering, memberId } = this.#member;
    const limitOf = (id: bigint): number =>
      id === memberId
        ? ownBytes
        : (this.#peers.find((peer) => peer.id === id)?.space?.diskLimitBytes ?? Infinity);
    const voters = steering.members().filter(({ isLearner }) => !isLearner);
    return Math.max(ownBytes, majorityLimitOf(voters.map(({ id }) => limitOf(id))));
  }

  /** Updates the peers from the responses of a round, and returns them. */
  onRound(responses: readonly SurveyResponse[]): readonly SpacePeer[] {
    const { steering, memberId } = this.#member;
    const { platform, timing } = this.#run.context;
    const now = platform.clock.now();
    // A long pause between two rounds is not a peer's silence, because nobody has asked it.
    const passedMs = Math.min(
      Math.max(1, now - this.#lastRoundAt),
      timing.calmRoundMs + timing.responseMs,
    );
    this.#lastRoundAt = now;
    const others = steering.members().filter(({ id }) => id !== memberId);
    this.#peers = others.map(({ id, name, peerUrls }) =>
      this.#updatedPeer({ id, name, peerUrls }, responses, passedMs),
    );
    const missesOf = ({ id, silentMs }: SpacePeer): number =>
      silentMs === 0 ? 0 : (this.#missesById.get(id) ?? 0) + 1;
    this.#missesById = new Map(this.#peers.map((peer) => [peer.id, missesOf(peer)]));
    const recentPeers = this.#peers.filter(({ silentMs }) => silentMs < timing.catchUpMs);
    this.quotaBytesMin = Math.min(...recentPeers.map(({ space }) => space?.quotaBytes ?? Infinity));
    return this.#peers;
  }

  /** Returns the state of a peer after a round that has taken `passedMs`. */
  #updatedPeer(
    address: Pick<SpacePeer, "id" | "name" | "peerUrls">,
    responses: readonly SurveyResponse[],
    passedMs: number,
  ): SpacePeer {
    const { id, peerUrls } = address;
    const running = responses
      .map(runningOf)
      .find((each) => each?.memberId === id && each.clusterId === this.#member.clusterId);
    if (running !== undefined) {
      return { ...address, silentMs: 0, hasLeader: running.leader !== 0n, space: running.space };
    }

    const hasNoAutopilot = responses.some(
      (response) =>
        response.report === undefined &&
        response.cluster !== undefined &&
        response.peerUrls.some((url) => peerUrls.includes(url)),
    );
    if (hasNoAutopilot) return { ...address, silentMs: 0, hasLeader: false, space: undefined };

    // The peer is silent, so its last report stays.
    const before = this.#peers.find((peer) => peer.id === id);
    const silentMs = (before?.silentMs ?? 0) + passedMs;
    return { ...address, silentMs, hasLeader: false, space: before?.space };
  }

  /**
   * Asks the peers for the oldest revision that their watchers still need. For a peer that does not
   * respond, its last report counts. A peer that stays silent is not asked, since that would only
   * cost time.
   *
   * @returns the revisions. `isComplete` is false if a peer should be asked again.
   */
  async askForWatchers(): Promise<{ readonly revisions: number[]; readonly isComplete: boolean }> {
    const { memberId, clusterId } = this.#member;
    const isAsked = ({ id, space, silentMs }: SpacePeer): boolean =>
      (space !== undefined || silentMs > 0) && (this.#missesById.get(id) ?? 0) < MISSES_MAX;
    const asked = this.#peers.filter(isAsked);
    const responses = await this.#run.ask(asked, () => ({ id: memberId }));
    const revisions = responses.flatMap((response, position) => {
      const { id, space } = asked[position]!;
      const running = runningOf(response);
      const hasResponded = running?.clusterId === clusterId;
      this.#missesById.set(id, hasResponded ? 0 : (this.#missesById.get(id) ?? 0) + 1);
      return (hasResponded ? running.space : space)?.watchedRevision ?? [];
    });
    return {
      revisions,
      isComplete: asked.every((peer) => this.#missesById.get(peer.id) === 0 || !isAsked(peer)),
    };
  }
}
