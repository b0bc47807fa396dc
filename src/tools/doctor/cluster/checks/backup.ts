/**
 * The check `backup` of `walnut doctor`: whether the continuous backup is current, and can be
 * restored.
 *
 * `doctor` does not read the backup storage. It judges from each member's "page", the JSON document
 * at `/walnut/backup`. Normally only the leader uploads, so only the leader's page shows how
 * current the backup is. But any member may lead next, so the settings of all members count. A
 * page's `duty` says why its member uploads: as the `leader`, as a `stand-in` while it has no
 * leader, or not at all (`none`).
 *
 * This file judges the progress of the backup. `backup/settings.ts` judges the members' settings,
 * and `backup/failures.ts` reports the tasks that fail.
 */
import { wholeSecondsText } from "../../../../base/display/durations.ts";
import { shellWord } from "../../../../base/display/shell-word.ts";
import { utcText } from "../../../../base/display/utc-time.ts";
import type { ClusterFacts } from "../cluster-facts.ts";
import { type ClusterView, idsOf, nameOf, namesOf } from "../cluster-view.ts";
import { LONG_COMMAND } from "../../../../readers/cluster/command-lines.ts";
import { backupPageOf, type BackupPage, isKnown } from "../../../../readers/cluster/facts.ts";
import { type Outcome, type Problem, type Step, step } from "../finding.ts";
import { failureProblems } from "./backup/failures.ts";
import {
  type MemberBackup,
  memberBackupsOf,
  membersOf,
  PAGE_SKEW_SECONDS,
  READING_AGE_SECONDS_MAX,
} from "./backup/member-backup.ts";
import {
  differentRecipientProblems,
  differentUrlProblems,
  missingUrlProblems,
  unconditionalProblems,
  unencryptedProblems,
} from "./backup/settings.ts";

const LAG_WARNING_SECONDS = 10;
const LAG_CRITICAL_SECONDS = 300;

/**
 * A rehearsal is the leader's automatic trial restore of the backup. It may be this late, because
 * with a large `db` it takes minutes, and may wait for a snapshot.
 */
const REHEARSAL_OVERDUE_SECONDS_MAX = 3600;

/**
 * A gap in the backup, where entries or objects were lost, is reported for as long as the alert
 * `WalnutBackupGap` fires.
 */
const GAP_SHOWN_SECONDS = 3600;

/** If a restored state was older than this, the backup had probably stopped before the restore. */
const STALE_STATE_SECONDS = 24 * 3600;

export function checkBackup(cluster: ClusterView): Outcome {
  const backups = memberBackupsOf(cluster.responding);
  const uploading = uploaders(cluster);
  const leader = uploading.find(({ page }) => page.duty === "leader");

  const findings = [
    ...missingUrlProblems(cluster, backups),
    ...differentUrlProblems(backups),
    ...uploading.flatMap((backup) => lagProblems(cluster, backup)),
    ...failureProblems(
      cluster,
      backups.filter(({ member }) => !cluster.isCutOff(member)),
    ),
    ...(leader === undefined ? [] : leaderProblems(leader, backups)),
    ...backups.flatMap(lostEntryProblems),
    ...unconditionalProblems(backups),
    ...unencryptedProblems(backups),
    ...differentRecipientProblems(backups),
    ...automaticRestoreProblems(backups),
  ];
  // These gaps are what the check could not read (`finding.ts`), and not gaps in the backup.
  // `backup` is null for a member without `--backup-url`, which does not count as a gap.
  const gaps = cluster.gaps(({ backup }) => backup ?? {});

  if (leader !== undefined) {
    const limits = followerLimits(backups);
    // `stored` says whether the leader has just found its newest upload in the backup storage. It
    // is null for a member of an earlier release. No run of the check can then find that out, so it
    // is listed as a limit, and not as a gap.
    const { stored = null, problems } = leader.page;
    const unverified = `${nameOf(leader.member)}: whether the backup storage still has what it has uploaded`;
    if (stored === null) limits.push(unverified);
    if (stored === "unknown" && problems.length === 0) gaps.push(unverified);
    return { seen: describeProgress(leader.page), findings, gaps, limits };
  }

  // No leader is known to upload. That must not pass as healthy, even if no finding explains it.
  const isLeaderSilent = cluster.serving.length > 0 && cluster.leader === undefined;
  if (isLeaderSilent) {
    if (gaps.length === 0) gaps.push("the leader has not responded");
    return { seen: "", findings, gaps };
  }
  if (findings.length === 0) gaps.push("no leader uploads");
  return { seen: "no leader uploads", findings, gaps };
}

/**
 * Returns the uploading members that know how current the backup is. If the leader responds, only
 * the leader counts. A member that is cut off uploads in the leader's place, but it does not see
 * the leader's uploads, and so cannot judge the lag.
 */
export function uploaders(cluster: ClusterView): MemberBackup[] {
  const { leader } = cluster;
  const candidates = leader === undefined ? cluster.representatives : [leader];
  return memberBackupsOf(candidates).filter(({ page }) => page.duty !== "none");
}

