/**
 * What has happened lately, from the events of Walnut's members and the metrics of etcd's
 * (docs/operate/incidents.md).
 */
import { secondsText } from "../../../../base/display/durations.ts";
import { counted } from "../../../../base/display/counted.ts";
import { isOrderly, reasonOfEnd, reasonOfStall } from "../../../../base/incidents/causes.ts";
import { type EventRecord, eventsOf, type MemberEvent } from "../../../../base/incidents/events.ts";
import { type Incident, incidentsOf, REPORTED_MS } from "../../../../base/incidents/incidents.ts";
import { Records, type Period } from "../../../../base/incidents/records.ts";
import { groupsOf } from "../../../../base/majority.ts";
import { type Answering, type ClusterView, idsOf, nameOf } from "../cluster-view.ts";
import { isKnown } from "../facts.ts";
import { type Outcome, type Problem, step } from "../finding.ts";

/**
 * The same thresholds as in the alerts: the number of elections and of crashes, and the total time
 * of stalls, within `RECENT_MS`.
 */
const RECENT_MS = 15 * 60_000;
const ELECTIONS_MAX = 3;
const CRASHES_MAX = 2;
const STALLED_MS_MAX = 10_000;
/** A sync that takes longer costs etcd its leadership. */
const LONG_SYNC_MS = 1_024;

const recordOf = ({ state: { events } }: Answering): EventRecord | undefined =>
  events !== null && isKnown(events) ? events : undefined;

/** The incidents of the last hour, the oldest first. */
export function incidentsIn(cluster: ClusterView): Incident[] {
  const records = cluster.answering.flatMap((member) => recordOf(member) ?? []);
  return incidentsOf(records, Date.parse(cluster.facts.time) - REPORTED_MS, (id, around) =>
    maybeRemark(cluster, id, around),
  );
}

/** Elections that nobody asked for, crashes and stalls. */
export function checkIncidents(cluster: ClusterView): Outcome {
  const since = Date.parse(cluster.facts.time) - RECENT_MS;
  const gaps = [
    ...cluster.gaps(({ events }) => events ?? {}, cluster.answering),
    ...cluster.unaskedGaps,
  ];
  if (!cluster.answering.some(recordOf)) return { ...outcomeOfMetrics(cluster, since), gaps };
  const recent = incidentsIn(cluster).filter(({ time, ms = 0 }) => time + ms >= since);
  const elections = recent.filter(({ kind, cause }) => kind === "election" && !isOrderly(cause));
  const stalls = recent.filter(({ kind }) => kind === "stall");
  return {
    seen: `${counted(elections.length, "unplanned election")} and ${counted(stalls.length, "other stall")} in 15 minutes`,
    findings: [
      ...(elections.length > ELECTIONS_MAX ? [frequentElections(cluster, elections)] : []),
      ...cluster.answering.flatMap((member) => maybeCrashes(member, since) ?? []),
      ...cluster.answering.flatMap((member) => maybeStalls(cluster, member, recent) ?? []),
    ],
    gaps,
  };
}

function frequentElections({ facts }: ClusterView, elections: readonly Incident[]): Problem {
  const byCause = groupsOf(elections, ({ cause }) => cause);
  return {
    code: "frequent-elections",
    severity: "warning",
    members: idsOf(
      facts.members.filter((each) => elections.some(({ member }) => member === nameOf(each))),
    ),
    summary: `There were ${elections.length} unplanned elections in the last 15 minutes. Writes wait during each one.`,
    steps: byCause.map((alike) =>
      step(`${alike.length} like this one: ${alike.at(-1)!.sentence.replace(/\.$/, "")}`),
    ),
  };
}

/** The stalls that the member has recorded in the last 15 minutes. */
export function recentStalls({ facts }: ClusterView, member: Answering): MemberEvent<"stall">[] {
  return eventsOf(recordOf(member), "stall").filter(
    ({ at, ms }) => at + ms >= Date.parse(facts.time) - RECENT_MS,
  );
}

export const totalMs = (spans: readonly Pick<Period, "ms">[]): number =>
  spans.reduce((sum, { ms }) => sum + ms, 0);

