/**
 * Decides whether a member may write to a backup. Two clusters never write one timeline, and a cluster takes a backup over only from one that
 * it was restored from, or when a person has said so.
 */
import { shellWord } from "../../../../base/shell-word.js";
import { restoreCommand, type BackupEnd, type SourceStatus } from "../../../../server/backup/index.js";
import { UNKNOWN_CLUSTER, type Succession, type TimelineRecord } from "../../format/records.js";
import type { Head } from "../../reading/timeline.js";

/**
 * What the member's log says of the backup's head.
 *
 * - `continues` it has the next entry, and the mark is the same or no longer there;
 * - `differs` it has another request at the mark;
 * - `behind` it has not applied the head yet;
 * - `missing` it no longer has the next entry.
 */
export type Comparison = "continues" | "differs" | "behind" | "missing";

export interface AttachFacts {
  readonly url: string;
  readonly status: Pick<SourceStatus, "clusterId" | "duty">;
  /** The newest timeline. Without a head if that cannot be read. */
  readonly newest:
    | { readonly record: TimelineRecord; readonly end: BackupEnd; readonly head: Head | undefined }
    | undefined;
  /** Set for a timeline with the member's cluster ID and a head. */
  readonly comparison: Comparison | undefined;
  readonly succession: Succession | undefined;
  /** Whether the member has been behind for so long that it would have applied the head, if that were an entry of its cluster. */
  readonly isLongBehind: boolean;
}

export type Attachment =
  | { readonly kind: "continue" }
  | { readonly kind: "begin"; readonly cause: TimelineRecord["cause"] }
  /** Another member, or this one later, can do it. */
  | { readonly kind: "wait" }
  | { readonly kind: "reject"; readonly reason: string };

export function decideAttach(facts: AttachFacts): Attachment {
  const decided = decideAsLeader(facts);
  return decided.kind === "begin" && facts.status.duty !== "leader" ? { kind: "wait" } : decided;
}

function decideAsLeader(facts: AttachFacts): Attachment {
  const { status, newest, comparison, succession } = facts;
  if (newest === undefined) return { kind: "begin", cause: "first" };
  const { record, end, head } = newest;
  // After a gap the cluster seals its timeline for itself, which must not let in another one with its ID.
  const sealedFor = head?.successor === status.clusterId ? (head.cause ?? "hand-over") : undefined;
  if (sealedFor === "hand-over" || sealedFor === "restore") return { kind: "begin", cause: sealedFor };
  const isHeir = succession?.clusterId === status.clusterId && succession.timelineId === end.timelineId;
  if (isHeir && succession.sequence === end.sequence) return { kind: "begin", cause: "restore" };
  if (head?.successor !== undefined && sealedFor === undefined)
    return reject(facts, `was handed over to cluster ${head.successor}`);
  if (record.clusterId === UNKNOWN_CLUSTER) return reject(facts, `has lost the record of timeline ${record.number}`);
  if (record.clusterId !== status.clusterId) {
    return reject(
      facts,
      `belongs to cluster ${record.clusterId}${isHeir ? ", which has written to it since this one was restored" : ""}`,
    );
  }
  if (head === undefined) return { kind: "begin", cause: "damage" };
  const twin = "belongs to a cluster with the same ID and another history";
  if (comparison === "differs")
    return reject(facts, `${twin}: their logs differ at entry ${head.position.mark?.index}`);
  if (comparison === "missing") return { kind: "begin", cause: sealedFor ?? "gap" };
  if (comparison === "continues") return sealedFor ? { kind: "begin", cause: sealedFor } : { kind: "continue" };
  return facts.isLongBehind && status.duty === "leader"
    ? reject(facts, `${twin}: it has later entries than this one`)
    : { kind: "wait" };
}

function reject({ url, status }: AttachFacts, clause: string): Attachment {
  const word = shellWord(url);
  return {
    kind: "reject",
    reason:
      `the backup at ${url} ${clause}, so this cluster (${status.clusterId}) is not backed up. Give it a URL of its own. ` +
      `If it should have that backup's data, stop it, move its data directories aside, and for each member run ${restoreCommand(url)}. ` +
      `If it replaces that cluster as it is, run \`walnut archive hand-over ${word} --cluster-id ${status.clusterId}\``,
  };
}