/**
 * Returns why the backup's old encryption key cannot be given up yet, in sentences without the last
 * full stop. Returns undefined if it can be given up.
 *
 * @param recipientsId the fingerprint of the old and the new key together
 */
export function whyOldKeyIsNeeded(
  { members, listProblem }: ClusterFacts,
  recipientsId: string,
): string | undefined {
  // 1. Every member with a backup must be known to encrypt for both keys.
  if (listProblem !== null || members.length === 0) {
    return "The members could not be asked; `walnut doctor` says why";
  }
  const unknown = members.filter(
    ({ state }) => !isKnown(state) || (state.backup !== null && !isKnown(state.backup)),
  );
  if (unknown.length > 0) {
    return `The backup keys of ${namesOf(unknown)} are unknown. Each member must respond`;
  }
  const outdated = members.filter((member) => {
    const page = backupPageOf(member);
    return page !== undefined && page.recipientsId !== recipientsId;
  });
  if (outdated.length > 0) {
    return `Copy the cluster directory to ${namesOf(outdated)}, where the backup keys differ`;
  }

  // 2. The leader must have uploaded a snapshot that the new key opens.
  const pages = members.flatMap((member) => backupPageOf(member) ?? []);
  const hasSnapshot = pages.some(
    ({ duty, snapshotAgeSeconds, problems }) =>
      duty === "leader" && snapshotAgeSeconds !== null && problems.length === 0,
  );
  if (pages.length === 0 || hasSnapshot) return undefined;
  return "The backup has no snapshot for the new key yet, or has a problem. Wait until `walnut doctor` shows it as ok";
}

/** Describes the last upload and the last rehearsal of the leader. */
function describeProgress({
  uploadAgeSeconds,
  rehearsalAgeSeconds,
  rehearsalOutcome,
}: BackupPage): string {
  const upload =
    uploadAgeSeconds === null
      ? "no upload yet"
      : `last upload ${wholeSecondsText(uploadAgeSeconds)} ago`;
  if (rehearsalAgeSeconds === null) return `${upload}, no rehearsal yet`;
  return `${upload}, last rehearsal ${wholeSecondsText(rehearsalAgeSeconds)} ago (${rehearsalOutcome ?? "unknown"})`;
}

/** A follower only reads the backup storage, so nothing shows whether it could upload as a leader. */
function followerLimits(backups: readonly MemberBackup[]): string[] {
  const followers = membersOf(
    backups.filter(({ member, page }) => page.duty === "none" && !member.isLearner),
  );
  if (followers.length === 0) return [];
  return [`${namesOf(followers)}: whether the backup storage accepts uploads from a follower`];
}

function lagProblems(
  cluster: ClusterView,
  { member, page: { lagSeconds } }: MemberBackup,
): Problem[] {
  if (lagSeconds <= LAG_WARNING_SECONDS) return [];

  const newestMember =
    cluster.contacts().toSorted((a, b) => b.state.appliedIndex - a.state.appliedIndex)[0] ?? member;
  const options = { ...LONG_COMMAND, withoutUser: cluster.facts.loginProblem !== null };
  const save = cluster.command(["snapshot", "save", "backup.db"], [newestMember], options);
  return [
    {
      code: "backup-lags",
      severity: lagSeconds > LAG_CRITICAL_SECONDS ? "critical" : "warning",
      members: [member.id],
      summary: `The backup of ${nameOf(member)} lacks the writes of the last ${wholeSecondsText(lagSeconds)}.`,
      steps: [step("Until it has caught up, keep a snapshot on another machine", save)],
    },
  ];
}

/** Returns the problems that only the page of an uploading leader can show. */
function leaderProblems(leader: MemberBackup, backups: readonly MemberBackup[]): Problem[] {
  return [
    ...lostUploadProblems(leader),
    ...differentStorageProblems(leader, backups),
    ...rehearsalProblems(leader),
  ];
}

/** Reports that the leader no longer finds its newest upload in the backup storage. */
function lostUploadProblems({ member, page }: MemberBackup): Problem[] {
  if (page.stored !== "no") return [];
  const advice =
    "Check whether a share was mounted over the backup's directory, or the bucket was restored. The leader uploads a new snapshot by itself, " +
    "unless the backup storage now has the backup of another cluster";
  return [
    {
      code: "backup-not-in-store",
      severity: "critical",
      members: [member.id],
      summary: `The backup storage no longer has the newest state that ${nameOf(member)} has uploaded, so the backup cannot restore it.`,
      steps: [step(advice)],
    },
  ];
}

/** Reports members on which the same URL leads to a different storage, as with a local directory. */
function differentStorageProblems(
  leader: MemberBackup,
  backups: readonly MemberBackup[],
): Problem[] {
  const members = membersOf(backups.filter(({ page }) => seesOtherStorage(page, leader.page)));
  if (members.length === 0 || leader.page.problems.length > 0) return [];

  const leaderName = nameOf(leader.member);
  const advice = `Let the URL lead to the backup storage of ${leaderName} on all machines: mount the same share, or set the same AWS_ENDPOINT_URL. The members check again within a minute`;
  return [
    {
      code: "backup-stores-differ",
      severity: "critical",
      members: idsOf([leader.member, ...members]),
      summary: `The backup that ${leaderName} writes is not seen by ${namesOf(members)}, so the URL leads to different storage locations. Each gets writes only while its member leads.`,
      steps: [step(advice)],
    },
  ];
}

