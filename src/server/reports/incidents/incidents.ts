/**
 * Turns the records of the members into _incidents_: sentences that tell an operator what has
 * happened to the cluster, and why (docs/operate/diagnosis.md#why-did-the-leader-change). `walnut
 * doctor`, the page of `walnut open` and the log of a member show them.
 *
 * No single member knows why the leader has changed. A follower only sees that the heartbeats have
 * stopped, and that looks the same after a stall, a crash and a partition. So each member records
 * what it observes about itself (`events.ts`), and this directory compares those records. For
 * example, if two members were running and neither heard the other, the network has failed.
 *
 * Each occurrence gets one incident, although several members record it. A stall or a silence that
 * the incident of an election describes is not repeated.
 *
 * `records.ts` has queries on the records, `elections.ts` finds the causes of elections, and
 * `causes.ts` has the sentences for the causes.
 */
import { secondsText } from "../../../base/display/durations.ts";
import { AUTOPILOT_ACTIONS, type AutopilotAction } from "../autopilot-codes.ts";
import {
  type Cause,
  type Reason,
  reasonOfEnd,
  reasonOfPartition,
  reasonOfStall,
} from "./causes.ts";
import { changeText, type Election, electionsOf, reasonOfElection } from "./elections.ts";
import { type EventRecord, eventsOf, type MemberEvent } from "./events.ts";
import { overlapMs, type Period, Records, type Remark } from "./records.ts";

/** Something that happened to a cluster. */
export interface Incident {
  /** When it happened, in milliseconds since 1970. */
  readonly time: number;
  /** A partition counts as a `stall`, and an exit with an error as a `stop`. */
  readonly kind: "election" | "stall" | "lost-peer" | "start" | "stop" | "alarm" | "autopilot";
  /**
   * The name of the member at which the cause lies, or else of the member to which the incident
   * happened. It is null if no such member is known.
   */
  readonly member: string | null;
  /**
   * The cause of an election, a stall, an exit with an error, or a start after a crash. It is null
   * for other incidents.
   */
  readonly cause: Cause | null;
  readonly sentence: string;
  /** The length of the stall or the silence that `sentence` describes. */
  readonly ms?: number | undefined;
}

/** A report goes back this far: one hour. */
export const REPORTED_MS = 3_600_000;
/**
 * Equal alarm events that are closer together than this are the same change. Members see an alarm
 * at about the same time, unless a member is behind.
 */
const SAME_ALARM_MS = 60_000;

/**
 * Returns the incidents from the time `since` on, oldest first. The times of all records must be by
 * the same clock (see `byClock`).
 */
export function incidentsOf(
  memberRecords: readonly EventRecord[],
  since: number,
  remark?: Remark,
): Incident[] {
  const records = new Records(memberRecords, remark);
  const elections = electionsOf(records);
  const incidents: Incident[] = [];
  // Another incident describes each of these events.
  const coveredEvents = new Set<MemberEvent>(repeatedAlarms(memberRecords, since));

  for (const election of elections) {
    const reason = reasonOfElection(records, election);
    incidents.push(electionIncident(records, election, reason));
    if (reason.stall !== undefined) coveredEvents.add(reason.stall);
  }

  for (const { memberId, events } of memberRecords) {
    for (const event of events) {
      if (coveredEvents.has(event)) continue;
      const incident = maybeIncident(records, memberId, event, elections);
      if (incident !== undefined) incidents.push(incident);
    }
  }
  return incidents.filter(({ time }) => time >= since).sort((a, b) => a.time - b.time);
}

/**
 * Returns the incident for one event, as far as the member's own record explains it. Returns
 * undefined if the event is not worth a sentence.
 */
export function maybeOwnIncident(record: EventRecord, event: MemberEvent): Incident | undefined {
  const records = new Records(
    [record],
    (id) => `For the cause, run walnut doctor or read the log of ${records.nameOf(id)}.`,
  );
  if (event.kind !== "leader") return maybeIncident(records, record.memberId, event, []);

  const election = electionsOf(records).findLast(({ term }) => term === event.term);
  if (election === undefined) return undefined;
  return electionIncident(records, election, reasonOfElection(records, election));
}

/**
 * Returns the duplicates among the alarm events. Every member records each change of an alarm, and
 * only the earliest event counts.
 */
function repeatedAlarms(memberRecords: readonly EventRecord[], since: number): MemberEvent[] {
  const alarms = memberRecords
    .flatMap((record) => eventsOf(record, "alarm"))
    .filter(({ at }) => at >= since)
    .sort((a, b) => a.at - b.at);

  return alarms.filter(({ alarm, isRaised, at }, position) => {
    const previous = alarms[position - 1];
    const isSameChange = previous?.alarm === alarm && previous.isRaised === isRaised;
    return isSameChange && at - previous.at < SAME_ALARM_MS;
  });
}

function electionIncident(records: Records, election: Election, reason: Reason): Incident {
  const { cause, member, text, ms } = reason;
  const sentence = `${changeText(records, election)} ${text}`;
  const incident: Incident = { time: election.at, kind: "election", member, cause, sentence };
  return ms === undefined ? incident : { ...incident, ms };
}

/**
 * Returns the incident for an event of a member, or undefined if the event needs no incident of its
 * own.
 */
