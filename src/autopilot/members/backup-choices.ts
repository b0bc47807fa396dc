/**
 * The choices of a member whose backup has another or a longer history than its own log: keep the
 * member's data (`continue`), or give it up for the backup's (`set-aside`).
 *
 * A disk that was reverted to an old state leaves the same files as a clone that has written the
 * backup from this cluster's addresses. Only a person knows which has happened. So the member shows
 * the facts, asks a question, and calls no choice free of loss.
 */
import { majorityOf } from "../../base/majority.ts";
import { shellWord } from "../../base/display/shell-word.ts";
import { timeText, type WaitBrief } from "../../base/wait-brief.ts";
import { revisionWithoutBumps } from "../../storage/data-directory/revision-bumps.ts";
import { memberIdText } from "../../storage/membership/member.ts";
import { sharesNoAddress } from "../../backup/service/peer-addresses.ts";
import type { BackupFacts } from "../history/backup-check.ts";
import { backupSide, ownSide } from "../history/sides.ts";
import type { Wait } from "../journal.ts";
import {
  sortByLoss,
  continueChoice,
  lossText,
  offer,
  setAsideChoice,
  writesText,
  type Proposal,
} from "../orders/choices.ts";
import type { OrderKind } from "../orders/order.ts";
import { isRestorableAt } from "../restore/decide-restore.ts";
import { namesOf, type SurveyResponse } from "../survey.ts";
import type { QuorumFacts } from "./decide-quorum.ts";

/** The causes of the waits that a conflict with the backup leads to. */
export type BackupCause = "behind-backup" | "forked" | "replaced";
/** The last entry of the backup, with the cluster and the members that wrote it. */
type BackupEnd = NonNullable<BackupFacts["end"]>;

export interface BackupChoiceFacts extends QuorumFacts {
  /** The client writes in the log that `own.revision` does not include yet, as after a crash. */
  readonly unappliedWrites?: number | undefined;
  /** Whether a majority was just restored, and the backup belongs to an earlier restore. */
  readonly isRestoredAgain: boolean;
}

/**
 * Whether the order `continue` first checks that the cluster which wrote the backup has stopped.
 * The member asks through the backup storage, and does not serve if that cluster responds. There is
 * no check after a fork, because the order must then take effect even if the other side still
 * runs.
 */
export const asksOwner = (cause: Wait["cause"]): boolean =>
  cause === "behind-backup" || cause === "replaced" || cause === "no-answer";

/** A question that only the person can answer (`text`), and the answer that leads to each command. */
type PersonQuestion = Readonly<Record<"text" | OrderKind, string>>;

const QUESTIONS: Readonly<
  Record<BackupCause | "elsewhere" | "restored-again" | "wrong-id", PersonQuestion>
> = {
  "behind-backup": {
    text: "Did this cluster make them, or was it off then?",
    "set-aside": "If this cluster made them, so this disk is old",
    continue: "If it was off, and a clone or a test made them",
  },
  forked: {
    text: "Which of the two histories do your clients need?",
    "set-aside": "If they need the backup's history",
    continue: "If they need this member's, as when a clone or a test wrote the backup",
  },
  // The question does not say which cluster was restored, because it may be either. A restored
  // cluster replaces the original in the backup, but `continue` on an old disk replaces it again.
  replaced: {
    text: "Is the backup's cluster the one to keep, or did it take over by a test or a mistake?",
    "set-aside": "If the backup's cluster is the one to keep",
    continue: "If it took over by a test or a mistake",
  },
  elsewhere: {
    text: "Was the writer at those other addresses a clone or a test, or has it replaced this cluster?",
    "set-aside": "If it has replaced this cluster",
    continue: "If it was a clone or a test",
  },
  "wrong-id": {
    text: "If you cannot repeat the hand-over, which data do you want?",
    "set-aside": "If you want the backup's state",
    continue: "If the hand-over was meant for this cluster",
  },
  "restored-again": {
    text: "Do you want the state that you have just restored, or that of the backup?",
    "set-aside": "If you want the backup's state",
    continue: "If you want the restored state",
  },
};

/** A fresh restore counts as a person's decision for the restored data. */
const RESTORED_AGAIN = {
  kind: "continue",
  sentence:
    "This member was just restored, with the cluster ID of an earlier cluster. To keep the restored data, continue. If clients such as " +
    "Patroni reject a lower term, restore all members again with a new --initial-cluster-token instead",
} as const;

