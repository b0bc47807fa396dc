/**
 * Looks up when a log entry arrived in an archive, so that `walnut log` and `walnut history` can
 * date it. An archive is a copy of a member's log. The process that has made the copy, the
 * archiver, has noted a time for each batch of entries. That time bounds the times of those
 * entries.
 */
import type { TimeBounds } from "./time-text.ts";

/** The entries from `first` to `last`, both included, were written within these bounds. */
export interface Arrival extends TimeBounds {
  readonly first: number;
  readonly last: number;
}

/** The arrivals of one segment. */
export class Arrivals {
  /** The arrivals, ordered by `first`. Where two of them overlap, the later arrival counts. */
  readonly #arrivals: Arrival[] = [];

  /** @param noted the arrivals in the order in which the archiver has noted them */
  constructor(noted: readonly Arrival[]) {
    for (const arrival of noted) {
      // Drop the arrivals of entries that a new leader has replaced.
      while ((this.#arrivals.at(-1)?.first ?? -1) >= arrival.first) this.#arrivals.pop();
      this.#arrivals.push(arrival);
    }
  }

  /** Returns the arrival that includes an entry, or undefined if none was noted. */
  of(index: number): Arrival | undefined {
    // Search for the last arrival that begins at or before the entry.
    let low = 0;
    let high = this.#arrivals.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#arrivals[middle]!.first <= index) low = middle + 1;
      else high = middle;
    }
    const arrival = low === 0 ? undefined : this.#arrivals[low - 1];
    return arrival !== undefined && index <= arrival.last ? arrival : undefined;
  }
}
