/**
 * The snapshot with which a running member begins a timeline.
 *
 * Copying and uploading a large `db` takes long, and the attempt to begin the timeline
 * (`attacher.ts`) may fail at any step. So the local copy and the upload are kept, and the next
 * attempt goes on from the step that has failed.
 */
import { readRevisionBumps } from "../../../../storage/data-directory/revision-bumps.ts";
import type { BackupSource, SourceStatus } from "../../../service/contract.ts";
import type { BackupDependencies } from "../../dependencies.ts";
import type { TimelineRecord } from "../../format/records.ts";
import { Timeline } from "../../reading/timeline.ts";
import type { BackupOptions } from "../options.ts";
import type { Pacer } from "../pacer.ts";
import type { ScratchSpace } from "../scratch-space.ts";
import {
  commitSnapshot,
  copySource,
  FIRST_POSITION,
  uploadSnapshot,
  type DatabaseCopy,
  type UploadedSnapshot,
} from "../snapshots.ts";
import { commitTimeline, nextTimelineRecord } from "./begin-timeline.ts";
import { hasEntryAfter, proofAt } from "./compare-log.ts";
import { countOwnWrites, type OwnLog } from "./count-writes.ts";
import { positionOf } from "./finding.ts";
import type { NewestTimeline } from "./newest-timeline.ts";

export interface FirstSnapshotDependencies extends BackupDependencies {
  readonly source: BackupSource;
  readonly options: BackupOptions;
  readonly scratch: ScratchSpace;
  readonly pacer: Pacer;
}

/** An uploaded snapshot whose timeline has not begun yet. Its manifest has that timeline's record. */
interface PendingUpload extends UploadedSnapshot {
  /** The ID of the timeline that the new timeline is to follow. Undefined for an empty bucket. */
  readonly previousTimelineId: string | undefined;
  hasManifest: boolean;
}

export class FirstSnapshot {
  readonly #dependencies: FirstSnapshotDependencies;
  #copy: DatabaseCopy | undefined;
  /** The upload of `#copy`. */
  #upload: PendingUpload | undefined;

  constructor(dependencies: FirstSnapshotDependencies) {
    this.#dependencies = dependencies;
  }

  /** Whether a copy of `db` takes up scratch space, which `drop` frees. */
  get hasCopy(): boolean {
    return this.#copy !== undefined;
  }

  /**
   * Copies `db` and uploads it for the timeline after `previous`, as far as an earlier call has not
   * done so.
   *
   * @returns the size of the uploaded object
   * @throws BackupError, DiskError
   */
  async upload(
    status: SourceStatus,
    previous: NewestTimeline | undefined,
    cause: TimelineRecord["cause"],
  ): Promise<number> {
    const dependencies = this.#dependencies;
    const { disk, pacer, source } = dependencies;
    const { walDir, memberDir } = source;

    // After a gap, the history goes on, so the new timeline must not begin before the last one
    // ends.
    const indexMin = cause === "gap" ? positionOf(previous!).index : 0;
    const copy = await this.#usableCopy(status, indexMin);

    const previousTimelineId = previous?.end.timelineId;
    const earlierUpload = this.#upload;
    const isUploaded =
      earlierUpload?.manifest.timeline.cause === cause &&
      earlierUpload.previousTimelineId === previousTimelineId;
    if (isUploaded) return earlierUpload.manifest.bytes;

    // Describe the timeline's start. That needs a status from after the copy.
    const { index, at } = copy;
    const newStatus = await source.status();
    const { clusterId, voters, memberIds, revision, movedTo } = newStatus;
    const proof = await proofAt(disk, walDir, newStatus, index);
    const start = { index, at, ...proof, voters, memberIds, revision, movedTo, logBytes: 0 };
    const logUpToCopy = { ...newStatus, walDir, memberDir, appliedIndex: index };
    const earlyWrites = await this.#countEarlyWrites(logUpToCopy, previous, cause);
    const content = { clusterId, cause, start, earlyWrites };
    const record = nextTimelineRecord(dependencies, previous, content);

    const snapshot = await uploadSnapshot(dependencies, record, copy, FIRST_POSITION, pacer.pace);
    this.#upload = { ...snapshot, previousTimelineId, hasManifest: false };
    return snapshot.manifest.bytes;
  }

  /**
   * Completes the snapshot of `upload`, seals the previous timeline, and begins the new timeline.
   *
   * @param isForOtherHistory as for `seal`
   * @returns undefined if another writer was first
   */
  async commit(
    previous: NewestTimeline | undefined,
    isForOtherHistory?: boolean,
  ): Promise<Timeline | undefined> {
    const dependencies = this.#dependencies;
    const upload = this.#upload!;
    if (!upload.hasManifest) {
      await commitSnapshot(dependencies, upload);
      upload.hasManifest = true;
    }

    const record = upload.manifest.timeline;
    const isCommitted = await commitTimeline(dependencies, previous, record, isForOtherHistory);
    await this.drop();
    return isCommitted ? new Timeline(dependencies, record) : undefined;
  }

  /** Removes the local copy, and forgets the upload. Its objects stay in the bucket. */
  async drop(): Promise<void> {
    const copy = this.#copy;
    this.#copy = undefined;
    this.#upload = undefined;
    if (copy !== undefined) await this.#dependencies.scratch.remove(copy.path);
  }

  /** Returns the value for `TimelineRecord.earlyWrites`. */
  async #countEarlyWrites(
    ownLog: OwnLog,
    previous: NewestTimeline | undefined,
    cause: TimelineRecord["cause"],
  ): Promise<number | undefined> {
    if (cause === "restore") return countOwnWrites(this.#dependencies, ownLog, 0);
    if (cause !== "gap") return undefined;

    const previousEndIndex = positionOf(previous!).index;
    const bumps = await readRevisionBumps(this.#dependencies.disk, ownLog);
    const hasBumpSince = bumps.some(({ index }) => index > previousEndIndex);
    if (!hasBumpSince) return undefined;
    return countOwnWrites(this.#dependencies, ownLog, previousEndIndex);
  }

  /**
   * Returns a copy of `db`. The copy of an earlier attempt is used again if it is recent, if it has
   * the entry `indexMin`, and if the log still continues it. A copy that is uploaded may be older.
   */
  async #usableCopy(status: SourceStatus, indexMin: number): Promise<DatabaseCopy> {
    const { scratch, source, pacer, clock, options, disk } = this.#dependencies;
    const earlierCopy = this.#copy;
    if (earlierCopy !== undefined && earlierCopy.index >= indexMin) {
      const ageMsMax = this.#upload === undefined ? options.snapshotMsMin : options.snapshotMsMax;
      const isRecent = Math.abs(clock.wallNow() - earlierCopy.at) < ageMsMax;
      if (isRecent && (await hasEntryAfter(disk, source.walDir, status, earlierCopy.index))) {
        return earlierCopy;
      }
    }

    await this.drop();
    const path = await scratch.pathFor(status.databaseBytes);
    try {
      this.#copy = await copySource(this.#dependencies, source, path, pacer.pace);
      return this.#copy;
    } catch (error) {
      await scratch.remove(path);
      throw error;
    }
  }
}
