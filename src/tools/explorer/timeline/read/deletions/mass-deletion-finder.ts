/**
 * Finds the mass deletions among the write requests that the Timeline of `walnut open` shows. A
 * user who has lost keys looks for these first, and wants to undo exactly the requests that belong
 * to one of them.
 *
 * A mass deletion removes at least `MASS_DELETION_KEYS_MIN` keys, in one of three ways. Each
 * request goes to the first of them that takes it, so it belongs to at most one mass deletion:
 *
 * 1. A series of large transactions of one user (`transaction-series.ts`).
 * 2. A single request, such as the deletion of a prefix or the end of a lease. The deletion of a
 *    range also counts if its size is not known.
 * 3. A burst of small requests below one prefix or in one namespace (`deletion-bursts.ts`).
 *
 * Keys that come and go by design, such as locks and the Events of Kubernetes, do not count.
 */
import { type Change, trimToLastSlash } from "../change.ts";
import { DeletionBursts } from "./deletion-bursts.ts";
import { DeletionBuilder, MASS_DELETION_KEYS_MIN, type MassDeletion } from "./deletion.ts";
import { isPrefixOfEvents } from "./kubernetes-keys.ts";
import { TransactionSeries } from "./transaction-series.ts";

/** If there are more mass deletions, only the largest are kept. */
const DELETIONS_MAX = 200;

export class MassDeletionFinder {
  readonly #series: TransactionSeries;
  readonly #bursts: DeletionBursts;
  #deletions: MassDeletion[] = [];

  /**
   * @param hasTimes whether the times are exact enough to measure the pauses between requests.
   *   Otherwise a pause is measured in changes.
   */
  constructor(hasTimes: boolean) {
    this.#series = new TransactionSeries(hasTimes, (deletion) => this.#keep(deletion));
    this.#bursts = new DeletionBursts(hasTimes, (deletion) => this.#keep(deletion));
  }

  /** Call this for each change of the table, in order. */
  add(position: number, change: Change): void {
    const isInSeries = this.#series.offer(position, change);
    if (isInSeries) return;

    // A deletion whose size is not known may have been large.
    const isLarge = change.deletes >= MASS_DELETION_KEYS_MIN || change.isUnbounded;
    if (!isLarge) {
      this.#bursts.add(position, change);
      return;
    }

    const isExpiryOfEvents = change.kind === "revoke" && isPrefixOfEvents(change.key);
    if (!isExpiryOfEvents) this.#keep(new DeletionBuilder(change).deletion);
  }

  /** Call this after the last change. It returns the mass deletions, the largest first. */
  finish(): MassDeletion[] {
    this.#series.finish();
    this.#bursts.finish();
    return largestDeletions(this.#deletions);
  }

  #keep(deletion: MassDeletion): void {
    const { from, to, prefix, requests } = deletion;
    this.#deletions.push({
      ...deletion,
      prefix: from === to ? prefix : trimToLastSlash(prefix),
      // The list is shared with the builder, which may have added later requests to it.
      requests: requests.filter((index) => index <= to),
    });
    if (this.#deletions.length >= 2 * DELETIONS_MAX) {
      this.#deletions = largestDeletions(this.#deletions);
    }
  }
}

/** Returns the largest deletions in descending order. Among equal sizes, the latest is first. */
function largestDeletions(deletions: readonly MassDeletion[]): MassDeletion[] {
  return deletions.toSorted((a, b) => b.keys - a.keys || b.from - a.from).slice(0, DELETIONS_MAX);
}
