/**
 * Finds the elections in the records of the members, and explains why each former leader lost its
 * role.
 *
 * The explanations are tried in this order:
 *
 * 1. The leader handed its role over.
 * 2. The leader kept running, but lost its followers.
 * 3. The leader stalled, or its process ended.
 * 4. The cause is unknown.
 *
 * A wrong cause would send the operator to the wrong place, so two rules hold:
 *
 * - A cause is named only if the member concerned has recorded it. If the other members did not
 *   hear a member, that alone proves nothing about the network.
 * - A cause comes before its effect. What happened to a member after it had fallen silent explains
 *   nothing.
 */
import { groupsOf } from "../../../base/majority.ts";
import { type Reason, reasonOfEnd, reasonOfPartition, reasonOfStall } from "./causes.ts";
import { eventsOf, isStartOrEnd, type MemberEvent, type TransferReason } from "./events.ts";
import { isWithin, overlapMs, type Period, type Records } from "./records.ts";

/**
 * A change of the leader. Several members record it, and this is the `leader` event of the best
 * witness.
 */
export interface Election extends Required<MemberEvent<"leader">> {
  /** The period in which causes are searched: two election timeouts before and after `lostAt`. */
  readonly period: Period;
  /** The ID of the member whose event this is. */
  readonly witness: string;
}

// The following shares are fractions of an election timeout.

/**
 * Followers wait a whole election timeout before they campaign. A stall must cover this share of it
 * to explain the election.
 */
const EXPLAINED_SHARE = 0.7;
/** Two members may disagree by this much on the time of one event. */
const SLACK_SHARE = 0.4;
/**
 * A silence is dated from the last message, which may precede the cause of the silence by this
 * much.
 */
const LAST_HEARD_SHARE = 0.25;

/** Returns one election for each term whose leader followed an earlier leader. */
export function electionsOf(records: Records): Election[] {
  const sightings = records.all.flatMap((record) =>
    eventsOf(record, "leader")
      .filter(hasFormerLeader)
      .map((event) => ({ ...event, witness: record.memberId })),
  );

  return groupsOf(sightings, ({ term }) => term).map((sightingsOfTerm) => {
    // A member that was cut off learns of an election late, and may have missed earlier elections.
    // So the best witness knew the most recent former leader, and saw the election first.
    const best = sightingsOfTerm.toSorted((a, b) => b.formerTerm - a.formerTerm || a.at - b.at)[0]!;
    const period = { at: best.lostAt - 2 * records.electionMs, ms: 4 * records.electionMs };
    return { ...best, period };
  });
}

function hasFormerLeader(event: MemberEvent<"leader">): event is Required<MemberEvent<"leader">> {
  return event.former !== undefined && event.formerTerm !== undefined && event.lostAt !== undefined;
}

/** Returns the sentence that states the result of an election, such as "m2 replaced m3 as leader." */
export function changeText(records: Records, { leader, former }: Election): string {
  const name = records.nameOf(leader);
  if (leader === former) return `${name} lost its leadership, and was elected again.`;
  return `${name} replaced ${records.nameOf(former)} as leader.`;
}

/** Explains why the former leader lost its role. */
export function reasonOfElection(records: Records, election: Election): Reason {
  return (
    maybeTransfer(records, election) ??
    maybeLostFollowers(records, election) ??
    maybeLeaderFellSilent(records, election) ??
    unknownReason(records, election)
  );
}

// ---- 1. The leader handed its role over ----

