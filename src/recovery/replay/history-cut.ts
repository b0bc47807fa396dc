/**
 * Sets the keys of a database back to an earlier revision, for `walnut recover` when no replay of
 * the log reaches that revision. The database has every change since its last compaction, so it is
 * enough to delete the later changes. Leases, users, roles and alarms have no history, and stay as
 * they are.
 */
import { COMPACTION_BATCH_BYTES_MAX } from "../../base/limits.ts";
import { META_KEYS } from "../../storage/mvcc/backend/meta-keys.ts";
import { type Backend, BUCKETS } from "../../storage/mvcc/backend/backend.ts";
import { revisionBytes } from "../../storage/mvcc/revisions/revision.ts";

const BATCH_ROWS_MAX = 5_000;
/** A key that is greater than the key of every revision. */
const END_KEY = Uint8Array.of(0xff);

/** Removes the changes after `revision`, which must not be below the compact revision. */
export async function cutHistory(backend: Backend, revision: number): Promise<void> {
  // Delete in batches, so that the disk can catch up in between.
  let nextKey: Uint8Array | undefined = revisionBytes(revision + 1, 0);
  while (nextKey !== undefined) {
    let batchRows = 0;
    let batchBytes = 0;
    nextKey = backend.prune(
      BUCKETS.key,
      nextKey,
      END_KEY,
      (_key, _keyStart, _keyEnd, _value, valueStart, valueEnd) => {
        if (batchRows === BATCH_ROWS_MAX || batchBytes >= COMPACTION_BATCH_BYTES_MAX) return "stop";
        batchRows++;
        batchBytes += valueEnd - valueStart;
        return "delete";
      },
    );
    await backend.whenPrunable();
  }

  // The file no longer has the effects of all entries up to its consistent index. Without that
  // index, no replay starts from it.
  for (const key of [META_KEYS.consistentIndex, META_KEYS.term]) backend.delete(BUCKETS.meta, key);
}
