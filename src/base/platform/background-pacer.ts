/**
 * Runs background work in slices that leave most of the event loop's time to a server's requests.
 *
 * Yielding between slices is not enough: a turn of the event loop with a hundred requests takes a millisecond or two, so slices of five
 * would use most of the time. When a turn shows that there are other requests, the next slice therefore waits eight times as long as the
 * last one took, which limits the work to a ninth of the time. When there are none, it follows immediately.
 */
import type { Clock } from "./clock.js";

/** Length of a slice. */
const SLICE_MS = 2;
/** A turn of the event loop that takes longer contained requests. */
const BUSY_TURN_MS = 0.25;
/** Default length of the pause for each millisecond of work. */
const PAUSE_PER_MS = 8;

export class BackgroundPacer {
  readonly #clock: Clock;
  readonly #pausePerMs: number;
  #began: number;

  /** @param pausePerMs a smaller value for work that must keep up with the requests */
  constructor(clock: Clock, pausePerMs = PAUSE_PER_MS) {
    this.#clock = clock;
    this.#pausePerMs = pausePerMs;
    this.#began = clock.now();
  }

  /** Whether the slice has ended. */
  get isSliceOver(): boolean {
    return this.#clock.now() - this.#began >= SLICE_MS;
  }

  /** Yields to the event loop, and resolves when the next slice may begin. */
  async pause(): Promise<void> {
    await this.pauseAfter(this.#clock.now() - this.#began);
    this.#began = this.#clock.now();
  }

  /** Like `rest`, for work that waited for other work in between. @param workedMs time that it used the event loop */
  async pauseAfter(workedMs: number): Promise<void> {
    const ended = this.#clock.now();
    await this.#clock.yield();
    if (this.#clock.now() - ended <= BUSY_TURN_MS) return;
    await new Promise<void>((resolve) => void this.#clock.after(workedMs * this.#pausePerMs, resolve, "process"));
  }
}
