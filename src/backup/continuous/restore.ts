/**
 * Makes the data directory of a new cluster from a backup. It only reads the store. A note in the directory lets the new cluster continue the
 * backup, if that has not grown since. A copy gets no such note.
 *
 * All files are made in one folder on the directory's file system, and the complete ones are renamed:
 *
 *     DIR.restoring/data                →  DIR
 *     DIR/member.restoring/data/member  →  DIR/member    if DIR exists: it may be a mount point
 */
import { joinPath, parentPath } from "../../base/platform/index.js";
import { CodedError } from "../../base/errors.js";
import { hexText } from "../../base/binary/text.js";
import { BackupError } from "../service/index.js";
import { layoutOf, type CopyOrigin } from "../../storage/data-directory/index.js";
import {
  accessOf,
  checkRestore,
  makeTemporaryFolder,
  maybeMoved,
  restoreSnapshot,
  type Access,
  type Restored,
  type RestoreDependencies,
  type RestoreOptions,
} from "../../recovery/restore/index.js";
import type { BackupDependencies } from "./dependencies.js";
import { writeNote } from "./writing/attach/attach-facts.js";
import type { Catalog } from "./reading/catalog.js";
import { rebuildPoint, type PointOptions, type RebuiltPoint } from "./reading/rebuild-point.js";

/** More revisions than a cluster can have made after its backup's end, so that none is seen twice by a client. */
export const REVISION_BUMP = 1_000_000_000;

export interface BackupRestoreOptions
  extends
    Omit<RestoreOptions, "snapshot" | "skipHashCheck" | "bumpRevision">,
    Omit<PointOptions, "database" | "onEnd"> {
  /** The revision is raised by at least this. */
  readonly bumpRevisionMin?: number;
}

/** `revision` is the revision after it was raised. */
export type BackupRestored = Restored &
  RebuiltPoint & {
    readonly raisedBy: number;
    /** Set if an earlier state was asked for: its users and roles, and those of the newest state or why that cannot be read. */
    readonly access: { readonly restored: Access; readonly newest: Access | CodedError<string> } | undefined;
  };

/**
 * The IDs of the new cluster depend on the state, so members that were restored to different ones reject each other.
 *
 * @throws BackupError, RestoreError, DiskError; no files are left then
 */
export async function restoreBackup(
  d: BackupDependencies & RestoreDependencies,
  catalog: Catalog,
  options: BackupRestoreOptions,
): Promise<BackupRestored> {
  const { disk } = d;
  const { dataDir, walDir } = options;
  await checkRestore(d, options); // fail before the long download
  const exists = (await disk.stat(dataDir)) !== undefined;
  const partOf = (folder: string): string => (exists ? layoutOf(folder).memberDir : folder);
  const final = partOf(dataDir);
  const work = await makeTemporaryFolder(disk, final, []);
  options.onFolder?.(work);
  const made: string[] = [];
  try {
    const [database, staged] = [joinPath(work, "db"), joinPath(work, "data")];
    const { access: restoredAccess, ...rebuilt } = await rebuildWithAccess(d, catalog, { ...options, database });
    const raisedBy = Math.max(options.bumpRevisionMin ?? 0, await bumpFor(catalog, rebuilt));
    const revision = rebuilt.revision + raisedBy;
    if (!Number.isSafeInteger(2 * revision))
      throw new BackupError(
        "BACKUP_SETTING_INVALID",
        `the revision cannot be raised by ${raisedBy}: choose a smaller --bump-revision`,
      );
    const { timelineId, sequence } = catalog.end;
    const state = [timelineId, sequence, rebuilt.timeline, rebuilt.index, revision];
    const restored = await restoreSnapshot(d, {
      ...options,
      dataDir: staged,
      walDir: walDir && (maybeMoved(walDir, final, partOf(staged)) ?? walDir),
      initialClusterToken: [options.initialClusterToken, ...state].join(" "),
      snapshot: database,
      copyOf: options.copyOf && (await withSource(options.copyOf, d.store.url, catalog)),
      skipHashCheck: true,
      bumpRevision: raisedBy,
    });
    if (walDir !== undefined) made.push(walDir);
    if (options.copyOf === undefined)
      await writeNote(d, layoutOf(staged), { timelineId, sequence, clusterId: hexText(restored.clusterId) });
    const isEarlier = options.point !== undefined || rebuilt.timeline !== catalog.newest.timeline.number;
    const access = isEarlier
      ? {
          restored: restoredAccess,
          newest: await newestAccess(d, catalog, { database, onProgress: options.onProgress }),
        }
      : undefined;
    await disk.rename(partOf(staged), final);
    made.push(final);
    await disk.removeTree(work);
    await disk.syncFolder(parentPath(final));
    return { ...restored, ...rebuilt, revision, raisedBy, access };
  } catch (error) {
    for (const path of [work, ...made]) await disk.removeTree(path).catch(() => undefined); // the first failure is the one to report
    throw error;
  }
}

async function rebuildWithAccess(
  d: BackupDependencies,
  catalog: Catalog,
  options: PointOptions,
): Promise<RebuiltPoint & { readonly access: Access }> {
  let access!: Access;
  const onEnd: PointOptions["onEnd"] = ({ tables }) => Promise.resolve(void (access = accessOf(tables.auth)));
  return { ...(await rebuildPoint(d, catalog, { ...options, onEnd })), access };
}

/** Comparing states, unlike reading the log, also finds the changes in gaps and later timelines. Damage there must not prevent the restore. */
async function newestAccess(
  d: BackupDependencies,
  catalog: Catalog,
  options: PointOptions,
): Promise<Access | CodedError<string>> {
  try {
    return (await rebuildWithAccess(d, catalog, options)).access;
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    return error;
  }
}

/** The source may have moved since the restored state. */
async function withSource({ peerUrls }: CopyOrigin, url: string, catalog: Catalog): Promise<CopyOrigin> {
  const { voters } = await catalog.lastPosition();
  return { peerUrls: [...peerUrls, ...voters.flat()], backupUrl: url };
}

/** Clients have also seen the revisions after an earlier point. A timeline that has lost its snapshots may have begun with a restore. */
async function bumpFor(catalog: Catalog, { timeline: restored, revision }: RebuiltPoint): Promise<number> {
  let seen = revision;
  for (const number of (await catalog.numbers()).filter((each) => each >= restored)) {
    const last = (await (await catalog.timeline(number)).timeline.snapshots()).at(-1);
    seen = Math.max(seen, last?.revision ?? seen + REVISION_BUMP);
  }
  return REVISION_BUMP + seen - revision;
}
