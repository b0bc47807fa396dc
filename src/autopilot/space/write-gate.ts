/**
 * Delays the writes that this member receives while `db` is about to fill, so that autopilot's
 * compaction (`quota-compactor.ts`) can free space for them. Writes wait before they are proposed,
 * and go on in the order of their arrival. The gate never rejects a write: after the longest delay,
 * a write goes on even without space.
 */
import { Fifo } from "../../base/collections/fifo.ts";
import type { Clock, Timer } from "../../base/platform/clock.ts";

/** The interval at which delayed writes check for space. */
const RETRY_MS = 5;
/** The weight of the newest write in the moving average of the costs. */
const AVERAGE_WEIGHT = 1 / 16;

export interface GateDependencies {
  readonly clock: Clock;
  /**
   * The bytes that may still be written, not counting the proposals; Infinity if no write needs to
   * wait.
   */
  readonly writableBytes: () => number;
  /** Returns the number of requests that are proposed, but not applied yet. */
  readonly proposalCount: () => number;
  /** Called at each retry that leaves a write waiting. */
  readonly onWaiting?: () => void;
}

interface DelayedWrite {
  readonly cost: number;
  /** When the write goes on even without space. */
  readonly until: number;
  readonly proceed: () => void;
}

export class WriteGate {
  readonly #dependencies: GateDependencies;
  readonly #delayMsMax: number;
  readonly #queue = new Fifo<DelayedWrite>();
  #timer: Timer | undefined;
  /**
   * The average cost of a write. The writes that are proposed but not applied are estimated as
   * their number times this average. So no bookkeeping is needed when a write ends.
   */
  #averageCost = 0;

  /** @param delayMsMax after this time a write goes on, with or without space */
  constructor(dependencies: GateDependencies, delayMsMax: number) {
    this.#dependencies = dependencies;
    this.#delayMsMax = delayMsMax;
  }

  /**
   * Whether a write of this cost in bytes must wait: because there is no space, or earlier writes
   * wait.
   */
  mustDelay(cost: number): boolean {
    if (this.#queue.size > 0 || this.#writableBytes() <= 0) return true;
    this.#addToAverage(cost);
    return false;
  }

  /** Holds a write back, and calls `proceed` when it may go on. */
  delay(cost: number, proceed: () => void): void {
    this.#queue.push({ cost, until: this.#dependencies.clock.now() + this.#delayMsMax, proceed });
    this.#retryLater();
  }

  /** Lets all writes go on. */
  open(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    while (this.#queue.size > 0) this.#queue.shift()!.proceed();
  }

  /** Returns the bytes that may still be written after the proposals that are on their way. */
  #writableBytes(): number {
    return (
      this.#dependencies.writableBytes() - this.#dependencies.proposalCount() * this.#averageCost
    );
  }

  #addToAverage(cost: number): void {
    this.#averageCost += (cost - this.#averageCost) * AVERAGE_WEIGHT;
  }

  #retryLater(): void {
    this.#timer ??= this.#dependencies.clock.after(RETRY_MS, () => this.#retry(), "process");
  }

  #retry(): void {
    this.#timer = undefined;
    const now = this.#dependencies.clock.now();
    let freeBytes = this.#writableBytes();
    for (let next = this.#queue.first; next !== undefined; next = this.#queue.first) {
      if (freeBytes <= 0 && now < next.until) {
        this.#dependencies.onWaiting?.();
        this.#retryLater();
        return;
      }
      this.#queue.shift();
      freeBytes -= next.cost;
      this.#addToAverage(next.cost);
      next.proceed();
    }
  }
}
