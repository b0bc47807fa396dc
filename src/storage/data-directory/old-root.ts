/**
 * Detects one kind of lost write in a `db`: an old root page where a page of rows should be.
 *
 * bolt's root page lists the buckets. Each commit writes a new root, and the old page is later
 * reused for rows. If the disk loses that write, a bucket's tree points to the old list of buckets.
 * The page is well formed, and a scan skips nested buckets, so the rows would vanish silently.
 *
 * etcd never nests buckets. So a bucket inside a bucket proves the damage, even in a file that
 * lacks the sum of page checksums by which Walnut normally detects a lost write
 * (`bolt/format/tree-sum.ts`).
 */
import { utf8FromText } from "../../base/binary/text.ts";
import { corruptDatabaseError } from "../mvcc/errors.ts";
import { BUCKETS } from "../mvcc/backend/backend.ts";
import type { BoltRead } from "../mvcc/backend/bolt-interface.ts";

/**
 * Whether one of etcd's buckets ends with a nested bucket.
 *
 * Only the last key of each bucket is checked. The keys of an old root are names of buckets, which
 * sort after all revisions. Anywhere but in the last page of a tree they would be out of order,
 * which the check of the key order detects.
 */
export function hasOldRoot(transaction: BoltRead): boolean {
  return Object.values(BUCKETS).some((name) => {
    const bucket = transaction.bucket(utf8FromText(name));
    if (bucket === undefined) return false;
    const lastKey = bucket.lastKey();
    return lastKey !== undefined && bucket.bucket?.(lastKey) !== undefined;
  });
}

/**
 * Throws if the database has an old root page in place of a page of rows.
 *
 * @throws MvccError `MVCC_CORRUPT`
 */
export function rejectOldRoot(path: string, transaction: BoltRead): void {
  if (hasOldRoot(transaction)) {
    throw corruptDatabaseError(path, "an old list of the buckets has the place of a page of rows");
  }
}
