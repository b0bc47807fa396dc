/**
 * Whether the file systems of the members have room for the log and for `db`. A member whose write
 * fails for lack of space stops.
 */
import type { PartSpace } from "../../../../base/reports/host-page.ts";
import { isDiskBelowQuota, SMALL_DISK_ADVICE } from "../../../../base/disk-space.ts";
import { SEGMENT_BYTES } from "../../../../base/limits.ts";
import { humanBytes } from "../../../../base/display/human-bytes.ts";
import { type Answering, type ClusterView, nameOf, namesOf } from "../cluster-view.ts";
import { hostOf, isKnown, type MemberState } from "../facts.ts";
import type { Outcome, Problem } from "../finding.ts";

/** With less, even a snapshot file or a small growth of `db` may fail. */
const FREE_BYTES_MIN = 1_000_000;

export function checkDiskSpace(cluster: ClusterView): Required<Omit<Outcome, "seen">> {
  const untold = cluster.answering.filter(
    (member) => member.state.host === null || hostOf(member)?.space.length === 0,
  );
  return {
    findings: cluster.answering.flatMap(
      (member) => maybeShortage(cluster, member) ?? maybeBelowQuota(cluster, member) ?? [],
    ),
    gaps: cluster.gaps(({ host }) => host ?? {}),
    limits: untold.length === 0 ? [] : [`${namesOf(untold)}: the free disk space is not reported`],
  };
}

/** Infinity if the member has no quota, or has not told it. */
export const quotaOf = ({ quota }: MemberState): number =>
  isKnown(quota) && quota.bytes > 0 ? quota.bytes : Infinity;

const isFull = ({ freeBytes, canCreateFiles }: PartSpace): boolean =>
  freeBytes < FREE_BYTES_MIN || !canCreateFiles;
const isShort = (space: PartSpace): boolean => isFull(space) || space.freeBytes < space.neededBytes;

/** Whether the member has reported too little free space. */
export const lacksSpace = (member: Answering): boolean =>
  hostOf(member)?.space.some(isShort) === true;

function maybeShortage(cluster: ClusterView, member: Answering): Problem | undefined {
  const { space = [] } = hostOf(member) ?? {};
  const worst = space.find(isFull) ?? space.find(isShort);
  if (worst === undefined) return undefined;
  const [name, part] = [nameOf(member), worst.part === "log" ? "the log" : worst.part];
  const lack = worst.canCreateFiles
    ? `has ${humanBytes(worst.freeBytes)} free, and ${part} grows by ${humanBytes(worst.neededBytes)} at a time`
    : "has no inode left for a new file";
  const advice = `Enlarge that disk, or remove other data from it. Do not delete files of the data directory. Then check again`;
  return {
    code: isFull(worst) ? "disk-full" : "disk-nearly-full",
    severity: isFull(worst) ? "critical" : "warning",
    members: [member.id],
    summary: `The disk with ${part} of ${name} ${lack}. ${name} stops when a write finds no room.`,
    steps: [cluster.checkAgain(advice)],
  };
}

function maybeBelowQuota(cluster: ClusterView, member: Answering): Problem | undefined {
  const { freeBytes = Infinity } = hostOf(member)?.space.find(({ part }) => part === "db") ?? {};
  const [quotaBytes, fileBytes] = [quotaOf(member.state), member.state.dbBytes];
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
      `to its quota of ${humanBytes(quotaBytes)}. ${name} stops when a write finds no room.`,
    steps: [cluster.checkAgain(`${SMALL_DISK_ADVICE}. Then check again`)],
  };
}
