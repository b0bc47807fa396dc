/**
 * The part of `walnut doctor`'s check `backup` that reports the failing tasks of the continuous
 * backup, and chooses a remedy for each.
 *
 * Most errors have one fixed remedy. `BACKUP_OTHER_CLUSTER` does not: the backup belongs to another
 * cluster, or to another history of this cluster, and a person must decide whose data to keep.
 */
import { shellWord } from "../../../../../base/display/shell-word.ts";
import { groupsOf } from "../../../../../base/majority.ts";
import { isKnownCause } from "../../../../../server/reports/backup-rejection.ts";
import { type ClusterView, idsOf, namesOf } from "../../cluster-view.ts";
import type { BackupProblem } from "../../../../../readers/cluster/facts.ts";
import { asAlternative, type Problem, type Step, step } from "../../finding.ts";
import { incidentsIn } from "../incidents.ts";
import { stopLeftOverStep } from "../members.ts";
import {
  type MemberBackup,
  membersOf,
  moveLeaderSteps,
  PAGE_SKEW_SECONDS,
  READING_AGE_SECONDS_MAX,
} from "./member-backup.ts";

/** A task that fails on one member. */
type Failure = MemberBackup & BackupProblem;

/** The remedy for each error code. */
const REMEDIES: Readonly<Record<string, string>> = {
  BACKUP_UNREACHABLE:
    "Check the directory's disk or share, or the bucket's server, AWS_ENDPOINT_URL and the network. The backup catches up by itself",
  BACKUP_FULL:
    "Enlarge the backup's volume or quota, or remove other data from it. Do not delete files of the backup: a shorter --backup-retention makes it smaller. The backup catches up by itself",
  BACKUP_DENIED:
    "Mount the share again, or correct the URL, the credentials or their rights. Only for a new backup, create the bucket or directory",
  BACKUP_SETTING_INVALID: "Correct the setting, and restart the member",
  BACKUP_WRONG_KEY:
    "Keep all keys that were used in the file of --backup-identity-file. The leader uploads a snapshot for its recipients by itself",
  BACKUP_DAMAGED: "Find out what else changes or removes objects there, such as a lifecycle rule",
  BACKUP_DIFFERS:
    "See whether the check hashes names a member, and save a snapshot of another one now",
  DISK_FULL: "Free some space in the directory of --backup-scratch-dir",
};

const READ_LOG = step('The details are in the log there, in the lines about "the backup"');
const COPY_GETS_OWN_URL = step(
  "If this cluster is a copy, give it a --backup-url of its own, and restart its members one at a time",
);
const USE_OWN_URL: Step = {
  ...step("Give this cluster a --backup-url of its own, and restart its members one at a time"),
  loses: "the writes that only that backup has, if they belong here; its files are kept",
};

/** Reports the failing tasks. Members and tasks that fail for the same reason share a finding. */
export function failureProblems(cluster: ClusterView, backups: readonly MemberBackup[]): Problem[] {
  const failures = backups.flatMap((backup) =>
    backup.page.problems.map((problem) => ({ ...backup, ...problem })),
  );
  const groups = groupsOf(
    failures,
    ({ code, reason, rejection }) => `${code} ${rejection?.cause} ${reason}`,
  );
  return groups.map((group) => failureProblem(cluster, group, backups));
}

function failureProblem(
  cluster: ClusterView,
  group: readonly Failure[],
  backups: readonly MemberBackup[],
): Problem {
  const failure = group[0]!;
  const { code, rejection } = failure;
  const members = membersOf(group);
  const failsOnlyOnLeader = members.length === 1 && failure.member === cluster.leader;
  const isRejected = code === "BACKUP_OTHER_CLUSTER";

  // The `reason` of a rejection ends with advice that may not fit the whole cluster.
  const reason = isRejected ? (rejection?.finding ?? null) : failure.reason;
  const remedy = Object.hasOwn(REMEDIES, code) ? REMEDIES[code] : undefined;
  const isUnderstood = isRejected ? isKnownCause(rejection?.cause) : remedy !== undefined;

  const steps: Step[] = [];
  if (failsOnlyOnLeader && (code === "BACKUP_UNREACHABLE" || code === "BACKUP_DENIED")) {
    steps.push(...otherLeaderSteps(cluster, failure, backups));
  }
  if (reason === null || !isUnderstood) steps.push(READ_LOG);
  if (isRejected) steps.push(...rejectionSteps(cluster, failure));
  if (remedy !== undefined) steps.push(step(remedy));

  const tasks = [...new Set(group.map(({ task }) => task))].join(", ");
  return {
    code: `backup-${code.replace(/^BACKUP_/, "")}`.replaceAll("_", "-").toLowerCase(),
    severity: isRejected ? "critical" : "warning",
    members: idsOf(members),
    summary: `The backup fails on ${namesOf(members)}${failsOnlyOnLeader ? ", the leader" : ""} (${tasks}): ${reason ?? code}.`,
    steps,
  };
}

