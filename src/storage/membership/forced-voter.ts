/**
 * The forced-voter entry, a configuration change that only Walnut writes.
 *
 * `--force-new-cluster` must leave the local member as the only voter. Sometimes etcd's rules allow
 * neither its addition nor its promotion: the member was removed, another member has its peer URL,
 * or an earlier entry removes the last voter. Walnut then writes an addition or a promotion whose
 * context has one more field, `"isForced":true`, and applies that entry without validation.
 *
 * etcd does not know the field, and must not apply the entry. So a snapshot is taken after the
 * entry, and both etcd and new members start from that snapshot.
 */
import { textFromUtf8, utf8FromText } from "../../base/binary/text.ts";
import { compareIds } from "../../base/compare-ids.ts";
import {
  ConfChangeType,
  decodeConfChange,
  EntryType,
  type ConfChange,
  type ConfState,
  type Entry,
} from "../../base/proto/raft.ts";
import { encodeChangeContext, type ChangeContext } from "./member.ts";

/** How the JSON context of a forced-voter entry ends. */
const FORCED_SUFFIX = ',"isForced":true}';

/** Encodes the context of a forced-voter entry. */
export function encodeForcedContext(context: ChangeContext): Uint8Array {
  const json = textFromUtf8(encodeChangeContext(context));
  const withoutClosingBrace = json.slice(0, -1);
  return utf8FromText(withoutClosingBrace + FORCED_SUFFIX);
}

/** Whether a configuration change is that of a forced-voter entry. */
export function isForcedVoter({ type, context }: ConfChange): boolean {
  return type === ConfChangeType.addNode && textFromUtf8(context).endsWith(FORCED_SUFFIX);
}

/** Returns the index of the last committed forced-voter entry, or 0 if there is none. */
export function lastForcedIndex(entries: readonly Entry[], commitIndex: number): number {
  const isCommittedChange = (entry: Entry): boolean =>
    entry.type === EntryType.confChange && entry.index <= commitIndex;
  const lastForcedEntry = entries.findLast(
    (entry) => isCommittedChange(entry) && isForcedVoter(decodeConfChange(entry.data)),
  );
  return lastForcedEntry?.index ?? 0;
}

/**
 * Whether a change is a removal that leaves no voter, which raft cannot apply. etcd writes such a
 * change when `--force-new-cluster` is used on a learner.
 */
export function removesLastVoter(confState: ConfState, change: ConfChange): boolean {
  if (change.type !== ConfChangeType.removeNode) return false;
  return configurationAfter(confState, change).voters.length === 0;
}

/**
 * Computes raft's configuration after a change, without a raft node and without raft's checks. It
 * handles the changes of a single member, which are the only kind that etcd writes.
 */
export function configurationAfter(confState: ConfState, { type, nodeId }: ConfChange): ConfState {
  if (type === ConfChangeType.updateNode) return confState;

  let voters = confState.voters.filter((id) => id !== nodeId);
  let learners = confState.learners.filter((id) => id !== nodeId);
  if (type === ConfChangeType.addNode) voters = [...voters, nodeId].sort(compareIds);
  if (type === ConfChangeType.addLearnerNode) learners = [...learners, nodeId].sort(compareIds);
  return { ...confState, voters, learners };
}
