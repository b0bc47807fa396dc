/**
 * Autopilot's compactor. It keeps the data in `db` below the quota and within the disk, so that new
 * writes reuse free pages and the file does not grow. Writers can fill a quota between two of
 * autopilot's periodic checks, so the size is checked after each commit. While it is above the
 * threshold for a compaction (`levels.ts`), the compactor repeats these steps:
 *
 * 1. Finish the compactions that are running, which may already free enough.
 * 2. Measure how much a compaction at each revision would free.
 * 3. Choose a revision (`decideCompaction`), and wait briefly for watchers that still need it.
 * 4. Propose the compaction. Any member may do that, because the leader may have no autopilot.
 *
 * As the member's `QuotaGuard`, it also delays new writes meanwhile. It never delays applying: a
 * member that is behind may exceed its quota for a while instead, and is defragmented afterwards.
 */
import { CodedError } from "../../base/errors.ts";
import type { MeasuredHistory, Space } from "../../server/member/maintenance/space.ts";
import type { Member } from "../../server/member/member.ts";
import type { QuotaGuard } from "../../server/member/tables/quota.ts";
import type { Run } from "../run.ts";
import {
  decideCompaction,
  historyQueryFor,
  bytesFreedAt,
  type CompactionDecision,
} from "./decide-compaction.ts";
import { DiskLimit } from "./disk-limit.ts";
import { CLEAR_SHARE, excusedBytesOf, levelsOf, overrunLimitOf, type Levels } from "./levels.ts";
import type { SpacePeers } from "./space-peers.ts";
import { WriteGate } from "./write-gate.ts";

/**
 * If `db` is full and the last measurement found nothing to free, further measurements take at most
 * this share of the time. The share is larger during an alarm, because writes are then rejected.
 */
const MEASURING_SHARE = { calm: 0.05, alarm: 0.5 };
/** How many times the watchers are checked during the longest wait of a compaction for them. */
const WATCHER_CHECKS = 40;

/** A measurement of the history after which no compaction helped. */
interface FutileMeasurement {
  /** The `#fingerprint` of `db` at that time. The same state is not measured again. */
  readonly fingerprint: string;
  readonly at: number;
  readonly tookMs: number;
}

export class QuotaCompactor implements QuotaGuard {
  readonly #run: Run;
  readonly #member: Member;
  readonly #space: Space;
  readonly #peers: SpacePeers;
  /** Returns the empty space within pages that a defragmentation is going to free. */
  readonly #packableBytes: () => number;
  readonly #gate: WriteGate;
  readonly #diskLimit: DiskLimit;
  /** The longest time for which a write is delayed, or a compaction waits for a watcher. */
  readonly #delayMsMax: number;
  /**
   * The size within which the data is kept. It is the smallest quota in the cluster, because all
   * members hold the same data, or the size for which the disks have space if that is less.
   */
  #limitBytes: number;
  /** Whether `#limitBytes` comes from the disks, and not from a quota. */
  #isLimitOfDisk = false;
  #floorBytes = 0;
  #levels: Levels;

  /** Whether `#compactWhileDue` is running. */
  #isWorking = false;
  /** Whether a commit of `#commitEarly` is running. */
  #isCommitting = false;
  /** Since when the pages in use have exceeded both the quota and `#overrunLimit`. */
  #overdueSince: number | undefined;
  #futileMeasurement: FutileMeasurement | undefined;
  /** Empty space within the pages in use, as far as it is known. A defragmentation frees it. */
  slackBytes = 0;
  /**
   * The size of the file plus what the disk has left for it, as last measured; Infinity if that is
   * unknown.
   */
  capacityBytes = Infinity;

