/**
 * A member with autopilot restarts, and finds that the backup has entries that its log lacks, or a
 * different history. It does not serve, and asks a person what to do. This file writes that
 * question, and the two commands that answer it:
 *
 * - `walnut autopilot continue` keeps the member's data, and continues the backup from that data.
 * - `walnut autopilot set-aside` moves the member's files away, to make way for the backup's data.
 *
 * The member cannot decide by itself, because two accidents look the same. Its disk may have been
 * reverted to an old state, and then the backup is right. Or a clone (a cluster started from copies
 * of the disks) may have written to the backup from the same addresses, and then the member is
 * right. So the member shows the facts, and never claims that a choice loses nothing.
 *
 * A _hand-over_ (`walnut archive hand-over`) names the cluster that may write the backup next.
 */
import { majorityOf } from "../../base/majority.ts";
import { shellWord } from "../../base/display/shell-word.ts";
import { timeText, type WaitBrief } from "../../server/reports/wait-brief.ts";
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

/**
 * How the member's log differs from the backup:
 *
 * - `behind-backup`: the backup has entries after the end of the log.
 * - `forked`: the two have diverged, so they are different histories.
 * - `replaced`: another cluster has taken the backup over from this member's cluster.
 */
export type BackupCause = "behind-backup" | "forked" | "replaced";
/** The last entry of the backup, with the cluster and the members that wrote it. */
type BackupEnd = NonNullable<BackupFacts["end"]>;

export interface BackupChoiceFacts extends QuorumFacts {
  /** The client writes in the log that `own.revision` does not include yet, as after a crash. */
  readonly unappliedWrites?: number | undefined;
  /**
   * Whether a majority of the voters was just restored, while the backup was written by an earlier
   * restored cluster with the same cluster ID.
   */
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

/**
 * A question that only a person can answer (`text`). The other two fields say, for each command,
 * which answer makes it the right one.
 */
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
  // A restored cluster takes the backup over from the original cluster. But the original takes it
  // back if a person runs `continue` on its old disk. Either cluster may therefore be the one that
  // was replaced, so the question does not say which of them was restored.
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

/**
 * A person who has just restored the members presumably wants the restored data. So `continue` is
 * offered first, with this advice.
 */
const RESTORED_AGAIN = {
  kind: "continue",
  sentence:
    "This member was just restored, with the cluster ID of an earlier cluster. To keep the restored data, continue. If clients such as " +
    "Patroni reject a lower term, restore all members again with a new --initial-cluster-token instead",
} as const;

const BEFORE_CONTINUE = "First stop any members that have the backup's data";
/**
 * After `continue`, clients may have seen revisions that only the backup has. A sole voter bumps
 * its revision, but a cluster of several voters cannot, so its choice carries this warning.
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
  // Machines at other addresses have written the backup, and may be an accidental clone. This
  // member may then have the only disk from which the real cluster can serve, so `continue` comes
  // first, however many writes it loses. The cause `replaced` is excluded, because the other
  // cluster was then restored, and is not a clone.
  const mayBeCloneElsewhere = isElsewhere && earlierDecision === undefined && cause !== "replaced";
  const wrongIdBrief = maybeWrongId(facts, backup);

  // 2. Pick the question, and word the choice for each answer.
  let question = QUESTIONS[cause];
  if (wrongIdBrief) question = QUESTIONS["wrong-id"];
  else if (isRestoredAgain) question = QUESTIONS["restored-again"];
  else if (mayBeCloneElsewhere) question = QUESTIONS.elsewhere;
  const conflict = {
    facts,
    backup,
    cause,
    question,
    isElsewhere,
    isRestorable,
    hasWrongId: wrongIdBrief !== undefined,
  };
  const setAsideProposal = proposeSetAside(conflict);
  const continueProposal = proposeContinue(conflict);

  // 3. Put the choice that loses less first, unless a situation from step 1 favors one. If this
  //    member cannot decrypt the backup, it cannot restore it, so only `continue` is offered.
  const prefersOwnData = hasHigherRevision(conflict) || Boolean(backup.counts?.damage);
  const proposalsByLoss = sortByLoss(
    prefersOwnData ? [continueProposal, setAsideProposal] : [setAsideProposal, continueProposal],
  );
  const firstKind = mayBeCloneElsewhere || wrongIdBrief ? "continue" : earlierDecision?.kind;
  const rankOf = ({ kind }: Proposal): number => (kind === firstKind ? 0 : 1);
  const choices = proposalsByLoss
    .filter((each) => each === continueProposal || !backup.lacksKey)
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
  /** Whether the backup was last written by machines that this member has never known. */
  readonly isElsewhere: boolean;
  /**
   * Whether autopilot would restore the backup by itself once the members are empty. That depends
   * on whether their configured addresses match those of the cluster that wrote it.
   */
  readonly isRestorable: boolean;
  /** Whether a hand-over of the backup has named a member's ID instead of the cluster's ID. */
  readonly hasWrongId: boolean;
}

