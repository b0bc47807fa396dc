/**
 * Makes the database at an entry of a timeline: the snapshot before it, and the entries since,
 * applied with the code that the server runs.
 */
import { EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import { isPutOrTxnEntry } from "../../../base/proto/entry-parts.ts";
import { EntryType } from "../../../base/proto/raft.ts";
import type { BackupEnd } from "../../service/contract.ts";
import { BackupError, isUnreadable } from "../../service/errors.ts";
import { restoreCommand } from "../../service/restore-command.ts";
import { BoltError } from "../../../storage/bolt/errors.ts";
import { readDatabasePoint } from "../../../storage/data-directory/database-facts.ts";
import { StateMachine } from "../../../recovery/replay/state-machine.ts";
import type { BackupDependencies } from "../dependencies.ts";
import { damaged, DIGEST_BYTES } from "../format/frame.ts";
import {
  prefixOf,
  manifestKey,
  maybeSnapshotName,
  shortIdOf,
  type SnapshotName,
} from "../format/keys.ts";
import type { FrameHeader } from "../format/records.ts";
import { KEY_ADVICE, newestPointAdvice, timeText, verifyAdvice } from "./advice.ts";
import { downloadSnapshot } from "./download.ts";
import { listNamed, missing, withUrl } from "./objects.ts";
import type { Timeline } from "./timeline.ts";
import {
  describeFindings,
  mustReadFindings,
  type Findings,
} from "../../../recovery/restore/findings.ts";

/**
 * The state after an entry, after the entry that made a revision, or at a time in milliseconds
 * since 1970.
 */
export type BackupPoint =
  | { readonly index: number }
  | { readonly revision: number }
  | { readonly time: number };

/** `snapshot` counts bytes, `log` frames, and `replay` the bytes of a fetched log. */
export interface RebuildProgress {
  readonly phase: "snapshot" | "log" | "replay";
  readonly done: number;
  readonly total: number;
  /** Read from the store since the last call. */
  readonly bytes: number;
}

export interface RebuildOptions {
  /**
   * Path of the database, which is replaced. It has no SHA-256 at its end; the caller removes it,
   * also after an error.
   */
  readonly database: string;
  readonly end: BackupEnd;
  /** The last entry to apply; by default that of `end`. */
  readonly index?: number | undefined;
  /** An alternative to `index`. If the timeline ends before the point, the rebuild ends there. */
  readonly point?: BackupPoint | undefined;
  /** The snapshots to try, in this order; by default those before the point, the newest first. */
  readonly candidates?: readonly SnapshotName[];
  /** Uses a snapshot with a wrong sum if no other one reaches the point. */
  readonly acceptLoss?: boolean | undefined;
  /** Called for each snapshot that is passed over for its sum. If it throws, the rebuild ends. */
  readonly onWrongSum?: (error: BackupError) => void;
  /** Ends before a damaged part of the log, where it would otherwise fail. */
  readonly stopsAtDamage?: boolean | undefined;
  /** Leaves out puts and transactions, for a caller that reads only users and roles. */
  readonly skipsKeys?: boolean | undefined;
  /** The end of the error if no snapshot can be used. */
  readonly adviceWithoutSnapshot?: () => Promise<string>;
  /** Called before the first entry and after each entry. Returning true ends the rebuild there. */
  readonly isDone?: (machine: StateMachine) => boolean;
  /** Called at the end, before the database is closed. */
  readonly onEnd?: ((machine: StateMachine) => Promise<void>) | undefined;
  /** The callback may wait. If it throws, the rebuild ends. */
  readonly onProgress?: ((progress: RebuildProgress) => void | Promise<void>) | undefined;
}

export interface Rebuilt {
  readonly index: number;
  readonly term: number;
  readonly revision: number;
  /** -1 without a compaction. */
  readonly compactRevision: number;
  /** By when that entry had been applied, in milliseconds since 1970. */
  readonly at: number;
  readonly snapshot: SnapshotName;
  /** Why newer snapshots were not used. Nothing is lost by that. */
  readonly skipped: readonly BackupError[];
  /** Sentences on a write that the member's disk had lost before the snapshot was saved. */
  readonly findings: readonly string[];
  /** Set if `stopsAtDamage` has ended it early. */
  readonly damage?: BackupError;
}

/** What to do about snapshots with a wrong sum, and whether there was one. */
interface SumRule {
  readonly takesWrongSum: boolean;
  readonly onPassedOver: () => void;
}

/** @throws BackupError; for damage, it names the newest point that can be restored. DiskError */
export async function rebuild(
  d: BackupDependencies,
  timeline: Timeline,
  given: RebuildOptions,
): Promise<Rebuilt> {
  const options = given.index === undefined ? given : { ...given, point: { index: given.index } };
  return exactFirst(d, options.acceptLoss === true, async (rule) =>
    rebuildFrom(d, timeline, await downloadBase(d, timeline, options, rule), options),
  );
}

/**
 * Tries `work` without the snapshots that have a wrong sum. Only if that fails, and the loss is
 * accepted, it tries them, too.
 */
export async function exactFirst<Value>(
  { store }: BackupDependencies,
  acceptLoss: boolean,
  work: (rule: SumRule) => Promise<Value>,
): Promise<Value> {
  let passedOver = 0;
  const onPassedOver = (): void => {
    passedOver++;
  };
  try {
    return await work({ takesWrongSum: false, onPassedOver });
  } catch (error) {
    if (passedOver === 0 || !isUnreadable(error)) throw error;
    if (acceptLoss) return work({ takesWrongSum: true, onPassedOver });
    error.addAdvice(
      "A snapshot with a wrong sum was passed over, because any key, lease, user or role in it may be missing or out of date. " +
        `If nothing else is left, add --accept-loss to use it, as in ${restoreCommand(store.url, "--accept-loss")}`,
    );
    throw error;
  }
}

async function rebuildFrom(
  d: BackupDependencies,
  timeline: Timeline,
  base: Base,
  options: RebuildOptions,
): Promise<Rebuilt> {
  const { snapshot, skipped, findings } = base;
  await dropDigest(d, options.database);
  const machine = await StateMachine.open(d, options.database);
  const reached = { at: snapshot.at };
  const finish = async (): Promise<Rebuilt> => {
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
    if (error.code === "BACKUP_WRONG_KEY") error.addAdvice(KEY_ADVICE);
    const point = { index: machine.index, at: reached.at };
    error.addAdvice(
      newestPointAdvice(d.store.url, timeline.number, point, options.point !== undefined),
    );
    throw error;
  } finally {
    await machine.close();
  }
}

/** `newest` is the last snapshot before the point, usable or not. */
export interface Base extends Pick<Rebuilt, "snapshot" | "skipped" | "findings"> {
  readonly newest: SnapshotName;
}

/**
 * Downloads the newest snapshot that can be used, at or before the point. The file has its SHA-256. @throws
 * BackupError, DiskError
 */
export async function downloadBase(
  d: BackupDependencies,
  timeline: Timeline,
  options: Pick<
    RebuildOptions,
    "database" | "point" | "candidates" | "onProgress" | "onWrongSum" | "adviceWithoutSnapshot"
  >,
  { takesWrongSum, onPassedOver }: SumRule,
): Promise<Base> {
  const { database, point, onProgress, onWrongSum, adviceWithoutSnapshot } = options;
  const all = await timeline.snapshots();
  const candidates = options.candidates ?? snapshotsBefore(all, point).reverse();
  if (candidates.length === 0 && all.length > 0) throw tooEarly(d.store.url, timeline, all[0]!);
  const skipped: BackupError[] = [];
  for (const snapshot of candidates) {
    try {
      const name = `the snapshot of entry ${snapshot.index}`;
      const findings = await fetchSnapshot(d, timeline, snapshot, database, onProgress);
      if (findings.wrongSum === undefined || takesWrongSum) {
        return {
          snapshot,
          skipped,
          newest: candidates[0]!,
          findings: describeFindings(name, findings),
        };
      }
      const error = damaged(
        `${name} in ${d.store.url} has a wrong sum (BOLT_PAGE_SUM): the disk of a member has lost a write`,
      );
      onPassedOver();
      onWrongSum?.(error);
      skipped.push(error);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      skipped.push(error);
    }
  }
  const error = skipped[0] ?? (await noSnapshot(d, timeline));
  if (error.code === "BACKUP_WRONG_KEY") error.addAdvice(KEY_ADVICE);
  const isEarlier = candidates.length < all.length;
  const states = isEarlier ? "up to that point" : `of timeline ${timeline.number}`;
  const advice = isEarlier ? undefined : await adviceWithoutSnapshot?.();
  error.addAdvice(advice ?? `No state ${states} can be restored; ${verifyAdvice(d.store.url)}`);
  throw error;
}

/**
 * Downloads a snapshot, and checks that it is the database that its name says. @throws BackupError,
 * DiskError
 */
async function fetchSnapshot(
  d: BackupDependencies,
  timeline: Timeline,
  snapshot: SnapshotName,
  path: string,
  onProgress: RebuildOptions["onProgress"],
): Promise<Findings> {
  await downloadSnapshot(d, timeline, snapshot, path, (read) =>
    onProgress?.({ phase: "snapshot", ...read }),
  );
  const orReject = <Value>(reading: Promise<Value>, clause: string): Promise<Value> =>
    reading.catch((error: unknown) => {
      throw error instanceof BoltError ? rejection(clause) : error;
    });
  const rejection = (clause: string): unknown =>
    withUrl(d.store, manifestKey(timeline.number, snapshot), damaged(clause));
  const { consistentIndex } = await orReject(
    readDatabasePoint(d, path),
    "its snapshot is not a database",
  );
  if (consistentIndex !== snapshot.index) throw rejection("its snapshot ends with another entry");
  // The download has checked the SHA-256.
  return orReject(
    mustReadFindings({ disk: d.disk, clock: d.clock }, { path }),
    "its snapshot has a malformed page",
  );
}

/** The snapshots from which a point can be reached. */
export function snapshotsBefore(
  all: readonly SnapshotName[],
  point: BackupPoint | undefined,
): SnapshotName[] {
  if (point === undefined) return [...all];
  if ("index" in point) return all.filter(({ index }) => index <= point.index);
  if ("time" in point) return all.filter(({ at }) => at <= point.time);
  // A snapshot with that revision may also contain later entries, which changed no key.
  return all.filter(
    ({ revision }, nth) => revision < point.revision || (nth === 0 && revision === point.revision),
  );
}

function tooEarly(
  url: string,
  timeline: Timeline,
  { index, revision, at }: SnapshotName,
): BackupError {
  return new BackupError(
    "BACKUP_NOT_FOUND",
    `timeline ${timeline.number} of ${url} reaches back to entry ${index} (revision ${revision}, ${timeText(at)}): choose a later point`,
  );
}

/** The error for a timeline without a manifest. */
export async function noSnapshot(
  { store }: BackupDependencies,
  timeline: Timeline,
): Promise<BackupError> {
  const folder = prefixOf("snapshots", timeline.number);
  const all = await listNamed(store, folder, maybeSnapshotName);
  const orphan = all.findLast(({ name }) => name.shortTimelineId === shortIdOf(timeline.record.id));
  const { detail } =
    orphan === undefined
      ? damaged(`${store.url}/${folder} has no snapshot`)
      : missing(store, manifestKey(timeline.number, orphan.name));
  return damaged(timeline.fault === undefined ? detail : `${timeline.fault.detail}, and ${detail}`);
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

/** By when an entry of a frame had been applied. */
function timeOfEntry({ arrivals, position }: FrameHeader, index: number): number {
  return arrivals.find(([last]) => last >= index)?.[1] ?? position.at;
}

async function applyFrames(
  timeline: Timeline,
  { snapshot, newest }: Base,
  machine: StateMachine,
  { end, point, isDone, skipsKeys, onProgress }: RebuildOptions,
  reached: { at: number },
): Promise<void> {
  const { index, revision, time } = {
    index: Infinity,
    revision: Infinity,
    time: Infinity,
    ...point,
  };
  const mayStop = (): boolean =>
    machine.index >= index || machine.revision >= revision || isDone?.(machine) === true;
  if (mayStop()) return;
  for await (const frame of timeline.frames(snapshot, end)) {
    const { header } = frame;
    for (const entry of await timeline.entries(frame)) {
      if (entry.index <= machine.index) continue;
      const at = timeOfEntry(header, entry.index);
      if (at > time) return;
      const isSkipped =
        skipsKeys === true && entry.type === EntryType.normal && isPutOrTxnEntry(entry.data);
      const applying = machine.apply(isSkipped ? { ...entry, data: EMPTY_BYTES } : entry);
      if (applying !== undefined) await applying;
      reached.at = at;
      if (mayStop()) return;
    }
    const [done, total] = [
      header.sequence + 1 - snapshot.sequence,
      end.sequence + 1 - snapshot.sequence,
    ];
    await onProgress?.({ phase: "log", done, total, bytes: frame.bytes.length });
  }
  await timeline.checkEnd(end, newest, machine.index);
}