function maybeIncident(
  records: Records,
  memberId: string,
  event: MemberEvent,
  elections: readonly Election[],
): Incident | undefined {
  const member = records.nameOf(memberId);
  const time = event.at;
  switch (event.kind) {
    case "start":
      return startIncident(records, memberId, event);
    case "stop":
      return { time, kind: "stop", member, cause: null, sentence: `${member} stopped.` };
    case "exit": {
      const { cause, text } = reasonOfEnd(member, event);
      return { time, kind: "stop", member, cause, sentence: text };
    }
    case "stall":
      return stallIncident(time, reasonOfStall(member, event));
    case "silence":
      return maybeSilenceIncident(records, memberId, event, elections);
    case "alarm": {
      const sentence = `The alarm ${event.alarm} was ${event.isRaised ? "raised" : "cleared"}.`;
      return { time, kind: "alarm", member: null, cause: null, sentence };
    }
    case "action":
      return { time, kind: "autopilot", member, cause: null, sentence: actionText(member, event) };
    // The incidents of elections describe these events.
    case "leader":
    case "transfer":
      return undefined;
  }
}

function startIncident(records: Records, memberId: string, start: MemberEvent<"start">): Incident {
  const member = records.nameOf(memberId);
  const incident = { time: start.at, kind: "start", member, cause: null } as const;
  if (records.followsWaitingRun(memberId, start)) {
    return { ...incident, sentence: `${member} started. Its last run had ended before it served.` };
  }

  const hasCrashed = start.isUnclean && records.endBefore(memberId, start) === undefined;
  if (hasCrashed) {
    const sentence = `${member} started after a crash, a kill or a power loss.`;
    return { ...incident, cause: "crash", sentence };
  }
  return { ...incident, sentence: `${member} started.` };
}

function actionText(member: string, { action, reason }: MemberEvent<"action">): string {
  const isKnownAction = Object.hasOwn(AUTOPILOT_ACTIONS, action);
  const predicate = isKnownAction ? AUTOPILOT_ACTIONS[action as AutopilotAction] : "acted";
  const reasonText = reason === undefined ? "" : `: ${reason.replace(/\.$/, "")}`;
  return `Autopilot on ${member} ${predicate}${reasonText}.`;
}

function stallIncident(time: number, { cause, member, text, ms }: Reason): Incident {
  return { time, kind: "stall", member, cause, sentence: text, ms };
}

/**
 * Returns the incident for a silence that a member has recorded. Returns undefined if the silence
 * was short, or if another incident describes it.
 */
function maybeSilenceIncident(
  records: Records,
  memberId: string,
  silence: MemberEvent<"silence">,
  elections: readonly Election[],
): Incident | undefined {
  const { peer, at, ms, failure } = silence;
  const { electionMs } = records;
  if (ms < electionMs) return undefined;

  // A stall and an election have their own incidents.
  if (records.wasStalled(memberId, silence) || records.wasStalled(peer, silence)) return undefined;
  const belongsToElection = elections.some(
    ({ former, period }) => [memberId, peer].includes(former) && isInstantIn(at, period),
  );
  if (belongsToElection) return undefined;

  // Both sides record a partition. Only the leader's event becomes an incident.
  if (records.isMutual(memberId, silence)) {
    if (!silence.wasLeader) return undefined;
    const reason = maybePartition(records, memberId, silence);
    return reason === undefined ? undefined : stallIncident(at, reason);
  }

  // A restart of the peer has its own incident, too.
  const widenedSilence = { at: at - electionMs, ms: ms + 2 * electionMs };
  const hasPeerRestarted = eventsOf(records.of(peer), "start").some((start) =>
    isInstantIn(start.at, widenedSilence),
  );
  if (hasPeerRestarted) return undefined;

  const peerName = records.nameOf(peer);
  let sentence = `${records.nameOf(memberId)} heard nothing from ${peerName} for ${secondsText(ms)}.`;
  if (failure === "refused") sentence += ` ${peerName} refused connections.`;
  if (failure === "dns") sentence += " DNS gave no address for it.";
  return { time: at, kind: "lost-peer", member: peerName, cause: null, sentence, ms };
}

/**
 * Explains a mutual silence that a leader has recorded. If the leader lost all its followers at
 * once, it was cut off itself. Otherwise the follower was cut off.
 *
 * A leader that was cut off has a silence for each follower. Only the longest is explained, and the
 * result is undefined for the others.
 */
function maybePartition(
  records: Records,
  leaderId: string,
  silence: MemberEvent<"silence">,
): Reason | undefined {
  const { peer, at, ms } = silence;
  const leaderName = records.nameOf(leaderId);
  const halfTimeoutMs = records.electionMs / 2;

  const overlapping = records.silencesOf(leaderId, { at, ms: halfTimeoutMs });
  const simultaneous = overlapping.filter((other) => other.at > at - halfTimeoutMs);
  const hasLostAllFollowers = records.all.every(
    ({ memberId }) => memberId === leaderId || overlapping.some((other) => other.peer === memberId),
  );
  const wasLeaderCutOff = simultaneous.length >= 2 && hasLostAllFollowers;
  if (!wasLeaderCutOff) {
    const hasDnsFailure = records.hasDnsFailure(leaderId, [silence]);
    return reasonOfPartition(records.nameOf(peer), [leaderName], ms, hasDnsFailure);
  }

  const [longest] = simultaneous
    .filter((other) => records.isMutual(leaderId, other))
    .sort((a, b) => b.ms - a.ms);
  if (longest !== silence) return undefined;
  const peerNames = simultaneous.map((other) => records.nameOf(other.peer));
  return reasonOfPartition(
    leaderName,
    peerNames,
    ms,
    records.hasDnsFailure(leaderId, simultaneous),
  );
}

/** Whether the millisecond that begins at `time` overlaps a period. */
function isInstantIn(time: number, period: Period): boolean {
  return overlapMs({ at: time, ms: 1 }, period) > 0;
}