/** Returns the choice `set-aside`, which gives up this member's data for the backup's. */
function proposeSetAside(conflict: BackupConflict): Proposal {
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
function proposeContinue({ facts, backup, cause, question }: BackupConflict): Proposal {
  const backupWrites = backup.counts?.backup;
  const hasOtherMembers = facts.members.length > 1;

  const warnings = [BEFORE_CONTINUE];
  const voterCount = facts.members.filter(({ isLearner }) => !isLearner).length;
  if (voterCount > 1) warnings.push(NO_REVISION_BUMP);
  // A log that is too short to compare may seem forked although it has the backup's history.
  // `continue` then tells the backup to expect a different history. If a member with a longer log
  // becomes the leader, and that log matches the backup, its uploads are rejected. The person must
  // then hand the backup over a second time.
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
 * Whether the backup belongs to this cluster, and this member has a higher revision than the
 * backup.
 *
 * The choices are normally ranked by the number of writes that each loses. If those cannot be
 * counted, the revisions still show which side has had more writes. This is checked even for a log
 * that seems to be behind the backup, because it may end with a write that the backup lacks.
 */
function hasHigherRevision({ facts, backup, cause }: BackupConflict): boolean {
  const { own } = facts;
  const end = backup.end!;
  // A bump raises the revision without any write, so bumps past the backup's revision are
  // subtracted.
  const ownBumps = (own.raises ?? []).filter(({ to }) => to > (end.revision ?? 0));
  // After a crash, the log may have writes that the revision does not include yet. Their number is
  // only an estimate, so it is added only if the histories are known to have forked.
  const unappliedWrites = cause === "forked" ? (facts.unappliedWrites ?? 0) : 0;
  const revision = revisionWithoutBumps(ownBumps, own.revision) + unappliedWrites;
  return end.clusterId === own.clusterId && revision > (end.revision ?? Infinity);
}

/** Whether the backup was last written by machines that this member has never known. */
function isFromElsewhere({ self, list, members, own }: QuorumFacts, end: BackupEnd): boolean {
  const knownUrls = [self, ...list.addresses, ...members].flatMap(({ peerUrls }) => peerUrls);
  // Unknown addresses have two explanations. A clone runs on copied disks, so it has member IDs
  // that this member knows. If the backup has this cluster's ID but none of those member IDs, the
  // cluster itself has replaced all its machines, one at a time. That does not count as elsewhere.
  const hasReplacedAllMembers =
    end.clusterId === own.clusterId &&
    end.memberIds?.every((id) => !members.some((each) => memberIdText(each.id) === id)) === true;
  return !hasReplacedAllMembers && sharesNoAddress(knownUrls, end.voters.flat());
}

/** Says how many writes of the backup this member lacks, and when they were made. */
function describeLaterWrites({ counts, end }: BackupFacts): string {
  if (counts?.backup === undefined) {
    return `The backup's writes cannot be counted, and end at ${timeText(end!.at)}`;
  }
  const lackedWritesText = `The backup has ${writesText(counts.backup)} that this member lacks`;
  if (counts.backup === 0 || counts.backupSpan === undefined) return lackedWritesText;
  const [from, to] = counts.backupSpan.map(timeText);
  return `${lackedWritesText}, ${from === to ? `made at ${from}` : `made from ${from} to ${to}`}`;
}

/**
 * Describes the loss of `set-aside` when the backup has every write of this member. The choice is
 * still not harmless: a clone or a test may have added writes to the backup, which change or delete
 * keys, and the restored cluster would serve the result.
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
 * A person may hand the backup over with a member's ID where the cluster's ID belongs. This
 * function recognizes that mistake, and returns its description and the corrected command
 * (`cure`).
 *
 * It returns undefined if the backup may have writes that this member lacks. The member's disk may
 * then be old, and the corrected hand-over would drop those writes.
 */
function maybeWrongId(
  { self, own, members }: QuorumFacts,
  { url, end, counts }: BackupFacts,
): Partial<WaitBrief> | undefined {
  const namedMember = members.find(({ id }) => memberIdText(id) === end!.successor);
  if (namedMember === undefined || counts?.backup !== 0) return undefined;
  return {
    finding: `the backup at ${url} was handed over to ${end!.successor}, which is the ID of the member ${end!.successor === own.memberId ? self.name : namesOf([namedMember])}, and not that of its cluster`,
    advice: "Repeat the hand-over with the cluster's ID. This member then serves all its data",
    cure: `walnut archive hand-over ${shellWord(url)} --cluster-id ${own.clusterId}`,
  };
}

/** Returns advice if the backup is damaged, or its key or the access to its storage is missing. */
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
 * A person may already have run `set-aside` on other members in this conflict. This function
 * returns the command that agrees with that decision, and a sentence that says so. It returns
 * undefined if there was no clear decision.
 *
 * That command is offered first, whatever it loses. Otherwise the person might give up one history
 * on some members and the other history on the rest, and so give up both.
 */
function maybeEarlierDecision(
  { own, members, responses }: QuorumFacts,
  { clusterId, voters, memberIds = [] }: BackupEnd,
  cause: Wait["cause"],
): { readonly kind: OrderKind; readonly sentence: string } | undefined {
  // A member that is merely behind has the backup's history, so there are no sides to choose from.
  if (cause === "behind-backup" && memberIds.includes(own.memberId)) return undefined;
  const membersSetAside = (cluster: string, ids: readonly string[]): SurveyResponse[] =>
    responses.filter(
      ({ report }) =>
        report?.givenUp?.clusterId === cluster && ids.includes(report.givenUp.memberId),
    );
  const ofBackupMembers = membersSetAside(clusterId, memberIds);
  const ofOwnMembers = membersSetAside(
    own.clusterId,
    members.map(({ id }) => memberIdText(id)),
  );

  // Find out which history each of those members gave up. Usually its member ID tells. But a copied
  // disk keeps its ID, so that ID occurs in both histories. Such a member counts for the backup's
  // history if its files had gone through a different number of forced starts (as with
  // `--force-new-cluster`) than this member's. Otherwise it counts for neither.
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
