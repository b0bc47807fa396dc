/**
 * Finds gaps in the revisions of a database, above its compact revision.
 *
 * A server leaves no such gap, but a lost write does. So does `etcdctl migrate` of etcd 3.4, which
 * copies the keys of the v2 store into `db`. The row after a gap shows whether that command can be
 * the cause. `findings.ts` draws the conclusion.
 */
import { SLICE_MS_MAX } from "../../base/limits.ts";
import type { Clock } from "../../base/platform/clock.ts";
import { StoredKeyValue } from "../../base/proto/fast/stored-key-value.ts";
import { utf8FromText } from "../../base/binary/text.ts";
import type { ReadTransaction } from "../../storage/bolt/transaction.ts";
import { databasePoint } from "../../storage/data-directory/database-facts.ts";
import { BUCKETS } from "../../storage/mvcc/backend/backend.ts";
import { RevisionSequence } from "../../storage/mvcc/revisions/revision-sequence.ts";
import { mainOf, revisionBytes, subOf } from "../../storage/mvcc/revisions/revision.ts";

export interface RevisionGap {
  /** The revision of the row after the gap. */
  readonly revision: number;
  /**
   * Whether `etcdctl migrate` can have written that row. It gives each key of the v2 store one row,
   * with version 1, without a lease, and with the index of the key's last change as the revision.
   */
  readonly mayBeMigrated: boolean;
}

/** No migrated key has a lower revision, because a v2 store's first changes register a member. */
const MIGRATED_REVISION_MIN = 3;
const ROWS_PER_CLOCK_CHECK = 256;

/** Gets the revision of a row, and its value as the bytes `[start, end)` of `value`. */
type RowVisitor = (
  main: number,
  sub: number,
  value: Uint8Array,
  start: number,
  end: number,
) => void;

/** Returns at most two gaps: the last gap that a migration can explain, and the last other gap. */
export async function readGaps(clock: Clock, read: ReadTransaction): Promise<RevisionGap[]> {
  const { compactRevision } = databasePoint(read);
  const lastGapByKind = new Map<RevisionGap["mayBeMigrated"], number>();
  const sequence = new RevisionSequence(compactRevision);
  const keyValue = new StoredKeyValue();

  await visitRows(clock, read, compactRevision + 1, (main, sub, value, start, end) => {
    const followsGap = !sequence.advance(main, sub, end - start);
    if (!followsGap) return;

    keyValue.read(value, start, end);
    const mayBeMigrated =
      main >= MIGRATED_REVISION_MIN && sub === 0 && keyValue.version === 1 && keyValue.lease === 0n;
    lastGapByKind.set(mayBeMigrated, main);
  });
  return [...lastGapByKind].map(([mayBeMigrated, revision]) => ({ revision, mayBeMigrated }));
}

/** Visits the rows of the bucket `key` from a revision on, and pauses after each time slice. */
async function visitRows(
  clock: Clock,
  read: ReadTransaction,
  firstRevision: number,
  visit: RowVisitor,
): Promise<void> {
  const rows = read.bucket(utf8FromText(BUCKETS.key));
  let nextKey: Uint8Array | undefined = revisionBytes(firstRevision, 0);
  while (nextKey !== undefined) {
    const firstKey: Uint8Array = nextKey;
    const startedAt = clock.now();
    let rowCount = 0;
    nextKey = undefined;
    rows?.forEachInPlace(firstKey, (key, keyStart, keyEnd, value, start, end) => {
      rowCount++;
      const isSliceOver =
        rowCount % ROWS_PER_CLOCK_CHECK === 0 && clock.now() - startedAt >= SLICE_MS_MAX;
      if (isSliceOver) {
        nextKey = key.slice(keyStart, keyEnd);
        return false;
      }
      visit(mainOf(key, keyStart), subOf(key, keyStart), value, start, end);
      return true;
    });
    if (nextKey !== undefined) await clock.yield();
  }
}
