/**
 * Finds mass deletions that a tool has split into transactions, as `import --prune` does. A server
 * limits the writes of a transaction, so such a job is a series of large transactions that one user
 * sends without a pause, and a smaller one with the rest. Their keys may have any prefix.
 */
import { hasPrefix } from "../../../../database-view/key-value-source.ts";
import { nextSlash } from "../../../name.ts";
import { type Change, totalOf } from "../change.ts";
import {
  CREATED_WEIGHT,
  DeletionBuilder,
  KEYS_MIN,
  type MassDeletion,
  userOf,
} from "./deletion.ts";

/** A longer pause ends a series, or so many changes where there are no times. */
const PAUSE_MS = 5_000;
const PAUSE_CHANGES = 100;
/** The sizes at which tools split their work, with the default of `--max-txn-ops`. */
const FULL_TRANSACTION = { keysMin: 100, keysMax: 128 } as const;

interface Series {
  readonly builder: DeletionBuilder;
  score: number;
  /**
   * Whether a smaller transaction has followed its last large one. Only a large one can then
   * continue it.
   */
  hasRest: boolean;
  /** Of its last large transaction. */
  position: number;
  at: number;
}

export class TransactionSeries {
  readonly #hasTimes: boolean;
  readonly #onFound: (deletion: MassDeletion) => void;
  /** By their users. */
  readonly #open = new Map<string, Series>();

  constructor(hasTimes: boolean, onFound: (deletion: MassDeletion) => void) {
    this.#hasTimes = hasTimes;
    this.#onFound = onFound;
  }

  /** Call it in the order of the changes. Returns whether the change is now part of a series. */
  take(position: number, change: Change): boolean {
    const isLarge = isLargeTransaction(change);
    if (!isLarge && (this.#open.size === 0 || change.deletes === 0)) return false;
    this.#endWhere((series) => this.#isOver(series, position, change));

    const user = userOf(change);
    const series = this.#open.get(user);
    if (series === undefined) {
      if (!isLarge || change.deletes === 0) return false;
      const builder = new DeletionBuilder(change);
      this.#open.set(user, {
        builder,
        score: scoreOf(change),
        hasRest: false,
        position,
        at: change.at,
      });
      return true;
    }
    if (isLarge) {
      series.position = position;
      series.at = change.at;
      series.hasRest = false;
    } else {
      if (series.hasRest || !mayBeRestOf(series.builder.sum, change)) return false;
      series.hasRest = totalOf(change) > 1;
    }
    if (change.deletes === 0) return false;
    series.builder.add(change);
    series.score += scoreOf(change);
    return true;
  }

  end(): void {
    this.#endWhere(() => true);
  }

  #isOver(series: Series, position: number, { at }: Change): boolean {
    return this.#hasTimes ? at - series.at > PAUSE_MS : position - series.position > PAUSE_CHANGES;
  }

  #endWhere(isOver: (series: Series) => boolean): void {
    for (const [user, series] of this.#open) {
      if (!isOver(series)) continue;
      this.#open.delete(user);
      if (series.score >= KEYS_MIN) this.#onFound(series.builder.sum);
    }
  }
}

function isLargeTransaction(change: Change): boolean {
  if (change.kind !== "mixed" || change.isLowerBound) return false;
  const keyCount = totalOf(change);
  if (isFromLog(change)) return keyCount >= KEYS_MIN;
  // A database does not tell a transaction from the deletion of a range, except by its size.
  return keyCount >= FULL_TRANSACTION.keysMin && keyCount <= FULL_TRANSACTION.keysMax;
}

function isFromLog({ at }: Change): boolean {
  return !Number.isNaN(at);
}

/** Whether a change is small, names its keys one by one, and is in the same top-level prefix. */
function mayBeRestOf({ prefix }: MassDeletion, change: Change): boolean {
  const { kind, key, isLowerBound } = change;
  if ((kind !== "mixed" && kind !== "delete") || isLowerBound) return false;
  const topLevel = prefix.subarray(0, nextSlash(prefix, 0) + 1);
  return totalOf(change) < FULL_TRANSACTION.keysMin && hasPrefix(key, 0, key.length, topLevel);
}

function scoreOf({ creates, deletes }: Change): number {
  return deletes >= KEYS_MIN ? deletes : Math.max(0, deletes - CREATED_WEIGHT * creates);
}
