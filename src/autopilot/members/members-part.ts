/**
 * The part `members`: autopilot makes the cluster match the list of the members that it should have
 * (`../wanted-list.ts`).
 *
 * **The danger.** Raft is safe only while each member ID remembers its votes and the entries that
 * it has acknowledged, and while all logs belong to one history. A wiped disk, an old copy of a
 * disk, a second bootstrap and `--force-new-cluster` each break that, and etcd relies on its
 * operator to notice.
 *
 * **The mechanism.** In each situation of a member, one function decides from plain facts, and one
 * file gathers those facts and carries the decision out:
 *
 * | The member                                 | Decides             | Does the I/O    |
 * | ------------------------------------------ | ------------------- | --------------- |
 * | starts without data: it _arrives_          | `decide-arrival.ts` | `arrive.ts`     |
 * | starts with data: it _returns_             | `decide-return.ts`  | `returns.ts`    |
 * | runs, and the cluster has a leader         | `decide-change.ts`  | this file       |
 * | runs without a leader                      | `decide-quorum.ts`  | `leaderless.ts` |
 * | runs beside another history of its cluster | `conflicts.ts`      | this file       |
 *
 * **When a member is replaced.** Only when an empty process answers at a listed address, with the
 * leader's list, and with the name or URL of a member that no longer responds. A person has then
 * started the member on a new disk, or the member has itself moved files aside that were outdated
 * or damaged. The leader removes the old ID, adds the process as a learner under a new ID, and
 * promotes it. `decide-change.ts` has the conditions. A listed member that is merely down is never
 * replaced, and nothing is replaced without a quorum.
 */
import type { Member as ClusterMember } from "../../storage/membership/member.ts";
import type { Member } from "../../server/member/member.ts";
import type { Notes } from "../../server/notes/notes.ts";
import { adoptName, historyOfMember } from "../history/own-history.ts";
import { maybeOtherHistory } from "../history/other-history.ts";
import { countInMember, type CountWrites } from "../history/write-counts.ts";
import { waitForPerson, type Wait } from "../journal.ts";
import { GIVEN_UP } from "../next-start.ts";
import type { AutopilotContext, RunningPart } from "../part.ts";
import { RecentEvents } from "../recent-events.ts";
import type { Run } from "../run.ts";
import { runningOf, type SurveyResponse } from "../survey.ts";
import { isListed } from "../wanted-list.ts";
import type { Admissions } from "./admissions.ts";
import { obeyDecision, waitWithCounts } from "./conflicts.ts";
import type { Change, ClusterFacts, Newcomer } from "./cluster-facts.ts";
import { decideChange } from "./decide-change.ts";
import { Leaderless } from "./leaderless.ts";
import { movedMembers } from "./moved-members.ts";
import { FollowerTimes, NO_TIMES } from "./follower-times.ts";

/** Gathers the facts for `decideChange` in each round, and carries out its decision. */
export class MembersPart implements RunningPart {
  readonly #run: Run;
  readonly #context: AutopilotContext;
  readonly #member: Member;
  readonly #notes: Notes;
  readonly #admissions: Admissions;
  readonly #leaderless: Leaderless;
  readonly #countWrites: CountWrites;
  readonly #followerTimes: FollowerTimes;
  readonly #transfers = new RecentEvents();
  readonly #learnersGivenUp = new RecentEvents();
  /** The process numbers of the newcomers of the last round, the longest waiting first. */
  #newcomerQueue: bigint[] = [];
  /** Since when each member answers heartbeats but no questions; see `MemberFacts.unreachedMs`. */
  #unreachedSince = new Map<bigint, number>();
  /** When this member last knew a leader, or else when the part was created. */
  #leaderSeenAt: number;

  constructor(run: Run, member: Member, notes: Notes, admissions: Admissions) {
    const { context } = run;
    this.#run = run;
    this.#context = context;
    this.#member = member;
    this.#notes = notes;
    this.#admissions = admissions;
    this.#leaderless = new Leaderless(run, member, notes);
    this.#countWrites = countInMember(context, member.log, notes.content.raises);
    run.responder.countWrites = this.#countWrites;
    this.#followerTimes = new FollowerTimes(context.timing);
    this.#leaderSeenAt = context.platform.clock.now();
  }