function maybeTransfer(records: Records, election: Election): Reason | undefined {
  const member = records.nameOf(election.former);
  const reasons = transferReasonsOf(records, election);

  if (reasons.includes("disk")) {
    // If the leader has recorded the stall itself, that gives the more exact sentence.
    const stallReason = maybeStall(records, election, election.former, SLACK_SHARE);
    if (stallReason?.stall !== undefined) return stallReason;
    return { cause: "disk", member, text: `${member} handed over because its disk was stalled.` };
  }
  if (reasons.includes("entries")) {
    const text = `The heartbeats of ${member} reached the others, but its entries did not. Check the MTU of the network.`;
    return { cause: "network", member, text };
  }

  // A planned transfer explains the election only if the successor was told to take over. If the
  // successor's record of the election is missing, that cannot be checked.
  const wasSuccessorTold = reasons.includes("told");
  const hasSuccessorRecord = eventsOf(records.of(election.leader), "leader").some(
    ({ term }) => term === election.term,
  );
  if (hasSuccessorRecord && !wasSuccessorTold) return undefined;

  if (reasons.includes("stop")) {
    return { cause: "stop", member, text: `${member} handed over before it stopped.` };
  }
  if (reasons.includes("request")) {
    return { cause: "transfer", member, text: "A client asked for that." };
  }
  if (reasons.includes("autopilot")) {
    return { cause: "transfer", member, text: "Autopilot asked for that." };
  }
  if (wasSuccessorTold) {
    // A leader also hands over when its disk hangs, and then it cannot record its reason.
    const text = `${member} handed over. Its reason is not on record: a stop, a request or a stalled disk.`;
    return { cause: "unknown", member, text };
  }
  return undefined;
}

/**
 * Returns the reasons of all `transfer` events from the time when the former leader was about to
 * lose its role.
 */
function transferReasonsOf(records: Records, election: Election): TransferReason[] {
  const { formerTerm, period, lostAt, at: electedAt } = election;
  const until = Math.min(lostAt, electedAt) + SLACK_SHARE * records.electionMs;
  return records.all
    .flatMap((record) => eventsOf(record, "transfer"))
    .filter(({ term, at }) => term === formerTerm && at >= period.at && at <= until)
    .map(({ why }) => why);
}

// ---- 2. The leader kept running, but lost its followers ----

/**
 * Explains an election by a partition, or by the stall or the end of a follower that the leader
 * needed for its quorum.
 */
function maybeLostFollowers(records: Records, election: Election): Reason | undefined {
  const { former, formerTerm, period } = election;
  const leaderName = records.nameOf(former);
  const silences = records
    .silencesOf(former, period)
    .filter(({ term, at }) => term === formerTerm && at < election.at);
  // A follower that was lost long before the election has not ended the leadership.
  const recentSilences = silences.filter(({ at }) => at >= period.at);

  // If a follower was running and did not hear the leader either, the network is to blame.
  const mutualSilences = silences.filter((silence) => records.isMutual(former, silence));
  if (recentSilences.some((silence) => mutualSilences.includes(silence))) {
    const peerNames = [...new Set(mutualSilences.map(({ peer }) => records.nameOf(peer)))];
    const ms = Math.min(...mutualSilences.map((silence) => silence.ms));
    const hasDnsFailure = records.hasDnsFailure(former, mutualSilences);
    return reasonOfPartition(leaderName, peerNames, ms, hasDnsFailure);
  }

  // The loss of a single follower does not explain why another member was elected.
  if (election.leader !== former && silences.length < 2) return undefined;

  // Blame the last follower that fell silent while the leader still had its role.
  const newestFirst = recentSilences
    .filter(({ at }) => !hadLostLeadership(records, election, at))
    .toSorted((a, b) => b.at - a.at);
  for (const { peer, at } of newestFirst) {
    const reason =
      maybeStall(records, election, peer, EXPLAINED_SHARE, onsetPeriod(records, at)) ??
      maybeEnd(records, election, peer, at);
    if (reason !== undefined) {
      return { ...reason, text: `${leaderName} had lost its quorum. ${reason.text}` };
    }
  }
  return undefined;
}

// ---- 3. The leader stalled, or its process ended ----

/**
 * Explains an election by a stall or the end of the former leader, at the time when the witness
 * stopped hearing it.
 */
