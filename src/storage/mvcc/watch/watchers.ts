/**
 * The watchers of a store. Each watcher gets every change of its keys from its start revision on:
 * in order, exactly once, and with all changes of a revision together. This is the counterpart of
 * etcd's `watchableStore`.
 *
 * The danger is a slow client, whose events could fill the memory, or a burst of writes, whose
 * events could block the member's only thread. So a watcher gets its events at once only while that
 * is cheap. Otherwise it falls behind, and its events are later read from the history in `db`. Only
 * the number of its next revision must stay in memory. etcd instead keeps the events of a blocked
 * watcher in its list of "victims".
 *
 * An active watcher is in one of four states:
 *
 * - synced: It has received everything, and gets the events of a transaction when that ends.
 * - unsynced: It is behind, and waits in a queue for a scan of the history.
 * - stalled: It is behind, and its receiver (usually a client's stream) is full.
 * - delayed: A large transaction has changed its keys. Such a transaction has too many changes or
 *   events to send at once, so the watcher gets that revision from the history. Watchers of other
 *   keys stay synced.
 *
 * These events move a watcher between the states ("waiting" means unsynced or delayed):
 *
 *     added, from now on           ──▶ synced, or delayed while a large transaction is open
 *     added, from a past revision  ──▶ unsynced
 *     synced     its events cannot be sent at once     ──▶ unsynced
 *     synced     a large transaction changes its keys  ──▶ delayed
 *     delayed    it has received that transaction      ──▶ synced, or unsynced after newer writes
 *     delayed    other watchers' events fill memory    ──▶ unsynced
 *     unsynced   a scan has brought it up to date      ──▶ synced
 *     unsynced   the history that it needs is gone     ──▶ compacted, which ends it
 *     waiting    its events do not fit into memory     ──▶ compacted, too
 *     any        its receiver is found to be full      ──▶ stalled
 *     stalled    its receiver is ready again           ──▶ unsynced
 *     synced or delayed, when the store is detached    ──▶ unsynced
 *
 * This class is the interface to three parts. `WatcherStates` keeps each watcher in the collection
 * for its state. `LiveDelivery` serves the synced watchers, and `CatchUp` serves all others.
 *
 * Invariants:
 *
 * - A watcher's next revision never decreases.
 * - A synced watcher has received all of its changes up to the store's revision.
 * - A watcher whose next revision is below the compact revision gets no more changes, only the
 *   notification that they are compacted. The exception is a watcher that was synced and has fallen
 *   behind, for which etcd would have queued the events in memory. A compaction waits for such a
 *   watcher for a while, and the watcher is served as long as the compaction waits.
 * - An event loop iteration sends a bounded number of events, however much is written. Watchers
 *   beyond that limit become unsynced, and later get many events at once.
 * - A call of `catchUp` reads a bounded number of changes, however many changes a revision has.
 *
 * Nothing here waits or reads a clock. The owner calls `catchUp` repeatedly, between other work, as
 * long as `hasWork` is true.
 */
import { invariant } from "../../../base/errors.ts";
import { WATCH_DELIVERIES_PER_ITERATION_MAX, WATCH_SCAN_ROWS_MAX } from "../../../base/limits.ts";
import { CatchUp, type RereadCallback } from "./catch-up/catch-up.ts";
import { LiveDelivery } from "./live-delivery.ts";
import type { RevisionRange } from "./packed-events.ts";
import type { WatchedStore } from "./watched-store.ts";
import type { WatchLimits } from "./watch-limits.ts";
import { WatcherStates } from "./watcher-states.ts";
import type { Watcher, WatchReceiver } from "./watcher.ts";

const DEFAULT_LIMITS: WatchLimits = {
  deliveriesPerIterationMax: WATCH_DELIVERIES_PER_ITERATION_MAX,
  changesPerStepMax: WATCH_SCAN_ROWS_MAX,
};

export class Watchers {
  readonly #onWork: () => void;
  readonly #states: WatcherStates;
  readonly #liveDelivery: LiveDelivery;
  readonly #catchUp: CatchUp;

  /**
   * @param onWork is called when there is work for a later event loop iteration. In that iteration,
   *   the owner calls `beginIteration`, and then `catchUp` while `hasWork` is true.
   */
  constructor(onWork: () => void, limits: WatchLimits = DEFAULT_LIMITS) {
    this.#onWork = onWork;
    this.#states = new WatcherStates(limits);
    this.#liveDelivery = new LiveDelivery(this.#states, limits, onWork);
    this.#catchUp = new CatchUp(this.#states, limits, onWork);
  }

