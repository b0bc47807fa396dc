/**
 * Reads events from the history in `db`, and sends them to the watchers that are behind. `CatchUp`
 * decides which of these tasks runs when. `../watchers.ts` explains the states of a watcher:
 * unsynced, stalled and delayed.
 *
 * A receiver takes the events of watchers, and is usually a client's watch stream. Watchers may be
 * cancelled, and receivers may fill up, during any pause of a task and during any call of a
 * receiver. So the state of a watcher is checked again just before it is served.
 *
 * The queue holds the unsynced watchers. A batch is a group of watchers that need the same events
 * (`watcher-batch.ts`).
 */
import { WATCH_SCAN_BYTES_MAX } from "../../../../base/limits.ts";
import type { CooperativeTask } from "../../../../base/cooperative-task.ts";
import { HistoryScan } from "./history-scan.ts";
import type { RevisionRange, WatchEvents } from "../packed-events.ts";
import { ScanPlanner } from "./scan-planner.ts";
import type { WatchLimits } from "../watch-limits.ts";
import { compactRevisionFor, holdHistoryFrom, type WatchedStore } from "../watched-store.ts";
import { batchesOf, WatcherBatch, WATCHERS_PER_STEP, type DropReason } from "./watcher-batch.ts";
import type { LargeTransaction, WatcherStates } from "../watcher-states.ts";
import type { Watcher, WatchReceiver } from "../watcher.ts";

/** At most this many stalled watchers of one receiver return to the queue in one step. */
const REQUEUED_WATCHERS_MAX = 32;

export class HistoryDelivery {
  /**
   * The watcher for which the current scan of the queue was begun. The first step of `serveQueue`
   * sets it, and the caller clears it after the last step.
   */
  scanLeader: Watcher | undefined;

  readonly #states: WatcherStates;
  readonly #limits: WatchLimits;
  readonly #planner: ScanPlanner;
  #eventCount = 0;

  constructor(states: WatcherStates, limits: WatchLimits) {
    this.#states = states;
    this.#limits = limits;
    this.#planner = new ScanPlanner(states, limits);
  }

  /** The number of events sent so far, counted for each watcher. */
  get eventCount(): number {
    return this.#eventCount;
  }