function maybeLeaderFellSilent(records: Records, election: Election): Reason | undefined {
  const { witness, former, lostAt, period } = election;

  // A follower that resumes after a stall reads old heartbeats, so its `lostAt` is too late. If the
  // leader had also lost another follower, it may have stepped down long before.
  const hadLostOtherFollower = records
    .silencesOf(former, period)
    .some(({ peer, at }) => peer !== witness && at < lostAt - records.electionMs);
  const hasWitnessJustResumed = witness !== former && hasJustResumed(records, witness, lostAt);
  if (hasWitnessJustResumed && hadLostOtherFollower) return undefined;

  return (
    maybeStall(records, election, former, EXPLAINED_SHARE, leaderSilenceOnset(records, election)) ??
    maybeEnd(records, election, former, lostAt)
  );
}

/**
 * Returns the period in which the former leader fell silent. A stall that ended before this period,
 * or began after it, has not caused the silence.
 */
function leaderSilenceOnset(records: Records, election: Election): Period {
  const { witness, former, lostAt, period } = election;
  // Only a follower knows when the silence began. The leader only knows when it stepped down.
  if (witness === former) return { at: period.at, ms: lostAt - period.at };
  return onsetPeriod(records, lostAt);
}

// ---- 4. The cause is unknown ----

/** Describes what was observed, without naming a cause. */
function unknownReason(records: Records, { former, lostAt, period }: Election): Reason {
  const name = records.nameOf(former);
  const sentences: string[] = [];
  if (records.hasRefused(former, slackAround(records, lostAt))) {
    sentences.push(`${name} refused connections.`);
  }
  if (records.silencesOf(former, period).length > 0) {
    sentences.push(`${name} was running, but heard nothing from a follower.`);
  }
  const hasLeaderRecord = records.of(former) !== undefined;
  sentences.push(hasLeaderRecord ? "The cause is unknown." : records.remarkOn(former, period));
  return { cause: "unknown", member: null, text: sentences.join(" ") };
}

// ---- Stalls and ends of a leader or a follower ----

/**
 * Explains an election by the longest stall of a member that can have caused it.
 *
 * @param share The stall must overlap the election's period by more than this share of an election
 *   timeout. It must also begin at least that long before the new leader was seen.
 * @param onset A period into which the stall must reach.
 */
function maybeStall(
  records: Records,
  election: Election,
  memberId: string,
  share: number,
  onset = election.period,
): Reason | undefined {
  const { period, former, formerTerm, at: electedAt } = election;
  const requiredMs = share * records.electionMs;

  const stalls = eventsOf(records.of(memberId), "stall").filter((stall) => {
    const isTooLate = memberId === former && isAfterLeadership(records, election, stall);
    const beganInTime = stall.term <= formerTerm && stall.at < electedAt - requiredMs;
    const isLongEnough = overlapMs(stall, period) > requiredMs;
    return !isTooLate && beganInTime && isLongEnough && overlapMs(stall, onset) > 0;
  });
  const [longest] = stalls.toSorted((a, b) => b.ms - a.ms);
  if (longest === undefined) return undefined;

  const name = records.nameOf(memberId);
  if (longest.isMixed === true) {
    // The member is to blame, but the recorded cause may have begun after the election. So the
    // election names no cause, and the stall keeps an incident of its own.
    return reasonOfStall(name, {
      ...longest,
      cause: "unknown",
      client: undefined,
      lackedCpu: undefined,
    });
  }
  return { ...reasonOfStall(name, longest), stall: longest };
}

/**
 * Whether a stall of the former leader began when it had no leadership to lose, because it had
 * already lost it, or had restarted.
 */
function isAfterLeadership(
  records: Records,
  election: Election,
  stall: MemberEvent<"stall">,
): boolean {
  const { former, formerTerm, period } = election;
  if (hadLostLeadership(records, election, stall.at)) return true;
  const restart = eventsOf(records.of(former), "start").find(
    ({ term, at }) => term >= formerTerm && at >= period.at,
  );
  return restart !== undefined && stall.at >= restart.at;
}

