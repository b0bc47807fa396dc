/**
 * Summarizes each segment of a log while the log is read, so that an operator can see which file
 * holds what. Memory use grows with the number of segments and snapshots, but not of entries.
 */
import type { EntryType } from "../../../base/proto/raft.ts";
import type { WalSnapshot } from "../../../base/proto/wal.ts";
import { IndexRanges, type IndexRange } from "../index-ranges.ts";
import type { OpenSegment } from "../segment-files.ts";
import type { RecordSink } from "../reading/reader.ts";

export interface SegmentSummary {
  readonly name: string;
  /** The number of entry records, including the entries that were overwritten later. */
  readonly entryCount: number;
  /** The lowest and the highest index in the entry records. Undefined if there are none. */
  readonly indexes: IndexRange | undefined;
  /** The lowest and the highest term in the entry records. Undefined if there are none. */
  readonly terms: IndexRange | undefined;
  /** The segment's entries that no later record of the log has overwritten. */
  readonly valid: readonly IndexRange[];
  /** The indexes of the segment's snapshot records. */
  readonly snapshots: readonly number[];
  /** The offset at which the segment's last good record ends. */
  readonly usedBytes: number;
}

/** The running counts of one segment. A later segment can still shrink `valid`. */
class SegmentTally {
  entryCount = 0;
  indexMin = Infinity;
  indexMax = 0;
  termMin = Infinity;
  termMax = 0;
  readonly valid = new IndexRanges();
  readonly snapshots: number[] = [];
}

interface EndedSegment {
  readonly name: string;
  readonly usedBytes: number;
  readonly tally: SegmentTally;
}

/** Collects a `SegmentSummary` for each segment that the reader passes through. */
export class SegmentSummaries implements RecordSink {
  readonly #endedSegments: EndedSegment[] = [];
  #currentTally = new SegmentTally();
  #lastIndex = 0;

  entry(_type: EntryType, term: number, index: number): undefined {
    if (index <= this.#lastIndex) this.dropAfter(index - 1);
    this.#lastIndex = index;
    const tally = this.#currentTally;
    tally.entryCount++;
    tally.valid.add(index);
    tally.indexMin = Math.min(tally.indexMin, index);
    tally.indexMax = Math.max(tally.indexMax, index);
    tally.termMin = Math.min(tally.termMin, term);
    tally.termMax = Math.max(tally.termMax, term);
  }

  state(): void {
    // Only the last hard state counts, and the reader keeps that.
  }

  snapshot({ index }: WalSnapshot): void {
    this.#currentTally.snapshots.push(index);
  }

  dropAfter(index: number): void {
    for (const { tally } of this.#endedSegments) tally.valid.dropAfter(index);
    this.#currentTally.valid.dropAfter(index);
  }

  endSegment({ name }: OpenSegment, usedBytes: number): void {
    this.#endedSegments.push({ name, usedBytes, tally: this.#currentTally });
    this.#currentTally = new SegmentTally();
  }

  /** Returns the summaries, oldest first. */
  summaries(): SegmentSummary[] {
    return this.#endedSegments.map(({ name, usedBytes, tally }) => {
      const { entryCount, snapshots } = tally;
      const indexes = entryCount === 0 ? undefined : { low: tally.indexMin, high: tally.indexMax };
      const terms = entryCount === 0 ? undefined : { low: tally.termMin, high: tally.termMax };
      return { name, entryCount, indexes, terms, valid: tally.valid.ranges, snapshots, usedBytes };
    });
  }
}
