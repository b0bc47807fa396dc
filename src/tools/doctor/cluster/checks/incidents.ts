/**
 * The check `incidents` of `walnut doctor`: whether elections, crashes or stalls have been frequent
 * lately (docs/operate/diagnosis.md#why-did-the-leader-change). A stall is a period in which a
 * member's thread or disk is late.
 *
 * Members of Walnut record events, from which `server/reports/incidents` builds incidents with
 * their causes. etcd records none, so for etcd only a few counters in its metrics are left.
 */
import { secondsText } from "../../../../base/display/durations.ts";
import { counted } from "../../../../base/display/counted.ts";
import {
  isOrderly,
  reasonOfEnd,
  reasonOfStall,
} from "../../../../server/reports/incidents/causes.ts";
import {
  type EventRecord,
  eventsOf,
  type MemberEvent,
} from "../../../../server/reports/incidents/events.ts";
import {
  type Incident,
  incidentsOf,
  REPORTED_MS,
} from "../../../../server/reports/incidents/incidents.ts";
import { Records, type Period } from "../../../../server/reports/incidents/records.ts";
import { groupsOf } from "../../../../base/majority.ts";
import { type RespondingMember, type ClusterView, idsOf, nameOf } from "../cluster-view.ts";
import { isKnown } from "../../../../readers/cluster/facts.ts";
import { type Outcome, type Problem, step } from "../finding.ts";

/**
 * The thresholds are the same as in the alerts. They limit the number of elections, the number of a
 * member's crashes, and the total time of its stalls, each within `RECENT_MS`.
 */
const RECENT_MS = 15 * 60_000;
const ELECTIONS_MAX = 3;
const CRASHES_MAX = 2;
const STALLED_MS_MAX = 10_000;

/** A sync that takes longer than this costs etcd its leadership. */
const LONG_SYNC_MS = 1_024;

/** Returns the incidents of the last hour, oldest first. */
export function incidentsIn(cluster: ClusterView): Incident[] {
  const records = cluster.responding.flatMap((member) => eventRecordOf(member) ?? []);
  const since = Date.parse(cluster.facts.time) - REPORTED_MS;
  return incidentsOf(records, since, (id, period) => maybeRemarkFromMetrics(cluster, id, period));
}

export function checkIncidents(cluster: ClusterView): Outcome {
  const since = Date.parse(cluster.facts.time) - RECENT_MS;
  const gaps = [
    ...cluster.gaps(({ events }) => events ?? {}, cluster.responding),
    ...cluster.unaskedGaps,
  ];
  if (!cluster.responding.some(eventRecordOf)) {
    return { ...checkLeaderChanges(cluster, since), gaps };
  }

  const recent = incidentsIn(cluster).filter(({ time, ms = 0 }) => time + ms >= since);
  // An election is orderly if the leader was stopped, or has transferred the leadership.
  const elections = recent.filter(({ kind, cause }) => kind === "election" && !isOrderly(cause));
  const stalls = recent.filter(({ kind }) => kind === "stall");
  return {
    seen: `${counted(elections.length, "unplanned election")} and ${counted(stalls.length, "other stall")} in 15 minutes`,
    findings: [
      ...(elections.length > ELECTIONS_MAX ? [electionsProblem(cluster, elections)] : []),
      ...cluster.responding.flatMap((member) => maybeCrashesProblem(member, since) ?? []),
      ...cluster.responding.flatMap((member) => maybeStallsProblem(cluster, member, recent) ?? []),
    ],
    gaps,
  };
}

/** Returns the stalls that the member has recorded in the last 15 minutes. */
export function recentStalls(
  { facts }: ClusterView,
  member: RespondingMember,
): MemberEvent<"stall">[] {
  const since = Date.parse(facts.time) - RECENT_MS;
  return eventsOf(eventRecordOf(member), "stall").filter(({ at, ms }) => at + ms >= since);
}

/** Adds up the durations of several periods. */
export function totalMs(periods: readonly Pick<Period, "ms">[]): number {
  return periods.reduce((total, { ms }) => total + ms, 0);
}

function eventRecordOf({ state: { events } }: RespondingMember): EventRecord | undefined {
  return events !== null && isKnown(events) ? events : undefined;
}

/** Reports frequent unplanned elections. Its steps describe the last election of each cause. */
function electionsProblem({ facts }: ClusterView, elections: readonly Incident[]): Problem {
  const involved = facts.members.filter((member) =>
    elections.some((election) => election.member === nameOf(member)),
  );
  return {
    code: "frequent-elections",
    severity: "warning",
    members: idsOf(involved),
    summary: `There were ${elections.length} unplanned elections in the last 15 minutes. Writes wait during each one.`,
    steps: groupsOf(elections, ({ cause }) => cause).map((group) =>
      step(`${group.length} like this one: ${withoutFullStop(group.at(-1)!.sentence)}`),
    ),
  };
}

/**
 * Reports a member that was stalled for too long. A network partition counts as a stall, because
 * the member served no writes. The check `leader` reports a partition that has not ended yet.
 */
