/**
 * Compares two histories of a cluster.
 *
 * A history is a sequence of committed entries. This member's disk, each other member and the
 * backup all hold a history. Normally they agree, but a forced start, a restore or a cloned disk
 * makes them diverge. So the start of a member, autopilot and the backup's writer all ask here
 * before they let one history replace another, and `walnut doctor` reports the result.
 *
 * A _forced start_ is a start with `--force-new-cluster`. A _fork_ is the point at which two
 * histories have diverged; the type `Fork` describes a forced start.
 */
import {
  compareLogEnds,
  isSameFork,
  historyNamesDiffer,
  type Fork,
  type LogPoint,
} from "../../storage/membership/forks.ts";

/** What is known of a history. Cluster IDs are hexadecimal. */
export interface History {
  readonly clusterId: string;
  /** The last entry that is known to be committed. */
  readonly index: number;
  /**
   * The last entry of a member's log. The cluster may have committed and acknowledged it, although
   * that member has not heard so.
   */
  readonly last?: LogPoint | undefined;
  /** The forced starts in this history; undefined if they are unknown. */
  readonly forks?: readonly Fork[] | undefined;
  /**
   * A random name that distinguishes two copies of one disk after both were forced or restored in
   * the same way; undefined if there is none, or it is unknown.
   */
  readonly historyName?: string | undefined;
  /** The clusters from which this cluster was restored, or whose backup was handed over to it. */
  readonly replaced?: readonly string[] | undefined;
}

/**
 * How a history relates to another history.
 *
 * - `same`, `behind`: The other history contains this history, which can therefore be given up.
 * - `ahead`: This history contains the other history, or has replaced it.
 * - `forked`: Each history has entries that the other history lacks.
 * - `replaced`: The other history belongs to a new cluster that has replaced this cluster.
 * - `unrelated`: The other history belongs to another cluster.
 * - `unknown`: The other side does not respond.
 */
export type Relation =
  | "same"
  | "behind"
  | "ahead"
  | "forked"
  | "replaced"
  | "unrelated"
  | "unknown";

/**
 * Returns how `own` relates to `other`.
 *
 * @param entriesDiffer whether the two are known to have different entries at the same index
 */
export function relate(own: History, other: History | undefined, entriesDiffer = false): Relation {
  if (other === undefined) return "unknown";
  if (entriesDiffer) return "forked";

  // Different clusters are related only if one of them has replaced the other.
  if (own.clusterId !== other.clusterId) {
    if (other.replaced?.includes(own.clusterId) === true) return "replaced";
    return own.replaced?.includes(other.clusterId) === true ? "ahead" : "unrelated";
  }

  // A history with a forced start contains the history from which it was forced, unless that
  // history has entries after the fork, too.
  const ownFork = maybeForkFrom(own, other);
  const otherFork = maybeForkFrom(other, own);
  if (ownFork !== undefined && otherFork !== undefined) return "forked";
  if (ownFork !== undefined) return hasEntriesAfter(other, ownFork) ? "forked" : "ahead";
  if (otherFork !== undefined) return hasEntriesAfter(own, otherFork) ? "forked" : "behind";

  // Two copies of one disk can have been forced or restored in the same way. Only their random
  // names then tell them apart.
  if (historyNamesDiffer(own.historyName, other.historyName)) return "forked";

  if (own.index === other.index) return "same";
  return own.index < other.index ? "behind" : "ahead";
}

/** Whether nothing is lost when a history with this relation is given up for the other history. */
export function isContained(relation: Relation): boolean {
  return relation === "same" || relation === "behind";
}

/**
 * The numbers of clients' writes since the fork, in a member's log (`own`) and in the backup. A
 * count is undefined if the entries cannot be read.
 */
export interface WriteCounts {
  readonly own: number | undefined;
  readonly backup: number | undefined;
  /**
   * When the first and the last of the backup's writes were applied, in milliseconds since 1970;
   * undefined if that is unknown.
   */
  readonly backupSpan?: readonly [from: number, to: number] | undefined;
  /**
   * Who has the backup now. It is set only if the backup was this cluster's until the fork, and no
   * person has handed it over.
   *
   * - `elsewhere`: A forced member has it, or a copy or a restored cluster at other addresses.
   * - `copied-here`: A copy at the same addresses has it, so either side may be the original.
   * - `restored-here`: A restored cluster at the same addresses has it. This cluster's clients may
   *   have seen the higher revision to which the restore has jumped.
   */
  readonly holder: "elsewhere" | "copied-here" | "restored-here" | undefined;
  /** What the newest state of the backup lacks. Set only for a member that does not run yet. */
  readonly damage?: string;
}

/** The counts when nothing could be counted. */
export const UNCOUNTED: WriteCounts = { own: undefined, backup: undefined, holder: undefined };

/**
 * Returns the first forced start of `history` that `other` has not gone through. Returns undefined
 * if there is none, or if the forced starts of either history are unknown.
 */
export function maybeForkFrom(history: History, other: History): Fork | undefined {
  const otherForks = other.forks;
  if (otherForks === undefined) return undefined;
  return history.forks?.find((fork) => !otherForks.some((known) => isSameFork(known, fork)));
}

/** Whether a history has gone on after the point at which another history was forced. */
function hasEntriesAfter({ index, last }: History, fork: Fork): boolean {
  return index > fork.index || (last !== undefined && compareLogEnds(last, fork) > 0);
}