const BEFORE_CONTINUE = "First stop any members that have the backup's data";
/**
 * A warning for clusters of several voters, because a member can bump the revision only if it is
 * the sole voter.
 */
const NO_REVISION_BUMP = "Several voters go on without a revision bump, so restart the clients";
const HAND_OVER_AGAIN =
  "If the leader then reports that the cluster is not backed up, run the hand-over that it prints";

/**
 * Returns the decision to wait for a person, with the two choices. People tend to take the first
 * choice, so the less harmful choice comes first.
 *
 * @param finding How the backup differs, as a clause.
 */
export function offerBesideBackup(
  facts: BackupChoiceFacts,
  backup: BackupFacts,
  cause: BackupCause,
  finding: string,
): Wait {
  const { own, list, isRestoredAgain } = facts;
  const end = backup.end!;

  // 1. Recognize the special situations.
  const earlierDecision = isRestoredAgain
    ? RESTORED_AGAIN
    : maybeEarlierDecision(facts, end, cause);
  const isElsewhere = isFromElsewhere(facts, end);
  const isRestorable = isRestorableAt(list.addresses, end.voters);
  // If a clone at other addresses wrote the backup, this may be the only disk from which the
  // cluster can serve. So the number of writes does not rank the choices. This does not apply to
  // the cause `replaced`, because the other cluster was then restored, and is not an accidental
  // clone.
  const mayBeColdClone = isElsewhere && earlierDecision === undefined && cause !== "replaced";
  const wrongIdBrief = maybeWrongId(facts, backup);

  // 2. Pick the question, and word the choice for each answer.
  let question = QUESTIONS[cause];
  if (wrongIdBrief) question = QUESTIONS["wrong-id"];
  else if (isRestoredAgain) question = QUESTIONS["restored-again"];
  else if (mayBeColdClone) question = QUESTIONS.elsewhere;
  const conflict = {
    facts,
    backup,
    cause,
    question,
    isElsewhere,
    isRestorable,
    hasWrongId: wrongIdBrief !== undefined,
  };
  const giveUp = giveUpProposal(conflict);
  const keep = keepProposal(conflict);

  // 3. Rank the choices by their loss, unless a special situation puts one first. Without the
  //    backup's key, this member's data is the only choice.
  const prefersOwnData = hasHigherRevision(conflict) || Boolean(backup.counts?.damage);
  const ranked = sortByLoss(prefersOwnData ? [keep, giveUp] : [giveUp, keep]);
  const firstKind = mayBeColdClone || wrongIdBrief ? "continue" : earlierDecision?.kind;
  const rankOf = ({ kind }: Proposal): number => (kind === firstKind ? 0 : 1);
  const choices = ranked
    .filter((each) => each === keep || !backup.lacksKey)
    .sort((a, b) => rankOf(a) - rankOf(b));

  // 4. Describe the situation.
  const advice =
    earlierDecision?.sentence ??
    maybeRepairAdvice(backup) ??
    firstCheckAdvice(isElsewhere, isRestorable);
  const handOverText =
    (end.successor ?? own.clusterId) === own.clusterId
      ? ""
      : `. It was handed over to ${end.successor}`;
  const brief: WaitBrief = {
    finding: `${finding}${handOverText}. This member does not serve, and changes nothing`,
    sides: [
      { ...ownSide(own), members: list.addresses.flatMap(({ peerUrls }) => peerUrls) },
      backupSide(end),
    ],
    question: `${describeLaterWrites(backup)}. ${question.text}`,
    ...(wrongIdBrief ?? { advice }),
  };
  return offer(facts, cause, brief, choices);
}

/** A conflict with the backup, with what `offerBesideBackup` has found out about it. */
interface BackupConflict {
  readonly facts: BackupChoiceFacts;
  readonly backup: BackupFacts;
  readonly cause: BackupCause;
  readonly question: PersonQuestion;
  /** See `isFromElsewhere`. */
  readonly isElsewhere: boolean;
  /** Whether autopilot would restore the backup at the listed addresses. */
  readonly isRestorable: boolean;
  /** See `maybeWrongId`. */
  readonly hasWrongId: boolean;
}

