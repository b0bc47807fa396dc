/**
 * Tracks since when the backup has lacked entries that this member has applied. The time since then
 * is the backup's lag, on which operators alert. An election or a restart must not reset the lag,
 * or an outage of the bucket could go unnoticed.
 *
 * - For elections, a follower reads the backup's end now and then, although it uploads nothing.
 *   What it knows is only as recent as its last read. So after an election during an outage, the
 *   lag can be too high by the interval between two reads.
 * - For restarts, the lag file keeps the time, because entries have no timestamps. The file exists
 *   only while the backup lags.
 */
import { utf8FromText } from "../../../../base/binary/text.ts";
import { describeError } from "../../../../base/errors.ts";
import { publishFile } from "../../../../base/platform/publish.ts";
import { maybeReadText } from "../../../archive/layout.ts";
import type { BackupState, SourceStatus } from "../../../service/contract.ts";
import type { BackupDependencies } from "../../dependencies.ts";
import type { Position } from "../../format/records.ts";
import { maybeNewestTimeline } from "../attach/newest-timeline.ts";
import type { BackupOptions } from "../options.ts";
import { problemOf, type Problem } from "../tasks.ts";
import type { Arrivals } from "./arrivals.ts";

/** The pause between two reads of a follower, in upload intervals. */
const READ_INTERVALS = 60;
/** The same pause while the follower finds no backup, or its reads fail. */
const QUICK_READ_INTERVALS = 5;
/** A running member writes the lag file when the lag reaches this many upload intervals. */
const SAVED_LAG_INTERVALS_MIN = 5;

const FILE_BYTES_MAX = 32;
/** These stand for the time in the lag file if there is no file, or if the file has no valid time. */
const NO_FILE = 0;
const INVALID_FILE = -1;

export interface LagDependencies extends BackupDependencies {
  readonly options: BackupOptions;
}

export class LagTracker {
  /** The backup's end when this member last read it. The writer also sets it before it uploads. */
  seen: BackupState["seen"];
  /**
   * Why a follower's last read has failed. The follower may be the only member that the bucket
   * rejects, so no uploader would report the problem.
   */
  problem: Problem | undefined;

  readonly #dependencies: LagDependencies;
  readonly #arrivals: Arrivals;

  /** The last entry of this cluster that the backup is known to have. */
  #storedEnd: Pick<Position, "index" | "at"> = { index: 0, at: 0 };
  #appliedIndex = 0;
  /** When a follower's last read ended, on the monotonic clock. It is `Infinity` during a read. */
  #lastReadAt = -Infinity;

  /**
   * The time from which the lag of entries from before this start is counted, in milliseconds since 1970.
   * It is the time of the start, or the earlier time in the lag file.
   */
  #inheritedCompleteAt: number;
  /** The time that the lag file has. */
  #savedCompleteAt = NO_FILE;
  /** Resolves when all queued operations on the lag file have ended. They run one at a time. */
  #fileQueue: Promise<void>;

  constructor(dependencies: LagDependencies, arrivals: Arrivals) {
    this.#dependencies = dependencies;
    this.#arrivals = arrivals;
    this.#inheritedCompleteAt = Math.floor(dependencies.clock.wallNow());
    this.#fileQueue = this.#withFile((path) => this.#load(path));
  }

  /**
   * The last time at which the backup is known to have had all applied entries, in milliseconds
   * since 1970.
   */
  get completeAt(): number {
    const observedAt = this.#arrivals.completeAt(this.#storedEnd.index);
    if (observedAt !== 0) return observedAt;
    // The first entry that the backup lacks was applied before the first poll.
    return Math.max(this.#inheritedCompleteAt, this.#storedEnd.at);
  }

  /** Whether this writer has ever seen entries of its cluster in the bucket. */
  get hasSeenBackup(): boolean {
    return this.#storedEnd.index > 0;
  }

  /** Records the position at which the backup ends. */
  onStored(position: Pick<Position, "index" | "at">): void {
    this.#storedEnd = position;
  }

  /** Call it after each poll. It starts a follower's read when that is due, and updates the file. */
  onStatus({ role, clusterId, appliedIndex }: SourceStatus): void {
    const { lagFile, uploadMs } = this.#dependencies.options;
    this.#appliedIndex = appliedIndex;
    if (lagFile === undefined) return;

    if (role !== "none") {
      // The member's uploads now show whether the bucket works.
      this.problem = undefined;
    } else if (this.#isReadDue()) {
      void this.#readBackupEnd(clusterId);
    }
    this.#queueSave(SAVED_LAG_INTERVALS_MIN * uploadMs);
  }

  /** Saves any lag, however small, for the next start. */
  stop(): Promise<void> {
    this.#queueSave(0);
    return this.#fileQueue;
  }

  #isReadDue(): boolean {
    const { clock, options } = this.#dependencies;
    const isFailing = this.problem !== undefined;
    const hasFoundNoBackup = this.seen?.timeline === 0;
    const intervals = isFailing || hasFoundNoBackup ? QUICK_READ_INTERVALS : READ_INTERVALS;
    const isPauseOver = clock.now() - this.#lastReadAt >= intervals * options.uploadMs;
    const hasNewEntries = this.#appliedIndex > this.#storedEnd.index;
    return isPauseOver && (hasNewEntries || isFailing);
  }