/**
 * Whether a member's last reading of the backup contradicts the leader's. In one storage, a member
 * that has read after the leader must have found at least what the leader found.
 *
 * A reading is the field `seen`: the backup's newest timeline with its last entry. Timelines are
 * numbered from 1, and each also has a random ID.
 */
function seesOtherStorage({ url, seen }: BackupPage, leader: BackupPage): boolean {
  // The leader reports the timeline 0 until it knows the end of the backup.
  if (!seen || !leader.seen || leader.timeline === 0) return false;
  if (url !== leader.url || seen.ageSeconds > READING_AGE_SECONDS_MAX) return false;

  const ageSecondsMax = seen.ageSeconds + PAGE_SKEW_SECONDS;
  const hasReadAfterLeader = ageSecondsMax < leader.seen.ageSeconds;
  if (seen.timelineId === leader.seen.timelineId) {
    return hasReadAfterLeader && seen.index < leader.seen.index;
  }
  if (hasReadAfterLeader) return true;

  // Two timelines with the same number are in different storages, unless the leader has found a
  // gap since the member's reading, and may have replaced the timeline.
  const mayBeReplaced = (leader.gapAgeSeconds ?? Infinity) <= ageSecondsMax;
  return seen.timeline === leader.seen.timeline && !mayBeReplaced;
}

/** Reports that the leader's last rehearsal of a restore has failed, or that the next is overdue. */
function rehearsalProblems({ member, page }: MemberBackup): Problem[] {
  const { url, rehearsalOutcome, rehearsalOverdueSeconds } = page;
  if (rehearsalOutcome === "failed") {
    return [
      {
        code: "backup-rehearsal-failed",
        severity: "critical",
        members: [member.id],
        summary:
          "The last rehearsal of a restore has failed. The leader uploads a new snapshot, and rehearses again.",
        steps: [verifyStep(url)],
      },
    ];
  }

  if (rehearsalOverdueSeconds <= REHEARSAL_OVERDUE_SECONDS_MAX) return [];
  return [
    {
      code: "backup-rehearsal-overdue",
      severity: "warning",
      members: [member.id],
      summary: `A rehearsal of a restore has been due for ${wholeSecondsText(rehearsalOverdueSeconds)}.`,
      steps: [step(`Read the log of ${nameOf(member)}`), verifyStep(url)],
    },
  ];
}

/** Reports that a member has recently found a gap in the backup. */
function lostEntryProblems({ member, page }: MemberBackup): Problem[] {
  const { gapAgeSeconds = null, url } = page;
  if (gapAgeSeconds === null || gapAgeSeconds > GAP_SHOWN_SECONDS) return [];
  return [
    {
      code: "backup-gap",
      severity: "warning",
      members: [member.id],
      summary: `${nameOf(member)} found ${wholeSecondsText(gapAgeSeconds)} ago that entries or objects of the backup are lost. Some earlier points in time cannot be restored.`,
      steps: [verifyStep(url), step(`The log of ${nameOf(member)} has the cause`)],
    },
  ];
}

/** Returns the step that verifies the backup. It has no command if the user may not see the URL. */
function verifyStep(url: string | null): Step {
  const needs =
    "the credentials of the backup storage, and WALNUT_BACKUP_IDENTITY_FILE for an encrypted backup";
  const commands = url ? [`walnut archive verify ${shellWord(url)}`] : [];
  return step(`See what can be restored. This needs ${needs}`, ...commands);
}

/** Reports that autopilot has restored the cluster from its backup, which may have lost writes. */
function automaticRestoreProblems(backups: readonly MemberBackup[]): Problem[] {
  const [restore] = backups.flatMap(({ page }) => page.restore ?? []);
  if (restore === undefined) return [];

  const timeText = (ms: number): string => `${utcText(Math.floor(ms / 1000))}Z`;
  const ageSeconds = (restore.at - restore.stateAt) / 1000;
  const age =
    ageSeconds < 0
      ? "a later time, so a clock was wrong"
      : `then ${wholeSecondsText(ageSeconds)} old`;
  return [
    {
      code: "backup-restored",
      severity: Math.abs(ageSeconds) > STALE_STATE_SECONDS ? "warning" : "note",
      members: idsOf(membersOf(backups)),
      summary:
        `Autopilot restored this cluster from its backup at ${timeText(restore.at)}, to the state of ${timeText(restore.stateAt)} ` +
        `(${age}; entry ${restore.index}). Any later writes to the old cluster are not in this one.`,
      steps: [
        step(
          "Find out why all members were empty. If their old data directories still exist, keep them: they may have later writes",
        ),
      ],
    },
  ];
}
