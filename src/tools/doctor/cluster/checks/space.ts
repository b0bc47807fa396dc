/**
 * The checks `size` and `reclaimable` of `walnut doctor`: the size of `db` against its quota, and
 * the free pages in it. This file also chooses the steps that shrink `db`, which the alarm NOSPACE
 * needs as well.
 */
import { humanBytes } from "../../../../base/display/human-bytes.ts";
import {
  type RespondingMember,
  type ClusterView,
  idsOf,
  nameOf,
  namesOf,
} from "../cluster-view.ts";
import { LONG_COMMAND } from "../../../../readers/cluster/command-lines.ts";
import { isKnown, type MemberState } from "../../../../readers/cluster/facts.ts";
import { type Outcome, type Problem, type Step, step } from "../finding.ts";
import { DEFRAGMENT_OFFLINE } from "../machine-lines.ts";
import { checkDiskSpace, quotaOf } from "./disk-space.ts";

/** These limits are the same as in the alerts (docs/operate/monitoring.md). */
const QUOTA_SHARE_MAX = 0.8;
const FREE_SHARE_MAX = 0.5;

/** Fewer free bytes than this are not worth the pause of a defragmentation. */
const FREE_BYTES_MIN = 100_000_000;

/** Reports members whose `db` is near its quota, or whose disk has too little free space. */
export function checkSize(cluster: ClusterView): Outcome {
  const fullest = cluster.responding.toSorted(
    (a, b) => quotaShareOf(b.state) - quotaShareOf(a.state) || b.state.dbBytes - a.state.dbBytes,
  )[0]!;
  const diskSpace = checkDiskSpace(cluster);

  const findings = [...diskSpace.findings];
  const nearQuota = cluster.responding.filter(isNearQuota);
  if (nearQuota.length > 0) findings.push(nearQuotaProblem(cluster, nearQuota));

  return {
    seen: describeSize(fullest.state),
    findings,
    gaps: [...cluster.gaps(({ quota }) => quota), ...diskSpace.gaps],
    limits: diskSpace.limits,
  };
}

function nearQuotaProblem(cluster: ClusterView, members: readonly RespondingMember[]): Problem {
  const sizes = members.map((member) => `${nameOf(member)} has ${describeSize(member.state)}`);

  // The finding of an alarm has the same steps, and without a quorum they would fail.
  const needsSteps = cluster.alarms.length === 0 && cluster.serving.length > 0;
  return {
    code: "near-quota",
    severity: "warning",
    members: idsOf(members),
    summary: `Writes are rejected when db reaches its quota: ${sizes.join("; ")}.`,
    steps: needsSteps ? freeSpaceSteps(cluster) : [],
  };
}

function describeSize(state: MemberState): string {
  const size = humanBytes(state.dbBytes);
  // The quota is Infinity if there is none, or if it is unknown.
  if (quotaOf(state) === Infinity) return size;
  return `${size} of ${humanBytes(quotaOf(state))} (${Math.round(quotaShareOf(state) * 100)} %)`;
}

/** Reports members on which a defragmentation would free much space. */
export function checkReclaimable(cluster: ClusterView): Outcome {
  const mostFreeBytes = Math.max(...cluster.responding.map(({ state }) => freeBytesOf(state)));
  const outcome = { seen: `at most ${humanBytes(mostFreeBytes)}`, gaps: cluster.gaps() };

  const fragmented = cluster.responding.filter(
    ({ state }) => freeBytesOf(state) >= Math.max(FREE_BYTES_MIN, state.dbBytes * FREE_SHARE_MAX),
  );
  if (fragmented.length === 0) return outcome;

  const sizes = fragmented.map(
    (member) =>
      `${humanBytes(freeBytesOf(member.state))} of ${humanBytes(member.state.dbBytes)} on ${nameOf(member)}`,
  );
  // The findings for the alarm and for a nearly full quota have their own steps to free space.
  const hasOtherFindingSteps = cluster.hasAlarm("NOSPACE") || cluster.responding.some(isNearQuota);
  const problem: Problem = {
    code: "free-pages",
    severity: "warning",
    members: idsOf(fragmented),
    summary: `Much of db is free pages: ${sizes.join("; ")}.`,
    steps: hasOtherFindingSteps ? [] : defragmentSteps(cluster, fragmented),
  };
  return { ...outcome, findings: [problem] };
}

/**
 * Returns the steps that bring `db` well below its quota. They give up the history only if the free
 * pages are not enough.
 *
 * @param disarmSteps the steps that clear the alarm NOSPACE, which follow as soon as there is space
 */
