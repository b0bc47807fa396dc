/**
 * Chooses and downloads the _base_: the snapshot in a backup from which a state is rebuilt, by a
 * replay of the entries after it.
 *
 * An older snapshot gives the same state as a newer one, only with a longer replay. So a snapshot
 * that is missing or damaged is skipped, and the next one is tried.
 *
 * A snapshot can also be stored intact and still have a wrong page checksum (the checksum that
 * Walnut keeps over the pages of `db`), because the member's disk had lost a write before the
 * snapshot was taken. Any key in it may then be missing or out of date. Such a snapshot is the last
 * resort, and only for a caller that accepts the loss.
 */
import {
  describeFindings,
  mustReadFindings,
  type Findings,
} from "../../../recovery/restore/findings.ts";
import { BoltError } from "../../../storage/bolt/errors.ts";
import { readDatabasePoint } from "../../../storage/data-directory/database-facts.ts";
import { BackupError, isUnreadable } from "../../service/errors.ts";
import { restoreCommand } from "../../service/restore-command.ts";
import type { BackupDependencies } from "../dependencies.ts";
import { damaged } from "../format/frame.ts";
import {
  prefixOf,
  manifestKey,
  maybeSnapshotName,
  shortIdOf,
  type SnapshotName,
} from "../format/keys.ts";
import { KEY_ADVICE, timeText, verifyAdvice } from "./advice.ts";
import { snapshotsBefore, type BackupPoint } from "./backup-point.ts";
import { downloadSnapshot } from "./download.ts";
import { listNamed, missingObjectError, withUrl } from "./objects.ts";
import type { ProgressListener } from "./progress.ts";
import type { Timeline } from "./timeline.ts";

export interface BaseOptions {
  /** The path of the database, which is replaced. The caller removes it, also after an error. */
  readonly database: string;
  /** The state that is wanted. By default it is the newest state. */
  readonly point?: BackupPoint | undefined;
  /** The snapshots to try, in this order. By default, those before the point, newest first. */
  readonly candidates?: readonly SnapshotName[];
  /** Called for each snapshot that is skipped for its page checksum. It may throw to end the work. */
  readonly onChecksumMismatch?: (error: BackupError) => void;
  /** Returns the advice for the error if the timeline has no usable snapshot at all. */
  readonly adviceWithoutSnapshot?: () => Promise<string>;
  readonly onProgress?: ProgressListener | undefined;
}

/** A downloaded snapshot, on which entries can be replayed. */
export interface BaseSnapshot {
  readonly snapshot: SnapshotName;
  /** The first candidate, usable or not. By default, that is the last snapshot before the point. */
  readonly newest: SnapshotName;
  /** Why the earlier candidates were not used. */
  readonly skipped: readonly BackupError[];
  /** Sentences about a write that the member's disk had lost before the snapshot was taken. */
  readonly findings: readonly string[];
}

/** What `downloadBase` does with a snapshot whose page checksum is wrong. */
export interface PageChecksumPolicy {
  readonly acceptsMismatch: boolean;
  /** Called for each snapshot that is skipped for a mismatch. */
  readonly onSkipped: () => void;
}

/**
 * Runs `work` with a policy that skips snapshots with a wrong page checksum. If that fails for
 * damage after such a snapshot was skipped, and the loss is accepted, it runs `work` again with a
 * policy that accepts them.
 */
export async function preferIntactSnapshots<Value>(
  { store }: BackupDependencies,
  acceptLoss: boolean,
  work: (policy: PageChecksumPolicy) => Promise<Value>,
): Promise<Value> {
  let skippedCount = 0;
  const onSkipped = (): void => {
    skippedCount++;
  };
  try {
    return await work({ acceptsMismatch: false, onSkipped });
  } catch (error) {
    if (skippedCount === 0 || !isUnreadable(error)) throw error;
    if (acceptLoss) return work({ acceptsMismatch: true, onSkipped });
    error.addAdvice(
      "A snapshot with a wrong page checksum was skipped, because any key, lease, user or role in it may be missing or out of date. " +
        `If nothing else is left, add --accept-loss to use it, as in ${restoreCommand(store.url, "--accept-loss")}`,
    );
    throw error;
  }
}

/**
 * Downloads the first candidate that can be used. The file ends with its SHA-256, as after
 * `snapshot save`.
 *
 * @throws BackupError `BACKUP_NOT_FOUND` if the point is before all snapshots, or the error of the
 *   first candidate if none can be used
 * @throws DiskError
 */