/**
 * A partition counts as a stall, since the member served no writes. The check of the leader reports
 * a partition that still lasts.
 */
function maybeStalls(
  cluster: ClusterView,
  member: Answering,
  recent: readonly Incident[],
): Problem | undefined {
  const name = nameOf(member);
  const partitions = recent.filter(
    (each) => each.member === name && (each.cause === "network" || each.cause === "dns"),
  );
  const own = recentStalls(cluster, member).map((stall) => ({
    ms: stall.ms,
    text: reasonOfStall(name, stall).text,
  }));
  const cutOff = (member.state.hasLeader ? partitions : []).map(({ ms = 0, sentence }) => ({
    ms,
    text: sentence,
  }));
  const stalls = totalMs(cutOff) > totalMs(own) ? cutOff : own; // no sum, because they may overlap
  if (totalMs(stalls) <= STALLED_MS_MAX) return undefined;
  const longest = stalls.toSorted((a, b) => b.ms - a.ms)[0]!;
  return {
    code: "stalls",
    severity: "warning",
    members: [member.id],
    summary: `${name} was stalled for ${secondsText(totalMs(stalls))} in the last 15 minutes. It responds now.`,
    steps: [step(`The longest stall: ${longest.text.replace(/\.$/, "")}`)],
  };
}

function maybeCrashes(member: Answering, since: number): Problem | undefined {
  const [name, record] = [nameOf(member), recordOf(member)];
  const starts = eventsOf(record, "start").filter(({ at, isUnclean }) => isUnclean && at >= since);
  if (record === undefined || starts.length <= CRASHES_MAX) return undefined;
  const { text } = reasonOfEnd(
    name,
    new Records([record]).endBefore(record.memberId, starts.at(-1)!),
  );
  return {
    code: "frequent-crashes",
    severity: "warning",
    members: [member.id],
    summary: `${name} started ${starts.length} times in the last 15 minutes without an orderly stop before.`,
    steps: [step(`The last time, ${text.replace(/\.$/, "")}`)],
  };
}

/** etcd counts its leaders only since its start, and does not tell when or why they changed. */
function outcomeOfMetrics(cluster: ClusterView, since: number): Outcome {
  const runs = cluster.answering.flatMap((member) =>
    member.state.run === null ? [] : [{ member, ...member.state.run }],
  );
  if (runs.length === 0) return { seen: "" };
  const seen = `at most ${counted(Math.max(0, ...runs.map(({ leaders }) => leaders - 1)), "leader change")} since a member started`;
  const flapping = runs.find(
    ({ startedAt, leaders }) => startedAt >= since && leaders - 1 > ELECTIONS_MAX,
  );
  if (flapping === undefined) return { seen };
  const remarks = cluster.answering.flatMap((member) => maybeLongSyncs(member) ?? []);
  const summary = `${nameOf(flapping.member)} has seen ${flapping.leaders - 1} leader changes in the last 15 minutes. The cause is unknown.`;
  const members = [flapping.member.id];
  return {
    seen,
    findings: [
      {
        code: "frequent-elections",
        severity: "warning",
        members,
        summary: [summary, ...remarks].join(" "),
        steps: [],
      },
    ],
  };
}

/** What the metrics show of a former leader without events. */
function maybeRemark(cluster: ClusterView, id: string, { at }: Period): string | undefined {
  const member = cluster.answering.find((each) => each.id === id);
  if (member === undefined || member.state.events !== null) return undefined;
  const startedAt = member.state.run?.startedAt ?? 0;
  const seen =
    startedAt >= at
      ? "Its process was started again later."
      : (maybeLongSyncs(member) ?? "Its metrics show no long sync.");
  return `The cause is unknown, because ${nameOf(member)} records no events. ${seen}`;
}

function maybeLongSyncs(member: Answering): string | undefined {
  const { disk } = member.state;
  if (!isKnown(disk)) return undefined;
  const { count, buckets } = disk.logSyncs;
  const long = count - (buckets.findLast(({ upToMs }) => upToMs <= LONG_SYNC_MS)?.count ?? count);
  if (long === 0) return undefined;
  return `Since its start, ${nameOf(member)} has had ${counted(long, "log sync")} of more than a second.`;
}
