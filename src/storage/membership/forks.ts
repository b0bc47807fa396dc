/**
 * Finds the forks in a log: the points at which a member was started with `--force-new-cluster`.
 *
 * A forced start removes the other members without their consent, and they may still be running.
 * Two histories with the same cluster ID can then exist: the forced member's history, and the
 * history of the removed members. Raft cannot tell them apart, so their members must not talk to
 * each other.
 */
import { count, list, object, text } from "../../base/input/json.ts";
import { ConfChangeType, decodeConfChange, EntryType, type Entry } from "../../base/proto/raft.ts";
import { memberIdText } from "./member.ts";

/** The index and the term of an entry. */
export interface LogPoint {
  readonly index: number;
  readonly term: number;
}

/** A forced start. The index and the term are those of the last entry that it has kept. */
export interface Fork extends LogPoint {
  /** The IDs of the members that the forced start has removed, in hexadecimal. */
  readonly removed: readonly string[];
}

/** The shape of a fork, with which JSON is validated. */
export const fork = object<Fork>({ index: count, term: count, removed: list(text) });

/**
 * Returns the forks that these entries show, oldest first.
 *
 * A change that the cluster has agreed on carries the ID of its request. `--force-new-cluster`, in
 * etcd as in Walnut, writes consecutive removals without an ID. Each such run is one fork.
 *
 * @param changes the committed configuration changes, in the order of the log
 * @param termAt returns the term of an entry. If it does not know the last kept entry, the fork
 *   gets the term of its first removal as an estimate.
 */
export function forksAmong(
  changes: readonly Entry[],
  termAt: (index: number) => number | undefined,
): Fork[] {
  const forks: (LogPoint & { removed: string[] })[] = [];
  let lastWithoutId: { readonly index: number; readonly isRemoval: boolean } | undefined;

  for (const { type, index, term, data } of changes) {
    if (type !== EntryType.confChange) continue;
    const change = decodeConfChange(data);
    if (change.id !== 0n) continue;

    const predecessor = lastWithoutId?.index === index - 1 ? lastWithoutId : undefined;
    const isRemoval = change.type === ConfChangeType.removeNode;
    lastWithoutId = { index, isRemoval };
    if (!isRemoval) continue;

    const continuesFork = predecessor?.isRemoval === true;
    if (!continuesFork) {
      // A learner that is started with `--force-new-cluster` first makes itself a voter, so that
      // entry already belongs to the fork.
      const firstForcedIndex = predecessor?.index ?? index;
      const lastKeptIndex = firstForcedIndex - 1;
      forks.push({ index: lastKeptIndex, term: termAt(lastKeptIndex) ?? term, removed: [] });
    }
    forks.at(-1)!.removed.push(memberIdText(change.nodeId));
  }
  return forks;
}

/**
 * Whether two forks are the same forced start. The terms are not compared, because a member whose
 * log begins right at the fork has only an estimate of the term.
 */
export function isSameFork(a: Fork, b: Fork): boolean {
  return a.index === b.index && a.removed.join() === b.removed.join();
}

/**
 * Whether two members belong to different histories, and so must exchange no raft message.
 *
 * The arguments are the names that autopilot has given to the members' histories. A member without
 * such a name, for example an etcd, is compatible with every history.
 */
export function historyNamesDiffer(a: string | undefined, b: string | undefined): boolean {
  return a !== undefined && b !== undefined && a !== b;
}

/**
 * Compares two logs by their last entries, as raft does for a vote. The result is positive if the
 * log that ends with `a` is more up to date, and 0 if both end with the same entry.
 */
export function compareLogEnds(a: LogPoint, b: LogPoint): number {
  if (a.term !== b.term) return a.term - b.term;
  return a.index - b.index;
}
