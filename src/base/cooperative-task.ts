/**
 * Cooperative tasks let long work share the event loop.
 *
 * A member has one thread, which must keep sending heartbeats. So long work is written as a
 * generator that yields wherever other work may run, at least every few hundred microseconds. The
 * work between two yields is a _step_.
 *
 * The caller decides whether a yield becomes a pause. `runToCompletion` never pauses, and
 * `runInSlices` (`platform/slices.ts`) lets the event loop run every few milliseconds.
 */

/**
 * A cooperative task that returns a `Result`.
 *
 * A step may yield the promise of a read from the disk, which never rejects. If the caller waits
 * for that promise, the next step finds its data in memory. If the caller ignores it, the next step
 * blocks on the disk.
 */
export type CooperativeTask<Result> = Generator<void | Promise<void>, Result, void>;

/** Runs a task without a pause, and returns its result. */
export function runToCompletion<Result>(task: CooperativeTask<Result>): Result {
  for (;;) {
    const step = task.next();
    if (step.done === true) return step.value;
  }
}
