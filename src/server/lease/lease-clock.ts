/**
 * The clock by which leases expire. It follows the member's clock, but stops while the member
 * cannot serve renewals, because the holders of the leases are not to blame for such a stall.
 *
 * A stalled process cannot stop a clock. So this clock works the other way round: at each tick, the
 * member allows it to run for a limited time. It thus stops by itself when the ticks stop, and is
 * right even if a check for expired leases comes before the first tick after the stall.
 *
 * Invariant: it never goes back, and never runs faster than the member's clock.
 */
export class LeaseClock {
  readonly #memberNow: () => number;
  /** How far this clock is behind the member's clock, not counting a stop that is still going on. */
  #stoppedMs = 0;
  /** The time on the member's clock at which this clock stops, unless `runFor` is called again. */
  #runsUntil = Infinity;
  /** The time that this clock shows while `#holdCount` is above 0. */
  #heldAt = 0;
  /** The number of calls of `hold` that have not been released. */
  #holdCount = 0;

  /** @param memberNow returns the member's monotonic time, in milliseconds */
  constructor(memberNow: () => number) {
    this.#memberNow = memberNow;
  }

  now(): number {
    if (this.#holdCount > 0) return this.#heldAt;
    return Math.min(this.#memberNow(), this.#runsUntil) - this.#stoppedMs;
  }

  /** Lets the clock run for `ms` from now on, and no longer. The value 0 stops it. */
  runFor(ms: number): void {
    const now = this.#memberNow();
    this.#stoppedMs += Math.max(0, now - this.#runsUntil);
    this.#runsUntil = now + ms;
  }

  /**
   * Stops the clock, whatever `runFor` allows, until the returned function is called. Call that
   * function only once. This is for tests that move the member's clock.
   */
  hold(): () => void {
    this.#heldAt = this.now();
    this.#holdCount++;
    return () => {
      this.#holdCount--;
      if (this.#holdCount > 0) return;
      // Continue from the time at which the clock was held.
      const heldForMs = this.now() - this.#heldAt;
      this.#stoppedMs += heldForMs;
    };
  }
}
