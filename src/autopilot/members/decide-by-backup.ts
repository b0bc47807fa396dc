/**
 * A member with autopilot restarts with data, and must find out whether its disk is outdated
 * (`decide-return.ts`). Sometimes the other members cannot tell, as after a restart of the whole
 * cluster. Then only the backup can show it, so this file decides from a comparison of the member's
 * log with the backup:
 *
 * | This member's history is           | Decision                                            |
 * | ---------------------------------- | --------------------------------------------------- |
 * | the same as the backup's, or ahead | no objection                                        |
 * | unrelated to the backup's          | no objection; the cluster serves without a backup   |
 * | unknown: the backup is unreadable  | a short wait; see `unreadBackupWait` for exceptions |
 * | behind the backup's                | wait, unless a member can supply the entries        |
 * | forked from the backup's           | wait: `forked`                                      |
 * | replaced by the backup's cluster   | wait: `replaced`                                    |
 *
 * A clone (a cluster started from copies of the disks) may have written the backup. So the member
 * takes entries from it only on a person's order, `walnut autopilot continue`.
 *
 * A forced start is requested by an order, or by the flag `--force-new-cluster`.
 */
import { majorityOf } from "../../base/majority.ts";
import { memberIdText, parseMemberId } from "../../storage/membership/member.ts";
import { STORE_TIMEOUT_MS, type BackupFacts } from "../history/backup-check.ts";
import { OVERDUE_MS, waitFor, type Wait } from "../journal.ts";
import { continueChoice, forceChoice, offer } from "../orders/choices.ts";
import type { MemberHistory } from "../report.ts";
import { isEmpty, maybeHistoryOf, runningOf, type SurveyResponse } from "../survey.ts";
import { offerBesideBackup, type BackupCause } from "./backup-choices.ts";
import { decideLeaderless } from "./decide-quorum.ts";
import { isEarly, type ReturnDecision, type ReturnFacts } from "./return-facts.ts";

/** The cause of the wait that `walnut autopilot continue` answers with a start without the backup. */
export const BACKUP_UNREAD = "backup-unread";

/** The wait in which the rest of the cluster gets a last chance to respond before a forced start. */
export const BEFORE_FORCE = waitFor(
  "before-force",
  "this member soon becomes the only voter, unless its cluster responds",
);

const AWAITS_NEWER = waitFor(
  "behind-backup",
  "this member is behind the backup, and waits for a member that is not",
);

/** This clause and the next complete the sentence "the backup at URL …". */
const FORKED = "has another history than this member";

const REPLACED =
  "belongs to another cluster that has replaced this one, as after a restore or a `continue` there";

/** Applies the table at the top of this file. Returns undefined if the backup is no obstacle. */
export function decideByBackup(facts: ReturnFacts): ReturnDecision | undefined {
  const { backup } = facts;
  if (backup === undefined) return { kind: "check-backup" };
  if (backup === "none") return undefined;
  if (backup.owner === "asking") return BEFORE_FORCE;

  // An earlier check found entries in the backup that this member lacks (`awaitedIndex`). If the
  // backup now seems empty, that does not show that the member is up to date, so treat the backup
  // as unreadable.
  const hasLostRecords = backup.end === undefined && facts.awaitedIndex !== undefined;
  const relation = hasLostRecords ? "unknown" : backup.relation;
  switch (relation) {
    case "same":
    case "ahead":
      // Before a forced start, the member leaves a question in the backup storage, which its
      // cluster answers if it still runs. `rejected` means that the cluster has answered.
      if (backup.owner !== "rejected" || facts.force === undefined) return undefined;
      return skipForceAsCutOff(`has responded through the backup at ${backup.url}`);
    case "unrelated":
      // The member serves without a backup, and reports that.
      return undefined;
    case "unknown":
      return unreadBackupWait(facts, backup);
    case "behind":
      return decideWhenBehind(facts, backup);
    // The member waits in these two cases even if the backup shows no client writes. The backup's
    // cluster may have acknowledged writes that it could not upload.
    case "forked":
      return backupWait(facts, backup, "forked", FORKED);
    case "replaced":
      return backupWait(facts, backup, "replaced", REPLACED);
  }
}

/**
 * Cancels a forced start because the cluster is alive.
 *
 * @param evidence What the cluster has done, as a clause.
 */
