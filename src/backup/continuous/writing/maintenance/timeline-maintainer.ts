/**
 * The maintainer does the work that keeps a timeline restorable, beside the upload of the log. Only
 * the leader has a maintainer, and it lasts while that member leads and writes the same timeline.
 * It runs three tasks:
 *
 * - `upkeep` makes a pass every few minutes. A pass lists the timeline, audits that its newest
 *   state can be restored (`audit.ts`), and then merges and removes objects (`upkeep.ts`). Between
 *   two passes, a quick check notices if the newest objects are gone.
 * - `snapshot` uploads a snapshot when one is due (`decide-due.ts`).
 * - `rehearsal` restores the backup as a test, and compares the result with the member
 *   (`rehearsal.ts`).
 *
 * Whatever an audit or a rehearsal finds wrong, the repair is the same: the maintainer stops
 * relying on the last snapshot, which makes a new snapshot due at once.
 */
import { formatDuration } from "../../../../base/go/go-values.ts";
import type { BackupSource, Rehearsal, SourceStatus } from "../../../service/contract.ts";
import { BackupError, isUnreadable } from "../../../service/errors.ts";
import type { BackupDependencies } from "../../dependencies.ts";
import { timelineKey } from "../../format/keys.ts";
import { decodeTimelineRecord, encodeRecord } from "../../format/records.ts";
import { maybeRecord, undefinedIfUnreadable } from "../../reading/objects.ts";
import { Timeline, type Head } from "../../reading/timeline.ts";
import type { FrameAppender } from "../log/frame-appender.ts";
import type { BackupOptions } from "../options.ts";
import { Pacer } from "../pacer.ts";
import type { ScratchSpace } from "../scratch-space.ts";
import type { Tasks } from "../tasks.ts";
import { audit, maybeOtherRecipients, otherRecipients, readUnmerged } from "./audit.ts";
import {
  isRehearsalDue,
  isRehearsalPostponed,
  isSnapshotDue,
  rehearsalPause,
  type LastSnapshot,
} from "./decide-due.ts";
import { mayBeOlder } from "./decide-upkeep.ts";
import {
  completeSnapshots,
  hasSnapshot,
  listTimeline,
  manifestsOf,
  maybeMissingFrame,
  type Listing,
} from "./listing.ts";
import { RehearsalLedger } from "./rehearsal-ledger.ts";
import { rehearse } from "./rehearsal.ts";
import { SnapshotTaker } from "./snapshot-taker.ts";
import type { Upkeep } from "./upkeep.ts";

/**
 * The interval at which the leader checks, between two passes, that the bucket still has its
 * snapshot and its newest frames.
 */
const QUICK_CHECK_MS = 30_000;

/** What the maintainer needs of the `Writer`, which uploads the log. */
export interface LogWriter {
  /** Undefined while the writer attaches to a timeline. */
  readonly appender: FrameAppender | undefined;
  /** Makes the writer attach again, because the bucket differs from what it expects. */
  attachAgain(): void;
  onSnapshotUploaded(bytes: number): void;
  /** Records that some points in time can no longer be restored. */
  onGap(): void;
}

export interface MaintainerDependencies extends BackupDependencies {
  readonly options: BackupOptions;
  readonly source: BackupSource;
  readonly tasks: Tasks;
  readonly scratch: ScratchSpace;
  readonly writer: LogWriter;
  readonly upkeep: Upkeep;
  /** Whether the bucket is known to have conditional writes. */
  readonly isConditional: () => boolean;
}

/** Why a maintainer ends. */
export type EndCause =
  /** The writer no longer has this timeline. The objects at its keys may be another cluster's. */
  | "timeline-lost"
  /** The timeline is still this cluster's, but the member stops, steps down, or has to begin anew. */
  | "interrupted";

export class TimelineMaintainer {
  readonly timeline: Timeline;
  /**
   * The snapshot from which the newest state would be restored. It is undefined until the first
   * audit, and `null` while no snapshot can be relied on.
   */
  snapshot: LastSnapshot | null | undefined;

  readonly #dependencies: MaintainerDependencies;
  readonly #pacer: Pacer;
  readonly #ledger: RehearsalLedger;
  readonly #snapshotTaker: SnapshotTaker;

