/** Makes the database at an entry of a timeline: the snapshot before it, and the entries since, applied with the code that the server runs. */
import { BackupError, isUnreadable, type BackupEnd } from "../../service/index.js";
import { BoltError } from "../../../storage/bolt/index.js";
import { readDatabasePoint } from "../../../storage/data-directory/index.js";
import { StateMachine } from "../../../recovery/replay/state-machine.js";
import type { BackupDependencies } from "../dependencies.js";
import { damaged, DIGEST_BYTES } from "../format/frame.js";
import { folderOf, manifestKey, maybeSnapshotName, ownerOf, type SnapshotName } from "../format/keys.js";
import type { FrameHeader } from "../format/records.js";
import { KEY_ADVICE, newestPointAdvice, timeText, verifyAdvice } from "./advice.js";
import { downloadSnapshot } from "./download.js";
import { listNamed, missing, withUrl } from "./objects.js";
import type { Timeline } from "./timeline.js";
import { describeFindings, readFindings } from "../../../recovery/restore/findings.js";

/** The state after an entry, after the entry that made a revision, or at a time in milliseconds since 1970. */
export type BackupPoint = { readonly index: number } | { readonly revision: number } | { readonly time: number };

/** `snapshot` counts bytes, `log` frames, and `replay` the bytes of a fetched log. */
export interface RebuildProgress {
  readonly phase: "snapshot" | "log" | "replay";
  readonly done: number;
  readonly total: number;
  /** Read from the store since the last call. */
  readonly bytes: number;
}

export interface RebuildOptions {
  /** Path of the database, which is replaced. It has no SHA-256 at its end; the caller removes it, also after an error. */
  readonly database: string;
  readonly end: BackupEnd;
  /** The last entry to apply; by default that of `end`. */
  readonly index?: number | undefined;
  /** An alternative to `index`. If the timeline ends before the point, the rebuild ends there. */
  readonly point?: BackupPoint | undefined;
  /** The snapshots to try, in this order; by default those before the point, the newest first. */
  readonly candidates?: readonly SnapshotName[];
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
}

/** @throws BackupError; for damage, it names the newest point that can be restored. DiskError */
export async function rebuild(d: BackupDependencies, timeline: Timeline, given: RebuildOptions): Promise<Rebuilt> {
  const options = given.index === undefined ? given : { ...given, point: { index: given.index } };
  const base = await downloadBase(d, timeline, options);
  await dropDigest(d, options.database);
  const name = `the snapshot of entry ${base.snapshot.index}`;
  const findings = describeFindings(name, await readFindings(d, { path: options.database }));
  const machine = await StateMachine.open(d, options.database);
  const reached = { at: base.snapshot.at };
  try {
    await applyFrames(timeline, base, machine, options, reached);
    machine.saveProgress();
    await options.onEnd?.(machine);
    const { snapshot, skipped } = base;
    const { index, term, revision, tables } = machine;
    return {
      index,
      term,
      revision,
      compactRevision: tables.store.compactRevision,
      at: reached.at,
      snapshot,
      skipped,
      findings,
    };
  } catch (error) {
    if (!isUnreadable(error)) throw error;
    if (error.code === "BACKUP_WRONG_KEY") error.addAdvice(KEY_ADVICE);
    const point = { index: machine.index, at: reached.at };
    error.addAdvice(newestPointAdvice(d.store.url, timeline.number, point, options.point !== undefined));
    throw error;
  } finally {
    await machine.close();
  }
}

/** `newest` is the last snapshot before the point, usable or not. */
export interface Base extends Pick<Rebuilt, "snapshot" | "skipped"> {
  readonly newest: SnapshotName;
}

