/**
 * Paces background work, so that it leaves most of the event loop's time to a server's requests.
 *
 * Yielding between time slices is not enough. An event loop iteration with a hundred requests takes
 * a millisecond or two, so even short slices would use most of the time. The pacer therefore pauses
 * after each slice, depending on the load:
 *
 * - If the iteration after the slice was busy with requests, the pause is eight times as long as
 *   the slice. That limits the work to a ninth of the time.
 * - Writes spend most of their time waiting for the disk, so a single iteration often shows nothing
 *   of them. They are counted instead, and each write adds to the pause, up to the same limit.
 * - If there were no requests, the next slice follows immediately.
 */
import type { Clock } from "./clock.ts";

/** The length of one slice of work. */
const SLICE_MS = 2;
/** An event loop iteration that takes longer than this is assumed to have handled requests. */
const BUSY_ITERATION_MS = 0.25;
/** The default length of the full pause, for each millisecond of work. */
const PAUSE_PER_MS = 8;
/**
 * The pause that each write adds. With this value, 2,000 writes a second cause the full pause,
 * 1,000 halve the speed of the work, and 100 hardly slow it.
 */
const PAUSE_MS_PER_WRITE = 0.5;
/** A timer cannot be shorter than this, so an idle server skips a shorter pause. */
const PAUSE_MS_MIN = 1;

export interface PacerOptions {
  /**
   * The full pause for each millisecond of work. Work that must keep up with the requests passes
   * less than the default.
   */
  readonly pausePerMs?: number;
  /** Returns the total number of the server's writes so far. */
  readonly writes?: (() => number) | undefined;
}

/**
 * Returns the length of the pause after a slice of work, in milliseconds.
 *
 * @param writes the number of writes since the previous pause began
 */
export function pauseBesideWrites(
  workedMs: number,
  writes: number,
  pausePerMs = PAUSE_PER_MS,
): number {
  return Math.min(workedMs * pausePerMs, writes * PAUSE_MS_PER_WRITE);
}

/** The work checks `isSliceOver` often, and awaits `pause` whenever it is true. */
export class BackgroundPacer {
  readonly #clock: Clock;
  readonly #pausePerMs: number;
  readonly #countWrites: () => number;
  /** The total number of writes when the previous pause began. */
  #writesBefore: number;
  #sliceStartedAt: number;

  constructor(clock: Clock, { pausePerMs = PAUSE_PER_MS, writes = () => 0 }: PacerOptions = {}) {
    this.#clock = clock;
    this.#pausePerMs = pausePerMs;
    this.#countWrites = writes;
    this.#writesBefore = writes();
    this.#sliceStartedAt = clock.now();
  }

  get isSliceOver(): boolean {
    return this.#clock.now() - this.#sliceStartedAt >= SLICE_MS;
  }

  /** Yields to the event loop, and resolves when the next slice may begin. */
  async pause(): Promise<void> {
    await this.pauseAfter(this.#clock.now() - this.#sliceStartedAt);
    this.#sliceStartedAt = this.#clock.now();
  }

  /**
   * Like `pause`, for work that measures its slices itself, because it also waits within them.
   *
   * @param workedMs the time for which the work has occupied the event loop
   */
  async pauseAfter(workedMs: number): Promise<void> {
    // Let one iteration pass, and measure the load by its duration and by the new writes.
    const yieldedAt = this.#clock.now();
    await this.#clock.yield();
    const writes = this.#countWrites() - this.#writesBefore;
    this.#writesBefore += writes;
    const isBusy = this.#clock.now() - yieldedAt > BUSY_ITERATION_MS;

    // A busy server gets the full pause, whatever the number of writes.
    const pauseMs = pauseBesideWrites(workedMs, isBusy ? Infinity : writes, this.#pausePerMs);
    if (!isBusy && pauseMs < PAUSE_MS_MIN) return;
    await new Promise<void>((resolve) => {
      this.#clock.after(pauseMs, resolve, "process");
    });
  }
}
