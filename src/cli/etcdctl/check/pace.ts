/** Decides when the clients of `check` may send their next put. */
import type { CommandIo } from "../../io/command-io.ts";

/**
 * A client calls this before each put. It resolves to true when the put may start, or to false when
 * the load is over.
 */
export type Pace = () => Promise<boolean>;

/** Allows `count` puts, as fast as the clients can send them. `stop` ends the load early. */
export function fixedCount(count: number, stop: AbortSignal): Pace {
  let remainingCount = count;
  return () => {
    if (stop.aborted || remainingCount <= 0) return Promise.resolve(false);
    remainingCount--;
    return Promise.resolve(true);
  };
}

/**
 * Allows puts at a constant rate, until `stop` is aborted.
 *
 * This is a token bucket. While all clients are busy, up to `waitingMax` puts become overdue, and
 * are sent later. Any further puts are dropped.
 */
export function constantRate(
  { perSecond, waitingMax }: { readonly perSecond: number; readonly waitingMax: number },
  stop: AbortSignal,
  { now, every }: Pick<CommandIo, "now" | "every">,
): Pace {
  const idleClients: ((mayStart: boolean) => void)[] = [];
  // Each put takes one token. The first put may start at once.
  let tokens = 1;
  let refilledAt = now();

  const startDuePuts = (): void => {
    const time = now();
    tokens = Math.min(tokens + ((time - refilledAt) * perSecond) / 1000, waitingMax);
    refilledAt = time;
    while (tokens >= 1 && idleClients.length > 0) {
      tokens--;
      const wakeClient = idleClients.shift()!;
      wakeClient(true);
    }
  };

  const stopTimer = every(1, startDuePuts);
  stop.addEventListener("abort", () => {
    stopTimer();
    for (const wakeClient of idleClients.splice(0)) wakeClient(false);
  });

  return () => {
    if (stop.aborted) return Promise.resolve(false);
    const { promise, resolve } = Promise.withResolvers<boolean>();
    idleClients.push(resolve);
    startDuePuts();
    return promise;
  };
}
