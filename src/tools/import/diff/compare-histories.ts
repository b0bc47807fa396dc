/**
 * The first step of `walnut diff` on two databases (`diff.ts`). It compares the changes that they
 * have stored for each revision, byte by byte. A row is one such change in etcd's bucket `key`.
 *
 * The members of one cluster, and their backups, have the same history: at each revision the same
 * keys were changed in the same way. Two kinds of difference are harmless. One database may have
 * more revisions than the other, and a compaction may have removed old versions from only one of
 * them. Any other difference means that the histories have diverged.
 */
import { hasPrefix } from "../../../base/key-ranges.ts";
import { advanceCursors, BatchCursor } from "../../../readers/database/batch-cursor.ts";
import type { DatabaseFile, Version } from "../../../readers/database/database-file.ts";
import type { VersionRow } from "../../../readers/database/key-bucket.ts";
import type { ReadOptions } from "../../../readers/database/key-value-source.ts";

export interface HistoryComparison {
  /** The first revision at which the databases did different things. Undefined if there is none. */
  readonly divergedAt: number | undefined;
  /**
   * Whether both databases store exactly the same versions, old and new, of the keys that begin
   * with the requested prefix.
   */
  readonly isIdentical: boolean;
  /**
   * Whether both databases have this revision, and the comparison has reached it and found no sign
   * of divergence at it.
   */
  isSameAt(revision: number): boolean;
}

/**
 * The comparison ends after this many revisions at which the databases did different things. That
 * bounds its memory.
 */
const CONFLICTING_REVISIONS_MAX = 100_000;

/** `changesAt` reads only this many changes, since one request can delete millions of keys. */
const CHANGES_MAX = 1_000;

/** Walks through the rows of both databases in step. Differences outside `prefix` are ignored. */
export async function compareHistories(
  a: DatabaseFile,
  b: DatabaseFile,
  { prefix }: ReadOptions = {},
  onProgress: (revision: number, lastRevision: number) => void = () => undefined,
): Promise<HistoryComparison> {
  const lastCommonRevision = Math.min(a.revision, b.revision);
  const conflictingRevisions = new Set<number>();
  let firstUncomparedRevision = lastCommonRevision + 1;
  let divergedAt: number | undefined;
  let isIdentical = true;

  const cursorA = await BatchCursor.open(a.rows());
  const cursorB = await BatchCursor.open(b.rows());
  while (cursorA.item !== undefined || cursorB.item !== undefined) {
    // Take the row with the lowest revision, from one database or from both.
    const order = compareRevisions(cursorA.item, cursorB.item);
    const rowA = order <= 0 ? cursorA.item : undefined;
    const rowB = order >= 0 ? cursorB.item : undefined;
    const revision = (rowA ?? rowB)!.modRevision;

    if (rowA === undefined || rowB === undefined || !isSameRow(rowA, rowB)) {
      const isSelected = hasKeyWithPrefix(a, rowA, prefix) || hasKeyWithPrefix(b, rowB, prefix);
      if (isSelected) isIdentical = false;

      // A missing row proves nothing if its database is merely behind, or may have compacted it.
      const isBeyondCommonHistory = revision > lastCommonRevision;
      const mayBeCompacted =
        (rowA === undefined && revision <= a.compactRevision) ||
        (rowB === undefined && revision <= b.compactRevision);
      if (isSelected && !isBeyondCommonHistory && !mayBeCompacted) {
        divergedAt ??= revision;
        conflictingRevisions.add(revision);
      }

      if (conflictingRevisions.size === CONFLICTING_REVISIONS_MAX) {
        firstUncomparedRevision = revision;
        break;
      }
      // Later rows could only show that the databases are not identical, which is known.
      if (isBeyondCommonHistory && !isIdentical) break;
    }

    const loading = advanceCursors(cursorA, cursorB, order);
    if (loading !== undefined) {
      await loading;
      onProgress(revision, lastCommonRevision);
    }
  }

  return {
    divergedAt,
    isIdentical,
    isSameAt: (revision) =>
      revision < firstUncomparedRevision && !conflictingRevisions.has(revision),
  };
}

/** Returns, for each of two databases, the changes at a revision that the other database lacks. */
export async function changesAt(
  a: DatabaseFile,
  b: DatabaseFile,
  revision: number,
  options: ReadOptions,
): Promise<{ readonly a: readonly Version[]; readonly b: readonly Version[] }> {
  const changesA = await readFirstChanges(a, revision, options);
  const changesB = await readFirstChanges(b, revision, options);
  return { a: subtractChanges(changesA, changesB), b: subtractChanges(changesB, changesA) };
}

/** Reads the first `CHANGES_MAX` changes of a revision. */
async function readFirstChanges(
  database: DatabaseFile,
  revision: number,
  options: ReadOptions,
): Promise<Version[]> {
  const changes: Version[] = [];
  for await (const versions of database.versions({ ...options, from: revision })) {
    changes.push(...versions.filter(({ modRevision }) => modRevision === revision));
    const isPastRevision = versions.at(-1)!.modRevision > revision;
    if (isPastRevision || changes.length >= CHANGES_MAX) break;
  }
  return changes.slice(0, CHANGES_MAX);
}

function subtractChanges(changes: readonly Version[], removed: readonly Version[]): Version[] {
  const removedIdentities = new Set(removed.map(identityOf));
  return changes.filter((change) => !removedIdentities.has(identityOf(change)));
}

/** Returns a text by which equal changes of one revision can be found in a set. */
function identityOf(change: Version): string {
  const { key, value, sub, isDeletion, createRevision, version, lease } = change;
  const content = [key, value].map((bytes) => Buffer.from(bytes).toString("base64"));
  return content.join() + [sub, isDeletion, createRevision, version, lease].join();
}

/** Whether there is a row, and its key begins with the prefix. */
function hasKeyWithPrefix(
  database: DatabaseFile,
  row: VersionRow | undefined,
  prefix: Uint8Array | undefined,
): boolean {
  if (row === undefined) return false;
  if (prefix === undefined) return true;
  const { key } = database.decode(row);
  return hasPrefix(key, prefix);
}

/** Orders rows by revision. A database that has no more rows comes last. */
function compareRevisions(a: VersionRow | undefined, b: VersionRow | undefined): number {
  if (a === undefined) return 1;
  if (b === undefined) return -1;
  return a.modRevision - b.modRevision || a.sub - b.sub;
}

/** Compares rows without decoding them. Walnut and all versions of etcd encode a key-value alike. */
function isSameRow(a: VersionRow, b: VersionRow): boolean {
  return a.isDeletion === b.isDeletion && Buffer.compare(a.stored, b.stored) === 0;
}
