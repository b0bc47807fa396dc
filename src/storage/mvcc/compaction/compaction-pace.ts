/**
 * Decides how long a compaction pauses after each batch of deletions from `db`.
 *
 * etcd makes a fixed pause, by default 10 ms. But large values make a batch long, and that pause
 * would then leave clients' writes only half of the time. So while clients write, Walnut extends
 * the pause in proportion to the batch. It does so only while the compaction is well ahead of those
 * writes, because `db` would otherwise grow.
 */
import { COMPACTION_PAUSE_MS } from "../../../base/limits.ts";
import { pauseBesideWrites } from "../../../base/platform/background-pacer.ts";

/** A compaction is ahead if it has scanned this many times the bytes that were written meanwhile. */
const LEAD_FACTOR = 4;

/** A batch costs twice its own duration, since committing the changed pages takes as long again. */
const BATCH_COST_FACTOR = 2;

/** The backend's running totals of puts, which only grow. */
interface WriteTotals {
  readonly puts: number;
  readonly putBytes: number;
}

export interface CompactionProgress {
  /** How long the last batch took. */
  readonly batchMs: number;
  /** The bytes that all batches so far have scanned. */
  readonly scannedBytes: number;
  /** Whether another compaction is queued behind this one. */
  readonly isNextWaiting: boolean;
}

/** Paces one compaction. It is created right before the first batch. */
export class CompactionPace {
  readonly #pauseMsMin: number;
  readonly #writes: WriteTotals;
  readonly #putBytesAtStart: number;
  #putsAtLastPause: number;

  /**
   * @param pauseMsMin the configured pause. A value below the default asks for a fast compaction,
   *   so such a pause is never extended
   */
  constructor(pauseMsMin: number, writes: WriteTotals) {
    this.#pauseMsMin = pauseMsMin;
    this.#writes = writes;
    this.#putBytesAtStart = writes.putBytes;
    this.#putsAtLastPause = writes.puts;
  }

  /** Returns the pause after the batch that has just ended. */
  nextPauseMs({ batchMs, scannedBytes, isNextWaiting }: CompactionProgress): number {
    const recentPuts = this.#writes.puts - this.#putsAtLastPause;
    this.#putsAtLastPause = this.#writes.puts;

    const writtenBytes = this.#writes.putBytes - this.#putBytesAtStart;
    const isAhead = !isNextWaiting && scannedBytes >= LEAD_FACTOR * writtenBytes;
    const isSpeedRequested = this.#pauseMsMin < COMPACTION_PAUSE_MS;
    if (!isAhead || isSpeedRequested) return this.#pauseMsMin;

    // `pauseBesideWrites` is proportional to the batch's cost, up to a fixed time for each recent
    // put. So it is 0 if nobody has written.
    return Math.max(this.#pauseMsMin, pauseBesideWrites(batchMs * BATCH_COST_FACTOR, recentPuts));
  }
}
