/**
 * The timer for the renewals of a lease of `walnut/etcd3`. It runs on two clocks: the real clock,
 * and the program's clock, which a test may have faked.
 *
 * Tests that were written for npm `etcd3` trigger renewals with fake timers, so the timer uses the
 * global `setTimeout`. But a test that never advances its fake timers must not lose its leases, so
 * a real timer runs, too. The timer that fires first wins.
 */
import { TIMER_MS_MAX } from "../../../base/units.ts";
import { startTimer, stopTimer } from "../../timers.ts";

/**
 * Calls `run` once, when the delay has passed in real time or on the program's clock.
 *
 * @returns a function that stops the timer
 */
export function startProgramTimer(delayMs: number, run: () => void): () => void {
  // Both functions are read now, because a test may restore the globals before the timer stops.
  const { setTimeout, clearTimeout } = globalThis;
  let isRunning = true;

  const stop = (): void => {
    if (!isRunning) return;
    isRunning = false;
    stopTimer(realTimer);
    clearTimeout(programTimer);
  };
  const fire = (): void => {
    if (!isRunning) return;
    stop();
    run();
  };

  const realTimer = startTimer(delayMs, fire);
  const programTimer = setTimeout(fire, Math.min(delayMs, TIMER_MS_MAX));
  return stop;
}
