/**
 * Keeps each active watcher in the collection for its state, and moves it when its state changes. A
 * stalled watcher waits for its receiver, usually a client's stream, which is full. A delayed
 * watcher waits for the events of a transaction that is too large to send at once. `watchers.ts`
 * explains all states.
 *
 *     synced     `synced`, which finds watchers by key
 *     unsynced   `queue`
 *     stalled    `#stalledByReceiver`
 *     delayed    `#delayed` while the large transaction is open, and then `largeTransactions`
 *
 * A watcher is "behind" in each of the last three states. The lists of delayed watchers are never
 * searched to remove a watcher, so their readers must skip watchers whose state has changed.
 *
 * This class sends no events. Other classes read its collections and reorder the queue, but only
 * its methods change the state of a watcher.
 */
import { invariant } from "../../../base/errors.ts";
import { mebibytes } from "../../../base/units.ts";
import type { NeedsHistory } from "../compaction/compaction-waits.ts";
import type { Observer } from "../store-observer.ts";
import { UnsentEvents, type UnsentBatch } from "./catch-up/unsent-events.ts";
import type { WatchLimits } from "./watch-limits.ts";
import { holdHistoryFrom, type WatchedStore } from "./watched-store.ts";
import type { WatcherBatch } from "./catch-up/watcher-batch.ts";
import { WatcherGroups } from "./watcher-groups.ts";
import { WatcherQueue } from "./watcher-queue.ts";
import type { Watcher, WatchReceiver } from "./watcher.ts";

/** The memory for the events that are kept for stalled watchers. */
const UNSENT_BYTES_MAX = mebibytes(16);
/**
 * Under a memory limit, those events also get no more than this share of `batchBytesMax`, which
 * limits the events that one watcher may get at once.
 */
const UNSENT_SHARE_MAX = 1 / 16;

/** A large transaction that has ended, and whose events have yet to be sent. */
export interface LargeTransaction {
  readonly revision: number;
  /** The watchers that the transaction has delayed. */
  readonly watchers: readonly Watcher[];
  /** The compact revision when the transaction ended. */
  readonly compactRevision: number;
  /** Releases the hold that keeps compactions from removing the transaction's changes. */
  readonly releaseHold: () => void;
}

export class WatcherStates {
  readonly synced = new WatcherGroups<Watcher>();
  readonly queue = new WatcherQueue();
  readonly #stalledByReceiver = new Map<WatchReceiver, Set<Watcher>>();
  /** The events that scans have already found for stalled watchers. */
  readonly #unsentEvents: UnsentEvents;
  /** The watchers that the open large transaction has delayed. */
  #delayed: Watcher[] = [];
  readonly #largeTransactions: LargeTransaction[] = [];
  #behindCount = 0;

  #store: WatchedStore | undefined;
  #observer: Observer | undefined;
  /** The revision of the last store when it was detached. */
  #lastRevision = 0;

  constructor({ batchBytesMax = Infinity }: WatchLimits) {
    const unsentBytesMax = Math.min(UNSENT_BYTES_MAX, batchBytesMax * UNSENT_SHARE_MAX);
    this.#unsentEvents = new UnsentEvents(unsentBytesMax);
  }

  /** The attached store, if there is one. */
  get store(): WatchedStore | undefined {
    return this.#store;
  }

  /** The revision of the store. While no store is attached, it is that of the last store. */
  get revision(): number {
    return this.#store?.revision ?? this.#lastRevision;
  }

  /** The number of watchers that are unsynced, stalled or delayed. */
  get behindCount(): number {
    return this.#behindCount;
  }

  /** The large transactions whose events have yet to be sent, oldest first. */
  get largeTransactions(): readonly LargeTransaction[] {
    return this.#largeTransactions;
  }

  /** The stalled watchers of a receiver, oldest first. Undefined if it has none. */
  stalledOf(receiver: WatchReceiver): ReadonlySet<Watcher> | undefined {
    return this.#stalledByReceiver.get(receiver);
  }

  /** Returns the oldest revision that some watcher has yet to receive and that is not compacted. */
  oldestNeededRevision(): number {
    const compactRevision = this.#store?.compactRevision ?? 0;
    let oldestRevision = this.#largeTransactions[0]?.revision ?? this.revision + 1;
    for (const watchers of this.#queuedAndStalled()) {
      for (const watcher of watchers) {
        if (watcher.nextRevision >= compactRevision) {
          oldestRevision = Math.min(oldestRevision, watcher.nextRevision);
        }
      }
    }
    return oldestRevision;
  }

