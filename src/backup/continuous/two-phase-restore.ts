/**
 * The restore that autopilot makes, in which the new cluster owns the backup before it serves.
 *
 * `prepare` does the slow work: it builds a data directory from the backup, and uploads the new
 * `db` as the first snapshot of the next timeline. The backup still belongs to the old cluster
 * then, so the caller can give the restore up if that cluster has returned meanwhile. `complete`
 * makes the change of the owner, which takes only a few small requests.
 */
import { hexOfBytes, hexText } from "../../base/binary/text.ts";
import { invariant } from "../../base/errors.ts";
import { formatDuration } from "../../base/go/go-values.ts";
import { layoutOf } from "../../storage/data-directory/layout.ts";
import type { BackupEnd, RestoreOrder } from "../service/contract.ts";
import { BackupError } from "../service/errors.ts";
import type { BackupDependencies } from "./dependencies.ts";
import type { TimelineRecord } from "./format/records.ts";
import { Catalog } from "./reading/catalog.ts";
import { retryWhileBusy } from "./reading/retrying-store.ts";
import type { RebuildProgress } from "./reading/progress.ts";
import { restoreBackup } from "./restore.ts";
import { commitTimeline, nextTimelineRecord } from "./writing/attach/begin-timeline.ts";
import { maybeNewestTimeline, type NewestTimeline } from "./writing/attach/newest-timeline.ts";
import type { Pacer } from "./writing/pacer.ts";
import {
  commitSnapshot,
  describeCopy,
  FIRST_POSITION,
  uploadSnapshot,
} from "./writing/snapshots.ts";

/** The least time between two log lines about the progress. */
const PROGRESS_LOG_MS = 5000;
const CLUSTER_TOKEN_BYTES = 8;

export interface PreparedRestore {
  /** The last entry of the old cluster that was restored. */
  readonly index: number;
  /** The revision at which the new cluster begins, after the revision bump. */
  readonly revision: number;
}

/** A timeline whose first snapshot is uploaded, and whose record is not written yet. */
interface PreparedTimeline {
  readonly previous: NewestTimeline | undefined;
  readonly record: TimelineRecord;
}

export class TwoPhaseRestore {
  readonly #dependencies: BackupDependencies;
  readonly #pacer: Pacer;

  #prepared: PreparedTimeline | undefined;
  /** The ID of the timeline that `complete` has begun, until the restored member runs. */
  #completedTimelineId: string | undefined;

  /** @param pacer ends a running `prepare` when it is canceled */
  constructor(dependencies: BackupDependencies, pacer: Pacer) {
    this.#dependencies = dependencies;
    this.#pacer = pacer;
  }

  /**
   * Builds the data directory, and uploads its `db`.
   *
   * @throws BackupError `BACKUP_OTHER_CLUSTER` if the backup no longer ends at `order.end`
   */
  async prepare(order: RestoreOrder): Promise<PreparedRestore> {
    const store = retryWhileBusy(this.#dependencies, (ms, error) =>
      this.#waitForBusyStore(ms, error),
    );
    const dependencies = { ...this.#dependencies, store };
    const { clock, log, random } = dependencies;
    const { end, name, peerUrls, dataDir } = order;
    const startedAt = clock.now();
    this.#prepared = undefined;

    // 1. Check that the backup is still the one by which the caller has decided to restore.
    const previous = await maybeNewestTimeline(dependencies);
    const catalog = await Catalog.maybeOpen(dependencies);
    const isUnchanged =
      catalog !== undefined && isSameEnd(catalog.end, end) && isSameEnd(previous?.end ?? end, end);
    if (!isUnchanged) {
      throw new BackupError(
        "BACKUP_OTHER_CLUSTER",
        `the backup at ${this.#dependencies.store.url} has changed since this member last read it`,
      );
    }

    // 2. Build the data directory of a cluster with one member, and with a random cluster ID.
    const restored = await restoreBackup(dependencies, catalog, {
      ...order,
      initialCluster: peerUrls.map((url) => `${name}=${url}`).join(","),
      initialAdvertisePeerUrls: peerUrls,
      initialClusterToken: hexOfBytes(random.bytes(CLUSTER_TOKEN_BYTES)),
      onProgress: this.#progressLogger(),
    });
    const { index, revision } = restored;
    for (const warning of restored.warnings) {
      log.warn("a part of the backup is damaged or cannot be used", { warning });
    }

    // 3. Upload the new `db` as the first snapshot of the next timeline. The timeline's start needs
    //    no request mark, because the random cluster ID proves that the cluster's log begins here.
    log.info("uploading the restored database, with which the next timeline begins", {
      index,
      revision,
    });
    const copy = await describeCopy(dependencies, layoutOf(dataDir).dbPath);
    const record = nextTimelineRecord(dependencies, previous, {
      clusterId: hexText(restored.clusterId),
      cause: "restore",
      start: { index: copy.index, at: copy.at, tailCrc: 0, voters: [peerUrls], logBytes: 0 },
      restore: { at: copy.at, stateAt: restored.at, index },
    });
    const { pace } = this.#pacer;
    const snapshot = await uploadSnapshot(dependencies, record, copy, FIRST_POSITION, pace);
    await commitSnapshot(dependencies, snapshot);

    this.#prepared = { previous, record };
    log.info("prepared the restore", { took: formatDuration(clock.now() - startedAt) });
    return { index, revision };
  }

  /**
   * Seals the old cluster's timeline, and begins the prepared timeline. Returns false if another
   * writer has added to the backup since `prepare`.
   */
  async complete(): Promise<boolean> {
    invariant(this.#prepared !== undefined, "a restore is prepared before it is completed");
    const { previous, record } = this.#prepared;
    const isCommitted = await commitTimeline(this.#dependencies, previous, record);
    if (isCommitted) this.#completedTimelineId = record.id;
    return isCommitted;
  }

  /**
   * Returns the ID of the timeline that `complete` has begun, and forgets it. With this ID, the
   * first writer after the restore may upload without asking the owner.
   */
  takeTimelineId(): string | undefined {
    const timelineId = this.#completedTimelineId;
    this.#completedTimelineId = undefined;
    return timelineId;
  }

  async #waitForBusyStore(pauseMs: number, { detail }: BackupError): Promise<void> {
    this.#dependencies.log.warn("the restore waits for a busy backup storage", {
      error: detail,
      pause: formatDuration(pauseMs),
    });
    await this.#pacer.pause(pauseMs);
    this.#pacer.check();
  }

  /** Returns a callback that logs the progress now and then, and throws after a cancellation. */
  #progressLogger(): (progress: RebuildProgress) => void {
    const { clock, log } = this.#dependencies;
    let loggedAt = clock.now();
    return ({ phase, done, total }) => {
      this.#pacer.check();
      if (clock.now() - loggedAt < PROGRESS_LOG_MS) return;
      loggedAt = clock.now();
      log.info("restoring the backup", { phase, percent: Math.floor((100 * done) / total) });
    };
  }
}

function isSameEnd(a: BackupEnd, b: BackupEnd): boolean {
  return a.timelineId === b.timelineId && a.sequence === b.sequence;
}
