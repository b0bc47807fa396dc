/** The real clock: monotonic time, and timers that keep the process alive only on request. */
import { TIMER_MS_MAX } from "../../units.ts";
import type { Clock, Timer } from "../clock.ts";
import { clearTimeout, monotonicNow, nextIteration, setTimeout, wallNow } from "./real-time.ts";

/**
 * Repeating timers whose interval is a multiple of this value are aligned to a common beat, so that
 * they fire together. Waking the thread costs more than most of their callbacks do.
 */
const BEAT_MS = 100;

/** Node's clock and timers. */
export class NodeClock implements Clock {
  /**
   * The phase of the beat. It is random, because members that tick at the same time would split
   * their votes more often.
   */
  readonly #beatAt = -BEAT_MS * Math.random();

  now(): number {
    return monotonicNow();
  }

  wallNow(): number {
    return wallNow();
  }

  after(delayMs: number, run: () => void, holds?: "process"): Timer {
    let timer: NodeJS.Timeout;
    // Node's timers have a maximum delay, so a longer delay is a chain of timers.
    const sleep = (remainingMs: number): void => {
      const sleepMs = Math.min(remainingMs, TIMER_MS_MAX);
      timer = setTimeout(() => {
        if (remainingMs > sleepMs) sleep(remainingMs - sleepMs);
        else run();
      }, sleepMs);
      if (holds === undefined) timer.unref();
    };
    sleep(Math.max(0, delayMs));
    return { cancel: () => clearTimeout(timer) };
  }

  /**
   * Calls `run` every `intervalMs`. It avoids `setInterval`, which measures each interval from the
   * previous call, so that delays add up.
   */
  every(intervalMs: number, run: () => void): Timer {
    const isOnBeat = intervalMs % BEAT_MS === 0;
    const startsAt = isOnBeat ? nextDue(this.#beatAt, this.now(), BEAT_MS) : this.now();
    let due = startsAt + intervalMs;
    let timer: Timer;
    const sleep = (): void => {
      timer = this.after(Math.ceil(due - this.now()), () => {
        due = nextDue(due, this.now(), intervalMs);
        // Schedule the next call first, so that `run` can cancel it.
        sleep();
        run();
      });
    };
    sleep();
    return { cancel: () => timer.cancel() };
  }

  yield(): Promise<void> {
    return nextIteration();
  }
}

/**
 * Returns when a repeating timer is due next, if it was due at `due` and fires at `now`. A delay
 * does not shift later calls, and missed calls are skipped.
 */
export function nextDue(due: number, now: number, intervalMs: number): number {
  const missed = Math.max(0, Math.floor((now - due) / intervalMs));
  return due + (1 + missed) * intervalMs;
}