  async #readBackupEnd(clusterId: string): Promise<void> {
    const { clock } = this.#dependencies;
    this.#lastReadAt = Infinity;
    try {
      const seenBefore = this.seen;
      const startedAt = clock.wallNow();
      const newest = await maybeNewestTimeline(this.#dependencies);
      const record = newest?.timeline.record;
      const position = newest?.head?.position;
      this.problem = undefined;

      // If the writer has attached meanwhile, what it has seen is newer.
      if (this.seen === seenBefore) {
        this.seen = {
          timeline: record?.number ?? 0,
          timelineId: record?.id ?? "",
          index: position?.index ?? 0,
          at: startedAt,
        };
      }

      if (record?.clusterId !== clusterId) return;
      if (position === undefined || position.index <= this.#storedEnd.index) return;
      this.#storedEnd = position;
      this.#arrivals.forgetUpTo(position.index);
    } catch (error) {
      this.#onReadFailed(error);
    } finally {
      this.#lastReadAt = clock.now();
    }
  }

  #onReadFailed(error: unknown): void {
    const problem = problemOf("store", error);
    if (problem.code === "BACKUP_STOPPED") return;
    if (problem.code !== this.problem?.code) {
      const { log } = this.#dependencies;
      log.warn("cannot read the end of the backup", { error: describeError(error) });
    }
    this.problem = problem;
  }

  #queueSave(lagMsMin: number): void {
    const save = (path: string): Promise<void> => this.#save(path, lagMsMin);
    this.#fileQueue = this.#fileQueue.then(() => this.#withFile(save));
  }

  /** Writes the lag file if the backup lags by at least `lagMsMin`, and removes it otherwise. */
  async #save(path: string, lagMsMin: number): Promise<void> {
    const { clock, disk } = this.#dependencies;
    const { completeAt } = this;
    const isLagging =
      this.#appliedIndex > this.#storedEnd.index && clock.wallNow() - completeAt >= lagMsMin;
    const timeToSave = isLagging ? completeAt : NO_FILE;
    if (timeToSave === this.#savedCompleteAt || this.#appliedIndex === 0) return;

    this.#savedCompleteAt = timeToSave;
    if (timeToSave === NO_FILE) {
      await disk.removeFile(path);
    } else {
      const bytes = utf8FromText(`${timeToSave}\n`);
      await publishFile(disk, `${path}.tmp`, path, (file) => file.write([bytes], 0));
    }
  }

  async #load(path: string): Promise<void> {
    const text = await maybeReadText(this.#dependencies.disk, path, FILE_BYTES_MAX);
    if (text === undefined) return;
    const savedTime = Number(text);
    if (savedTime > 0) {
      this.#savedCompleteAt = savedTime;
      this.#inheritedCompleteAt = Math.min(this.#inheritedCompleteAt, savedTime);
    } else {
      this.#savedCompleteAt = INVALID_FILE;
    }
  }

  /** Runs an operation on the lag file, if there is one. A failure must not stop the backup. */
  async #withFile(operation: (path: string) => Promise<void>): Promise<void> {
    const { options, log } = this.#dependencies;
    if (options.lagFile === undefined) return;
    await operation(options.lagFile).catch((error: unknown) =>
      log.warn("cannot keep the backup's lag for the next start", { error: describeError(error) }),
    );
  }
}
