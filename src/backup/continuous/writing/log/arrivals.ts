/**
 * Records when the member applied its entries. Raft entries have no timestamps, but a restore to a
 * point in time needs them, and so does the backup's lag.
 *
 * The writer polls the applied index. Entries that are new at a poll were applied since the poll
 * before, so their times are known to within the interval between two polls. All times are in
 * milliseconds since 1970.
 */
import type { ArrivalRange } from "../../format/records.ts";

/**
 * At this number of ranges, the older ranges are joined in twos. So a long outage of the bucket
 * makes the times less exact, but takes no more memory.
 */
const RANGES_MAX = 4096;

/** The entries that were new at one poll. They follow the entries of the previous range. */
interface Range {
  readonly lastIndex: number;
  /** The entries were applied after this time. It is 0 if that is unknown. */
  readonly appliedAfter: number;
  /** The entries had been applied by this time. */
  readonly appliedBy: number;
}

export class Arrivals {
  /** The ranges of the entries that are not known to be uploaded, oldest first. */
  #ranges: Range[] = [];
  #lastPoll = { index: 0, askedAt: 0, respondedAt: 0 };

  /**
   * Records a poll of the member.
   *
   * @param askedAt a time before the member read its applied index
   * @param respondedAt a time after that
   */
  record(appliedIndex: number, askedAt: number, respondedAt: number): void {
    const previous = this.#lastPoll;
    if (appliedIndex > previous.index) {
      // The clock may have been set back since the previous poll.
      const appliedAfter = Math.min(previous.askedAt, respondedAt);
      this.#ranges.push({ lastIndex: appliedIndex, appliedAfter, appliedBy: respondedAt });
    }
    this.#lastPoll = { index: Math.max(previous.index, appliedIndex), askedAt, respondedAt };
    if (this.#ranges.length >= RANGES_MAX) this.#joinOlderRanges();
  }

  /** Returns the times of the entries `first` to `last`, which a poll must have shown. */
  rangesOf(first: number, last: number): ArrivalRange[] {
    const found: ArrivalRange[] = [];
    for (const { lastIndex, appliedAfter, appliedBy } of this.#ranges) {
      if (lastIndex >= first) {
        const withinMs = Math.max(0, appliedBy - appliedAfter);
        found.push([Math.min(lastIndex, last), appliedBy, withinMs]);
      }
      if (lastIndex >= last) break;
    }
    if (found.length > 0) return found;

    // These entries are uploaded again, and their times are forgotten. All that is known is that
    // they had been applied by the last poll.
    const { respondedAt } = this.#lastPoll;
    return [[last, respondedAt, respondedAt]];
  }

  /**
   * Returns the last time at which the member had applied no entry after `index`, or 0 if that is
   * unknown.
   */
  completeAt(index: number): number {
    const nextRange = this.#ranges.find(({ lastIndex }) => lastIndex > index);
    return nextRange?.appliedAfter ?? this.#lastPoll.askedAt;
  }

  /** Drops the ranges that end at or before `index`. Call it when the backup has those entries. */
  forgetUpTo(index: number): void {
    this.#ranges = this.#ranges.filter(({ lastIndex }) => lastIndex > index);
  }

  #joinOlderRanges(): void {
    const ranges = this.#ranges;
    const olderCount = RANGES_MAX / 2;
    const joined: Range[] = [];
    for (let position = 0; position < olderCount; position += 2) {
      joined.push({ ...ranges[position + 1]!, appliedAfter: ranges[position]!.appliedAfter });
    }
    this.#ranges = [...joined, ...ranges.slice(olderCount)];
  }
}
