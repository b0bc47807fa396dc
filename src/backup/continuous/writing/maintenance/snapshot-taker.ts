/**
 * Takes the leader's periodic snapshots for the backup, in the three steps of `../snapshots.ts`:
 * copy `db`, upload the copy, and write the manifest. After a failure, the next attempt goes on
 * from the step that has failed, unless the copy has grown old.
 *
 * No object is written twice under one name. An upload that has failed may still arrive later, and
 * encrypting the same file again gives other bytes, which would not match the manifest.
 */
import { formatDuration } from "../../../../base/go/go-values.ts";
import type { BackupSource } from "../../../service/contract.ts";
import type { BackupDependencies } from "../../dependencies.ts";
import type { SnapshotName } from "../../format/keys.ts";
import type { TimelineRecord } from "../../format/records.ts";
import type { FrameAppender } from "../log/frame-appender.ts";
import type { BackupOptions } from "../options.ts";
import type { Pacer } from "../pacer.ts";
import type { ScratchSpace } from "../scratch-space.ts";
import {
  commitSnapshot,
  copySource,
  uploadSnapshot,
  type DatabaseCopy,
  type FramePosition,
  type UploadedSnapshot,
} from "../snapshots.ts";

export interface SnapshotTakerDependencies extends BackupDependencies {
  readonly options: BackupOptions;
  readonly source: BackupSource;
  readonly scratch: ScratchSpace;
  readonly pacer: Pacer;
  /** Resolves when the writer is attached, and the backup has the entry `index`. */
  readonly untilDurable: (index: number) => Promise<FrameAppender>;
}

/** A local copy of `db`, with the frame at which the log continues after it. */
interface PositionedCopy extends DatabaseCopy {
  readonly position: FramePosition;
}

export class SnapshotTaker {
  readonly #dependencies: SnapshotTakerDependencies;
  readonly #record: TimelineRecord;

  /** A copy whose upload has not succeeded yet. */
  #pendingCopy: PositionedCopy | undefined;
  /** An upload whose manifest is not written yet. */
  #pendingUpload: UploadedSnapshot | undefined;
  /** When the last copy was made, on the monotonic clock. */
  #copiedAt = -Infinity;
  #newestListed: SnapshotName | undefined;

  constructor(dependencies: SnapshotTakerDependencies, record: TimelineRecord) {
    this.#dependencies = dependencies;
    this.#record = record;
  }

  /** Whether `take` must be called again, even if no snapshot is due any more. */
  get isUnfinished(): boolean {
    return this.#pendingCopy !== undefined || this.#pendingUpload !== undefined;
  }

  /** Records the newest snapshot that a listing of the bucket has shown. */
  onListed(newest: SnapshotName | undefined): void {
    this.#newestListed = newest;
  }

  /**
   * Takes a snapshot, or finishes the snapshot of a failed call. Calls must not overlap.
   *
   * @throws BackupError, DiskError, or an error of the source
   */
  async take(databaseBytes: number): Promise<UploadedSnapshot> {
    const { clock, log, untilDurable } = this.#dependencies;
    const startedAt = clock.now();
    if (this.#pendingUpload === undefined || !this.#isCopyRecent()) {
      this.#pendingUpload = await this.#upload(databaseBytes);
    }
    const snapshot = this.#pendingUpload;
    const { index, revision } = snapshot.name;

    // The manifest waits until the log up to the snapshot is uploaded. Of two clusters with this
    // ID, only one can upload that log, so only that cluster can add a snapshot.
    await untilDurable(index);
    await commitSnapshot(this.#dependencies, snapshot);
    this.#pendingUpload = undefined;

    const took = formatDuration(clock.now() - startedAt);
    log.info("uploaded a snapshot", { index, revision, bytes: snapshot.manifest.bytes, took });
    return snapshot;
  }

  /** Removes the local copy of `db`, if there is one. */
  async dropCopy(): Promise<void> {
    const copy = this.#pendingCopy;
    this.#pendingCopy = undefined;
    if (copy !== undefined) await this.#dependencies.scratch.remove(copy.path);
  }

  #isCopyRecent(): boolean {
    const { clock, options } = this.#dependencies;
    return clock.now() - this.#copiedAt < options.snapshotMsMin;
  }

  async #upload(databaseBytes: number): Promise<UploadedSnapshot> {
    const dependencies = this.#dependencies;
    const { pacer } = dependencies;
    if (this.#pendingCopy !== undefined && !this.#isCopyRecent()) await this.dropCopy();

    let copy: PositionedCopy;
    if (this.#pendingCopy === undefined) {
      copy = await this.#makeCopy(databaseBytes);
    } else {
      // A repeated upload is dated a millisecond later, so that it gets a new key.
      copy = { ...this.#pendingCopy, at: this.#pendingCopy.at + 1 };
    }
    this.#pendingCopy = copy;

    try {
      pacer.check();
      const { position } = copy;
      const snapshot = await uploadSnapshot(dependencies, this.#record, copy, position, pacer.pace);
      await this.dropCopy();
      return snapshot;
    } finally {
      // After a cancellation, no later attempt would use or remove the copy.
      if (pacer.isCanceled) await this.dropCopy();
    }
  }

  async #makeCopy(databaseBytes: number): Promise<PositionedCopy> {
    const { clock, scratch, source, pacer, untilDurable } = this.#dependencies;
    const path = await scratch.pathFor(databaseBytes);
    try {
      const copy = await copySource(this.#dependencies, source, path, pacer.pace);
      this.#copiedAt = clock.now();

      // A snapshot that replaces a snapshot of the same entry must sort after it, whatever the
      // clock says.
      const listed = this.#newestListed;
      const at = listed?.index === copy.index ? Math.max(copy.at, listed.at + 1) : copy.at;

      const appender = await untilDurable(0);
      const position = await appender.positionAfter(copy.index);
      return { ...copy, at, position };
    } catch (error) {
      await scratch.remove(path);
      throw error;
    }
  }
}
