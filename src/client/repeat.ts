/** Repeats calls that may be executed twice, for as long as that can cure their errors. */
import { isTransient, UnsentError } from "./errors.js";
import { pause, startTimer } from "./timers.js";
import { UnreachableError } from "./unreachable.js";

export const REPEAT_MS = 200;

/** Whether an outage explains the error, or the `RpcError` that has caused it. */
export function isCurable(error: unknown): boolean {
  const cause = error instanceof Error ? error.cause : undefined;
  if (error instanceof UnreachableError) return !error.isRejected;
  if (error instanceof UnsentError && cause instanceof UnreachableError) return isCurable(cause);
  return isTransient(error) || (cause !== undefined && isCurable(cause));
}

/** @throws the first error that is not curable; the signal's reason */
export async function repeat<Result>(
  call: () => Promise<Result>,
  signal: AbortSignal | undefined,
  onFailure?: (error: Error) => void,
): Promise<Result> {
  for (; ; await pause(REPEAT_MS, signal)) {
    signal?.throwIfAborted();
    try {
      return await call();
    } catch (error) {
      if (!isCurable(error)) throw error;
      onFailure?.(error as Error);
    }
  }
}

/**
 * Repeats a release whose first attempt fails, until the client is closed. It does not fail. Its pauses do not keep the
 * process alive, since a lease ends by itself.
 */
export async function insist(first: Promise<unknown>, again: () => Promise<unknown>): Promise<void> {
  for (let attempt = first; await attempt.then(() => false, isCurable); attempt = again())
    await new Promise<void>((resolve) => startTimer(REPEAT_MS, resolve).unref());
}
