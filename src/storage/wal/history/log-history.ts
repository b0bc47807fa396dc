/**
 * The summary of a write-ahead log, by which a member's start and `walnut doctor` judge the log.
 * `readHistory` makes it from an intact log, and `salvageHistory` from a corrupted log.
 */
import type { Entry, HardState } from "../../../base/proto/raft.ts";
import type { WalSnapshot } from "../../../base/proto/wal.ts";
import type { DamagedTail } from "../damage/torn-or-corrupt.ts";
import type { IndexRange } from "../index-ranges.ts";
import type { LogCounts, SegmentOffset } from "../reading/reader.ts";
import type { SegmentName } from "../segment-names.ts";

/** A summary of a log. Its size does not grow with the number of normal entries. */
export interface LogHistory {
  /** All segments in the directory. */
  readonly allSegments: readonly SegmentName[];
  /**
   * The segments that were read: the newest segments without a gap between them. From
   * `salvageHistory`, these are all segments except those that have the content of an older
   * segment.
   */
  readonly segments: readonly SegmentName[];
  /** Identifies the member and the cluster. It is empty if no metadata record is readable. */
  readonly metadata: Uint8Array;
  /** The last hard state. All its fields are zero if the log has none. */
  readonly hardState: HardState;
  /** The indexes of the entries, in order. Within a range, each entry continues the one before. */
  readonly ranges: readonly IndexRange[];
  /** The index of the last entry, or of a committed snapshot after it. */
  readonly lastIndex: number;
  /** The recorded snapshots up to the commit index, in log order. A start may use only these. */
  readonly snapshots: readonly WalSnapshot[];
  /**
   * The number of entries with which `snapshot restore` has begun the log, or 0 for any other log.
   * The restored keys were never in an entry, so `db` cannot be rebuilt from such a log.
   */
  readonly restoredAt: number;
  /** The entries that change the configuration, without those that were overwritten. */
  readonly changes: readonly Entry[];
  /** Returns the term of an entry, or undefined for an index before or after the log. */
  readonly termAt: (index: number) => number | undefined;
  /** Whether no entry could be read after some damage, so that the log's real end is unknown. */
  readonly endsInDamage: boolean;
  /**
   * For each damaged part, the index of the last entry before it. If the damage has cost no entry,
   * that index lies within a range.
   */
  readonly damagedAfter: readonly number[];
  /** The torn end that `readHistory` has found. `salvageHistory` reports it as damage instead. */
  readonly damagedTail: DamagedTail | undefined;
  readonly counts: LogCounts;
  /** The end of an undamaged log, after which its last segment has only zeros. */
  readonly end?: SegmentOffset;
}
