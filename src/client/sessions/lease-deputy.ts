/**
 * A deputy renews a client's leases from another thread.
 *
 * A program that blocks its event loop for a whole TTL sends no renewals, and would lose its leases
 * and locks although it still runs. If its member is embedded in a worker thread, that thread can
 * renew the leases meanwhile. `embedding/worker/` implements these interfaces.
 */
import type { Client } from "../client.ts";

/**
 * Renews leases in addition to their holders, but only for a limited time after a holder's own last
 * renewal.
 */
export interface LeaseDeputy {
  /** Starts to renew a lease. */
  cover(leaseId: bigint, ttlSeconds: number): CoveredLease;
}

/** One lease that a deputy renews. */
export interface CoveredLease {
  /** Tells the deputy that the holder has renewed the lease itself, and so is still running. */
  onRenewed(ttlSeconds: number): void;
  /**
   * Returns the monotonic time until which the deputy's renewals keep the lease at least, or
   * undefined before the deputy's first renewal.
   */
  renewedUntil(): number | undefined;
  /** Ends the deputy's renewals. A second call has no effect. */
  stop(): void;
}

/**
 * The deputy for the sessions of each client. Only `walnut.client` of a member in a worker thread
 * has a deputy.
 */
export const leaseDeputies = new WeakMap<Client, LeaseDeputy>();