/**
 * Explains an election by the end of a member's process, if that is why the member fell silent at
 * `silentAt`.
 */
function maybeEnd(
  records: Records,
  election: Election,
  memberId: string,
  silentAt: number,
): Reason | undefined {
  const member = records.nameOf(memberId);
  const onset = slackAround(records, silentAt);

  // Find what the member did next. During the onset, only a start or an end counts.
  const laterEvents = records.of(memberId)?.events.filter(({ at }) => at >= onset.at) ?? [];
  const next = laterEvents.find((event) => isStartOrEnd(event) || !isWithin(event.at, onset));

  // The member has recorded its end.
  if (next?.kind === "stop" || next?.kind === "exit") {
    if (!isWithin(next.at, onset)) return undefined;
    // The clocks can disagree by more than an election takes. Then only a closed port shows that
    // the end came first.
    const endedBeforeElection =
      next.at <= election.at ||
      (next.term <= election.formerTerm && records.hasRefused(memberId, onset));
    // If the leader ended after a long stall, its followers had already given up on it.
    const endedAfterLeadership =
      memberId === election.former &&
      (hasJustResumed(records, memberId, next.at) || hadLostLeadership(records, election, next.at));
    return endedBeforeElection && !endedAfterLeadership ? reasonOfEnd(member, next) : undefined;
  }

  // Otherwise only a start after a crash shows an end. If that start has a later term, the member
  // has run again in between, and its record of that run is lost.
  const hasCrashed = next?.kind === "start" && next.isUnclean && next.term <= election.formerTerm;
  if (!hasCrashed) return undefined;
  if (records.hasRefused(memberId, onset)) {
    return reasonOfEnd(member, records.endBefore(memberId, next));
  }
  const text = `${member} fell silent, and did not stop cleanly. The cause is unknown: it hung until it was killed, or its machine failed.`;
  return { cause: "unknown", member, text };
}

/**
 * Whether the former leader's own record shows that it had stepped down, or had lost all other
 * members, before a time. What began after that explains nothing.
 */
function hadLostLeadership(records: Records, election: Election, time: number): boolean {
  const { former, formerTerm } = election;
  const record = records.of(former);
  if (record === undefined) return false;

  const ownSighting = eventsOf(record, "leader").find(
    (event) => event.former === former && event.formerTerm === formerTerm,
  );
  if (ownSighting?.lostAt !== undefined && ownSighting.lostAt < time) return true;

  // A record does not say which members vote, so only the loss of all members proves the loss of
  // the quorum. Members are compared by name, because a replaced member keeps its name.
  const ongoingSilences = eventsOf(record, "silence").filter(
    (silence) =>
      silence.at < time - LAST_HEARD_SHARE * records.electionMs && isWithin(time, silence),
  );
  const silentNames = new Set(ongoingSilences.map(({ peer }) => record.names[peer]));
  const peerNames = Object.values(record.names).filter((name) => name !== record.names[former]);
  return peerNames.length > 0 && peerNames.every((name) => silentNames.has(name));
}

/** Whether a member had a stall of at least an election timeout that ended at about this time. */
function hasJustResumed(records: Records, memberId: string, time: number): boolean {
  return eventsOf(records.of(memberId), "stall").some(
    ({ at, ms }) => ms >= records.electionMs && isWithin(at + ms, slackAround(records, time)),
  );
}

/** Returns the first part of a silence that begins at `silentAt`. */
function onsetPeriod({ electionMs }: Records, silentAt: number): Period {
  return { at: silentAt, ms: EXPLAINED_SHARE * electionMs };
}

/** Returns the period in which another member may have recorded an event of this time. */
function slackAround({ electionMs }: Records, time: number): Period {
  return { at: time - SLACK_SHARE * electionMs, ms: 2 * SLACK_SHARE * electionMs };
}