function skipForceAsCutOff(evidence: string): ReturnDecision {
  return { kind: "skip-force", reason: `the cluster ${evidence}, so only this member is cut off` };
}

/**
 * Decides what to do when the backup cannot be read. A failure of the backup storage must not keep
 * a cluster down. So after a short wait this function returns undefined, and the member starts
 * without the check.
 *
 * In two cases the member waits for the storage or a person instead: if a forced start would remove
 * other voters, and if an earlier check has found entries in the backup that no running member
 * supplies.
 */
function unreadBackupWait(facts: ReturnFacts, backup: BackupFacts): Wait | undefined {
  const { url, failure, owner, isSlow, isReached } = backup;
  const wouldForce = facts.force !== undefined && !facts.isOnlyVoter;

  // Storage that is slow, but has not failed, gets more time if it has responded before, or if a
  // forced start depends on it.
  const deservesLongWait = isSlow && (wouldForce || isReached);
  const timeoutMs = deservesLongWait ? OVERDUE_MS : STORE_TIMEOUT_MS;
  if (facts.waitedMs < timeoutMs) {
    return waitFor("backup-unreachable", `the backup at ${url} does not respond yet`);
  }

  const { awaitedIndex } = facts;
  const mayLackEntries =
    awaitedIndex !== undefined && whoLacksEntry(facts, awaitedIndex) !== "supplied";
  if (!wouldForce && !mayLackEntries) return undefined;

  // Offer to go on without the backup storage. `unasked` means that the backup could be read, but
  // that the member could not write its question whether the backup's cluster still runs.
  const detail = failure?.detail ?? "it has lost its records";
  const isRead = owner === "unasked";
  const finding = isRead
    ? `has no newer writes than this member, but the question whether its cluster still runs cannot be written to it (${detail})`
    : `cannot be read (${detail}), and may have newer writes than this member`;
  const brief = {
    finding: `the backup at ${url} ${finding}`,
    sides: [],
    advice:
      "It is safest to wait for the backup storage or to repair it: the member then goes on by itself",
  };

  const condition = isRead
    ? "If you are sure that the other members do not run"
    : "If the backup storage will not come back in time";
  const plainChoice = continueChoice({
    condition,
    loses: "any newer writes in the backup",
    needsMajority: !facts.isOnlyVoter,
  });
  const baseChoice = wouldForce ? forceChoice(facts.own) : plainChoice;
  const choice = {
    ...baseChoice,
    when: plainChoice.when,
    does: `does not wait for the backup storage. It ${baseChoice.does}`,
    loses:
      wouldForce && !isRead ? `${baseChoice.loses}, and ${plainChoice.loses}` : baseChoice.loses,
  };
  return { ...offer(facts, BACKUP_UNREAD, brief, [choice]), storeError: failure?.detail };
}

/**
 * Decides for a member whose backup has entries that it lacks. A copy of the cluster may have
 * written those entries, so the member takes them only from another member, or on a person's
 * order.
 */
function decideWhenBehind(facts: ReturnFacts, backup: BackupFacts): ReturnDecision | undefined {
  const { own, members, responses, force, caughtUpTo } = facts;
  const { failure } = backup;
  const end = backup.end!;
  const wait = (clause: string): Wait => backupWait(facts, backup, "behind-backup", clause);

  // 1. The backup may have been written by an earlier restored cluster with the same ID, or by a
  //    cluster that no longer has this member.
  if (isRestoredAgain(facts, backup)) return wait(FORKED);
  const isMember = members.some(({ id }) => id === parseMemberId(own.memberId));
  if (isMember && end.memberIds?.includes(own.memberId) === false) {
    return wait("shows that the cluster has gone on without this member");
  }

  // 2. If a running member has the entries, raft brings them to this member.
  const lag = whoLacksEntry(facts, end.index);
  if (lag === "supplied") return undefined;
  if (isMember && end.memberIds !== undefined && !isMajority(facts, end.memberIds)) {
    return wait("shows that the cluster has gone on without a majority of its voters");
  }

  // 3. No running member has the entries, but a voter that is down may have them. The member then
  //    treats the situation as a lost quorum. The exception is that a person has already run
  //    `set-aside` on another member: this member must then offer that command too.
  const isAnyMemberSetAside = responses.some(
    (each) => isEmpty(each) && each.report!.givenUp?.clusterId === own.clusterId,
  );
  if (lag === "minority" && !isAnyMemberSetAside) {
    if (isEarly(facts)) return AWAITS_NEWER;
    return { ...decideLeaderless(facts, backup), changedAt: end.at };
  }

  // 4. Only the backup has the entries. The member takes them only after
  //    `walnut autopilot continue`; `--force-new-cluster` is not enough.
  if (force === "flag") {
    return { kind: "skip-force", reason: "the backup has entries that this member lacks" };
  }
  if (force === undefined) return wait("has entries that this member lacks");
  if (caughtUpTo === undefined && failure === undefined) return { kind: "catch-up" };

  // 5. The member could not catch up. Either the backup has grown since, or
  //    its entries cannot be read.
  if (end.index > (caughtUpTo ?? Infinity)) {
    return skipForceAsCutOff(`still writes to the backup at ${backup.url}`);
  }
  const why = failure?.detail ?? "a part of them cannot be read";
  return {
    ...wait(`has newer entries, which this member cannot take (${why})`),
    storeError: failure?.detail,
  };
}

