/**
 * Keeps the history for watchers that are behind only because the server spreads its work over turns. etcd would have sent their events at once,
 * so a compaction must not cancel them. It waits instead, but only until the next one is requested: an overloaded server must still free space.
 */
import type { History } from "./history-scan.js";

export class OwedHistory {
  /** The history is complete from this revision on. */
  compactRevision: number;
  readonly #history: History;
  #release: () => void;
  /** The revision of the compaction that waits. */
  #waiting: number | undefined;

  constructor(history: History) {
    this.#history = history;
    this.compactRevision = history.compactRevision;
    this.#release = history.hold(Math.max(1, history.compactRevision));
  }

  /** Lets a compaction go on when its time has come. */
  advance(isNeededBefore: (revision: number) => boolean): void {
    const { compactRevision: newest } = this.#history;
    if (newest === this.compactRevision) return;
    const waiting = (this.#waiting ??= newest);
    if (newest === waiting && isNeededBefore(waiting)) return;
    this.release();
    [this.compactRevision, this.#waiting, this.#release] = [
      waiting,
      undefined,
      this.#history.hold(Math.max(1, waiting)),
    ];
  }

  release(): void {
    this.#release();
  }
}
