/**
 * The part of `walnut doctor`'s check `size` that asks whether the members' file systems have
 * enough free space for the write-ahead log and for `db`. A member stops if a write fails for lack
 * of space.
 */
import type { PartSpace } from "../../../../server/reports/host-page.ts";
import { isDiskBelowQuota, SMALL_DISK_ADVICE } from "../../../../base/disk-space.ts";
import { SEGMENT_BYTES } from "../../../../base/limits.ts";
import { humanBytes } from "../../../../base/display/human-bytes.ts";
import { type RespondingMember, type ClusterView, nameOf, namesOf } from "../cluster-view.ts";
import { hostPageOf, isKnown, type MemberState } from "../../../../readers/cluster/facts.ts";
import type { PartialOutcome, Problem } from "../finding.ts";

/** A disk with less free space counts as full: even a snapshot file or a small write may fail. */
const FREE_BYTES_MIN = 1_000_000;

export function checkDiskSpace(cluster: ClusterView): PartialOutcome {
  // `host` is a member's report about its machine. It is null for etcd, and for an earlier release.
  // Its list `space` is empty if the file system does not report its free space.
  const notReporting = cluster.responding.filter(
    (member) => member.state.host === null || hostPageOf(member)?.space.length === 0,
  );
  return {
    findings: cluster.responding.flatMap(
      (member) => maybeShortage(cluster, member) ?? maybeDiskBelowQuota(cluster, member) ?? [],
    ),
    gaps: cluster.gaps(({ host }) => host ?? {}),
    limits:
      notReporting.length === 0
        ? []
        : [`${namesOf(notReporting)}: the free disk space is not reported`],
  };
}

/** Returns the quota of `db` in bytes. It is Infinity if there is none, or if it is unknown. */
export function quotaOf({ quota }: MemberState): number {
  return isKnown(quota) && quota.bytes > 0 ? quota.bytes : Infinity;
}

/** Whether the member has reported too little free space for its log or for `db`. */
export function lacksSpace(member: RespondingMember): boolean {
  return hostPageOf(member)?.space.some(isTooSmallToGrow) === true;
}

function isFull({ freeBytes, canCreateFiles }: PartSpace): boolean {
  return freeBytes < FREE_BYTES_MIN || !canCreateFiles;
}

function isTooSmallToGrow(space: PartSpace): boolean {
  return isFull(space) || space.freeBytes < space.neededBytes;
}

/** Reports a disk that is full, or on which the next growth of the log or of `db` will fail. */
function maybeShortage(cluster: ClusterView, member: RespondingMember): Problem | undefined {
  const spaces = hostPageOf(member)?.space ?? [];
  const worst = spaces.find(isFull) ?? spaces.find(isTooSmallToGrow);
  if (worst === undefined) return undefined;

  const name = nameOf(member);
  const part = worst.part === "log" ? "the log" : worst.part;
  const shortage = worst.canCreateFiles
    ? `has ${humanBytes(worst.freeBytes)} free, and ${part} grows by ${humanBytes(worst.neededBytes)} at a time`
    : "has no inode left for a new file";
  const advice =
    "Enlarge that disk, or remove other data from it. Do not delete files of the data directory. Then check again";
  return {
    code: isFull(worst) ? "disk-full" : "disk-nearly-full",
    severity: isFull(worst) ? "critical" : "warning",
    members: [member.id],
    summary: `The disk with ${part} of ${name} ${shortage}. ${name} stops when a write finds no free space.`,
    steps: [cluster.checkAgain(advice)],
  };
}

/**
 * Reports a disk that will be full before `db` reaches its quota. The member would then stop,
 * instead of raising the alarm NOSPACE.
 */
function maybeDiskBelowQuota(cluster: ClusterView, member: RespondingMember): Problem | undefined {
  const freeBytes =
    hostPageOf(member)?.space.find(({ part }) => part === "db")?.freeBytes ?? Infinity;
  const quotaBytes = quotaOf(member.state);
  const fileBytes = member.state.dbBytes;
  if (!isDiskBelowQuota({ quotaBytes, fileBytes, freeBytes, segmentBytes: SEGMENT_BYTES })) {
    return undefined;
  }

  const name = nameOf(member);
  return {
    code: "disk-below-quota",
    severity: "warning",
    members: [member.id],
    summary:
      `The disk of ${name} has ${humanBytes(freeBytes)} free, too little for the log and for db to grow from ${humanBytes(fileBytes)} ` +
      `to its quota of ${humanBytes(quotaBytes)}. ${name} stops when a write finds no free space.`,
    steps: [cluster.checkAgain(`${SMALL_DISK_ADVICE}. Then check again`)],
  };
}
