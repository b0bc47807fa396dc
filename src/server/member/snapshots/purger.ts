/**
 * Deletes old `.snap` files and released WAL segments, beyond the numbers to keep. It is the
 * counterpart of etcd's `purgeFile`. `log-retention.ts` explains when a segment is released.
 *
 * etcd purges every 30 seconds, and so does the member. But large values can fill a disk in less
 * time, so the purger also runs whenever a certain amount of log has been applied.
 */
import { describeError } from "../../../base/errors.ts";
import type { Log } from "../../../base/platform/log.ts";
import type { OutcomeWriter } from "../../../storage/outcomes/writer.ts";
import type { SnapshotStore } from "../../../storage/snap/snapshot-store.ts";
import type { WalWriter } from "../../../storage/wal/writer.ts";

export interface PurgerOptions {
  /** The numbers of files to keep; 0 keeps all. */
  readonly snapshotsKept: number;
  readonly segmentsKept: number;
  /** Bytes of applied entries after which a purge starts without waiting for the timer. */
  readonly intervalBytes: number;
}

export interface PurgerDependencies {
  readonly snapshots: Pick<SnapshotStore, "purge">;
  readonly wal: Pick<WalWriter, "purge">;
  readonly outcomeWriter: Pick<OutcomeWriter, "purge">;
  readonly log: Log;
  /**
   * Runs before each purge of segments. It returns how many to keep, which may exceed
   * `segmentsKept`.
   */
  readonly preparePurge: () => Promise<number>;
}

/** The WAL pauses after a slow removal, to spare the disk. An `urgent` purge skips these pauses. */
type PurgePace = "gentle" | "urgent";

export class Purger {
  readonly #options: PurgerOptions;
  readonly #dependencies: PurgerDependencies;
  #runningPurge: Promise<void> | undefined;
  #appliedBytesAtUrgentPurge = 0;
  #isStopping = false;

  constructor(options: PurgerOptions, dependencies: PurgerDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /** Starts the periodic purge, unless a purge is in progress. */
  onTimer(): void {
    if (this.#isIdle) this.#start("gentle");
  }

  /**
   * Starts a purge if `intervalBytes` were applied since the last purge that was started here.
   *
   * @param appliedBytes the size of all entries that were applied since the member's start
   */
  onApplied(appliedBytes: number): void {
    const isDue = appliedBytes - this.#appliedBytesAtUrgentPurge > this.#options.intervalBytes;
    if (!isDue || !this.#isIdle) return;
    this.#appliedBytesAtUrgentPurge = appliedBytes;
    this.#start("urgent");
  }

  /** Prevents further purges. Resolves when no purge is in progress. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#runningPurge;
  }

  get #isIdle(): boolean {
    return this.#runningPurge === undefined && !this.#isStopping;
  }

  #start(pace: PurgePace): void {
    this.#runningPurge = this.#purge(pace).finally(() => {
      this.#runningPurge = undefined;
    });
  }

  async #purge(pace: PurgePace): Promise<void> {
    const { snapshots, log } = this.#dependencies;
    const { snapshotsKept, segmentsKept } = this.#options;
    try {
      if (snapshotsKept > 0) await snapshots.purge(snapshotsKept);
      if (segmentsKept > 0) await this.#purgeSegments(pace);
    } catch (error) {
      // The next purge tries the same file again.
      log.warn("failed to purge old files", { error: describeError(error) });
    }
  }

  async #purgeSegments(pace: PurgePace): Promise<void> {
    const segmentsKept = await this.#dependencies.preparePurge();
    if (pace === "gentle") {
      await this.#removeSegments(segmentsKept, () => this.#isStopping);
      return;
    }

    // With pauses, a fast disk would write segments faster than they are removed. So each call
    // ends where it would pause, and the next call follows at once.
    while (!this.#isStopping) {
      const hasRemoved = await this.#removeSegments(segmentsKept, () => true);
      if (!hasRemoved) return;
    }
  }

  /** Removes segments, and the outcomes of their entries. Returns whether there were any. */
  async #removeSegments(segmentsKept: number, isStopping: () => boolean): Promise<boolean> {
    const { wal, outcomeWriter } = this.#dependencies;
    const removedNames = await wal.purge(segmentsKept, isStopping);
    if (removedNames.length > 0) outcomeWriter.purge();
    return removedNames.length > 0;
  }
}