  /**
   * Connects the watchers to a store, and makes those watchers synced that have missed nothing.
   *
   * @param observer receives the store's changes whenever a watcher waits for them
   */
  attach(store: WatchedStore, observer: Observer): void {
    this.#store = store;
    this.#observer = observer;
    store.delayCompactions(this.#needsHistory);

    // A watcher whose next revision does not exist yet has received everything.
    const waitingWatchers = this.#queuedAndStalled().flatMap((watchers) => [...watchers]);
    for (const watcher of waitingWatchers) {
      if (watcher.nextRevision > store.revision) this.#markCaughtUp(watcher);
    }
    this.#updateObserver();
  }

  /** Disconnects from the attached store. `queueSyncedAndDelayed` must follow. */
  detach(): void {
    const store = this.#store!;
    store.setObserver(undefined);
    store.delayCompactions(undefined);
    this.#lastRevision = store.revision;
    this.#store = undefined;
    this.#unsentEvents.clear();
  }

  /** Makes all synced and delayed watchers unsynced, so that they read the next store's history. */
  queueSyncedAndDelayed(): void {
    for (const watcher of this.#allDelayed()) this.enqueue(watcher);
    this.#delayed = [];
    for (const { releaseHold } of this.#largeTransactions.splice(0)) releaseHold();

    for (const watcher of this.synced.all()) {
      this.synced.delete(watcher);
      // The next revision of a synced watcher advances only when its keys change, so it may be old.
      watcher.nextRevision = Math.max(watcher.nextRevision, this.#lastRevision + 1);
      this.addUnsynced(watcher);
    }
  }

  /**
   * Adds a watcher that has received everything, and is in no collection. It becomes synced, except
   * during a large transaction. That transaction may already have changed its keys, so the watcher
   * is delayed then.
   */
  addUpToDate(watcher: Watcher): void {
    if (this.#store!.isInLargeTransaction) {
      this.#addDelayed(watcher, this.revision + 1);
    } else {
      watcher.state = "synced";
      this.synced.add(watcher);
    }
    this.#updateObserver();
  }

  /** Adds a watcher that is in no collection to the queue. */
  addUnsynced(watcher: Watcher): void {
    this.#behindCount++;
    this.enqueue(watcher);
  }

  /** Moves a synced watcher to the queue, because it cannot be given `revision` now. */
  makeUnsynced(watcher: Watcher, revision: number): void {
    this.synced.delete(watcher);
    watcher.nextRevision = revision;
    this.addUnsynced(watcher);
    watcher.delayedBy = "server";
  }

  /** Delays a synced watcher until the large transaction that writes `revision` has ended. */
  delay(watcher: Watcher, revision: number): void {
    this.synced.delete(watcher);
    this.#addDelayed(watcher, revision);
  }

  /**
   * Adds the transaction that has written `revision` to `largeTransactions`. Returns false, and
   * does nothing, if it has delayed no watcher.
   */
  endLargeTransaction(revision: number): boolean {
    if (this.#delayed.length === 0) return false;
    const store = this.#store!;
    const releaseHold = holdHistoryFrom(store, revision);
    this.#largeTransactions.push({
      revision,
      watchers: this.#delayed,
      compactRevision: store.compactRevision,
      releaseHold,
    });
    this.#delayed = [];
    this.#updateObserver();
    return true;
  }

  /** Removes the oldest large transaction, after its events have been sent. */
  removeOldestLargeTransaction(): void {
    const transaction = this.#largeTransactions.shift()!;
    transaction.releaseHold();
  }

  /**
   * Adds a watcher to the queue. The watcher must already count as behind, as a delayed watcher
   * does.
   */
  enqueue(watcher: Watcher): void {
    watcher.state = "unsynced";
    this.queue.add(watcher);
  }

  /**
   * Records that a delayed or unsynced watcher has received everything before `nextRevision`. It
   * becomes synced if the store has no later changes, and otherwise waits in the queue.
   */
  advance(store: WatchedStore, watcher: Watcher, nextRevision: number): void {
    watcher.nextRevision = Math.max(watcher.nextRevision, nextRevision);
    if (watcher.nextRevision > store.revision) {
      this.#markCaughtUp(watcher);
    } else if (watcher.state === "delayed") {
      this.enqueue(watcher);
    }
  }

  /** Stalls a delayed or unsynced watcher, because its receiver is full. */
  stall(watcher: Watcher): void {
    this.queue.delete(watcher);
    watcher.state = "stalled";
    // `delayedBy` is set once a write has left a watcher behind, and makes compactions wait for it.
    // They must not wait for a watcher that has merely started at a past revision.
    if (watcher.delayedBy !== undefined) watcher.delayedBy = "receiver";
    this.#stalledByReceiver.getOrInsertComputed(watcher.receiver, createWatcherSet).add(watcher);
  }

  /** Like `stall`, and keeps the events that a scan has found for the watcher, if they fit. */
  stallWithEvents(watcher: Watcher, batch: WatcherBatch, endRevision: number): void {
    this.stall(watcher);
    this.#unsentEvents.add(watcher, batch, endRevision);
  }

  /** Moves a stalled watcher to the queue. Returns the events that were kept for it, if any. */
  unstall(watcher: Watcher): UnsentBatch | undefined {
    const unsentBatch = this.#removeStalled(watcher);
    this.enqueue(watcher);
    return unsentBatch;
  }

  /** Ends a watcher that is behind, because it cannot get its events. The caller notifies it. */
  markCompacted(watcher: Watcher): void {
    this.#removeIfBehind(watcher);
    watcher.state = "compacted";
  }

  /** Ends a watcher in any state. */
  cancel(watcher: Watcher): void {
    if (watcher.state === "synced") {
      this.synced.delete(watcher);
    } else {
      this.#removeIfBehind(watcher);
    }
    watcher.state = "cancelled";
    watcher.pendingEvents = undefined;
    this.#updateObserver();
  }

  /** Checks that the collections agree with the states. Only tests call it. */
  check(): void {
    this.synced.check();

    let stalledCount = 0;
    for (const watchers of this.#stalledByReceiver.values()) stalledCount += watchers.size;
    invariant(
      this.#behindCount === this.queue.size + stalledCount + this.#allDelayed().size,
      "an unsynced watcher is in the queue, stalled or delayed",
    );

    for (const watcher of this.queue) {
      invariant(watcher.state === "unsynced", "the queue has only unsynced watchers");
    }
    for (const watcher of this.synced.all()) {
      invariant(watcher.state === "synced", "a synced watcher has this state");
      invariant(
        watcher.pendingEvents === undefined,
        () => `events are left over for a watcher at revision ${this.revision}`,
      );
    }
  }

  /**
   * Tells a compaction up to `revision` whether it would delete events that a watcher still needs.
   * Only watchers that were synced and have fallen behind count. Watchers that have a full receiver
   * count only if `withFullReceivers`.
   */
  readonly #needsHistory: NeedsHistory = (revision, withFullReceivers) => {
    const { completeFrom } = this.#store!;
    for (const watchers of this.#queuedAndStalled()) {
      for (const watcher of watchers) {
        const { delayedBy } = watcher;
        const isAwaited = delayedBy === "server" || (delayedBy === "receiver" && withFullReceivers);
        const isAffected = watcher.nextRevision >= completeFrom && watcher.nextRevision <= revision;
        if (isAwaited && isAffected) return true;
      }
    }
    const oldestTransaction = this.#largeTransactions[0];
    return oldestTransaction !== undefined && oldestTransaction.revision <= revision;
  };

  #queuedAndStalled(): Iterable<Watcher>[] {
    return [this.queue, ...this.#stalledByReceiver.values()];
  }

  #allDelayed(): Set<Watcher> {
    const ofEndedTransactions = this.#largeTransactions.flatMap(({ watchers }) => watchers);
    const listedWatchers = [...ofEndedTransactions, ...this.#delayed];
    return new Set(listedWatchers.filter(({ state }) => state === "delayed"));
  }

  #addDelayed(watcher: Watcher, revision: number): void {
    watcher.state = "delayed";
    watcher.delayedBy = "server";
    watcher.nextRevision = Math.max(watcher.nextRevision, revision);
    this.#behindCount++;
    this.#delayed.push(watcher);
  }

  #markCaughtUp(watcher: Watcher): void {
    this.#removeIfBehind(watcher);
    this.addUpToDate(watcher);
  }

  /** Takes a watcher that is behind out of its collection. The caller then sets its new state. */
  #removeIfBehind(watcher: Watcher): void {
    const { state } = watcher;
    const isBehind = state === "unsynced" || state === "stalled" || state === "delayed";
    if (!isBehind) return;

    if (state === "stalled") this.#removeStalled(watcher);
    if (state === "unsynced") this.queue.delete(watcher);
    this.#behindCount--;
  }

  #removeStalled(watcher: Watcher): UnsentBatch | undefined {
    const stalledWatchers = this.#stalledByReceiver.get(watcher.receiver)!;
    stalledWatchers.delete(watcher);
    if (stalledWatchers.size === 0) this.#stalledByReceiver.delete(watcher.receiver);
    return this.#unsentEvents.take(watcher);
  }

  /** Lets the store report its changes only while some watcher waits for them. */
  #updateObserver(): void {
    const isAnyWaiting = this.synced.size > 0 || this.#delayed.length > 0;
    this.#store?.setObserver(isAnyWaiting ? this.#observer : undefined);
  }
}

function createWatcherSet(): Set<Watcher> {
  return new Set();
}