  /** The `Codec.recipientsId` for which `snapshot` is encrypted. */
  #snapshotRecipientsId: string | undefined;
  /** What an audit has found wrong, until a new snapshot is complete. */
  #flaw: BackupError | undefined;
  /** The number of rehearsals in a row that have failed. */
  #failedRehearsals = 0;

  // The next three times are on the monotonic clock.

  /** When the last pass ended. It is set to `-Infinity` to make a pass due. */
  #lastPassAt = -Infinity;
  /** When a pass last removed the expired timelines. */
  #lastSweepAt = -Infinity;
  #lastQuickCheckAt = -Infinity;
  /** The pause between the last pass and the next pass. */
  #passPauseMs = 0;
  /** The newest frame when the last pass began. The quick check lists the frames from there on. */
  #lastPassSequence = 0;
  /** The oldest snapshot's entry at the last audit, and the first frame that was missing after it. */
  #oldestPart: { readonly index: number; readonly missingFrame: number | undefined } | undefined;

  constructor(dependencies: MaintainerDependencies, timeline: Timeline) {
    const { clock, options } = dependencies;
    this.#dependencies = dependencies;
    this.timeline = timeline;
    this.#pacer = new Pacer(clock, options.bytesPerSecondMax);
    this.#ledger = new RehearsalLedger(timeline.number, options, dependencies);
    this.#snapshotTaker = new SnapshotTaker(
      { ...dependencies, pacer: this.#pacer, untilDurable: (index) => this.#untilDurable(index) },
      timeline.record,
    );
  }

  /** The last rehearsal that had an outcome, also if an earlier leader has made it. */
  get rehearsal(): Rehearsal | undefined {
    return this.#ledger.lastRehearsal;
  }

  /** Why the newest state may not be restorable until the next snapshot is complete. */
  get flaw(): BackupError | undefined {
    const haveKeysChanged = this.#snapshotRecipientsId !== this.#dependencies.codec.recipientsId;
    if (this.snapshot && haveKeysChanged) return otherRecipients("the newest snapshot");
    return this.#flaw;
  }

