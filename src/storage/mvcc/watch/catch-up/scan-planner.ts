/**
 * Chooses the unsynced watchers that the next scan of the history serves, like etcd's
 * `watcherGroup.choose`.
 *
 * A scan reads only a bounded part of the history. It begins at the next revision of one watcher,
 * the scan's leader (unrelated to raft's leader), and takes along the watchers that are at the same
 * revision or a little ahead. Two rules for choosing the leader alternate:
 *
 * - The first watcher in the queue of unsynced watchers leads. This is fair: every watcher makes
 *   progress, and clients take turns at being first.
 * - The watcher that is furthest behind leads. This is cheap: it collects the other watchers as it
 *   reaches their revisions, so that they share scans from then on. This rule is skipped if the
 *   first watcher in the queue was also the furthest behind.
 *
 * So watchers at any number of different revisions cost about two passes over the history.
 */
import type { WatchLimits } from "../watch-limits.ts";
import { compactRevisionFor, type WatchedStore } from "../watched-store.ts";
import type { WatcherStates } from "../watcher-states.ts";
import type { Watcher } from "../watcher.ts";

/** A plan considers only this many watchers from the front of the queue. */
const EXAMINED_WATCHERS_MAX = 8_192;

/**
 * A scan serves at most this many watchers that watch a range, or that share their key with another
 * watcher of the scan. Such watchers multiply the events that one change produces.
 */
const OVERLAPPING_WATCHERS_MAX = 512;

/**
 * A scan may read at least this many changes for each examined watcher, so that choosing the
 * watchers does not cost more than reading.
 */
const CHANGES_PER_EXAMINED_WATCHER = 4;

export interface ScanPlan {
  /** The watchers to serve, beginning with the leader. It is empty if no watcher can be served. */
  readonly watchers: readonly Watcher[];
  /** The watchers that have ended because their history is gone. The caller must notify them. */
  readonly compactedWatchers: readonly Watcher[];
  /** The scan ends with the revision in which it reaches this number of changes. */
  readonly changesMax: number;
}

export class ScanPlanner {
  readonly #states: WatcherStates;
  readonly #limits: WatchLimits;
  /** Whether the watcher that is furthest behind leads the next scan. */
  #isOldestNext = false;

  constructor(states: WatcherStates, limits: WatchLimits) {
    this.#states = states;
    this.#limits = limits;
  }

  /**
   * Plans the next scan. On the way, it sets aside (stalls) watchers whose receivers, usually
   * clients' streams, are full, and ends watchers whose history is compacted.
   */
  planScan(store: WatchedStore): ScanPlan {
    const examinedCount = Math.min(this.#states.queue.size, EXAMINED_WATCHERS_MAX);
    const changesMax = Math.max(
      this.#limits.changesPerStepMax,
      CHANGES_PER_EXAMINED_WATCHER * examinedCount,
    );

    const { candidates, compactedWatchers } = this.#examineQueue(store);
    const watchers = candidates.length === 0 ? [] : this.#chooseWatchers(candidates, changesMax);
    return { watchers, compactedWatchers, changesMax };
  }

  /** Stalls or ends the watchers that cannot be served. The other watchers are the candidates. */
  #examineQueue(store: WatchedStore): { candidates: Watcher[]; compactedWatchers: Watcher[] } {
    const candidates: Watcher[] = [];
    const compactedWatchers: Watcher[] = [];
    let examinedCount = 0;

    for (const watcher of this.#states.queue) {
      if (examinedCount === EXAMINED_WATCHERS_MAX) break;
      examinedCount++;

      const isCompacted = watcher.nextRevision < compactRevisionFor(store, watcher);
      // If the server has postponed a watcher's events, the scan may find that the watcher wants
      // none of them. The watcher can then catch up even though its receiver is full. But a
      // compacted watcher must be notified, and so needs its receiver.
      const needsReceiver = watcher.delayedBy !== "server" || isCompacted;
      if (!watcher.receiver.isReady && needsReceiver) {
        this.#states.stall(watcher);
      } else if (isCompacted) {
        this.#states.markCompacted(watcher);
        compactedWatchers.push(watcher);
      } else {
        candidates.push(watcher);
      }
    }
    return { candidates, compactedWatchers };
  }

  /** Returns the leader, followed by the candidates that the scan may reach. */
  #chooseWatchers(candidates: readonly Watcher[], changesMax: number): Watcher[] {
    const oldest = candidates.reduce((a, b) => (b.nextRevision < a.nextRevision ? b : a));
    const leader = this.#isOldestNext ? oldest : candidates[0]!;

    const chosenWatchers = [leader];
    const chosenKeys = new Set([leader.range.key]);
    let overlappingCount = 1;

    /** Adds the candidates that are ahead of the leader by a number of revisions in these bounds. */
    const takeAlong = (distanceMin: number, distanceMax: number): void => {
      for (const watcher of candidates) {
        const distance = watcher.nextRevision - leader.nextRevision;
        if (watcher === leader || distance < distanceMin || distance > distanceMax) continue;

        const { key, end } = watcher.range;
        if (end === undefined && !chosenKeys.has(key)) {
          chosenKeys.add(key);
          chosenWatchers.push(watcher);
        } else if (overlappingCount < OVERLAPPING_WATCHERS_MAX) {
          overlappingCount++;
          chosenWatchers.push(watcher);
        }
      }
    };

    // First choose the watchers near the leader. If the leader is the first watcher in the queue,
    // this scan counts as their turn, so they move to the end of the queue.
    takeAlong(0, this.#limits.changesPerStepMax);
    if (!this.#isOldestNext) this.#states.queue.moveToEnd(chosenWatchers);

    // The scan may end before it reaches the watchers further ahead, so they keep their positions.
    takeAlong(this.#limits.changesPerStepMax + 1, changesMax);

    this.#isOldestNext = leader !== oldest;
    return chosenWatchers;
  }
}
