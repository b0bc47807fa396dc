/**
 * Lets a test skip time for the leases on the leader, so that it need not wait for them to expire.
 * Outside of tests, this holds no lease.
 *
 * Skipped time is counted apart from real time, so that the real milliseconds that a test takes do
 * not add to it. A lease expires when either of the two has reached its TTL.
 */

/**
 * A remaining time below this counts as 0, because sums of fractions of a millisecond are not
 * exact.
 */
const ROUNDING_MS = 1e-6;

export class SkippedTime {
  /**
   * The time that may still be skipped before each lease expires, by its ID. A lease is added when
   * a skip begins, and is removed when it is renewed between skips, or revoked.
   */
  readonly #leftMs = new Map<bigint, number>();
  /** True between `begin` and `end`. */
  #isSkipping = false;

  /**
   * Begins a skip. Until `end`, renewals do not count, and new leases do not age, because what
   * clients manage to do meanwhile depends on the speed of the host.
   *
   * @param leases the ID of each existing lease, with its full time in milliseconds
   */
  begin(leases: Iterable<readonly [bigint, number]>): void {
    this.#isSkipping = true;
    for (const [id, fullMs] of leases) this.#leftMs.getOrInsert(id, fullMs);
  }

  /** Skips time. Returns the leases that have expired and still exist, in the order of their expiry. */
  skip(ms: number): bigint[] {
    const expired: bigint[] = [];
    for (const [id, leftMs] of this.#leftMs) {
      this.#leftMs.set(id, leftMs - ms);
      if (leftMs - ms < ROUNDING_MS) expired.push(id);
    }
    return expired.sort((a, b) => this.leftMs(a) - this.leftMs(b));
  }

  end(): void {
    this.#isSkipping = false;
  }

  /**
   * Returns the time that may still be skipped, or `Infinity` if no skip has begun since the last
   * renewal.
   */
  leftMs(id: bigint): number {
    return this.#leftMs.size === 0 ? Infinity : (this.#leftMs.get(id) ?? Infinity);
  }

  onRenewed(id: bigint): void {
    if (!this.#isSkipping) this.forget(id);
  }

  forget(id: bigint): void {
    if (this.#leftMs.size > 0) this.#leftMs.delete(id);
  }

  clear(): void {
    this.#leftMs.clear();
  }
}
