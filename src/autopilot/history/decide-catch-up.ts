/**
 * A member's log is behind the backup, and a person has run `walnut autopilot continue`. The member
 * then first appends the entries that it lacks, and this file decides which those are. The backup
 * has only committed entries, so they count like a leader's: they may replace the uncommitted end
 * of the log.
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import {
  decodeConfChange,
  encodeConfChange,
  EntryType,
  type Entry,
} from "../../base/proto/raft.ts";
import type { Member } from "../../server/member/member.ts";

/** How far `firstComparedIndex` goes back in search of an entry with a request. */
const COMPARED_ENTRIES_MAX = 16;

export type CatchUp =
  /** The backup continues the log with `entries`. There are none if the log has them all. */
  | { readonly kind: "append"; readonly entries: readonly Entry[] }
  /** The log has a different entry, which may have been acknowledged. */
  | { readonly kind: "forked" }
  /** Entries are missing between the end of the log and the first entry of the backup. */
  | { readonly kind: "gap" };

/**
 * Returns the index of the first entry that is compared with the backup. That is the last entry
 * with a request, because entries without a request look the same in any history. Earlier entries
 * prove nothing more, and the backup may have lost them, or have them under a key that was
 * replaced.
 */
export function firstComparedIndex(
  log: Pick<Member["log"], "maybeEntry">,
  finalIndex: number,
): number {
  const lowest = Math.max(1, finalIndex - COMPARED_ENTRIES_MAX + 1);
  for (let index = finalIndex; index > lowest; index--) {
    const entry = log.maybeEntry(index);
    if (entry?.data === undefined) return index;
    const hasRequest = entry.type === EntryType.normal && entry.data.length > 0;
    if (hasRequest) return index;
  }
  return lowest;
}

/**
 * Compares consecutive `entries` of the backup with the log, and finds the first that the log
 * lacks.
 *
 * @param finalIndex no entry of the log up to this index may be replaced
 */
export function decideCatchUp(
  log: Pick<Member["log"], "maybeEntry">,
  finalIndex: number,
  entries: readonly Entry[],
): CatchUp {
  for (const [position, entry] of entries.entries()) {
    const ownEntry = log.maybeEntry(entry.index);
    const isFinal = entry.index <= finalIndex;

    // The log no longer holds this entry, so there is nothing to compare.
    if (ownEntry === undefined && isFinal) continue;

    // After a forced start, two entries with the same index and term can still differ.
    if (ownEntry?.term === entry.term) {
      if (ownEntry.data === undefined) continue;
      const ownData = comparableData(ownEntry.type, ownEntry.data);
      if (equalBytes(ownData, comparableData(entry.type, entry.data))) continue;
      return { kind: "forked" };
    }

    // The log lacks this entry, or has an entry of another term in its place.
    if (isFinal) return { kind: "forked" };
    if (position === 0 && entry.index > finalIndex + 1) return { kind: "gap" };
    return { kind: "append", entries: entries.slice(position) };
  }
  return { kind: "append", entries: [] };
}

/**
 * Returns an entry's data in a form that can be compared. A membership change is encoded anew,
 * because initial members of different versions encode the same first entries differently.
 */
function comparableData(type: Entry["type"] | undefined, data: Uint8Array): Uint8Array {
  return type === EntryType.confChange ? encodeConfChange(decodeConfChange(data)) : data;
}