/** Downloads the newest snapshot that can be used, at or before the point. The file has its SHA-256. @throws BackupError, DiskError */
export async function downloadBase(
  d: BackupDependencies,
  timeline: Timeline,
  options: Pick<RebuildOptions, "database" | "point" | "candidates" | "onProgress" | "adviceWithoutSnapshot">,
): Promise<Base> {
  const { database, point, onProgress, adviceWithoutSnapshot } = options;
  const all = await timeline.snapshots();
  const candidates = options.candidates ?? snapshotsBefore(all, point).reverse();
  if (candidates.length === 0 && all.length > 0) throw tooEarly(d.store.url, timeline, all[0]!);
  const skipped: BackupError[] = [];
  for (const snapshot of candidates) {
    try {
      await fetchSnapshot(d, timeline, snapshot, database, onProgress);
      return { snapshot, skipped, newest: candidates[0]! };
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

/** Downloads a snapshot, and checks that it is the database that its name says. @throws BackupError, DiskError */
async function fetchSnapshot(
  d: BackupDependencies,
  timeline: Timeline,
  snapshot: SnapshotName,
  path: string,
  onProgress: RebuildOptions["onProgress"],
): Promise<void> {
  await downloadSnapshot(d, timeline, snapshot, path, (read) => onProgress?.({ phase: "snapshot", ...read }));
  const found = await readDatabasePoint(d, path).catch((error: unknown) => {
    if (!(error instanceof BoltError)) throw error;
    return undefined;
  });
  if (found?.consistentIndex === snapshot.index) return;
  const clause = found === undefined ? "its snapshot is not a database" : "its snapshot ends with another entry";
  throw withUrl(d.store, manifestKey(timeline.number, snapshot), damaged(clause));
}

/** The snapshots from which a point can be reached. */
export function snapshotsBefore(all: readonly SnapshotName[], point: BackupPoint | undefined): SnapshotName[] {
  if (point === undefined) return [...all];
  if ("index" in point) return all.filter(({ index }) => index <= point.index);
  if ("time" in point) return all.filter(({ at }) => at <= point.time);
  // A snapshot with that revision may also contain later entries, which changed no key.
  return all.filter(({ revision }, nth) => revision < point.revision || (nth === 0 && revision === point.revision));
}

function tooEarly(url: string, timeline: Timeline, { index, revision, at }: SnapshotName): BackupError {
  return new BackupError(
    "BACKUP_NOT_FOUND",
    `timeline ${timeline.number} of ${url} reaches back to entry ${index} (revision ${revision}, ${timeText(at)}): choose a later point`,
  );
}

/** The error for a timeline without a manifest. */
export async function noSnapshot({ store }: BackupDependencies, timeline: Timeline): Promise<BackupError> {
  const folder = folderOf("snapshots", timeline.number);
  const all = await listNamed(store, folder, maybeSnapshotName);
  const orphan = all.findLast(({ name }) => name.owner === ownerOf(timeline.record.id));
  const { detail } =
    orphan === undefined
      ? damaged(`${store.url}/${folder} has no snapshot`)
      : missing(store, manifestKey(timeline.number, orphan.name));
  return damaged(timeline.fault === undefined ? detail : `${timeline.fault.detail}, and ${detail}`);
}

/** Removes the SHA-256 from the end of a snapshot, so that the file becomes a `db` that a backend may extend. */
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
  { end, point, isDone, onProgress }: RebuildOptions,
  reached: { at: number },
): Promise<void> {
  const { index, revision, time } = { index: Infinity, revision: Infinity, time: Infinity, ...point };
  const mayStop = (): boolean => machine.index >= index || machine.revision >= revision || isDone?.(machine) === true;
  if (mayStop()) return;
  for await (const frame of timeline.frames(snapshot, end)) {
    const { header } = frame;
    for (const entry of await timeline.entries(frame)) {
      if (entry.index <= machine.index) continue;
      const at = timeOfEntry(header, entry.index);
      if (at > time) return;
      const applying = machine.apply(entry);
      if (applying !== undefined) await applying;
      reached.at = at;
      if (mayStop()) return;
    }
    const [done, total] = [header.sequence + 1 - snapshot.sequence, end.sequence + 1 - snapshot.sequence];
    await onProgress?.({ phase: "log", done, total, bytes: frame.bytes.length });
  }
  await timeline.checkEnd(end, newest, machine.index);
}