export function freeSpaceSteps(cluster: ClusterView, ...disarmSteps: readonly Step[]): Step[] {
  const members = cluster.responding;
  const fitsOnAll = (bytesOf: (state: MemberState) => number): boolean =>
    members.every(
      ({ state }) => isKnown(state.quota) && bytesOf(state) < quotaOf(state) * QUOTA_SHARE_MAX,
    );
  const doesFileFit = fitsOnAll(({ dbBytes }) => dbBytes);
  const doesDataFit = fitsOnAll(({ dbBytesInUse }) => dbBytesInUse);

  if (members.every((member) => cluster.hasAutopilot(member, "space"))) {
    return stepsBesideAutopilot(cluster, doesDataFit, disarmSteps);
  }
  if (doesFileFit) return [...disarmSteps, inspectSizesStep(cluster)];
  if (doesDataFit) return [...defragmentSteps(cluster, members), ...disarmSteps];
  return [
    ...compactSteps(cluster),
    ...defragmentSteps(cluster, members),
    ...disarmSteps,
    inspectSizesStep(cluster),
  ];
}

/**
 * Returns what is left for a person if every member compacts and defragments by itself, with
 * autopilot.
 */
function stepsBesideAutopilot(
  cluster: ClusterView,
  doesDataFit: boolean,
  disarmSteps: readonly Step[],
): Step[] {
  // Autopilot clears only the alarm of its own member, so nobody clears the alarm of a member that
  // does not respond. An alarm whose member is unknown (null) may be such an alarm.
  const mayHaveOrphanedAlarm = cluster.alarms.some(({ member }) =>
    cluster.silent.some(({ id }) => member === null || member === id),
  );

  if (!doesDataFit) {
    const inspectSizes = inspectSizesStep(
      cluster,
      "Autopilot removes only the history from db, so",
    );
    return mayHaveOrphanedAlarm ? [inspectSizes, ...disarmSteps] : [inspectSizes];
  }
  if (mayHaveOrphanedAlarm) return [...disarmSteps];
  return [
    cluster.checkAgain(
      "Autopilot defragments when writes need the space, and then clears any alarm. Check again",
    ),
    inspectSizesStep(cluster),
  ];
}

/** Returns the step that compacts at the newest revision, unless that has been done already. */
function compactSteps(cluster: ClusterView): Step[] {
  const revision = Math.max(...cluster.responding.map(({ state }) => state.revision));
  const isCompacted = cluster.responding.some(
    ({ state }) => (state.compactRevision ?? 0) >= revision,
  );
  if (isCompacted) return [];

  const flags = { physical: "", ...LONG_COMMAND.flags };
  const command = cluster.command(["compaction", String(revision)], cluster.contacts(), { flags });
  return [
    {
      ...step("Compact the history", command),
      loses: `the older versions of keys, before revision ${revision}`,
    },
  ];
}

/** Returns the steps that defragment these members. A member whose disk hangs is left out. */
function defragmentSteps(cluster: ClusterView, members: readonly RespondingMember[]): Step[] {
  const automatic = members.filter((member) => cluster.hasAutopilot(member, "space"));
  const manual = members.filter((member) => !automatic.includes(member) && !member.state.isStalled);
  const steps: Step[] = [];

  if (automatic.length > 0) {
    steps.push(cluster.checkAgain(`Autopilot defragments ${namesOf(automatic)}. Check again`));
  }

  // The leader comes last, so that at most one election follows.
  const commands = manual
    .filter(({ isLearner }) => !isLearner)
    .sort((a, b) => Number(a.state.isLeader) - Number(b.state.isLeader))
    .map((voter) => cluster.command(["defrag"], [voter], LONG_COMMAND));
  if (commands.length > 0) {
    const title =
      "Return the free pages to the file system, one member at a time: etcd does not serve meanwhile";
    steps.push(step(title, ...commands));
  }

  for (const learner of manual.filter(({ isLearner }) => isLearner)) {
    const title = `A learner rejects defrag: stop ${nameOf(learner)}, and defragment its data directory`;
    steps.push({ ...step(title), template: DEFRAGMENT_OFFLINE });
  }
  return steps;
}

/** Returns the step that runs `walnut sizes`. `opening` begins its title, and says when to do so. */
function inspectSizesStep(
  cluster: ClusterView,
  opening = "If db is still near its quota, or fills again,",
): Step {
  const title = `${opening} see what fills it. Delete keys, revoke leaked leases, or raise --quota-backend-bytes on all members`;
  return step(title, cluster.command(["sizes"], cluster.contacts().slice(0, 1)));
}

function quotaShareOf(state: MemberState): number {
  return state.dbBytes / quotaOf(state);
}

function isNearQuota({ state }: RespondingMember): boolean {
  return quotaShareOf(state) >= QUOTA_SHARE_MAX;
}

/** Returns the size of the free pages in `db`. */
function freeBytesOf({ dbBytes, dbBytesInUse }: MemberState): number {
  return Math.max(0, dbBytes - dbBytesInUse);
}
