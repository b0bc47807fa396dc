/**
 * Retries a client's requests for as long as an outage lasts. `calls/unary-calls.ts` gives up after
 * a few attempts, but a lock or a lease must outlast a longer outage. A request that is retried
 * here may be executed twice, so it must be safe to repeat.
 */
import { isTransient } from "./errors.ts";
import { pause, startTimer } from "./timers.ts";
import { unreachableIn } from "./unreachable.ts";

/** The pause between two attempts. */
export const RETRY_PAUSE_MS = 200;

/**
 * Whether an outage explains an error or one of its causes, so that a later attempt may succeed.
 * Endpoints or TLS settings that are certainly wrong are no outage.
 */
export function isOutage(error: unknown): boolean {
  const unreachable = unreachableIn(error);
  if (unreachable !== undefined) return !unreachable.isRejected;
  if (isTransient(error)) return true;
  return error instanceof Error && isOutage(error.cause);
}

/**
 * Throws the error if it says that no endpoint could be reached. A call that is not meant to wait
 * for ever passes this function to `retryDuringOutage`, and so obeys the client's
 * `connectTimeoutMs`.
 */
export function throwIfUnreachable(error: Error): void {
  if (unreachableIn(error) !== undefined) throw error;
}

/**
 * Calls `send` until it succeeds, with a pause after each failure that an outage explains.
 *
 * @param onOutage is called with each such failure, and may throw to end the retries
 * @throws the first error that no outage explains; the signal's reason
 */
export async function retryDuringOutage<Result>(
  send: () => Promise<Result>,
  signal: AbortSignal | undefined,
  onOutage?: (error: Error) => void,
): Promise<Result> {
  for (;;) {
    signal?.throwIfAborted();
    try {
      return await send();
    } catch (error) {
      if (!isOutage(error)) throw error;
      onOutage?.(error as Error);
    }
    await pause(RETRY_PAUSE_MS, signal);
  }
}

/**
 * Retries the release of a lock or a lease if an outage has made its first attempt fail. The
 * retries end at a success, or at another kind of error, such as that of a closed client.
 *
 * The returned promise never rejects. The pauses do not keep the process alive, because a lease
 * also ends by itself.
 */
export async function retryInBackground(
  firstAttempt: Promise<unknown>,
  sendAgain: () => Promise<unknown>,
): Promise<void> {
  let attempt = firstAttempt;
  for (;;) {
    try {
      await attempt;
      return;
    } catch (error) {
      // Nobody waits for this error, and what is not released ends with its lease.
      if (!isOutage(error)) return;
    }
    await new Promise<void>((resolve) => startTimer(RETRY_PAUSE_MS, resolve).unref());
    attempt = sendAgain();
  }
}
