/**
 * Makes the database from which a restored cluster goes on.
 *
 * An earlier state also has the earlier users and roles. Restoring it as it is would bring back a
 * deleted user, a revoked permission or a leaked password. So this file rebuilds the state at the
 * point that the user has chosen (a time, an index or a revision), reads the newest users and roles
 * of the same history, and withdraws again all access that was withdrawn since
 * (`recovery/replay/withdraw-access.ts`).
 *
 * _Access_ means the users, the roles and their permissions. A history can go on through several
 * timelines.
 */
import { CodedError } from "../../../base/errors.ts";
import {
  type AccessOption,
  mustBeDamage,
  type LaterAccess,
  readAccess,
  type StoredAccess,
  withdrawAccessIn,
} from "../../../recovery/replay/withdraw-access.ts";
import { BackupError, isUnreadable } from "../../service/errors.ts";
import type { BackupDependencies } from "../dependencies.ts";
import type { Catalog } from "./catalog.ts";
import { rebuildFromBackup, type PointOptions, type RebuiltPoint } from "./rebuild-from-backup.ts";
import { keepsAccess, maybeNewestSnapshot, maybeSnapshotAccess } from "./unchanged-access.ts";

export type RestorePointOptions = Omit<PointOptions, "onEnd" | "stopsAtDamage" | "skipsKeys"> &
  AccessOption;

export interface RestorePoint extends RebuiltPoint {
  /**
   * How the users and roles differ from the newest ones in the backup. Undefined if the end of the
   * newest timeline was recovered without a point, so that there is nothing to compare.
   */
  readonly access: LaterAccess | undefined;
}

/** The users and roles at the end of a timeline, as far as the timeline can be read. */
interface FinalAccess {
  /** Undefined if they were not read, or if nothing could be read. */
  readonly access: StoredAccess | undefined;
  /** The error that hides any later changes. */
  readonly fault: CodedError<string> | undefined;
}

const NOT_READ: FinalAccess = { access: undefined, fault: undefined };

/**
 * Writes the state at a point to `options.database`, without the access that was withdrawn since.
 *
 * @throws the errors of `rebuildFromBackup`
 */
export async function rebuildForRestore(
  dependencies: BackupDependencies,
  catalog: Catalog,
  options: RestorePointOptions,
): Promise<RestorePoint> {
  // 1. Rebuild the state. If it is the newest state of the backup, nothing was withdrawn since.
  const rebuilt = await rebuildFromBackup(dependencies, catalog, options);
  const lastNumber = await lastOfHistory(catalog, rebuilt.timeline);
  const newestNumber = catalog.newest.timeline.number;
  const isAtEndOfHistory = options.point === undefined && lastNumber === rebuilt.timeline;
  const isNewestHistory = lastNumber === newestNumber;
  if (isAtEndOfHistory && isNewestHistory) return { ...rebuilt, access: undefined };

  // 2. Withdraw what was withdrawn until the end of this history. `later` can be older than the
  //    rebuilt state, because its replay stops at the first damage. The rebuilt state may lie
  //    beyond that damage, if it came from a snapshot with a wrong page checksum.
  const later = isAtEndOfHistory
    ? NOT_READ
    : await readLaterAccess(dependencies, catalog, rebuilt, lastNumber, options);
  const accessAtPoint = await readAccess(dependencies, options.database);
  const isLaterNewer =
    later.access !== undefined && later.access.authRevision >= accessAtPoint.authRevision;
  const newestAccess = isLaterNewer ? later.access : accessAtPoint;
  const access = await withdrawAccessIn(dependencies, options.database, newestAccess, options);

  // 3. If the backup goes on with another history, its differences are only shown. That history may
  //    have begun from an older state, with passwords that were changed since.
  const otherHistory = isNewestHistory
    ? NOT_READ
    : await readFinalAccess(dependencies, catalog, newestNumber, options);

  const warnings = [...rebuilt.warnings];
  const fault = later.fault ?? otherHistory.fault;
  if (fault !== undefined) {
    warnings.push(
      `the newest state cannot be read (${fault.code}), so its last changes of users and roles are unknown: check them with \`walnut user list\``,
    );
  }
  if (otherHistory.access !== undefined) {
    warnings.push(
      `timeline ${lastNumber + 1} may have begun from another state, so access that was withdrawn there or later is not withdrawn here`,
    );
  }
  const newest = otherHistory.access ?? newestAccess;
  return { ...rebuilt, warnings, access: { ...access, newest } };
}