/** Returns the choice `set-aside`, which gives up this member's data for the backup's. */
function giveUpProposal(conflict: BackupConflict): Proposal {
  const { facts, cause, question, isElsewhere, isRestorable, hasWrongId } = conflict;
  const { counts } = conflict.backup;
  const restore = counts?.damage ? "may-restore" : "restores";
  let loses: string | undefined;
  if (counts?.own === 0 && !counts.damage) {
    loses = hasWrongId
      ? "this member's state, if it differs from the backup's"
      : lossWithoutOwnWrites(cause, counts.backup);
  }
  return setAsideChoice({
    condition: question["set-aside"],
    member: isRestorable ? restore : "stays-down",
    aim: isRestorable || isElsewhere ? undefined : "empty the members, and then restore by hand",
    others: facts.list.addresses.length > 1 ? "the others" : undefined,
    lostWrites: counts?.damage ? undefined : counts?.own,
    loses,
  });
}

/** Returns the choice `continue`, which keeps this member's data, and continues the backup from it. */
function keepProposal({ facts, backup, cause, question }: BackupConflict): Proposal {
  const backupWrites = backup.counts?.backup;
  const hasOtherMembers = facts.members.length > 1;

  const warnings = [BEFORE_CONTINUE];
  const voterCount = facts.members.filter(({ isLearner }) => !isLearner).length;
  if (voterCount > 1) warnings.push(NO_REVISION_BUMP);
  // If this log is too short to find the fork, the two may be one history after all. `continue`
  // still hands the backup over to a history that differs from the backup's. If a leader's longer
  // log then matches the backup, its uploads are rejected until a second hand-over.
  if (cause === "forked" && hasOtherMembers && backupWrites === undefined) {
    warnings.push(HAND_OVER_AGAIN);
  }

  return continueChoice({
    condition: question.continue,
    backup: "continued",
    lostWrites: backupWrites,
    needsMajority: hasOtherMembers,
    unlessOwnerRuns: asksOwner(cause),
    loses:
      backupWrites === 0
        ? "any writes that the backup's cluster has not uploaded"
        : lossText(backupWrites, "the backup has"),
    more: warnings.join(". "),
  });
}

/**
 * Whether this member has a higher revision than the backup of the same cluster. Where the writes
 * cannot be counted, that still shows which history has had more. Even a log that seems to be
 * behind may end with a write of its own.
 */
function hasHigherRevision({ facts, backup, cause }: BackupConflict): boolean {
  const { own } = facts;
  const end = backup.end!;
  const ownBumps = (own.raises ?? []).filter(({ to }) => to > (end.revision ?? 0));
  // Unapplied writes are only an estimate, so they count only after a known fork.
  const unappliedWrites = cause === "forked" ? (facts.unappliedWrites ?? 0) : 0;
  const revision = revisionWithoutBumps(ownBumps, own.revision) + unappliedWrites;
  return end.clusterId === own.clusterId && revision > (end.revision ?? Infinity);
}

/** Whether the backup was last written by machines that this member has never known. */
function isFromElsewhere({ self, list, members, own }: QuorumFacts, end: BackupEnd): boolean {
  const known = [self, ...list.addresses, ...members].flatMap(({ peerUrls }) => peerUrls);
  // A clone keeps a member's ID. If the backup's cluster has none of the IDs left, it is no clone:
  // it has replaced its machines one at a time.
  const hasRetired =
    end.clusterId === own.clusterId &&
    end.memberIds?.every((id) => !members.some((each) => memberIdText(each.id) === id)) === true;
  return !hasRetired && sharesNoAddress(known, end.voters.flat());
}

/** Says how many writes of the backup this member lacks, and when they were made. */
function describeLaterWrites({ counts, end }: BackupFacts): string {
  if (counts?.backup === undefined) {
    return `The backup's writes cannot be counted, and end at ${timeText(end!.at)}`;
  }
  const lacked = `The backup has ${writesText(counts.backup)} that this member lacks`;
  if (counts.backup === 0 || counts.backupSpan === undefined) return lacked;
  const [from, to] = counts.backupSpan.map(timeText);
  return `${lacked}, ${from === to ? `made at ${from}` : `made from ${from} to ${to}`}`;
}

/**
 * Says what `set-aside` loses if the backup has all of this member's writes. That is not nothing:
 * the backup may also have a stranger's writes, which the cluster would then serve.
 */
function lossWithoutOwnWrites(cause: BackupCause, backupWrites: number | undefined): string {
  if (cause === "replaced") {
    return "this member's state, which matters only if the takeover was a test or a mistake";
  }
  if (backupWrites === 0) {
    return "whatever the backup's cluster goes on to change, if that is a clone or a test";
  }
  return "whatever those writes have changed or deleted, if a clone or a test made them";
}

