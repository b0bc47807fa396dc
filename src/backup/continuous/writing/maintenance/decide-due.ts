/**
 * Decides when the backup's next snapshot and its next rehearsal (trial restore) are due, without
 * I/O.
 *
 * Times are in milliseconds since 1970, and may come from the clock of an earlier leader. A time
 * that lies far in the future is wrong. It counts as long ago, so that it cannot postpone the
 * work.
 */
import { backoffMs } from "../../../../base/backoff.ts";
import type { Rehearsal } from "../../../service/contract.ts";
import type { SnapshotName } from "../../format/keys.ts";
import type { Position, UnfinishedRehearsals } from "../../format/records.ts";
import type { BackupTiming } from "../options.ts";

/** The newest snapshot of a timeline. */
export interface LastSnapshot extends SnapshotName {
  /** The size of the timeline's log at that snapshot, as its manifest says. */
  readonly logBytes: number;
}

/** The clocks of members are assumed to differ by less than this. */
const SKEW_MS_MAX = 3600 * 1000;

/**
 * The pause grows by this factor with each unfinished rehearsal, up to this many times. By default,
 * the pauses are 1 hour, 6 hours, 36 hours, and then 9 days.
 */
const UNFINISHED_FACTOR = 6;
const UNFINISHED_COUNT_MAX = 4;

/**
 * Whether a snapshot is due. It is due when the log since the last snapshot is as large as `db`. So
 * snapshots cost no more than the log does, and a restore reads at most twice the size of `db`. A
 * snapshot is also due after `snapshotMsMax`, if there are new entries.
 *
 * @param last null if no snapshot can be relied on
 * @param head the position of the newest frame
 */
export function isSnapshotDue(
  last: LastSnapshot | null,
  head: Position,
  databaseBytes: number,
  now: number,
  timing: BackupTiming,
): boolean {
  if (last === null) return true;
  if (head.index <= last.index) return false;

  const ageMs = ageOf(last.at, now);
  if (ageMs >= timing.snapshotMsMax) return true;
  const newLogBytes = head.logBytes - last.logBytes;
  const isLogLarge = newLogBytes >= Math.max(databaseBytes, timing.snapshotLogBytesMin);
  return isLogLarge && ageMs >= timing.snapshotMsMin;
}

/**
 * Whether the pause of `rehearsalPause` is over.
 *
 * @param failureCount the number of rehearsals in a row that have failed
 */
export function isRehearsalDue(
  last: Rehearsal | undefined,
  failureCount: number,
  timelineBeganAt: number,
  now: number,
  timing: BackupTiming,
): boolean {
  const pauseMs = rehearsalPause(last, failureCount, timing);
  if (pauseMs === undefined) return false;
  return ageOf(last?.at ?? timelineBeganAt, now) >= pauseMs;
}

/**
 * Returns the time from the last rehearsal, or from the start of the timeline, to the next
 * rehearsal. It is undefined if rehearsals are turned off. While the backup is not known to work,
 * the pause is short, and doubles with each further failure.
 */
export function rehearsalPause(
  last: Rehearsal | undefined,
  failureCount: number,
  { rehearsalMs, snapshotMsMin }: BackupTiming,
): number | undefined {
  if (rehearsalMs === undefined) return undefined;
  const isKnownToWork = last !== undefined && last.outcome !== "failed";
  if (isKnownToWork) return rehearsalMs;
  return backoffMs({ firstMs: snapshotMsMin, maxMs: rehearsalMs }, Math.max(0, failureCount - 1));
}

/**
 * Returns the time from the beginning of a rehearsal that never ended to the next rehearsal.
 *
 * That rehearsal may have got its member killed for lack of memory, and would do the same to the
 * next leader. But an unrelated crash looks the same, so the first pause is short.
 */
export function pauseAfterUnfinished(
  { count }: UnfinishedRehearsals,
  timing: BackupTiming,
): number {
  const baseMs = Math.min(timing.rehearsalMs ?? Infinity, timing.snapshotMsMin);
  return baseMs * UNFINISHED_FACTOR ** Math.min(count, UNFINISHED_COUNT_MAX);
}

/** Whether the pause of `pauseAfterUnfinished` still lasts. */
export function isRehearsalPostponed(
  unfinished: UnfinishedRehearsals | undefined,
  now: number,
  timing: BackupTiming,
): boolean {
  if (unfinished === undefined) return false;
  return ageOf(unfinished.at, now) < pauseAfterUnfinished(unfinished, timing);
}

function ageOf(time: number, now: number): number {
  const isFarInFuture = time - now > SKEW_MS_MAX;
  return isFarInFuture ? Infinity : now - time;
}
