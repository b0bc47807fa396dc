/**
 * During a partition, a person may force one member to go on alone (as with `--force-new-cluster`)
 * while the others keep running. The cluster then has two histories. This file is how autopilot
 * settles that conflict.
 *
 * Both sides may have acknowledged writes, and the histories cannot be merged, so a person must
 * give one up. One command on any member of either side is enough: that member reports the
 * decision, and the members of the side that loses move their files aside.
 */
import { revisionWithoutBumps } from "../../storage/data-directory/revision-bumps.ts";
import { maybeForkBetween, maybeGivenUpOn, sideOf } from "../history/other-history.ts";
import { ownSide, peerSide } from "../history/sides.ts";
import type { CountWrites } from "../history/write-counts.ts";
import type { Wait } from "../journal.ts";
import { GIVEN_UP } from "../next-start.ts";
import {
  sortByLoss,
  continueChoice,
  lossText,
  offer,
  setAsideChoice,
  type Offerer,
} from "../orders/choices.ts";
import type { MemberHistory } from "../report.ts";
import type { Run } from "../run.ts";
import { namesOf, type SurveyResponse, type MemberAddress } from "../survey.ts";

/** What a member knows about its own side of a conflict. */
export interface ConflictFacts extends Offerer {
  /** The members of this side, if they are known. */
  readonly members?: readonly MemberAddress[];
  /** Whether this member keeps serving during the conflict. */
  readonly isServing?: boolean;
  /** The clients' writes in its log that `own.revision` does not include yet, as after a crash. */
  readonly unappliedWrites?: number | undefined;
}

/** How many writes each side would lose. */
export interface SideCounts {
  /** The client writes on this side since the fork; undefined if they cannot be counted. */
  readonly ownWrites: number | undefined;
  /**
   * The number of client writes that the other side reports since the fork. It is undefined if that
   * side would not move its files aside after a person's decision on this member.
   */
  readonly other: { readonly count?: number | undefined } | undefined;
  /** How long this member reports a person's decision to the others. */
  readonly reportingMs: number;
}

/**
 * The warning that the counts of writes may be too low. A count covers the entries from the fork to
 * the commit index, and both ends can be wrong. A crash can lose the newest commit index. A forced
 * start keeps uncommitted entries, and its side cannot tell which of them the other side has too.
 */
const COUNTS_LIMIT = "The counts can lack writes from around a crash or the forced start";

/**
 * Returns the wait that offers the choice between the two histories. People take the first choice,
 * so it is the choice that loses less, and both sides put the same history first.
 *
 * @param peer A member of the other side. Its response must include its history.
 */
export function conflictWait(
  facts: ConflictFacts,
  peer: SurveyResponse,
  { ownWrites, other, reportingMs }: SideCounts,
): Wait {
  const { own, members, dataDir } = facts;
  const name = namesOf([peer]);
  const history = peer.report!.history!;
  const sides = { own: sideOf(own), other: sideOf(history), reportingMs };
  const manualAdvice = `To keep this member's data, stop ${name} and the other members of its side, run \`walnut autopilot set-aside\` on their data directories, and start them again`;
  const state =
    facts.isServing === true
      ? "Both sides acknowledge writes that the other side never gets, so stop the clients. No member is added or removed"
      : "This member does not serve, and keeps its files";
  const brief = {
    finding: `this member and ${name} have different histories of one cluster, because at least one of them was forced to go on alone or was restored. ${state}`,
    sides: [ownSide(own, members), peerSide(peer)],
    question: "Which of the two histories do your clients need?",
    advice: `${COUNTS_LIMIT}. ${other === undefined ? manualAdvice : "One command on one member settles this for all members that run"}`,
  };

  // Keeping this side is offered only if the other side would obey.
  const join = setAsideChoice({
    condition: `If they need that of ${name}`,
    member: "joins",
    others: name,
    lostWrites: ownWrites,
  });
  const keep = continueChoice({
    condition: "If they need this member's",
    lostWrites: other?.count,
    loses: lossText(other?.count, `the side of ${name} has`),
    more: `${name} and the other members of its side move their files to directories that are never deleted, and join this member. That may not happen if the opposite is chosen on another member`,
  });
  const choices = [
    { ...join, does: `${join.does}. The other members of this side do the same` },
    ...(other ? [keep] : []),
  ];

  const rankedChoices = sortByLoss(
    isOwnSidePreferred(facts, history) ? choices.toReversed() : choices,
  );

  // An offer of choices normally becomes invalid when the member's log grows. But a member that
  // serves gets new entries all the time, so this offer names the index of the fork instead of the
  // end of the log.
  const historyAtFork = {
    ...own,
    last: { ...own.last, index: maybeForkBetween(own, history)?.index ?? 0 },
  };
  return {
    ...offer({ dataDir, own: historyAtFork }, "forked", brief, rankedChoices, "side"),
    sides,
  };
}

/**
 * Breaks the tie if the counts of writes do not rank the choices. Returns true if keeping this
 * member's history is offered first.
 *
 * The side with the higher revision is preferred, not counting bumps (jumps of the revision without
 * writes). If the revisions are equal, a member that does not serve prefers the other side. A
 * member that serves compares the identifiers of the two sides, so that both sides reach the same
 * result.
 */
function isOwnSidePreferred(facts: ConflictFacts, other: MemberHistory): boolean {
  const { own } = facts;
  const ownRevision =
    revisionWithoutBumps(own.raises ?? [], own.revision) + (facts.unappliedWrites ?? 0);
  const otherRevision = revisionWithoutBumps(other.raises ?? [], other.revision);
  if (ownRevision !== otherRevision) return ownRevision > otherRevision;
  return facts.isServing === true && sideOf(own) < sideOf(other);
}

/**
 * Counts the writes since the fork on both sides, and returns the `conflictWait` with these counts.
 *
 * @throws The cause of the run's end.
 */
export async function waitWithCounts(
  run: Run,
  facts: ConflictFacts,
  peer: SurveyResponse,
  count: CountWrites,
): Promise<Wait> {
  const { index: writesAfter = 0, term: forkTerm } =
    maybeForkBetween(facts.own, peer.report!.history!) ?? {};
  const [response] = await run.ask([peer], () => ({ id: run.self.process, writesAfter, forkTerm }));
  // If the response is lost, assume that the peer obeys decisions. Otherwise the choice to keep
  // this side would disappear, although it may lose less.
  const other = response!.report === undefined ? {} : response!.report.writes;
  const ownWrites = await run.race(count(writesAfter, forkTerm));
  return conflictWait(facts, peer, {
    ownWrites,
    other,
    reportingMs: 3 * run.context.timing.givenUpMs,
  });
}

/**
 * If a person has decided, on another member, to give up this member's history, this function
 * restarts the member with the plan to move its files aside.
 */
export function obeyDecision(
  run: Run,
  own: MemberHistory,
  responses: readonly SurveyResponse[],
): void {
  const peer = maybeGivenUpOn(own, run.context.orders.decision, responses);
  if (peer === undefined) return;
  const finding = `an operator has chosen, on ${namesOf([peer])}, to keep another history than this member's`;
  run.startAgain({ ...GIVEN_UP, finding });
}
