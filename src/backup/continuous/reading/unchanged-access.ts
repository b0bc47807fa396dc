/**
 * Finds the users and roles at the end of a timeline without a replay, in the usual case that its
 * last entries do not change them. A restore of an earlier state needs them, so that it does not
 * bring back access that was withdrawn since (`rebuild-for-restore.ts`).
 *
 * No function here reports damage, or a storage that fails. The caller falls back on a replay,
 * which reads the same objects and reports what is wrong.
 */
import { CodedError } from "../../../base/errors.ts";
import { isAccessEntry } from "../../../recovery/replay/newest-access.ts";
import { readAccess, type StoredAccess } from "../../../recovery/replay/withdraw-access.ts";
import type { BackupDependencies } from "../dependencies.ts";
import type { SnapshotName } from "../format/keys.ts";
import { downloadBase, type BaseOptions } from "./base-snapshot.ts";
import type { Catalog } from "./catalog.ts";

/** Returns the newest snapshot of a timeline, or undefined if it has none or cannot be listed. */
export function maybeNewestSnapshot(
  catalog: Catalog,
  timelineNumber: number,
): Promise<SnapshotName | undefined> {
  return undefinedOnFailure(async () => {
    const { timeline } = await catalog.timeline(timelineNumber);
    const snapshots = await timeline.snapshots();
    return snapshots.at(-1);
  });
}

/**
 * Whether a timeline can be read from a snapshot to its end, and changes no user or role after the
 * entry `index`.
 */
export async function keepsAccess(
  catalog: Catalog,
  timelineNumber: number,
  snapshot: SnapshotName,
  index: number,
): Promise<boolean> {
  const isKept = await undefinedOnFailure(async () => {
    const { timeline, end } = await catalog.timeline(timelineNumber);
    let lastIndex = index;
    for await (const frame of timeline.frames({ sequence: snapshot.sequence, index }, end)) {
      const entries = await timeline.entries(frame);
      if (entries.some((entry) => entry.index > index && isAccessEntry(entry))) return false;
      lastIndex = frame.header.position.index;
    }
    await timeline.checkEnd(end, snapshot, lastIndex);
    return true;
  });
  return isKept === true;
}

/**
 * Returns the users and roles of a timeline's newest snapshot, if it is intact and no later entry
 * changes them. The snapshot is downloaded to `database`, and removed again.
 */
export async function maybeSnapshotAccess(
  dependencies: BackupDependencies,
  catalog: Catalog,
  timelineNumber: number,
  { database, onProgress }: Pick<BaseOptions, "database" | "onProgress">,
): Promise<StoredAccess | undefined> {
  const snapshot = await maybeNewestSnapshot(catalog, timelineNumber);
  if (snapshot === undefined) return undefined;
  if (!(await keepsAccess(catalog, timelineNumber, snapshot, snapshot.index))) return undefined;
  try {
    return await undefinedOnFailure(async () => {
      const { timeline } = await catalog.timeline(timelineNumber);
      const download = { database, candidates: [snapshot], onProgress };
      const intactOnly = { acceptsMismatch: false, onSkipped: (): void => undefined };
      await downloadBase(dependencies, timeline, download, intactOnly);
      return readAccess(dependencies, database);
    });
  } finally {
    // After a failed download, the file may not exist.
    await dependencies.disk.removeFile(database).catch(() => undefined);
  }
}

/** Returns the result of `read`, or undefined if it fails for any reason other than a bug. */
async function undefinedOnFailure<Value>(read: () => Promise<Value>): Promise<Value | undefined> {
  try {
    return await read();
  } catch (error) {
    if (error instanceof CodedError) return undefined;
    throw error;
  }
}