  /**
   * When the next rehearsal is due, in milliseconds since 1970. It is 0 if rehearsals are turned
   * off, and before the last outcome was read.
   */
  get rehearsalDueAt(): number {
    const { options } = this.#dependencies;
    const pauseMs = rehearsalPause(this.rehearsal, this.#failedRehearsals, options);
    if (pauseMs === undefined || this.snapshot === undefined) return 0;
    return (this.rehearsal?.at ?? this.timeline.record.start.at) + pauseMs;
  }

  /** Starts the tasks that are due. The writer calls this after each poll of the member. */
  onTick(status: SourceStatus, { head }: FrameAppender): void {
    this.#startUpkeepIfDue(head);

    if (this.snapshot) {
      const { codec } = this.#dependencies;
      const flaw = this.flaw ?? maybeOtherRecipients(codec, this.snapshot, head.position);
      if (flaw !== undefined) this.#onFlaw(flaw);
    }

    this.#startSnapshotOrRehearsalIfDue(status, head);
  }

  /**
   * Reads whether the bucket has this timeline's record, a snapshot, and each frame from there to
   * `head`. A loss makes the next pass due, which repairs it.
   */
  async isStillStored(head: Head): Promise<boolean> {
    const { store } = this.#dependencies;
    const { record } = this.timeline;
    const [storedRecord, listing] = await Promise.all([
      maybeRecord(store, timelineKey(record.number), decodeTimelineRecord).catch(
        undefinedIfUnreadable,
      ),
      listTimeline(store, this.timeline),
    ]);

    const snapshot = completeSnapshots(listing).at(-1)?.name;
    const hasNewestState =
      snapshot !== undefined &&
      maybeMissingFrame(listing, snapshot.sequence, head.sequence) === undefined;
    if (storedRecord?.id === record.id && hasNewestState) return true;

    const isRepairUnderWay = this.snapshot === null;
    if (!isRepairUnderWay) this.#makePassDue();
    return false;
  }

  /**
   * Cancels the running tasks. Resolves after the attempt to record in the bucket that this
   * member's rehearsal no longer runs.
   */
  end(cause: EndCause): Promise<void> {
    const { tasks } = this.#dependencies;
    this.#pacer.cancel();
    for (const task of ["snapshot", "upkeep", "rehearsal"] as const) tasks.forget(task);
    void this.#snapshotTaker.dropCopy();
    if (cause === "timeline-lost") this.#ledger.dropPendingWrites();
    return this.#ledger.onAbandoned();
  }

  #startUpkeepIfDue(head: Head): void {
    const { clock, tasks } = this.#dependencies;
    const now = clock.now();
    const lastCheckAt = Math.max(this.#lastPassAt, this.#lastQuickCheckAt);
    if (now - this.#lastPassAt >= this.#passPauseMs) {
      tasks.begin("upkeep", () => this.#runPass(head));
    } else if (now - lastCheckAt >= QUICK_CHECK_MS) {
      tasks.begin("upkeep", () => this.#runQuickCheck(head.sequence));
    }
  }

  #startSnapshotOrRehearsalIfDue(status: SourceStatus, head: Head): void {
    const { clock, options, tasks } = this.#dependencies;
    // Only the first audit shows what earlier leaders have done.
    if (this.snapshot === undefined) return;
    // Snapshots and rehearsals share the scratch space for one copy of `db`.
    if (tasks.isRunning("snapshot") || tasks.isRunning("rehearsal")) return;

    const now = clock.wallNow();
    const needsSnapshot =
      this.#snapshotTaker.isUnfinished ||
      isSnapshotDue(this.snapshot, head.position, status.databaseBytes, now, options);
    if (needsSnapshot) {
      tasks.begin("snapshot", () => this.#takeSnapshot(status));
      return;
    }
    // A failed snapshot is no problem any more if an earlier leader's snapshot has arrived since.
    tasks.forget("snapshot");

    if (isRehearsalPostponed(this.#ledger.unfinished, now, options)) return;
    const timelineBeganAt = this.timeline.record.start.at;
    if (isRehearsalDue(this.rehearsal, this.#failedRehearsals, timelineBeganAt, now, options)) {
      tasks.begin("rehearsal", () => this.#rehearse(status));
    }
  }

  #makePassDue(): void {
    this.#lastPassAt = -Infinity;
  }

  /** Makes one pass of upkeep. `head` is the writer's head when the pass begins. */
  async #runPass(head: Head): Promise<void> {
    const { clock, options, writer, store, upkeep, isConditional } = this.#dependencies;
    const { timeline } = this;

    // 1. Make sure that the objects are still this cluster's, before anything is changed.
    const isOwnTimeline = await this.#checkRecord();
    if (!isOwnTimeline) {
      writer.attachAgain();
      return;
    }

    // 2. Compare the listing with the head. An idle writer would notice neither that its newest
    //    frames are lost, nor that another writer has sealed (ended) the timeline.
    const snapshotBeforeListing = this.snapshot;
    const listing = await listTimeline(store, timeline);
    const listedSequence = listing.unmerged.at(-1)?.name ?? 0;
    const hasLostFrames = listedSequence < head.sequence;
    const hasForeignFrames =
      listedSequence > head.sequence && writer.appender?.head.sequence === head.sequence;
    if (hasLostFrames || hasForeignFrames) writer.attachAgain();

    // 3. Audit. The audit allows a rehearsal to begin, so the record of rehearsals is read before
    //    it.
    await this.#ledger.refresh();
    await this.#audit(listing, Math.min(listedSequence, head.sequence), snapshotBeforeListing);
    await this.#ledger.save();

    // 4. Merge and remove objects. Without conditional writes, first check that no late upload has
    //    replaced a frame.
    const { snapshot } = this;
    try {
      if (snapshot && !isConditional() && !hasLostFrames) {
        const reachedIndex = await readUnmerged(timeline, listing, snapshot, head.sequence);
        if (reachedIndex < head.position.index) writer.attachAgain();
      }
      await upkeep.run(timeline, listing, snapshot?.sequence ?? 0, this.#pacer.pace);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      // Only a later snapshot gets past the damage.
      if (snapshot && this.snapshot === snapshot) this.#onFlaw(error);
    }

    // 5. Now and then, remove the expired timelines.
    const sweepIntervalMs = Math.min(options.snapshotMsMax, options.keepMs ?? Infinity);
    if (clock.now() - this.#lastSweepAt >= sweepIntervalMs) {
      await upkeep.sweep();
      this.#lastSweepAt = clock.now();
    }

    this.#passPauseMs = this.#nextPassPauseMs();
    this.#lastPassAt = clock.now();
    this.#lastPassSequence = head.sequence;
  }

  /**
   * Returns the pause before the next pass. Without conditional writes, it begins short and
   * doubles, because a late upload of the previous leader most likely arrives soon after the
   * election.
   */
  #nextPassPauseMs(): number {
    const { options, isConditional } = this.#dependencies;
    if (isConditional()) return options.upkeepMs;
    const pauseMs = this.#passPauseMs === 0 ? options.uploadMs : 2 * this.#passPauseMs;
    return Math.min(options.upkeepMs, pauseMs);
  }

  /**
   * Checks that the bucket still has the frames since the last pass, and the snapshot. A bucket
   * that was put back to an older state lacks them. More may be lost then, so a loss makes a pass
   * due.
   */
  async #runQuickCheck(headSequence: number): Promise<void> {
    const { clock, store } = this.#dependencies;
    const unmerged = await this.timeline.unmerged(this.#lastPassSequence);
    const firstSequence = Math.max(1, this.#lastPassSequence);
    const missingFrame = maybeMissingFrame({ merged: [], unmerged }, firstSequence, headSequence);
    if (missingFrame !== undefined) this.#makePassDue();

    if (this.snapshot) {
      const isSnapshotStored = await hasSnapshot(store, this.timeline, this.snapshot);
      if (!isSnapshotStored) this.#makePassDue();
    }

    // The previous leader may have taken back the mark of its rehearsal meanwhile.
    await this.#ledger.refresh();
    this.#lastQuickCheckAt = clock.now();
  }

  /**
   * Checks the timeline's record, and writes it again if it is lost or damaged. Returns false if
   * the bucket has another backup or a later timeline in its place.
   */
  async #checkRecord(): Promise<boolean> {
    const { store, log } = this.#dependencies;
    const { record } = this.timeline;
    const key = timelineKey(record.number);
    const storedRecord = await maybeRecord(store, key, decodeTimelineRecord).catch(
      (error: unknown) => {
        if (isUnreadable(error)) return "damaged" as const;
        throw error;
      },
    );
    if (storedRecord !== undefined && storedRecord !== "damaged") {
      return storedRecord.id === record.id;
    }

    const numbers = await Timeline.numbers(this.#dependencies);
    if (numbers.some((number) => number > record.number)) return false;

    log.warn("the record of the backup's timeline is missing or damaged, and is written again", {
      timeline: record.number,
    });
    const bytes = encodeRecord(record);
    if (storedRecord === undefined) return store.create(key, bytes);
    await store.write(key, [bytes], bytes.length);
    return true;
  }

  /**
   * Audits the listing, and takes its newest snapshot as `snapshot`. That is also how a new leader
   * learns of the snapshots of earlier leaders.
   *
   * @param snapshotBeforeListing the value that `snapshot` had before the listing was made
   */
  async #audit(
    listing: Listing,
    lastSequence: number,
    snapshotBeforeListing: TimelineMaintainer["snapshot"],
  ): Promise<void> {
    const dependencies = this.#dependencies;
    this.#snapshotTaker.onListed(manifestsOf(listing).at(-1)?.name);
    const isRepairUnderWay = snapshotBeforeListing === null;
    if (isRepairUnderWay) return;

    const { recipientsId } = dependencies.codec;
    const result = await audit(dependencies, this.timeline, listing, lastSequence).catch(
      (error: unknown) => {
        if (isUnreadable(error)) return error;
        throw error;
      },
    );
    // The result is out of date if a snapshot was committed or given up meanwhile.
    if (this.snapshot !== snapshotBeforeListing) return;
    if (result instanceof BackupError) {
      this.#onFlaw(result);
      return;
    }

    this.snapshot = result;
    this.#snapshotRecipientsId = recipientsId;
    this.#auditOlderPart(listing, lastSequence);
  }

  /**
   * Reports a new loss among the older snapshots and frames. No snapshot can repair such a loss,
   * and the newest state does not suffer from it.
   */
  #auditOlderPart(listing: Listing, lastSequence: number): void {
    const { clock, writer, log, options } = this.#dependencies;
    const oldestSnapshot = completeSnapshots(listing)[0]!.name;
    const missingFrame = maybeMissingFrame(listing, oldestSnapshot.sequence, lastSequence);
    const previous = this.#oldestPart;
    this.#oldestPart = { index: oldestSnapshot.index, missingFrame };

    // Retention always leaves a snapshot from before the retention time. So if the snapshots before
    // a younger snapshot are gone, something else has removed them.
    const areSnapshotsGone = previous !== undefined && oldestSnapshot.index > previous.index;
    const hasLostSnapshots =
      areSnapshotsGone && !mayBeOlder(oldestSnapshot.at, clock.wallNow(), options.keepMs);
    const hasLostFrame = missingFrame !== undefined && missingFrame !== previous?.missingFrame;
    if (!hasLostSnapshots && !hasLostFrame) return;

    writer.onGap();
    log.warn(
      "an older part of the backup's log is missing: the newest state can be restored, and `walnut archive verify` shows which earlier ones",
      { timeline: this.timeline.number, frame: missingFrame ?? oldestSnapshot.sequence - 1 },
    );
  }

  /** Reports that the newest state may not be restorable, and makes a snapshot due. */
  #onFlaw(flaw: BackupError): void {
    const { log, writer } = this.#dependencies;
    log.warn("the backup needs a new snapshot, which is uploaded now", { reason: flaw.detail });
    if (flaw.code === "BACKUP_DAMAGED") writer.onGap();
    this.#flaw = flaw;
    this.snapshot = null;
  }

  async #takeSnapshot({ databaseBytes }: SourceStatus): Promise<void> {
    const { name, manifest } = await this.#snapshotTaker.take(databaseBytes);
    this.snapshot = { ...name, logBytes: manifest.logBytes };
    this.#snapshotRecipientsId = manifest.recipientsId;
    this.#flaw = undefined;
    this.#dependencies.writer.onSnapshotUploaded(manifest.bytes);
  }

  async #rehearse({ databaseBytes }: SourceStatus): Promise<void> {
    const { clock, log, scratch, source, writer } = this.#dependencies;
    const startedAt = clock.now();
    const database = await scratch.pathFor(databaseBytes);
    try {
      this.#pacer.check();
      await this.#ledger.onBeginning();
      const result = await rehearse(this.#dependencies, {
        source,
        timeline: this.timeline,
        database,
        untilDurable: async (index) => {
          await this.#untilDurable(index);
        },
        pace: this.#pacer.pace,
      });
      this.#failedRehearsals = 0;
      log.info("rehearsed a restore", { ...result, took: formatDuration(clock.now() - startedAt) });
      await this.#recordOutcome(result);
    } catch (error) {
      // An outage or a cancellation says nothing about the backup, and is no outcome.
      if (!isFaultOfBackup(error)) {
        await this.#ledger.onAbandoned();
        throw error;
      }

      this.#failedRehearsals++;
      if (error.code === "BACKUP_DAMAGED") writer.onGap();
      this.snapshot = null;
      await this.#recordOutcome({ outcome: "failed", index: 0 });
      error.addAdvice("A new snapshot is uploaded");
      throw error;
    } finally {
      await scratch.remove(database);
    }
  }

  /** Records the outcome of a rehearsal, unless the maintainer has ended. */
  async #recordOutcome(result: Omit<Rehearsal, "at">): Promise<void> {
    this.#pacer.check();
    await this.#ledger.onOutcome(result);
  }

  /** Waits until the writer is attached and has uploaded the entry `index`. Throws after `end`. */
  async #untilDurable(index: number): Promise<FrameAppender> {
    const { writer, options } = this.#dependencies;
    for (;;) {
      this.#pacer.check();
      const { appender } = writer;
      if (appender !== undefined && appender.head.position.index >= index) return appender;
      await this.#pacer.pause(options.uploadMs / 4);
    }
  }
}

/** Whether the error of a rehearsal shows that a restore would fail, or would give other keys. */
function isFaultOfBackup(error: unknown): error is BackupError {
  return isUnreadable(error) || (error instanceof BackupError && error.code === "BACKUP_DIFFERS");
}
