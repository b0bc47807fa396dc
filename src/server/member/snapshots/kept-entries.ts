/**
 * Limits the size of the applied entries that a member keeps for slow followers.
 *
 * etcd limits only the number of these entries, so with values of 1 MB they take 15 GB of memory.
 * In Walnut they take the disk space of their segments, and they take memory only if the member's
 * start has loaded them. Their only use is to spare a follower a snapshot. So a member without
 * peers keeps hardly any, and a member with a large database, whose snapshot is expensive, keeps
 * more.
 *
 * This class only counts and decides. It counts the entries in groups, so that it needs no object
 * for each entry.
 */
import { CATCH_UP_ENTRIES } from "../../../base/limits.ts";
import type { Entry } from "../../../base/proto/raft.ts";
import { kibibytes, mebibytes } from "../../../base/units.ts";
import type { MemberOptions } from "../options.ts";

/** In a cluster, the default limit is this size or this share of `db`, whichever is more. */
const DEFAULT_BYTES_MAX = mebibytes(128);
const DATABASE_SHARE = 1 / 16;

/** Entries are dropped in groups of about this size. */
const GROUP_BYTES = kibibytes(256);

/** What an entry counts in addition to its data, for the objects that describe it. */
export const ENTRY_OVERHEAD_BYTES = 150;

/** Consecutive applied entries that are dropped together. */
interface EntryGroup {
  readonly lastIndex: number;
  /** The value of `appliedBytes` after the group's last entry. */
  readonly endBytes: number;
}

export class KeptEntries {
  /** The configured limit. Undefined selects the default. */
  readonly #bytesMax: number | undefined;
  /** This many entries are kept whatever their size. */
  readonly #entriesMin: number;

  /** The complete groups that `droppableUpTo` has not reported as droppable yet, oldest first. */
  readonly #groups: EntryGroup[] = [];
  /** The size of the entries after the last complete group. */
  #ungroupedBytes = 0;
  #appliedBytes = 0;
  #appliedIndex = 0;

  constructor(options: Pick<MemberOptions, "keptEntryBytes" | "catchUpEntries">) {
    const { keptEntryBytes, catchUpEntries } = options;
    this.#bytesMax = keptEntryBytes;

    // An operator who has changed `--snapshot-catchup-entries` gets that many entries.
    const isCountChosen = catchUpEntries !== CATCH_UP_ENTRIES;
    this.#entriesMin = isCountChosen ? Math.max(1, catchUpEntries) : 1;
  }

  /** The size of all entries that were applied since the member's start, with their overhead. */
  get appliedBytes(): number {
    return this.#appliedBytes;
  }

  /** Counts applied entries. Returns true if they complete a group: then ask `droppableUpTo`. */
  onApplied(entries: readonly Entry[]): boolean {
    const groupBytes = Math.min(GROUP_BYTES, this.#bytesMax ?? Infinity);
    let hasNewGroup = false;
    for (const { index, data } of entries) {
      const entryBytes = data.length + ENTRY_OVERHEAD_BYTES;
      this.#appliedIndex = index;
      this.#appliedBytes += entryBytes;
      this.#ungroupedBytes += entryBytes;

      if (this.#ungroupedBytes >= groupBytes) {
        this.#groups.push({ lastIndex: index, endBytes: this.#appliedBytes });
        this.#ungroupedBytes = 0;
        hasNewGroup = true;
      }
    }
    return hasNewGroup;
  }

  /**
   * Forgets the oldest groups that exceed the limit, and returns the index of the last entry that
   * may be dropped. That index is always below the applied index. Returns 0 if no further group
   * exceeds the limit.
   */
  droppableUpTo(hasOtherMembers: boolean, databaseBytes: number): number {
    const bytesMax = this.#limit(hasOtherMembers, databaseBytes);
    let index = 0;
    while (this.#groups.length > 1) {
      const oldest = this.#groups[0]!;
      const bytesAfterOldest = this.#appliedBytes - oldest.endBytes;
      if (bytesAfterOldest <= bytesMax) break;
      this.#groups.shift();
      index = oldest.lastIndex;
    }
    return Math.max(0, Math.min(index, this.#appliedIndex - this.#entriesMin));
  }

  #limit(hasOtherMembers: boolean, databaseBytes: number): number {
    if (!hasOtherMembers) return 0;
    return this.#bytesMax ?? Math.max(DEFAULT_BYTES_MAX, databaseBytes * DATABASE_SHARE);
  }
}
