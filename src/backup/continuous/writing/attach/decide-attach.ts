/**
 * Decides whether a member may write to a backup. Two clusters never write one timeline, and a cluster takes a backup over only from one that
 * it was restored from, or when a person has said so. `claim.ts` then asks whether the owner still runs.
 */
import { shellWord } from "../../../../base/shell-word.js";
import { relate, restoreCommand, type BackupEnd, type Relation, type SourceStatus } from "../../../service/index.js";
import { UNKNOWN_CLUSTER, type Succession, type TimelineRecord } from "../../format/records.js";
import type { Match } from "../../format/proof.js";
import type { Head } from "../../reading/timeline.js";

/**
 * What the member's log says of the backup's head.
 *
 * - `missing` it no longer has the last request or the next entry;
 * - `disputed` the same, and there is a sign that the cluster has two histories.
 */
export type Comparison = Match | "missing" | "disputed";

/** Whether the log has the last request, and shows no difference after it. */
export const continues = (found: Comparison | undefined): boolean => found === "proven" || found === "unproven";

export interface AttachFacts {
  readonly url: string;
  readonly status: Pick<SourceStatus, "clusterId" | "role" | "appliedIndex">;
  /** The newest timeline. Without a head if that cannot be read. */
  readonly newest:
    | { readonly record: TimelineRecord; readonly end: BackupEnd; readonly head: Head | undefined }
    | undefined;
  /** Set for a timeline with the member's cluster ID. */
  readonly comparison: Comparison | undefined;
  readonly succession: Succession | undefined;
  /** Whether the member has been behind for so long that it would have applied the head, if that were an entry of its cluster. */
  readonly isLongBehind: boolean;
}

export type Attachment =
  | { readonly kind: "continue" }
  | { readonly kind: "begin"; readonly cause: TimelineRecord["cause"] }
  /** Another member can attach, or this member can later. */
  | { readonly kind: "wait" }
  /** `isTwin`: the timeline has the ID of this cluster. */
  | { readonly kind: "reject"; readonly reason: string; readonly isTwin?: true };

export function decideAttach(facts: AttachFacts): Attachment {
  const decided = decideAsLeader(facts);
  return decided.kind === "begin" && facts.status.role !== "leader" ? { kind: "wait" } : decided;
}

/** The facts that are also known for a member that does not run yet. */
type HistoryFacts = Pick<AttachFacts, "newest" | "comparison" | "succession"> & {
  readonly status: Omit<AttachFacts["status"], "role">;
};

/** How the member's history relates to that of the backup. */
export function relationToBackup(facts: HistoryFacts): Relation {
  const { status, newest, comparison } = facts;
  if (newest === undefined || maybeGrant(facts) !== undefined) return "ahead";
  const { record, head } = newest;
  const clusterId = head?.successor ?? record.clusterId;
  const { index } = head?.position ?? record.start;
  const backup = { clusterId, index, replaced: [...(record.ancestors ?? []), record.clusterId] };
  // The log can be behind what the member has applied.
  const own = {
    clusterId: status.clusterId,
    index: comparison === "behind" ? index - 1 : Math.max(index, status.appliedIndex),
  };
  const entriesDiffer =
    comparison === "parted" ||
    comparison === "differs" ||
    comparison === "disputed" ||
    isHeir(facts) ||
    isPassedOver(facts);
  return relate(own, clusterId === UNKNOWN_CLUSTER ? undefined : backup, entriesDiffer);
}

/** Whether the cluster was restored from the newest timeline. */
function isHeir({ status, newest, succession }: HistoryFacts): boolean {
  return succession?.clusterId === status.clusterId && succession.timelineId === newest?.end.timelineId;
}

/** Whether the timeline is this member's, and was handed over to another history with the same cluster ID. */
function isPassedOver({ newest, comparison }: HistoryFacts): boolean {
  return newest?.head?.isForTwin === true && continues(comparison);
}

/** Why the cluster may begin the next timeline whatever its log contains; undefined if it may not. */
function maybeGrant(facts: HistoryFacts): "hand-over" | "restore" | undefined {
  const { end, head } = facts.newest!;
  if (isPassedOver(facts)) return undefined;
  // After a gap the cluster seals its timeline for itself. That seal must not admit another cluster with the same ID.
  const sealedFor = head?.successor === facts.status.clusterId ? (head.cause ?? "hand-over") : undefined;
  if (sealedFor === "hand-over" || sealedFor === "restore") return sealedFor;
  return isHeir(facts) && facts.succession!.sequence === end.sequence ? "restore" : undefined;
}

function decideAsLeader(facts: AttachFacts): Attachment {
  const { status, newest, comparison } = facts;
  if (newest === undefined) return { kind: "begin", cause: "first" };
  const grant = maybeGrant(facts);
  if (grant !== undefined) return { kind: "begin", cause: grant };
  const relation = relationToBackup(facts);
  if (relation === "behind" && !(facts.isLongBehind && status.role === "leader")) return { kind: "wait" };
  if (relation !== "same" && relation !== "ahead") return explainRejection(facts);
  const { head } = newest;
  if (head === undefined) return { kind: "begin", cause: "damage" };
  if (comparison !== "proven") return { kind: "begin", cause: head.cause ?? "gap" };
  return head.cause === undefined ? { kind: "continue" } : { kind: "begin", cause: head.cause };
}

function explainRejection(facts: AttachFacts): Attachment {
  const { status, comparison } = facts;
  const { record, head } = facts.newest!;
  if (head?.successor !== undefined && head.successor !== status.clusterId)
    return reject(facts, `was handed over to cluster ${head.successor}`);
  if (record.clusterId === UNKNOWN_CLUSTER) return reject(facts, `has lost the record of timeline ${record.number}`);
  if (record.clusterId !== status.clusterId) {
    const since = isHeir(facts) ? ", which has written to it since this one was restored" : "";
    return reject(facts, `belongs to cluster ${record.clusterId}${since}`);
  }
  const twin = "a cluster with the same ID and another history";
  if (isPassedOver(facts)) return { ...reject(facts, `was handed over to ${twin}`), isTwin: true };
  const where = head?.position.mark === undefined ? "" : ` at entry ${head.position.mark.index}`;
  const clause =
    comparison === "disputed"
      ? `may belong to ${twin}: the log no longer reaches back far enough to tell`
      : `belongs to ${twin}: ${comparison !== "behind" ? `their logs differ${where}` : "it has later entries than this one"}`;
  return { ...reject(facts, clause), isTwin: true };
}

/** The reason for rejecting a cluster that would have taken the backup if its owner had been silent. */
export function ownedReason(facts: Pick<AttachFacts, "url" | "status">): string {
  return reject(facts, "belongs to another cluster, which was running when this one asked").reason;
}

function reject(
  { url, status }: Pick<AttachFacts, "url" | "status">,
  clause: string,
): Attachment & { readonly kind: "reject" } {
  const word = shellWord(url);
  return {
    kind: "reject",
    reason:
      `the backup at ${url} ${clause}, so this cluster (${status.clusterId}) is not backed up. Give it a URL of its own. ` +
      `If it should have that backup's data, stop it, move its data directories aside, and for each member run ${restoreCommand(url)}. ` +
      `If it should keep its own data and replace that cluster, run \`walnut archive hand-over ${word} --cluster-id ${status.clusterId}\``,
  };
}
