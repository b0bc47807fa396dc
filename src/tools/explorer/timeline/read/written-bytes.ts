/** The bytes that runs of entries have in a log. The page does not draw them; `api/timeline` has them for its other readers. */
import type { TimeBounds } from "../../../history/time-text.js";

/** There are between half and all of them, whatever the length of the log. */
const RUNS_MAX = 200;

/** Consecutive entries, with the index and the time of the first. */
export interface Run {
  readonly index: number;
  readonly bounds: TimeBounds;
  bytes: number;
  entries: number;
}

export class WrittenBytes {
  runs: Run[] = [];
  #entriesPerRun = 1;

  add(index: number, bytes: number, times: { bounds(): TimeBounds }): void {
    const run = this.runs.at(-1);
    if (run !== undefined && run.entries < this.#entriesPerRun) {
      run.entries++;
      run.bytes += bytes;
      return;
    }
    if (this.runs.length === RUNS_MAX) this.#joinPairs();
    this.runs.push({ index, bounds: times.bounds(), bytes, entries: 1 });
  }

  #joinPairs(): void {
    this.#entriesPerRun *= 2;
    this.runs = this.runs.flatMap((run, i, all) =>
      i % 2 === 1 ? [] : [{ ...run, bytes: run.bytes + all[i + 1]!.bytes, entries: this.#entriesPerRun }],
    );
  }
}
