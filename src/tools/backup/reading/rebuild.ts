/** Makes the database at an entry of a timeline: the snapshot before it, and the entries since, applied with the code that the server runs. */
import { shellWord } from "../../../base/shell-word.js";
import { utcText } from "../../../base/utc-time.js";
import { BackupError, isUnreadable, type BackupEnd } from "../../../server/backup/index.js";
import { readDatabasePoint } from "../../../storage/data-directory/index.js";
import { StateMachine } from "../../replay/state-machine.js";
import type { BackupDependencies } from "../dependencies.js";
import { damaged, DIGEST_BYTES } from "../format/frame.js";
import { folderOf, logKey, manifestKey, type SnapshotName } from "../format/keys.js";
import { downloadSnapshot } from "./download.js";
import { missing, withUrl } from "./objects.js";
import type { Timeline } from "./timeline.js";

/** `snapshot` counts bytes, `log` frames. */
export interface RebuildProgress {
  readonly phase: "snapshot" | "log";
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
  /** Called before the first entry and after each; true ends the work there. */
  readonly isDone?: (machine: StateMachine) => boolean;
  /** Called at the end, before the database is closed. */
  readonly onEnd?: (machine: StateMachine) => Promise<void>;
  /** It may wait; what it throws ends the work. */
  readonly onProgress?: (progress: RebuildProgress) => void | Promise<void>;
}

export interface Rebuilt {
  readonly index: number;
  readonly revision: number;
  /** By when that entry had been applied, in milliseconds since 1970. */
  readonly at: number;
  readonly snapshot: SnapshotName;
  /** Why newer snapshots were not used. Nothing is lost by that. */
  readonly skipped: readonly BackupError[];
}

/** @throws BackupError; for damage, it names the newest point that can be restored. DiskError */
export async function rebuild(d: BackupDependencies, timeline: Timeline, options: RebuildOptions): Promise<Rebuilt> {
  const { snapshot, skipped } = await downloadBase(d, timeline, options);
  const machine = await StateMachine.open(d, options.database);
  const reached = { at: snapshot.at };
  try {
    await applyFrames(d, timeline, snapshot, machine, options, reached);
    await options.onEnd?.(machine);
    return { index: machine.index, revision: machine.revision, at: reached.at, snapshot, skipped };
  } catch (error) {
    if (isUnreadable(error))
      error.addAdvice(newestPointAdvice(d.store.url, timeline.number, machine.index, reached.at));
    throw error;
  } finally {
    await machine.close();
  }
}

/** The sentence that ends the error for an object that cannot be used. */
export function newestPointAdvice(url: string, timeline: number, index: number, at: number): string {
  return (
    `The newest state that can be restored is that after entry ${index} (${utcText(Math.floor(at / 1000))}Z): ` +
    `\`walnut snapshot restore ${shellWord(url)} --timeline ${timeline} --to ${index}\`, with the member's flags`
  );
}

/** Downloads the newest snapshot that can be used, at or before the entry. */
export async function downloadBase(
  d: BackupDependencies,
  timeline: Timeline,
  { database, index = Infinity, onProgress }: Pick<RebuildOptions, "database" | "index" | "onProgress">,
): Promise<Pick<Rebuilt, "snapshot" | "skipped">> {
  const all = await timeline.snapshots();
  const skipped: BackupError[] = [];
  for (const snapshot of all.filter((each) => each.index <= index).reverse()) {
    try {
      await downloadSnapshot(d, timeline, snapshot, database, (read) => onProgress?.({ phase: "snapshot", ...read }));
      await dropDigest(d, database);
      if ((await readDatabasePoint(d, database)).consistentIndex === snapshot.index) return { snapshot, skipped };
      throw withUrl(d.store, manifestKey(timeline.number, snapshot), damaged("its snapshot ends with another entry"));
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      skipped.push(error);
    }
  }
  if (skipped.length === 0 && all.length > 0) {
    const detail = `timeline ${timeline.number} of ${d.store.url} reaches back to entry ${all[0]!.index}, not to ${index}: choose a later point`;
    throw new BackupError("BACKUP_NOT_FOUND", detail);
  }
  const error =
    skipped[0] ??
    new BackupError("BACKUP_DAMAGED", `${d.store.url}/${folderOf("snapshots", timeline.number)} has no snapshot`);
  const others =
    all.at(-1) !== undefined && all.at(-1)!.index > index ? "up to that entry" : `of timeline ${timeline.number}`;
  error.addAdvice(
    `No state ${others} can be restored; \`walnut archive verify ${shellWord(d.store.url)}\` shows what can`,
  );
  throw error;
}

/** The file becomes a `db`, which a backend may extend. */
async function dropDigest({ disk }: BackupDependencies, path: string): Promise<void> {
  const file = await disk.open(path, "write");
  try {
    await file.truncate(Math.max(0, (await file.size()) - DIGEST_BYTES));
  } finally {
    await file.close();
  }
}

async function applyFrames(
  { store }: BackupDependencies,
  timeline: Timeline,
  snapshot: SnapshotName,
  machine: StateMachine,
  { end, index = Infinity, isDone, onProgress }: RebuildOptions,
  reached: { at: number },
): Promise<void> {
  const mayStop = (): boolean => machine.index >= index || isDone?.(machine) === true;
  if (mayStop()) return;
  // A snapshot is committed after the frames before it, so the listing has lost its end.
  if (snapshot.sequence > end.sequence + 1) throw missing(store, logKey(timeline.number, end.sequence + 1));
  for await (const frame of timeline.frames(snapshot, end)) {
    const { sequence, position, arrivals } = frame.header;
    for (const entry of await timeline.entries(frame)) {
      if (entry.index <= machine.index) continue;
      const applying = machine.apply(entry);
      if (applying !== undefined) await applying;
      if (!mayStop()) continue;
      reached.at = arrivals.find(([last]) => last >= entry.index)?.[1] ?? position.at;
      return;
    }
    reached.at = position.at;
    const [done, total] = [sequence + 1 - snapshot.sequence, end.sequence + 1 - snapshot.sequence];
    await onProgress?.({ phase: "log", done, total, bytes: frame.bytes.length });
  }
}
