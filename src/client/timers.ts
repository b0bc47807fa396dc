/** The timers of `walnut/client` and `walnut/etcd3`, which keep working when a test replaces the global ones. */
import { afterTurn, monotonicNow, startTimer, stopTimer } from "../net/channel/index.js";

export { afterTurn, monotonicNow, startTimer, stopTimer };

/** A running timer. */
export type Timer = ReturnType<typeof startTimer>;

/** Resolves after a time, or immediately when the signal is aborted. */
export function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      stopTimer(timer);
      signal?.removeEventListener("abort", end);
      resolve();
    };
    const timer = startTimer(ms, end);
    if (signal?.aborted === true) end();
    else signal?.addEventListener("abort", end);
  });
}
