/**
 * This file says what the newest timeline means for a member, without I/O. It condenses the facts
 * that the `Attacher` has gathered into a `WriterView`, by which the rules in
 * `backup/service/ownership.ts` decide whether the member may write. The heart of the view is one
 * of these findings:
 *
 * | finding    | meaning                                                                  |
 * | ---------- | ------------------------------------------------------------------------ |
 * | `empty`    | There is no backup.                                                      |
 * | `granted`  | The timeline was sealed for this cluster, by a hand-over or a restore.   |
 * | `restored` | The cluster was restored from the backup's present end.                  |
 * | `proven`   | The log has the backup's very last entry, and can continue the timeline. |
 * | `unproven` | Nothing shows another history, but the log cannot continue the timeline. |
 * | `behind`   | The member has not applied the backup's last entry yet.                  |
 * | `parted`   | The log has the backup's last request, and has diverged after it.        |
 * | `conflict` | The backup has another history.                                          |
 */
import type { BackupEnd, SourceStatus } from "../../../service/contract.ts";
import { relate, type Relation } from "../../../service/histories.ts";
import { type Finding, isConflict, type WriterView } from "../../../service/ownership.ts";
import type { LogMatch } from "../../format/proof.ts";
import {
  UNKNOWN_CLUSTER,
  type BackupNote,
  type Position,
  type TimelineRecord,
} from "../../format/records.ts";
import type { Head } from "../../reading/timeline.ts";
import { isElsewhere } from "./addresses.ts";

/** What a member's log says about the backup's last entry. */
export type LogComparison =
  | LogMatch
  /** The log cannot tell, because it no longer has the backup's last request or the next entry. */
  | "missing"
  /** Nothing proves the same history, and the cluster ID is known or suspected to have two. */
  | "disputed";

/** A timeline and its last frame. */
export interface TimelineTip {
  readonly timeline: { readonly record: TimelineRecord };
  /** Undefined if the last frame cannot be read. */
  readonly head: Head | undefined;
}

/** What a running member has found in the bucket, in its log and in its notes. */
export interface AttachFacts {
  readonly status: Omit<SourceStatus, "term" | "databaseBytes">;
  /** The newest timeline, or undefined if there is no backup. */
  readonly newest: (TimelineTip & { readonly end: BackupEnd }) | undefined;
  /** How the log compares with that timeline. Undefined for the timeline of another cluster ID. */
  readonly comparison: LogComparison | undefined;
  /** The content of `RESTORE_NOTE_FILE`, if the member has that file. */
  readonly restoreNote?: BackupNote | undefined;
  /** The content of `REJECTION_NOTE_FILE`, if the member has that file. */
  readonly rejectionNote?: BackupNote | undefined;
  /** The entry that the member had applied when it began to serve. */
  readonly startIndex: number;
  /**
   * Whether the member has been behind for so long that it would have applied the backup's last
   * entry, if that were an entry of its own cluster.
   */
  readonly isLongBehind: boolean;
  /** For an only voter, an advertised address that its machine has had, and now lacks. */
  readonly lostAddress?: string | undefined;
}

/** The facts that are also known for a member that does not run yet. */
type HistoryFacts = Pick<AttachFacts, "newest" | "comparison" | "restoreNote"> & {
  readonly status: Pick<SourceStatus, "clusterId" | "appliedIndex">;
};

/** Condenses the facts for the rules of ownership. */
export function viewOf(facts: AttachFacts): WriterView {
  const { status, newest, rejectionNote, startIndex } = facts;
  const ownerId = newest?.timeline.record.clusterId ?? status.clusterId;
  const view = {
    finding: findingOf(facts),
    owner: { clusterId: ownerId, needsLeader: ownerId === status.clusterId },
    isLeader: status.role === "leader",
  };
  if (newest === undefined) return { ...view, tenure: "" };

  const tenure = tenureOf(newest);
  const position = positionOf(newest);
  return {
    ...view,
    tenure,
    reachesStart: position.index >= startIndex,
    isElsewhere: facts.lostAddress !== undefined || isElsewhere(status, position),
    isUnchecked: status.uncheckedAfter !== undefined,
    isOrdered: status.takesOver?.includes(stateOf(newest)) === true,
    answered: whenAnswered(rejectionNote, tenure, newest.end),
  };
}

/** Returns the finding, as the table in this file's header describes it. */
export function findingOf(facts: AttachFacts): Finding {
  const { status, newest, comparison } = facts;
  if (newest === undefined) return "empty";
  if (maybeGrant(facts) !== undefined) {
    return newest.head?.successor === status.clusterId ? "granted" : "restored";
  }

  const isOpen = isOpenTimeline(newest);
  const relation = relationToBackup(facts);
  if (relation === "same" || relation === "ahead") {
    return comparison === "proven" && isOpen ? "proven" : "unproven";
  }

  // The timeline has lost its record. Only frames are left, and they are this cluster's own.
  if (relation === "unknown" && isOpen && continuesBackup(comparison)) return "unproven";

  const willNeverCatchUp = facts.isLongBehind && status.role === "leader";
  if (relation === "behind" && !willNeverCatchUp) return "behind";
  return comparison === "parted" && isOpen ? "parted" : "conflict";
}