export async function downloadBase(
  dependencies: BackupDependencies,
  timeline: Timeline,
  options: BaseOptions,
  policy: PageChecksumPolicy,
): Promise<BaseSnapshot> {
  const { url } = dependencies.store;
  const snapshots = await timeline.snapshots();
  const candidates = options.candidates ?? snapshotsBefore(snapshots, options.point).reverse();
  if (candidates.length === 0 && snapshots.length > 0) {
    throw tooEarlyError(url, timeline, snapshots[0]!);
  }

  const skipped: BackupError[] = [];
  for (const snapshot of candidates) {
    try {
      const name = `the snapshot of entry ${snapshot.index}`;
      const findings = await downloadAndInspect(dependencies, timeline, snapshot, options);
      if (findings.wrongSum === undefined || policy.acceptsMismatch) {
        const newest = candidates[0]!;
        return { snapshot, skipped, newest, findings: describeFindings(name, findings) };
      }

      const mismatch = damaged(
        `${name} in ${url} has a wrong page checksum (BOLT_PAGE_SUM): the disk of a member has lost a write`,
      );
      policy.onSkipped();
      options.onChecksumMismatch?.(mismatch);
      skipped.push(mismatch);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      skipped.push(error);
    }
  }

  // No candidate can be used. If later snapshots were not tried, the advice must not say that the
  // whole timeline is lost.
  const error = skipped[0] ?? (await noSnapshotError(dependencies, timeline));
  if (error.code === "BACKUP_WRONG_KEY") error.addAdvice(KEY_ADVICE);
  const hasTriedAll = candidates.length >= snapshots.length;
  const states = hasTriedAll ? `of timeline ${timeline.number}` : "up to that point";
  const advice = hasTriedAll ? await options.adviceWithoutSnapshot?.() : undefined;
  error.addAdvice(advice ?? `No state ${states} can be restored; ${verifyAdvice(url)}`);
  throw error;
}

/**
 * Returns the error for a timeline without a complete snapshot. If a snapshot lacks only its
 * manifest, the error names that manifest.
 */
export async function noSnapshotError(
  { store }: BackupDependencies,
  timeline: Timeline,
): Promise<BackupError> {
  const prefix = prefixOf("snapshots", timeline.number);
  const objects = await listNamed(store, prefix, maybeSnapshotName);
  const orphan = objects.findLast(
    ({ name }) => name.shortTimelineId === shortIdOf(timeline.record.id),
  );
  const { detail } =
    orphan === undefined
      ? damaged(`${store.url}/${prefix} has no snapshot`)
      : missingObjectError(store, manifestKey(timeline.number, orphan.name));
  return damaged(timeline.fault === undefined ? detail : `${timeline.fault.detail}, and ${detail}`);
}

/** Returns the warning for a snapshot that was skipped in favour of an older snapshot. */
export function skippedSnapshotWarning({ detail }: BackupError): string {
  return `${detail}; using an older snapshot, with the same result`;
}

/**
 * Downloads a snapshot, checks that it is a database with the entry that its name says, and returns
 * what it shows of a lost write.
 *
 * @throws BackupError, DiskError
 */
async function downloadAndInspect(
  dependencies: BackupDependencies,
  timeline: Timeline,
  snapshot: SnapshotName,
  { database: path, onProgress }: BaseOptions,
): Promise<Findings> {
  const { store, disk, clock } = dependencies;
  const damageError = (clause: string): BackupError =>
    withUrl(store, manifestKey(timeline.number, snapshot), damaged(clause));
  const boltErrorAsDamage = <Value>(reading: Promise<Value>, clause: string): Promise<Value> =>
    reading.catch((error: unknown) => {
      throw error instanceof BoltError ? damageError(clause) : error;
    });

  await downloadSnapshot(dependencies, timeline, snapshot, path, (progress) =>
    onProgress?.({ phase: "snapshot", ...progress }),
  );

  const { consistentIndex } = await boltErrorAsDamage(
    readDatabasePoint(dependencies, path),
    "its snapshot is not a database",
  );
  if (consistentIndex !== snapshot.index) throw damageError("its snapshot ends with another entry");

  // `sha256` is left out, because the download has checked the SHA-256 of the object.
  return boltErrorAsDamage(
    mustReadFindings({ disk, clock }, { path }),
    "its snapshot has a malformed page",
  );
}

function tooEarlyError(url: string, timeline: Timeline, oldest: SnapshotName): BackupError {
  const { index, revision, at } = oldest;
  return new BackupError(
    "BACKUP_NOT_FOUND",
    `timeline ${timeline.number} of ${url} reaches back to entry ${index} (revision ${revision}, ${timeText(at)}): choose a later point`,
  );
}
