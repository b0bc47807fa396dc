/**
 * The salvage of a damaged `db` (`salvage.ts`) reads pages synchronously, in loops that may have
 * millions of iterations. This file lets those loops report their progress, and yield to the event
 * loop from time to time.
 */
import type { Clock } from "../../base/platform/clock.ts";

/** The phases of a salvage, roughly in their order. A phase may be skipped or repeated. */
export type SalvagePhase = "walk" | "scan" | "sources" | "log" | "keys" | "replay" | "write";

/** Receives the progress. Each phase has its own unit, such as pages or revisions. */
export type OnSalvageProgress = (phase: SalvagePhase, done: number, total: number) => void;

/** The number of rows or pages that are processed between two pauses. */
const ITEMS_PER_PAUSE = 2_048;

/** Paces the loops of one salvage. Each iteration runs `if (pace.isDue()) await pace.pause(…)`. */
export class Pace {
  /** Reports progress without a pause. */
  readonly report: OnSalvageProgress;
  readonly #clock: Clock;
  #itemCount = 0;

  constructor(clock: Clock, report: OnSalvageProgress = () => undefined) {
    this.#clock = clock;
    this.report = report;
  }

  /**
   * Counts a row or page, and returns whether it is time to call `pause`. This is a separate,
   * synchronous call because an `await` for each row would cost more than the row.
   */
  isDue(): boolean {
    this.#itemCount++;
    return this.#itemCount % ITEMS_PER_PAUSE === 0;
  }

  /** Reports progress, and resolves after the event loop has run. */
  pause(phase: SalvagePhase, done: number, total: number): Promise<void> {
    this.report(phase, Math.min(done, total), total);
    return this.#clock.yield();
  }
}
