/**
 * Marks the entry records of a log that have not taken effect, for `walnut wal dump`.
 *
 * Only later records show that an entry was overwritten or committed. So pass all records of
 * `scanWal` to `add` first, and call `markOf` afterwards. Memory use grows only with the number of
 * times that entries were discarded.
 */
import type { Entry } from "../../../base/proto/raft.ts";
import type { IndexRange } from "../index-ranges.ts";
import type { SegmentOffset } from "../reading/reader.ts";
import { ReplacedEntries } from "./replaced-entries.ts";
import type { ScannedRecord } from "../scan.ts";

/** Why an entry record does not count as a committed entry. */
export type EntryMark =
  /** A later entry with the same or a lower index, or a leader's snapshot, has discarded it. */
  | "overwritten"
  /** A leader's snapshot covers its index, and the log does not show whether it was committed. */
  | "replaced"
  /** No hard state of this log commits it. */
  | "uncommitted";

/** The record at `position` has discarded the entries with these indexes that come before it. */
interface Discard extends IndexRange {
  readonly position: SegmentOffset;
  readonly mark: EntryMark;
  /**
   * The discard counts only if the log has a hard state of at least this term. Otherwise a crash
   * has come between the discarding entry and its hard state, and a start ignores that entry. The
   * term is 0 if a snapshot has discarded the entries, which always counts.
   */
  readonly requiredTerm: number;
}

export class EntryMarks {
  readonly #discards: Discard[] = [];
  readonly #replacedEntries = new ReplacedEntries((range, lastIndex) =>
    this.#onReplaced(range, lastIndex),
  );
  /** The position of the last record that was added. */
  #position: SegmentOffset = { segment: "", offset: 0 };
  /** The index of the last entry record. */
  #lastIndex = 0;
  /** The highest term and commit index in the hard states. */
  #term = 0;
  #commit = 0;
  /** Whether a torn record was added. A start truncates the log there, so later records are void. */
  #isTorn = false;

  /** Takes the next record of the scan. */
  add(record: ScannedRecord): void {
    this.#position = record;
    if (record.kind === "damage" && record.verdict === "torn") this.#isTorn = true;
    if (this.#isTorn) return;

    this.#replacedEntries.add(record);
    if (record.kind === "entry") {
      this.#onEntry(record.entry);
    } else if (record.kind === "state") {
      this.#term = Math.max(this.#term, record.hardState.term);
      this.#commit = Math.max(this.#commit, record.hardState.commit);
    }
  }

  /** Whether the scan has reached this position. A running server may have appended more since. */
  hasSeen(position: SegmentOffset): boolean {
    return !isBefore(this.#position, position);
  }

  /** Returns the mark of the entry record at a position, or undefined if the entry is committed. */
  markOf(position: SegmentOffset, index: number): EntryMark | undefined {
    for (const discard of this.#discards) {
      const coversIndex = discard.low <= index && index <= discard.high;
      const isSaveComplete = discard.requiredTerm <= this.#term;
      if (coversIndex && isSaveComplete && isBefore(position, discard.position)) {
        return discard.mark;
      }
    }
    return index > this.#commit ? "uncommitted" : undefined;
  }

  #onEntry({ index, term }: Entry): void {
    if (index <= this.#lastIndex) {
      this.#addDiscard({ low: index, high: this.#lastIndex }, "overwritten", term);
    }
    this.#lastIndex = index;
  }

  /**
   * Called when a leader's snapshot has replaced the entries in `range`, and the log now ends at
   * `lastIndex` (`replaced-entries.ts`).
   */
  #onReplaced(range: IndexRange, lastIndex: number): void {
    this.#addDiscard(range, "replaced", 0);
    // The snapshot has also discarded the entries after the new end of the log.
    if (lastIndex < this.#lastIndex) {
      this.#addDiscard({ low: lastIndex + 1, high: this.#lastIndex }, "overwritten", 0);
    }
  }

  #addDiscard(range: IndexRange, mark: EntryMark, requiredTerm: number): void {
    // The position is copied, because the record itself would keep the scan's buffer alive.
    const { segment, offset } = this.#position;
    this.#discards.push({ ...range, position: { segment, offset }, mark, requiredTerm });
  }
}

/** Compares two positions in a log. The names of segments sort from old to new. */
function isBefore(a: SegmentOffset, b: SegmentOffset): boolean {
  return a.segment === b.segment ? a.offset < b.offset : a.segment < b.segment;
}