/**
 * Advises another leader if only the leader cannot use the backup storage. The new leader must have
 * read the storage since the uploads stopped. The storage may still reject the writes of all
 * members, so the advice is not given again once the leadership has been transferred.
 */
function otherLeaderSteps(
  cluster: ClusterView,
  { page: { lagSeconds } }: MemberBackup,
  backups: readonly MemberBackup[],
): Step[] {
  const uploadsStoppedAt = Date.parse(cluster.facts.time) - lagSeconds * 1000;
  const wasTried = incidentsIn(cluster).some(
    ({ cause, time }) => cause === "transfer" && time >= uploadsStoppedAt,
  );
  if (wasTried) return [];

  const ageSecondsMax = Math.min(lagSeconds - PAGE_SKEW_SECONDS, READING_AGE_SECONDS_MAX);
  // `seen` is a member's last reading of the storage. Its `timeline` is 0 if it found no backup.
  const recentReaders = backups.filter(
    ({ page: { seen } }) => seen?.timeline && seen.ageSeconds < ageSecondsMax,
  );
  return moveLeaderSteps(
    cluster,
    recentReaders,
    "which has read the backup storage since the uploads stopped. Then check that it uploads",
  );
}

/**
 * Returns the ways to a working backup for a cluster whose URL has the backup of another cluster.
 * The cluster can use another URL, take the backup's data, or take the backup over.
 * `server/reports/backup-rejection.ts` defines the causes. These have steps of their own:
 *
 * - `left-over`: This cluster was restored, and gets the backup once the last member of the former
 *   cluster has stopped.
 * - `copy`: This cluster comes from `snapshot restore --copy`.
 * - `other-addresses`: This cluster has all that the backup has, but may be a clone.
 * - `old-disk`: This cluster is at the addresses of the backup's owner, but lacks writes that the
 *   backup has. It had no writes of its own up to `rejection.revision`.
 */
function rejectionSteps(cluster: ClusterView, { member, page, rejection }: Failure): Step[] {
  // If a person must choose between two histories, that choice also decides who gets the backup.
  if (cluster.hasHistoryChoice) return [];

  // Most ways give something up, so none is advised on a guess. The member's log has its own
  // advice.
  if (rejection === undefined || !isKnownCause(rejection.cause)) return [];

  if (rejection.cause === "left-over") return [stopLeftOverStep(cluster)];
  if (rejection.cause === "copy") return [COPY_GETS_OWN_URL];

  // The remaining ways have commands that need the URL and the cluster ID.
  const { url } = page;
  const { clusterId } = cluster.facts;
  if (url === null || clusterId === null) return [USE_OWN_URL];

  const handOver: Step = {
    title: "Or, if this cluster replaces the other one, give it the backup",
    loses: "the other cluster's backup, once retention removes it",
    commands: [`walnut archive hand-over ${shellWord(url)} --cluster-id=${clusterId}`],
  };
  if (rejection.cause === "other-addresses") {
    const title =
      "Or, if this cluster replaces the other one, or is that cluster at a new address, stop each clone that has its ID and this URL, and give it the backup";
    return [COPY_GETS_OWN_URL, { ...handOver, title }];
  }

  // A cluster on old disks loses least by taking the backup's data, until a client writes to it.
  const takeData = takeBackupDataStep(cluster, url);
  const { revision } = member.state;
  const hasNoOwnWrites = rejection.cause === "old-disk" && rejection.revision === revision;
  if (hasNoOwnWrites) {
    return [
      { ...takeData, loses: `any change after revision ${revision}` },
      asAlternative(USE_OWN_URL),
      handOver,
    ];
  }
  return [
    USE_OWN_URL,
    { ...asAlternative(takeData), loses: "the writes of this cluster" },
    handOver,
  ];
}

/** Returns the step that replaces the cluster's data with the backup's. The caller adds its loss. */
function takeBackupDataStep({ managesMembers }: ClusterView, url: string): Step {
  const prepare = `stop the clients, check again, and see that \`walnut archive verify ${shellWord(url)}\` passes`;
  // If autopilot manages the members, empty members restore the backup by themselves.
  const restore = managesMembers
    ? ""
    : `, run \`walnut snapshot restore ${shellWord(url)}\` for each`;
  const replace = `stop all members, move their data directories away${restore}, and start them`;

  // Only the empty members can tell whether autopilot restores this backup at their addresses.
  const caveat = managesMembers
    ? ". If the backup is from other addresses, they stay empty, and `walnut doctor` prints the restore by hand"
    : "";
  return step(`To take the backup's data, ${prepare}. Then ${replace}${caveat}`);
}
