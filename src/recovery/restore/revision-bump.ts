/**
 * Makes the revision of a database jump ahead, as `etcdutl snapshot restore --bump-revision` does.
 *
 * A cluster that continues from an older state would give new writes the revisions of the lost
 * writes. A client that has seen those revisions would then miss changes. So the database moves to
 * a revision that no client has seen, and its history is marked as compacted. Every watch then
 * fails as compacted, and its client reads the keys again.
 */
import { utf8FromText } from "../../base/binary/text.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { WriteTransaction } from "../../storage/bolt/transaction.ts";
import { BUCKETS } from "../../storage/mvcc/backend/backend.ts";
import { META_KEYS } from "../../storage/mvcc/backend/meta-keys.ts";
import { mainOf, revisionBytes } from "../../storage/mvcc/revisions/revision.ts";

/** The smallest automatic bump: more revisions than a cluster can have made after the kept state. */
export const REVISION_BUMP = 1_000_000_000;

/**
 * A bump grows with the time since this date. The date is recent so that revisions have at most 14
 * digits until 2056. Lua rounds longer numbers when it prints them.
 */
const EPOCH_MS = Date.UTC(2025, 0);
/** The rate at which bumped revisions grow with time. No cluster makes revisions that fast. */
const REVISIONS_PER_MS = 100;
/** A clock that is wrong by centuries must not use up the integers that a number holds exactly. */
const ELAPSED_MS_MAX = 10 ** 13;

/**
 * Returns the revision at which a state continues, if it has `revision` and may lack later writes.
 * The result is the higher of two values, which both grow with the clock:
 *
 * - A value that depends only on the time. The lost history may have had a bump of its own, which
 *   the state knows nothing about, and a later time gives a higher revision than that bump did.
 * - `revision` plus a bump. This value wins for a state that was bumped recently. It grows with the
 *   time as well, because two restores of that state would otherwise get the same revision.
 *
 * Members that must agree on a revision cannot each call this function, because their clocks
 * differ.
 */
export function bumpedRevision(revision: number, clock: Pick<Clock, "wallNow">): number {
  const sinceEpochMs = Math.floor(clock.wallNow() - EPOCH_MS);
  const elapsedMs = Math.min(Math.max(0, sinceEpochMs), ELAPSED_MS_MAX);
  return Math.max(revision + REVISION_BUMP + elapsedMs, elapsedMs * REVISIONS_PER_MS);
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
  const cursor = rows.cursor();
  const lastRevision = cursor.last() ? mainOf(cursor.key) : 0;
  const revision = chooseRevision(lastRevision);
  rows.put(revisionBytes(revision, 0), new Uint8Array(0));

  const meta = transaction.createBucketIfNotExists(utf8FromText(BUCKETS.meta));
  meta.put(META_KEYS.scheduledCompaction, revisionBytes(revision, 0));
  return revision;
}
