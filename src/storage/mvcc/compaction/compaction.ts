/**
 * Compaction removes the revisions that no read at the compact revision or later can see.
 *
 * A request such as `compact(90)` takes effect at once: reads below revision 90 are rejected, and
 * the mark `scheduledCompactRev = 90` is put into the bucket `meta`. The removal runs in the
 * background (`Compactor.#run`), and ends by writing `finishedCompactRev = 90`. Compactions run one
 * after another.
 *
 * The danger is a crash that leaves a partly deleted history, which a restarted member would serve
 * as if it were complete. So the scheduled mark is durable before the first row is deleted. A
 * restart that finds the scheduled mark above the finished mark repeats the work; deleting twice is
 * harmless.
 *
 * etcd commits after each batch of deletions, because it holds its lock during the batch. In
 * Walnut, deletions are committed with the backend's ordinary batches.
 *
 * `compaction-waits.ts` delays a compaction for readers, `compaction-sweep.ts` deletes the rows,
 * and `compaction-pace.ts` chooses the pauses between the batches.
 */
import { formatDuration } from "../../../base/go/go-values.ts";
import { COMPACTION_BATCH_MAX, COMPACTION_PAUSE_MS, SLICE_MS_MAX } from "../../../base/limits.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { Log } from "../../../base/platform/log.ts";
import { PageMiss } from "../../bolt/page-miss.ts";
import { BUCKETS, type Backend } from "../backend/backend.ts";
import { type CompactionMarks, readCompactionMarks } from "./compaction-marks.ts";
import { CompactionPace, type CompactionProgress } from "./compaction-pace.ts";
import { CompactionSweep } from "./compaction-sweep.ts";
import { CompactionWaits, type WaitingCompactor } from "./compaction-waits.ts";
import { compactedError, futureRevisionError, MvccError } from "../errors.ts";
import type { HistoryHashes } from "../hashes/history-hash.ts";
import type { IndexScans } from "./index-scans.ts";
import { META_KEYS } from "../backend/meta-keys.ts";
import { RevisionSet } from "../revisions/revision-set.ts";
import { revisionBytes } from "../revisions/revision.ts";

export interface CompactionOptions {
  /** The revisions that one batch scans: etcd's `--experimental-compaction-batch-limit`. */
  readonly compactionBatchMax?: number;
  /** The pause between two batches: etcd's `--experimental-compaction-sleep-interval`. */
  readonly compactionPauseMs?: number;
  /**
   * `db` counts as nearly full once its data has this size. A compaction then waits no longer for
   * the response to a write than for the response to a read. By default, `db` never counts as
   * nearly full.
   */
  readonly nearlyFullBytes?: number;
  /** Called after each finished compaction. */
  readonly onCompacted?: (compaction: FinishedCompaction) => void;
}

/** The statistics of a compaction that has finished. */
export interface FinishedCompaction {
  readonly revision: number;
  /** The whole duration, including waits and pauses. */
  readonly tookMs: number;
  /** The number of deleted revisions. */
  readonly deleted: number;
  /** The part of `tookMs` that was spent on the key index. */
  readonly indexMs: number;
  /** For how long each batch blocked the event loop. */
  readonly batchMs: readonly number[];
}

interface CompactorDependencies {
  readonly clock: Clock;
  readonly log: Log;
  readonly backend: Backend;
  readonly indexScans: IndexScans;
  readonly hashes: HistoryHashes;
}

/** A compaction that has been requested. */
interface CompactionJob {
  readonly revision: number;
  /** The compact revision before the request, or -1 if there was none. */
  readonly previousRevision: number;
  /** Whether all earlier compactions had finished when this one was requested. */
  readonly wasPreviousFinished: boolean;
}

/** Queues the compactions of a store, and runs them in the background. */
export class Compactor implements WaitingCompactor {
  /** Where readers register the history that they still need. */
  readonly waits: CompactionWaits;

  readonly #dependencies: CompactorDependencies;
  readonly #batchRowsMax: number;
  readonly #pauseMs: number;
  readonly #nearlyFullBytes: number;
  readonly #onCompacted: (compaction: FinishedCompaction) => void;

