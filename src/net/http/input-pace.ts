/**
 * Limits the time that the HTTP requests of all clients take in one event loop iteration, because
 * the same thread must also send raft's heartbeats.
 *
 * A reader calls `maybeWait` before it processes a piece of input. The first call of an iteration
 * starts a time slice. Once that slice is over, readers wait in a queue, and each later iteration
 * lets a few of them continue.
 */
import { SLICE_MS_MAX } from "../../base/limits.ts";
import type { Clock } from "../../base/platform/clock.ts";

/** Pieces below this size have their own queue, so that small requests overtake large requests. */
export const LARGE_PIECE_BYTES = 8_192;

const SMALL_PIECES_PER_ITERATION = 32;
const LARGE_PIECES_PER_ITERATION = 1;

/** Readers that wait for a later iteration. They continue in the order of their arrival. */
interface WaitQueue {
  readonly readersPerIteration: number;
  readonly waiters: (() => void)[];
}

export class InputPace {
  readonly #clock: Pick<Clock, "now" | "yield">;
  readonly #smallPieces: WaitQueue = {
    readersPerIteration: SMALL_PIECES_PER_ITERATION,
    waiters: [],
  };
  readonly #largePieces: WaitQueue = {
    readersPerIteration: LARGE_PIECES_PER_ITERATION,
    waiters: [],
  };
  /** When this iteration's time slice began. Undefined until its first piece. */
  #sliceStartedAt: number | undefined;

  constructor(clock: Pick<Clock, "now" | "yield">) {
    this.#clock = clock;
  }

  /**
   * Returns undefined if a piece of this size may be processed now. Otherwise it returns a promise
   * that resolves in a later iteration, when the piece may be processed.
   */
  maybeWait(pieceBytes: number): Promise<void> | undefined {
    const now = this.#clock.now();
    if (this.#sliceStartedAt === undefined) {
      this.#sliceStartedAt = now;
      void this.#clock.yield().then(() => {
        this.#sliceStartedAt = undefined;
      });
    }
    if (now - this.#sliceStartedAt < SLICE_MS_MAX) return undefined;

    const queue = pieceBytes < LARGE_PIECE_BYTES ? this.#smallPieces : this.#largePieces;
    const { promise, resolve } = Promise.withResolvers<void>();
    queue.waiters.push(resolve);
    if (queue.waiters.length === 1) void this.#releaseWaiters(queue);
    return promise;
  }

  /** Lets some readers of a queue continue in each iteration, until the queue is empty. */
  async #releaseWaiters({ readersPerIteration, waiters }: WaitQueue): Promise<void> {
    while (waiters.length > 0) {
      await this.#clock.yield();
      for (const resolve of waiters.splice(0, readersPerIteration)) resolve();
    }
  }
}
