/**
 * The check `disks` of `walnut doctor`: whether a disk has lost a write, hangs now, or is often
 * slow.
 *
 * It judges speed by the durations that each member has measured itself. Walnut reports those of
 * the last 15 minutes, and etcd those since its start.
 */
import { RECENT_MINUTES } from "../../../../base/limits.ts";
import { type RespondingMember, type ClusterView, nameOf } from "../cluster-view.ts";
import { type Histogram, isKnown } from "../../../../readers/cluster/facts.ts";
import { type Outcome, type Problem, type Step, step } from "../finding.ts";
import { lacksSpace } from "./disk-space.ts";
import { recentStalls, totalMs } from "./incidents.ts";
import { findLostWrites } from "./lost-write.ts";

/**
 * A longer sync or commit counts as slow. Both limits are bounds of etcd's histogram buckets. A
 * longer sync delays the heartbeats, which are 100 ms apart.
 */
const LOG_SYNC_MS_MAX = 128;
const COMMIT_MS_MAX = 256;

/** A disk is slow if more than this share of its syncs or commits is slow. */
const SLOW_SHARE_MAX = 0.01;
/** Fewer slow writes than this, as at a start, say nothing about a disk. */
const SLOW_COUNT_MIN = 10;

export function checkDisks(cluster: ClusterView): Outcome {
  const logSyncs = cluster.responding.flatMap(({ state: { disk } }) =>
    isKnown(disk) ? [disk.logSyncs] : [],
  );
  return {
    seen: describeSyncs(logSyncs),
    findings: [
      ...findLostWrites(cluster),
      ...cluster.responding.flatMap((member) => maybeSpeedProblem(cluster, member) ?? []),
    ],
    gaps: cluster.gaps(({ disk }) => disk),
  };
}

/** Describes the log syncs of the slowest member. */
function describeSyncs(histograms: readonly Histogram[]): string {
  if (histograms.length === 0) return "";
  if (histograms.every(({ count }) => count === 0)) return "no recent log syncs";

  const worstMs = Math.max(...histograms.map(percentile99Ms));
  const text = `99 % of log syncs ${worstMs === Infinity ? "include some of many seconds" : `take at most ${worstMs} ms`}`;
  const areFewSlow = histograms.every(
    (histogram) => countSlowerThan(histogram, LOG_SYNC_MS_MAX) < SLOW_COUNT_MIN,
  );
  return worstMs > LOG_SYNC_MS_MAX && areFewSlow ? `${text}; too few were slow to judge` : text;
}

/** Returns the bound of the bucket with the 99th percentile, or Infinity if it is beyond the last. */
export function percentile99Ms({ count, buckets }: Histogram): number {
  return buckets.find((bucket) => bucket.count >= count * (1 - SLOW_SHARE_MAX))?.upToMs ?? Infinity;
}

function countSlowerThan({ count, buckets }: Histogram, limitMs: number): number {
  return count - (buckets.findLast(({ upToMs }) => upToMs <= limitMs)?.count ?? 0);
}

/** Returns a clause for each kind of write that is too often slow on the member's disk. */
function slownessClauses({ state: { disk } }: RespondingMember): string[] {
  if (!isKnown(disk)) return [];
  const clausesFor = (histogram: Histogram, limitMs: number, writes: string): string[] => {
    const slowCount = countSlowerThan(histogram, limitMs);
    const isSlow = slowCount >= SLOW_COUNT_MIN && slowCount > histogram.count * SLOW_SHARE_MAX;
    return isSlow
      ? [`${slowCount} of ${histogram.count} ${writes} took more than ${limitMs} ms`]
      : [];
  };
  return [
    ...clausesFor(disk.logSyncs, LOG_SYNC_MS_MAX, "log syncs"),
    ...clausesFor(disk.commits, COMMIT_MS_MAX, "commits of db"),
  ];
}

/** Reports a disk that hangs or is slow, or the lack of CPU time that makes it seem slow. */
function maybeSpeedProblem(cluster: ClusterView, member: RespondingMember): Problem | undefined {
  const { isStalled, disk } = member.state;
  const name = nameOf(member);
  const members = [member.id];
  const inspectDisk = step(
    `On the machine of ${name}, look for errors of the disk and for other programs that use it. Use a local SSD, or give the log its own disk with --wal-dir`,
  );

  // A leader whose disk hangs transfers the leadership by itself, so a command for that would come
  // too late.
  if (isStalled) {
    const summary = `A write to the disk of ${name} hangs.`;
    return { code: "disk-stalled", severity: "critical", members, summary, steps: [inspectDisk] };
  }

  const slowness = slownessClauses(member).join(", and ");
  if (slowness === "") return undefined;

  if (lacksCpu(cluster, member)) {
    const summary = `${name} has lacked CPU time, which also delays its syncs: ${slowness}.`;
    const advice = `Raise the CPU limit of ${name}, or move other programs off its machine. If the syncs stay slow, look at its disk`;
    return { code: "too-little-cpu", severity: "warning", members, summary, steps: [step(advice)] };
  }

  const isRecent = isKnown(disk) && disk.isRecent === true;
  const period = isRecent ? `in the last ${RECENT_MINUTES} minutes` : "since its start";
  return {
    code: "disk-slow",
    severity: "warning",
    members,
    summary: `The disk of ${name} is slow: ${period}, ${slowness}.`,
    steps: [...moveLeaderSteps(cluster, member), inspectDisk],
  };
}

/**
 * Whether a lasting lack of CPU time explains the member's slow syncs. Walnut sees the end of a
 * sync only when its thread runs again, so waiting for the CPU makes the disk seem slow.
 *
 * A stall is a recorded period in which the member's thread or disk was late. It has `lackedCpu` if
 * the thread waited for a processor for an unknown cause. `laggingMinutes` counts the recent
 * minutes in which the event loop lagged.
 */
function lacksCpu(cluster: ClusterView, member: RespondingMember): boolean {
  const stalls = recentStalls(cluster, member);
  const cpuStalls = stalls.filter(
    ({ cause, lackedCpu }) => lackedCpu ?? (cause === "cpu-limit" || cause === "cpu-busy"),
  );
  const diskStalls = stalls.filter(({ cause }) => cause === "disk");

  const { load } = member.state;
  const laggingMinutes = isKnown(load) ? (load.recent?.laggingMinutes ?? 0) : 0;
  const isLasting = cpuStalls.length > 2 || laggingMinutes > 1;
  return isLasting && totalMs(cpuStalls) >= totalMs(diskStalls);
}

/** Advises moving the leadership away from a slow disk, if the disk of another member keeps up. */
function moveLeaderSteps(cluster: ClusterView, member: RespondingMember): Step[] {
  const successor = cluster.serving.find(hasWorkingDisk);
  if (member !== cluster.leader || successor === undefined) return [];

  const command = cluster.command(["move-leader", successor.id], [member]);
  return [step(`Move the leadership to ${nameOf(successor)}, whose disk keeps up`, command)];
}

/** Whether the member is known to sync its log in time, and does not lack free space. */
function hasWorkingDisk(member: RespondingMember): boolean {
  const { disk, isStalled } = member.state;
  const hasSynced = isKnown(disk) && disk.logSyncs.count > 0;
  return hasSynced && !isStalled && slownessClauses(member).length === 0 && !lacksSpace(member);
}
