/** Makes the database from which a cluster goes on: the state at a point, without the access that was withdrawn since. */
import { CodedError } from "../../../base/errors.js";
import { DiskError } from "../../../base/platform/index.js";
import {
  readAccess,
  withdrawAccessIn,
  type AccessOption,
  type LaterAccess,
  type StoredAccess,
} from "../../../recovery/replay/index.js";
import { BackupError, isUnreadable } from "../../service/index.js";
import type { BackupDependencies } from "../dependencies.js";
import type { Catalog } from "./catalog.js";
import { rebuildPoint, type PointOptions, type RebuiltPoint } from "./rebuild-point.js";

export type RecoverPointOptions = Omit<PointOptions, "onEnd" | "stopsAtDamage"> & AccessOption;

export interface RecoveredPoint extends RebuiltPoint {
  /** Set if the backup has a later state that can be read. */
  readonly access: LaterAccess | undefined;
}

/** The newest users and roles that can be read, and the error that hides any newer ones. */
interface Newest {
  readonly access: StoredAccess | undefined;
  readonly fault: CodedError<string> | undefined;
}

/** @throws as `rebuildPoint` */
export async function recoverPoint(
  d: BackupDependencies,
  catalog: Catalog,
  options: RecoverPointOptions,
): Promise<RecoveredPoint> {
  const rebuilt = await rebuildPoint(d, catalog, options);
  const isNewestTimeline = rebuilt.timeline === catalog.newest.timeline.number;
  if (options.point === undefined && isNewestTimeline) return { ...rebuilt, access: undefined };
  const { access: newest, fault } = await readNewest(d, catalog, options);
  // Damage can end the newest state before a point that was reached from a snapshot with a wrong sum.
  const isLater = newest !== undefined && (!isNewestTimeline || newest.index >= rebuilt.index);
  const access = isLater ? await withdrawAccessIn(d, options.database, newest, options) : undefined;
  const warnings = [...rebuilt.warnings];
  if (fault !== undefined)
    warnings.push(
      `the newest state cannot be read (${fault.code}), so its last changes of users and roles are unknown: check them with \`walnut user list\``,
    );
  return { ...rebuilt, warnings, access };
}

/** Damage after the point must not prevent the recovery. A store or a disk that fails does, because another attempt can read more. */
async function readNewest(d: BackupDependencies, catalog: Catalog, options: RecoverPointOptions): Promise<Newest> {
  const { onProgress, acceptLoss } = options;
  const database = `${options.database}.newest`;
  try {
    const { damage } = await rebuildPoint(d, catalog, { database, onProgress, acceptLoss, stopsAtDamage: true });
    return { access: await readAccess(d, database), fault: damage };
  } catch (error) {
    const mayPass = error instanceof DiskError || (error instanceof BackupError && !isUnreadable(error));
    if (mayPass || !(error instanceof CodedError)) throw error;
    return { access: undefined, fault: error };
  } finally {
    await d.disk.removeFile(database).catch(() => undefined); // it may not exist
  }
}
