/**
 * Sends the events of each write transaction to the synced watchers, when the transaction ends.
 * This is the counterpart of etcd's `watchableStore.notify`.
 *
 * It runs inside the write, so it must be quick and must not wait for the disk. A watcher that
 * cannot be served at once falls behind, and `CatchUp` serves it later. That happens when:
 *
 * - its receiver (usually a client's watch stream) is full;
 * - this event loop iteration has used up its budget of deliveries, where a delivery is one event
 *   for one watcher;
 * - it wants previous key-values that are in no cache, or that are very large;
 * - the transaction is large: it has too many changes, or too many events for all watchers.
 *
 * A receiver may cancel any watcher while it handles events. So the loops check the state of each
 * watcher again before they serve it.
 */
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { WATCH_SCAN_BYTES_MAX } from "../../../base/limits.ts";
import { encodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import type { Change, Observer } from "../store-observer.ts";
import { WatchEvent, type FindPrevious } from "./watch-event.ts";
import type { WatchLimits } from "./watch-limits.ts";
import type { WatcherStates } from "./watcher-states.ts";
import type { Watcher } from "./watcher.ts";

/**
 * A match is a change of a key together with one watcher of that key. A transaction counts as large
 * if it has more matches than this multiple of `deliveriesPerIterationMax`.
 */
const MATCHES_PER_DELIVERY_MAX = 10;

/** Up to this many events with previous key-values are sent without adding up their sizes. */
const UNMEASURED_EVENTS_MAX = 8;

export class LiveDelivery implements Observer {
  readonly #states: WatcherStates;
  readonly #limits: WatchLimits;
  readonly #onWork: () => void;
  readonly #findPrevious: FindPrevious = (key, revision) =>
    this.#states.store?.keyValueBefore(key, revision);

  /**
   * What is left of this iteration's budget. It can become negative, because a watcher gets all
   * events of a revision together.
   */
  #deliveriesLeft: number;
  #eventCount = 0;

  /** @param onWork asks for a call of `renewBudget`, and for catching up, in a later iteration */
  constructor(states: WatcherStates, limits: WatchLimits, onWork: () => void) {
    this.#states = states;
    this.#limits = limits;
    this.#onWork = onWork;
    this.#deliveriesLeft = limits.deliveriesPerIterationMax;
  }

  /** The number of events sent so far, counted for each watcher. */
  get eventCount(): number {
    return this.#eventCount;
  }

  /** Resets the number of events that may be sent, for a new event loop iteration. */
  renewBudget(): void {
    this.#deliveriesLeft = this.#limits.deliveriesPerIterationMax;
  }

  /** Whether a synced watcher of the key wants previous key-values. */
  needsPrevious(key: Uint8Array): boolean {
    return this.#states.synced.hasWatcherOf(
      latin1FromBytes(key),
      ({ options }) => options.withPrevious,
    );
  }

  /** Sends the event of a transaction with a single put. All its watchers share one event list. */
  onPut(keyValue: KeyValue): void {
    const key = latin1FromBytes(keyValue.key);
    const watchers = this.#states.synced.watchersOf(key);
    if (watchers.length === 0) return;

    const event = this.#createEvent(key, false, keyValue);
    const events = [event];
    let isPreviousUncached = false;
    for (const watcher of watchers) {
      if (watcher.state !== "synced") continue;
      // A watcher may have asked for a start revision in the future.
      if (watcher.nextRevision > event.revision) continue;
      if (!this.#admitOrMakeUnsynced(watcher, event.revision)) continue;

      const isWanted = watcher.wants(event);
      if (isWanted && watcher.options.withPrevious) {
        // `tryPrevious` returns a page miss if the previous key-value is in no cache. After one
        // miss, the remaining watchers need not try again.
        if (!isPreviousUncached) isPreviousUncached = event.tryPrevious() !== undefined;
        if (isPreviousUncached) {
          this.#makeUnsynced(watcher, event.revision);
          continue;
        }
      }

      watcher.nextRevision = event.revision + 1;
      if (isWanted) this.#send(watcher, events, event.revision);
    }
  }

  /**
   * Sends the events of any other transaction, or leaves them to `CatchUp` if it is large.
   *
   * @param changes undefined if the store has not kept them. It has then called `onLargeChange`.
   */
  onTransaction(revision: number, changes: readonly Change[] | undefined): void {
    const hasManyChanges = changes === undefined || changes.length > this.#limits.changesPerStepMax;
    const watchers = hasManyChanges ? undefined : this.#maybeCollectEvents(revision, changes);
    if (watchers === undefined) {
      this.#onLargeTransaction(revision, changes ?? []);
      return;
    }

    for (const watcher of watchers) {
      // The events are undefined if the watcher's filters have rejected all of them.
      const events = watcher.pendingEvents;
      watcher.pendingEvents = undefined;
      if (watcher.state !== "synced") continue;
      if (!this.#admitOrMakeUnsynced(watcher, revision)) continue;

      if (events !== undefined && watcher.options.withPrevious && arePreviousCostly(events)) {
        this.#makeUnsynced(watcher, revision);
        continue;
      }

      watcher.nextRevision = revision + 1;
      if (events !== undefined) this.#send(watcher, events, revision);
    }
  }

  /**
   * Called for a key that a large transaction has changed, while that transaction is still open.
   * The key's watchers are delayed: they leave the synced watchers, and wait until it has ended.
   */
  onLargeChange(key: Uint8Array): void {
    this.#delayWatchersOf(key, this.#states.revision + 1);
  }

  /**
   * Adds the events of a transaction to the `pendingEvents` of the watchers that want them.
   *
   * @returns all watchers of the changed keys, even if they filter out every event. Returns
   *   undefined, and leaves no pending events, if there are too many matches for one iteration.
   */
  #maybeCollectEvents(
    revision: number,
    changes: readonly Change[],
  ): ReadonlySet<Watcher> | undefined {
    const matchedWatchers = new Set<Watcher>();
    let matchesLeft = this.#limits.deliveriesPerIterationMax * MATCHES_PER_DELIVERY_MAX;

    for (const { deleted, kv } of changes) {
      const key = latin1FromBytes(kv.key);
      const watchers = this.#states.synced.watchersOf(key);
      if (watchers.length === 0) continue;

      const event = this.#createEvent(key, deleted, kv);
      for (const watcher of watchers) {
        const startsLater = watcher.nextRevision > revision;
        if (startsLater) continue;
        matchedWatchers.add(watcher);
        if (!watcher.wants(event)) continue;
        watcher.pendingEvents ??= [];
        watcher.pendingEvents.push(event);
      }

      matchesLeft -= watchers.length;
      if (matchesLeft < 0) {
        for (const watcher of matchedWatchers) watcher.pendingEvents = undefined;
        return undefined;
      }
    }
    return matchedWatchers;
  }

  /** Hands a large transaction that has ended, and the watchers of its keys, over to `CatchUp`. */
  #onLargeTransaction(revision: number, keptChanges: readonly Change[]): void {
    for (const { kv } of keptChanges) this.#delayWatchersOf(kv.key, revision);
    const hasDelayedWatchers = this.#states.endLargeTransaction(revision);
    if (hasDelayedWatchers) this.#onWork();
  }

  #delayWatchersOf(key: Uint8Array, revision: number): void {
    const { synced } = this.#states;
    if (synced.size === 0) return;
    for (const watcher of synced.watchersOf(latin1FromBytes(key))) {
      this.#states.delay(watcher, revision);
    }
  }

  #createEvent(key: string, isDeletion: boolean, keyValue: KeyValue): WatchEvent {
    const isCreation = !isDeletion && keyValue.createRevision === keyValue.modRevision;
    return new WatchEvent(
      key,
      keyValue.modRevision,
      isDeletion,
      encodeKeyValue(keyValue),
      isCreation,
      this.#findPrevious,
    );
  }

  /**
   * Returns true if a synced watcher can be given events now. Otherwise the watcher falls behind at
   * `revision`, and if its receiver is full, it is also stalled: it waits for the receiver before
   * it waits for a scan.
   */
  #admitOrMakeUnsynced(watcher: Watcher, revision: number): boolean {
    const isReceiverReady = watcher.receiver.isReady;
    if (isReceiverReady && this.#deliveriesLeft > 0) return true;

    this.#makeUnsynced(watcher, revision);
    if (!isReceiverReady) this.#states.stall(watcher);
    return false;
  }

  #makeUnsynced(watcher: Watcher, revision: number): void {
    this.#states.makeUnsynced(watcher, revision);
    this.#onWork();
  }

  #send(watcher: Watcher, events: readonly WatchEvent[], revision: number): void {
    // The first delivery from a budget asks the owner to renew the budget in the next iteration.
    const isFirstDelivery = this.#deliveriesLeft === this.#limits.deliveriesPerIterationMax;
    if (isFirstDelivery) this.#onWork();

    this.#deliveriesLeft -= events.length;
    this.#eventCount += events.length;
    watcher.receiver.onEvents(watcher, events, revision);
  }
}

/**
 * Looks up the previous key-values of some events. Returns true if any of them is in no cache, or
 * if they are so large that encoding the events at once would hold up the event loop.
 */
function arePreviousCostly(events: readonly WatchEvent[]): boolean {
  const isMeasured = events.length > UNMEASURED_EVENTS_MAX;
  let bytes = 0;
  try {
    for (const event of events) {
      const miss = event.tryPrevious();
      if (miss !== undefined) return true;
      if (isMeasured) bytes += event.size(true);
      if (bytes > WATCH_SCAN_BYTES_MAX) return true;
    }
  } catch {
    // A previous key-value cannot be read. The event reports that error when it is encoded.
  }
  return false;
}
