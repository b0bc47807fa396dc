/** Makes the database from which a cluster goes on: the state at a point, without the access that was withdrawn since. */
import { CodedError } from "../../../base/errors.js";
import { mayChangeAccess } from "../../../base/proto/entry-parts.js";
import { EntryType } from "../../../base/proto/raft.js";
import {
  asDamage,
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

export type RecoverPointOptions = Omit<PointOptions, "onEnd" | "stopsAtDamage" | "skipsKeys"> & AccessOption;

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

  const isUnchanged = isAtEnd || (last === rebuilt.timeline && (await keepsAccess(catalog, rebuilt)));
  const later = isUnchanged ? NOT_READ : await readEnd(d, catalog, last, options);
  const own = await readAccess(d, options.database);
  // Damage can end the later state before a point that was reached from a snapshot with a wrong sum.
  const newest = later.access !== undefined && later.access.authRevision >= own.authRevision ? later.access : own;
  const access = await withdrawAccessIn(d, options.database, newest, options);

  // Another history may have begun from an older state, with passwords that were changed since. So its differences are only shown.
  const other = isNewest ? NOT_READ : await readEnd(d, catalog, catalog.newest.timeline.number, options);
  const fault = later.fault ?? other.fault;
  const warnings = [...rebuilt.warnings];
  if (fault !== undefined)
    warnings.push(
      `the newest state cannot be read (${fault.code}), so its last changes of users and roles are unknown: check them with \`walnut user list\``,
    );
  if (other.access !== undefined)
    warnings.push(
      `timeline ${last + 1} may have begun from another state, so access that was withdrawn there or later is not withdrawn here`,
    );
  return { ...rebuilt, warnings, access: { ...access, newest: other.access ?? newest } };
}

/** The last timeline that is known to go on from this one. After a person's restore or a hand-over, one can begin with any state. */
export async function lastOfHistory(catalog: Pick<Catalog, "numbers" | "timeline">, first: number): Promise<number> {
  let last = first;
  for (const number of await catalog.numbers()) {
    if (number !== last + 1) continue;
    const { cause, restore } = (await catalog.timeline(number)).timeline.record;
    const isAutomatic = cause === "restore" && restore !== undefined; // later timelines of that cluster repeat the field
    if (cause === "gap" || cause === "damage" || isAutomatic) last = number;
  }
  return last;
}

/** Whether the rest of the timeline can be read, and changes no user or role. The newest state then need not be made. */
async function keepsAccess(catalog: Catalog, { timeline: number, snapshot, index }: RebuiltPoint): Promise<boolean> {
  try {
    const { timeline, end } = await catalog.timeline(number);
    // From a later snapshot, the way to the end is shorter.
    if ((await timeline.snapshots()).at(-1)?.index !== snapshot.index) return false;
    let last = index;
    for await (const frame of timeline.frames({ sequence: snapshot.sequence, index }, end)) {
      const later = (await timeline.entries(frame)).filter((entry) => entry.index > index);
      if (later.some(({ type, data }) => type === EntryType.normal && mayChangeAccess(data))) return false;
      last = frame.header.position.index;
    }
    await timeline.checkEnd(end, snapshot, last);
    return true;
  } catch (error) {
    if (error instanceof CodedError) return false; // `readEnd` reads the same objects, and reports what is wrong
    throw error;
  }
}

/** @throws as `asDamage`, unless the result would only be shown */
async function readEnd(
  d: BackupDependencies,
  catalog: Catalog,
  timeline: number,
  { onProgress, acceptLoss, restoreAccess, database: path }: RecoverPointOptions,
): Promise<End> {
  const database = `${path}.newest`;
  try {
    const wanted = { database, timeline, onProgress, acceptLoss, stopsAtDamage: true, skipsKeys: true };
    const { damage } = await rebuildPoint(d, catalog, wanted);
    return { access: await readAccess(d, database), fault: damage };
  } catch (error) {
    if (restoreAccess === true && error instanceof CodedError) return { access: undefined, fault: error };
    return { access: undefined, fault: asDamage(error, error instanceof BackupError && !isUnreadable(error)) };
  } finally {
    await d.disk.removeFile(database).catch(() => undefined); // it may not exist
  }
}
