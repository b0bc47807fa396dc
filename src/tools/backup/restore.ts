/**
 * Makes the data directory of a new cluster from a backup. It only reads the store. A note in the directory lets the new cluster continue the
 * backup, if that has not grown since.
 */
import { joinPath, publishFile } from "../../base/platform/index.js";
import type { BackupEnd } from "../../server/backup/index.js";
import { layoutOf } from "../../storage/data-directory/index.js";
import { hexText } from "../../base/text.js";
import { restoreSnapshot, type Restored, type RestoreDependencies, type RestoreOptions } from "../restore/index.js";
import type { BackupDependencies } from "./dependencies.js";
import { encodeRecord, SUCCESSION_FILE, type Succession } from "./format/records.js";
import { rebuild, type RebuildOptions, type Rebuilt } from "./reading/rebuild.js";
import type { Timeline } from "./reading/timeline.js";

/** More revisions than a cluster can have made after its backup's end, so that none is seen twice by a client. */
export const REVISION_BUMP = 1_000_000_000;

export interface BackupRestoreOptions extends Omit<RestoreOptions, "snapshot" | "skipHashCheck" | "bumpRevision"> {
  /** The newest timeline, and its end. */
  readonly newest: Timeline;
  readonly end: BackupEnd;
  /** The state to restore; by default that at `end`. */
  readonly point?: Pick<RebuildOptions, "index" | "isDone"> & { readonly timeline: Timeline };
  /** Path of a scratch file, which is removed. */
  readonly scratch: string;
  readonly onProgress?: RebuildOptions["onProgress"];
}

/** `revision` is the raised one. */
export type BackupRestored = Restored & Rebuilt;

/**
 * The IDs of the new cluster depend on the state, so members that were restored to different ones reject each other.
 *
 * @throws BackupError, RestoreError, DiskError; no files are left then
 */
export async function restoreBackup(
  d: BackupDependencies & RestoreDependencies,
  options: BackupRestoreOptions,
): Promise<BackupRestored> {
  const { newest, end, point = { timeline: newest }, scratch: database, onProgress } = options;
  const { timeline } = point;
  try {
    const ownEnd = timeline.number === newest.number ? end : await timeline.end();
    const rebuilt = await rebuild(d, timeline, { ...point, database, end: ownEnd, ...(onProgress && { onProgress }) });
    const seen = (await newest.snapshots()).at(-1)?.revision ?? 0; // higher for an earlier point
    const bumpRevision = REVISION_BUMP + Math.max(0, seen - rebuilt.revision);
    const initialClusterToken = [
      options.initialClusterToken,
      end.timelineId,
      end.sequence,
      timeline.number,
      rebuilt.index,
    ].join(" ");
    const restored = await restoreSnapshot(d, {
      ...options,
      initialClusterToken,
      snapshot: database,
      skipHashCheck: true,
      bumpRevision,
    });
    const note: Succession = { ...end, clusterId: hexText(restored.clusterId) };
    const path = joinPath(layoutOf(options.dataDir).memberDir, SUCCESSION_FILE);
    await publishFile(d.disk, `${path}.tmp`, path, (file) => file.write([encodeRecord(note)], 0));
    return { ...restored, ...rebuilt, revision: rebuilt.revision + bumpRevision };
  } finally {
    await d.disk.removeFile(database).catch(() => undefined); // it may not exist
  }
}
