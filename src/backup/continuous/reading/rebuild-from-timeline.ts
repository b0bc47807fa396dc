/**
 * Rebuilds the database at a point of one timeline. It downloads a snapshot from before the point,
 * and applies the entries after it with the same code that the server runs.
 *
 * Restores, rehearsals and `archive verify` all call `rebuildFromTimeline`.
 * `rebuild-from-backup.ts` adds the choice of the timeline, and `rebuild-for-restore.ts` adds the
 * newest users and roles to that.
 */
import { EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import { isPutOrTxnEntry } from "../../../base/proto/entry-parts.ts";
import { EntryType } from "../../../base/proto/raft.ts";
import { StateMachine } from "../../../recovery/replay/state-machine.ts";
import type { BackupEnd } from "../../service/contract.ts";
import { isUnreadable, type BackupError } from "../../service/errors.ts";
import type { BackupDependencies } from "../dependencies.ts";
import { DIGEST_BYTES } from "../format/frame.ts";
import type { FrameHeader } from "../format/records.ts";
import { KEY_ADVICE, newestPointAdvice } from "./advice.ts";
import {
  downloadBase,
  preferIntactSnapshots,
  type BaseOptions,
  type BaseSnapshot,
} from "./base-snapshot.ts";
import { logProgress } from "./progress.ts";
import type { Timeline } from "./timeline.ts";

export interface RebuildOptions extends BaseOptions {
  /** The last frame to read. If it comes before the point, the rebuild ends there. */
  readonly end: BackupEnd;
  /** The last entry to apply. It is short for `point: { index }`, and overrides `point`. */
  readonly index?: number | undefined;
  /** Uses a snapshot with a wrong page checksum if no other snapshot reaches the point. */
  readonly acceptLoss?: boolean | undefined;
  /** Ends before a damaged part of the log, where the rebuild would otherwise fail. */
  readonly stopsAtDamage?: boolean | undefined;
  /** Leaves out puts and transactions, for a caller that reads only users and roles. */
  readonly skipsKeys?: boolean | undefined;
  /** Called before the first entry and after each entry. Returning true ends the rebuild there. */
  readonly isDone?: (machine: StateMachine) => boolean;
  /** Called at the end, before the database is closed. */
  readonly onEnd?: ((machine: StateMachine) => Promise<void>) | undefined;
}

/** The state that a rebuild has reached, and the snapshot from which it began. */
export interface RebuiltState extends Omit<BaseSnapshot, "newest"> {
  /** The last applied entry. */
  readonly index: number;
  readonly term: number;
  readonly revision: number;
  /** The revision of the last compaction, or -1 if there was none. */
  readonly compactRevision: number;
  /** The time by which the cluster had applied the last entry, in milliseconds since 1970. */
  readonly at: number;
  /** The damage at which the rebuild has ended early. Set only with `stopsAtDamage`. */
  readonly damage?: BackupError;
}

/**
 * The time of the last applied entry. `applyFrames` updates it, so that the caller still knows it
 * after an error.
 */
interface ReachedTime {
  at: number;
}

/**
 * Writes the state at a point to `options.database`. The file is a plain `db`, without the SHA-256
 * of a snapshot.
 *
 * @throws BackupError. For damage in the log, it names the newest point that can be restored.
 * @throws DiskError
 */
export async function rebuildFromTimeline(
  dependencies: BackupDependencies,
  timeline: Timeline,
  givenOptions: RebuildOptions,
): Promise<RebuiltState> {
  const { index, acceptLoss } = givenOptions;
  const options = index === undefined ? givenOptions : { ...givenOptions, point: { index } };
  return preferIntactSnapshots(dependencies, acceptLoss === true, async (policy) => {
    const base = await downloadBase(dependencies, timeline, options, policy);
    return replayOnBase(dependencies, timeline, base, options);
  });
}

async function replayOnBase(
  dependencies: BackupDependencies,
  timeline: Timeline,
  base: BaseSnapshot,
  options: RebuildOptions,
): Promise<RebuiltState> {
  const { snapshot, skipped, findings } = base;
  await dropDigest(dependencies, options.database);
  const machine = await StateMachine.open(dependencies, options.database);
  const reached: ReachedTime = { at: snapshot.at };

  const finish = async (): Promise<RebuiltState> => {
    machine.saveProgress();
    await options.onEnd?.(machine);
    const { index, term, revision, tables } = machine;
    const { compactRevision } = tables.store;
    return { index, term, revision, compactRevision, at: reached.at, snapshot, skipped, findings };
  };

  try {
    await applyFrames(timeline, base, machine, options, reached);
    return await finish();
  } catch (error) {
    if (!isUnreadable(error)) throw error;
    if (options.stopsAtDamage === true) return { ...(await finish()), damage: error };

    // All entries before the damage were applied, so that state is known to be restorable.
    if (error.code === "BACKUP_WRONG_KEY") error.addAdvice(KEY_ADVICE);
    const lastGoodPoint = { index: machine.index, at: reached.at };
    const isEarlier = options.point !== undefined;
    error.addAdvice(
      newestPointAdvice(dependencies.store.url, timeline.number, lastGoodPoint, isEarlier),
    );
    throw error;
  } finally {
    await machine.close();
  }
}

/**
 * Removes the SHA-256 from the end of a snapshot, so that the file becomes a `db` that a backend
 * may extend.
 */
async function dropDigest({ disk }: BackupDependencies, path: string): Promise<void> {
  const file = await disk.open(path, "write");
  try {
    await file.truncate(Math.max(0, (await file.size()) - DIGEST_BYTES));
  } finally {
    await file.close();
  }
}

/** Applies the entries after the snapshot, up to the point or to the end of the timeline. */
async function applyFrames(
  timeline: Timeline,
  { snapshot, newest }: BaseSnapshot,
  machine: StateMachine,
  { end, point, isDone, skipsKeys, onProgress }: RebuildOptions,
  reached: ReachedTime,
): Promise<void> {
  // A point sets one of the three limits.
  const limits = { index: Infinity, revision: Infinity, time: Infinity, ...point };
  const { index: lastIndex, revision: lastRevision, time: lastTime } = limits;
  const isAtPoint = (): boolean =>
    machine.index >= lastIndex || machine.revision >= lastRevision || isDone?.(machine) === true;
  if (isAtPoint()) return;

  for await (const frame of timeline.frames(snapshot, end)) {
    const { header } = frame;
    for (const entry of await timeline.entries(frame)) {
      // The first frame may overlap with the snapshot.
      if (entry.index <= machine.index) continue;
      const at = timeOfEntry(header, entry.index);
      if (at > lastTime) return;

      // A skipped entry is applied without its data, so that the index still advances.
      const isSkipped =
        skipsKeys === true && entry.type === EntryType.normal && isPutOrTxnEntry(entry.data);
      const remainder = machine.apply(isSkipped ? { ...entry, data: EMPTY_BYTES } : entry);
      if (remainder !== undefined) await remainder;
      reached.at = at;
      if (isAtPoint()) return;
    }
    await onProgress?.(logProgress(frame, snapshot, end));
  }

  // If a newer snapshot was skipped, the log must at least have reached it.
  await timeline.checkEnd(end, newest, machine.index);
}

/** Returns the time by which the cluster had applied an entry of a frame. */
function timeOfEntry({ arrivals, position }: FrameHeader, index: number): number {
  return arrivals.find(([last]) => last >= index)?.[1] ?? position.at;
}
