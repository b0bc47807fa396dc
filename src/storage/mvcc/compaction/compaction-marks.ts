/**
 * The two keys of the bucket `meta` that record how far compaction has come. etcd calls them
 * `scheduledCompactRev` and `finishedCompactRev`. If the scheduled revision is above the finished
 * revision, a compaction is running or was interrupted.
 */
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { BUCKETS, type Backend } from "../backend/backend.ts";
import { corruptDatabaseError, RESTORE_ADVICE } from "../errors.ts";
import { META_KEYS } from "../backend/meta-keys.ts";
import { isRevisionKey, mainOf } from "../revisions/revision.ts";

/**
 * The values of these two keys, called marks. Each mark is a main revision, or undefined if `db`
 * does not have that mark.
 */
export interface CompactionMarks {
  /** The revision of the last compaction that was requested. */
  readonly scheduled: number | undefined;
  /** The revision of the last compaction that has deleted everything that it had to delete. */
  readonly finished: number | undefined;
}

type MarkSource = Pick<Backend, "get" | "path">;

/**
 * Reads both compaction marks.
 *
 * @throws MvccError `MVCC_CORRUPT` if a mark is not a revision
 */
export function readCompactionMarks(backend: MarkSource): CompactionMarks {
  return {
    scheduled: readMark(backend, META_KEYS.scheduledCompaction),
    finished: readMark(backend, META_KEYS.finishedCompaction),
  };
}

function readMark(backend: MarkSource, key: Uint8Array): number | undefined {
  const value = backend.get(BUCKETS.meta, key);
  if (value === undefined) return undefined;
  if (isRevisionKey(value)) return mainOf(value);

  const finding = `the mark ${latin1FromBytes(key)} in the bucket meta is not a revision`;
  throw corruptDatabaseError(backend.path, finding, RESTORE_ADVICE);
}
