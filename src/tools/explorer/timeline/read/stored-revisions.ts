/** Reads from a database what each revision did to the keys, for the Timeline of `walnut open`. */
import { hashOf } from "../../../../base/collections/row-table.ts";
import { decodeKeyValue } from "../../../../base/proto/fast/key-value.ts";
import type { DatabaseFile } from "../../../../readers/database/database-file.ts";
import { type Change, commonPrefix, type Counts, shownKeyOf, TEXT_BYTES_MAX } from "./change.ts";

/** The revision of a database in which no key has ever been written. */
export const EMPTY_REVISION = 1;

/** What one revision did. Keys are truncated to `TEXT_BYTES_MAX`, like those in the table. */
export interface RevisionCounts extends Counts {
  readonly revision: number;
  /** The common prefix of all keys that it changed. */
  changedPrefix: Uint8Array;
}

/** A revision with the details by which `possible-steps.ts` recognises its request. */
export interface StoredRevision extends RevisionCounts {
  /** The first key that it changed. */
  readonly firstKey: Uint8Array;
  /** The hash of the value that it wrote to that key. */
  readonly valueHash: number;
}

/** Returns the oldest revision of which the database has all changes. */
export function oldestRevision({ compactRevision }: DatabaseFile): number {
  return Math.max(EMPTY_REVISION, compactRevision) + 1;
}

/** Gives a change the number, the counts and the key of the revision that it has made. */
export function copyRevisionTo(change: Change, stored: RevisionCounts): void {
  change.revision = stored.revision;
  change.creates = stored.creates;
  change.updates = stored.updates;
  change.deletes = stored.deletes;
  change.key = shownKeyOf(change, stored.changedPrefix);
}

/** Returns the revisions from `first` to `last`, both included, in ascending order. */
export async function readRevisions(
  database: DatabaseFile,
  first: number,
  last: number,
): Promise<StoredRevision[]> {
  const revisions: StoredRevision[] = [];
  let current: StoredRevision | undefined;

  // The database has a row for each key that a revision changed.
  for await (const rows of database.rows(first)) {
    for (const { modRevision: revision, isDeletion, stored } of rows) {
      if (revision > last) return revisions;
      const { key, value, version } = decodeKeyValue(stored);
      const truncatedKey = key.subarray(0, TEXT_BYTES_MAX);

      if (current?.revision === revision) {
        current.changedPrefix = commonPrefix(current.changedPrefix, truncatedKey);
      } else {
        current = newRevision(revision, truncatedKey, value);
        revisions.push(current);
      }

      if (isDeletion) {
        current.deletes++;
      } else if (version === 1) {
        current.creates++;
      } else {
        current.updates++;
      }
    }
  }
  return revisions;
}

function newRevision(revision: number, key: Uint8Array, value: Uint8Array): StoredRevision {
  // The key is copied, because a view would keep the database page with its values in memory.
  const firstKey = new Uint8Array(key);
  return {
    revision,
    firstKey,
    valueHash: hashOf(value, 0, value.length),
    changedPrefix: firstKey,
    creates: 0,
    updates: 0,
    deletes: 0,
  };
}
