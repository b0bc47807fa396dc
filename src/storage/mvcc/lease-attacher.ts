/**
 * What the store needs from the leases, which `server/lease/` implements. It corresponds to the
 * methods `Attach`, `Detach` and `GetLease` of etcd's `Lessor`.
 *
 * A key is attached to at most one lease. A put attaches the key to the lease that the put names,
 * and a deletion or a put without a lease detaches the key.
 */
export interface LeaseAttacher {
  /** Whether the lease exists. */
  has(lease: bigint): boolean;
  /** Whether any key is attached to a lease. If not, the store skips the calls of `detach`. */
  readonly hasAttachedKeys: boolean;
  /**
   * Attaches a key to a lease, and detaches it from any other lease. Returns false if the lease
   * does not exist.
   */
  attach(lease: bigint, key: Uint8Array): boolean;
  /** Detaches a key from its lease, if it has a lease. */
  detach(key: Uint8Array): void;
  /**
   * Returns the lease of a key, or 0n if it has none. Without this method, the store reads the
   * lease from the key's row in `db`.
   */
  leaseOf?(key: Uint8Array): bigint;
}

/** The leases of a store that has none. A put that names a lease is rejected. */
export const noLeases: LeaseAttacher = {
  has: () => false,
  hasAttachedKeys: false,
  attach: () => false,
  detach: () => undefined,
};