  #revision = -1;
  #completeFrom = -1;
  /** Resolves when the last queued compaction has ended. It never rejects. */
  #lastJob: Promise<void> = Promise.resolve();
  #unfinishedCount = 0;
  /** The `isUrgent` callbacks of the callers that are waiting in `finish`. */
  readonly #urgencyChecks = new Set<() => boolean>();
  #isClosed = false;

  constructor(dependencies: CompactorDependencies, options: CompactionOptions) {
    this.waits = new CompactionWaits(dependencies.clock, this);
    this.#dependencies = dependencies;
    this.#batchRowsMax = options.compactionBatchMax ?? COMPACTION_BATCH_MAX;
    this.#pauseMs = options.compactionPauseMs ?? COMPACTION_PAUSE_MS;
    this.#nearlyFullBytes = options.nearlyFullBytes ?? Infinity;
    this.#onCompacted = options.onCompacted ?? ((): void => undefined);
  }

  /** The compact revision: that of the last requested compaction, or -1 if there was none. */
  get revision(): number {
    return this.#revision;
  }

  /**
   * The revision of the last compaction that may have begun to delete. The history is complete from
   * there on. `completeFrom <= revision`.
   */
  get completeFrom(): number {
    return this.#completeFrom;
  }

  get unfinishedCount(): number {
    return this.#unfinishedCount;
  }

  get isUrgent(): boolean {
    return this.#urgencyChecks.values().some((isUrgent) => isUrgent());
  }