  constructor(run: Run, member: Member, peers: SpacePeers, packableBytes: () => number) {
    const { space } = member;
    this.#run = run;
    this.#member = member;
    this.#space = space;
    this.#peers = peers;
    this.#packableBytes = packableBytes;
    this.#delayMsMax = 2 * run.context.options.electionMs;
    this.#diskLimit = new DiskLimit(run.context.options.segmentBytes);
    this.#limitBytes = space.quotaBytes;
    this.#levels = levelsOf(this.#limitBytes, 0);
    this.#gate = new WriteGate(
      {
        clock: run.context.platform.clock,
        writableBytes: () => this.#writableBytes(),
        proposalCount: () => space.proposalCount,
        onWaiting: () => this.#commitEarly(),
      },
      this.#delayMsMax,
    );
    space.setGuard(this);
  }

  /** Whether the compactor may still free space. */
  get isWorking(): boolean {
    return this.#isWorking || this.#needsSpace();
  }

  /** The bytes that no compaction can free, as far as they are known. */
  get floorBytes(): number {
    return this.#floorBytes;
  }

  stop(): void {
    this.#space.setGuard(undefined);
    this.#gate.open();
  }

  mustDelay(cost: number): boolean {
    return this.#gate.mustDelay(cost);
  }

  delay(cost: number, proceed: () => void): void {
    this.#gate.delay(cost, proceed);
  }

  allowsOverrun(dbBytes: number): boolean {
    if (dbBytes < this.#overrunLimit()) return true;
    const now = this.#run.context.platform.clock.now();
    this.#overdueSince ??= now;
    return dbBytes < this.#overrunLimit(now - this.#overdueSince);
  }

  /** Returns the size up to which `db` may exceed its quota without an alarm. See `overrunLimitOf`. */
  #overrunLimit(overdueMs?: number): number {
    // Half-empty pages make the live data look larger than it is. If a defragmentation is going to
    // pack them, discount their empty space, so that data which fits the quota raises no alarm.
    const excusedBytes = excusedBytesOf(
      this.#packableBytes(),
      this.#space.quotaBytes,
      this.capacityBytes,
    );
    const liveBytes = Math.min(this.#floorBytes, this.#filledBytes() - excusedBytes);
    return overrunLimitOf(this.#space.quotaBytes, liveBytes, this.capacityBytes, overdueMs);
  }

  onCommit(): void {
    // The backend calls this before the commit has changed the sizes of `db`, so defer the check
    // to a microtask.
    void Promise.resolve().then(() => this.check());
  }

  /** @param limitBytes the size of `db` for which the disks have space */
  onDiskMeasured(limitBytes: number): void {
    const { fileBytes, usedBytes } = this.#space;
    this.#diskLimit.onMeasured(limitBytes, { fileBytes, usedBytes, floorBytes: this.#floorBytes });
  }

  /** Updates the limit and the levels, and begins to free space if that is needed. */
  check(): void {
    const quotaBytes = Math.min(this.#space.quotaBytes, this.#peers.quotaBytesMin);
    const diskBytes = this.#diskLimit.bytesFor(this.#space.fileBytes);
    this.#limitBytes = Math.min(quotaBytes, diskBytes);
    this.#isLimitOfDisk = diskBytes < quotaBytes;
    this.#setFloor(this.#floorBytes);

    // `db` is no longer over its limit once the pages in use fit. The size of the file does not
    // matter here: writes reuse its free pages, so it does not grow while it waits for a
    // defragmentation.
    if (this.#space.heldBytes < Math.max(this.#space.quotaBytes, this.#overrunLimit())) {
      this.#overdueSince = undefined;
    }

    if (this.#isWorking || !this.#isDue()) return;
    this.#isWorking = true;
    this.#compactWhileDue().catch((error: unknown) => this.#run.fail(error));
  }

  /**
   * Commits `db` for the sake of delayed writes. Only a commit shows how much space is left, and
   * the next regular commit may be a second away.
   */
  #commitEarly(): void {
    if (this.#isWorking || this.#isCommitting || this.#space.uncommittedBytes === 0) return;
    this.#isCommitting = true;
    // A commit that fails stops the member, so its error can be ignored here.
    void this.#space
      .commit()
      .catch(() => undefined)
      .finally(() => {
        this.#isCommitting = false;
      });
  }

  /** Sets the bytes that no compaction can free, and computes the levels anew. */
  #setFloor(bytes: number): void {
    this.#floorBytes = Math.min(bytes, this.#space.usedBytes);
    this.#diskLimit.onUsedBytes(this.#space.usedBytes);
    const toleratedBytes = this.#isLimitOfDisk ? this.#diskLimit.toleratedBytes : 0;
    this.#levels = levelsOf(this.#limitBytes, this.#floorBytes, toleratedBytes);
  }

  /** Returns the size of the pages in use, plus the writes that are not committed yet. */
  #filledBytes(): number {
    return this.#space.usedBytes + this.#space.uncommittedBytes;
  }

  /**
   * Returns the bytes that may be written before writes are delayed. That is Infinity while writes
   * are rejected anyway, because a delay would not help them.
   */
  #writableBytes(): number {
    const { hasAlarm, isCorrupt, fileBytes } = this.#space;
    const areWritesRejected =
      hasAlarm || isCorrupt || (this.#levels.isFull && fileBytes >= this.#limitBytes);
    return areWritesRejected ? Infinity : this.#levels.delayBytes - this.#filledBytes();
  }

  /** Returns a text that changes whenever a new measurement of the history may have another result. */
  #fingerprint(): string {
    const { revision, compactRevision, hasAlarm, usedBytes } = this.#space;
    // The size is included, because leases take space without a new revision.
    const percent = Math.round((100 * usedBytes) / this.#limitBytes);
    return `${revision} ${compactRevision} ${hasAlarm} ${percent}`;
  }

  /** Whether the data is above this member's level for a compaction, and a compaction may help. */
  #needsSpace(): boolean {
    const { compactBytes, followerCompactBytes } = this.#levels;
    const level = this.#peers.isSelfFirst ? compactBytes : followerCompactBytes;
    const { hasAlarm, usedBytes } = this.#space;
    const isHigh = usedBytes >= level || (hasAlarm && usedBytes > CLEAR_SHARE * this.#limitBytes);
    return isHigh && this.#fingerprint() !== this.#futileMeasurement?.fingerprint;
  }

  /** Whether the history should be measured now. */
  #isDue(): boolean {
    if (!this.#needsSpace() || this.#space.isCorrupt || this.#run.aborted) return false;
    const { hasAlarm } = this.#space;
    const isFull = hasAlarm || this.#levels.isFull;
    if (this.#futileMeasurement === undefined || !isFull) return true;

    const { at, tookMs } = this.#futileMeasurement;
    const timeShare = hasAlarm ? MEASURING_SHARE.alarm : MEASURING_SHARE.calm;
    return this.#run.context.platform.clock.now() >= at + tookMs / timeShare;
  }

  async #compactWhileDue(): Promise<void> {
    const { platform, timing } = this.#run.context;
    while (this.#isDue()) {
      try {
        await this.#finishCompactions();
        if (this.#isDue()) await this.#measureAndCompact();
      } catch (error) {
        if (!(error instanceof CodedError) || this.#run.aborted) throw error;
        // Another member has compacted first.
        if (error.code === "MVCC_COMPACTED") continue;
        platform.log.warn("an action of autopilot has failed; it decides again", {
          error: error.message,
        });
        await this.#run.pause(timing.calmRoundMs);
      }
    }
    this.#isWorking = false;
  }

  async #finishCompactions(): Promise<void> {
    await this.#space.finishCompactions(
      () => this.#space.hasAlarm || this.#filledBytes() >= this.#levels.hurryBytes,
    );
    this.#setFloor(this.#floorBytes);
  }

  async #measureAndCompact(): Promise<void> {
    const { platform, journal } = this.#run.context;
    const began = platform.clock.now();
    const fingerprint = this.#fingerprint();
    const history = await this.#space.measureHistory(
      historyQueryFor(this.#limitBytes, this.#filledBytes()),
    );
    const tookMs = platform.clock.now() - began;

    // Only a measurement of the whole history has `totalBytes`, which gives the empty space within
    // pages (`slackBytes`), and the bytes that no compaction can free (`floorBytes`).
    const { usedBytes, totalBytes } = history;
    this.slackBytes = Math.max(0, usedBytes - (totalBytes ?? usedBytes));
    this.#setFloor(totalBytes === undefined ? 0 : usedBytes - bytesFreedAt(history, Infinity));

    const decision = await this.#decide(history);
    if (decision.kind === "keep") {
      this.#futileMeasurement = { fingerprint, at: began, tookMs };
      if (!this.#space.hasAlarm) this.#setFloor(usedBytes);
    } else if (decision.kind === "compact") {
      journal.onAction("space", "make-room", decision.reason);
      await this.#space.compact(decision.revision);
      await this.#finishCompactions();
    }
  }

  /**
   * Calls `decideCompaction` until the decision is final. Before a compaction, it waits for a
   * leader, for watchers that are a little behind, and for the member that should compact first.
   */
  async #decide(history: MeasuredHistory): Promise<CompactionDecision> {
    const { platform, timing } = this.#run.context;
    const space = this.#space;
    const decide = (watchedRevision: number, hasWaited: boolean): CompactionDecision => {
      const { compactRevision, hasAlarm } = space;
      return decideCompaction({
        limitBytes: this.#limitBytes,
        isLimitOfDisk: this.#isLimitOfDisk,
        history,
        compactRevision,
        hasAlarm,
        watchedRevision,
        hasWaited,
      });
    };

    // If no compaction is needed even without watchers, the other members need not be asked.
    const withoutWatchers = decide(Infinity, false);
    if (withoutWatchers.kind !== "compact") return withoutWatchers;
    while (!this.#member.leadership.hasLeader) await this.#run.pause(timing.busyRoundMs);

    const watcherDeadline = platform.clock.now() + this.#delayMsMax;
    let proposeAt: number | undefined;
    for (;;) {
      const { revisions, isComplete } = await this.#peers.askForWatchers();
      if (!isComplete && platform.clock.now() < watcherDeadline) continue;

      // Ignore a watcher whose revision is already compacted, because waiting cannot help it.
      const watched = [...revisions, space.watchedRevision ?? Infinity];
      const oldest = Math.min(...watched.filter((revision) => revision >= space.compactRevision));
      const decision = decide(oldest, platform.clock.now() >= watcherDeadline);
      if (decision.kind === "done" || decision.kind === "keep") return decision;

      if (decision.kind === "compact") {
        // One member, normally the leader, compacts first. The other members give it a head start,
        // so that usually only one compaction is proposed.
        const headStartMs = this.#peers.isSelfFirst ? 0 : this.#delayMsMax / 4;
        proposeAt ??= platform.clock.now() + headStartMs;
        if (platform.clock.now() >= proposeAt) return decision;
      }
      await this.#run.pause(this.#delayMsMax / WATCHER_CHECKS);
    }
  }
}