/** Returns how the member's history relates to the history in the backup. */
export function relationToBackup(facts: HistoryFacts): Relation {
  const { status, newest, comparison } = facts;
  if (newest === undefined || maybeGrant(facts) !== undefined) return "ahead";

  // A sealed timeline belongs to its successor.
  const { record } = newest.timeline;
  const ownerId = newest.head?.successor ?? record.clusterId;
  const { index } = positionOf(newest);
  const replaced = [...(record.ancestors ?? []), record.clusterId];
  const backup = ownerId === UNKNOWN_CLUSTER ? undefined : { clusterId: ownerId, index, replaced };

  // The comparison decides whether the member is behind, and not the applied index, because the log
  // can be behind what the member has applied.
  const ownIndex = comparison === "behind" ? index - 1 : Math.max(index, status.appliedIndex);
  const logDiffers =
    comparison === "parted" || comparison === "differs" || comparison === "disputed";
  const entriesDiffer = logDiffers || isRestoredFromNewest(facts) || isHandedToTwin(facts);
  return relate({ clusterId: status.clusterId, index: ownIndex }, backup, entriesDiffer);
}

/** Returns the cause of the timeline that the member would begin on these facts. */
export function causeOf(facts: AttachFacts): TimelineRecord["cause"] {
  if (facts.newest === undefined) return "first";
  if (isConflict(findingOf(facts))) return "hand-over";
  const grant = maybeGrant(facts);
  if (grant !== undefined) return grant;

  const { head } = facts.newest;
  if (head === undefined) return "damage";
  // If an earlier attempt has sealed the timeline, its seal has the cause.
  return head.cause ?? "gap";
}

/** Whether the log has the backup's last request, and shows no difference after it. */
export function continuesBackup(comparison: LogComparison | undefined): boolean {
  return comparison === "proven" || comparison === "unproven";
}

/**
 * Whether the log continues the newest timeline, or lacks only entries without a request, which
 * elections may still add. A seal for a twin would then lock this member out.
 */
export function mayContinue({ status, newest, comparison }: HistoryFacts): boolean {
  const markIndex = positionOf(newest!).mark?.index ?? Infinity;
  const hasLastRequest = markIndex <= status.appliedIndex;
  return continuesBackup(comparison) || (comparison === "behind" && hasLastRequest);
}

/** Whether a frame can be appended: the timeline's last frame can be read, and is no seal. */
export function isOpenTimeline({ head }: TimelineTip): boolean {
  return head !== undefined && head.successor === undefined;
}

/** Returns the position of the last frame, or the timeline's start if that frame cannot be read. */
export function positionOf({ timeline, head }: TimelineTip): Position {
  return head?.position ?? timeline.record.start;
}

/**
 * Returns the ID of the present tenure, which consists of the timelines that one owner writes in a
 * row.
 *
 * A seal for a new owner already begins the next tenure, although no timeline of it exists yet. So
 * that tenure's ID is made of the sealed timeline's ID and the seal's number, with 32 digits in
 * all.
 */
export function tenureOf({ timeline: { record }, head }: TimelineTip): string {
  const keepsOwner =
    head?.successor === undefined || head.cause === "gap" || head.cause === "damage";
  if (keepsOwner) return record.tenure ?? record.id;
  return record.id.slice(0, 20) + String(head.sequence).padStart(12, "0");
}

/**
 * Returns a text that identifies the state of the backup. It changes with each request that the
 * owner uploads. A person's order to take over the backup is valid only for the state that the
 * person saw.
 */
export function stateOf(tip: TimelineTip): string {
  return `${tenureOf(tip)} ${positionOf(tip).mark?.request}`;
}

/** Whether the member's cluster was restored from the newest timeline, even if that has grown. */
export function isRestoredFromNewest({ status, newest, restoreNote }: HistoryFacts): boolean {
  return (
    restoreNote?.clusterId === status.clusterId && restoreNote.timelineId === newest?.end.timelineId
  );
}

/**
 * Whether the timeline is this member's, and was handed over to a twin, which is another history
 * with the same cluster ID.
 */
export function isHandedToTwin({ newest, comparison }: HistoryFacts): boolean {
  return newest?.head?.isForTwin === true && continuesBackup(comparison);
}

/**
 * Returns why the cluster may begin the next timeline whatever its log contains, or undefined if it
 * has no such right. There must be a backup.
 */
function maybeGrant(facts: HistoryFacts): "hand-over" | "restore" | undefined {
  const { end, head } = facts.newest!;
  if (isHandedToTwin(facts)) return undefined;

  // After a gap or damage, a cluster seals its timeline for itself. That seal grants nothing,
  // because it must not admit another cluster with the same ID.
  if (head?.successor === facts.status.clusterId) {
    const cause = head.cause ?? "hand-over";
    if (cause === "hand-over" || cause === "restore") return cause;
  }

  const isRestoredFromEnd =
    isRestoredFromNewest(facts) && facts.restoreNote!.sequence === end.sequence;
  return isRestoredFromEnd ? "restore" : undefined;
}

/** Returns when the owner of this tenure has answered the member, or undefined if it has not. */
function whenAnswered(
  rejectionNote: BackupNote | undefined,
  tenure: string,
  end: BackupEnd,
): WriterView["answered"] {
  if (rejectionNote?.timelineId !== tenure) return undefined;
  return rejectionNote.sequence === end.sequence ? "at-this-end" : "earlier";
}