  get isNearlyFull(): boolean {
    return this.#dependencies.backend.dataBytes >= this.#nearlyFullBytes;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Restores the state from the marks in `db`, and resumes a compaction that was interrupted. */
  restore(marks: CompactionMarks, currentRevision: number): void {
    this.#revision = marks.finished ?? -1;
    this.#completeFrom = Math.max(this.#revision, marks.scheduled ?? -1);

    // A scheduled revision of 0 counts as no compaction, since there is nothing to delete up to it.
    const scheduled = marks.scheduled ?? 0;
    const wasInterrupted = scheduled !== 0 && scheduled > this.#revision;
    if (!wasInterrupted) return;
    this.#dependencies.log.info("resume scheduled compaction", {
      "scheduled-compact-revision": scheduled,
    });
    void this.compact(scheduled, currentRevision);
  }

  /** Raises the compact revision, and queues the removal. See `Store.compact`. */
  compact(revision: number, currentRevision: number): { readonly finished: Promise<void> } {
    const { backend, log } = this.#dependencies;
    if (revision <= this.#revision) throw compactedError(revision, this.#revision);
    if (revision > currentRevision) throw futureRevisionError(revision, currentRevision);

    const marks = readCompactionMarks(backend);
    const job: CompactionJob = {
      revision,
      previousRevision: this.#revision,
      wasPreviousFinished: marks.scheduled === marks.finished,
    };
    this.#revision = revision;
    backend.put(BUCKETS.meta, META_KEYS.scheduledCompaction, revisionBytes(revision, 0));

    this.#unfinishedCount++;
    const finished = this.#lastJob
      .then(() => this.#run(job))
      .finally(() => {
        this.#unfinishedCount--;
      });
    this.#lastJob = finished.catch((error: unknown) => {
      if (!this.#isClosed) log.warn("Failed compaction", { revision, error: String(error) });
    });
    return { finished };
  }

  /** Resolves when the compactions requested so far have ended. See `Store.finishCompactions`. */
  async finish(isUrgent: () => boolean): Promise<void> {
    this.#urgencyChecks.add(isUrgent);
    await this.#lastJob;
    this.#urgencyChecks.delete(isUrgent);
  }

  /** Like an urgent `finish`, but also cuts short the wait for reads. See `Store.forceCompactions`. */
  async force(): Promise<void> {
    const timer = this.waits.shortenWaitForReads(this.#revision);
    await this.finish(() => true);
    timer.cancel();
  }

  /** Stops compactions before their next batch, and waits for them and for all index scans. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.waits.interruptPause();
    await this.#lastJob;
    await this.#dependencies.indexScans.whenIdle();
  }

  /** Removes the history of one compaction. It is the counterpart of etcd's `scheduleCompaction`. */
  async #run(job: CompactionJob): Promise<void> {
    const { backend, clock, indexScans } = this.#dependencies;
    const { revision, previousRevision } = job;
    const { waits } = this;

    // 1. Make the scheduled mark durable before anything is deleted.
    const startedAt = clock.now();
    await backend.commitNow();

    // 2. Give the watchers a limited time to catch up. With `true`, watchers whose client's stream
    //    is full count, too. After that, watchers can no longer read below the revision.
    if (waits.isNeededByWatchers(revision, true)) await waits.waitForWatchers(revision);
    this.#completeFrom = revision;

    // 3. Wait for the reads and responses that began before the request. New reads below the
    //    compact revision are rejected, so they cannot prolong this wait. A read that takes several
    //    event loop iterations has registered its revision as a hold (`compaction-waits.ts`).
    for (const hold of waits.holds) {
      if (hold.revision < revision) await hold.released;
    }
    if (waits.isNeededByResponses(revision)) await waits.waitForResponses(revision);

    // 4. Compact the key index, and collect the revisions that must stay in `db`.
    const keep = new RevisionSet();
    const indexStartedAt = clock.now();
    await indexScans.compact(revision, keep);
    const indexMs = clock.now() - indexStartedAt;

    // 5. Delete all other rows up to the revision, in batches.
    const sweepOptions = { revision, previousRevision, keep, batchRowsMax: this.#batchRowsMax };
    const sweep = new CompactionSweep(backend, clock, sweepOptions);
    const pace = new CompactionPace(this.#pauseMs, backend);
    let sliceStartedAt = clock.now();
    for (;;) {
      if (this.#isClosed) throw closedError(revision);
      const result = sweep.runBatch();
      if (result === "finished") break;
      // A `PageMiss` says that the batch has stopped at an uncached page, which is being fetched.
      if (result instanceof PageMiss) {
        await result.fetched;
        continue;
      }

      // Wait if too many deletions are uncommitted, and then pause. An urgent compaction makes no
      // pause, and only lets the event loop run after half a time slice.
      await backend.whenPrunable();
      if (this.isUrgent) {
        const isSliceOver = clock.now() - sliceStartedAt >= SLICE_MS_MAX / 2;
        if (!isSliceOver) continue;
        await clock.yield();
      } else {
        await waits.pause(pace.nextPauseMs(this.#progressOf(sweep)));
      }
      sliceStartedAt = clock.now();
    }

    // 6. Write the finished mark into the same batch as the last deletions.
    backend.put(BUCKETS.meta, META_KEYS.finishedCompaction, revisionBytes(revision, 0));
    this.#reportFinished(job, sweep, startedAt, indexMs);
  }

  #progressOf(sweep: CompactionSweep): CompactionProgress {
    return {
      batchMs: sweep.batchMs.at(-1)!,
      scannedBytes: sweep.scannedBytes,
      isNextWaiting: this.#unfinishedCount > 1,
    };
  }

  /** Logs a finished compaction, calls `onCompacted`, and stores the compaction's hash. */
  #reportFinished(
    { revision, previousRevision, wasPreviousFinished }: CompactionJob,
    sweep: CompactionSweep,
    startedAt: number,
    indexMs: number,
  ): void {
    const { backend, clock, log, hashes } = this.#dependencies;
    log.info("finished scheduled compaction", {
      "compact-revision": revision,
      took: formatDuration(clock.now() - startedAt),
      hash: sweep.hash,
      "current-db-size-bytes": backend.sizeBytes,
      "current-db-size-in-use-bytes": backend.sizeInUseBytes,
    });
    this.#onCompacted({
      revision,
      tookMs: clock.now() - startedAt,
      deleted: sweep.deletedRowCount,
      indexMs,
      batchMs: sweep.batchMs,
    });

    // After an interrupted compaction, the hash would lack the rows that were deleted before the
    // interruption, and so differ from the hashes of the other members.
    if (wasPreviousFinished) {
      hashes.add({ revision, compactRevision: previousRevision, hash: sweep.hash });
    }
  }
}

function closedError(revision: number): MvccError {
  return new MvccError("MVCC_CLOSED", `the store was closed while it compacted up to ${revision}`);
}
