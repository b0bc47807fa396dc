/**
 * Schedules the work for watchers that are behind, one short step at a time. In etcd, the
 * goroutines `syncWatchersLoop` and `syncVictimsLoop` do this work.
 *
 * A receiver takes the events of watchers, and is usually a client's watch stream. Its watchers are
 * stalled while it is full. A large transaction has too many events to send at once, so its
 * watchers are delayed. `../watchers.ts` explains all states.
 *
 * There are four kinds of work, which `HistoryDelivery` carries out:
 *
 * - A receiver is ready again, so its stalled watchers return to the queue.
 * - A receiver has freed events that it had not sent yet, and asks for them again (a reread).
 * - A large transaction has ended, and its delayed watchers wait for its events.
 * - The queue has unsynced watchers, which wait for a scan of the history.
 *
 * Each of the last three kinds runs as a cooperative task, a generator that pauses between short
 * steps. Each kind has at most one task under way. When a task needs a page from the disk, all
 * tasks wait until the page has arrived.
 */
import { Fifo } from "../../../../base/collections/fifo.ts";
import type { CooperativeTask } from "../../../../base/cooperative-task.ts";
import { HistoryDelivery } from "./history-delivery.ts";
import type { RevisionRange, WatchEvents } from "../packed-events.ts";
import type { WatchLimits } from "../watch-limits.ts";
import type { WatchedStore } from "../watched-store.ts";
import type { WatcherStates } from "../watcher-states.ts";
import type { Watcher, WatchReceiver } from "../watcher.ts";

/** Receives the events that were read again, or undefined if the store no longer has them. */
export type RereadCallback = (events: WatchEvents | undefined) => void;

/** A request for events that a watcher has received before. */
interface Reread extends RevisionRange {
  readonly watcher: Watcher;
  readonly done: RereadCallback;
}

export class CatchUp {
  readonly #states: WatcherStates;
  readonly #delivery: HistoryDelivery;
  readonly #onWork: () => void;

  /** The receivers that are ready again, and may still have stalled watchers. */
  readonly #readyReceivers = new Set<WatchReceiver>();
  /** The requests to read events again, oldest first. */
  readonly #rereads = new Fifo<Reread>();

  /** The task for the first of `#rereads`. */
  #rereadTask: CooperativeTask<WatchEvents | undefined> | undefined;
  /** The task for the oldest large transaction. */
  #transactionTask: CooperativeTask<void> | undefined;
  /** The task of the current scan for the queue. */
  #scanTask: CooperativeTask<void> | undefined;
  /** Alternates with each step, so that neither large transactions nor the queue starve. */
  #prefersTransaction = false;
  /** The fetch of pages from the disk for which the tasks wait, if there is one. */
  #pendingFetch: Promise<void> | undefined;

  /** @param onWork is called when a fetch has ended, so that the steps can go on */
  constructor(states: WatcherStates, limits: WatchLimits, onWork: () => void) {
    this.#states = states;
    this.#delivery = new HistoryDelivery(states, limits);
    this.#onWork = onWork;
  }

  /** The number of events sent so far, counted for each watcher. */
  get eventCount(): number {
    return this.#delivery.eventCount;
  }

  /**
   * Whether there is work that can be done now: a store is attached, and no fetch is pending. No
   * store is attached while a snapshot from the leader replaces it.
   */
  get hasWork(): boolean {
    if (this.#states.store === undefined || this.#pendingFetch !== undefined) return false;
    return (
      this.#rereads.size > 0 ||
      this.#readyReceivers.size > 0 ||
      this.#hasQueueWork ||
      this.#states.largeTransactions.length > 0
    );
  }

  addReadyReceiver(receiver: WatchReceiver): void {
    this.#readyReceivers.add(receiver);
  }

  addReread(reread: Reread): void {
    this.#rereads.push(reread);
  }

  /**
   * Ends the tasks that are under way, so that they no longer hold back the compactions of the
   * store that is being detached. An unfinished reread begins again with the next store.
   */
  abortTasks(): void {
    this.#pendingFetch = undefined;
    this.#scanTask?.return();
    this.#scanTask = undefined;
    this.#transactionTask?.return();
    this.#transactionTask = undefined;
    this.#rereadTask?.return(undefined);
    this.#rereadTask = undefined;
  }

  /**
   * Requeues some stalled watchers, runs a step of a reread, and then runs a step either for a
   * large transaction or for the queue.
   *
   * @returns the watcher for which the scan was begun, if the step was for the queue
   */
  runStep(): Watcher | undefined {
    const { store } = this.#states;
    if (store === undefined) return undefined;

    for (const receiver of this.#readyReceivers) {
      const isFinished = this.#delivery.requeueStalled(store, receiver);
      if (isFinished) this.#readyReceivers.delete(receiver);
    }
    if (this.#rereads.size > 0) this.#continueReread(store);
    if (this.#pendingFetch !== undefined) return undefined;

    this.#prefersTransaction = !this.#prefersTransaction;
    const hasTransaction = this.#states.largeTransactions.length > 0;
    if (hasTransaction && (this.#prefersTransaction || !this.#hasQueueWork)) {
      this.#continueTransaction(store);
      return undefined;
    }
    return this.#hasQueueWork ? this.#continueScan(store) : undefined;
  }

  get #hasQueueWork(): boolean {
    return this.#scanTask !== undefined || this.#states.queue.size > 0;
  }

  #continueReread(store: WatchedStore): void {
    const reread = this.#rereads.first!;
    this.#rereadTask ??= this.#delivery.readAgain(store, reread.watcher, reread);
    const step = this.#stepTask(this.#rereadTask);
    if (step.done !== true) return;

    this.#rereadTask = undefined;
    this.#rereads.shift();
    reread.done(step.value);
  }

  #continueTransaction(store: WatchedStore): void {
    const transaction = this.#states.largeTransactions[0]!;
    this.#transactionTask ??= this.#delivery.sendLargeTransaction(store, transaction);
    const step = this.#stepTask(this.#transactionTask);
    if (step.done !== true) return;

    this.#transactionTask = undefined;
    this.#states.removeOldestLargeTransaction();
  }

  #continueScan(store: WatchedStore): Watcher | undefined {
    this.#scanTask ??= this.#delivery.serveQueue(store);
    const step = this.#stepTask(this.#scanTask);
    const { scanLeader } = this.#delivery;
    if (step.done === true) {
      this.#scanTask = undefined;
      this.#delivery.scanLeader = undefined;
    }
    return scanLeader;
  }

  /** Runs one step of a task. If the step yields a fetch, all tasks wait for that fetch. */
  #stepTask<Result>(task: CooperativeTask<Result>): IteratorResult<void | Promise<void>, Result> {
    const step = task.next();
    if (step.done === true || step.value === undefined) return step;

    const fetch: Promise<void> = step.value.then(() => {
      // The tasks may have been aborted in the meantime.
      if (this.#pendingFetch !== fetch) return;
      this.#pendingFetch = undefined;
      this.#onWork();
    });
    this.#pendingFetch = fetch;
    return step;
  }
}
