/**
 * Keeps the deadlines of all calls of the gRPC server on a single timer. Nearly every call of an
 * etcd client has a deadline, and few deadlines ever expire. Here, setting and canceling a deadline
 * costs a few writes, and needs neither a timer nor an allocation.
 *
 * This is a timing wheel. Time is divided into ticks of `TICK_MS`, and tick N belongs to slot `N %
 * SLOT_COUNT`. Each slot has a linked list of the entries that are due in its ticks. An entry that
 * is more than one rotation away simply stays in its slot until it is due.
 *
 * Invariants:
 *
 * - An entry fires at its deadline or up to two ticks later, and never before.
 * - The timer is renewed only while there are entries.
 */
import type { Clock, Timer } from "../../base/platform/clock.ts";

const TICK_MS = 50;
const SLOT_COUNT = 512;

/** An object that can have a deadline. It is its own list node. Only the wheel changes its fields. */
export abstract class WheelEntry {
  wheelDue = 0;
  wheelNext: WheelEntry | undefined = undefined;
  /** Undefined exactly if the entry is not in the wheel. */
  wheelPrevious: WheelEntry | undefined = undefined;

  /** Called when the deadline has passed. The entry has already been removed from the wheel. */
  abstract onDue(): void;
}

/** The first node of a slot's list, so that every real entry has a predecessor. */
class ListHead extends WheelEntry {
  override onDue(): void {
    // A list head has no deadline.
  }
}

export class DeadlineWheel {
  readonly #clock: Clock;
  readonly #slots: readonly ListHead[] = Array.from({ length: SLOT_COUNT }, () => new ListHead());
  #count = 0;
  /** The last tick whose slot has been processed. */
  #processedTick = 0;
  #timer: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The number of entries in the wheel. */
  get count(): number {
    return this.#count;
  }

  /** Sets or changes an entry's deadline. `due` is a time on the scale of the clock's `now`. */
  set(entry: WheelEntry, due: number): void {
    this.cancel(entry);
    // An empty wheel stands still, so it must first catch up with the clock.
    if (this.#count === 0) this.#processedTick = Math.floor(this.#clock.now() / TICK_MS);
    this.#count++;
    entry.wheelDue = due;

    // A deadline whose tick has already been processed goes into the next slot.
    const tick = Math.max(Math.floor(due / TICK_MS), this.#processedTick + 1);
    const head = this.#slots[tick % SLOT_COUNT]!;
    entry.wheelNext = head.wheelNext;
    entry.wheelPrevious = head;
    if (head.wheelNext !== undefined) head.wheelNext.wheelPrevious = entry;
    head.wheelNext = entry;

    this.#timer ??= this.#clock.after(TICK_MS, () => this.#fireDueEntries());
  }

  /** Removes an entry's deadline, if it has one. */
  cancel(entry: WheelEntry): void {
    const previous = entry.wheelPrevious;
    if (previous === undefined) return;
    previous.wheelNext = entry.wheelNext;
    if (entry.wheelNext !== undefined) entry.wheelNext.wheelPrevious = previous;
    entry.wheelNext = undefined;
    entry.wheelPrevious = undefined;
    this.#count--;
  }

  /** Stops the timer, so that the entries no longer fire. */
  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #fireDueEntries(): void {
    this.#timer = undefined;
    const dueEntries = this.#advanceTo(this.#clock.now());
    for (const entry of dueEntries) this.cancel(entry);
    if (this.#count > 0) this.#timer ??= this.#clock.after(TICK_MS, () => this.#fireDueEntries());
    for (const entry of dueEntries) entry.onDue();
  }

  /** Processes the slots of all ticks that have ended, and returns their entries that are due. */
  #advanceTo(now: number): WheelEntry[] {
    // The current tick is left for the next time, because some of its entries may be due later.
    const lastTick = Math.floor(now / TICK_MS) - 1;
    const firstTick = Math.max(this.#processedTick + 1, lastTick - SLOT_COUNT + 1);
    this.#processedTick = Math.max(this.#processedTick, lastTick);

    const dueEntries: WheelEntry[] = [];
    for (let tick = firstTick; tick <= lastTick; tick++) {
      const head = this.#slots[tick % SLOT_COUNT]!;
      for (let entry = head.wheelNext; entry !== undefined; entry = entry.wheelNext) {
        if (entry.wheelDue <= now) dueEntries.push(entry);
      }
    }
    return dueEntries;
  }
}
