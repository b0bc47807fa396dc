/** Counts how often autopilot has done something in the last hour, such as a restart. */

/** The time within which repeats of an action count, in milliseconds. */
export const REPEAT_WINDOW_MS = 3_600_000;

/**
 * The times of the events of one kind within `REPEAT_WINDOW_MS`. Autopilot uses the count to slow
 * down an action that repeats.
 */
export class RecentEvents {
  #times: number[] = [];

  add(now: number): void {
    this.#times = [...this.#times.filter((at) => now - at < REPEAT_WINDOW_MS), now];
  }

  count(now: number): number {
    return this.#times.filter((at) => now - at < REPEAT_WINDOW_MS).length;
  }

  /** Time of the newest event; minus infinity if there is none. */
  get newest(): number {
    return this.#times.at(-1) ?? Number.NEGATIVE_INFINITY;
  }
}
