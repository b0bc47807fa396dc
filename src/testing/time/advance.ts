/**
 * Implements `advance`, which moves the time of a server or a cluster forward.
 *
 * One long jump would cost a cluster its leader, and would run everything at once. So time moves in
 * steps, and the members finish their work after each step. Leases then expire, revisions are
 * compacted, and followers hear from their leader in the order in which this would really happen.
 *
 * The leases' own clock is stopped meanwhile. So leases and delays age by exactly the requested
 * time, however long the steps take in real time.
 */
import { endLeases, type LeaseServers } from "../leases/end-leases.ts";
import type { MovableClock } from "./clock.ts";
import type { Delays } from "./delays.ts";
import { exchangeHeartbeats, leaderOf, untilIdle } from "./settle.ts";

/**
 * The length of a step, unless that would need more than `STEPS_MAX` steps. A timer with a shorter
 * interval runs only once per step.
 */
const STEP_MS = 1_000;
const STEPS_MAX = 300;

/** The parts of a server or a cluster that depend on time. */
export interface TimedServers extends LeaseServers {
  readonly clock: MovableClock;
  readonly delays: Delays;
}

/** @throws RangeError if `ms` is negative or not a finite number */
export async function advanceTime(servers: TimedServers, ms: number): Promise<void> {
  const isDuration = ms >= 0 && ms < Infinity;
  if (!isDuration) {
    throw new RangeError(`advance: ${ms} is not a time in milliseconds; give 0 or more`);
  }

  const leaseClockReleases = servers.majority().map(({ leases }) => leases.control.holdClock());
  try {
    await servers.holders.awaitRenewals();
    await moveInSteps(servers, ms);
  } finally {
    for (const release of leaseClockReleases) release();
    servers.clock.rescheduleRealTimers();
  }
}

async function moveInSteps(servers: TimedServers, ms: number): Promise<void> {
  // Only the leader keeps the time of leases, so without a leader no lease expires.
  const leaseTime = leaderOf(servers.majority())?.leases.control.beginSkip();
  const stepMsMax = Math.max(STEP_MS, Math.ceil(ms / STEPS_MAX));
  try {
    for (let remainingMs = ms; remainingMs > 0; remainingMs -= stepMsMax) {
      // 1. Move the time of the members, of the leases and of the delayed calls.
      const stepMs = Math.min(remainingMs, stepMsMax);
      const hasRunTimers = servers.clock.move(stepMs);
      const expiredLeaseIds = leaseTime?.skip(stepMs) ?? [];
      servers.delays.skip(stepMs);

      // 2. Let the members finish the work that this has caused.
      if (hasRunTimers) await exchangeHeartbeats(servers.majority());
      if (expiredLeaseIds.length > 0) await endLeases(servers, expiredLeaseIds);
      await untilIdle(servers.majority());
    }
  } finally {
    leaseTime?.end();
  }
}