  /**
   * Chooses some watchers of the queue, scans one part of the history for them, and sends what it
   * has found. This is the counterpart of etcd's `syncWatchers`.
   */
  *serveQueue(store: WatchedStore): CooperativeTask<void> {
    const { watchers, compactedWatchers, changesMax } = this.#planner.planScan(store);
    const leader = watchers[0];
    this.scanLeader = leader;

    for (const watcher of compactedWatchers) {
      // The notification of another watcher may have cancelled this watcher.
      if (watcher.state !== "compacted") continue;
      watcher.receiver.onCompacted(watcher, store.compactRevision);
    }
    if (leader === undefined) return;

    const from = leader.nextRevision;
    // The leader is the watcher that the scan is begun for. If a compaction is waiting for the
    // leader, the scan may still read below the store's compact revision.
    const compactRevision = compactRevisionFor(store, leader);
    // Compactions must be held back before the first pause, while the history is known to be
    // complete.
    const releaseHold = holdHistoryFrom(store, from);
    try {
      const batches = yield* batchesOf(watchers);
      const options = { from, compactRevision, limits: this.#limits, changesMax };
      const endRevision = yield* new HistoryScan(store, batches, options).read();
      yield* this.#sendBatches(store, batches, endRevision);
    } finally {
      releaseHold();
    }
  }

  /** Sends the events of a large transaction to the watchers that it has delayed. */
  *sendLargeTransaction(store: WatchedStore, transaction: LargeTransaction): CooperativeTask<void> {
    const { revision, compactRevision } = transaction;
    const watchers: Watcher[] = [];
    let examinedCount = 0;
    for (const watcher of transaction.watchers) {
      examinedCount++;
      if (examinedCount % WATCHERS_PER_STEP === 0) yield;
      // The list still has the watchers that were cancelled in the meantime.
      if (watcher.state !== "delayed") continue;

      // A watcher with a start revision in the future gets nothing of this transaction.
      const startsLater = watcher.nextRevision > revision;
      if (startsLater) {
        this.#states.advance(store, watcher, revision + 1);
      } else {
        watchers.push(watcher);
      }
    }
    if (watchers.length === 0) return;

    const batches = yield* batchesOf(watchers);
    const options = { from: revision, to: revision, compactRevision, limits: this.#limits };
    const endRevision = yield* new HistoryScan(store, batches, options).read();
    yield* this.#sendBatches(store, batches, endRevision, revision);
  }

  /**
   * Reads a watcher's events in a range of revisions, without sending them or changing the watcher.
   * Returns undefined if the store lacks a part of that range, or if no events are found.
   */
  *readAgain(
    store: WatchedStore,
    watcher: Watcher,
    revisions: RevisionRange,
  ): CooperativeTask<WatchEvents | undefined> {
    const { to } = revisions;
    let { from } = revisions;
    const batch = new WatcherBatch(watcher, from);

    // A scan may end early, so it takes as many scans as are needed to reach the last revision.
    while (from <= to) {
      const compactRevision = compactRevisionFor(store, watcher);
      if (from < compactRevision || to > store.revision) return undefined;
      const options = { from, to, compactRevision, limits: this.#limits };
      from = yield* new HistoryScan(store, [batch], options).read();
    }
    return batch.events.length > 0 ? batch.events : undefined;
  }

  /**
   * Moves some stalled watchers of a receiver to the queue, and sends the events that were kept for
   * them. It does not move all of them, because the receiver will soon be full again, and the
   * events that a scan had found for the rest would be wasted.
   *
   * @returns true if the receiver needs no further call: it had no stalled watchers or was full to
   *   begin with, or all its watchers are requeued now
   */
  requeueStalled(store: WatchedStore, receiver: WatchReceiver): boolean {
    const stalledWatchers = this.#states.stalledOf(receiver);
    if (stalledWatchers === undefined || !receiver.isReady) return true;

    let requeuedCount = 0;
    for (const watcher of stalledWatchers) {
      if (requeuedCount === REQUEUED_WATCHERS_MAX || !receiver.isReady) return false;
      requeuedCount++;

      // If no events were kept for the watcher, a scan of the queue will read its events.
      const unsentBatch = this.#states.unstall(watcher);
      if (unsentBatch === undefined) continue;
      // A watcher whose history is compacted gets no more events. A later scan will end it.
      if (watcher.nextRevision < compactRevisionFor(store, watcher)) continue;

      this.#states.advance(store, watcher, unsentBatch.endRevision);
      this.#send(watcher, unsentBatch.events, store.revision);
    }
    return true;
  }

  /**
   * Sends the events that a scan has found, and advances the watchers. A watcher whose receiver is
   * full is stalled instead.
   *
   * @param endRevision the first revision that the scan has not read
   * @param reportedRevision the revision for the responses' headers; by default the store's
   *   revision
   */
  *#sendBatches(
    store: WatchedStore,
    batches: readonly WatcherBatch[],
    endRevision: number,
    reportedRevision?: number,
  ): CooperativeTask<void> {
    let deliveriesLeft = this.#limits.deliveriesPerIterationMax;
    let bytesLeft = WATCH_SCAN_BYTES_MAX;

    for (const batch of batches) {
      const { watchers, events, bytes, dropReason } = batch;
      for (const watcher of watchers) {
        if (deliveriesLeft <= 0 || bytesLeft <= 0) {
          yield;
          deliveriesLeft = this.#limits.deliveriesPerIterationMax;
          bytesLeft = WATCH_SCAN_BYTES_MAX;
        }

        const isStillWaiting = watcher.state === "unsynced" || watcher.state === "delayed";
        // A scan takes along watchers that are a little ahead, and may have ended before them.
        const isAheadOfScan = watcher.nextRevision > endRevision;
        if (!isStillWaiting || isAheadOfScan) continue;

        if (dropReason !== undefined) {
          this.#onEventsDropped(watcher, dropReason);
        } else if (events.length === 0) {
          // Advancing a watcher takes time too, so it counts as one delivery.
          this.#states.advance(store, watcher, endRevision);
          deliveriesLeft--;
        } else if (!watcher.receiver.isReady) {
          this.#states.stallWithEvents(watcher, batch, endRevision);
        } else {
          this.#states.advance(store, watcher, endRevision);
          deliveriesLeft -= events.length;
          bytesLeft -= bytes;
          this.#send(watcher, events, reportedRevision ?? store.revision);
        }
      }
    }
  }

  /** Handles a watcher whose events a scan has dropped for lack of memory. */
  #onEventsDropped(watcher: Watcher, reason: DropReason): void {
    if (reason.kind === "postponed") {
      // A later scan serves the watcher. An unsynced watcher is still in the queue.
      if (watcher.state === "delayed") this.#states.enqueue(watcher);
      return;
    }

    // A revision that does not fit into memory is reported as compacted, because that is how a
    // client learns that it must read its keys again.
    this.#states.markCompacted(watcher);
    watcher.receiver.onTooLarge?.(reason.revision);
    watcher.receiver.onCompacted(watcher, reason.revision + 1);
  }

  #send(watcher: Watcher, events: WatchEvents, revision: number): void {
    this.#eventCount += events.length;
    watcher.receiver.onEvents(watcher, events, revision);
  }
}
