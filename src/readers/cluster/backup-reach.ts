/**
 * Compares the end of a backup with the running cluster.
 *
 * Commands such as `walnut log` and `walnut undo` can read the backup in place of a member's log.
 * But the backup may lag, or belong to another cluster. The user must not mistake such a log for
 * the current one, so these commands say how far the backup reaches.
 */
import { escapeLine } from "../../base/display/control-characters.ts";
import { shellWord } from "../../base/display/shell-word.ts";
import type { BackupPage } from "./facts.ts";

/** The end of a backup's newest timeline. */
export interface BackupTip {
  readonly url: string;
  /** The ID of the backup's cluster. It is undefined if the record that had the ID is lost. */
  readonly clusterId: bigint | undefined;
  /** The index of the last entry. */
  readonly index: number;
  /** When that entry was applied, as text. */
  readonly time: string;
}

/** The state of a cluster according to its leader, or to another member if no leader responds. */
export interface ClusterTip {
  readonly endpoint: string;
  readonly isLeader: boolean;
  readonly clusterId: bigint | undefined;
  /** The last entry that the member has applied. */
  readonly index: number;
  readonly members: readonly { readonly id: bigint; readonly name: string }[];
  /** Where the member uploads its backup, and which problems it has. Undefined if not known. */
  readonly backup: Pick<BackupPage, "url" | "problems"> | undefined;
}

/** How far a backup reaches, compared with the cluster. */
export interface Reach {
  /**
   * - `current`: the backup has all entries that the leader has applied.
   * - `behind`: a member has applied entries that the backup lacks.
   * - `unchecked`: no leader has responded, and no other member is ahead of the backup.
   * - `foreign`: the backup is of another cluster, or has another history of this cluster.
   */
  readonly kind: "current" | "behind" | "unchecked" | "foreign";
  /** The result in sentences, without the first capital and the last period. */
  readonly text: string;
}

/**
 * Judges how far the backup reaches.
 *
 * @param cluster undefined if no member has responded. If its index is below that of the backup, it
 *   must have been read after the backup, or a backup that has only advanced would look foreign.
 */
export function judgeReach(backup: BackupTip, cluster: ClusterTip | undefined): Reach {
  const end = `the backup ${backup.url} ends with entry ${backup.index} (${backup.time})`;
  if (cluster === undefined) {
    const text = `${end}. No member responds, so the cluster may have later entries`;
    return { kind: "unchecked", text };
  }

  const otherUrl = otherUrlText(backup.url, cluster);
  const difference = maybeDifference(backup, cluster);
  if (difference !== undefined) return { kind: "foreign", text: `${difference}${otherUrl}` };

  if (backup.index < cluster.index) {
    const cause = otherUrl === "" ? problemText(cluster) : otherUrl;
    const text = `${end}, and lacks the cluster's later entries, up to ${cluster.index}${cause}`;
    return { kind: "behind", text };
  }
  if (!cluster.isLeader) {
    const text = `${end}. No leader responds, so the cluster may have later entries`;
    return { kind: "unchecked", text };
  }
  return { kind: "current", text: `${end}, and is up to date` };
}

/**
 * Returns a sentence to append if the members upload to another URL than `url`, which is from the
 * user's copy of the cluster directory. Otherwise it returns an empty string.
 */
export function otherUrlText(url: string, cluster: ClusterTip | undefined): string {
  const membersUrl = cluster?.backup?.url ?? url;
  if (membersUrl === url) return "";
  return `. The members write their backup to ${escapeLine(shellWord(membersUrl))}`;
}

/** Returns a sentence to append that names the members' first problem, or an empty string. */
function problemText(cluster: ClusterTip): string {
  const problem = cluster.backup?.problems[0];
  return problem === undefined ? "" : `. The members report ${escapeLine(problem.code)}`;
}

/** Says why the backup is foreign to the cluster. Returns undefined if nothing shows that. */
function maybeDifference(backup: BackupTip, cluster: ClusterTip): string | undefined {
  const { url, clusterId: backupId } = backup;
  const { endpoint, clusterId, backup: upload } = cluster;
  if (backupId !== undefined && clusterId !== undefined && backupId !== clusterId) {
    return `the backup ${url} is of cluster ${backupId.toString(16)}, but ${endpoint} is a member of cluster ${clusterId.toString(16)}`;
  }

  // With this code, the members report that the backup does not accept their uploads.
  const isRejectedByMembers =
    upload?.url === url && upload.problems.some(({ code }) => code === "BACKUP_OTHER_CLUSTER");
  const isAheadOfLeader = cluster.isLeader && cluster.index < backup.index;
  if (isRejectedByMembers || isAheadOfLeader) {
    return `the backup ${url} has another history than the cluster at ${endpoint}`;
  }
  return undefined;
}
