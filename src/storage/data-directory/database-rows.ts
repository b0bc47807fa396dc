/** Reads the history of the keys from a database that no server has open, without a key index. */
import { decodeKeyValue } from "../../base/proto/fast/key-value.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import { BUCKETS } from "../mvcc/backend/backend.ts";
import { isTombstoneKey, mainOf } from "../mvcc/revisions/revision.ts";
import { type FileDependencies, tableOf, withDatabaseFile } from "./database-file.ts";

const BATCH_ROWS = 256;

/** A row of the bucket `key`: one version of a key, or its deletion. */
export interface DatabaseRow {
  readonly revision: number;
  readonly isTombstone: boolean;
  readonly keyValue: KeyValue;
}

/**
 * Visits the rows up to a revision in batches, oldest first, and waits for each call of `visit`.
 *
 * @throws BoltError for a damaged file
 */
export function visitRows(
  dependencies: FileDependencies,
  path: string,
  revisionMax: number,
  visit: (rows: readonly DatabaseRow[]) => Promise<void> | void,
): Promise<void> {
  return withDatabaseFile(dependencies, path, async (read) => {
    const table = tableOf(read);

    let batchStart: Uint8Array | undefined = new Uint8Array(0);
    while (batchStart !== undefined) {
      const rows: DatabaseRow[] = [];
      let nextBatchStart: Uint8Array | undefined;
      table.forEach(BUCKETS.key, batchStart, undefined, (rowKey, value) => {
        const revision = mainOf(rowKey);
        if (revision > revisionMax) return false;
        if (rows.length === BATCH_ROWS) {
          nextBatchStart = rowKey.slice();
          return false;
        }
        // A row without a value is no change of a key. It only records a revision bump.
        if (value.length > 0) {
          const keyValue = decodeKeyValue(value.slice());
          rows.push({ revision, isTombstone: isTombstoneKey(rowKey), keyValue });
        }
        return true;
      });

      await visit(rows);
      batchStart = nextBatchStart;
    }
  });
}
