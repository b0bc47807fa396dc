/** Gathers the facts for `decideChange` at each round, and carries out its decision. */
import type { Member as ClusterMember } from "../../../storage/membership/member.js";
import { MemberError, type Member } from "../../member/index.js";
import { AutopilotError } from "../errors.js";
import { askFor } from "../journal.js";
import type { EndRun, PilotContext, RunningPart } from "../part.js";
import { RecentEvents } from "../recent-events.js";
import { runningOf, type Answer } from "../survey.js";
import type { Admissions } from "./admissions.js";
import { decideChange, type Change, type ClusterFacts, type Newcomer } from "./decide-change.js";
import { removalAmong } from "./decide-return.js";
import { FollowerTimes, NO_TIMES } from "./follower-times.js";

export class MembersPart implements RunningPart {
  readonly #context: PilotContext;
  readonly #member: Member;
  readonly #admissions: Admissions;
  readonly #endRun: EndRun;
  readonly #times: FollowerTimes;
  readonly #transfers = new RecentEvents();
  readonly #learnersGivenUp = new RecentEvents();
  /** The newcomers of the last round, the longest waiting first. */
  #waiting: bigint[] = [];
  #ledAt: number;

  constructor(context: PilotContext, member: Member, admissions: Admissions, endRun: EndRun) {
    this.#context = context;
    this.#member = member;
    this.#admissions = admissions;
    this.#endRun = endRun;
    this.#times = new FollowerTimes(context.timing);
    this.#ledAt = context.platform.clock.now();
  }

  async onRound(answers: readonly Answer[]): Promise<boolean> {
    const { platform, journal, lists, timing } = this.#context;
    const { term, appliedTerm, durableIndex, leader } = this.#member.observe();
    const facts = this.#gather(answers);
    if (term === 0 && durableIndex === 0 && facts.leaderlessMs >= timing.givenUpMs) {
      this.#endRun(new AutopilotError("AUTOPILOT_UNUSED", "no leader has sent anything to this new member"));
      return false;
    }
    if (leader === 0n && facts.leaderlessMs < timing.silentMs) return true; // an ordinary election
    // A member that is no voter by its own log sends no raft message, so it gets no refusal that would tell it.
    const removal = leader === 0n ? removalAmong(answers, facts.clusterId) : undefined;
    if (removal !== undefined) {
      this.#endRun(new MemberError("MEMBER_REMOVED", removal.reason));
      return false;
    }
    if (leader !== 0n && appliedTerm !== term) return true; // its list of members may be old
    const { leadership } = this.#member;
    if (leadership.isLeader && platform.clock.now() - leadership.since < timing.workingMs) return true; // it cannot tell yet who is silent
    const decision = decideChange(facts);
    if (decision === undefined || decision.kind === "wait") {
      const fault =
        lists.fault === undefined
          ? undefined
          : askFor("list-invalid", `${lists.fault}. The last valid list stays in use`);
      journal.onWait("members", fault ?? decision);
      return decision !== undefined && !decision.needsPerson;
    }
    journal.onAction("members", decision.kind, decision.reason);
    await this.#carryOut(decision);
    return true;
  }

  async #carryOut(change: Change): Promise<void> {
    const { steering } = this.#member;
    const now = this.#context.platform.clock.now();
    switch (change.kind) {
      case "add":
        return steering.addLearner(change.id, change.peerUrls);
      case "promote":
        return steering.promote(change.id);
      case "give-up":
        this.#learnersGivenUp.add(now);
        return steering.remove(change.id);
      case "remove":
        return steering.remove(change.id);
      case "transfer":
        this.#transfers.add(now);
        steering.requestTransfer(change.id);
    }
  }

  #gather(all: readonly Answer[]): ClusterFacts {
    const { platform, timing, lists, settings } = this.#context;
    const { steering, clusterId, memberId: selfId } = this.#member;
    const now = platform.clock.now();
    const observed = this.#member.observe();
    if (observed.leader !== 0n) this.#ledAt = now;
    const times = this.#times.onRound(now, observed, steering.followers());
    const members = steering.members().map((member) => ({
      ...member,
      ...(times.get(member.id) ?? NO_TIMES),
      answer: all.find((answer) => isAnswerOf(member, clusterId, answer)),
    }));
    const { list } = lists;
    const answers = all.filter((answer) =>
      list.places.some(({ name, peerUrls }) => name === answer.name && peerUrls.join() === answer.peerUrls.join()),
    );
    return {
      timing,
      list,
      clusterId,
      selfId,
      leaderPriority: settings.leaderPriority,
      leader: observed.leader,
      leaderlessMs: now - this.#ledAt,
      members,
      newcomers: this.#newcomersAmong(answers, members),
      answers,
      transfers: this.#transfers.count(now),
      learnersGivenUp: this.#learnersGivenUp.count(now),
      sinceTransferMs: now - this.#transfers.newest,
    };
  }

  #newcomersAmong(answers: readonly Answer[], members: readonly ClusterMember[]): Newcomer[] {
    const newcomers = answers.flatMap((answer) => {
      const { report } = answer;
      if (report?.standing.kind !== "empty" || report.name !== answer.name) return [];
      const { process, standing } = report;
      if (standing.agreed === this.#member.clusterId) return []; // a founder that is late
      if (this.#member.steering.isRemoved(process) || members.some(({ id }) => id === process)) return [];
      return [{ ...answer, process, isAllowed: this.#admissions.isAllowed(process) }];
    });
    const present = newcomers.map(({ process }) => process);
    this.#waiting = [...new Set([...this.#waiting.filter((process) => present.includes(process)), ...present])];
    return newcomers.toSorted((a, b) => this.#waiting.indexOf(a.process) - this.#waiting.indexOf(b.process));
  }
}

/** Whether the answer comes from this member, or from a process at its URL that may turn out to be it. */
function isAnswerOf(member: ClusterMember, clusterId: bigint, answer: Answer): boolean {
  const running = runningOf(answer);
  if (running !== undefined) return running.clusterId === clusterId && running.memberId === member.id;
  if (!answer.peerUrls.some((url) => member.peerUrls.includes(url))) return false;
  if (answer.report === undefined) return answer.cluster?.clusterId === clusterId;
  return answer.report.standing.kind === "starting" || answer.report.process === member.id;
}