function maybeStallsProblem(
  cluster: ClusterView,
  member: RespondingMember,
  recentIncidents: readonly Incident[],
): Problem | undefined {
  const name = nameOf(member);
  const ownStalls = recentStalls(cluster, member).map((stall) => ({
    ms: stall.ms,
    text: reasonOfStall(name, stall).text,
  }));
  const partitions = recentIncidents
    .filter((incident) => member.state.hasLeader && incident.member === name)
    .filter(({ cause }) => cause === "network" || cause === "dns")
    .map(({ ms = 0, sentence }) => ({ ms, text: sentence }));

  // Stalls and partitions may overlap, so only the kind with the longer total time counts.
  const stalls = totalMs(partitions) > totalMs(ownStalls) ? partitions : ownStalls;
  if (totalMs(stalls) <= STALLED_MS_MAX) return undefined;

  const longest = stalls.toSorted((a, b) => b.ms - a.ms)[0]!;
  const present = member.state.isStalled ? "Its disk still hangs." : "It responds now.";
  return {
    code: "stalls",
    severity: "warning",
    members: [member.id],
    summary: `${name} was stalled for ${secondsText(totalMs(stalls))} in the last 15 minutes. ${present}`,
    steps: [step(`The longest stall: ${withoutFullStop(longest.text)}`)],
  };
}

/** Reports a member that has too often started without an orderly stop before. */
function maybeCrashesProblem(member: RespondingMember, since: number): Problem | undefined {
  const record = eventRecordOf(member);
  if (record === undefined) return undefined;
  const uncleanStarts = eventsOf(record, "start").filter(
    ({ at, isUnclean }) => isUnclean && at >= since,
  );
  if (uncleanStarts.length <= CRASHES_MAX) return undefined;

  const name = nameOf(member);
  const lastEnd = new Records([record]).endBefore(record.memberId, uncleanStarts.at(-1)!);
  return {
    code: "frequent-crashes",
    severity: "warning",
    members: [member.id],
    summary: `${name} started ${uncleanStarts.length} times in the last 15 minutes without an orderly stop before.`,
    steps: [step(`The last time, ${withoutFullStop(reasonOfEnd(name, lastEnd).text)}`)],
  };
}

/**
 * Judges a cluster without events by etcd's counter of leaders. That counter begins at a member's
 * start, and does not tell when or why the leader changed. So it shows frequent elections only on a
 * member that has started after `since`.
 */
function checkLeaderChanges(cluster: ClusterView, since: number): Outcome {
  // The first leader that a member sees is not a change.
  const runs = cluster.responding.flatMap((member) => {
    const { run } = member.state;
    return run === null ? [] : [{ member, startedAt: run.startedAt, changes: run.leaders - 1 }];
  });
  if (runs.length === 0) return { seen: "" };

  const mostChanges = Math.max(0, ...runs.map(({ changes }) => changes));
  const seen = `at most ${counted(mostChanges, "leader change")} since a member started`;
  const unstable = runs.find(
    ({ startedAt, changes }) => startedAt >= since && changes > ELECTIONS_MAX,
  );
  if (unstable === undefined) return { seen };

  const sentences = [
    `${nameOf(unstable.member)} has seen ${unstable.changes} leader changes in the last 15 minutes. The cause is unknown.`,
    ...cluster.responding.flatMap((member) => maybeLongSyncsSentence(member) ?? []),
  ];
  return {
    seen,
    findings: [
      {
        code: "frequent-elections",
        severity: "warning",
        members: [unstable.member.id],
        summary: sentences.join(" "),
        steps: [],
      },
    ],
  };
}

/** Says what the metrics show about a former leader that records no events, such as etcd. */
function maybeRemarkFromMetrics(
  cluster: ClusterView,
  memberId: string,
  { at }: Period,
): string | undefined {
  const member = cluster.responding.find(({ id }) => id === memberId);
  // `events` is null for a member that records none.
  if (member === undefined || member.state.events !== null) return undefined;

  const hasRestartedSince = (member.state.run?.startedAt ?? 0) >= at;
  const evidence = hasRestartedSince
    ? "Its process was started again later."
    : (maybeLongSyncsSentence(member) ?? "Its metrics show no long sync.");
  return `The cause is unknown, because ${nameOf(member)} records no events. ${evidence}`;
}

function maybeLongSyncsSentence(member: RespondingMember): string | undefined {
  const { disk } = member.state;
  if (!isKnown(disk)) return undefined;

  const { count, buckets } = disk.logSyncs;
  const shortCount = buckets.findLast(({ upToMs }) => upToMs <= LONG_SYNC_MS)?.count ?? count;
  const longCount = count - shortCount;
  if (longCount === 0) return undefined;
  return `Since its start, ${nameOf(member)} has had ${counted(longCount, "log sync")} of more than a second.`;
}

function withoutFullStop(sentence: string): string {
  return sentence.replace(/\.$/, "");
}
