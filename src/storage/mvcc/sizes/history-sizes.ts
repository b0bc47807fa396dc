/**
 * Measures what occupies the bucket `key`: how much space a compaction would free at each revision,
 * and how large the existing keys are. A revision is counted with the space that it would take in a
 * well-filled page of `db`.
 */
import { StoredKeyValue } from "../../../base/proto/fast/stored-key-value.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import { packedBytesOf } from "../../bolt/compact/tree-builder.ts";
import { BUCKETS, type Backend } from "../backend/backend.ts";
import type { KeyValueVisitor } from "../backend/bolt-interface.ts";
import { scanBucket } from "../backend/bucket-scan.ts";
import { type KeyIndex, NO_ROW } from "../key-index/key-index.ts";
import { isTombstoneKey, mainOf, subOf } from "../revisions/revision.ts";
import { SizesByRow } from "./sizes-by-row.ts";
import { readStoredRevision } from "../revisions/stored-revision.ts";

/** A compaction at `revision` would free `bytes`. */
export interface Saving {
  readonly revision: number;
  readonly bytes: number;
}

export interface HistorySizes {
  /** Possible compactions. Both their revisions and their bytes ascend. */
  readonly savings: readonly Saving[];
  /**
   * The size of all revisions and all leases. It is undefined if the scan has ended early because
   * it had found `enoughBytes`.
   */
  readonly totalBytes: number | undefined;
}

export interface HistoryQuery {
  /** The scan ends as soon as a compaction would free this much. */
  readonly enoughBytes: number;
  /** Each reported saving frees at least this much more than the one before it, except the last. */
  readonly stepBytes: number;
}

/** Called with an existing key and the size of its newest revision. It must not keep `key`. */
export type LiveKeyVisitor = (key: Uint8Array, bytes: number) => void;

/** The store up to one revision. No compaction may delete anything while it is scanned. */
export interface MeasuredStore {
  readonly backend: Backend;
  readonly index: KeyIndex;
  readonly revision: number;
}

/**
 * Called with one change: the row of its key in the index, its revision, and its size in `db`.
 * Returning false ends the scan.
 */
type ChangeVisitor = (
  row: number,
  main: number,
  sub: number,
  isTombstone: boolean,
  bytes: number,
) => boolean;

/**
 * Measures what compactions would free. The scan begins at the oldest revision, so it reads no more
 * than a compaction that frees `enoughBytes` would read.
 */
export function* measureHistory(
  store: MeasuredStore,
  { enoughBytes, stepBytes }: HistoryQuery,
): CooperativeTask<HistorySizes> {
  const savings: Saving[] = [];
  const lastSavedBytes = (): number => savings.at(-1)?.bytes ?? 0;
  // The size of each key's newest put so far. The key's next change makes that put removable.
  const newestPutSizes = new SizesByRow();
  let totalBytes = 0;
  // A compaction at `freeingRevision` removes all that is removable so far, which is `freedBytes`.
  let freedBytes = 0;
  let freeingRevision = 0;
  // The revision that is being scanned, and the size of its tombstones. A tombstone at the compact
  // revision stays, so only a compaction at a later revision frees these.
  let scannedRevision = 0;
  let tombstoneBytes = 0;

  const isComplete = yield* scanChanges(store, (row, main, _sub, isTombstone, bytes) => {
    if (main > scannedRevision) {
      // The previous revision is complete, so a compaction there is a possible result.
      if (freedBytes >= enoughBytes) return false;
      if (freedBytes >= lastSavedBytes() + stepBytes) {
        savings.push({ revision: freeingRevision, bytes: freedBytes });
      }

      scannedRevision = main;
      if (tombstoneBytes > 0) freeingRevision = main;
      freedBytes += tombstoneBytes;
      tombstoneBytes = 0;
    }

    const replacedBytes = newestPutSizes.exchange(row, isTombstone ? 0 : bytes);
    if (replacedBytes > 0) freeingRevision = main;
    freedBytes += replacedBytes;
    if (isTombstone) tombstoneBytes += bytes;
    totalBytes += bytes;
    return true;
  });
  if (freedBytes > lastSavedBytes()) savings.push({ revision: freeingRevision, bytes: freedBytes });
  if (!isComplete) return { savings, totalBytes: undefined };

  const addLease: KeyValueVisitor = (_key, keyStart, keyEnd, _value, valueStart, valueEnd) => {
    totalBytes += packedBytesOf(keyEnd - keyStart + valueEnd - valueStart);
    return true;
  };
  yield* scanBucket(store.backend.reader(BUCKETS.lease), addLease);
  return { savings, totalBytes };
}

/**
 * Visits the existing keys in the order of their last changes. A key that is changed during the
 * scan may be left out.
 */
export function* visitLiveKeys(store: MeasuredStore, visit: LiveKeyVisitor): CooperativeTask<void> {
  const { index } = store;
  yield* scanChanges(store, (row, main, sub, isTombstone, bytes) => {
    const isNewestPut = !isTombstone && index.mainOf(row) === main && index.subOf(row) === sub;
    if (isNewestPut) visit(index.keyOf(row), bytes);
    return true;
  });
}

/** Visits all changes up to the store's revision. Returns false if `visit` has ended the scan. */
function* scanChanges(
  { backend, index, revision }: MeasuredStore,
  visit: ChangeVisitor,
): CooperativeTask<boolean> {
  const keyValue = new StoredKeyValue();
  let isComplete = true;

  const visitRow: KeyValueVisitor = (rowKey, start, end, value, valueStart, valueEnd) => {
    readStoredRevision(backend.path, rowKey, start, end, value, valueStart, valueEnd, keyValue);
    const main = mainOf(rowKey, start);
    if (main > revision) return false;
    const row = index.find(keyValue.bytes, keyValue.keyStart, keyValue.keyEnd);
    // The index lacks a key only if a compaction has removed it there, but not yet from `db`.
    if (row === NO_ROW) return true;

    const bytes = packedBytesOf(end - start + valueEnd - valueStart);
    isComplete = visit(row, main, subOf(rowKey, start), isTombstoneKey(rowKey, start, end), bytes);
    return isComplete;
  };
  yield* scanBucket(backend.reader(BUCKETS.key), visitRow);
  return isComplete;
}
