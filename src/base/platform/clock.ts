/**
 * The interface to time. Deadlines use only `now`; `wallNow` is for timestamps that people read,
 * because it may jump.
 */
export interface Clock {
  /** Returns monotonic milliseconds, with fractions, from an arbitrary origin. */
  now(): number;
  /** Returns the milliseconds since 1970. The value may jump in either direction. */
  wallNow(): number;
  /**
   * Calls `run` once after `delayMs`.
   *
   * @param holds with "process", the pending timer keeps the process alive; by default it does not.
   *   A pause in work that a caller awaits needs "process". Otherwise a process with nothing else
   *   to do would exit in the middle of that work, without an error.
   */
  after(delayMs: number, run: () => void, holds?: "process"): Timer;
  /** Calls `run` every `intervalMs`, until the timer is canceled. */
  every(intervalMs: number, run: () => void): Timer;
  /**
   * Resolves after the event loop has processed its pending work. Long work awaits this between its
   * time slices.
   */
  yield(): Promise<void>;
}

/** A call that a clock has scheduled, and that can be canceled. */
export interface Timer {
  cancel(): void;
}
