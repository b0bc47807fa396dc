/** What each revision in a database did to the keys. */
import { StoredPair } from "../../../../base/proto/fast/stored-pair.js";
import type { DatabaseFile } from "../../../database-view/index.js";
import { commonPrefix, type Counts, TEXT_BYTES_MAX } from "./change.js";

export interface StoredRevision extends Counts {
  readonly revision: number;
  /** The first key that it changed, cut like those of a `Change`. */
  readonly first: Uint8Array;
  /** What all of them begin with. */
  common: Uint8Array;
}

/** The oldest revision of which the database has all changes. An empty one has revision 1. */
export function oldestRevision({ compactRevision }: DatabaseFile): number {
  return Math.max(1, compactRevision) + 1;
}

/** The revisions from `first` to `last`, in their order. */
export async function readRevisions(database: DatabaseFile, first: number, last: number): Promise<StoredRevision[]> {
  const revisions: StoredRevision[] = [];
  const pair = new StoredPair();
  let current: StoredRevision | undefined;
  for await (const rows of database.rows(first)) {
    for (const { modRevision: revision, isDeletion, stored } of rows) {
      if (revision > last) return revisions;
      pair.read(stored);
      const keyEnd = Math.min(pair.keyEnd, pair.keyStart + TEXT_BYTES_MAX);
      if (current?.revision === revision) {
        current.common = commonPrefix(current.common, pair.bytes.subarray(pair.keyStart, keyEnd));
      } else {
        const key = copyOf(pair.bytes, pair.keyStart, keyEnd);
        current = { revision, first: key, common: key, creates: 0, updates: 0, deletes: 0 };
        revisions.push(current);
      }
      if (isDeletion) current.deletes++;
      else if (pair.version === 1) current.creates++;
      else current.updates++;
    }
  }
  return revisions;
}

/** A view would keep the page with its values in memory. */
function copyOf(bytes: Uint8Array, start: number, end: number): Uint8Array {
  const copy = new Uint8Array(end - start);
  for (let i = start; i < end; i++) copy[i - start] = bytes[i]!;
  return copy;
}
