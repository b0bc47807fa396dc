/**
 * Timers and waits for `walnut/client` and `walnut/etcd3`. They use Node's real timers, so the
 * client keeps working when a program's test replaces the global timers with fake ones.
 */
import { setMaxListeners } from "node:events";
import { afterIteration, monotonicNow, startTimer, stopTimer } from "../net/channel/real-time.ts";

export { afterIteration, monotonicNow, startTimer, stopTimer };

/** A running timer. */
export type Timer = ReturnType<typeof startTimer>;

/** Resolves after a delay, or as soon as the signal is aborted. It never rejects. */
export async function pause(delayMs: number, signal?: AbortSignal): Promise<void> {
  const never = new Promise<never>(() => undefined);
  try {
    await within(never, monotonicNow() + delayMs, signal);
  } catch {
    // Only the signal can fail this wait, and the caller checks the signal itself.
  }
}

/**
 * Returns the result of `work`. The signal ends only this wait, and the work continues.
 *
 * @throws the error of `work`; the signal's reason
 */
export function unlessAborted<Result>(
  work: Promise<Result>,
  signal: AbortSignal | undefined,
): Promise<Result> {
  return within(work, Infinity, signal) as Promise<Result>;
}

/**
 * Returns the result of `work`, or undefined if the deadline comes first. The deadline and the
 * signal end only this wait, and the work continues.
 *
 * @param deadline a time in monotonic milliseconds, or Infinity
 * @throws the error of `work`; the signal's reason
 */
export async function within<Result>(
  work: Promise<Result>,
  deadline: number,
  signal?: AbortSignal,
): Promise<Result | undefined> {
  const { promise: waitEnded, resolve } = Promise.withResolvers<undefined>();
  const endWait = (): void => resolve(undefined);
  const timer = deadline === Infinity ? undefined : startTimer(deadline - monotonicNow(), endWait);
  if (signal?.aborted === true) endWait();
  signal?.addEventListener("abort", endWait);

  try {
    const result = await Promise.race([work, waitEnded]);
    signal?.throwIfAborted();
    return result;
  } finally {
    stopTimer(timer);
    signal?.removeEventListener("abort", endWait);
  }
}

/**
 * Returns a controller whose signal may have any number of listeners, without Node's warning about
 * a leak.
 */
export function sharedAbortController(): AbortController {
  const controller = new AbortController();
  setMaxListeners(Number.MAX_SAFE_INTEGER, controller.signal);
  return controller;
}

/** Calls `run` after a delay. Returns a function that stops the timer. */
export function runAfter(delayMs: number, run: () => void): () => void {
  const timer = startTimer(delayMs, run);
  return () => stopTimer(timer);
}

/**
 * Runs `work` with a signal that is aborted as soon as any of `signals` is, with the same reason.
 *
 * @throws the error of `work`; the reason of a signal that is aborted already, without running
 *   `work`
 */
export async function withAnySignal<Result>(
  signals: readonly (AbortSignal | undefined)[],
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const combined = new AbortController();
  const abort = (): void => combined.abort(signals.find((signal) => signal?.aborted)!.reason);
  for (const signal of signals) signal?.throwIfAborted();
  for (const signal of signals) signal?.addEventListener("abort", abort);

  try {
    return await work(combined.signal);
  } finally {
    for (const signal of signals) signal?.removeEventListener("abort", abort);
  }
}
