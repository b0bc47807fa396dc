/**
 * Time and timers that keep working when a test replaces the global functions, as the fake timers
 * of Vitest, Jest and Sinon do. The functions are captured when this module is loaded, because some
 * libraries also replace those of `node:timers` and `node:perf_hooks`.
 */
import { performance } from "node:perf_hooks";
import process from "node:process";
import * as timers from "node:timers";

export const { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate } = timers;

/** Returns monotonic milliseconds, with fractions. */
export const monotonicNow: () => number = performance.now.bind(performance);
/** The milliseconds since 1970 at which `monotonicNow` was 0. */
export const TIME_ORIGIN = performance.timeOrigin;
/** Returns the milliseconds since 1970. */
export const wallNow: () => number = Date.now;

/** `process.nextTick`, whose callback runs before I/O, and normally before promise callbacks. */
export const nextTick: (run: () => void) => void = process.nextTick.bind(process);
export const queueMicrotask: (run: () => void) => void = globalThis.queueMicrotask;

/** Resolves in the next iteration of the event loop, after pending I/O. */
export function nextIteration(): Promise<void> {
  return new Promise((resolve) => void setImmediate(resolve));
}
