/**
 * Rebuilds the database at a point that a person has named. It chooses the timeline that has the
 * point, rejects a point that the timeline does not reach, and collects the warnings to print.
 */
import { BackupError } from "../../service/errors.ts";
import type { BackupDependencies } from "../dependencies.ts";
import { timeText } from "./advice.ts";
import type { BackupPoint } from "./backup-point.ts";
import { skippedSnapshotWarning } from "./base-snapshot.ts";
import type { Catalog } from "./catalog.ts";
import {
  rebuildFromTimeline,
  type RebuildOptions,
  type RebuiltState,
} from "./rebuild-from-timeline.ts";
import { headOrFault } from "./timeline.ts";

export interface PointOptions extends Pick<
  RebuildOptions,
  "database" | "point" | "onProgress" | "onEnd" | "acceptLoss" | "stopsAtDamage" | "skipsKeys"
> {
  /**
   * The number of the timeline to read. By default it is the timeline that was current at the time
   * of `point`, or the newest timeline if the point is no time.
   */
  readonly timeline?: number | undefined;
}

export interface RebuiltPoint extends RebuiltState {
  /** The number of the timeline that was read. */
  readonly timeline: number;
  /** Sentences about damage that has not prevented the rebuild, and about the choice of the point. */
  readonly warnings: readonly string[];
}

/**
 * Writes the state at a point to `options.database`.
 *
 * @throws BackupError, with `BACKUP_NOT_FOUND` if the timeline lacks the point
 * @throws DiskError
 */
export async function rebuildFromBackup(
  dependencies: BackupDependencies,
  catalog: Catalog,
  options: PointOptions,
): Promise<RebuiltPoint> {
  const { database, onProgress, onEnd, acceptLoss, stopsAtDamage, skipsKeys } = options;
  const chosen = await catalog.choose(options.timeline, options.point);
  const { timeline, end } = chosen;
  // If a clock was set back, the catalog has already turned the time into an index.
  const point = chosen.index === undefined ? options.point : { index: chosen.index };

  return withAdviceOnOtherTimelines(catalog, timeline.number, async () => {
    const rebuilt = await rebuildFromTimeline(dependencies, timeline, {
      database,
      end,
      point,
      onProgress,
      onEnd,
      acceptLoss,
      stopsAtDamage,
      skipsKeys,
      adviceWithoutSnapshot: () => catalog.adviceBefore(timeline.number),
    });
    if (!isReached(point, rebuilt)) {
      throw new BackupError(
        "BACKUP_NOT_FOUND",
        `timeline ${timeline.number} of ${dependencies.store.url} ends with entry ${rebuilt.index} ` +
          `(revision ${rebuilt.revision}, ${timeText(rebuilt.at)}): choose an earlier point`,
      );
    }

    const warnings = [
      ...chosen.warnings,
      ...rebuilt.skipped.map(skippedSnapshotWarning),
      ...rebuilt.findings,
    ];

    // If the snapshot comes after the last frame, the rebuild has read no frame. So it has not
    // noticed if the last frame is lost, and that is checked here.
    if (rebuilt.snapshot.sequence > end.sequence) {
      const head = await headOrFault(timeline, end);
      if (head instanceof BackupError) {
        warnings.push(
          `${head.detail}. The snapshot of ${timeText(rebuilt.at)} has its entries, but any later ones may have been lost with it`,
        );
      }
    }
    return { ...rebuilt, timeline: timeline.number, warnings };
  });
}

/**
 * Runs `work`. If it fails because the timeline lacks the point, the error names the other
 * timelines.
 */
async function withAdviceOnOtherTimelines<Value>(
  catalog: Catalog,
  timelineNumber: number,
  work: () => Promise<Value>,
): Promise<Value> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof BackupError) || error.code !== "BACKUP_NOT_FOUND") throw error;
    const advice = await catalog.maybeOthersAdvice(timelineNumber);
    if (advice !== undefined) error.addAdvice(advice);
    throw error;
  }
}

/** Whether a rebuild has reached its point. A time after the last entry means the last entry. */
function isReached(point: BackupPoint | undefined, { index, revision }: RebuiltState): boolean {
  if (point === undefined || "time" in point) return true;
  return "index" in point ? index >= point.index : revision >= point.revision;
}
