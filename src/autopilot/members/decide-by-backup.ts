/**
 * The part of `decideReturn` that compares a member's log with the backup. It applies when the
 * responses of the other members have not settled the start, as after a restart of the whole
 * cluster. Then only the backup can show that the disks are old.
 *
 * | This member's history is           | Decision                                            |
 * | ---------------------------------- | --------------------------------------------------- |
 * | the same as the backup's, or ahead | no objection                                        |
 * | unrelated to the backup's          | no objection; the cluster serves without a backup   |
 * | unknown, because the store fails   | a short wait; see `unreadBackupWait` for exceptions |
 * | behind the backup's                | wait, unless a member can supply the entries        |
 * | forked from the backup's           | wait: `forked`                                      |
 * | replaced by the backup's cluster   | wait: `replaced`                                    |
 *
 * The backup never decides alone, because a clone may have written it. A member takes entries from
 * it only on a person's order.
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

  // A backup that was ahead, and now seems to be empty, counts as unreadable.
  const hasLostRecords = backup.end === undefined && facts.awaitedIndex !== undefined;
  const relation = hasLostRecords ? "unknown" : backup.relation;
  switch (relation) {
    case "same":
    case "ahead":
      // Before a forced start, the member has asked through the store whether its cluster still
      // runs. `rejected` means that the cluster has responded.
      if (backup.owner !== "rejected" || facts.force === undefined) return undefined;
      return skipForceAsCutOff(`has responded through the backup at ${backup.url}`);
    case "unrelated":
      // The member serves without a backup, and reports that.
      return undefined;
    case "unknown":
      return unreadBackupWait(facts, backup);
    case "behind":
      return decideWhenBehind(facts, backup);
    // These two waits hold even if the backup has no writes: its cluster may be cut off from the
    // store, and may have acknowledged some.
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
 * Decides when the backup cannot be read. A store must not keep a cluster down, so after a short
 * wait the member starts without the check, and this function returns undefined.
 *
 * In two cases the member waits for the store or a person instead: if a forced start would remove
 * other voters, and if an earlier check has found entries in the backup that no running member
 * supplies.
 */
function unreadBackupWait(facts: ReturnFacts, backup: BackupFacts): Wait | undefined {
  const { url, failure, owner, isSlow, isReached } = backup;
  const wouldForce = facts.force !== undefined && !facts.isOnlyVoter;

  // A store that is slow, and not broken, gets more time if it has responded before, or if a forced
  // start depends on it.
  const deservesLongWait = isSlow && (wouldForce || isReached);
  const timeoutMs = deservesLongWait ? OVERDUE_MS : STORE_TIMEOUT_MS;
  if (facts.waitedMs < timeoutMs) {
    return waitFor("backup-unreachable", `the backup at ${url} does not respond yet`);
  }

  const { awaitedIndex } = facts;
  const mayLackEntries =
    awaitedIndex !== undefined && whoLacksEntry(facts, awaitedIndex) !== "supplied";
  if (!wouldForce && !mayLackEntries) return undefined;

  // Offer to go on without the store. With `unasked`, the backup was read, and only the question to
  // its owner could not be written.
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

  // 1. The backup may show that this member's cluster is not the one that has gone on.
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

  // 3. If no majority is known to lack them, a missing member may have them, so this is a lost
  //    quorum. But once a person has set one member aside, the same command must work on the
  //    others.
  const isAnyMemberSetAside = responses.some(
    (each) => isEmpty(each) && each.report!.givenUp?.clusterId === own.clusterId,
  );
  if (lag === "minority" && !isAnyMemberSetAside) {
    if (isEarly(facts)) return AWAITS_NEWER;
    return { ...decideLeaderless(facts, backup), changedAt: end.at };
  }

  // 4. Only the backup has the entries. It takes an order to use them; the flag is not enough.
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
 * Finds out who lacks the entry at `index`, which this member does not have. Only a running member
 * counts as having it, because that member has passed this check.
 *
 * - `majority`: a majority of the voters lacks it, or this member is or will be the only voter. A
 *   leader could then be elected without the entry.
 * - `supplied`: no majority is known to lack it, and a running member has it.
 * - `minority`: no majority is known to lack it, but no running member has it.
 */
function whoLacksEntry(facts: ReturnFacts, index: number): "majority" | "minority" | "supplied" {
  const { own, responses, isOnlyVoter, force } = facts;
  const holders = idsOf(
    historiesOfCluster(own, responses.filter(runningOf)).filter(({ last }) => last.index >= index),
  );
  const lacking = idsOf([own, ...historiesOfCluster(own, responses)]).filter(
    (id) => !holders.includes(id),
  );
  if (force !== undefined || isOnlyVoter || isMajority(facts, lacking)) return "majority";
  return holders.length > 0 ? "supplied" : "minority";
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
 * Whether a majority was just restored, and the backup belongs to an earlier restore with the same
 * cluster ID. A member was just restored if it has keys before its first election.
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
