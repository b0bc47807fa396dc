/**
 * What autopilot does periodically while its member runs without a leader. At first it assumes an
 * ordinary election, and only later asks for a person. This file does the I/O for
 * `decideLeaderless`, and carries out the `walnut autopilot` command with which the person
 * answers.
 */
import { MemberError } from "../../server/member/errors.ts";
import type { Member } from "../../server/member/member.ts";
import { AutopilotError } from "../errors.ts";
import { BackupCheck, type BackupFacts } from "../history/backup-check.ts";
import type { Notes } from "../../server/notes/notes.ts";
import { historyOfMember } from "../history/own-history.ts";
import { maybeOtherHistory } from "../history/other-history.ts";
import { waitFor, type Wait } from "../journal.ts";
import { GIVEN_UP } from "../next-start.ts";
import type { Run } from "../run.ts";
import type { SurveyResponse } from "../survey.ts";
import { decideLeaderless } from "./decide-quorum.ts";
import { hasOwnHistoryLeader, removalAmong } from "./decide-return.ts";

export class Leaderless {
  readonly #run: Run;
  readonly #member: Member;
  readonly #notes: Notes;
  /** Undefined without a backup. */
  readonly #backupCheck: BackupCheck | undefined;
  /** The result of the last check of the backup, and its time. It is reused for several rounds. */
  #lastCheck: { readonly backup: BackupFacts | undefined; readonly at: number } | undefined;

  constructor(run: Run, member: Member, notes: Notes) {
    const { backup } = run.context;
    this.#run = run;
    this.#member = member;
    this.#notes = notes;
    this.#backupCheck = backup && new BackupCheck(run, backup, member, notes);
  }

  /**
   * Performs one round, and returns whether the next should come soon, as `RunningPart.onRound`
   * does.
   *
   * @param leaderlessMs The time since the member last knew a leader.
   */
  async onRound(responses: readonly SurveyResponse[], leaderlessMs: number): Promise<boolean> {
    const { timing, orders } = this.#run.context;
    const { term, durableIndex } = this.#member.observe();

    // 1. A new member that no leader contacts has no data to lose, so it starts again as an
    //    empty member (`arrive.ts`).
    const isLogUnused = term === 0 && durableIndex === 0;
    if (isLogUnused && leaderlessMs >= timing.givenUpMs) {
      return this.#failRun(
        new AutopilotError("AUTOPILOT_UNUSED", "no leader has sent anything to this new member"),
      );
    }

    // 2. A short time without a leader may be an ordinary election.
    if (leaderlessMs < timing.silentMs) return true;

    // 3. Find out whether the member was removed. If it is no voter by its own log, it sends no
    //    raft message, so no peer tells it.
    const removal = removalAmong(responses, this.#member.clusterId);
    if (removal !== undefined) {
      return this.#failRun(new MemberError("MEMBER_REMOVED", removal.reason));
    }

    // 4. The leader of another history never reaches this member. A restart compares the two
    //    histories.
    const isElecting = leaderlessMs < timing.givenUpMs / 2 || durableIndex === 0;
    const own = historyOfMember(this.#member, this.#notes);
    const servesOnlyOtherHistory =
      maybeOtherHistory(own, responses) !== undefined && !hasOwnHistoryLeader(own, responses);
    if (!isElecting && servesOnlyOtherHistory) return this.#run.startAgain();

    // 5. Show the wait, unless a leader has appeared meanwhile.
    const wait = isElecting
      ? waitFor("election", "the cluster is electing a leader")
      : await this.#decide(responses);
    if (this.#member.leadership.hasLeader) return true;
    const order = await orders.onWait("members", wait);
    if (order === undefined) return !wait.needsPerson;

    // 6. Carry out the order. After `continue`, the next start checks again that it is
    //    safe to go on as the only voter.
    if (order.kind === "set-aside") return this.#run.startAgain(GIVEN_UP);
    orders.force = "order";
    return this.#run.startAgain();
  }

  /** Gathers the facts for `decideLeaderless`, and returns its wait. */
  async #decide(responses: readonly SurveyResponse[]): Promise<Wait> {
    const { self, context } = this.#run;
    const { platform, options, lists, timing } = context;
    if (
      this.#lastCheck === undefined ||
      platform.clock.now() - this.#lastCheck.at >= timing.givenUpMs
    ) {
      this.#lastCheck = {
        backup: await this.#backupCheck?.compareWithLog(this.#member.log.committed),
        at: platform.clock.now(),
      };
    }
    const own = historyOfMember(this.#member, this.#notes);
    const { members } = this.#member.steering.loggedMembership();
    return decideLeaderless(
      { self, list: lists.list, dataDir: options.dataDir, own, members, responses },
      this.#lastCheck.backup,
    );
  }

  #failRun(cause: Error): false {
    this.#run.fail(cause);
    return false;
  }
}
