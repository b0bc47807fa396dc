/**
 * Makes the revision of a database jump ahead, as `etcdutl snapshot restore --bump-revision` does.
 *
 * A cluster that continues from an older state would give new writes the revisions of the lost
 * writes. A client that has seen those revisions would then miss changes. So the database moves to
 * a revision that no client has seen, and its history is marked as compacted. Every watch then
 * fails as compacted, and its client reads the keys again.
 *
 * The new revision is the time, counted in revisions. A state does not know of the recoveries that
 * came after it, but each of them has read an earlier time. Nothing may be added to the clock,
 * because the next recovery would then land below this one.
 *
 * A restore writes the bump into the new database, and `bump-flags.ts` gives all members the same
 * revision. `in-place/` bumps a member that keeps its data directory.
 */
import { utf8FromText } from "../../base/binary/text.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { ReadTransaction, WriteTransaction } from "../../storage/bolt/transaction.ts";
import { BUCKETS } from "../../storage/mvcc/backend/backend.ts";
import { META_KEYS } from "../../storage/mvcc/backend/meta-keys.ts";
import { mainOf, revisionBytes } from "../../storage/mvcc/revisions/revision.ts";

/**
 * The bump where the clock is of no use: more revisions than a cluster can have made after the kept
 * state.
 */
export const REVISION_BUMP = 1_000_000_000;

/**
 * The clock's revision counts from this date. The date is recent so that revisions have at most 14
 * digits until 2056. Lua rounds longer numbers when it prints them.
 */
const EPOCH_MS = Date.UTC(2025, 0);
/** The rate at which the clock's revision grows. No cluster makes revisions that fast. */
const REVISIONS_PER_MS = 100;
/** A clock that is wrong by centuries must not use up the integers that a number holds exactly. */
const ELAPSED_MS_MAX = 10 ** 13;

/**
 * Returns the revision at which a state continues, if it has `revision` and may lack later writes.
 * Members that must agree on a revision cannot each call this function, because each would read
 * another time (`bump-flags.ts`).
 */
export function bumpedRevision(revision: number, clock: Pick<Clock, "wallNow">): number {
  return revisionAbove(revision, clockRevisionOf(clock));
}

/** Returns the present time, counted in revisions. */
export function clockRevisionOf(clock: Pick<Clock, "wallNow">): number {
  const sinceEpochMs = Math.floor(clock.wallNow() - EPOCH_MS);
  return Math.min(Math.max(0, sinceEpochMs), ELAPSED_MS_MAX) * REVISIONS_PER_MS;
}

/** Like `bumpedRevision`, for a clock that has been read already. */
export function revisionAbove(revision: number, clockRevision: number): number {
  if (clockRevision > revision) return clockRevision;

  // The state is ahead of the clock: this clock is behind, or an earlier bump was too large. The
  // result still grows with the time, so that two recoveries of that state get different revisions.
  const elapsedMs = Math.floor(clockRevision / REVISIONS_PER_MS);
  return revision + REVISION_BUMP + elapsedMs;
}

/** Returns the revision to which a bump is added: that of the last row, or 0 without any row. */
export function lastRowRevision(transaction: ReadTransaction | WriteTransaction): number {
  const cursor = transaction.bucket(utf8FromText(BUCKETS.key))?.cursor();
  return cursor?.last() === true ? mainOf(cursor.key) : 0;
}

/**
 * Writes a revision bump into a database, as etcdutl does. It adds a row without a value at the new
 * revision, and schedules a compaction there. That row belongs to no key, and is never deleted.
 *
 * @param chooseRevision is given the revision of the last row, and returns the new revision
 * @returns the new revision
 */
export function writeRevisionBump(
  transaction: WriteTransaction,
  chooseRevision: (lastRevision: number) => number,
): number {
  const rows = transaction.createBucketIfNotExists(utf8FromText(BUCKETS.key));
  const revision = chooseRevision(lastRowRevision(transaction));
  rows.put(revisionBytes(revision, 0), new Uint8Array(0));

  const meta = transaction.createBucketIfNotExists(utf8FromText(BUCKETS.meta));
  meta.put(META_KEYS.scheduledCompaction, revisionBytes(revision, 0));
  return revision;
}