/**
 * The backup has the entry at `index`, and this member lacks it. This function finds out whether
 * raft can be relied on to bring it. Only a running member counts as having the entry, because a
 * member that is still starting has not passed its own check of the backup.
 *
 * - `majority`: a majority of the voters lacks it, or this member is or will be the only voter. A
 *   leader could then be elected without the entry.
 * - `supplied`: no majority is known to lack it, and a running member has it.
 * - `minority`: no majority is known to lack it, but no running member has it.
 */
function whoLacksEntry(facts: ReturnFacts, index: number): "majority" | "minority" | "supplied" {
  const { own, responses, isOnlyVoter, force } = facts;
  const holderIds = idsOf(
    historiesOfCluster(own, responses.filter(runningOf)).filter(({ last }) => last.index >= index),
  );
  const lackingIds = idsOf([own, ...historiesOfCluster(own, responses)]).filter(
    (id) => !holderIds.includes(id),
  );
  if (force !== undefined || isOnlyVoter || isMajority(facts, lackingIds)) return "majority";
  return holderIds.length > 0 ? "supplied" : "minority";
}

/** Returns the reported histories that have the same cluster ID as the given history. */
const historiesOfCluster = (
  { clusterId }: MemberHistory,
  responses: readonly SurveyResponse[],
): MemberHistory[] =>
  responses
    .flatMap((response) => maybeHistoryOf(response) ?? [])
    .filter((each) => each.clusterId === clusterId);

const idsOf = (histories: readonly MemberHistory[]): string[] =>
  histories.map(({ memberId }) => memberId);

/** Whether these member IDs include a majority of the voters in this member's log. */
function isMajority({ members }: ReturnFacts, ids: readonly string[]): boolean {
  const voters = members.filter(({ isLearner }) => !isLearner);
  return (
    voters.filter(({ id }) => ids.includes(memberIdText(id))).length >= majorityOf(voters.length)
  );
}

/**
 * Whether a majority of the voters was just restored, while the backup was written by an earlier
 * restored cluster with the same cluster ID. A freshly restored member is recognized by having keys
 * although its log is still in term 1, before any election.
 */
function isRestoredAgain(facts: ReturnFacts, { end }: BackupFacts): boolean {
  const isJustRestored = ({ last, revision }: MemberHistory): boolean =>
    last.term === 1 && revision > 1;
  const justRestored = [facts.own, ...historiesOfCluster(facts.own, facts.responses)].filter(
    isJustRestored,
  );
  return (
    end!.clusterId === facts.own.clusterId &&
    isJustRestored(facts.own) &&
    isMajority(facts, idsOf(justRestored))
  );
}

/**
 * Returns the wait for a conflict with the backup. It offers choices only once the other members
 * have had time to respond, or all of them are empty.
 *
 * @param clause Says how the backup differs, and follows "the backup at URL".
 */
function backupWait(
  facts: ReturnFacts,
  backup: BackupFacts,
  cause: BackupCause,
  clause: string,
): Wait {
  const finding = `the backup at ${backup.url} ${clause}`;
  if (!facts.responses.every(isEmpty) && isEarly(facts)) {
    return waitFor(cause, `${finding}. This member is asking the other members for their state`);
  }
  return offerBesideBackup(
    { ...facts, isRestoredAgain: isRestoredAgain(facts, backup) },
    backup,
    cause,
    finding,
  );
}
