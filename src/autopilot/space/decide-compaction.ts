/**
 * Chooses the revision at which autopilot compacts, when `db` is near its quota or is about to fill
 * the disk. `quota-compactor.ts` carries the decision out.
 *
 * The goal is to bring the data down to `TARGET_SHARE` of the limit, by compacting the oldest
 * history. But a compaction cancels the watchers that have not reached its revision. So it stops
 * before the oldest watcher if that still frees at least half of the goal. Otherwise the watcher
 * gets some time to catch up, and is then canceled.
 */
import { humanBytes } from "../../base/display/human-bytes.ts";
import type { MeasuredHistory } from "../../server/member/maintenance/space.ts";
import { CLEAR_SHARE, TARGET_SHARE } from "./levels.ts";

/**
 * However full `db` is, a compaction aims at no more than this share of the history, so that the
 * newest history stays.
 */
const HISTORY_SHARE_MAX = 0.75;
/** No history is given up for a gain of less than this share of the limit. */
const GAIN_SHARE_MIN = 0.01;
/**
 * The precision of a measurement: a compaction frees up to this share of the limit more than it has
 * to.
 */
const STEP_SHARE = 0.002;

export interface CompactionFacts {
  /** The quota, or the size for which the disk has space if that is less. */
  readonly limitBytes: number;
  readonly isLimitOfDisk: boolean;
  readonly history: MeasuredHistory;
  /** The current compact revision: another compaction may have run since the history was measured. */
  readonly compactRevision: number;
  /** Whether a NOSPACE alarm is active. */
  readonly hasAlarm: boolean;
  /**
   * The oldest revision that a watcher on any member has still to receive; Infinity if there is
   * none.
   */
  readonly watchedRevision: number;
  /** Whether such a watcher has had its time to catch up. */
  readonly hasWaited: boolean;
}

export type CompactionDecision =
  | { readonly kind: "compact"; readonly revision: number; readonly reason: string }
  /** A compaction that frees enough would cancel a watcher, which may still catch up. */
  | { readonly kind: "await-watchers" }
  /** Another compaction has done the work. */
  | { readonly kind: "done" }
  /** No compaction helps. */
  | { readonly kind: "keep" };

/** Returns the `HistoryQuery` that measures as much of the history as `decideCompaction` needs. */
export function historyQueryFor(
  limitBytes: number,
  usedBytes: number,
): { enoughBytes: number; stepBytes: number } {
  const gainBytes = Math.max(usedBytes - TARGET_SHARE * limitBytes, GAIN_SHARE_MIN * limitBytes);
  const enoughBytes = gainBytes / HISTORY_SHARE_MAX;
  return { enoughBytes, stepBytes: STEP_SHARE * limitBytes };
}

/** Returns the bytes that a compaction at this revision frees at least. */
export function bytesFreedAt({ savings }: MeasuredHistory, revision: number): number {
  return savings.findLast((saving) => saving.revision <= revision)?.bytes ?? 0;
}

export function decideCompaction(facts: CompactionFacts): CompactionDecision {
  const { limitBytes, history, compactRevision, watchedRevision } = facts;
  const { usedBytes, totalBytes, savings } = history;

  // 1. Keep the history if a compaction would gain too little.
  const freeableBytes = bytesFreedAt(history, Infinity);
  const goalBytes = Math.min(
    usedBytes - TARGET_SHARE * limitBytes,
    HISTORY_SHARE_MAX * freeableBytes,
  );
  if (freeableBytes < GAIN_SHARE_MIN * limitBytes || goalBytes <= 0) return { kind: "keep" };

  // 2. Keep the history also if the NOSPACE alarm would stay after a compaction. The history may be
  //    needed to undo what has filled `db`.
  const liveBytes = (totalBytes ?? 0) - freeableBytes;
  if (facts.hasAlarm && liveBytes > CLEAR_SHARE * limitBytes) return { kind: "keep" };

  const freesEnough = (revision: number): boolean =>
    bytesFreedAt(history, revision) >= goalBytes / 2;
  if (freesEnough(compactRevision)) return { kind: "done" };

  // 3. Spare the watchers if that frees enough. Stop one revision before the oldest watcher,
  //    because that watcher's next event may include the key's previous value, which a compaction
  //    could remove.
  const goalRevision = savings.find(({ bytes }) => bytes >= goalBytes)!.revision;
  const harmlessRevision = Math.min(goalRevision, watchedRevision - 1);
  const isHarmless = freesEnough(harmlessRevision);
  if (!isHarmless && !facts.hasWaited) return { kind: "await-watchers" };

  const revision = isHarmless ? harmlessRevision : goalRevision;
  return { kind: "compact", revision, reason: describeCompaction(facts, revision, isHarmless) };
}

function describeCompaction(facts: CompactionFacts, revision: number, isHarmless: boolean): string {
  const { limitBytes, history, compactRevision, watchedRevision } = facts;
  const oldest = Math.max(1, compactRevision);
  const size = humanBytes(limitBytes);
  const limit = facts.isLimitOfDisk
    ? `the ${size} for which the disk has space`
    : `a quota of ${size}`;
  return (
    `the data takes ${humanBytes(history.usedBytes)} of ${limit}: ` +
    `the history before revision ${revision} is compacted (${revision - oldest} of ${history.revision - oldest + 1} revisions), ` +
    `which frees about ${humanBytes(bytesFreedAt(history, revision))}` +
    (isHarmless ? "" : `. A watcher that is still at revision ${watchedRevision} will be canceled`)
  );
}