  /** The number of active watchers. */
  get size(): number {
    return this.#states.synced.size + this.#states.behindCount;
  }

  /** The number of active watchers that are not synced: unsynced, stalled or delayed. */
  get unsyncedCount(): number {
    return this.#states.behindCount;
  }

  /** The number of events sent so far. An event counts once for each watcher that has got it. */
  get eventCount(): number {
    return this.#liveDelivery.eventCount + this.#catchUp.eventCount;
  }

  /**
   * The oldest revision that some watcher has yet to receive and that is not compacted. Undefined
   * if there are no watchers.
   */
  get oldestNeededRevision(): number | undefined {
    if (this.size === 0) return undefined;
    return this.#states.oldestNeededRevision();
  }

  /**
   * Whether `catchUp` would do something now. It is false while a page of the history is fetched
   * from the disk, and `onWork` is called when the page has arrived.
   */
  get hasWork(): boolean {
    return this.#catchUp.hasWork;
  }

  /** The revision of the store. While no store is attached, it is that of the last store. */
  get revision(): number {
    return this.#states.revision;
  }

  /**
   * Begins to watch a store. This is either the first store, or a replacement after a snapshot from
   * the leader. A replacement must have all history of the previous store that is not compacted.
   */
  attach(store: WatchedStore): void {
    invariant(this.#states.store === undefined, "watchers have one store at a time");
    this.#states.attach(store, this.#liveDelivery);
    this.#announceWork();
  }

  /**
   * Call it before the store is replaced. No events are sent until the next `attach`. As in etcd's
   * `watchableStore.Restore`, synced watchers become unsynced, so that they read the changes that
   * the new store brings from its history.
   */
  detach(): void {
    if (this.#states.store === undefined) return;
    this.#states.detach();
    this.#catchUp.abortTasks();
    this.#states.queueSyncedAndDelayed();
  }

  /** Adds a new watcher. Past events are sent in later event loop iterations, never by this call. */
  add(watcher: Watcher): void {
    const { startRevision } = watcher.options;
    watcher.nextRevision = startRevision > 0 ? startRevision : this.revision + 1;

    const { store } = this.#states;
    if (store !== undefined && watcher.nextRevision > store.revision) {
      this.#states.addUpToDate(watcher);
    } else {
      this.#states.addUnsynced(watcher);
      this.#announceWork();
    }
  }

  /** Ends a watcher. It is safe to cancel a watcher that has already ended. */
  cancel(watcher: Watcher): void {
    this.#states.cancel(watcher);
  }

  /** Ends an active watcher as if the history were compacted up to the store's revision. */
  endAsCompacted(watcher: Watcher): void {
    this.#states.cancel(watcher);
    this.#states.markCompacted(watcher);
    watcher.receiver.onCompacted(watcher, this.revision);
  }

  /** Call it when a receiver that was full is ready again, so that its stalled watchers go on. */
  resume(receiver: WatchReceiver): void {
    if (this.#states.stalledOf(receiver) === undefined) return;
    this.#catchUp.addReadyReceiver(receiver);
    this.#announceWork();
  }

  /**
   * Reads events again that a watcher has already received, even if the watcher has ended since.
   * The receiver can thus free events that it has not sent to its client yet, and get them back
   * later. `done` is called in a later event loop iteration, with undefined if the events are
   * compacted.
   */
  reread(watcher: Watcher, { from, to }: RevisionRange, done: RereadCallback): void {
    this.#catchUp.addReread({ watcher, from, to, done });
    this.#announceWork();
  }

  /**
   * Whether a watcher has received everything up to the store's revision, and the store has reached
   * the watcher's start revision. Only such a watcher may get a progress notification.
   */
  isCurrent(watcher: Watcher): boolean {
    return watcher.state === "synced" && this.revision >= watcher.options.startRevision;
  }

  /**
   * Call it at the start of an event loop iteration. It renews the budget of deliveries to synced
   * watchers.
   */
  beginIteration(): void {
    this.#liveDelivery.renewBudget();
  }

  /**
   * Runs one step of the work for watchers that are behind: it reads a part of the history, or
   * sends events that it has read. A step takes a few milliseconds at most.
   *
   * @returns the watcher for which the current scan of the queue was begun, if the step belonged to
   *   that scan. The owner reports the step's duration to that watcher's receiver.
   */
  catchUp(): Watcher | undefined {
    return this.#catchUp.runStep();
  }

  /** Checks the invariants of the watchers' states. Only tests call it. */
  check(): void {
    this.#states.check();
  }

  #announceWork(): void {
    if (this.hasWork) this.#onWork();
  }
}
