/**
 * The clock of a test server. It runs in real time, and can also be moved forward.
 *
 * Each timer is backed by a real timer, and runs when either real time or a move reaches it. Timers
 * keep their order, no timer runs before its time, and `now` never goes back.
 */
import type { Timer } from "../../base/platform/clock.ts";
import { NodeClock } from "../../base/platform/node/clock.ts";

interface PendingTimer {
  /** The time by this clock, including all moves. */
  readonly dueAt: number;
  readonly run: () => void;
  /** Whether the timer keeps the process alive, as in `Clock.after`. */
  readonly holds: "process" | undefined;
  realTimer: Timer | undefined;
}

export class MovableClock extends NodeClock {
  /** The sum of all moves. */
  #aheadMs = 0;
  readonly #pendingTimers = new Set<PendingTimer>();

  override now(): number {
    return super.now() + this.#aheadMs;
  }

  override wallNow(): number {
    return super.wallNow() + this.#aheadMs;
  }

  override after(delayMs: number, run: () => void, holds?: "process"): Timer {
    const dueAt = this.now() + Math.max(0, delayMs);
    const timer: PendingTimer = { dueAt, run, holds, realTimer: undefined };
    this.#pendingTimers.add(timer);
    this.#startRealTimer(timer);
    return {
      cancel: () => {
        timer.realTimer?.cancel();
        this.#pendingTimers.delete(timer);
      },
    };
  }

  /**
   * Moves time forward, and runs each timer that is due by then. A timer of `every` runs once,
   * however many intervals it has missed. Returns whether any timer was due.
   */
  move(ms: number): boolean {
    this.#aheadMs += ms;
    const now = this.now();
    const dueTimers = [...this.#pendingTimers]
      .filter(({ dueAt }) => dueAt <= now)
      .sort((first, second) => first.dueAt - second.dueAt);

    for (const timer of dueTimers) {
      // An earlier timer may have canceled this timer.
      const wasPending = this.#pendingTimers.delete(timer);
      if (!wasPending) continue;
      timer.realTimer?.cancel();
      timer.run();
    }
    return dueTimers.length > 0;
  }

  /**
   * Restarts the real timers with the time that is left. A move does not adjust them, so call this
   * after the last of a series of moves.
   */
  rescheduleRealTimers(): void {
    for (const timer of this.#pendingTimers) {
      timer.realTimer?.cancel();
      this.#startRealTimer(timer);
    }
  }

  /** Cancels all timers. They would keep a stopped member in memory until they are due. */
  close(): void {
    for (const { realTimer } of this.#pendingTimers) realTimer?.cancel();
    this.#pendingTimers.clear();
  }

  #startRealTimer(timer: PendingTimer): void {
    const run = (): void => {
      this.#pendingTimers.delete(timer);
      timer.run();
    };
    timer.realTimer = super.after(timer.dueAt - this.now(), run, timer.holds);
  }
}
