/**
 * The waits of calls and messages that `delayCalls` has delayed. A delay ends when its time has
 * passed in real time, or when `advance` has moved that far. The two times do not add up.
 */
import type { Timer } from "../../base/platform/clock.ts";
import { NodeClock } from "../../base/platform/node/clock.ts";

interface Delay {
  /** The time that `advance` has yet to move. Real time does not reduce it. */
  remainingMs: number;
  readonly realTimer: Timer;
  readonly onDue: () => void;
  readonly onAbort: () => void;
}

export class Delays {
  readonly #clock = new NodeClock();
  readonly #pendingDelays = new Set<Delay>();

  /** Starts a delay. Either `onDue` is called when it is over, or `onAbort` by `abortAll`. */
  add(ms: number, onDue: () => void, onAbort: () => void): void {
    const realTimer = this.#clock.after(ms, () => this.#end(delay, onDue), "process");
    const delay: Delay = { remainingMs: ms, realTimer, onDue, onAbort };
    this.#pendingDelays.add(delay);
  }

  /** Counts a step of `advance`, and ends the delays that are over, the earliest first. */
  skip(ms: number): void {
    for (const delay of this.#pendingDelays) delay.remainingMs -= ms;
    const dueDelays = [...this.#pendingDelays]
      .filter(({ remainingMs }) => remainingMs <= 0)
      .sort((first, second) => first.remainingMs - second.remainingMs);
    for (const delay of dueDelays) this.#end(delay, delay.onDue);
  }

  /** Ends all delays early, because the server is reset, restarted or stopped. */
  abortAll(): void {
    for (const delay of this.#pendingDelays) this.#end(delay, delay.onAbort);
  }

  #end(delay: Delay, callback: () => void): void {
    delay.realTimer.cancel();
    const wasPending = this.#pendingDelays.delete(delay);
    if (wasPending) callback();
  }
}
