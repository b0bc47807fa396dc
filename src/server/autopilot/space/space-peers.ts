/** What the other members have said about their space. */
import type { Member } from "../../member/index.js";
import type { SpaceReport } from "../report.js";
import type { Run } from "../run.js";
import { runningOf, type Answer, type Place } from "../survey.js";

/** Another member of the cluster. */
export interface SpacePeer extends Place {
  readonly id: bigint;
  /** Time since its last answer; 0 if it has answered in this round. */
  readonly silentMs: number;
  readonly hasLeader: boolean;
  /** From its last answer; undefined if that was without the part `space`, or there was none. */
  readonly space: SpaceReport | undefined;
}

export class SpacePeers {
  readonly #run: Run;
  readonly #member: Member;
  #peers: readonly SpacePeer[] = [];
  #roundAt: number;
  /** Infinity if none is known. A member that has been away for long costs the others no history. */
  quotaBytesMin = Infinity;

  constructor(run: Run, member: Member) {
    this.#run = run;
    this.#member = member;
    this.#roundAt = run.context.platform.clock.now();
  }

  /** Whether this member is the one to make room for all: the leader, or the lowest ID if the leader has no such part. */
  get isSelfFirst(): boolean {
    const { leadership, memberId } = this.#member;
    const able = this.#peers.filter(({ space, hasLeader }) => space !== undefined && hasLeader);
    return leadership.isLeader || !able.some(({ id }) => id === leadership.leader || id < memberId);
  }

  onRound(answers: readonly Answer[]): readonly SpacePeer[] {
    const { steering, memberId, clusterId } = this.#member;
    const now = this.#run.context.platform.clock.now();
    const passedMs = Math.max(1, now - this.#roundAt);
    this.#roundAt = now;
    const others = steering.members().filter(({ id }) => id !== memberId);
    this.#peers = others.map(({ id, name, peerUrls }) => {
      const place = { id, name, peerUrls };
      const running = answers.map(runningOf).find((each) => each?.memberId === id && each.clusterId === clusterId);
      if (running !== undefined)
        return { ...place, silentMs: 0, hasLeader: running.leader !== 0n, space: running.space };
      const hasNoAutopilot = answers.some(
        (answer) =>
          answer.report === undefined &&
          answer.cluster !== undefined &&
          answer.peerUrls.some((url) => peerUrls.includes(url)),
      );
      if (hasNoAutopilot) return { ...place, silentMs: 0, hasLeader: false, space: undefined };
      const before = this.#peers.find((peer) => peer.id === id);
      return { ...place, silentMs: (before?.silentMs ?? 0) + passedMs, hasLeader: false, space: before?.space };
    });
    const expected = this.#peers.filter(({ silentMs }) => silentMs < this.#run.context.timing.catchUpMs);
    this.quotaBytesMin = Math.min(...expected.map(({ space }) => space?.quotaBytes ?? Infinity));
    return this.#peers;
  }

  /** The oldest revision that the watchers of each member need now. Members that are silent would only cost time. */
  async askForWatchers(): Promise<number[]> {
    const { memberId, clusterId } = this.#member;
    const { silentMs } = this.#run.context.timing;
    const asked = this.#peers.filter((peer) => peer.space !== undefined && peer.silentMs <= 2 * silentMs);
    const answers = await this.#run.ask(asked, () => ({ id: memberId }));
    return answers.flatMap((answer, at) => {
      const running = runningOf(answer);
      const space = running?.clusterId === clusterId ? running.space : asked[at]!.space;
      return space?.watchedRevision ?? [];
    });
  }
}
