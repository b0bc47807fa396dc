/**
 * Computes which members a log has, from a snapshot's configuration and the changes after it.
 *
 * These functions assume that every change has taken effect. They do not repeat the checks with
 * which the applier rejects an invalid change.
 */
import { compareIds } from "../../../../base/compare-ids.ts";
import {
  ConfChangeType,
  decodeConfChange,
  EntryType,
  type ConfState,
  type Entry,
} from "../../../../base/proto/raft.ts";
import { decodeWalMetadata } from "../../../../base/proto/wal.ts";
import type { LogHistory } from "../../../../storage/wal/history/log-history.ts";

/**
 * Returns the IDs of the voters and learners after these entries, in ascending order. It is the
 * counterpart of etcd's `getIDs`.
 *
 * @param confState the configuration before the entries; undefined at the beginning of the log
 */
export function memberIds(confState: ConfState | undefined, entries: readonly Entry[]): bigint[] {
  const ids = new Set<bigint>([...(confState?.voters ?? []), ...(confState?.learners ?? [])]);
  for (const entry of entries) {
    if (entry.type !== EntryType.confChange) continue;
    const { type, nodeId } = decodeConfChange(entry.data);
    if (type === ConfChangeType.removeNode) {
      ids.delete(nodeId);
    } else if (type !== ConfChangeType.updateNode) {
      ids.add(nodeId);
    }
  }
  return [...ids].sort(compareIds);
}

/** Returns the IDs of the members at the end of the log, according to the WAL alone. */
export function loggedMemberIds({ snapshots, changes }: LogHistory): bigint[] {
  // etcd 3.4 writes snapshot records without a configuration.
  const newestRecord = snapshots.findLast(({ confState }) => confState !== undefined);
  const laterChanges = changes.filter(({ index }) => index > (newestRecord?.index ?? 0));
  return memberIds(newestRecord?.confState, laterChanges);
}

/** Returns the number of members at the end of the log, according to the WAL alone. */
export function memberCountOf(log: LogHistory): number {
  return loggedMemberIds(log).length;
}

/** Whether `ids` has exactly one ID, and the WAL belongs to the member with that ID. */
export function isOnlyThisMember({ metadata }: LogHistory, ids: readonly bigint[]): boolean {
  return ids.length === 1 && ids[0] === decodeWalMetadata(metadata).nodeId;
}
