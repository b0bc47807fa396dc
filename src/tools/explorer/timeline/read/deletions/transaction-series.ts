/**
 * Finds mass deletions that a tool has split into transactions, as `walnut import --prune` does.
 * The Timeline of `walnut open` offers to undo them (`mass-deletion-finder.ts`).
 *
 * A server limits the number of writes in a transaction. So such a job appears as a series of large
 * transactions that one user sends without a pause, and a smaller transaction with the remainder.
 * The keys of the large transactions may have any prefix.
 */
import { hasPrefix } from "../../../../../base/key-ranges.ts";
import { nextSlash } from "../../../name.ts";
import { type Change, totalOf } from "../change.ts";
import {
  CREATED_KEY_PENALTY,
  DeletionBuilder,
  MASS_DELETION_KEYS_MIN,
  type MassDeletion,
} from "./deletion.ts";

/** A longer pause after a large transaction ends a series. */
const PAUSE_MS_MAX = 5_000;
/** Without usable times, a series ends this many changes after its last large transaction. */
const PAUSE_CHANGES_MAX = 100;

/** Tools split their work into transactions of these sizes, if `--max-txn-ops` has its default. */
const FULL_TRANSACTION_KEYS_MIN = 100;
const FULL_TRANSACTION_KEYS_MAX = 128;

interface Series {
  readonly builder: DeletionBuilder;
  /** The sum of `scoreOf` for its requests. It decides whether the series is a mass deletion. */
  score: number;
  /**
   * Whether a small transaction has followed the last large one, as the remainder of the job. Only
   * another large transaction can then continue the series.
   */
  hasRemainder: boolean;
  /** The position of its last large transaction among all changes, and its time on the chart. */
  lastPosition: number;
  lastTime: number;
}

export class TransactionSeries {
  readonly #hasTimes: boolean;
  readonly #onFound: (deletion: MassDeletion) => void;
  /** The series that have not ended yet. Each user has at most one. */
  readonly #seriesByUser = new Map<string, Series>();

  /** @param onFound is called when a series has ended that is a mass deletion */
  constructor(hasTimes: boolean, onFound: (deletion: MassDeletion) => void) {
    this.#hasTimes = hasTimes;
    this.#onFound = onFound;
  }

  /** Call this in the order of the changes. It returns whether the change has joined a series. */
  offer(position: number, change: Change): boolean {
    const isLarge = isLargeTransaction(change);
    const mayContinueSeries = this.#seriesByUser.size > 0 && change.deletes > 0;
    if (!isLarge && !mayContinueSeries) return false;
    this.#endSeries((series) => this.#hasPausedTooLong(series, position, change));

    const { user } = change;
    const series = this.#seriesByUser.get(user);
    if (series === undefined) {
      const beginsSeries = isLarge && change.deletes > 0;
      if (beginsSeries) this.#seriesByUser.set(user, newSeries(position, change));
      return beginsSeries;
    }

    if (isLarge) {
      series.lastPosition = position;
      series.lastTime = change.axisTime;
      series.hasRemainder = false;
      // A large transaction that only puts keys keeps the series open, but does not belong to it.
      if (change.deletes === 0) return false;
    } else {
      if (series.hasRemainder || !mayBeRemainderOf(series.builder.deletion, change)) return false;
      // The deletion of a single key does not count as the remainder, so more of them may follow.
      series.hasRemainder = totalOf(change) > 1;
    }

    series.builder.add(change);
    series.score += scoreOf(change);
    return true;
  }

  /** Ends all open series. */
  finish(): void {
    this.#endSeries(() => true);
  }

  #hasPausedTooLong(series: Series, position: number, { axisTime }: Change): boolean {
    if (this.#hasTimes) return axisTime - series.lastTime > PAUSE_MS_MAX;
    return position - series.lastPosition > PAUSE_CHANGES_MAX;
  }

  /** Ends some series, and reports each of them that is a mass deletion. */
  #endSeries(shouldEnd: (series: Series) => boolean): void {
    for (const [user, series] of this.#seriesByUser) {
      if (!shouldEnd(series)) continue;
      this.#seriesByUser.delete(user);
      if (series.score >= MASS_DELETION_KEYS_MIN) this.#onFound(series.builder.deletion);
    }
  }
}

function newSeries(position: number, change: Change): Series {
  return {
    builder: new DeletionBuilder(change),
    score: scoreOf(change),
    hasRemainder: false,
    lastPosition: position,
    lastTime: change.axisTime,
  };
}

function isLargeTransaction(change: Change): boolean {
  // The kind `mixed` is a transaction with several writes, or any revision of a source without a
  // log. `isUnbounded` marks the deletion of a range of unknown size (`../change.ts`).
  if (change.kind !== "mixed" || change.isUnbounded) return false;
  const keyCount = totalOf(change);
  // Only a change from a log has a time.
  const isFromLog = !Number.isNaN(change.axisTime);
  if (isFromLog) return keyCount >= MASS_DELETION_KEYS_MIN;

  // In a database, only its size distinguishes a transaction from the deletion of a range.
  return keyCount >= FULL_TRANSACTION_KEYS_MIN && keyCount <= FULL_TRANSACTION_KEYS_MAX;
}

/**
 * Returns whether a change can be the end of a job. It must be smaller than a full transaction,
 * name its keys one by one, and stay within the first path segment of the job's prefix.
 */
function mayBeRemainderOf({ prefix }: MassDeletion, change: Change): boolean {
  const { kind, key, isUnbounded } = change;
  const namesItsKeys = (kind === "mixed" || kind === "delete") && !isUnbounded;
  if (!namesItsKeys || totalOf(change) >= FULL_TRANSACTION_KEYS_MIN) return false;

  const firstSegment = prefix.subarray(0, nextSlash(prefix, 0) + 1);
  return hasPrefix(key, firstSegment);
}

/**
 * Returns how many deleted keys of a change count. Created keys reduce the number, unless the
 * change would be a mass deletion on its own.
 */
function scoreOf({ creates, deletes }: Change): number {
  if (deletes >= MASS_DELETION_KEYS_MIN) return deletes;
  return Math.max(0, deletes - CREATED_KEY_PENALTY * creates);
}
