/**
 * Finds out whether past entries that add a learner were accepted.
 *
 * At a restart, a member applies the configuration changes since its last snapshot again, even if
 * `db` already has them. Each change must have the same outcome as the first time. But the addition
 * of a learner depends on `--max-learners`, which may have changed since. So the members in `db`
 * decide the outcome, and not the flag.
 */
import { ConfChangeType, decodeConfChange, EntryType, type Entry } from "../../base/proto/raft.ts";
import { decodeChangeContext, memberIdText } from "./member.ts";

/** The outcome that the addition of a learner had when it was first applied. */
export type PastAddition = "accepted" | "rejected";

/**
 * Returns the outcomes of the entries up to `consistentIndex` that add a learner, by their indexes.
 * An addition counts as accepted if `db` knows the ID.
 *
 * If `db` knows an ID that several entries add, it does not show which of them succeeded. All but
 * the last of those entries are then left out.
 *
 * @param knownIds the IDs of the members and the removed members in `db`, in hexadecimal
 */
export function pastLearnerAdditions(
  entries: readonly Entry[],
  consistentIndex: number,
  knownIds: readonly string[],
): Map<number, PastAddition> {
  const outcomes = new Map<number, PastAddition>();
  const lastAdditionIndexById = new Map<bigint, number>();

  for (const { type, index, data } of entries) {
    if (type !== EntryType.confChange || index > consistentIndex) continue;
    const change = decodeConfChange(data);
    const addsLearner = change.type === ConfChangeType.addLearnerNode;
    // The addition of a voter gets no outcome. It is tracked because it may be the entry from which
    // `db` knows the ID.
    const addsVoter =
      change.type === ConfChangeType.addNode && !decodeChangeContext(change.context).isPromote;
    if (!addsLearner && !addsVoter) continue;

    const isKnown = knownIds.includes(memberIdText(change.nodeId));
    const earlierIndex = lastAdditionIndexById.get(change.nodeId);
    if (isKnown && earlierIndex !== undefined) outcomes.delete(earlierIndex);
    lastAdditionIndexById.set(change.nodeId, index);

    if (addsLearner) outcomes.set(index, isKnown ? "accepted" : "rejected");
  }
  return outcomes;
}
