/**
 * Helpers that the parts of `walnut doctor`'s check `backup` share. They all judge from each
 * member's "page", the JSON document at `/walnut/backup` that reports on its continuous backup.
 */
import { type RespondingMember, type ClusterView, nameOf } from "../../cluster-view.ts";
import { backupPageOf, type BackupPage } from "../../../../../readers/cluster/facts.ts";
import { type Step, step } from "../../finding.ts";

/**
 * What a member has last read from the backup storage is ignored once it is older than this. A
 * follower that has entries which the backup lacks reads the storage once a minute.
 */
export const READING_AGE_SECONDS_MAX = 120;

/** The pages of the members are read some seconds apart, so their ages can be off by this much. */
export const PAGE_SKEW_SECONDS = 3;

/** A member that has a backup, with its page on that backup. */
export interface MemberBackup {
  readonly member: RespondingMember;
  readonly page: BackupPage;
}

/** Returns the backups of those members that have sent a page on their backup. */
export function memberBackupsOf(members: readonly RespondingMember[]): MemberBackup[] {
  return members.flatMap((member) => {
    const page = backupPageOf(member);
    return page === undefined ? [] : [{ member, page }];
  });
}

/** Returns the members of these backups, each once. */
export function membersOf(backups: readonly MemberBackup[]): RespondingMember[] {
  return [...new Set(backups.map(({ member }) => member))];
}

/**
 * Returns the step that moves the leadership to the first candidate that is a working voter
 * (`ClusterView.representatives`), and whose backup has no problem. There is no step without such a
 * candidate.
 *
 * @param qualification a clause that says why the new leader is expected to upload
 */
export function moveLeaderSteps(
  cluster: ClusterView,
  candidates: readonly MemberBackup[],
  qualification: string,
): Step[] {
  const successor = membersOf(candidates.filter(({ page }) => page.problems.length === 0)).find(
    (member) => !member.isLearner && cluster.representatives.includes(member),
  );
  if (successor === undefined) return [];

  const command = cluster.command(["move-leader", successor.id], [cluster.leader!]);
  return [step(`Let ${nameOf(successor)} lead, ${qualification}`, command)];
}