/**
 * Returns the number of the last timeline that is known to continue the history of a timeline.
 *
 * A timeline continues its predecessor after a gap, after damage, and after a restore by autopilot.
 * After a person's restore or a hand-over of the backup to another cluster, it can begin with any
 * state.
 */
export async function lastOfHistory(
  catalog: Pick<Catalog, "numbers" | "timeline">,
  firstNumber: number,
): Promise<number> {
  let lastNumber = firstNumber;
  for (const number of await catalog.numbers()) {
    if (number !== lastNumber + 1) continue;
    const { timeline } = await catalog.timeline(number);
    const { cause, restore } = timeline.record;
    // `restore` is set after a restore by autopilot. But all later timelines of that cluster repeat
    // the field, so check the cause, too.
    const isAutomaticRestore = cause === "restore" && restore !== undefined;
    if (cause === "gap" || cause === "damage" || isAutomaticRestore) lastNumber = number;
  }
  return lastNumber;
}

/**
 * Reads the users and roles at the end of the timeline `lastNumber`, which continues the rebuilt
 * state. Returns `NOT_READ` if the entries in between show that they have not changed.
 */
async function readLaterAccess(
  dependencies: BackupDependencies,
  catalog: Catalog,
  { timeline, snapshot, index }: RebuiltPoint,
  lastNumber: number,
  options: RestorePointOptions,
): Promise<FinalAccess> {
  // If there is a later snapshot, the way to the end is shorter from there.
  const newestSnapshot = await maybeNewestSnapshot(catalog, lastNumber);
  const isFromNewestSnapshot = lastNumber === timeline && newestSnapshot?.index === snapshot.index;
  if (!isFromNewestSnapshot) return readFinalAccess(dependencies, catalog, lastNumber, options);

  if (await keepsAccess(catalog, lastNumber, snapshot, index)) return NOT_READ;
  return replayForAccess(dependencies, catalog, lastNumber, options);
}

/**
 * Reads the users and roles at the end of a timeline. It avoids a replay if it can, because a
 * replay builds an index of all keys.
 *
 * @throws the errors of `replayForAccess`
 */
async function readFinalAccess(
  dependencies: BackupDependencies,
  catalog: Catalog,
  timelineNumber: number,
  options: RestorePointOptions,
): Promise<FinalAccess> {
  const download = { database: scratchPathOf(options), onProgress: options.onProgress };
  const access = await maybeSnapshotAccess(dependencies, catalog, timelineNumber, download);
  if (access !== undefined) return { access, fault: undefined };
  return replayForAccess(dependencies, catalog, timelineNumber, options);
}

/**
 * Replays a timeline to its end or to its first damage, and reads the users and roles there.
 *
 * @throws an error that another attempt may not have, such as a failure of the disk or the storage.
 *   With `restoreAccess`, the newest users and roles are only shown to the user, so such an error
 *   is returned as `fault` instead.
 */
async function replayForAccess(
  dependencies: BackupDependencies,
  catalog: Catalog,
  timelineNumber: number,
  options: RestorePointOptions,
): Promise<FinalAccess> {
  const { onProgress, acceptLoss, restoreAccess } = options;
  const database = scratchPathOf(options);
  try {
    const { damage } = await rebuildFromBackup(dependencies, catalog, {
      database,
      timeline: timelineNumber,
      onProgress,
      acceptLoss,
      stopsAtDamage: true,
      skipsKeys: true,
    });
    return { access: await readAccess(dependencies, database), fault: damage };
  } catch (error) {
    if (restoreAccess === true && error instanceof CodedError) {
      return { access: undefined, fault: error };
    }
    const mayBeTransient = error instanceof BackupError && !isUnreadable(error);
    return { access: undefined, fault: mustBeDamage(error, mayBeTransient) };
  } finally {
    // After a failed download, the file may not exist.
    await dependencies.disk.removeFile(database).catch(() => undefined);
  }
}

/** Returns the path of the scratch database with the newest state. */
function scratchPathOf({ database }: RestorePointOptions): string {
  return `${database}.newest`;
}
