/**
 * The timers of Walnut's gRPC client. The tests of a program that uses the client may replace the
 * global timers and `process.nextTick` with fakes. The client must keep working then, so it uses
 * only the real functions, through this file.
 */
import process from "node:process";
import { TIMER_MS_MAX } from "../../base/units.ts";
import type { Clock, Timer } from "../../base/platform/clock.ts";
import {
  clearInterval,
  clearTimeout,
  monotonicNow,
  setImmediate,
  setInterval,
  setTimeout,
  wallNow,
} from "../../base/platform/node/real-time.ts";

export { monotonicNow };

/** `process.nextTick` as it was when this module was loaded. */
const realNextTick = currentNextTick();

/** Calls `run` at the end of the current event loop iteration. */
export const afterIteration: (run: () => void) => void = setImmediate;

/**
 * Starts a timer that keeps the process alive. A negative delay counts as 0, and a delay that is
 * longer than Node supports is shortened to its maximum.
 */
export function startTimer(delayMs: number, run: () => void): NodeJS.Timeout {
  return setTimeout(run, Math.min(Math.max(delayMs, 0), TIMER_MS_MAX));
}

export const stopTimer: (timer: NodeJS.Timeout | undefined) => void = clearTimeout;

/** The same timers as a `Clock`, for code that the client shares with the server. */
export const realClock: Clock = {
  now: monotonicNow,
  wallNow,
  after: (delayMs, run, holds): Timer => {
    const timer = startTimer(delayMs, run);
    if (holds === undefined) timer.unref();
    return { cancel: () => clearTimeout(timer) };
  },
  every: (intervalMs, run): Timer => {
    const timer = setInterval(run, intervalMs).unref();
    return { cancel: () => clearInterval(timer) };
  },
  yield: () => new Promise((resolve) => void setImmediate(resolve)),
};

/**
 * Runs `start` with Node's own `process.nextTick`. A socket uses that function when it is opened
 * and when it starts reading, and would wait forever if a fake never ran its callback.
 */
export function withNextTick<Result>(start: () => Result): Result {
  const current = currentNextTick();
  if (current === realNextTick) return start();
  process.nextTick = realNextTick;
  try {
    return start();
  } finally {
    process.nextTick = current;
  }
}

/** Returns the current `process.nextTick`. It may be unbound, since it does not use `this`. */
function currentNextTick(): typeof process.nextTick {
  // oxlint-disable-next-line typescript/unbound-method
  return process.nextTick;
}