  async onRound(
    responses: readonly SurveyResponse[],
    allResponses: readonly SurveyResponse[],
  ): Promise<boolean> {
    const { platform, journal, orders, timing } = this.#context;

    // 1. Update the notes from the others' reports. Stop here if the cluster has split into two
    //    histories that both serve clients.
    await this.#updateNotes(responses);
    const isInConflict = await this.#waitIfInConflict(allResponses);
    if (isInConflict) return false;
    if (this.#member.leadership.hasLeader) await orders.withdraw();
    this.#run.throwIfAborted();

    // 2. Gather the facts. Members that have moved are contacted at their new URLs even without a
    //    leader, because an election may depend on them.
    const { term, appliedTerm, leader } = this.#member.observe();
    const facts = this.#gatherFacts(responses);
    this.#member.steering.redirect(facts.moved);
    if (leader === 0n) {
      return this.#leaderless.onRound(allResponses, platform.clock.now() - this.#leaderSeenAt);
    }

    // 3. Wait until the facts can be trusted. The membership may be stale until an entry of this
    //    term is applied, and a new leader cannot tell yet which members are silent.
    if (appliedTerm !== term) return true;
    const { leadership } = this.#member;
    const isNewLeader =
      leadership.isLeader && platform.clock.now() - leadership.since < timing.workingMs;
    if (isNewLeader) return true;

    // 4. Decide, and act.
    const decision = decideChange(facts);
    if (decision === undefined || decision.kind === "wait") {
      journal.onWait("members", this.#mostUrgentWait(decision));
      return decision !== undefined && !decision.needsPerson;
    }
    journal.onAction("members", decision.kind, decision.reason);
    await this.#carryOut(decision);
    return true;
  }

  /** Picks the wait to show, because the journal holds only one wait for each part. */
  #mostUrgentWait(decided: Wait | undefined): Wait | undefined {
    const invalidList = this.#invalidListWait();
    if (invalidList !== undefined) return invalidList;
    if (decided?.needsPerson === true) return decided;
    return this.#wrongSettingsWait() ?? decided;
  }

  /**
   * Returns whether another history of this cluster serves beside this member's, and if so, offers
   * a person the choice between them. No member is added or removed meanwhile, because both sides
   * could add the same process.
   */
  async #waitIfInConflict(responses: readonly SurveyResponse[]): Promise<boolean> {
    const { platform, options, orders } = this.#context;
    const own = historyOfMember(this.#member, this.#notes);
    obeyDecision(this.#run, own, responses);
    const other = maybeOtherHistory(own, responses);
    if (other === undefined || !this.#member.leadership.hasLeader) return false;

    this.#leaderSeenAt = platform.clock.now();
    const facts = {
      dataDir: options.dataDir,
      own,
      members: this.#member.steering.members(),
      isServing: true,
    };
    const wait = await waitWithCounts(this.#run, facts, other, this.#countWrites);
    // A choice is returned only if a person has ordered `set-aside`, which gives up this member's
    // data. After `continue`, the members of the other history must act instead.
    const choice = await orders.onWait("members", wait);
    if (choice !== undefined) this.#run.startAgain(GIVEN_UP);
    return true;
  }

  #invalidListWait(): Wait | undefined {
    const { fault } = this.#context.lists;
    if (fault === undefined) return undefined;
    return waitForPerson("list-invalid", `${fault}. The last valid list stays in use`);
  }

  /**
   * Returns a wait for a mistake in the settings that a person must correct, although the member
   * serves.
   */
  #wrongSettingsWait(): Wait | undefined {
    const { backup, options, orders } = this.#context;
    const rejection = backup?.state.problems.find(({ code }) => code === "BACKUP_OTHER_CLUSTER");
    if (rejection !== undefined) {
      return {
        ...waitForPerson("backup-rejected", rejection.reason),
        storeError: rejection.reason,
      };
    }
    if (!options.forceNewCluster || orders.hasForcedByFlag) return undefined;
    return waitForPerson(
      "force-flag",
      "--force-new-cluster was left in this member's settings, and is ignored. Remove it and restart the member",
    );
  }

  /**
   * Updates the notes on disk with what this round has shown. Members copy these facts from each
   * other, because any majority may be the one that starts next.
   */
  async #updateNotes(responses: readonly SurveyResponse[]): Promise<void> {
    const { lists, backup } = this.#context;
    const { steering, clusterId } = this.#member;
    const { leader, term } = this.#member.observe();

    // Collect the URLs that are or were on the list, including the stored URLs of listed members.
    const listedMembers = steering.members().filter((member) => isListed(lists.list, member));
    const listed = [
      ...this.#notes.content.listedUrls,
      ...[...lists.list.addresses, ...listedMembers].flatMap(({ peerUrls }) => peerUrls),
    ];
    const isBackupChecked = (backup?.state.timeline ?? 0) > 0;
    let { conflict } = this.#notes.content;

    // Learn from the members with the same leader in the same term, which have the same history.
    for (const response of responses) {
      const peer = runningOf(response);
      const hasSameLeader =
        leader !== 0n &&
        peer?.clusterId === clusterId &&
        peer.leader === leader &&
        peer.term === term;
      if (!hasSameLeader) continue;

      this.#notes.learn(response.report!.history ?? {});
      if (peer.memberId === leader) conflict = response.report!.history?.conflict;
      adoptName(this.#member, this.#notes, response.report!.history?.historyName);
      if (response.report!.list === lists.list.text) {
        listed.push(...(response.report!.listedUrls ?? []));
      }
    }

    // Forget a URL once neither a member nor the list has it. Otherwise a later member at that URL
    // would seem to have been taken off the list. A member that is catching up does not know all
    // members yet, so it forgets nothing.
    const isCurrent = leader !== 0n && this.#member.observe().appliedTerm === term;
    const addresses = [...steering.members(), ...lists.list.addresses];
    const listedUrls = [...new Set(listed)].filter(
      (url) => !isCurrent || addresses.some(({ peerUrls }) => peerUrls.includes(url)),
    );

    // The leader writes the backup, so it knows at first hand whether another cluster owns the
    // backup, which `conflict` records.
    if (leader === this.#member.memberId) {
      conflict = backup?.state.conflict ?? (isBackupChecked ? undefined : conflict);
    }
    await this.#notes.save({
      listedUrls,
      conflict,
      ...(isBackupChecked && { uncheckedAfter: undefined }),
    });
  }

