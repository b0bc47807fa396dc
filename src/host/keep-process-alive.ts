/**
 * Node exits when nothing is left that holds its event loop, even if a promise is still pending.
 * This file keeps that from happening in the middle of a member's start or stop.
 */
import { clearInterval, setInterval } from "../base/platform/node/real-time.ts";
import { TIMER_MS_MAX } from "../base/units.ts";

/**
 * Runs `work`, and keeps Node from exiting until it has finished. Normally a member's open ports
 * keep the process alive, but a member that starts or stops may have no open port.
 */
export async function keepingProcessAlive<Result>(work: () => Promise<Result>): Promise<Result> {
  const timer = setInterval(() => undefined, TIMER_MS_MAX);
  try {
    return await work();
  } finally {
    clearInterval(timer);
  }
}
