/** Decides how much garbage the heap may gather: little, unless full collections are frequent or slow. */
import { mebibytes } from "../../../base/units.js";
import { BUSY_GROWTH_PERCENT } from "../../start/role.js";

export const CALM_GROWTH_PERCENT = 30;
/** A full collection takes about 1.5 ms of CPU time for each MiB of the heap, which is 4 % of this. */
const GAP_MS_PER_BYTE_MIN = 40 / mebibytes(1);
/** The larger growth alone makes the gaps seven times as long. */
const CALM_FACTOR = 12;
/** Longer pauses delay heartbeats, and should be as rare as possible. A starved host has them in a row; any host has a single one. */
const PAUSE_MS_MAX = 80;

export class HeapGrowth {
  #percent = CALM_GROWTH_PERCENT;
  #collectedAt = -Infinity;
  #lastPauseMs = 0;

  /** Call it after each full collection. Times are in milliseconds. @returns the new growth, if it changes */
  afterCollection(now: number, pauseMs: number, heapBytes: number): number | undefined {
    const gaps = (now - this.#collectedAt) / (heapBytes * GAP_MS_PER_BYTE_MIN);
    this.#collectedAt = now;
    const isStarved = Math.min(pauseMs, this.#lastPauseMs) > PAUSE_MS_MAX;
    this.#lastPauseMs = pauseMs;
    const before = this.#percent;
    if (gaps < 1 || isStarved) this.#percent = BUSY_GROWTH_PERCENT;
    else if (gaps > CALM_FACTOR) this.#percent = CALM_GROWTH_PERCENT;
    return this.#percent === before ? undefined : this.#percent;
  }
}