  async #carryOut(change: Change): Promise<void> {
    const { steering } = this.#member;
    const now = this.#context.platform.clock.now();
    switch (change.kind) {
      case "add":
        return steering.addLearner(change.id, change.peerUrls);
      case "update":
        return steering.update(change.id, change.peerUrls);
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

  /**
   * Builds the facts of this round. It also advances the times that span rounds, so call it once
   * per round.
   */
  #gatherFacts(responses: readonly SurveyResponse[]): ClusterFacts {
    const { platform, timing, lists, settings } = this.#context;
    const { steering, clusterId, memberId: selfId } = this.#member;
    const now = platform.clock.now();
    const observed = this.#member.observe();
    if (observed.leader !== 0n) this.#leaderSeenAt = now;

    const times = this.#followerTimes.onRound(now, observed, steering.followers());
    const members = steering.members().map((member) => ({
      ...member,
      ...(times.get(member.id) ?? NO_TIMES),
      response: responses.find((response) => isResponseOf(member, clusterId, response)),
    }));

    // Track the followers that answer heartbeats, but no questions.
    const unreached = members.filter(
      ({ id, response, silentMs }) =>
        id !== selfId && times.has(id) && response === undefined && silentMs < timing.workingMs,
    );
    this.#unreachedSince = new Map(
      unreached.map(({ id }) => [id, this.#unreachedSince.get(id) ?? now]),
    );

    const { list } = lists;
    const listedResponses = responses.filter((response) =>
      list.addresses.some(
        ({ name, peerUrls }) =>
          name === response.name && peerUrls.join() === response.peerUrls.join(),
      ),
    );
    return {
      timing,
      list,
      clusterId,
      selfId,
      leaderPriority: settings.leaderPriority,
      leader: observed.leader,
      listedUrls: this.#notes.content.listedUrls,
      moved: movedMembers({ self: this.#run.self, selfId, clusterId, list, members, responses }),
      members: members.map((each) => ({
        ...each,
        unreachedMs: now - (this.#unreachedSince.get(each.id) ?? now),
      })),
      newcomers: this.#newcomersAmong(listedResponses, members),
      responses: listedResponses,
      transfers: this.#transfers.count(now),
      learnersGivenUp: this.#learnersGivenUp.count(now),
      sinceTransferMs: now - this.#transfers.newest,
    };
  }

  /** Returns the empty processes that want to join, the longest waiting first. */
  #newcomersAmong(
    responses: readonly SurveyResponse[],
    members: readonly ClusterMember[],
  ): Newcomer[] {
    const newcomers = responses.flatMap((response) => {
      const { report } = response;
      if (report?.standing.kind !== "empty" || report.name !== response.name) return [];
      const { process, standing } = report;
      // An initial member that is late with the bootstrap already has an ID in this cluster.
      if (standing.agreed === this.#member.clusterId) return [];
      const isIdUsed =
        this.#member.steering.isRemoved(process) || members.some(({ id }) => id === process);
      if (isIdUsed) return [];
      return [{ ...response, process, isAllowed: this.#admissions.isAllowed(process) }];
    });

    // Newcomers keep their order from the last round, and new arrivals queue behind them.
    const present = newcomers.map(({ process }) => process);
    this.#newcomerQueue = [
      ...new Set([
        ...this.#newcomerQueue.filter((process) => present.includes(process)),
        ...present,
      ]),
    ];
    return newcomers.toSorted(
      (a, b) => this.#newcomerQueue.indexOf(a.process) - this.#newcomerQueue.indexOf(b.process),
    );
  }
}

/**
 * Whether the response comes from `member`, or from a process at its URL that may turn out to be
 * that member: one that is still starting, or has just been added and does not know it yet.
 */
function isResponseOf(member: ClusterMember, clusterId: bigint, response: SurveyResponse): boolean {
  const running = runningOf(response);
  if (running !== undefined) {
    return running.clusterId === clusterId && running.memberId === member.id;
  }
  if (!response.peerUrls.some((url) => member.peerUrls.includes(url))) return false;
  if (response.report === undefined) return response.cluster?.clusterId === clusterId;
  return response.report.standing.kind === "starting" || response.report.process === member.id;
}