/**
 * Returns the finding and the cure if a hand-over of the backup has named a member's ID instead of
 * its cluster's. The cure is offered only if the backup has no later writes, because on an old disk
 * it would drop them.
 */
function maybeWrongId(
  { self, own, members }: QuorumFacts,
  { url, end, counts }: BackupFacts,
): Partial<WaitBrief> | undefined {
  const named = members.find(({ id }) => memberIdText(id) === end!.successor);
  if (named === undefined || counts?.backup !== 0) return undefined;
  return {
    finding: `the backup at ${url} was handed over to ${end!.successor}, which is the ID of the member ${end!.successor === own.memberId ? self.name : namesOf([named])}, and not that of its cluster`,
    advice: "Repeat the hand-over with the cluster's ID. This member then serves all its data",
    cure: `walnut archive hand-over ${shellWord(url)} --cluster-id ${own.clusterId}`,
  };
}

/** Returns advice if the backup is damaged, or its key or the access to its store is missing. */
function maybeRepairAdvice({ failure, lacksKey, counts }: BackupFacts): string | undefined {
  if (counts?.damage) {
    return `The backup is damaged, and may not restore (${counts.damage}). First run \`walnut archive verify\``;
  }
  if (lacksKey || failure?.code === "BACKUP_WRONG_KEY") {
    return "Nothing is lost if you bring the key: copy the newest cluster directory to this machine, or add the key to --backup-identity-file";
  }
  if (failure?.code === "BACKUP_UNREACHABLE" || failure?.code === "BACKUP_DENIED") {
    return "Nothing is lost if you repair the access to the backup storage: this member then catches up by itself";
  }
  return undefined;
}

/** Returns what a person should check before choosing, if there is no more specific advice. */
function firstCheckAdvice(isElsewhere: boolean, isRestorable: boolean): string {
  if (isElsewhere) {
    return "The backup was last written from other addresses. If that cluster is the one to keep, it is enough to stop this member. Otherwise stop that cluster first";
  }
  const check =
    "First check --backup-url and the mounts. If a volume or a member with the backup's data still exists, start that one";
  return isRestorable
    ? check
    : `${check}. Autopilot restores no backup at these addresses: once the members are empty, \`walnut doctor\` prints the restore by hand`;
}

/**
 * Returns the choice that agrees with what a person has already given up on other members. It comes
 * first, whatever it loses, because opposite decisions on two members would give up both sides.
 */
function maybeEarlierDecision(
  { own, members, responses }: QuorumFacts,
  { clusterId, voters, memberIds = [] }: BackupEnd,
  cause: Wait["cause"],
): { readonly kind: OrderKind; readonly sentence: string } | undefined {
  // A member that is merely behind has the backup's history, so there are no sides to choose from.
  if (cause === "behind-backup" && memberIds.includes(own.memberId)) return undefined;
  const gaveUp = (cluster: string, ids: readonly string[]): SurveyResponse[] =>
    responses.filter(
      ({ report }) =>
        report?.givenUp?.clusterId === cluster && ids.includes(report.givenUp.memberId),
    );
  const ofBackupMembers = gaveUp(clusterId, memberIds);
  const ofOwnMembers = gaveUp(
    own.clusterId,
    members.map(({ id }) => memberIdText(id)),
  );

  // Sort those members by the history that they gave up. A member whose disk was copied is listed
  // in both histories. It counts for the backup's history only if its files had a different number
  // of forced starts than this member's.
  const gaveUpBackupHistory = ofBackupMembers.filter(
    (each) =>
      !ofOwnMembers.includes(each) || each.report!.givenUp!.forkCount !== (own.forks?.length ?? 0),
  );
  const gaveUpOwnHistory = ofOwnMembers.filter((each) => !ofBackupMembers.includes(each));

  if (gaveUpBackupHistory.length >= majorityOf(voters.length) && gaveUpOwnHistory.length === 0) {
    return {
      kind: "continue",
      sentence: `An operator has already set the backup's history aside on ${namesOf(gaveUpBackupHistory)}`,
    };
  }
  if (gaveUpOwnHistory.length === 0 || gaveUpBackupHistory.length > 0) return undefined;
  return {
    kind: "set-aside",
    sentence: `An operator has already set this member's history aside on ${namesOf(gaveUpOwnHistory)}`,
  };
}
