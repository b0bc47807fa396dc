/**
 * The second step of `walnut diff` on two databases (`diff.ts`). It compares their current state:
 * the keys that exist, with their newest versions.
 *
 * A `KeyHistory` summarizes the stored versions of one key. Its `main` and `sub` are the two parts
 * of the newest version's revision.
 */
import { compareBytes, equalBytes } from "../../../base/binary/bytes.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import { advanceCursors, BatchCursor } from "../../../readers/database/batch-cursor.ts";
import type { HistoryComparison } from "./compare-histories.ts";
import type { DatabaseFile } from "../../../readers/database/database-file.ts";
import type { KeyHistory } from "../../../readers/database/key-sorter.ts";
import type { ReadOptions } from "../../../readers/database/key-value-source.ts";

/** A key whose newest versions in the two databases differ. */
export interface KeyDifference {
  readonly key: Uint8Array;
  /**
   * - `only-a`, `only-b`: the key exists only in that database.
   * - `value`: the values differ.
   * - `metadata`: the values are equal, but a revision, the version or the lease differs.
   */
  readonly kind: "only-a" | "only-b" | "value" | "metadata";
  /** The key-value in each database, or undefined if the key does not exist there. */
  readonly a: KeyValue | undefined;
  readonly b: KeyValue | undefined;
  /**
   * Whether this difference proves that the histories diverged before a compaction. The compaction
   * has removed the revision at which they diverged, so comparing the histories cannot find it.
   */
  readonly isFromBeforeCompaction: boolean;
}

/**
 * Yields the keys that differ, in ascending order.
 *
 * @param comparison The comparison of the same databases' histories. A version that it has found in
 *   both databases need not be read again.
 */
export async function* compareKeys(
  a: DatabaseFile,
  b: DatabaseFile,
  comparison: HistoryComparison,
  options: ReadOptions = {},
  onProgress: (done: number, total: number) => void = () => undefined,
): AsyncGenerator<KeyDifference> {
  // Sorting the keys of each database is half of the work.
  const cursorA = await BatchCursor.open(
    a.histories(options, (done, total) => onProgress(done / total, 2)),
  );
  const cursorB = await BatchCursor.open(
    b.histories(options, (done, total) => onProgress(1 + done / total, 2)),
  );

  try {
    while (cursorA.item !== undefined || cursorB.item !== undefined) {
      // Take the smallest key, from one database or from both.
      const order = compareByKey(cursorA.item, cursorB.item);
      const historyA = order <= 0 ? cursorA.item : undefined;
      const historyB = order >= 0 ? cursorB.item : undefined;
      const difference = maybeDifference(a, b, comparison, historyA, historyB);
      if (difference !== undefined) yield difference;

      const loading = advanceCursors(cursorA, cursorB, order);
      if (loading !== undefined) await loading;
    }
  } finally {
    await cursorA.close();
    await cursorB.close();
  }
}

/** Orders by key. A database that has no more keys comes last. */
function compareByKey(a: KeyHistory | undefined, b: KeyHistory | undefined): number {
  if (a === undefined) return 1;
  if (b === undefined) return -1;
  return compareBytes(a.key, b.key);
}

/** Compares one key. Its history is undefined for a database that has no version of it. */
function maybeDifference(
  a: DatabaseFile,
  b: DatabaseFile,
  comparison: HistoryComparison,
  historyA: KeyHistory | undefined,
  historyB: KeyHistory | undefined,
): KeyDifference | undefined {
  const existsInA = historyA?.isDeletion === false;
  const existsInB = historyB?.isDeletion === false;
  if (!existsInA && !existsInB) return undefined;

  const isSameRevision =
    existsInA && existsInB && historyA.main === historyB.main && historyA.sub === historyB.sub;
  if (isSameRevision && comparison.isSameAt(historyA.main)) return undefined;

  const keyValueA = existsInA ? a.newest(historyA) : undefined;
  const keyValueB = existsInB ? b.newest(historyB) : undefined;
  const kind = maybeKindOfDifference(keyValueA, keyValueB);
  if (kind === undefined) return undefined;

  const { key } = (historyA ?? historyB)!;
  const isFromBeforeCompaction =
    lacksSurvivingVersion(b, historyB, a, historyA) ||
    lacksSurvivingVersion(a, historyA, b, historyB);
  return { key, a: keyValueA, b: keyValueB, isFromBeforeCompaction, kind };
}

function maybeKindOfDifference(
  a: KeyValue | undefined,
  b: KeyValue | undefined,
): KeyDifference["kind"] | undefined {
  if (b === undefined) return "only-a";
  if (a === undefined) return "only-b";
  if (!equalBytes(a.value, b.value)) return "value";

  const hasSameMetadata =
    a.createRevision === b.createRevision &&
    a.modRevision === b.modRevision &&
    a.version === b.version &&
    a.lease === b.lease;
  return hasSameMetadata ? undefined : "metadata";
}

/**
 * Whether `database` lacks a version of a key that must have survived its compaction.
 *
 * A compaction keeps the version of each key that is current at the compacted revision. Suppose
 * that `other` has reached that revision, and its newest version of the key is from that time or
 * earlier. With the same history, `database` would have the same version, or a change after the
 * compaction.
 */
function lacksSurvivingVersion(
  database: DatabaseFile,
  history: KeyHistory | undefined,
  other: DatabaseFile,
  otherHistory: KeyHistory | undefined,
): boolean {
  const { compactRevision } = database;
  if (otherHistory === undefined || otherHistory.isDeletion) return false;
  const wasCurrentAtCompaction =
    otherHistory.main <= compactRevision && other.revision >= compactRevision;
  if (!wasCurrentAtCompaction) return false;

  if (history === undefined) return true;
  return history.main <= compactRevision && history.main !== otherHistory.main;
}
