/**
 * Runs the scans of the whole key index that compactions and `HashKV` need, one after another.
 *
 * A scan takes many event loop iterations. If scans overlapped, a compaction could overtake a scan
 * that reads at a lower revision, and remove revisions that this scan has yet to see.
 */
import { REQUEST_SLICE_MS } from "../../../base/limits.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { KeyIndex, ScanPosition } from "../key-index/key-index.ts";
import type { RevisionSet } from "../revisions/revision-set.ts";

/** Scans one slice of the index. Returns where the next slice begins, or undefined at the end. */
type SliceScan = (position: ScanPosition) => ScanPosition | undefined;

export class IndexScans {
  readonly #index: KeyIndex;
  readonly #clock: Clock;
  /** Resolves when the last queued scan has ended. It never rejects. */
  #lastScan: Promise<void> = Promise.resolve();

  constructor(index: KeyIndex, clock: Clock) {
    this.#index = index;
    this.#clock = clock;
  }

  /** Resolves when all scans that have been requested so far have ended. */
  whenIdle(): Promise<void> {
    return this.#lastScan;
  }

  /**
   * Compacts the index at `revision`. It is the counterpart of etcd's `treeIndex.Compact`.
   *
   * @param keep receives the revisions up to `revision` that must stay in `db`
   */
  compact(revision: number, keep: RevisionSet): Promise<void> {
    return this.#enqueue(() =>
      this.#scanInSlices((position) => this.#index.compactSlice(position, revision, keep)),
    );
  }

  /**
   * Adds to the empty set `keep` the revisions that a read at `revision` sees, like etcd's
   * `treeIndex.Keep`. If there are none, it adds the revisions that a read at `fallbackRevision`
   * sees. `HashKV` passes the compact revision there, for the reason that `hashes/history-hash.ts`
   * gives.
   */
  collectVisible(revision: number, fallbackRevision: number, keep: RevisionSet): Promise<void> {
    return this.#enqueue(async () => {
      await this.#scanInSlices((position) => this.#index.keepSlice(position, revision, keep));
      if (keep.size > 0) return;
      await this.#scanInSlices((position) =>
        this.#index.keepSlice(position, fallbackRevision, keep),
      );
    });
  }

  #enqueue(scan: () => Promise<void>): Promise<void> {
    const scanned = this.#lastScan.then(scan);
    // The caller receives a failure through `scanned`.
    this.#lastScan = scanned.catch(() => undefined);
    return scanned;
  }

  /** Scans all slices of the index, and yields to the event loop every `REQUEST_SLICE_MS`. */
  async #scanInSlices(scanSlice: SliceScan): Promise<void> {
    const clock = this.#clock;
    // The empty string is the position of the first slice.
    let position: ScanPosition | undefined = "";
    while (position !== undefined) {
      const startedAt = clock.now();
      do {
        position = scanSlice(position);
      } while (position !== undefined && clock.now() - startedAt < REQUEST_SLICE_MS);
      if (position !== undefined) await clock.yield();
    }
  }
}
