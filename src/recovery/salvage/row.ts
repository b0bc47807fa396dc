/**
 * Rows and ranges of revisions, as the salvage of a damaged `db` uses them (`salvage.ts`).
 *
 * A row is an element of the bucket `key`: one put or deletion of one key, stored under its
 * revision. The bucket is sorted by revision, so a page of it holds a range of revisions.
 */
import type { Page } from "../../storage/bolt/format/page.ts";
import {
  isTombstoneKey,
  mainOf,
  type Revision,
  subOf,
} from "../../storage/mvcc/revisions/revision.ts";

/**
 * How sure it is that a row belongs in the new database.
 *
 * A row is never changed, so every intact copy of it was true once. But a compaction may have
 * removed the row since, together with the deletion that followed it. Keeping such a copy would
 * bring a deleted key back.
 */
export type Trust =
  /** The row is in the tree of the damaged file. */
  | "stored"
  /** The row was found elsewhere, and is known to have been in that tree. */
  | "certain"
  /**
   * The row is from another copy of the database (a donor), which has all changes up to the damaged
   * file's last compaction. So the row was in the tree, unless the donor shows that its key changed
   * again before that compaction.
   */
  | "vouched"
  /** The row is an intact copy, but a compaction may have removed the original. */
  | "copy"
  /** Like `copy`, but the row was rebuilt from a log entry. */
  | "logged"
  /** Like `logged`, but the key's version and create revision are unknown. */
  | "unnumbered"
  /** The row was made from a log entry whose revision is unknown, so its revision is made up. */
  | "guessed"
  /** The row is from a damaged page, or other leaves contradict it. Any byte may be wrong. */
  | "remnant";

/** One change of one key. */
export interface Row extends Revision {
  readonly isDeletion: boolean;
  /** The encoded `KeyValue`. It is empty in the row that marks a revision bump. */
  readonly stored: Uint8Array;
  readonly trust: Trust;
  /** The index of the log entry from which the row was rebuilt or guessed, if that is known. */
  readonly entryIndex?: number;
}

/** The revisions `[from, to)`. */
export interface RevisionRange {
  readonly from: Revision;
  readonly to: Revision;
}

/** The revision of the first change of every store. An empty store is at revision 1. */
export const FIRST_CHANGE: Revision = { main: 2, sub: 0 };

/** The end of a range that includes all later revisions. Callers compare it by identity. */
export const OPEN_END: Revision = { main: Infinity, sub: 0 };

export function isBefore(a: Revision, b: Revision): boolean {
  return a.main < b.main || (a.main === b.main && a.sub < b.sub);
}

export function compareRevisions(a: Revision, b: Revision): number {
  if (isBefore(a, b)) return -1;
  return isBefore(b, a) ? 1 : 0;
}

export function laterOf(a: Revision, b: Revision): Revision {
  return isBefore(a, b) ? b : a;
}

export function earlierOf(a: Revision, b: Revision): Revision {
  return isBefore(a, b) ? a : b;
}

/** Returns the first revision that could follow: the next change of the same transaction. */
export function revisionAfter({ main, sub }: Revision): Revision {
  return { main, sub: sub + 1 };
}

/** Returns the revision of the first change after the transaction with the revision `main`. */
export function transactionAfter(main: number): Revision {
  return { main: main + 1, sub: 0 };
}

export function contains({ from, to }: RevisionRange, revision: Revision): boolean {
  return !isBefore(revision, from) && isBefore(revision, to);
}

export function overlaps(a: RevisionRange, b: RevisionRange): boolean {
  return isBefore(a.from, b.to) && isBefore(b.from, a.to);
}

/** Returns the last main revision of which a range has at least a part. */
export function lastMainOf({ to }: RevisionRange): number {
  return to.sub > 0 ? to.main : to.main - 1;
}

/** Returns a text that identifies a revision, for use as the key of a `Map`. */
export function revisionId({ main, sub }: Revision): string {
  return `${main}/${sub}`;
}

/** Decodes a key of the bucket `key`. */
export function revisionOf(key: Uint8Array): Revision {
  return { main: mainOf(key), sub: subOf(key) };
}

/** Makes a row from a key and a value of the bucket `key`. The value is not copied. */
export function rowOf(key: Uint8Array, stored: Uint8Array, trust: Trust): Row {
  return { main: mainOf(key), sub: subOf(key), isDeletion: isTombstoneKey(key), stored, trust };
}

/** Returns the rows of a leaf that has passed `hasOnlyValidRows`, as views of its bytes. */
export function rowsOf(leaf: Page, trust: Trust): Row[] {
  const rows: Row[] = [];
  for (let index = 0; index < leaf.count; index++) {
    rows.push(rowOf(leaf.keyAt(index), leaf.valueAt(index), trust));
  }
  return rows;
}

/** Returns a row that has its own bytes, for a row whose bytes are a borrowed view. */
export function copyRow(row: Row): Row {
  return { ...row, stored: row.stored.slice() };
}
