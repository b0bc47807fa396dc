/**
 * Makes the database from which a cluster goes on: the state at a point, without the access that
 * was withdrawn since.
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
import { rebuildPoint, type PointOptions, type RebuiltPoint } from "./rebuild-point.ts";
import { keepsAccess, maybeNewestSnapshot, maybeSnapshotAccess } from "./unchanged-access.ts";

export type RecoverPointOptions = Omit<PointOptions, "onEnd" | "stopsAtDamage" | "skipsKeys"> &
  AccessOption;

export interface RecoveredPoint extends RebuiltPoint {
  /** Set if the backup has another state that can be read. */
  readonly access: LaterAccess | undefined;
}

/** The last users and roles of a timeline that can be read, and the error that hides any later ones. */
interface End {
  readonly access: StoredAccess | undefined;
  readonly fault: CodedError<string> | undefined;
}

const NOT_READ: End = { access: undefined, fault: undefined };

/** @throws as `rebuildPoint` */
export async function recoverPoint(
  d: BackupDependencies,
  catalog: Catalog,
  options: RecoverPointOptions,
): Promise<RecoveredPoint> {
  const rebuilt = await rebuildPoint(d, catalog, options);
  const last = await lastOfHistory(catalog, rebuilt.timeline);
  const isAtEnd = options.point === undefined && last === rebuilt.timeline;
  const isNewest = last === catalog.newest.timeline.number;
  if (isAtEnd && isNewest) return { ...rebuilt, access: undefined };

  const later = isAtEnd ? NOT_READ : await readLaterEnd(d, catalog, rebuilt, last, options);
  const own = await readAccess(d, options.database);
  // Damage can end the later state before a point that was reached from a snapshot with a wrong
  // sum.
  const newest =
    later.access !== undefined && later.access.authRevision >= own.authRevision
      ? later.access
      : own;
  const access = await withdrawAccessIn(d, options.database, newest, options);

  // Another history may have begun from an older state, with passwords that were changed since. So
  // its differences are only shown.
  const other = isNewest
    ? NOT_READ
    : await readEnd(d, catalog, catalog.newest.timeline.number, options);
  const fault = later.fault ?? other.fault;
  const warnings = [...rebuilt.warnings];
  if (fault !== undefined) {
    warnings.push(
      `the newest state cannot be read (${fault.code}), so its last changes of users and roles are unknown: check them with \`walnut user list\``,
    );
  }
  if (other.access !== undefined) {
    warnings.push(
      `timeline ${last + 1} may have begun from another state, so access that was withdrawn there or later is not withdrawn here`,
    );
  }
  return { ...rebuilt, warnings, access: { ...access, newest: other.access ?? newest } };
}

/**
 * The last timeline that is known to go on from this one. After a person's restore or a hand-over,
 * one can begin with any state.
 */
export async function lastOfHistory(
  catalog: Pick<Catalog, "numbers" | "timeline">,
  first: number,
): Promise<number> {
  let last = first;
  for (const number of await catalog.numbers()) {
    if (number !== last + 1) continue;
    const { cause, restore } = (await catalog.timeline(number)).timeline.record;
    // Later timelines of that cluster repeat the field.
    const isAutomatic = cause === "restore" && restore !== undefined;
    if (cause === "gap" || cause === "damage" || isAutomatic) last = number;
  }
  return last;
}

/**
 * The end of the timeline `last`, which continues the rebuilt state. It is not read if it has the
 * same users and roles.
 */
async function readLaterEnd(
  d: BackupDependencies,
  catalog: Catalog,
  { timeline, snapshot, index }: RebuiltPoint,
  last: number,
  options: RecoverPointOptions,
): Promise<End> {
  // From a later snapshot, the way to the end is shorter.
  const newestSnapshot = await maybeNewestSnapshot(catalog, last);
  const isFromNewestSnapshot = last === timeline && newestSnapshot?.index === snapshot.index;
  if (!isFromNewestSnapshot) return readEnd(d, catalog, last, options);

  if (await keepsAccess(catalog, last, snapshot, index)) return NOT_READ;
  return replayEnd(d, catalog, last, options);
}

/** Avoids a replay if it can, because that builds an index of all keys. @throws as `replayEnd` */
async function readEnd(
  d: BackupDependencies,
  catalog: Catalog,
  timeline: number,
  options: RecoverPointOptions,
): Promise<End> {
  const download = { database: newestPathOf(options), onProgress: options.onProgress };
  const access = await maybeSnapshotAccess(d, catalog, timeline, download);
  if (access !== undefined) return { access, fault: undefined };
  return replayEnd(d, catalog, timeline, options);
}

/** The path of the scratch database with the newest state. */
function newestPathOf({ database }: RecoverPointOptions): string {
  return `${database}.newest`;
}

/** @throws as `mustBeDamage`, unless the result would only be shown */
async function replayEnd(
  d: BackupDependencies,
  catalog: Catalog,
  timeline: number,
  options: RecoverPointOptions,
): Promise<End> {
  const { onProgress, acceptLoss, restoreAccess } = options;
  const database = newestPathOf(options);
  try {
    const wanted = {
      database,
      timeline,
      onProgress,
      acceptLoss,
      stopsAtDamage: true,
      skipsKeys: true,
    };
    const { damage } = await rebuildPoint(d, catalog, wanted);
    return { access: await readAccess(d, database), fault: damage };
  } catch (error) {
    if (restoreAccess === true && error instanceof CodedError) {
      return { access: undefined, fault: error };
    }
    return {
      access: undefined,
      fault: mustBeDamage(error, error instanceof BackupError && !isUnreadable(error)),
    };
  } finally {
    await d.disk.removeFile(database).catch(() => undefined); // it may not exist
  }
}
